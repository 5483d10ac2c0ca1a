//! The roles that every server has, and their upgrade from older versions.

use super::Accounts;
use super::records::{Role, put, read, role_key};
use super::roles::{ADMIN, check_role, set_role_change};
use crate::audit::AuditCaller;
use identity::{AccountError, EVERYTHING};
use store::Command;

/// The grants of built-in roles in older versions. A role that still has them gets the current
/// ones, unless an administrator has set it so.
const BEFORE: [(&str, &[&str]); 3] = [
    // The first one included the jobs of all users.
    ("user", &["kv:get", "kv:set", "kv:delete", "job:create", "job:view"]),
    ("user", &["kv:get", "kv:set", "kv:delete", "job:create", "job:own"]),
    ("readonly", &["kv:get", "job:view"]),
];

/// The built-in roles.
pub(super) const BUILT_IN: [(&str, &[&str], &str); 3] = [
    (ADMIN, &[EVERYTHING], "All permissions"),
    (
        "user",
        &["kv:get", "kv:set", "kv:delete", "job:create", "job:own", "research:read", "research:write"],
        "Role of registered users",
    ),
    ("readonly", &["kv:get", "job:view", "research:read"], "Read-only access"),
];

impl Accounts {
    /// Writes the built-in roles that are missing, or that are still as an older version wrote
    /// them.
    pub(super) async fn write_built_in_roles(&self) -> Result<(), AccountError> {
        for (name, ..) in BUILT_IN {
            let before: Option<Role> = match read(&self.view(), &role_key(name)) {
                Err(AccountError::Damaged(key)) if name != ADMIN => {
                    tracing::error!(key, "a role is unreadable: it grants nothing until it is set again");
                    continue;
                }
                Err(AccountError::Damaged(_)) => None,
                found => found?.0,
            };
            let as_it_was =
                |role: &Role| BEFORE.iter().any(|(of, grants)| *of == name && role.permissions == *grants);
            let is_customized = self.view().get(&customized_key(name)).is_some();
            if before.as_ref().is_some_and(|role| is_customized || !as_it_was(role)) {
                continue;
            }
            let Some(role) = built_in(name) else { continue };
            self.change(&AuditCaller::server(), move |_, _| Ok(set_role_change(before, role))).await?;
        }
        self.write_default_role().await
    }

    /// Creates the role of new accounts if the options name one that is missing: without it nobody
    /// could register.
    async fn write_default_role(&self) -> Result<(), AccountError> {
        let name = &self.0.options.default_role;
        if name.is_empty() || self.role_in(&self.view(), name)?.is_some() {
            return Ok(());
        }
        let description = "The role of new accounts: set its permissions".to_owned();
        let role = Role { name: name.clone(), permissions: Vec::new(), description };
        check_role(&role)?;
        tracing::warn!(role = name, "the role of auth.default_role was missing: created without grants");
        self.change(&AuditCaller::server(), move |_, _| Ok(set_role_change(None, role))).await?;
        Ok(())
    }
}

/// A built-in role with its original grants.
pub(super) fn built_in(name: &str) -> Option<Role> {
    let (name, permissions, description) = BUILT_IN.into_iter().find(|(known, ..)| *known == name)?;
    let permissions = permissions.iter().map(|grant| (*grant).to_owned()).collect();
    Some(Role { name: name.to_owned(), permissions, description: description.to_owned() })
}

/// The command that keeps a built-in role from upgrades, once an administrator has set it.
pub(super) fn mark_customized(role: &Role) -> Option<Command> {
    built_in(&role.name).map(|_| put(customized_key(&role.name), &true))
}

fn customized_key(name: &str) -> Vec<u8> {
    format!("rbac:customized:{name}").into_bytes()
}
