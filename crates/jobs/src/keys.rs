//! The keys of jobs in the store. Index keys have no value: their order is the order of the queue.
//!
//! | key | value |
//! |---|---|
//! | `job:{id}` | the job, JSON; expires with its retention once it has finished |
//! | `job:dedup:{type}:{length}:{owner}:{dedup id}` | the job ID; expires with its lifetime or its job. The type has `/` for `:` |
//! | `queue:payload:{id}` | a long payload, so that changes of its job do not rewrite it |
//! | `queue:ready:{type}/{priority}{order}{id}` | index: ready. 100 - priority in 3 digits, order in 20 |
//! | `queue:delayed:{type}/{time}{id}` | index: ready at that time, in 20 digits as all times |
//! | `queue:leased:{type}/{time}{id}` | index: its lease expires at that time |
//! | `queue:{done, failed, dlq or cancelled}:{type}/{time}{id}` | index: finished at that time |
//! | `queue:share:{subject}` | the number of waiting jobs of this owner |
//! | `queue:waiting:{length}:{subject}:{id}` | index: a waiting job that versions up to 0.2.0 have written, which that number lacks |
//! | `queue:turn:{type}/{fairness key}` | the order of the last job with that key; expires |
//! | `queue:paused:{type}` | empty: no job of this type is leased |
//! | `queue:rate:{type}/{time}` | the leases in the slice of a rate limit that ends then; expires |
//! | `queue:schedule:{name}` | a schedule, JSON |
//! | `queue:due:{time}{name}` | index: the next run of a schedule |
//!
//! Keys are sorted, so the first key below a prefix is the next job. Counting the keys below a
//! prefix does not visit them.

use std::fmt::Write;

use super::ids::{JobId, JobType};
use super::job::{Job, Status};
use store::View;

pub(super) const JOBS: &str = "job:";
pub(super) const READY: &str = "queue:ready:";
pub(super) const DELAYED: &str = "queue:delayed:";
pub(super) const LEASED: &str = "queue:leased:";
pub(super) const DONE: &str = "queue:done:";
pub(super) const SCHEDULES: &str = "queue:schedule:";
pub(super) const PAUSED: &str = "queue:paused:";
pub(super) const SHARES: &str = "queue:share:";
pub(super) const RATES: &str = "queue:rate:";
pub(super) const DUE: &str = "queue:due:";

/// Characters of a job ID in a key.
const ID_LEN: usize = 33;

/// Digits of a time in a key.
const TIME_LEN: usize = 20;

pub(super) fn job(id: JobId) -> String {
    with_id(key_prefix(&[JOBS]), id)
}

pub(super) fn payload(id: JobId) -> String {
    with_id(key_prefix(&["queue:payload:"]), id)
}

/// The prefix of the keys of deduplication IDs.
pub(super) const DEDUP: &str = "job:dedup:";

/// The key of a deduplication ID. It is scoped by job type and owner, so that callers do not
/// collide.
pub(super) fn dedup(kind: &JobType, owner: Option<&str>, id: &str) -> String {
    // No type has a slash, and the first colon must end it.
    dedup_of(&kind.as_str().replace(':', "/"), owner, id)
}

/// The key of a deduplication ID, and its key in versions up to 0.2.0 if that differs.
pub(super) fn dedup_and_legacy(
    kind: &JobType,
    owner: Option<&str>,
    id: &str,
) -> impl Iterator<Item = String> + use<> {
    let legacy = kind.as_str().contains(':').then(|| dedup_of(kind.as_str(), owner, id));
    std::iter::once(dedup(kind, owner, id)).chain(legacy)
}

fn dedup_of(kind: &str, owner: Option<&str>, id: &str) -> String {
    let owner = owner.unwrap_or_default();
    // With the length, because the name of an owner may contain colons.
    format!("{DEDUP}{kind}:{}:{owner}:{id}", owner.len())
}

/// The key of the number of an owner's waiting jobs.
pub(super) fn share(subject: &str) -> String {
    [SHARES, subject].concat()
}

/// The prefix of the keys that versions up to 0.2.0 have written for an owner's waiting jobs.
pub(super) fn legacy_waiting_of(subject: &str) -> String {
    format!("queue:waiting:{}:{subject}:", subject.len())
}

pub(super) fn legacy_waiting(subject: &str, id: JobId) -> String {
    with_id(legacy_waiting_of(subject), id)
}

/// The key of the number of leases in the slice of time that ends at `last_ms`.
pub(super) fn rate(kind: &JobType, last_ms: u64) -> String {
    format!("{RATES}{kind}/{last_ms:0TIME_LEN$}")
}

/// The key that pauses a job type.
pub(super) fn paused(kind: &JobType) -> String {
    format!("{PAUSED}{kind}")
}

