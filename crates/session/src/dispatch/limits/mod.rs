//! Rate limits: token buckets by named policies, applied to calls of every transport.
//!
//! Buckets live in memory. A checkpoint regularly persists those that have changed
//! ([`RateLimiter::changed`]), never during a call, so a crash only forgets what was taken since
//! the last checkpoint. Early checkpoints of busy buckets ([`RateLimiter::overdue`]) bound that.

mod bucket;
mod charge;
mod key;
mod options;
mod policy;

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

pub use charge::RateLimitCharge;
pub use key::{InvalidRateLimitKey, RateLimitKey};
pub use options::{LimitBy, LimitOptions, PolicyOptions};
pub use policy::{BucketState, RateLimitStatus};

use self::policy::Policy;
use super::error::MethodError;
use super::starling::Starling;
use crate::ConnectionMetrics;
use base::Clock;
use identity::Principal;
use protocol::{ErrorCode, TopicPattern};
use telemetry::Metrics;

/// The transport of a call.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Transport {
    /// Over a WebSocket.
    Socket,
    /// Over HTTP, below `/api/v1` and `/admin`.
    Rest,
    /// Over HTTP, below `/api`.
    Demo,
}

impl Transport {
    const ALL: [Self; 3] = [Self::Socket, Self::Rest, Self::Demo];

    /// Returns the name in options, in the audit log and in metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Socket => "socket",
            Self::Rest => "rest",
            Self::Demo => "demo",
        }
    }
}

/// The rate limiter of a server. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub struct RateLimiter(Arc<Inner>);

#[derive(Debug, Default)]
struct Inner {
    enabled: AtomicBool,
    policies: Vec<Policy>,
    has_overdue: Arc<Notify>,
    clock: Clock,
    metrics: Arc<ConnectionMetrics>,
}

/// The policies that apply to a method, for each transport.
#[derive(Clone, Debug, Default)]
pub(super) struct MethodPolicies([Box<[u16]>; Transport::ALL.len()]);

/// The policy, the client and the state of a bucket. A full bucket has no state.
pub type ChangedBucket<'a> = (&'a str, RateLimitKey, Option<BucketState>);

/// The state of the bucket with the fewest tokens, if a limit applies, or the limit that refuses.
pub type RateLimitResult = Result<Option<RateLimitStatus>, RateLimitExceeded>;

/// A rate limit was exceeded.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RateLimitExceeded {
    /// The name of the policy.
    pub policy: String,
    /// The capacity of its bucket.
    pub limit: u64,
    /// Seconds in which an empty bucket fills.
    pub window_s: u64,
    /// Milliseconds until the call is allowed; `None` if it never is.
    pub retry_after_ms: Option<u64>,
}

impl RateLimitExceeded {
    /// Returns the state of the limit, for HTTP headers.
    pub fn status(&self) -> RateLimitStatus {
        RateLimitStatus { limit: self.limit, remaining: 0, reset_s: self.reset_s(), window_s: self.window_s }
    }

    /// Returns the seconds until the call is allowed.
    pub fn reset_s(&self) -> u64 {
        self.retry_after_ms.map_or(u64::from(u32::MAX), |ms| ms.div_ceil(1_000).max(1))
    }
}

impl From<RateLimitExceeded> for MethodError {
    fn from(exceeded: RateLimitExceeded) -> Self {
        let (limit, reset) = (exceeded.limit, exceeded.reset_s());
        Self::of(ErrorCode::RateLimitExceeded, format!("Too many requests; try again in {reset} s"))
            .with_details(&serde_json::json!({
                "limit": limit, "window": exceeded.window_s, "reset": reset,
                "retryAfterMs": exceeded.retry_after_ms, "policy": exceeded.policy,
            }))
    }
}

