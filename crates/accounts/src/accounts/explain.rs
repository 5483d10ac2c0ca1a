//! Explains why a user has a permission, or why not.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Accounts;
use super::records::User;
use identity::AccountError;
use identity::grants;

/// The explanation of a permission check.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PermissionExplanation {
    /// Whether the user has the permission.
    pub allowed: bool,
    /// The required permission; null if none is.
    pub permission: Option<String>,
    /// The roles of the user.
    pub roles: Vec<String>,
    /// The grants that include it, each with its role; "anonymous" stands for what everyone has.
    pub granted_by: Vec<GrantedBy>,
    /// The explanation in words.
    pub reason: String,
}

/// A grant that includes the permission, and the role that has it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct GrantedBy {
    /// The role.
    pub role: String,
    /// The grant.
    pub grant: String,
}

impl Accounts {
    /// Explains why a user has a permission, or why not. `permission` is `None` if none is
    /// required; `own` is the permission that suffices for the user's own resources.
    ///
    /// # Errors
    /// If a stored record is unreadable.
    pub fn explain(
        &self,
        user: &User,
        permission: Option<&str>,
        own: Option<&str>,
    ) -> Result<PermissionExplanation, AccountError> {
        let (view, name) = (self.view(), &user.username);
        let roles = self.roles_in(&view, user.id)?;
        let mut granted_by = Vec::new();
        let mut look = |role: &str, granted: &[String]| {
            let fits = |grant: &&String, wanted: Option<&str>| wanted.is_some_and(|it| grants(grant, it));
            let wanted = granted.iter().filter(|grant| fits(grant, permission) || fits(grant, own));
            granted_by.extend(wanted.map(|grant| GrantedBy { role: role.to_owned(), grant: grant.clone() }));
        };
        look("anonymous", self.anonymous().permissions());
        for role in &roles {
            look(role, &self.role_in(&view, role)?.map(|role| role.permissions).unwrap_or_default());
        }
        // A grant for everything comes before one for the user's own resources.
        granted_by.sort_by_key(|by| !permission.is_some_and(|it| grants(&by.grant, it)));
        let reason = match (permission, granted_by.first()) {
            _ if user.disabled => format!("{name} is disabled"),
            (None, _) => "it needs no permission".to_owned(),
            (Some(permission), Some(by)) if by.grant == permission => format!("{} grants it", by.role),
            (Some(permission), Some(by)) if !grants(&by.grant, permission) => {
                format!("{} grants {}, for what is {name}'s own", by.role, by.grant)
            }
            (Some(permission), Some(by)) => {
                format!("{} grants {}, which includes {permission}", by.role, by.grant)
            }
            (Some(permission), None) if roles.is_empty() => {
                format!("{name} has no role, and {permission} is needed")
            }
            (Some(permission), None) => format!("none of its roles grants {permission}"),
        };
        let allowed = !user.disabled && (permission.is_none() || !granted_by.is_empty());
        let permission = permission.map(str::to_owned);
        Ok(PermissionExplanation { allowed, permission, roles, granted_by, reason })
    }
}
