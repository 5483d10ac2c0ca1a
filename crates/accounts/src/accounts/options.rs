//! Options of accounts.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::validation::{name_problem, password_problem};
use base::{DurationOption, Secret};
use identity::is_grant;

/// Accounts: who may log in, and how.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct AccountOptions {
    /// Whether there are user accounts.
    pub enabled: bool,
    /// Whether users may register themselves. Otherwise administrators create the accounts, as
    /// they always do with hooks.connect.
    pub registration: bool,
    /// The role of users who register themselves; "" means none.
    pub default_role: String,
    /// Name of an administrator that is created at the first start with this name, unless a user
    /// has it; "" means none. The environment variable HELIOS_ADMIN_USER sets it too.
    pub admin_user: String,
    /// The password of that administrator. Prefer the environment variable HELIOS_ADMIN_PASSWORD.
    pub admin_password: Secret,
    /// Permissions of callers who have not logged in, such as "kv:get" or "chat:*".
    pub anonymous: Vec<String>,
    /// Lifetime of an access token.
    pub access_lifetime: DurationOption,
    /// Lifetime of a login without use. Each refresh restarts it.
    pub refresh_lifetime: DurationOption,
    /// How long a socket stays open after its access token has expired, so that the client can log
    /// in again.
    pub grace: DurationOption,
    /// Cost of password hashes (bcrypt): each step doubles the time.
    pub bcrypt_cost: u32,
    /// Threads that hash passwords; 0 means half of the processors. They have a lower priority than
    /// all others.
    pub hash_threads: usize,
    /// Logins that may wait for such a thread. Further ones are refused and can be retried.
    pub hash_queue: usize,
    /// Failed logins in a row that are allowed for one name from one address; ten times as many for
    /// one name from all addresses, and for all names from one address. 0 means no limit.
    pub attempts: u64,
    /// Time until one more attempt is allowed.
    pub attempt_interval: DurationOption,
    /// Maximum number of API keys per user.
    pub keys_max: usize,
    /// Number of audit records in the store; older ones move to files beside it. Each record takes
    /// about half a KiB on disk and in memory.
    pub audit_max: u64,
    /// How long the files of the audit log are kept; "0s" means forever. On a cluster and with
    /// store.in_memory they are in memory, compressed.
    pub audit_keep: DurationOption,
}

impl Default for AccountOptions {
    fn default() -> Self {
        Self {
            enabled: true,
            registration: true,
            default_role: "user".into(),
            admin_user: String::new(),
            admin_password: Secret::default(),
            anonymous: Vec::new(),
            access_lifetime: DurationOption::secs(15 * 60),
            refresh_lifetime: DurationOption::secs(7 * 86_400),
            grace: DurationOption::secs(30),
            bcrypt_cost: 10,
            hash_threads: 0,
            hash_queue: 64,
            attempts: 10,
            attempt_interval: DurationOption::secs(30),
            keys_max: 100,
            audit_max: 100_000,
            audit_keep: DurationOption::secs(0),
        }
    }
}

/// The maximum of `access_lifetime`, and that of `grace`.
const ACCESS_LIFETIME_MAX: DurationOption = DurationOption::secs(86_400);
const GRACE_MAX: DurationOption = DurationOption::secs(3_600);

/// The longest time for which an access token may be accepted, whatever the options were when it
/// was signed: its lifetime and the grace period.
pub(crate) const ACCESS_HONOURED_MAX: DurationOption = DurationOption::secs(86_400 + 3_600);

impl AccountOptions {
    /// The invalid options: the key of each and what is wrong with its value.
    pub fn problems(&self) -> Vec<(&'static str, String)> {
        let mut problems = Vec::new();
        let mut check = |key, fine: bool, text: &str| {
            if !fine {
                problems.push((key, text.to_owned()));
            }
        };
        check("access_lifetime", self.access_lifetime >= DurationOption::secs(1), "must be at least 1s");
        check("access_lifetime", self.access_lifetime <= ACCESS_LIFETIME_MAX, "must be at most 24h");
        let longer = self.refresh_lifetime >= self.access_lifetime;
        check("refresh_lifetime", longer, "must not be less than access_lifetime");
        check("grace", self.grace <= GRACE_MAX, "must be at most 1h");
        check("bcrypt_cost", (4..=16).contains(&self.bcrypt_cost), "must be between 4 and 16");
        check("hash_queue", self.hash_queue > 0, "must be at least 1");
        check("audit_max", self.audit_max >= 1_000, "must be at least 1000");
        check("attempt_interval", self.attempt_interval >= DurationOption::millis(1), "must be at least 1ms");
        if !self.admin_user.is_empty() {
            let name = name_problem(&self.admin_user).map(|text| ("admin_user", text.to_owned()));
            let password = password_problem(self.admin_password.reveal(), &self.admin_user);
            problems.extend(name.into_iter().chain(password.map(|text| ("admin_password", text.to_owned()))));
        }
        for grant in self.anonymous.iter().filter(|grant| !is_grant(grant)) {
            problems.push(("anonymous", format!("\"{grant}\" is not a permission: write namespace:action")));
        }
        problems
    }
}
