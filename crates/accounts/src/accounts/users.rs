//! User management for administrators.

use serde_json::json;

use super::login::target;
use super::records::{
    USERS, User, UserSummary, api_key_key, api_keys_of, networks_key, put, read, roles_of_key, user_key,
    username_key,
};
use super::role_holders::users_by_roles;
use super::roles::ADMIN;
use super::validation::{fold_name, password_problem};
use super::{Accounts, PlannedChange, Role};
use crate::audit::{AuditCaller, AuditEntry};
use base::UserId;
use identity::AccountError;
use store::{Command, View};

/// Users that a search looks at for one page.
const LOOKED_AT_MAX: usize = 10_000;

/// A user to be created.
#[derive(Clone)]
pub struct NewUser {
    /// Its name.
    pub name: String,
    /// Its password.
    pub password: String,
    /// Its roles.
    pub roles: Vec<String>,
}

impl std::fmt::Debug for NewUser {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NewUser").field("name", &self.name).finish_non_exhaustive()
    }
}

/// Returns the roles that a user would keep; `None` if it would be deleted or disabled.
type RemainingRoles<'a> = dyn Fn(UserId, &[String]) -> Option<Vec<String>> + 'a;

impl Accounts {
    /// The user with this id.
    ///
    /// # Errors
    /// If there is none.
    pub fn user(&self, id: UserId) -> Result<User, AccountError> {
        self.user_in(&self.view(), id)
    }

    pub(super) fn user_in(&self, view: &View, id: UserId) -> Result<User, AccountError> {
        read(view, &user_key(id))?.0.ok_or(AccountError::NotFound("user"))
    }

    /// The user with this name, regardless of case.
    ///
    /// # Errors
    /// If a stored record is unreadable.
    pub fn user_by_name(&self, name: &str) -> Result<Option<User>, AccountError> {
        let view = self.view();
        let Some(id) = read::<UserId>(&view, &username_key(name))?.0 else { return Ok(None) };
        Ok(read(&view, &user_key(id))?.0)
    }

    /// The user with this id or name.
    ///
    /// # Errors
    /// If there is none.
    pub fn find_user(&self, text: &str) -> Result<User, AccountError> {
        match text.parse().map(|id| self.user(id)) {
            Ok(Ok(user)) => Ok(user),
            _ => self.user_by_name(text)?.ok_or(AccountError::NotFound("user")),
        }
    }

    /// Describes a user without the password hash.
    ///
    /// # Errors
    /// If a stored record is unreadable.
    pub fn describe_user(&self, user: &User) -> Result<UserSummary, AccountError> {
        let roles = self.roles_in(&self.view(), user.id)?;
        let User { id, username, created_at, disabled, metadata, .. } = user.clone();
        Ok(UserSummary { id, username, roles, created_at, disabled, metadata })
    }

    /// Returns users sorted by id, beginning after `after`, whose names contain a text; and the one
    /// after which the next page begins, if there is one. A page with few or no users may be
    /// followed by others: it ends after many that do not fit.
    ///
    /// # Errors
    /// If a stored record is unreadable.
    pub fn users(
        &self,
        after: Option<UserId>,
        limit: usize,
        contains: &str,
    ) -> Result<(Vec<User>, Option<UserId>), AccountError> {
        let (view, contains) = (self.view(), fold_name(contains));
        let start = after.map_or_else(|| USERS.as_bytes().to_vec(), |id| [&user_key(id)[..], &[0]].concat());
        let entries = view.range_from(&start).take_while(|(key, _)| key.starts_with(USERS.as_bytes()));
        let (mut users, mut last) = (Vec::new(), None);
        for (looked_at, (key, entry)) in entries.enumerate() {
            if users.len() == limit || looked_at == LOOKED_AT_MAX {
                return Ok((users, last));
            }
            let user: User = serde_json::from_slice(entry.value.as_bytes())
                .map_err(|_| AccountError::Damaged(String::from_utf8_lossy(key).into_owned()))?;
            last = Some(user.id);
            if fold_name(&user.username).contains(&contains) {
                users.push(user);
            }
        }
        Ok((users, None))
    }

    /// Creates a user with roles.
    ///
    /// # Errors
    /// If the name or the password is invalid, the name is taken, or there is no such role.
    pub async fn create_user(&self, caller: &AuditCaller, new: NewUser) -> Result<User, AccountError> {
        self.add_user(caller, "user.create", new).await
    }

    /// Creates an administrator, unless there is a user of this name. Returns whether it was
    /// created.
    ///
    /// # Errors
    /// If the name or the password is invalid.
    pub async fn ensure_admin(
        &self,
        caller: &AuditCaller,
        name: &str,
        password: &str,
    ) -> Result<bool, AccountError> {
        if let Some(user) = self.user_by_name(name)? {
            if !self.is_admin(&self.view(), &self.roles_of(user.id)?, &Role::clone)? {
                tracing::warn!(user = name, "the user exists already and is not an administrator");
            }
            return Ok(false);
        }
        let (name, password) = (name.to_owned(), password.to_owned());
        let new = NewUser { name, password, roles: vec![ADMIN.to_owned()] };
        self.add_user(caller, "user.create", new).await.map(|_| true)
    }

    /// Sets a password. All logins of the user end.
    ///
    /// # Errors
    /// If there is no such user, or the password is invalid.
    pub async fn set_password(
        &self,
        caller: &AuditCaller,
        id: UserId,
        password: &str,
    ) -> Result<User, AccountError> {
        self.update_user(caller, id, None, Some(password)).await
    }

