//! Saves the token buckets of rate limits to the store at an interval, so that they survive a
//! restart. Only changed buckets are written, in a few commits, and never as part of a call. On a
//! cluster, a bucket is saved early once a tenth of it was taken.

use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use base::DurationOption;
use session::dispatch::{BucketState, ChangedBucket, RateLimitKey, RateLimiter};
use store::{AtomicCommit, Command, CommitOutcome, Condition, Expiry, Store, Value};

/// The prefix of the keys. The policy and the client follow, separated by a colon.
const PREFIX: &str = "rate:";

/// The maximum length of a client name in a key, in bytes.
const NAME_MAX: usize = 1_024;

/// The maximum number of buckets per commit.
const COMMIT_MAX: usize = 500;

/// The least time between two early checkpoints.
const EARLY_PAUSE: Duration = Duration::from_millis(50);

/// Saves and restores token buckets. Clones share the same state.
#[derive(Clone, Debug)]
pub(crate) struct RateLimitCheckpoints {
    store: Store,
    limits: RateLimiter,
    interval: DurationOption,
}

impl RateLimitCheckpoints {
    /// Restores the saved buckets. [`Self::run`] saves changes from then on.
    pub(crate) fn open(store: &Store, limits: &RateLimiter, interval: DurationOption) -> Self {
        for (key, entry) in store.view().prefix(PREFIX.as_bytes()) {
            let text = std::str::from_utf8(&key[PREFIX.len()..]).ok();
            let named = text.and_then(|text| text.split_once(':'));
            let state = serde_json::from_slice::<BucketState>(entry.value.as_bytes()).ok();
            if let (Some((policy, client)), Some(state)) = (named, state)
                && let Ok(client) = client.parse()
            {
                limits.restore(policy, client, &state);
            }
        }
        Self { store: store.clone(), limits: limits.clone(), interval }
    }

    /// Saves changed buckets at every interval until the store is closed.
    pub(crate) async fn run(self) {
        loop {
            tokio::select! {
                () = self.store.ended() => return,
                () = self.save_overdue_until(Instant::now() + self.interval.get()) => self.write().await,
            }
        }
    }

    /// Saves the buckets that have changed since the last time.
    pub(crate) async fn write(&self) {
        self.save(self.limits.changed()).await;
    }

    /// Waits for the next regular checkpoint. A cluster makes early ones meanwhile, until one
    /// fails.
    async fn save_overdue_until(&self, next: Instant) {
        while self.store.is_replicated()
            && Instant::now() < next
            && let Ok(overdue) = timeout_at(next, self.limits.overdue()).await
            && self.save(overdue).await
        {
            sleep(EARLY_PAUSE).await;
        }
        sleep_until(next).await;
    }

    /// Returns whether all buckets were saved.
    async fn save(&self, buckets: Vec<ChangedBucket<'_>>) -> bool {
        // A client whose name is too long for a key starts with a full bucket after a restart.
        let fits = |(_, client, _): &(&str, RateLimitKey, _)| !matches!(client, RateLimitKey::Name(name) if name.len() > NAME_MAX);
        let command = |(policy, client, state): (&str, _, Option<BucketState>)| {
            let key = format!("{PREFIX}{policy}:{client}").into_bytes();
            let Some(state) = state else { return Command::delete(key) };
            // The key expires when the bucket would be full again: full buckets need no entry.
            let expiry = self.limits.full_at_ms(policy, &state).map_or(Expiry::Never, Expiry::At);
            let value = Value::json(serde_json::to_vec(&state).unwrap_or_default());
            Command::Set { key: key.into(), value, condition: Condition::Always, expiry }
        };
        let all: Vec<Command> = buckets.into_iter().filter(fits).map(command).collect();
        let mut rest = all.into_iter();
        while rest.len() > 0 {
            let commands = rest.by_ref().take(COMMIT_MAX).collect();
            let commit = AtomicCommit { commands, ..AtomicCommit::default() };
            let problem = match self.store.commit(commit).await {
                Ok(CommitOutcome::Refused { refusal, .. }) => Some(refusal.to_string()),
                Ok(_) => None,
                Err(error) => Some(error.to_string()),
            };
            if let Some(problem) = problem {
                tracing::warn!(problem, "cannot save the token buckets of rate limits");
                self.limits.mark_all_changed();
                return false;
            }
        }
        true
    }
}
