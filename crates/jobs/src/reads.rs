//! Queries: single jobs, pages of jobs, counts and schedules. They read the last published version
//! of the store and never wait.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::error::QueueError;
use super::ids::{JobId, JobType};
use super::job::{Job, Status};
use super::schedule::{self, Schedule};
use super::step::{payload_of, read};
use super::without_result::read_without_result;
use super::{JobQueue, keys};
use store::View;

/// Selects the jobs of a list.
#[derive(Clone, Debug, Default)]
pub struct JobFilter {
    /// Only jobs with this status.
    pub status: Option<Status>,
    /// Only jobs of this type.
    pub kind: Option<JobType>,
    /// Only jobs of this owner.
    pub owner: Option<String>,
    /// Only jobs with this text in their id, payload or error.
    pub text: Option<String>,
}

/// A page of jobs.
#[derive(Clone, Debug)]
pub struct JobPage {
    /// The jobs, without their payloads and logs.
    pub jobs: Vec<Job>,
    /// The cursor of the next page; `None` if this is the last one.
    pub next: Option<String>,
}

/// The number of jobs in each state.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct JobCounts {
    /// Jobs that may be leased now.
    pub ready: usize,
    /// Jobs that wait for their `run_at`.
    pub delayed: usize,
    /// Jobs that are leased.
    #[serde(rename = "inProgress")]
    pub in_progress: usize,
    /// Completed jobs that are still kept.
    pub done: usize,
    /// Jobs that have failed permanently.
    pub failed: usize,
    /// Jobs in the dead-letter queue.
    pub dlq: usize,
    /// Cancelled jobs.
    pub cancelled: usize,
}

impl JobCounts {
    /// The number of jobs with a status.
    pub fn of(&self, status: Status) -> usize {
        match status {
            Status::Pending => self.ready + self.delayed,
            Status::InProgress => self.in_progress,
            Status::Done => self.done,
            Status::Failed => self.failed,
            Status::Dlq => self.dlq,
            Status::Cancelled => self.cancelled,
        }
    }
}

/// Whether a job has a text in its id, payload or error. Counts the bytes that were searched.
fn mentions(view: &View, job: &Job, text: &str, searched: &mut usize) -> bool {
    if job.id.to_string().contains(text) || job.error.as_ref().is_some_and(|error| error.contains(text)) {
        return true;
    }
    let apart = || view.value(keys::payload(job.id).as_bytes()).map(store::Value::as_bytes);
    let payload =
        job.payload.as_ref().map(|payload| payload.get().as_bytes()).or_else(apart).unwrap_or_default();
    *searched += payload.len();
    std::str::from_utf8(payload).is_ok_and(|payload| payload.contains(text))
}

/// The highest number of types that are counted separately.
const TYPES_MAX: usize = 1_000;

/// The highest number of keys that one page reads. A search for rare jobs continues with the next
/// page.
const LOOKED_AT_MAX: usize = 10_000;

/// Bytes of payloads that a search for one page reads at most, more or less.
const SEARCHED_MAX: usize = 64 << 20;

impl JobQueue {
    /// Reads a job with its payload.
    ///
    /// # Errors
    /// If there is no such job.
    pub fn job(&self, id: JobId) -> Result<Job, QueueError> {
        let view = self.store().view();
        let mut job = read(&view, id).ok_or(QueueError::NotFound(id))?;
        job.payload = payload_of(&view, &job);
        Ok(job)
    }

    /// Reads the record of a job. Its result and a large payload may be left out.
    ///
    /// # Errors
    /// If there is no such job.
    pub fn job_record(&self, id: JobId) -> Result<Job, QueueError> {
        read_without_result(&self.store().view(), id).ok_or(QueueError::NotFound(id))
    }

    /// Why a job has ended without success in a version of the store, and when, in milliseconds
    /// since the Unix epoch; `None` if it has not. One that was deleted counts, without a time.
    pub fn failure_in(view: &View, id: JobId) -> Option<(String, Option<u64>)> {
        let Some(job) = read_without_result(view, id) else {
            return Some(("its job no longer exists".to_owned(), None));
        };
        let reason = match job.status {
            Status::Pending | Status::InProgress | Status::Done => return None,
            Status::Cancelled => "its job was cancelled".to_owned(),
            Status::Failed | Status::Dlq => job.error.unwrap_or_else(|| "its job has failed".to_owned()),
        };
        Some((reason, Some(job.last_updated)))
    }