impl RateLimiter {
    /// Creates the rate limiter from its options.
    pub fn new(options: &LimitOptions, clock: &Clock, metrics: &Metrics) -> Self {
        let has_overdue = Arc::default();
        let policies =
            options.policies.iter().map(|(name, it)| Policy::new(name, it, &has_overdue)).collect();
        let (enabled, clock, metrics) = (options.enabled.into(), clock.clone(), metrics.group());
        Self(Arc::new(Inner { enabled, policies, has_overdue, clock, metrics }))
    }

    /// Applies whether there are limits at all, and the capacity, rate and cost of the policies
    /// that exist. Everything else needs a restart.
    pub fn reconfigure(&self, options: &LimitOptions) {
        self.0.enabled.store(options.enabled, Ordering::Relaxed);
        for policy in &self.0.policies {
            if let Some(options) = options.policies.get(policy.name()) {
                policy.reconfigure(options, self.0.clock.now_ms());
            }
        }
    }

    /// The policies that are in effect: none while the limits are disabled.
    fn active(&self) -> impl Iterator<Item = &Policy> {
        let enabled = self.0.enabled.load(Ordering::Relaxed);
        self.0.policies.iter().filter(move |policy| enabled && policy.is_enabled())
    }

    /// Returns the policies that apply to a method. Policies by address are checked earlier, in
    /// [`RateLimiter::address`].
    pub(super) fn rules(&self, method: &str) -> MethodPolicies {
        MethodPolicies(Transport::ALL.map(|transport| {
            let all = self.0.policies.iter().enumerate();
            let fits = |policy: &Policy| policy.is_enabled() && policy.limits_call(transport, method);
            all.filter(|(_, policy)| fits(policy)).filter_map(|(at, _)| u16::try_from(at).ok()).collect()
        }))
    }

    /// Takes the tokens for a call from all policies of its method.
    ///
    /// # Errors
    /// If a bucket has too few tokens.
    pub(super) fn take(
        &self,
        rules: &MethodPolicies,
        caller: &Starling,
        principal: &Principal,
    ) -> Result<(), RateLimitExceeded> {
        let rules = &rules.0[caller.transport() as usize];
        if rules.is_empty() || !self.0.enabled.load(Ordering::Relaxed) {
            return Ok(());
        }
        let client = |policy: &Policy| policy.client(caller, principal);
        let mut policies = rules.iter().filter_map(|at| self.0.policies.get(usize::from(*at)));
        // Fast path: most calls have one policy, and socket callers do not get rate limit headers.
        if let (Transport::Socket, [_], Some(policy)) =
            (caller.transport(), &rules[..], policies.clone().next())
        {
            let taken = policy.take_only(&client(policy), policy.cost(), self.0.clock.now_ms());
            return taken.inspect_err(|_| self.count(policy));
        }
        let wanted: Vec<(&Policy, RateLimitKey)> =
            policies.by_ref().map(|policy| (policy, client(policy))).collect();
        let left =
            self.take_all(&wanted).inspect_err(|exceeded| caller.report_rate_limit(exceeded.status()))?;
        left.into_iter().for_each(|left| caller.report_rate_limit(left));
        Ok(())
    }

    fn count(&self, policy: &Policy) {
        self.0.metrics.rate_limited.with_label_values(&[policy.name()]).inc();
    }

    /// Takes a token for an address before the caller is authenticated. Requests to log in,
    /// register or refresh use a separate bucket, so that other traffic from the address cannot
    /// lock its users out.
    ///
    /// # Errors
    /// If a bucket has too few tokens.
    pub fn address(&self, transport: Transport, address: Option<IpAddr>, entering: bool) -> RateLimitResult {
        let policies = self.active().filter(|policy| policy.is_before(transport));
        let client = if entering { RateLimitKey::entering(address) } else { RateLimitKey::at(address) };
        self.take_all(&policies.map(|policy| (policy, client.clone())).collect::<Vec<_>>())
    }

