//! The answers of `research:*`. Records are types of the crate `research`.

use std::collections::BTreeMap;

use serde::Deserialize;

use research::{
    AlgorithmType, BoardEntry, Comment, Comparison, Delivery, Domain, DomainSummary, Hypothesis,
    HypothesisProposal, InstanceSummary, Invitation, ProblemKind, Project, ProjectActivity, RecordedFailure,
    Run, Selected, StoredExport, Study, Time, UserNotification, Webhook,
};

answers! {
    #[derive(Deserialize)]
    ResearchDomains {
        domains: Vec<DomainSummary>,
    }
    /// An algorithm of the catalogue. Numbers that were not measured here are those of a sample
    /// row.
    ResearchAlgorithm {
        id: String,
        name: String,
        domain: Domain,
        r#type: AlgorithmType,
        quality: Option<f64>,
        speedup: Option<f64>,
        tests: u64,
        measured: bool,
        provenance: Option<String>,
    }
    ResearchAlgorithms {
        algorithms: Vec<ResearchAlgorithm>,
        total: usize,
    }
    /// An algorithm with what is known of it.
    ResearchAlgorithmDetails {
        id: String,
        name: String,
        domain: Domain,
        r#type: AlgorithmType,
        quality: Option<f64>,
        speedup: Option<f64>,
        tests: u64,
        measured: bool,
        provenance: Option<String>,
        description: Option<String>,
        authors: Vec<String>,
        papers: Vec<String>,
        /// The running time of one step.
        complexity: Option<String>,
        /// The version that this server runs; null if it cannot run it.
        version: Option<u32>,
        /// What it solves.
        solves: Vec<ProblemKind>,
        /// Whether its numbers were computed for an earlier request.
        cached: bool,
        /// When they were computed. Each new run computes them anew.
        made_at: Time,
    }
    ResearchHypotheses {
        hypotheses: Vec<Hypothesis>,
        total: usize,
    }
    #[derive(Deserialize)]
    ResearchProposals {
        proposals: Vec<HypothesisProposal>,
        /// The same seed gives the same proposals.
        seed: u64,
    }
    ResearchInstances {
        instances: Vec<InstanceSummary>,
    }
    /// The job that makes the runs; see `jobs:get`.
    #[derive(Deserialize)]
    ResearchRunRequested {
        job: String,
    }
    #[derive(Deserialize)]
    ResearchBenchmarkRequested {
        jobs: Vec<String>,
    }
    ResearchRuns {
        runs: Vec<Run>,
        total: usize,
    }
    ResearchStudies {
        studies: Vec<Study>,
        total: usize,
    }
    ResearchFailures {
        failures: Vec<RecordedFailure>,
        total: usize,
    }
    ResearchInvitations {
        invitations: Vec<Invitation>,
    }
    ResearchInvited {
        /// The project that one is a member of now; null if one has declined.
        project: Option<Project>,
    }
    ResearchProjects {
        projects: Vec<Project>,
        total: usize,
    }
    ResearchComments {
        comments: Vec<Comment>,
        total: usize,
    }
    ResearchActivity {
        activity: Vec<ProjectActivity>,
        total: usize,
    }
    /// New ones are also published on `topic`.
    ResearchNotifications {
        notifications: Vec<UserNotification>,
        total: usize,
        topic: Option<String>,
    }
    ResearchDismissed {
        dismissed: usize,
    }
    ResearchWebhooks {
        webhooks: Vec<Webhook>,
    }
    ResearchDeliveries {
        deliveries: Vec<Delivery>,
        total: usize,
    }
    /// The id of the new delivery.
    ResearchRedelivery {
        delivery: String,
    }
    ResearchComparison {
        algorithms: Vec<BoardEntry>,
        comparison: Vec<Comparison>,
    }
    ResearchSelection {
        algorithms: Vec<Selected>,
    }
    ResearchRecommendations {
        algorithms: Vec<BoardEntry>,
    }
    /// A file.
    #[derive(Deserialize)]
    ResearchExport {
        name: String,
        media_type: String,
        /// Its content in base64.
        base64: String,
    }
    /// A file that is written in the background.
    #[derive(Deserialize)]
    ResearchStoredExport {
        #[serde(flatten)]
        file: StoredExport,
        /// Where it can be downloaded without a login, until it expires.
        url: String,
    }
    #[derive(Deserialize)]
    ResearchExportPart {
        /// Its content in base64.
        base64: String,
    }
    ResearchExportFormats {
        status: &'static str,
        supported_formats: Vec<String>,
        max_records: usize,
        /// What the server compresses answers with.
        compression: &'static str,
    }
    /// The evidence checklist, by category.
    ResearchQuestions {
        categories: BTreeMap<String, Vec<research::Question>>,
    }
}
