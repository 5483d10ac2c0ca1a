//! One rate limit policy and its token buckets.

use std::sync::Arc;

use parking_lot::Mutex;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

use super::bucket::ClientBucket;
use super::key::RateLimitKey;
use super::options::{LimitBy, PolicyOptions};
use super::{RateLimitExceeded, Transport, pattern};
use crate::dispatch::Starling;
use base::{BoundedTable, BucketLevel, Live, TokenBucket};
use identity::Principal;
use protocol::TopicPattern;

/// Shards of the buckets, so that calls on several threads rarely contend for a lock.
const SHARDS: usize = 16;

/// Buckets per shard. Beyond it, full buckets are evicted, and new clients share a bucket.
const BUCKETS_MAX: usize = 65_536;

/// The state of a rate limit, as HTTP headers report it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RateLimitStatus {
    /// The capacity of the bucket.
    pub limit: u64,
    /// The tokens that are left.
    pub remaining: u64,
    /// Seconds until the bucket is full.
    pub reset_s: u64,
    /// Seconds in which an empty bucket fills.
    pub window_s: u64,
}

/// A persisted bucket, with the field names of existing servers. It refills at `rate_num /
/// rate_den` tokens per second.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct BucketState {
    /// Whole tokens.
    pub tokens: u64,
    /// When the tokens were counted, in milliseconds since the Unix epoch.
    pub last_refill: u64,
    /// The capacity.
    pub capacity: u64,
    /// Numerator of the rate.
    pub rate_num: u64,
    /// Denominator of the rate.
    pub rate_den: u64,
}

type Table = BoundedTable<RateLimitKey, ClientBucket>;

#[derive(Debug)]
pub(super) struct Policy {
    name: Box<str>,
    transport: Option<Transport>,
    methods: Vec<TopicPattern>,
    except: Vec<TopicPattern>,
    options: Live<PolicyOptions>,
    shards: [Mutex<Table>; SHARDS],
    /// The clients whose buckets are overdue for a checkpoint.
    overdue: Mutex<Vec<RateLimitKey>>,
    has_overdue: Arc<Notify>,
}

impl Policy {
    pub(super) fn new(name: &str, options: &PolicyOptions, has_overdue: &Arc<Notify>) -> Self {
        Self {
            name: name.into(),
            transport: Transport::ALL.into_iter().find(|transport| transport.as_str() == options.face),
            methods: options.methods.iter().filter_map(|text| pattern(text)).collect(),
            except: options.except.iter().filter_map(|text| pattern(text)).collect(),
            options: Live::new(options.clone()),
            shards: std::array::from_fn(|_| Mutex::new(Table::new(BUCKETS_MAX))),
            overdue: Mutex::default(),
            has_overdue: Arc::clone(has_overdue),
        }
    }

