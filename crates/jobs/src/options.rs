//! Options of the job queue.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::ids::JobType;
use base::{ByteSize, DurationOption};

/// The job queue: background jobs that survive a restart of the server.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct QueueOptions {
    /// Whether the methods jobs:* exist.
    pub enabled: bool,
    /// Whether every caller may use them. Otherwise a caller needs the permission job:create,
    /// job:view, job:cancel, job:work or job:admin.
    pub everyone: bool,
    /// Attempts of a job, unless the job sets its own number.
    pub max_attempts: u32,
    /// The visibility timeout: how long a lease lasts, in whole seconds, unless the job sets its
    /// own. Workers renew their leases.
    pub visibility_timeout: DurationOption,
    /// Retry with backoff: the longest wait after the first failed attempt. It doubles with each
    /// further attempt; the wait is a random time up to it (jitter).
    pub backoff: DurationOption,
    /// The upper limit of the wait between attempts.
    pub backoff_max: DurationOption,
    /// Deduplication: how long jobs with the same dedup id count as one job, unless the job sets
    /// its own time.
    pub dedup_lifetime: DurationOption,
    /// How long a job is kept after it was completed or cancelled, unless the job sets its own
    /// time.
    pub retention: DurationOption,
    /// How long failed jobs are kept, including the dead-letter queue; "0s" is for ever. A change
    /// of this or `retention` does not apply to jobs that have ended before.
    pub retention_failed: DurationOption,
    /// Completed jobs that are kept of each type; beyond that the oldest are deleted.
    pub retention_max: usize,
    /// The largest payload. A lease has to fit into a message of 1 MiB.
    pub payload_bytes_max: ByteSize,
    /// The largest result.
    pub result_bytes_max: ByteSize,
    /// Jobs that may wait in the queue. When it is full, further ones are rejected with QUEUE_FULL.
    pub waiting_max: usize,
    /// The share of the queue that the waiting jobs of one account may take, in percent.
    pub waiting_share: u32,
    /// The highest number of schedules.
    pub schedules_max: usize,
    /// Long polling: the longest time that a request for leases may wait.
    pub wait_max: DurationOption,
    /// Limits for single job types.
    pub types: BTreeMap<String, TypeOptions>,
}

/// Limits for one job type. 0 means that the general option applies.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct TypeOptions {
    /// Concurrency limit: jobs of this type that may be leased at the same time; 0 is no limit.
    pub concurrency: usize,
    /// Rate limit: jobs of this type that may be leased in each `per`; 0 is no limit.
    pub rate: u64,
    /// The time window of `rate`.
    pub per: DurationOption,
    /// Attempts of a job of this type.
    pub max_attempts: u32,
    /// The visibility timeout of jobs of this type.
    pub visibility_timeout: DurationOption,
    /// How long one attempt at a job of this type may take, however often its lease is renewed;
    /// "0s" is no limit.
    pub timeout: DurationOption,
}

impl Default for TypeOptions {
    fn default() -> Self {
        let none = DurationOption::millis(0);
        Self { concurrency: 0, rate: 0, per: none, max_attempts: 0, visibility_timeout: none, timeout: none }
    }
}

impl Default for QueueOptions {
    fn default() -> Self {
        Self {
            enabled: true,
            everyone: false,
            max_attempts: 3,
            visibility_timeout: DurationOption::secs(300),
            backoff: DurationOption::secs(1),
            backoff_max: DurationOption::secs(300),
            dedup_lifetime: DurationOption::secs(3_600),
            retention: DurationOption::secs(86_400),
            retention_failed: DurationOption::secs(14 * 86_400),
            retention_max: 100_000,
            payload_bytes_max: ByteSize::kib(1_000),
            result_bytes_max: ByteSize::kib(1_000),
            waiting_max: 1_000_000,
            waiting_share: 50,
            schedules_max: 10_000,
            wait_max: DurationOption::secs(60),
            types: BTreeMap::new(),
        }
    }
}

/// The upper limit of `max_attempts`.
pub(super) const ATTEMPTS_MAX: u32 = 1_000;

/// The longest visibility timeout, in seconds: a day.
pub(super) const VISIBILITY_MAX: u64 = 86_400;

