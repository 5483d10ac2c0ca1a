//! What running jobs say: progress reports, which go to the event listener and are kept in memory
//! while the job runs, and lines for its log, which are kept with it.

use std::collections::HashMap;

use parking_lot::Mutex;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::error::{QueueError, check_depth};
use super::ids::{JobId, LeaseToken};
use super::job::LOG_LINE_MAX;
use super::without_result::read_without_result;
use super::{JobNotification, JobQueue};

/// The progress of a job.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "JobProgress")]
pub struct Progress {
    /// Percent, from 0 to 100.
    pub progress: f64,
    /// A text for people.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// More data for programs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub data: Option<Json>,
    /// The number of the attempt.
    pub attempt: u32,
    /// The time of the report, in milliseconds since the Unix epoch.
    pub at: u64,
}

/// The highest number of bytes of a message, and of the data.
const MESSAGE_MAX: usize = 1_024;
const DATA_MAX: usize = 16 * 1_024;

/// The last progress report of each running job. Its data is kept as text: parsed, it can take a
/// hundred times as much.
#[derive(Debug, Default)]
pub(super) struct ProgressTable(Mutex<HashMap<JobId, (Progress, String)>>);

impl ProgressTable {
    pub(super) fn forget(&self, id: JobId) {
        self.0.lock().remove(&id);
    }
}

impl JobQueue {
    /// Reports the progress of a running job. The report is kept in memory and writes nothing to
    /// disk.
    ///
    /// # Errors
    /// If the lease is no longer valid, or the message or the data is too long.
    pub async fn progress(
        &self,
        id: JobId,
        token: LeaseToken,
        percent: f64,
        message: Option<String>,
        data: Option<Json>,
    ) -> Result<(), QueueError> {
        let invalid = |place, text: &str| Err(QueueError::Invalid { place, text: text.to_owned() });
        if !percent.is_finite() || !(0.0..=100.0).contains(&percent) {
            return invalid("progress", "must be from 0 to 100");
        }
        if message.as_ref().is_some_and(|message| message.len() > MESSAGE_MAX) {
            return invalid("message", "must have at most 1024 bytes");
        }
        let text = data.as_ref().map(Json::to_string).unwrap_or_default();
        if text.len() > DATA_MAX {
            return invalid("data", "must have at most 16 KiB");
        }
        check_depth("data", &text)?;
        let view = self.store().view();
        let job = read_without_result(&view, id).ok_or(QueueError::NotFound(id))?;
        if !job.is_held_by(token, view.now_ms()) {
            return Err(QueueError::LeaseLost(id));
        }
        let kept =
            Progress { progress: percent, message, data: None, attempt: job.attempts, at: view.now_ms() };
        let progress = Progress { data, ..kept.clone() };
        self.0.progress.0.lock().insert(id, (kept, text));
        self.notify(id, || JobNotification::Progress(id, job.kind, progress)).await;
        Ok(())
    }

    /// Adds a line to the log of a running job, which is kept as long as the job. Of a longer one,
    /// the first 1,024 bytes are kept.
    ///
    /// # Errors
    /// If the lease is no longer valid, or the store cannot write.
    pub async fn log(&self, id: JobId, token: LeaseToken, mut text: String) -> Result<(), QueueError> {
        text.truncate(text.floor_char_boundary(LOG_LINE_MAX));
        self.transact(move |step| step.log(id, token, text)).await
    }

    /// The last progress report of a job, if there is one.
    pub fn progress_of(&self, id: JobId) -> Option<Progress> {
        let (progress, data) = self.0.progress.0.lock().get(&id).cloned()?;
        Some(Progress { data: serde_json::from_str(&data).ok(), ..progress })
    }
}
