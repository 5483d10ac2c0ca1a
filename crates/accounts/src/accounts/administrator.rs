//! Who is an administrator: a user with a role that grants everything.

use super::records::{Role, read, role_key, roles_of_key};
use super::roles::ADMIN;
use base::UserId;
use identity::EVERYTHING;
use store::View;

impl Role {
    pub(super) fn grants_everything(&self) -> bool {
        self.permissions.iter().any(|grant| grant == EVERYTHING || grant == "*")
    }
}

/// Whether a user has a role with all permissions. Unreadable records grant none.
pub(crate) fn is_administrator(view: &View, user: UserId) -> bool {
    let roles = read::<Vec<String>>(view, &roles_of_key(user)).ok().and_then(|(roles, _)| roles);
    let is_admin = |name: &String| {
        name == ADMIN
            || matches!(read::<Role>(view, &role_key(name)), Ok((Some(role), _)) if role.grants_everything())
    };
    roles.iter().flatten().any(is_admin)
}