    /// Sets the password, whether the user is disabled, or both in one commit. Either change ends
    /// all logins of the user.
    ///
    /// # Errors
    /// If there is no such user, the password is invalid, or no administrator would be left.
    pub async fn update_user(
        &self,
        caller: &AuditCaller,
        id: UserId,
        disabled: Option<bool>,
        password: Option<&str>,
    ) -> Result<User, AccountError> {
        let user = self.user(id)?;
        let mut hash = None;
        if let Some(password) = password {
            if let Some(problem) = password_problem(password, &user.username) {
                return Err(AccountError::Invalid("password", problem.to_owned()));
            }
            hash = Some(self.0.hasher.for_caller(caller).hash(password.to_owned()).await?);
        }
        self.change(caller, move |me, view| {
            let mut user = me.user_in(view, id)?;
            let was_disabled = user.disabled;
            user.disabled = disabled.unwrap_or(was_disabled);
            if user.disabled && disabled.is_some() {
                let others = |other, roles: &[String]| (other != id).then(|| roles.to_vec());
                me.check_admin_left(view, &others, &Role::clone)?;
            }
            let action = match (disabled, &hash) {
                (_, Some(_)) => "user.password",
                (Some(true), None) => "user.disable",
                _ => "user.enable",
            };
            // Earlier tokens stay revoked, even if the user is enabled again.
            if hash.is_some() || user.disabled != was_disabled {
                user.revoke_tokens(me.now_ms());
            }
            if let Some(hash) = hash {
                user.password_hash = hash;
            }
            let audited = |disabled| Some(json!({ "disabled": disabled }));
            let entry = AuditEntry::done(action, target(&user));
            let entry = match disabled {
                Some(disabled) => entry.with_change(audited(was_disabled), audited(disabled)),
                None => entry,
            };
            Ok(PlannedChange { entry, commands: vec![put(user_key(id), &user)], result: user })
        })
        .await
    }

    /// Disables or enables a user. A disabled user loses access at once.
    ///
    /// # Errors
    /// If there is no such user, or no administrator would be left.
    pub async fn set_disabled(
        &self,
        caller: &AuditCaller,
        id: UserId,
        disabled: bool,
    ) -> Result<User, AccountError> {
        self.update_user(caller, id, Some(disabled), None).await
    }

    /// Deletes a user with its roles and API keys. Its name can be used again.
    ///
    /// # Errors
    /// If there is no such user, or no administrator would be left.
    pub async fn delete_user(&self, caller: &AuditCaller, id: UserId) -> Result<(), AccountError> {
        self.delete_user_with(caller, id, |_| Vec::new()).await
    }

    /// Deletes a user, and runs the commands of `cascade` in the same commit (cascading delete).
    ///
    /// # Errors
    /// As [`Accounts::delete_user`].
    pub async fn delete_user_with(
        &self,
        caller: &AuditCaller,
        id: UserId,
        cascade: impl Fn(&View) -> Vec<Command> + Send + Sync + 'static,
    ) -> Result<(), AccountError> {
        self.change(caller, move |me, view| {
            let user = me.user_in(view, id)?;
            me.check_admin_left(view, &|other, roles| (other != id).then(|| roles.to_vec()), &Role::clone)?;
            let before = me.describe_user(&user)?;
            let list = api_keys_of(id);
            let mut commands = vec![
                Command::delete(user_key(id)),
                Command::delete(username_key(&user.username)),
                Command::delete(roles_of_key(id)),
                Command::delete(networks_key(&user.username)),
            ];
            for (key, _) in view.prefix(list.as_bytes()) {
                let of = String::from_utf8_lossy(&key[list.len()..]).parse();
                commands.extend(of.map(|id| Command::delete(api_key_key(id))));
                commands.push(Command::delete(key));
            }
            commands.extend(cascade(view));
            let entry = AuditEntry::done("user.delete", target(&user)).with_change(Some(json!(before)), None);
            Ok(PlannedChange { entry, commands, result: () })
        })
        .await
    }

    /// Fails if a change would leave no administrator where there is one now. `kept` returns the
    /// roles that a user would keep, `changed` returns a role as it would be.
    pub(super) fn check_admin_left(
        &self,
        view: &View,
        kept: &RemainingRoles<'_>,
        changed: &dyn Fn(&Role) -> Role,
    ) -> Result<(), AccountError> {
        match self.any_admin(view, |user, roles| {
            let left = kept(user, roles).unwrap_or_default();
            self.is_admin(view, &left, changed)
        })? {
            Some(false) => Err(AccountError::Conflict("no administrator would be left")),
            _ => Ok(()),
        }
    }

    /// Whether there is an administrator who is not disabled.
    pub(super) fn has_admin(&self, view: &View) -> Result<bool, AccountError> {
        Ok(self.any_admin(view, |_, _| Ok(true))? == Some(true))
    }

    /// Whether something holds for an administrator and its roles; `None` if there is no
    /// administrator.
    fn any_admin(
        &self,
        view: &View,
        holds: impl Fn(UserId, &[String]) -> Result<bool, AccountError>,
    ) -> Result<Option<bool>, AccountError> {
        let mut found = None;
        for admin in users_by_roles(view, |roles| self.is_admin(view, roles, &Role::clone)) {
            let (user, roles) = admin?;
            if read::<User>(view, &user_key(user))?.0.is_none_or(|user| user.disabled) {
                continue;
            }
            found = Some(false);
            if holds(user, &roles)? {
                return Ok(Some(true));
            }
        }
        Ok(found)
    }

    fn is_admin(
        &self,
        view: &View,
        roles: &[String],
        changed: &dyn Fn(&Role) -> Role,
    ) -> Result<bool, AccountError> {
        for role in roles {
            if self.role_in(view, role)?.is_some_and(|role| changed(&role).grants_everything()) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
