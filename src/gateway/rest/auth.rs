//! `/api/v1/auth/*`: registration, login, passwords and API keys.

use super::method_route::{
    AnswerForm, MethodRoute, RenamedParam, RouteAccess, RouteInput, bare, seconds, verbatim,
};
use crate::api;

pub(super) const ROUTES: &[MethodRoute] = &[
    public("register", "/auth/register", api::AUTH_REGISTER.name).status(201),
    public("login", "/auth/login", api::AUTH_LOGIN.name).form(AnswerForm::Login),
    public("refresh", "/auth/refresh", api::AUTH_REFRESH.name).form(AnswerForm::Login),
    bare("logout", "post", "/auth/logout", api::AUTH_LOGOUT.name),
    bare("logout_all", "post", "/auth/logout-all", api::AUTH_LOGOUT_ALL.name),
    public("revoke", "/auth/revoke", api::AUTH_REVOKE.name),
    bare("me", "get", "/auth/me", api::AUTH_ME.name).form(AnswerForm::Without(&["expires_at"])),
    bare("password", "post", "/auth/password", api::AUTH_CHANGE_PASSWORD.name)
        .input(RouteInput::ShortBody)
        .form(AnswerForm::Login),
    verbatim("keys", "get", "/auth/keys", api::AUTH_KEYS.name),
    verbatim("create_key", "post", "/auth/keys", api::AUTH_CREATE_KEY.name)
        .input(RouteInput::ShortBody)
        .renaming(&[TTL])
        .status(201),
    verbatim("revoke_key", "delete", "/auth/keys/{id}", api::AUTH_REVOKE_KEY.name),
];

const TTL: RenamedParam =
    seconds("ttl", "ttlMs", "Lifetime in seconds; by default, the key is valid until it is revoked.");

/// A route for callers who have no valid credentials.
const fn public(operation: &'static str, path: &'static str, method: &'static str) -> MethodRoute {
    bare(operation, "post", path, method).input(RouteInput::ShortBody).access(RouteAccess::Ignored)
}
