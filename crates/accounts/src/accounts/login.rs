//! Registration, login and changes of the password.

use serde_json::json;
use uuid::Uuid;

use super::hasher::PasswordMatch;
use super::known_networks::KnownNetworks;
use super::records::{LoginRecord, User, put, read, roles_of_key, user_key, username_key};
use super::roles::ROLES_MAX;
use super::throttle::QueuedAttempt;
use super::validation::{fold_name, name_problem, password_problem};
use super::{Accounts, NewUser, PlannedChange, secret};
use crate::audit::{AuditCaller, AuditEntry, LockMode};
use crate::error::StoreFailure;
use base::UserId;
use identity::AccessClaims;
use identity::AccountError;
use identity::{Principal, Proof};
use store::View;

/// The result of a login: the user and its tokens.
#[derive(Clone)]
pub struct LoginResult {
    /// The user.
    pub user: User,
    /// The principal of all further requests.
    pub principal: Principal,
    /// The access token.
    pub access_token: String,
    /// Lifetime of the access token, in seconds.
    pub expires_in_s: u64,
    /// The refresh token, which can be exchanged once for new tokens.
    pub refresh_token: String,
    /// Lifetime of the refresh token, in seconds.
    pub refresh_expires_in_s: u64,
}

impl std::fmt::Debug for LoginResult {
    /// Leaves out the tokens: they are as sensitive as passwords.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LoggedIn").field("user", &self.user).finish_non_exhaustive()
    }
}

/// The longest name in the audit record of a failed login. The client chooses it.
const TRIED_NAME_MAX: usize = 64;

impl Accounts {
    /// Registers a user with the default role.
    ///
    /// # Errors
    /// If registration is closed, the name or the password is invalid, or the name is taken.
    pub async fn register(
        &self,
        caller: &AuditCaller,
        name: &str,
        password: &str,
    ) -> Result<User, AccountError> {
        if !self.0.options.registration {
            return Err(AccountError::RegistrationClosed);
        }
        let role = &self.0.options.default_role;
        let roles = Some(role.clone()).filter(|role| !role.is_empty()).into_iter().collect();
        let new = NewUser { name: name.to_owned(), password: password.to_owned(), roles };
        self.add_user(caller, "auth.register", new).await
    }

    /// Creates a user: its record, name and roles in one commit.
    pub(super) async fn add_user(
        &self,
        caller: &AuditCaller,
        action: &'static str,
        new: NewUser,
    ) -> Result<User, AccountError> {
        let NewUser { name, password, roles } = new;
        if let Some(problem) = name_problem(&name) {
            return Err(AccountError::Invalid("username", problem.to_owned()));
        }
        if let Some(problem) = password_problem(&password, &name) {
            return Err(AccountError::Invalid("password", problem.to_owned()));
        }
        // Checked before the password is hashed, which takes time, and again in the commit.
        self.check_new(&self.view(), &name, &roles)?;
        let password_hash = self.0.hasher.for_caller(caller).hash(password).await?;
        let user = User {
            id: UserId::generate(),
            username: name.clone(),
            password_hash,
            salt: String::new(),
            created_at: self.now_ms(),
            metadata: serde_json::Map::new(),
            generation: 0,
            disabled: false,
        };
        // Shared: only another user of this name conflicts with it.
        self.change_in(LockMode::Shared, caller, Some(&name), move |me, view| {
            me.check_new(view, &user.username, &roles)?;
            let commands = vec![
                put(user_key(user.id), &user),
                put(username_key(&user.username), &user.id),
                put(roles_of_key(user.id), &roles),
            ];
            let after = json!({ "username": user.username, "roles": roles });
            let entry = AuditEntry::done(action, target(&user)).with_change(None, Some(after));
            Ok(PlannedChange { entry, commands, result: user })
        })
        .await
    }