    /// Takes tokens from all buckets or from none. Returns the state of the one with the fewest
    /// left.
    fn take_all(&self, wanted: &[(&Policy, RateLimitKey)]) -> RateLimitResult {
        let now_ms = self.0.clock.now_ms();
        let mut least: Option<RateLimitStatus> = None;
        for (at, (policy, client)) in wanted.iter().enumerate() {
            match policy.take(client, policy.cost(), now_ms) {
                Ok(left) if least.as_ref().is_none_or(|least| left.remaining < least.remaining) => {
                    least = Some(left);
                }
                Ok(_) => {}
                Err(exceeded) => {
                    wanted[..at].iter().for_each(|(policy, client)| policy.give_back(client, policy.cost()));
                    self.count(policy);
                    return Err(exceeded);
                }
            }
        }
        Ok(least)
    }

    fn policy(&self, name: &str) -> Option<&Policy> {
        self.active().find(|policy| policy.name() == name)
    }

    /// Returns the names of the policies.
    pub fn policies(&self) -> impl Iterator<Item = &str> {
        self.active().map(Policy::name)
    }

    /// Takes tokens of a client, for embedding programs with limits of their own.
    ///
    /// # Errors
    /// If the bucket has too few tokens. A policy that does not exist allows everything.
    pub fn allow(&self, policy: &str, client: &RateLimitKey, tokens: u64) -> RateLimitResult {
        let now_ms = self.0.clock.now_ms();
        self.policy(policy).map(|policy| policy.take(client, tokens, now_ms)).transpose()
    }

    /// Returns the bucket of a client, if the policy exists. An unused bucket is full.
    pub fn state(&self, policy: &str, client: &RateLimitKey) -> Option<BucketState> {
        Some(self.policy(policy)?.state(client, self.0.clock.now_ms()))
    }

    /// Refills the bucket of a client. Returns whether the policy exists.
    pub fn reset(&self, policy: &str, client: &RateLimitKey) -> bool {
        self.policy(policy).map(|policy| policy.reset(client)).is_some()
    }

    /// Returns the buckets that have changed since the last call, and evicts full ones.
    pub fn changed(&self) -> Vec<ChangedBucket<'_>> {
        let now_ms = self.0.clock.now_ms();
        self.buckets(|policy| policy.changed(now_ms))
    }

    /// Waits for buckets of which a tenth was taken since their last checkpoint, and returns them
    /// as [`RateLimiter::changed`] does.
    pub async fn overdue(&self) -> Vec<ChangedBucket<'_>> {
        self.0.has_overdue.notified().await;
        self.buckets(Policy::overdue)
    }

    fn buckets(
        &self,
        of: impl Fn(&Policy) -> Vec<(RateLimitKey, Option<BucketState>)>,
    ) -> Vec<ChangedBucket<'_>> {
        let named = |policy| move |(client, state)| (Policy::name(policy), client, state);
        self.0.policies.iter().flat_map(|policy| of(policy).into_iter().map(named(policy))).collect()
    }

    /// Marks all buckets as changed again, because they could not be persisted.
    pub fn mark_all_changed(&self) {
        self.0.policies.iter().for_each(Policy::mark_all_changed);
    }

    /// Returns when a bucket is full, in milliseconds since the Unix epoch; `None` if it never is.
    pub fn full_at_ms(&self, policy: &str, state: &BucketState) -> Option<u64> {
        let (now_ms, policy) =
            (self.0.clock.now_ms(), self.0.policies.iter().find(|it| it.name() == policy)?);
        now_ms.checked_add(policy.restored(state, now_ms).full_in_ms(now_ms))
    }

    /// Restores a persisted bucket. It is full if its capacity or its rate has changed.
    pub fn restore(&self, policy: &str, client: RateLimitKey, state: &BucketState) {
        if let Some(policy) = self.policy(policy) {
            policy.restore(client, state, self.0.clock.now_ms());
        }
    }
}

/// Parses a pattern of method names, as options contain them.
fn pattern(text: &str) -> Option<TopicPattern> {
    TopicPattern::new(text).ok()
}

#[cfg(test)]
#[path = "mod_tests.rs"]
mod tests;
