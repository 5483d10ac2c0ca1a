//! A study, and what follows from its results. Pure.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::domains::Domain;
use crate::examination::{ExaminationVerdict, Strategy};
use crate::hypotheses::{Experiment, Hypothesis};
use crate::id::{Record, RecordId, Time};
use jobs::JobId;
use universes::UniverseId;

/// Experiments with a lower p-value support their hypothesis.
pub(super) const SIGNIFICANT: f64 = 0.05;

/// The status of a study.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs, reason = "the names say it")]
pub enum StudyStatus {
    Queued,
    Running,
    Completed,
    Failed,
    Cancelled,
}

/// A hypothesis of a study, with what became of it.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StudyHypothesis {
    /// The hypothesis.
    pub id: RecordId<Hypothesis>,
    /// Its claim.
    pub text: String,
    /// The overall score of its examination.
    pub score: f64,
    /// What the examination recommends.
    pub verdict: ExaminationVerdict,
    /// The experiment that tests it; null if there is none.
    pub experiment: Option<Experiment>,
    /// Its branch of the study's universe.
    #[serde(default)]
    #[schemars(with = "Option<String>")]
    pub universe: Option<UniverseId>,
}

/// The result of an experiment: two algorithms with the same seeds.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StudyResult {
    /// The hypothesis.
    pub hypothesis: RecordId<Hypothesis>,
    /// Runs in which the algorithm was better than the other one.
    pub wins: usize,
    /// Runs in which it was worse.
    pub losses: usize,
    /// The median objective of the algorithm.
    pub median: f64,
    /// The median objective of the other one.
    pub median_against: f64,
    /// How likely so many wins are by chance (sign test).
    pub p_value: f64,
    /// Whether the experiment supports the hypothesis: with a p-value below 0.05.
    pub supported: bool,
}

/// A study.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Study {
    /// Its id.
    pub id: RecordId<Self>,
    /// What it is about.
    pub topic: String,
    /// Its domain.
    pub domain: Domain,
    /// How many hypotheses it examines.
    pub num_hypotheses: usize,
    /// Whether it has a universe of its own.
    #[serde(default)]
    pub owns_universe: bool,
    /// Its universe: each hypothesis is a branch, and those that an experiment supports are merged.
    #[serde(default)]
    #[schemars(with = "Option<String>")]
    pub universe: Option<UniverseId>,
    /// Its status.
    pub status: StudyStatus,
    /// From 0 to 100.
    pub progress: f64,
    /// The hypotheses so far.
    pub hypotheses: Vec<StudyHypothesis>,
    /// The experiments so far.
    pub results: Vec<StudyResult>,
    /// What was learned.
    pub lessons: Vec<String>,
    /// The report in Markdown, at the end.
    pub report: Option<String>,
    /// Why it has failed.
    pub error: Option<String>,
    /// When it was requested.
    pub created_at: Time,
    /// When it began.
    pub started_at: Option<Time>,
    /// When it ended.
    pub finished_at: Option<Time>,
    /// Who has requested it.
    pub created_by: Option<String>,
    /// The account that has created it; null if that was anonymous.
    #[serde(default)]
    pub owner_id: Option<String>,
    /// The job that works on it. If that ends before the study does, the study has failed.
    #[serde(default)]
    pub job_id: Option<JobId>,
}

impl Record for Study {
    const KIND: &'static str = "study";
    const PREFIX: &'static str = "res";
    const SEALED: bool = true;
}

/// A study that is to be made.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NewStudy {
    /// What it is about: from 3 to 200 characters.
    pub topic: String,
    /// quantum, materials, optimization, ml, nas, synthesis or graph.
    pub domain: String,
    /// How many hypotheses it examines: from 1 to 20.
    #[serde(default = "five")]
    pub num_hypotheses: usize,
    /// Whether it gets a universe: each hypothesis is a branch there, and those that an experiment
    /// supports are merged.
    #[serde(default)]
    pub universe: bool,
    /// The strategies of the examinations. By default all.
    #[serde(default)]
    pub strategies: Option<Vec<Strategy>>,
}

fn five() -> usize {
    5
}

impl Study {
    /// Whether nothing more comes.
    pub fn has_ended(&self) -> bool {
        matches!(self.status, StudyStatus::Completed | StudyStatus::Failed | StudyStatus::Cancelled)
    }
}

/// How likely at least so many wins are if both are equally good. Draws do not count.
pub(super) fn sign_test(wins: usize, losses: usize) -> f64 {
    let pairs = wins + losses;
    let mut ways = 1.0;
    let mut sum = 0.0;
    // From all wins down to those that there were.
    for lost in 0..=losses {
        sum += ways;
        ways = ways * (pairs - lost) as f64 / (lost + 1) as f64;
    }
    if pairs == 0 { 1.0 } else { sum / 2_f64.powi(i32::try_from(pairs).unwrap_or(i32::MAX)) }
}

pub(super) fn lesson(experiment: &Experiment, result: &StudyResult) -> String {
    let Experiment { algorithm, against, instance } = experiment;
    match (result.supported, result.wins >= result.losses) {
        (true, _) => format!("{algorithm} is better than {against} on {instance}"),
        (false, true) => format!("{algorithm} is not clearly better than {against} on {instance}"),
        (false, false) => format!("{algorithm} is rather worse than {against} on {instance}"),
    }
}

pub(super) fn report(study: &Study) -> String {
    let mut text = format!("# {}\n\nDomain: {}\n", study.topic, study.domain.about().name);
    for (number, hypothesis) in (1..).zip(&study.hypotheses) {
        let verdict = json!(hypothesis.verdict).as_str().unwrap_or_default().replace('_', " ");
        text += &format!(
            "\n## {number}. {}\n\nExamination: {} of 100, {verdict}.\n",
            hypothesis.text, hypothesis.score
        );
        match study.results.iter().find(|result| result.hypothesis == hypothesis.id) {
            Some(result) => {
                let outcome = if result.supported { "supports it" } else { "does not support it" };
                text += &format!(
                    "\nThe experiment {outcome}: {} wins, {} losses, median {:.3} against {:.3}, p = {:.3}.\n",
                    result.wins, result.losses, result.median, result.median_against, result.p_value
                );
            }
            None => text += "\nNo experiment of this server tests it.\n",
        }
    }
    if !study.lessons.is_empty() {
        text += "\n## Lessons\n\n";
        study.lessons.iter().for_each(|lesson| text += &format!("- {lesson}\n"));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn so_many_wins_are_rare_by_chance() {
        let close = |value: f64, expected: f64| (value - expected).abs() < 1e-12;
        assert!(close(sign_test(8, 0), 1.0 / 256.0) && close(sign_test(7, 1), 9.0 / 256.0));
        assert!(close(sign_test(0, 0), 1.0) && close(sign_test(0, 3), 1.0) && sign_test(6, 2) > SIGNIFICANT);
    }
}
