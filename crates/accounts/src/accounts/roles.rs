//! Roles: their grants, and the users who have them.

use serde_json::{Value as Json, json};

use super::built_in_roles::{BUILT_IN, built_in, mark_customized};
use super::login::target;
use super::records::{ROLES, Role, put, read, role_key, roles_of_key};
use super::role_holders::users_by_roles;
use super::{Accounts, PlannedChange};
use crate::audit::{AuditCaller, AuditEntry};
use base::UserId;
use identity::AccountError;
use identity::is_grant;
use store::{Command, View};

/// The role of administrators. It cannot be changed, because nobody could change it back.
pub(super) const ADMIN: &str = "admin";

/// The most grants of a role, the most roles of a user, and the longest description, in characters.
const GRANTS_MAX: usize = 256;
pub(super) const ROLES_MAX: usize = 64;
const ALL_ROLES_MAX: usize = 1_000;
const DESCRIPTION_MAX: usize = 256;

/// The number of users who lose a deleted role in one commit.
const UNASSIGN_BATCH: usize = 500;

impl Accounts {
    /// All roles, sorted by name.
    ///
    /// # Errors
    /// If a stored record is unreadable.
    pub fn roles(&self) -> Result<Vec<Role>, AccountError> {
        let view = self.view();
        let names =
            view.prefix(ROLES.as_bytes()).map(|(key, _)| String::from_utf8_lossy(&key[ROLES.len()..]));
        let read = names.map(|name| self.role_in(&view, &name)).collect::<Result<Vec<_>, _>>()?;
        let mut roles: Vec<Role> = read.into_iter().flatten().collect();
        let mut missing: Vec<Role> = BUILT_IN.into_iter().filter_map(|(name, ..)| built_in(name)).collect();
        missing.retain(|role| roles.iter().all(|known| known.name != role.name));
        roles.extend(missing);
        roles.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(roles)
    }

    /// The role of this name.
    ///
    /// # Errors
    /// If there is none.
    pub fn role(&self, name: &str) -> Result<Role, AccountError> {
        self.role_in(&self.view(), name)?.ok_or(AccountError::NotFound("role"))
    }

    pub(super) fn role_in(&self, view: &View, name: &str) -> Result<Option<Role>, AccountError> {
        match read(view, &role_key(name)) {
            Err(AccountError::Damaged(_)) if name != ADMIN => {
                let description = "unreadable: set this role again".to_owned();
                Ok(Some(Role { name: name.to_owned(), permissions: Vec::new(), description }))
            }
            Err(AccountError::Damaged(_)) => Ok(built_in(name)),
            // Built-in roles exist even if they are missing in the store.
            found => Ok(found?.0.or_else(|| built_in(name))),
        }
    }

    /// The names of the roles of a user.
    ///
    /// # Errors
    /// If a stored record is unreadable.
    pub fn roles_of(&self, user: UserId) -> Result<Vec<String>, AccountError> {
        self.roles_in(&self.view(), user)
    }

    pub(super) fn roles_in(&self, view: &View, user: UserId) -> Result<Vec<String>, AccountError> {
        Ok(read(view, &roles_of_key(user))?.0.unwrap_or_default())
    }

    /// Creates or replaces a role. Users who have it get its new permissions at once.
    ///
    /// # Errors
    /// If the name or a permission is invalid, or it is the role of administrators.
    pub async fn set_role(&self, caller: &AuditCaller, role: Role) -> Result<Role, AccountError> {
        check_role(&role)?;
        self.change(caller, move |me, view| {
            let before = me.role_in(view, &role.name)?;
            if before.is_none() && view.count(ROLES.as_bytes()) >= ALL_ROLES_MAX {
                return Err(AccountError::TooMany { what: "roles", limit: ALL_ROLES_MAX });
            }
            let changed = |known: &Role| if known.name == role.name { role.clone() } else { known.clone() };
            me.check_admin_left(view, &|_, roles| Some(roles.to_vec()), &changed)?;
            let mut change = set_role_change(before, role);
            change.commands.extend(mark_customized(&change.result));
            Ok(change)
        })
        .await
    }

    /// Deletes a role, and takes it from all users who have it, so that a later role of the same
    /// name grants them nothing.
    ///
    /// # Errors
    /// If there is none, or it is a built-in role or that of new accounts.
    pub async fn delete_role(&self, caller: &AuditCaller, name: &str) -> Result<(), AccountError> {
        if name == ADMIN {
            return Err(AccountError::Conflict("the role admin cannot be changed"));
        }
        if name == self.0.options.default_role {
            let text = "this is the role of new accounts: set another one in auth.default_role first";
            return Err(AccountError::Conflict(text));
        }
        if built_in(name).is_some() {
            let text = "this is a built-in role: change its permissions instead";
            return Err(AccountError::Conflict(text));
        }
        // Users lose the role first, in batches; then it is deleted.
        let mut accounts = self.clone();
        while !accounts.unassign_batch(caller, name.to_owned()).await? {
            // The caller may have lost the role with this batch.
            accounts.drop_authorization();
        }
        Ok(())
    }

