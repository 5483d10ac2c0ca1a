//! Options of rate limits.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Transport, pattern};
use base::DurationOption;

/// Rate limits: token buckets. A call takes a token, and buckets refill at a constant rate.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct LimitOptions {
    /// Whether rate limits apply.
    pub enabled: bool,
    /// How often changed buckets are persisted. A crash forgets what was taken since. A cluster
    /// also persists a bucket as soon as a tenth of it was taken.
    pub checkpoint_interval: DurationOption,
    /// The policies by name. A call takes tokens from every policy that applies to it.
    pub policies: BTreeMap<String, PolicyOptions>,
}

/// One policy.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct PolicyOptions {
    /// The transport of calls: "socket", "rest" (below /api/v1 and /admin), "demo" (below /api), or
    /// "any".
    pub face: String,
    /// Methods: names, or patterns such as "kv:*" and "**". Empty means all.
    pub methods: Vec<String>,
    /// Exceptions from these methods, also names or patterns.
    pub except: Vec<String>,
    /// Who shares a bucket: "principal" (one per user; anonymous callers count by address),
    /// "address" (one per address), "principal_and_address" (one per user at each address), or
    /// "everybody" (one in total).
    pub by: LimitBy,
    /// Capacity of a bucket, the largest burst; 0 disables the policy.
    pub capacity: u64,
    /// Tokens that are refilled within `per`.
    pub refill: u64,
    /// The interval of `refill`.
    pub per: DurationOption,
    /// Whether it is a fixed window: the tokens come at the end of `per`, all at once.
    pub window: bool,
    /// Tokens that a call takes.
    pub cost: u64,
}

/// Who shares a bucket of a policy.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum LimitBy {
    /// One bucket for each principal; anonymous callers count by address.
    #[default]
    Principal,
    /// One bucket for each address.
    Address,
    /// One bucket for each account at each address; other callers count as for `Principal`.
    PrincipalAndAddress,
    /// One bucket for all callers.
    Everybody,
}

impl Default for PolicyOptions {
    fn default() -> Self {
        Self {
            face: "any".into(),
            methods: Vec::new(),
            except: Vec::new(),
            by: LimitBy::Principal,
            capacity: 100,
            refill: 1,
            per: DurationOption::secs(1),
            window: false,
            cost: 1,
        }
    }
}

/// What a user calls to end a leaked credential. Whoever has the credential can empty the buckets
/// of its user, and a neighbour those of its address, so these count by both.
const REVOCATIONS: [&str; 6] =
    ["auth:changePassword", "auth:keys", "auth:logout", "auth:logoutAll", "auth:revoke", "auth:revokeKey"];

impl Default for LimitOptions {
    fn default() -> Self {
        let rest = |by, capacity, refill| PolicyOptions {
            face: "rest".into(),
            by,
            capacity,
            refill,
            ..PolicyOptions::default()
        };
        let any = |method: &str, by, capacity, refill, per| PolicyOptions {
            methods: vec![method.to_owned()],
            by,
            capacity,
            refill,
            per,
            ..PolicyOptions::default()
        };
        // Logins and token refreshes have buckets of their own, so that other traffic from an
        // address cannot use them up.
        let entries = ["auth:login", "auth:refresh", "auth:register"];
        let but_exempt = |policy: PolicyOptions| PolicyOptions {
            except: entries.iter().chain(&REVOCATIONS).map(|method| (*method).to_owned()).collect(),
            ..policy
        };
        let revoke = PolicyOptions {
            methods: REVOCATIONS.map(str::to_owned).into(),
            by: LimitBy::PrincipalAndAddress,
            capacity: 120,
            refill: 2,
            ..PolicyOptions::default()
        };
        let policies = BTreeMap::from([
            ("api".to_owned(), but_exempt(rest(LimitBy::Principal, 100, 1))),
            // Applies before tokens are verified, so that guessing tokens is limited too.
            ("address".to_owned(), rest(LimitBy::Address, 1_000, 100)),
            // These calls are slow or recorded permanently, on every transport.
            (
                "accounts".to_owned(),
                but_exempt(any("auth:*", LimitBy::Principal, 120, 2, DurationOption::secs(1))),
            ),
            ("login".to_owned(), any("auth:login", LimitBy::Address, 120, 2, DurationOption::secs(1))),
            ("refresh".to_owned(), any("auth:refresh", LimitBy::Address, 600, 10, DurationOption::secs(1))),
            ("register".to_owned(), any("auth:register", LimitBy::Address, 20, 1, DurationOption::secs(30))),
            ("revoke".to_owned(), revoke),
        ]);
        Self { enabled: true, checkpoint_interval: DurationOption::secs(5), policies }
    }
}

impl PolicyOptions {
    /// The highest capacity and refill: larger ones could overflow.
    pub const CAPACITY_MAX: u64 = 1_000_000_000;
}

impl LimitOptions {
    /// Validates the options. Returns each problem with its key.
    pub fn problems(&self) -> Vec<(String, String)> {
        let mut problems = Vec::new();
        if self.checkpoint_interval < DurationOption::millis(100) {
            problems.push(("checkpoint_interval".to_owned(), "must be at least 100ms".to_owned()));
        }
        for (name, policy) in &self.policies {
            let mut wrong = |key: &str, text: String| problems.push((format!("policies.{name}.{key}"), text));
            if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_') {
                wrong("", "a name must have only letters, digits and underscores".to_owned());
            }
            if policy.face != "any" && Transport::ALL.iter().all(|face| face.as_str() != policy.face) {
                wrong("face", "must be \"socket\", \"rest\", \"demo\" or \"any\"".to_owned());
            }
            if policy.capacity.max(policy.refill) > PolicyOptions::CAPACITY_MAX {
                wrong(
                    "capacity",
                    format!("capacity and refill must be at most {}", PolicyOptions::CAPACITY_MAX),
                );
            }
            if policy.per.is_zero() || policy.per > DurationOption::secs(86_400) {
                wrong("per", "must be more than 0s and at most 24h".to_owned());
            }
            if policy.capacity > 0 && !(1..=policy.capacity).contains(&policy.cost) {
                wrong("cost", "must be from 1 to capacity, or no call is ever allowed".to_owned());
            }
            for (key, methods) in [("methods", &policy.methods), ("except", &policy.except)] {
                for method in methods.iter().filter(|method| pattern(method).is_none()) {
                    wrong(key, format!("\"{method}\" is neither a method nor a pattern such as \"kv:*\""));
                }
            }
        }
        problems
    }
}
