//! The research workspace: people state hypotheses, have them examined by rules that explain
//! themselves, run algorithms whose results the server measures itself, and work together on
//! projects.
//!
//! Nothing pretends: no number is invented, no finding comes from a language model, and sample rows
//! are marked as such. Data are records in the store, and long work runs as jobs. This crate opens
//! no sockets and knows no WebSocket messages.
//!
//! In reading order: `domains`, `examination` (rules that try to refute a claim; pure), `problems`
//! and `solvers` (what is measured, and the algorithms; pure); `id`, `records` and `cipher` (how
//! records are stored), `actor` and `events`; `hypotheses`, `runs` (with the leaderboard),
//! `studies`, `projects`, `profiles`, `webhooks`, `analytics`, `export`; `model` (opinions of a
//! language model, off by default).

mod actor;
mod analytics;
mod announce;
mod catalog;
mod cipher;
mod domains;
mod erasure;
mod error;
mod events;
mod examination;
mod export;
mod hypotheses;
mod id;
mod key_rotation;
mod metrics;
mod model;
mod options;
mod problems;
mod profiles;
mod projects;
mod record_keys;
mod records;
mod runs;
mod solvers;
mod studies;
#[cfg(test)]
mod test_deletions;
#[cfg(test)]
mod test_ended_jobs;
#[cfg(test)]
mod test_races;
#[cfg(test)]
mod test_workspace;
mod webhooks;

use std::sync::Arc;

use tokio::sync::{Semaphore, broadcast};

pub use actor::Actor;
pub use analytics::*;
pub use catalog::{AlgorithmType, SAMPLES, SampleAlgorithm};
pub use domains::{AboutDomain, DOMAINS, Domain, UnknownDomain};
pub use error::ResearchError;
pub use events::{EVENT_KINDS, ResearchEvent};
pub use examination::*;
pub use export::{
    EXPORT_JOB, ExportFile, ExportFormat, ExportKind, ExportRequest, ExportStatus, Exports, FORMATS,
    ROWS_MAX, StoredExport, StoredExports,
};
pub use hypotheses::*;
pub use id::{InvalidId, Record, RecordId, Time};
pub use metrics::ResearchMetrics;
pub use model::{LanguageModel, ModelOptions, Opinion};
pub use options::ResearchOptions;
pub use problems::{FormatError, Instance, InvalidSolution, ProblemKind, generated, names, read_instance};
pub use profiles::*;
pub use projects::*;
pub use runs::*;
pub use solvers::{ALGORITHMS, Algorithm, Budget, Found, Milestone, algorithm_by_id};
pub use studies::*;
pub use webhooks::{DELIVERY_JOB, Delivery, Webhook, Webhooks};

use self::cipher::Cipher;
use self::events::ResearchEvents;
use self::records::RecordStore;
use accounts::{Accounts, AuditLog};
use base::BlockingPool;
use jobs::JobQueue;
use plugins::{Permission, Plugins};
use store::Store;
use universes::Universes;

/// The types of the jobs of the workspace. Nobody else may enqueue them.
pub const JOB_TYPES: [&str; 4] = [RUN_JOB, STUDY_JOB, EXPORT_JOB, DELIVERY_JOB];

/// The research workspace of a server. Clones share it.
#[derive(Clone, Debug)]
pub struct Research {
    /// What people claim.
    pub hypotheses: Hypotheses,
    /// What did not work.
    pub failures: Failures,
    /// Algorithms that were measured, and the leaderboard.
    pub runs: Runs,
    /// From a topic to a report.
    pub studies: Studies,
    /// Who works together.
    pub projects: Projects,
    /// What members of a project say.
    pub comments: Comments,
    /// Profiles and notifications.
    pub profiles: Profiles,
    /// Applications that are called for events.
    pub webhooks: Webhooks,
    /// Statistics.
    pub analytics: Analytics,
    /// Tables and reports as files.
    pub exports: Exports,
    /// Files that are written in the background.
    pub stored_exports: StoredExports,
    events: ResearchEvents,
}