    /// Takes a role from a batch of users, and deletes it with the last batch. Returns whether it
    /// is deleted.
    async fn unassign_batch(&self, caller: &AuditCaller, name: String) -> Result<bool, AccountError> {
        self.change(caller, move |me, view| {
            let before = me.role_in(view, &name)?.ok_or(AccountError::NotFound("role"))?;
            let nothing = |known: &Role| match known.name == name {
                true => Role { permissions: Vec::new(), ..known.clone() },
                false => known.clone(),
            };
            me.check_admin_left(view, &|_, roles| Some(roles.to_vec()), &nothing)?;
            let mut commands = Vec::new();
            for holder in users_by_roles(view, |roles| Ok(roles.contains(&name))).take(UNASSIGN_BATCH) {
                let (user, mut roles) = holder?;
                roles.retain(|role| *role != name);
                commands.push(put(roles_of_key(user), &roles));
            }
            let (taken, last) = (commands.len(), commands.len() < UNASSIGN_BATCH);
            // The role is emptied, so that it grants nothing to the users of later batches.
            let key = role_key(&name);
            commands.push(if last { Command::delete(key) } else { put(key, &nothing(&before)) });
            let before = json!({ "role": before, "takenFrom": taken });
            let entry =
                AuditEntry::done("role.delete", format!("role:{name}")).with_change(Some(before), None);
            Ok(PlannedChange { entry, commands, result: last })
        })
        .await
    }

    /// Assigns a role to a user. Does nothing if the user has it already.
    ///
    /// # Errors
    /// If there is no such user or role.
    pub async fn assign_role(
        &self,
        caller: &AuditCaller,
        user: UserId,
        role: &str,
    ) -> Result<Vec<String>, AccountError> {
        let role = role.to_owned();
        self.edit_roles(caller, "role.assign", user, move |me, view, roles| {
            me.role_in(view, &role)?.ok_or(AccountError::NotFound("role"))?;
            if !roles.contains(&role) {
                roles.push(role);
            }
            match roles.len() {
                count if count > ROLES_MAX => {
                    Err(AccountError::TooMany { what: "roles of a user", limit: ROLES_MAX })
                }
                _ => Ok(()),
            }
        })
        .await
    }

    /// Takes a role from a user. Does nothing if the user does not have it.
    ///
    /// # Errors
    /// If there is no such user, or no administrator would be left.
    pub async fn unassign_role(
        &self,
        caller: &AuditCaller,
        user: UserId,
        role: &str,
    ) -> Result<Vec<String>, AccountError> {
        let role = role.to_owned();
        self.edit_roles(caller, "role.unassign", user, move |me, view, roles| {
            roles.retain(|known| *known != role);
            let left = roles.clone();
            let kept =
                move |other, all: &[String]| Some(if other == user { left.clone() } else { all.to_vec() });
            me.check_admin_left(view, &kept, &Role::clone)
        })
        .await
    }

    /// Changes the roles of a user.
    async fn edit_roles(
        &self,
        caller: &AuditCaller,
        action: &'static str,
        id: UserId,
        edit: impl FnOnce(&Self, &View, &mut Vec<String>) -> Result<(), AccountError> + Send + 'static,
    ) -> Result<Vec<String>, AccountError> {
        self.change(caller, move |me, view| {
            let user = me.user_in(view, id)?;
            let before = me.roles_in(view, id)?;
            let mut roles = before.clone();
            edit(me, view, &mut roles)?;
            let audited = |roles: &[String]| Some(json!({ "roles": roles }) as Json);
            let entry =
                AuditEntry::done(action, target(&user)).with_change(audited(&before), audited(&roles));
            Ok(PlannedChange { entry, commands: vec![put(roles_of_key(id), &roles)], result: roles })
        })
        .await
    }
}

/// The change that writes a role.
pub(super) fn set_role_change(before: Option<Role>, role: Role) -> PlannedChange<Role> {
    let entry = AuditEntry::done("role.set", format!("role:{}", role.name));
    let entry = entry.with_change(before.map(|role| json!(role)), Some(json!(role)));
    PlannedChange { entry, commands: vec![put(role_key(&role.name), &role)], result: role }
}

pub(super) fn check_role(role: &Role) -> Result<(), AccountError> {
    let fine = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-');
    if role.name.is_empty() || role.name.len() > 64 || !role.name.bytes().all(fine) {
        let text = "must have 1 to 64 letters, digits, \"_\" and \"-\"";
        return Err(AccountError::Invalid("name", text.to_owned()));
    }
    if role.name == ADMIN {
        return Err(AccountError::Conflict("the role admin cannot be changed"));
    }
    if role.permissions.len() > GRANTS_MAX {
        return Err(AccountError::TooMany { what: "permissions of a role", limit: GRANTS_MAX });
    }
    if let Some(wrong) = role.permissions.iter().find(|grant| !is_grant(grant)) {
        let wrong: String = wrong.chars().take(GRANTS_MAX).collect();
        let text = format!("\"{wrong}\" is not a permission: write namespace:action, namespace:* or *");
        return Err(AccountError::Invalid("permissions", text));
    }
    if role.description.chars().count() > DESCRIPTION_MAX {
        return Err(AccountError::Invalid(
            "description",
            format!("must have at most {DESCRIPTION_MAX} characters"),
        ));
    }
    Ok(())
}