/// The longest timeout of an attempt, in seconds: thirty days.
pub(super) const TIMEOUT_MAX: u64 = 30 * 86_400;

impl QueueOptions {
    /// Validates the options. Returns each problem with its key.
    pub fn problems(&self) -> Vec<(String, String)> {
        let mut problems = Vec::new();
        let mut check = |key: &str, fine: bool, text: &str| {
            if !fine {
                problems.push((key.to_owned(), text.to_owned()));
            }
        };
        let lease = |span: DurationOption| {
            span.as_ms().is_multiple_of(1_000) && (1..=VISIBILITY_MAX).contains(&(span.as_ms() / 1_000))
        };
        const LEASE: &str = "must be whole seconds, at most 24h";
        check("max_attempts", (1..=ATTEMPTS_MAX).contains(&self.max_attempts), "must be from 1 to 1000");
        check("visibility_timeout", lease(self.visibility_timeout), LEASE);
        check("backoff_max", self.backoff_max >= self.backoff, "must not be less than backoff");
        let largest = ByteSize::kib(1_000);
        check(
            "payload_bytes_max",
            self.payload_bytes_max <= largest,
            "must be at most 1000KiB: a lease is one message",
        );
        check(
            "result_bytes_max",
            self.result_bytes_max <= largest,
            "must be at most 1000KiB: an answer is one message",
        );
        check("waiting_share", (1..=100).contains(&self.waiting_share), "must be from 1 to 100");
        check("wait_max", self.wait_max <= DurationOption::secs(600), "must be at most 10m");
        for (name, rules) in &self.types {
            let key = |key: &str| format!("types.{name}{key}");
            let named = name.parse::<JobType>().map_err(|error| error.to_string()).err();
            check(&key(""), named.is_none(), &named.clone().unwrap_or_default());
            check(
                &key(".per"),
                rules.rate == 0 || !rules.per.is_zero(),
                "is required with rate, for example \"1s\"",
            );
            check(&key(".max_attempts"), rules.max_attempts <= ATTEMPTS_MAX, "must be at most 1000");
            let fine = rules.visibility_timeout.is_zero() || lease(rules.visibility_timeout);
            check(&key(".visibility_timeout"), fine, LEASE);
            let fine =
                rules.timeout.as_ms().is_multiple_of(1_000) && rules.timeout.as_ms() <= TIMEOUT_MAX * 1_000;
            check(&key(".timeout"), fine, "must be whole seconds, at most 30 days");
        }
        problems
    }

    /// How many waiting jobs one account may have.
    pub(super) fn share(&self) -> usize {
        (self.waiting_max.saturating_mul(self.waiting_share as usize) / 100).max(1)
    }

    fn rules(&self, kind: &JobType) -> Option<&TypeOptions> {
        self.types.get(kind.as_str())
    }

    /// The number of attempts of a job of this type.
    pub(super) fn attempts_of(&self, kind: &JobType) -> u32 {
        let own = self.rules(kind).map(|rules| rules.max_attempts).filter(|own| *own > 0);
        own.unwrap_or(self.max_attempts)
    }

    /// The visibility timeout of a job of this type, in seconds.
    pub(super) fn visibility_of(&self, kind: &JobType) -> u64 {
        let own = self.rules(kind).map(|rules| rules.visibility_timeout).filter(|own| !own.is_zero());
        own.unwrap_or(self.visibility_timeout).as_ms() / 1_000
    }

    /// The timeout of an attempt at a job of this type, in seconds.
    pub(super) fn timeout_of(&self, kind: &JobType) -> Option<u64> {
        self.rules(kind).map(|rules| rules.timeout.as_ms() / 1_000).filter(|seconds| *seconds > 0)
    }

    /// The concurrency limit of this type.
    pub(super) fn concurrency_of(&self, kind: &JobType) -> usize {
        self.rules(kind).map(|rules| rules.concurrency).filter(|own| *own > 0).unwrap_or(usize::MAX)
    }

    /// The rate limit of this type: a number of jobs, and the milliseconds in which they may be
    /// leased.
    pub(super) fn rate_of(&self, kind: &JobType) -> Option<(u64, u64)> {
        self.rules(kind).filter(|rules| rules.rate > 0).map(|rules| (rules.rate, rules.per.as_ms()))
    }
}
