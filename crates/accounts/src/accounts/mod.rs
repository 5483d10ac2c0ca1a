//! Accounts: users with passwords, roles and API keys, and the tokens of their logins.
//!
//! `validation`, `secret` and `throttle` are rules: valid names and passwords, the form of tokens,
//! the rate limit of logins. `hasher` are the threads that hash passwords, `records` the stored
//! records. `login`, `refresh` and `logout` begin, extend and end a login; `authentication`
//! verifies tokens and API keys. `users`, `roles` and `keys` are for administrators and owners,
//! `built_in_roles` writes the default roles, `role_holders` finds users by theirs, `explain`
//! explains permissions, and `changes` notifies open sessions. Every check reads the current
//! version of the store: there is no cache that could be stale.

mod administrator;
mod authentication;
mod authorization;
mod built_in_roles;
mod changes;
mod error;
mod explain;
mod hash_queue;
mod hasher;
mod keys;
mod known_networks;
mod login;
mod logout;
mod options;
mod records;
mod refresh;
mod role_holders;
mod roles;
mod secret;
mod setup;
mod throttle;
mod users;
mod validation;

use std::collections::HashSet;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{oneshot, watch};

use crate::error::StoreFailure;
pub(crate) use administrator::is_administrator;
pub use authorization::Requirement;
pub use error::OpenAccountsError;
pub use explain::{GrantedBy, PermissionExplanation};
use identity::AccountError;
pub use login::LoginResult;
pub(super) use options::ACCESS_HONOURED_MAX;
pub use options::AccountOptions;
pub(crate) use records::is_active;
pub use records::{ApiKey, ApiKeySummary, Role, User, UserSummary};
pub use users::NewUser;

use self::authorization::Authorization;
use self::hasher::PasswordHasher;
use self::setup::SetupCode;
use self::throttle::LoginThrottle;
use super::KeyRing;
use super::audit::{AuditCaller, AuditEntry, AuditLog, LockMode};
use identity::Principal;
use store::{AtomicCommit, Check, Command, CommitOutcome, Condition, Store, StoreError, View};

/// The accounts of a server. Clones share them.
#[derive(Clone, Debug)]
pub struct Accounts(Arc<Inner>, Option<Arc<Authorization>>);

#[derive(Debug)]
struct Inner {
    store: Store,
    ring: KeyRing,
    options: AccountOptions,
    hasher: PasswordHasher,
    throttle: LoginThrottle,
    audit: AuditLog,
    anonymous: Principal,
    setup: SetupCode,
    /// Lists of permissions and roles that principals share.
    shared: Mutex<HashSet<Arc<[String]>>>,
    /// The revision up to which open sessions have been notified of changes; the highest number if
    /// nothing notifies them.
    notified_revision: watch::Sender<u64>,
}

/// The most lists that are shared. Beyond that, sharing starts again from none.
const SHARED_MAX: usize = 1_024;

impl Accounts {
    /// Opens the accounts of a store, and writes the built-in roles if they are missing.
    ///
    /// # Errors
    /// If a stored record is unreadable, or no thread can be started.
    pub async fn open(
        store: &Store,
        ring: &KeyRing,
        options: &AccountOptions,
    ) -> Result<Self, OpenAccountsError> {
        let accounts = Self::read_only(store, ring, options)?;
        match accounts.write_built_in_roles().await {
            Ok(()) => {}
            // Existing users can continue; the roles are written at the next start.
            Err(
                error @ (AccountError::DiskFull
                | AccountError::DiskNearlyFull(_)
                | AccountError::OutcomeUnknown
                | AccountError::Store(_)
                | AccountError::Limit(_)),
            ) => {
                tracing::error!(%error, "the built-in roles cannot be written");
            }
            Err(error) => return Err(OpenAccountsError::Roles(error)),
        }
        if let Err(error) = accounts.prepare_setup() {
            tracing::error!(%error, "cannot look for an administrator");
        }
        Ok(accounts)
    }