    /// Lists jobs. With a status, the next ones to run or the first ones to finish come first;
    /// without one they are sorted by age. `from` is the cursor of the previous page. The page ends
    /// early, but not before its first job, at a job that `fits_in` refuses. Payloads, results and
    /// logs are left out.
    ///
    /// # Errors
    /// If `from` is not a cursor of this list.
    pub fn jobs(
        &self,
        filter: &JobFilter,
        from: Option<&str>,
        limit: usize,
        mut fits_in: impl FnMut(&Job) -> bool,
    ) -> Result<JobPage, QueueError> {
        let view = self.store().view();
        if from.is_some_and(|from| !is_cursor(filter, from)) {
            let text = "is not a cursor of an earlier response to the same query".to_owned();
            return Err(QueueError::Invalid { place: "cursor", text });
        }
        let prefixes = prefixes(filter);
        let mut page = JobPage { jobs: Vec::new(), next: None };
        let (mut looked_at, mut searched) = (0, 0);
        for prefix in prefixes {
            let start = from.filter(|from| *from > prefix.as_str()).unwrap_or(&prefix).as_bytes();
            for (key, _) in view.range_from(start).take_while(|(key, _)| key.starts_with(prefix.as_bytes())) {
                let next = || Some(String::from_utf8_lossy(key).into_owned());
                if looked_at >= LOOKED_AT_MAX || searched >= SEARCHED_MAX {
                    page.next = next();
                    return Ok(page);
                }
                looked_at += 1;
                let job = keys::id_of(key).and_then(|id| read_without_result(&view, id));
                let fits = |job: &Job| {
                    filter.status.is_none_or(|status| status == job.status)
                        && filter.kind.as_ref().is_none_or(|kind| *kind == job.kind)
                        && filter.owner.as_ref().is_none_or(|owner| job.is_owned_by(owner))
                        && filter.text.as_ref().is_none_or(|text| mentions(&view, job, text, &mut searched))
                };
                let Some(job) =
                    job.filter(fits).map(|job| Job { payload: None, result: None, log: Vec::new(), ..job })
                else {
                    continue;
                };
                // The cursor names a job that the filter accepts, so that it reveals no job of
                // another owner.
                if page.jobs.len() >= limit || (!fits_in(&job) && !page.jobs.is_empty()) {
                    page.next = next();
                    return Ok(page);
                }
                page.jobs.push(job);
            }
        }
        Ok(page)
    }

    /// The number of all jobs, by state.
    pub fn totals(&self) -> JobCounts {
        count(&self.store().view(), str::to_owned)
    }

    /// How many jobs a worker could take now: those of paused types wait.
    pub(super) fn ready(&self) -> usize {
        let view = self.store().view();
        let paused = self.paused().into_iter().filter_map(|kind| kind.parse::<JobType>().ok());
        let waiting = paused.map(|kind| count(&view, |family| keys::type_prefix(family, &kind)).ready);
        count(&view, str::to_owned).ready.saturating_sub(waiting.sum())
    }

    /// The number of all jobs, and of those of the first thousand types by name.
    pub fn counts(&self) -> (JobCounts, BTreeMap<String, JobCounts>) {
        let view = self.store().view();
        let families = Status::ALL.into_iter().flat_map(keys::families);
        let types: BTreeSet<JobType> =
            families.flat_map(|family| keys::types(&view, family).take(TYPES_MAX)).collect();
        let of_type =
            |kind: JobType| (kind.to_string(), count(&view, |family| keys::type_prefix(family, &kind)));
        (count(&view, str::to_owned), types.into_iter().take(TYPES_MAX).map(of_type).collect())
    }

    /// All schedules, sorted by name.
    pub fn schedules(&self) -> Vec<Schedule> {
        let view = self.store().view();
        let names = view.prefix(keys::SCHEDULES.as_bytes()).map(|(key, _)| &key[keys::SCHEDULES.len()..]);
        names.filter_map(|name| schedule::read(&view, std::str::from_utf8(name).ok()?)).collect()
    }

    /// Reads the schedule with this name.
    ///
    /// # Errors
    /// If there is no such schedule.
    pub fn schedule(&self, name: &str) -> Result<Schedule, QueueError> {
        let found = schedule::read(&self.store().view(), name);
        found.ok_or_else(|| QueueError::NoSchedule(name.to_owned()))
    }

    /// The job types that are paused.
    pub fn paused(&self) -> Vec<String> {
        let view = self.store().view();
        let names = view.prefix(keys::PAUSED.as_bytes()).map(|(key, _)| &key[keys::PAUSED.len()..]);
        names.map(|name| String::from_utf8_lossy(name).into_owned()).collect()
    }
}

/// Whether a page of this list can have returned this cursor.
fn is_cursor(filter: &JobFilter, from: &str) -> bool {
    let families = filter.status.map_or(&[keys::JOBS][..], keys::families);
    families.iter().any(|family| from.starts_with(family)) && keys::id_of(from.as_bytes()).is_some()
}

/// The prefixes of the keys that lead to the jobs, in the order of the list.
fn prefixes(filter: &JobFilter) -> Vec<String> {
    let Some(status) = filter.status else {
        // One letter longer than `job:`, which excludes the keys of deduplication IDs.
        return vec![format!("{}j", keys::JOBS)];
    };
    let mut families = keys::families(status).to_vec();
    families.sort_unstable();
    let prefix = |family: &str| match &filter.kind {
        Some(kind) => keys::type_prefix(family, kind),
        None => family.to_owned(),
    };
    families.into_iter().map(prefix).collect()
}

/// The number of jobs in each state, by their index keys with the prefix `prefix(family)`. The keys
/// are counted without a visit.
fn count(view: &View, prefix: impl Fn(&str) -> String) -> JobCounts {
    let count = |family: &str| view.count(prefix(family).as_bytes());
    JobCounts {
        ready: count(keys::READY),
        delayed: count(keys::DELAYED),
        in_progress: count(keys::LEASED),
        done: count(keys::finished_keys(Status::Done)),
        failed: count(keys::finished_keys(Status::Failed)),
        dlq: count(keys::finished_keys(Status::Dlq)),
        cancelled: count(keys::finished_keys(Status::Cancelled)),
    }
}