    /// Checks that the name is free and that the roles exist.
    fn check_new(&self, view: &View, name: &str, roles: &[String]) -> Result<(), AccountError> {
        if roles.len() > ROLES_MAX {
            return Err(AccountError::TooMany { what: "roles of a user", limit: ROLES_MAX });
        }
        for role in roles {
            self.role_in(view, role)?.ok_or(AccountError::NotFound("role"))?;
        }
        if view.get(&username_key(name)).is_some() {
            return Err(AccountError::NameTaken);
        }
        Ok(())
    }

    /// Logs a user in with name and password.
    ///
    /// # Errors
    /// If the name or the password is wrong (the error does not say which), or if there were too
    /// many failed attempts.
    pub async fn login(
        &self,
        caller: &AuditCaller,
        name: &str,
        password: &str,
    ) -> Result<LoginResult, AccountError> {
        let user = self.check_password(caller, "auth.login", name, password).await?;
        let (caller, address) = (caller.named(&user.username, user.id), caller.address);
        // Shared: only the next login of this user reads what it writes.
        self.change_in(LockMode::Shared, &caller, None, move |me, view| {
            // The current record: the user may have been disabled while the password was verified.
            let user = me.reload_user(view, &user)?;
            let entry = AuditEntry::done("auth.login", target(&user));
            let network = KnownNetworks::read(view, &user.username, me.now_ms())?.remember(address);
            let (login_result, sid, login) = me.new_login(view, user)?;
            let commands = vec![me.login_record(sid, &login), network];
            Ok(PlannedChange { entry, commands, result: login_result })
        })
        .await
    }

    /// Reads a user again whose password was right. Fails if it was disabled or has a new password.
    fn reload_user(&self, view: &View, checked: &User) -> Result<User, AccountError> {
        let user = read::<User>(view, &user_key(checked.id))?.0;
        // Another login may have hashed the same password again.
        let same = |user: &User| {
            user.password_hash == checked.password_hash || user.generation == checked.generation
        };
        let user = user.filter(|user| !user.disabled && same(user));
        user.ok_or(AccountError::WrongCredentials)
    }

    /// Changes the password of a user who knows the current one. All logins of the user end but the
    /// new one. `adopt` receives the new principal just before the others end, so that the session
    /// of the caller continues; if it returns `false`, nothing is changed.
    ///
    /// # Errors
    /// If the current password is wrong, or the new one is invalid.
    pub async fn change_password(
        &self,
        caller: &AuditCaller,
        user: UserId,
        (current, new): (&str, &str),
        adopt: impl FnOnce(&Principal) -> bool + Send + 'static,
    ) -> Result<LoginResult, AccountError> {
        let name = self.user(user)?.username;
        if let Some(problem) = password_problem(new, &name) {
            return Err(AccountError::Invalid("newPassword", problem.to_owned()));
        }
        let checked = self.check_password(caller, "user.password", &name, current).await?;
        let password_hash = self.0.hasher.for_caller(caller).hash(new.to_owned()).await?;
        self.change(caller, move |me, view| {
            let mut user = me.reload_user(view, &checked)?;
            user.password_hash = password_hash;
            user.revoke_tokens(me.now_ms());
            let record = put(user_key(user.id), &user);
            let entry = AuditEntry::done("user.password", target(&user));
            let (login_result, sid, login) = me.new_login(view, user)?;
            if !adopt(&login_result.principal) {
                return Err(AccountError::Conflict("the session belongs to another user or client now"));
            }
            Ok(PlannedChange {
                entry,
                commands: vec![record, me.login_record(sid, &login)],
                result: login_result,
            })
        })
        .await
    }