    /// Opens the accounts without writing, to authenticate callers on any node of a cluster.
    ///
    /// # Errors
    /// If no thread can be started.
    pub fn read_only(
        store: &Store,
        ring: &KeyRing,
        options: &AccountOptions,
    ) -> Result<Self, OpenAccountsError> {
        let hasher = PasswordHasher::start(options.hash_threads, options.hash_queue, options.bcrypt_cost);
        let inner = Inner {
            store: store.clone(),
            ring: ring.clone(),
            hasher: hasher.map_err(OpenAccountsError::Threads)?,
            throttle: LoginThrottle::new(options.attempts, options.attempt_interval.as_ms()),
            audit: AuditLog::new(store, options.audit_max, options.audit_keep.as_ms()),
            anonymous: Principal::anonymous_with(options.anonymous.clone().into()),
            options: options.clone(),
            setup: SetupCode::default(),
            shared: Mutex::default(),
            notified_revision: watch::Sender::new(u64::MAX),
        };
        Ok(Self(Arc::new(inner), None))
    }

    /// The options.
    pub fn options(&self) -> &AccountOptions {
        &self.0.options
    }

    /// The audit log.
    pub fn audit(&self) -> &AuditLog {
        &self.0.audit
    }

    /// The principal of callers without a credential.
    pub fn anonymous(&self) -> Principal {
        self.0.anonymous.clone()
    }

    fn view(&self) -> View {
        self.0.store.view()
    }

    fn now_ms(&self) -> u64 {
        self.0.store.now_ms()
    }

    /// Returns the shared copy of a list.
    fn shared(&self, list: Vec<String>) -> Arc<[String]> {
        let mut shared = self.0.shared.lock();
        if let Some(known) = shared.get(&list[..]) {
            return Arc::clone(known);
        }
        if shared.len() >= SHARED_MAX {
            shared.clear();
        }
        let list: Arc<[String]> = list.into();
        shared.insert(Arc::clone(&list));
        list
    }

    /// Commits a change together with its audit record. `plan` sees the current version of the
    /// store, and no other change of accounts comes between.
    async fn change<T: Send + 'static>(
        &self,
        caller: &AuditCaller,
        plan: impl FnOnce(&Self, &View) -> Result<PlannedChange<T>, AccountError> + Send + 'static,
    ) -> Result<T, AccountError> {
        self.change_in(LockMode::Exclusive, caller, None, plan).await
    }

    /// As [`Self::change`], in either mode of the lock. The commit fails if a user has `new_name`
    /// by then.
    async fn change_in<T: Send + 'static>(
        &self,
        mode: LockMode,
        caller: &AuditCaller,
        new_name: Option<&str>,
        plan: impl FnOnce(&Self, &View) -> Result<PlannedChange<T>, AccountError> + Send + 'static,
    ) -> Result<T, AccountError> {
        let (me, (sender, given)) = (self.clone(), oneshot::channel());
        let is_free =
            |name| Check { key: records::username_key(name).into(), condition: Condition::IfAbsent };
        let checks = Vec::from_iter(new_name.map(is_free));
        let plan = move |view: &View| {
            me.check_authorization()?;
            let PlannedChange { entry, commands, result } = plan(&me, view)?;
            // The caller may have stopped waiting; the change is committed all the same.
            let _ = sender.send((result, commands.is_empty()));
            Ok::<_, AccountError>((entry, AtomicCommit { checks, commands, keep_going: false }))
        };
        match self.0.audit.commit_in(mode, caller.clone(), Box::new(plan)).await? {
            CommitOutcome::Done { revision, .. } => {
                let (result, only_recorded) = given.await.map_err(|_| AccountError::Internal)?;
                if !only_recorded {
                    self.sessions_notified(revision).await;
                }
                Ok(result)
            }
            CommitOutcome::Conflict { check: 0, .. } if new_name.is_some() => Err(AccountError::NameTaken),
            CommitOutcome::Conflict { .. } => {
                Err(AccountError::Conflict("another process writes to the audit log"))
            }
            CommitOutcome::Refused { refusal, .. } => Err(StoreFailure(StoreError::Refused(refusal)).into()),
        }
    }
}

/// A change that is to be committed.
struct PlannedChange<T> {
    entry: AuditEntry,
    commands: Vec<Command>,
    /// What the caller receives after the commit.
    result: T,
}
