//! Schedules: recurring jobs, by a cron expression in a time zone.
//!
//! A schedule runs exactly once for each time, even if the server crashes: the job, the last run
//! and the next run are written in the same commit. Local times that do not exist, when clocks go
//! forward, run at the end of the gap; those that occur twice run once, unless the schedule is for
//! every hour.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::cron::CronExpression;
use super::enqueue::{NewJob, TIME_MAX};
use super::error::{QueueError, check_depth};
use super::ids::JobType;
use super::job::JobOwner;
use super::keys;
use super::step::{JobStep, STEP_BYTES_MAX};
use store::{Expiry, Value, View};

/// What happens to runs that were missed because the server was down (misfire policy).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum MissedRunPolicy {
    /// One job for all missed runs.
    #[default]
    Once,
    /// No job.
    Skip,
    /// One job for each missed run.
    All,
}

/// A schedule, stored as JSON at `queue:schedule:{name}`. Times are in milliseconds since the Unix
/// epoch.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Schedule {
    /// The name.
    pub name: String,
    /// The cron expression: minute, hour, day of the month, month, day of the week.
    pub cron: String,
    /// The time zone, such as "Europe/Berlin".
    pub timezone: String,
    /// The type of its jobs.
    #[serde(rename = "type")]
    pub kind: JobType,
    /// The payload of its jobs.
    pub payload: Box<RawValue>,
    /// The priority of its jobs.
    #[serde(default)]
    pub priority: i8,
    /// The highest number of attempts of its jobs; `None` follows the options.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_attempts: Option<u32>,
    /// What happens to missed runs.
    #[serde(default)]
    pub missed: MissedRunPolicy,
    /// Whether the schedule is paused.
    #[serde(default)]
    pub paused: bool,
    /// The time of the next run.
    pub next_at: Option<u64>,
    /// The time of the last run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_at: Option<u64>,
    /// How many jobs it has enqueued.
    #[serde(default)]
    pub fired: u64,
    /// When it was created.
    pub created_at: u64,
    /// The name of the caller that created it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created_by: Option<String>,
    /// The owner of its jobs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<JobOwner>,
}

/// The highest number of bytes of a name.
const NAME_MAX: usize = 128;

/// A run that is at most this late does not count as missed.
const LATE_MS: u64 = 60_000;

/// The start of 2024: an expression without any match after it is rejected.
const NEVER_FROM_MS: u64 = 1_704_067_200_000;

/// The highest number of missed runs that are made up for.
const CAUGHT_UP_MAX: usize = 100;

/// Roughly what a job takes in the store besides its payload.
const JOB_BYTES: usize = 1_024;

/// If the clock is set back by more than this, times that have run come again, as in Vixie cron.
const SET_BACK_MAX_MS: u64 = 3 * 3_600_000;

impl Schedule {
    /// Validates what does not depend on the state of the queue.
    ///
    /// # Errors
    /// With the first problem.
    pub fn check(&self) -> Result<(), QueueError> {
        let invalid = |place, text: String| Err(QueueError::Invalid { place, text });
        let fits = |letter: char| letter.is_alphanumeric() || matches!(letter, '.' | '_' | '-' | ':');
        if self.name.is_empty() || self.name.len() > NAME_MAX || !self.name.chars().all(fits) {
            let text = "must be 1 to 128 letters, digits, \".\", \"_\", \"-\" and \":\"";
            return invalid("name", text.to_owned());
        }
        if TimeZone::get(&self.timezone).is_err() {
            return invalid(
                "timezone",
                format!("\"{}\" is not a time zone, such as Europe/Berlin", self.timezone),
            );
        }
        if let Err(text) = CronExpression::parse(&self.cron) {
            return invalid("cron", text);
        }
        // Independent of the current year: whatever matches at all matches within the 28-year cycle
        // of the calendar.
        if self.next_after(NEVER_FROM_MS).is_none() {
            return invalid("cron", "never matches: there is no such day".to_owned());
        }
        check_depth("payload", self.payload.get())
    }