    /// Verifies a name and a password, and returns the user.
    async fn check_password(
        &self,
        caller: &AuditCaller,
        action: &'static str,
        name: &str,
        password: &str,
    ) -> Result<User, AccountError> {
        let known = KnownNetworks::read(&self.view(), name, self.now_ms())?.contains(caller.address);
        let attempt = || self.0.throttle.attempt(&fold_name(name), caller.address, known, self.now_ms());
        let (attempt, _running) = self.0.throttle.begin(caller.address, attempt).await?;
        let user = self.user_by_name(name)?;
        let hash = user.as_ref().map(|user| user.password_hash.clone());
        let hasher = self.0.hasher.for_caller(caller);
        let _queued = QueuedAttempt { throttle: &self.0.throttle, attempt: &attempt, hasher: &hasher };
        let verified = hasher.verify(password.to_owned(), hash).await?;
        let user = match user {
            Some(user) if verified != PasswordMatch::Wrong && !user.disabled => user,
            other => {
                // Names are not case-sensitive, but the filters of the audit log are.
                let name = other.as_ref().map_or(name, |user| &user.username);
                let tried: String = name.chars().take(TRIED_NAME_MAX).collect();
                let entry = AuditEntry::failed(action, format!("user:{tried}"));
                self.0.audit.record(caller, entry).await.map_err(StoreFailure)?;
                return Err(AccountError::WrongCredentials);
            }
        };
        self.0.throttle.forgive(&attempt);
        match verified {
            PasswordMatch::Outdated => self.rehash_password(caller, &user, password).await,
            _ => Ok(user),
        }
    }

    /// Hashes a password again, because its hash has a lower cost than the current one or is not
    /// normalized.
    async fn rehash_password(
        &self,
        caller: &AuditCaller,
        user: &User,
        password: &str,
    ) -> Result<User, AccountError> {
        let password_hash = self.0.hasher.for_caller(caller).hash(password.to_owned()).await?;
        let (server, user) = (AuditCaller::server(), user.clone());
        let strengthened = self.change(&server, move |me, view| {
            // Unless it has changed meanwhile.
            let mut kept = me.reload_user(view, &user)?;
            kept.password_hash = password_hash;
            let entry = AuditEntry::done("user.rehash", target(&kept));
            Ok(PlannedChange { entry, commands: vec![put(user_key(kept.id), &kept)], result: kept })
        });
        strengthened.await
    }

    /// Prepares a login: its tokens, its id and its record.
    fn new_login(&self, view: &View, user: User) -> Result<(LoginResult, Uuid, LoginRecord), AccountError> {
        let sid = Uuid::new_v4();
        let mac_key = secret::mac_key().ok_or(AccountError::Internal)?;
        let (refresh_token, hash) =
            secret::first_refresh_token(sid, &mac_key).ok_or(AccountError::Internal)?;
        let (generation, created_at) = (user.generation, self.now_ms());
        let login = LoginRecord {
            user: user.id,
            hash,
            mac_key,
            generation,
            created_at,
            refreshed: Vec::new(),
            refreshed_from: None,
            idempotency_hash: None,
        };
        Ok((self.login_result(view, user, sid, refresh_token)?, sid, login))
    }

    pub(super) fn login_result(
        &self,
        view: &View,
        user: User,
        sid: Uuid,
        refresh_token: String,
    ) -> Result<LoginResult, AccountError> {
        let roles = self.roles_in(view, user.id)?;
        let (now_s, options) = (self.now_ms() / 1_000, &self.0.options);
        let expires_in_s = options.access_lifetime.as_ms() / 1_000;
        let claims = AccessClaims {
            sub: user.id,
            name: user.username.clone(),
            jti: Uuid::new_v4(),
            sid,
            generation: user.generation,
            roles: roles.clone(),
            iat: now_s,
            exp: now_s + expires_in_s,
        };
        let (access_token, key_epoch) = self.0.ring.issue_access(&claims).ok_or(AccountError::Internal)?;
        let proof = Proof::Token {
            jti: claims.jti,
            sid,
            generation: claims.generation,
            key_epoch,
            expires_at: claims.exp * 1_000,
        };
        let principal = self.build_principal(view, &user, roles, proof, None)?;
        let refresh_expires_in_s = options.refresh_lifetime.as_ms() / 1_000;
        Ok(LoginResult { user, principal, access_token, expires_in_s, refresh_token, refresh_expires_in_s })
    }
}

/// The name of a user as a target in the audit log.
pub(super) fn target(user: &User) -> String {
    format!("user:{}", user.username)
}