    /// Replaces capacity, rate and cost. All buckets begin anew.
    pub(super) fn reconfigure(&self, options: &PolicyOptions, now_ms: u64) {
        if **self.options.get() == *options {
            return;
        }
        self.options.set(options.clone());
        for shard in &self.shards {
            let mut table = shard.lock();
            // Each client keeps an entry, so that the next checkpoint deletes its saved bucket.
            std::mem::replace(&mut *table, Table::new(BUCKETS_MAX)).retain(|client, _| {
                table.insert(client.clone(), ClientBucket::saved(self.full(now_ms)));
                false
            });
        }
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// A policy without capacity limits nothing.
    pub(super) fn is_enabled(&self) -> bool {
        self.options.get().capacity > 0
    }

    /// Whose bucket a call uses.
    pub(super) fn client(&self, caller: &Starling, principal: &Principal) -> RateLimitKey {
        match self.by() {
            LimitBy::Principal => RateLimitKey::of(principal, caller.address()),
            LimitBy::Address => RateLimitKey::at(caller.address()),
            LimitBy::PrincipalAndAddress => match (principal.user(), caller.address()) {
                (Some(user), Some(address)) => RateLimitKey::UserAt(user, base::network(address)),
                _ => RateLimitKey::of(principal, caller.address()),
            },
            LimitBy::Everybody => RateLimitKey::Everybody,
        }
    }

    fn by(&self) -> LimitBy {
        self.options.get().by
    }

    pub(super) fn cost(&self) -> u64 {
        self.options.get().cost
    }

    /// Whether the policy applies after authentication to this method over this transport.
    pub(super) fn limits_call(&self, transport: Transport, method: &str) -> bool {
        let named = |patterns: &[TopicPattern]| patterns.iter().any(|it| it.matches(method));
        self.is_for(transport)
            && !self.is_before(transport)
            && (self.methods.is_empty() || named(&self.methods))
            && !named(&self.except)
    }

    /// Whether the policy applies before authentication: on HTTP, if it limits addresses regardless
    /// of the method.
    pub(super) fn is_before(&self, transport: Transport) -> bool {
        transport != Transport::Socket
            && self.is_for(transport)
            && self.by() == LimitBy::Address
            && self.methods.is_empty()
    }

    fn is_for(&self, transport: Transport) -> bool {
        self.transport.is_none_or(|mine| mine == transport)
    }

    fn full(&self, now_ms: u64) -> TokenBucket {
        let options = self.options.get();
        let PolicyOptions { capacity, refill, per, window, .. } = &**options;
        let bucket = TokenBucket::with_interval(*refill, per.as_ms(), *capacity, now_ms);
        if *window { bucket.as_window() } else { bucket }
    }

    fn shard(&self, client: &RateLimitKey) -> &Mutex<Table> {
        &self.shards[client.spread() % SHARDS]
    }

    /// Takes tokens of a client.
    pub(super) fn take(
        &self,
        client: &RateLimitKey,
        tokens: u64,
        now_ms: u64,
    ) -> Result<RateLimitStatus, RateLimitExceeded> {
        let limit = self.options.get().capacity;
        self.take_and_read(client, tokens, now_ms, |bucket| RateLimitStatus {
            limit,
            remaining: bucket.tokens(now_ms),
            reset_s: bucket.full_in_ms(now_ms).div_ceil(1_000),
            window_s: self.window_s(),
        })
    }

    /// Takes tokens of a client without reporting the state of the bucket.
    pub(super) fn take_only(
        &self,
        client: &RateLimitKey,
        tokens: u64,
        now_ms: u64,
    ) -> Result<(), RateLimitExceeded> {
        self.take_and_read(client, tokens, now_ms, |_| ())
    }

    fn exceeded(&self, wait_ms: u64) -> RateLimitExceeded {
        let retry_after_ms = Some(wait_ms).filter(|ms| *ms != u64::MAX);
        let (policy, limit) = (self.name.to_string(), self.options.get().capacity);
        RateLimitExceeded { policy, limit, window_s: self.window_s(), retry_after_ms }
    }

    /// Takes tokens from the bucket of a client, and then reads it. A new bucket is full.
    fn take_and_read<T>(
        &self,
        client: &RateLimitKey,
        tokens: u64,
        now_ms: u64,
        read: impl FnOnce(&mut TokenBucket) -> T,
    ) -> Result<T, RateLimitExceeded> {
        let mut table = self.shard(client).lock();
        let fresh = || ClientBucket::saved(self.full(now_ms));
        let entry = table.entry(client, fresh, |entry| entry.bucket.full_in_ms(now_ms) == 0);
        entry.changed = true;
        entry.bucket.take_many(tokens, now_ms).map_err(|wait_ms| self.exceeded(wait_ms))?;
        if entry.count_taken(tokens) {
            self.save_early(client);
        }
        Ok(read(&mut entry.bucket))
    }

    fn save_early(&self, client: &RateLimitKey) {
        let mut overdue = self.overdue.lock();
        // The others wait for the regular checkpoint.
        if overdue.len() < BUCKETS_MAX {
            overdue.push(client.clone());
            self.has_overdue.notify_one();
        }
    }

    fn window_s(&self) -> u64 {
        let options = self.options.get();
        let PolicyOptions { capacity, refill, per, .. } = &**options;
        capacity.saturating_mul(per.as_ms()).div_ceil((*refill).max(1)).div_ceil(1_000)
    }

    pub(super) fn give_back(&self, client: &RateLimitKey, tokens: u64) {
        if let Some(entry) = self.shard(client).lock().find_mut(client) {
            entry.bucket.give_back(tokens);
        }
    }

    pub(super) fn state(&self, client: &RateLimitKey, now_ms: u64) -> BucketState {
        let mut table = self.shard(client).lock();
        let bucket = table.find_mut(client).map(|entry| {
            entry.bucket.tokens(now_ms);
            entry.bucket.level()
        });
        self.written(bucket.unwrap_or(BucketLevel { tokens: self.options.get().capacity, at_ms: now_ms }))
    }

    fn written(&self, level: BucketLevel) -> BucketState {
        let options = self.options.get();
        let (num, den) = (options.refill * 1_000, options.per.as_ms());
        let common = gcd(num, den).max(1);
        BucketState {
            tokens: level.tokens,
            last_refill: level.at_ms,
            capacity: self.options.get().capacity,
            rate_num: num / common,
            rate_den: den / common,
        }
    }

    pub(super) fn reset(&self, client: &RateLimitKey) {
        if let Some(entry) = self.shard(client).lock().find_mut(client) {
            entry.bucket.give_back(self.options.get().capacity);
            entry.changed = true;
            self.save_early(client);
        }
    }

    /// A bucket of another capacity or rate begins anew: a crash must not undo a `reconfigure`.
    pub(super) fn restore(&self, client: RateLimitKey, state: &BucketState, now_ms: u64) {
        let is_current =
            self.written(BucketLevel { tokens: state.tokens, at_ms: state.last_refill }) == *state;
        let bucket = if is_current { self.restored(state, now_ms) } else { self.full(now_ms) };
        self.shard(&client).lock().insert(client, ClientBucket::saved(bucket));
    }

    pub(super) fn restored(&self, state: &BucketState, now_ms: u64) -> TokenBucket {
        // A clock that was ahead must not stop the bucket from refilling.
        let at_ms = state.last_refill.min(now_ms);
        let mut bucket = self.full(at_ms);
        bucket.restore(BucketLevel { tokens: state.tokens, at_ms });
        bucket
    }

    pub(super) fn mark_all_changed(&self) {
        for shard in &self.shards {
            shard.lock().values_mut().for_each(|entry| entry.changed = true);
        }
    }

    /// Returns the buckets that are overdue for a checkpoint, without visiting the others.
    pub(super) fn overdue(&self) -> Vec<(RateLimitKey, Option<BucketState>)> {
        let clients = std::mem::take(&mut *self.overdue.lock());
        let state = |client| {
            let mut table = self.shard(&client).lock();
            let entry = table.get_mut(&client)?;
            entry.mark_saved().then(|| (client, Some(self.written(entry.bucket.level()))))
        };
        clients.into_iter().filter_map(state).collect()
    }

    /// Returns buckets that have changed since the last call, and evicts full ones.
    pub(super) fn changed(&self, now_ms: u64) -> Vec<(RateLimitKey, Option<BucketState>)> {
        self.overdue.lock().clear();
        let mut found = Vec::new();
        for shard in &self.shards {
            shard.lock().retain(|client, entry| {
                let full = entry.bucket.full_in_ms(now_ms) == 0;
                if full || entry.mark_saved() {
                    let state = (!full).then(|| self.written(entry.bucket.level()));
                    found.push((client.clone(), state));
                }
                !full
            });
        }
        found
    }
}

fn gcd(one: u64, other: u64) -> u64 {
    if other == 0 { one } else { gcd(other, one % other) }
}