    /// The next runs; none if it is paused.
    pub fn next_runs(&self, count: usize) -> Vec<u64> {
        let plan = TimeZone::get(&self.timezone).ok().zip(CronExpression::parse(&self.cron).ok());
        let Some((zone, cron)) = plan else { return Vec::new() };
        let after = |at: &u64| {
            let at = Timestamp::from_millisecond(i64::try_from(*at).ok()?).ok()?;
            u64::try_from(cron.next(at, &zone)?.as_millisecond()).ok()
        };
        std::iter::successors(self.next_at, after).take(count).collect()
    }

    /// The first run after a time; `None` if there is none.
    pub(super) fn next_after(&self, at_ms: u64) -> Option<u64> {
        let at = Timestamp::from_millisecond(i64::try_from(at_ms.min(TIME_MAX)).ok()?).ok()?;
        let zone = TimeZone::get(&self.timezone).ok()?;
        let next = CronExpression::parse(&self.cron).ok()?.next(at, &zone)?;
        u64::try_from(next.as_millisecond()).ok()
    }

    /// The next run by the current clock, if it is earlier than the planned one, which was planned
    /// by a clock that was ahead.
    pub(super) fn earlier(&self, now_ms: u64) -> Option<u64> {
        let next = self.next_after(now_ms.max(self.ran_until(now_ms)))?;
        self.next_at.is_some_and(|planned| next < planned).then_some(next)
    }

    /// The time of the last run. 0 without one, or if it is far in the future.
    fn ran_until(&self, now_ms: u64) -> u64 {
        self.last_at.filter(|at| at.saturating_sub(now_ms) <= SET_BACK_MAX_MS).unwrap_or(0)
    }

    /// The times from `at` on that get a job now. Missed ones may take `bytes_max` together: later
    /// schedules would wait for a commit that the store refuses.
    fn due_times(&self, at: u64, now_ms: u64, bytes_max: usize) -> Vec<u64> {
        let next = |at: &u64| (self.missed == MissedRunPolicy::All).then(|| self.next_after(*at))?;
        let mut due = std::iter::successors(Some(at), next).take_while(|at| *at <= now_ms);
        let runs = (bytes_max / (self.payload.get().len() + JOB_BYTES)).clamp(1, CAUGHT_UP_MAX);
        let times = Vec::from_iter(due.by_ref().take(runs));
        if due.next().is_some() {
            tracing::warn!(schedule = self.name, runs, "a schedule makes up for only some missed runs");
        }
        times
    }

    fn job(&self) -> NewJob {
        NewJob {
            priority: i64::from(self.priority),
            max_attempts: self.max_attempts,
            created_by: self.created_by.clone(),
            owner: self.owner.clone(),
            schedule: Some(self.name.clone()),
            ..NewJob::new(self.kind.clone(), self.payload.clone())
        }
    }
}

