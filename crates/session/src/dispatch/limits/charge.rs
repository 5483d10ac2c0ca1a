//! Rate limits that several servers share: one has the buckets, and the others send it what their
//! calls cost.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::policy::Policy;
use super::{RateLimitKey, RateLimitResult, RateLimiter, Transport};
use crate::dispatch::Starling;

/// The buckets from which a request takes tokens, each as its policy and its client.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RateLimitCharge(Vec<(String, String)>);

impl RateLimitCharge {
    fn of<'a>(policies: impl Iterator<Item = &'a Policy>, client: impl Fn(&Policy) -> RateLimitKey) -> Self {
        Self(policies.map(|policy| (policy.name().to_owned(), client(policy).to_string())).collect())
    }

    /// Whether no limit applies.
    pub fn is_free(&self) -> bool {
        self.0.is_empty()
    }
}

impl RateLimiter {
    /// Whether any policy is in effect.
    pub fn has_limits(&self) -> bool {
        self.active().next().is_some()
    }

    /// Returns what [`RateLimiter::address`] would take for a request that is no login.
    pub fn charge_of_address(&self, transport: Transport, address: Option<IpAddr>) -> RateLimitCharge {
        let policies = self.active().filter(|policy| policy.is_before(transport));
        RateLimitCharge::of(policies, |_| RateLimitKey::at(address))
    }

    /// Returns what the admission of a call would take.
    pub fn charge_of_call(&self, method: &str, caller: &Starling) -> RateLimitCharge {
        let policies = self.active().filter(|policy| policy.limits_call(caller.transport(), method));
        RateLimitCharge::of(policies, |policy| policy.client(caller, &caller.principal()))
    }

    /// Takes the tokens of another server's request from all of its buckets, or from none. A policy
    /// that does not exist here allows everything.
    ///
    /// # Errors
    /// If a bucket has too few tokens.
    pub fn take_charge(&self, charge: &RateLimitCharge) -> RateLimitResult {
        let bucket = |(policy, client): &(String, String)| Some((self.policy(policy)?, client.parse().ok()?));
        self.take_all(&Vec::from_iter(charge.0.iter().filter_map(bucket)))
    }
}