pub(super) fn schedule(name: &str) -> String {
    format!("{SCHEDULES}{name}")
}

pub(super) fn due(at: u64, name: &str) -> String {
    format!("{DUE}{at:020}{name}")
}

/// The prefix of the index keys of one job type, in a family such as [`READY`].
pub(super) fn type_prefix(family: &str, kind: &JobType) -> String {
    key_prefix(&[family, kind.as_str(), "/"])
}

/// The family that indexes finished jobs of this status.
pub(super) fn finished_keys(status: Status) -> &'static str {
    match status {
        Status::Failed => "queue:failed:",
        Status::Dlq => "queue:dlq:",
        Status::Cancelled => "queue:cancelled:",
        Status::Done | Status::Pending | Status::InProgress => DONE,
    }
}

/// The families that index jobs of this status.
pub(super) fn families(status: Status) -> &'static [&'static str] {
    match status {
        Status::Pending => &[READY, DELAYED],
        Status::InProgress => &[LEASED],
        Status::Done => &[DONE],
        Status::Failed => &["queue:failed:"],
        Status::Dlq => &["queue:dlq:"],
        Status::Cancelled => &["queue:cancelled:"],
    }
}

pub(super) fn ready(job: &Job) -> String {
    let mut key = ready_prefix(&job.kind, job.priority.into());
    digits(&mut key, job.order, TIME_LEN);
    with_id(key, job.id)
}

/// The prefix of the ready jobs of one type and priority.
pub(super) fn ready_prefix(kind: &JobType, priority: i64) -> String {
    let mut key = type_prefix(READY, kind);
    digits(&mut key, (100 - priority).max(0) as u64, 3);
    key
}

/// The key of the order of the last job with this fairness key.
pub(super) fn turn(kind: &JobType, fairness_key: &str) -> String {
    format!("queue:turn:{kind}/{fairness_key}")
}

pub(super) fn timed(family: &str, job: &Job, at: u64) -> String {
    let mut key = type_prefix(family, &job.kind);
    digits(&mut key, at, TIME_LEN);
    with_id(key, job.id)
}

// Built without `format!`, because each job that runs needs a dozen of these keys.

fn key_prefix(parts: &[&str]) -> String {
    let mut key = String::with_capacity(128);
    key.extend(parts.iter().copied());
    key
}

fn with_id(mut key: String, id: JobId) -> String {
    // Writing to a string does not fail.
    let _ = write!(key, "{id}");
    key
}

/// Appends a number with leading zeros.
fn digits(key: &mut String, mut number: u64, count: usize) {
    let mut text = [b'0'; TIME_LEN];
    for digit in text[..count].iter_mut().rev() {
        *digit += (number % 10) as u8;
        number /= 10;
    }
    key.push_str(str::from_utf8(&text[..count]).unwrap_or_default());
}

/// The job ID at the end of an index key.
pub(super) fn id_of(key: &[u8]) -> Option<JobId> {
    let id = key.len().checked_sub(ID_LEN).map(|start| &key[start..])?;
    std::str::from_utf8(id).ok()?.parse().ok()
}

/// The time in an index key of a family that is ordered by time.
pub(super) fn time_of(key: &[u8]) -> Option<u64> {
    let start = key.iter().position(|byte| *byte == b'/')? + 1;
    time_in(&key[start..])
}

/// The time at the start of what follows the type in such a key.
pub(super) fn time_in(place: &[u8]) -> Option<u64> {
    std::str::from_utf8(place.get(..TIME_LEN)?).ok()?.parse().ok()
}

/// The time and the name in the index key of a schedule's next run.
pub(super) fn due_of(key: &[u8]) -> Option<(u64, &str)> {
    let (time, name) =
        std::str::from_utf8(key.strip_prefix(DUE.as_bytes())?).ok()?.split_at_checked(TIME_LEN)?;
    Some((time.parse().ok()?, name))
}

/// The job types that have keys in a family, sorted. Needs one lookup for each type.
pub(super) fn types<'a>(view: &'a View, family: &'a str) -> impl Iterator<Item = JobType> + 'a {
    let mut from = family.as_bytes().to_vec();
    std::iter::from_fn(move || {
        loop {
            let (key, _) =
                view.range_from(&from).next().filter(|(key, _)| key.starts_with(family.as_bytes()))?;
            let name = &key[family.len()..];
            let end = name.iter().position(|byte| *byte == b'/').unwrap_or(name.len());
            // Continue after all keys that start with this name and a slash.
            from = [family.as_bytes(), &name[..end], b"0"].concat();
            let kind = std::str::from_utf8(&name[..end]).ok().and_then(|name| name.parse().ok());
            if kind.is_some() {
                return kind;
            }
        }
    })
}