impl JobStep<'_> {
    /// Creates or replaces a schedule, which continues from now on. A run that is due and has not
    /// fired yet is kept, unless the times change.
    pub(super) fn set_schedule(&mut self, mut schedule: Schedule) -> Result<Schedule, QueueError> {
        let before = read(self.view, &schedule.name);
        let limit = self.options.schedules_max;
        if before.is_none() && self.view.count(keys::SCHEDULES.as_bytes()) >= limit {
            return Err(QueueError::TooManySchedules { limit });
        }
        if let Some(before) = &before {
            (schedule.fired, schedule.last_at, schedule.created_at) =
                (before.fired, before.last_at, before.created_at);
        } else {
            schedule.created_at = self.now_ms;
        }
        let has_same_times = |it: &&Schedule| it.cron == schedule.cron && it.timezone == schedule.timezone;
        let planned = before.as_ref().filter(has_same_times).and_then(|before| before.next_at);
        let after_ms = planned.map_or(self.now_ms, |at| self.now_ms.min(at.saturating_sub(1)));
        self.plan(before.as_ref(), &mut schedule, after_ms);
        Ok(schedule)
    }

    /// Deletes a schedule. Its jobs stay.
    pub(super) fn remove_schedule(&mut self, name: &str) -> Result<(), QueueError> {
        let schedule = read(self.view, name).ok_or_else(|| QueueError::NoSchedule(name.to_owned()))?;
        self.remove(keys::schedule(name));
        if let Some(at) = schedule.next_at {
            self.remove(keys::due(at, name));
        }
        Ok(())
    }

    /// Writes a schedule with its next run after a time. One that it has run for does not come
    /// again.
    fn plan(&mut self, before: Option<&Schedule>, schedule: &mut Schedule, after_ms: u64) {
        if let Some(at) = before.and_then(|before| before.next_at) {
            self.remove(keys::due(at, &schedule.name));
        }
        let after_ms = after_ms.max(schedule.ran_until(self.now_ms));
        schedule.next_at = if schedule.paused { None } else { schedule.next_after(after_ms) };
        if let Some(at) = schedule.next_at {
            self.put_index_key(keys::due(at, &schedule.name), Expiry::Never);
        }
        let text = serde_json::to_vec(schedule).unwrap_or_default();
        self.put(keys::schedule(&schedule.name), Value::json(text), Expiry::Never);
    }

    /// Plans the schedules again that were planned by a clock that was ahead.
    pub(super) fn replan(&mut self) {
        let view = self.view;
        let names = view.prefix(keys::SCHEDULES.as_bytes()).map(|(key, _)| &key[keys::SCHEDULES.len()..]);
        let all: Vec<Schedule> =
            names.filter_map(|name| read(view, std::str::from_utf8(name).ok()?)).collect();
        let now_ms = self.now_ms;
        for mut schedule in all.into_iter().filter(|schedule| schedule.earlier(now_ms).is_some()) {
            if self.is_full() {
                return;
            }
            self.plan(Some(&schedule.clone()), &mut schedule, now_ms);
        }
    }

    /// Enqueues the jobs of schedules that are due. `room_bytes` are left in the store.
    pub(super) fn fire_schedules(&mut self, left: &mut usize, room_bytes: usize) {
        let due: Vec<(u64, String)> = self
            .view
            .prefix(keys::DUE.as_bytes())
            .map_while(|(key, _)| keys::due_of(key))
            .take_while(|(at, _)| *at <= self.now_ms)
            .take(*left)
            .map(|(at, name)| (at, name.to_owned()))
            .collect();
        *left -= due.len();
        for (at, name) in due {
            if self.is_full() {
                return;
            }
            match read(self.view, &name) {
                Some(schedule) => self.fire(schedule, at, room_bytes.saturating_sub(self.bytes)),
                None => self.remove(keys::due(at, &name)),
            }
        }
    }

    fn fire(&mut self, mut schedule: Schedule, at: u64, room_bytes: usize) {
        let before = schedule.clone();
        let late = self.now_ms.saturating_sub(at) > LATE_MS;
        if late && at <= schedule.ran_until(self.now_ms) {
            // It was planned by a clock that was far behind.
            return self.plan(Some(&before), &mut schedule, at);
        }
        let times = schedule.due_times(at, self.now_ms, STEP_BYTES_MAX.min(room_bytes / 2));
        schedule.last_at = times.last().copied();
        if schedule.missed == MissedRunPolicy::Skip && late {
            // A later time may be due too, and not be late.
            return self.plan(Some(&before), &mut schedule, self.now_ms - LATE_MS - 1);
        }
        for _ in &times {
            // If even the reserve of the queue is full, the run is lost, and the log says so.
            match self.enqueue(schedule.job()) {
                Ok(_) => schedule.fired += 1,
                Err(error) => {
                    tracing::error!(%error, schedule = schedule.name, "a schedule could not enqueue its job")
                }
            }
        }
        self.plan(Some(&before), &mut schedule, self.now_ms);
    }
}

/// Reads the schedule with this name.
pub(super) fn read(view: &View, name: &str) -> Option<Schedule> {
    let value = view.value(keys::schedule(name).as_bytes())?;
    let schedule = serde_json::from_slice(value.as_bytes());
    schedule
        .inspect_err(|error| tracing::error!(%error, name, "the record of a schedule cannot be read"))
        .ok()
}

#[cfg(test)]
#[path = "schedule_tests.rs"]
mod tests;