impl Research {
    /// Opens the workspace of a store. `audit` records each change.
    ///
    /// # Errors
    /// If `research.keys` has something else than keys.
    pub fn open(
        store: &Store,
        options: &ResearchOptions,
        audit: &AuditLog,
        accounts: Option<&Accounts>,
        queue: Option<&JobQueue>,
        (plugins, universes): (Option<&Plugins>, Option<&Universes>),
    ) -> Result<Self, String> {
        let cipher = Cipher::new(options.keys.reveal())?;
        let per_user = options.records_per_user;
        let records = RecordStore { store: store.clone(), audit: audit.clone(), cipher, per_user };
        let (events, metrics) = (ResearchEvents::new(), store.metrics().group::<ResearchMetrics>());
        let (queue, options) = (queue.cloned(), options.clone());
        let projects =
            Projects { records: records.clone(), accounts: accounts.cloned(), events: events.clone() };
        let hypotheses = Hypotheses {
            records: records.clone(),
            projects: projects.clone(),
            events: events.clone(),
            metrics: Arc::clone(&metrics),
            model: model::model(&options.model),
            model_calls: BlockingPool::new(16, 4),
            validations: base::Bulkhead::new(16),
            plugins: plugins.cloned(),
        };
        // Each search and each export holds many records in memory.
        let readers = BlockingPool::new(4, 1);
        let failures =
            Failures { records: records.clone(), events: events.clone(), readers: readers.clone() };
        let runs = Runs {
            records: records.clone(),
            queue: queue.clone(),
            places: Arc::new(Semaphore::new(options.workers)),
            options: options.clone(),
            metrics,
            readers: readers.clone(),
            board: Arc::default(),
        };
        let stored_queue = queue.clone();
        let analytics = Analytics { hypotheses: hypotheses.clone(), runs: runs.clone() };
        let exports = Exports { analytics: analytics.clone(), readers };
        Ok(Self {
            studies: Studies {
                records: records.clone(),
                hypotheses: hypotheses.clone(),
                failures: failures.clone(),
                runs: runs.clone(),
                queue: queue.clone(),
                universes: universes.cloned(),
            },
            comments: Comments { projects: projects.clone() },
            profiles: Profiles { records: records.clone(), accounts: accounts.cloned() },
            webhooks: Webhooks {
                records,
                projects: projects.clone(),
                queue,
                options,
                redeliveries: base::Bulkhead::new(1),
            },
            exports: exports.clone(),
            stored_exports: StoredExports::new(exports, stored_queue),
            analytics,
            hypotheses,
            failures,
            runs,
            projects,
            events,
        })
    }

    /// Runs a function that reads many records, such as [`Analytics::trends`], on a blocking
    /// thread: one at a time for each user.
    ///
    /// # Errors
    /// If it panics.
    pub async fn run_blocking<T: Send + 'static>(
        &self,
        actor: &Actor,
        read: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> Result<T, ResearchError> {
        let me = self.clone();
        Ok(self.runs.readers.run(&actor.subject, move || read(&me)).await?)
    }

    /// Checks that there is a result that somebody may read: a run, a hypothesis or a study.
    ///
    /// # Errors
    /// If there is none with this id.
    pub fn check_result(&self, actor: &Actor, id: &str) -> Result<(), ResearchError> {
        if let Ok(id) = id.parse::<RecordId<Run>>() {
            return self.runs.get(id).map(drop);
        }
        if let Ok(id) = id.parse::<RecordId<Study>>() {
            return self.studies.get(id).map(drop);
        }
        let missing = |_| ResearchError::NotFound("run, hypothesis or study", id.chars().take(64).collect());
        self.hypotheses.get(actor, id.parse().map_err(missing)?).map(drop)
    }

    /// Whether texts are encrypted where they are stored.
    pub fn encrypts(&self) -> bool {
        self.runs.records.cipher.is_some()
    }

    /// Passes events on to plugins, until the workspace is closed. Only those that may read
    /// hypotheses learn more than an id.
    pub async fn inform(self, plugins: Plugins) {
        let mut events = self.listen();
        // Kept so that the channel closes with the server.
        drop(self);
        loop {
            match events.recv().await {
                Ok(event) => {
                    let is_open = ["run.completed", "leaderboard.updated"].contains(&event.kind);
                    let needs = (!is_open).then_some(Permission::Hypotheses);
                    plugins.emit(event.kind, "research", needs, || event.data);
                }
                Err(broadcast::error::RecvError::Lagged(missed)) => {
                    tracing::warn!(missed, "plugins have missed events of research");
                }
                Err(broadcast::error::RecvError::Closed) => return,
            }
        }
    }

    /// Follows what happens. A slow listener misses the oldest events, and is notified.
    pub fn listen(&self) -> broadcast::Receiver<ResearchEvent> {
        self.events.listen()
    }
}
