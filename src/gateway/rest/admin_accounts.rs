//! `/admin/users`, `/admin/roles` and `/admin/audit`: accounts, their permissions and the audit
//! log.

use super::method_route::{MethodRoute, RenamedParam, renamed, verbatim};
use crate::api;

pub(super) const ROUTES: &[MethodRoute] = &[
    verbatim("users", "get", "/users", api::USERS_LIST.name),
    verbatim("create_user", "post", "/users", api::USERS_CREATE.name).status(201),
    verbatim("user", "get", "/users/{user}", api::USERS_GET.name),
    verbatim("edit_user", "patch", "/users/{user}", api::USERS_UPDATE.name),
    verbatim("delete_user", "delete", "/users/{user}", api::USERS_DELETE.name),
    verbatim("logout_user", "post", "/users/{user}/logout", api::USERS_LOGOUT.name),
    verbatim("explain", "get", "/users/{user}/explain", api::AUTH_EXPLAIN.name),
    verbatim("assign", "post", "/users/{user}/roles", api::USERS_ASSIGN_ROLE.name),
    verbatim("unassign", "delete", "/users/{user}/roles/{role}", api::USERS_UNASSIGN_ROLE.name),
    verbatim("user_keys", "get", "/users/{user}/keys", api::USERS_KEYS.name),
    verbatim("revoke_user_key", "delete", "/users/{user}/keys/{id}", api::USERS_REVOKE_KEY.name),
    verbatim("roles", "get", "/roles", api::ROLES_LIST.name),
    verbatim("role", "get", "/roles/{role}", api::ROLES_GET.name).renaming(ROLE),
    verbatim("set_role", "put", "/roles/{role}", api::ROLES_SET.name).renaming(ROLE),
    verbatim("delete_role", "delete", "/roles/{role}", api::ROLES_DELETE.name).renaming(ROLE),
    verbatim("audit", "get", "/audit", api::AUDIT_LIST.name),
    verbatim("verify", "get", "/audit/verify", api::AUDIT_VERIFY.name),
];

const ROLE: &[RenamedParam] = &[renamed("role", "name")];
