//! `/admin/users`: accounts, for administrators.

use actix_web::http::StatusCode;
use actix_web::web::{self, Path, Payload, ServiceConfig};
use serde::Deserialize;
use serde_json::Value as Json;
use utoipa::ToSchema;

use super::answer::{RestResult, bare};
use super::request::RestRequest;
use super::shapes::{DoneBody, ErrorAnswer};
use super::{at, body, get_or_head};
use crate::api::{
    self, AuthExplainParams, OneUser, UserAndRole, UsersCreateParams, UsersListParams, UsersRevokeKeyParams,
    UsersUpdateParams,
};

pub(super) fn routes(config: &mut ServiceConfig) {
    let user = [get_or_head().to(user), web::patch().to(edit_user), web::delete().to(delete_user)];
    config
        .service(at("/users", "GET, POST", [get_or_head().to(users), web::post().to(create_user)]))
        .service(at("/users/{user}", "GET, PATCH, DELETE", user))
        .service(at("/users/{user}/logout", "POST", [web::post().to(logout_user)]))
        .service(at("/users/{user}/explain", "GET", [get_or_head().to(explain)]))
        .service(at("/users/{user}/roles", "POST", [web::post().to(assign)]))
        .service(at("/users/{user}/roles/{role}", "DELETE", [web::delete().to(unassign)]))
        .service(at("/users/{user}/keys", "GET", [get_or_head().to(keys)]))
        .service(at("/users/{user}/keys/{id}", "DELETE", [web::delete().to(revoke_key)]));
}

/// Lists users, ordered by id.
#[utoipa::path(
    get, path = "/admin/users", tag = "admin", security(("bearer" = []), ("key" = [])),
    params(
        ("cursor" = Option<String>, Query, description = "The cursor of an earlier response"),
        ("limit" = Option<u16>, Query, description = "Maximum number of users, up to 1000"),
        ("search" = Option<String>, Query, description = "Only users with this text in their name"),
    ),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn users(rest: RestRequest) -> RestResult {
    let params: UsersListParams = body::query(&rest.request)?;
    rest.forward(api::USERS_LIST.with(&params)).await
}

/// An account to create.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = NewUser)]
pub(super) struct NewUserBody {
    /// 3 to 64 letters, digits, ".", "_" and "-".
    username: String,
    /// 8 to 72 bytes.
    #[schema(format = Password)]
    password: String,
    /// The roles of the user; by default, the role that every new account gets.
    roles: Option<Vec<String>>,
}

/// Creates an account.
#[utoipa::path(
    post, path = "/admin/users", tag = "admin", request_body = NewUserBody, security(("bearer" = []), ("key" = [])),
    responses((status = 201, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn create_user(rest: RestRequest, payload: Payload) -> RestResult {
    rest.check(api::USERS_CREATE.name)?;
    let NewUserBody { username, password, roles } = body::read(&rest.request, payload).await?;
    let request = api::USERS_CREATE.with(&UsersCreateParams { username, password, roles });
    Ok(bare(StatusCode::CREATED, &rest.call(request).await?))
}

/// Returns a user, by id or name.
#[utoipa::path(
    get, path = "/admin/users/{user}", tag = "admin", security(("bearer" = []), ("key" = [])),
    params(("user" = String, Path, description = "Id or name")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn user(rest: RestRequest, user: Path<String>) -> RestResult {
    rest.forward(api::USERS_GET.with(&one(user))).await
}

/// Changes to a user.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct EditUser {
    /// Whether logins are disabled.
    disabled: Option<bool>,
    /// A new password. This ends all logins of the user.
    #[schema(format = Password)]
    password: Option<String>,
}

/// Enables or disables logins of a user, sets a password, or both at once.
#[utoipa::path(
    patch, path = "/admin/users/{user}", tag = "admin", request_body = EditUser,
    params(("user" = String, Path, description = "Id or name")), security(("bearer" = []), ("key" = [])),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn edit_user(rest: RestRequest, user: Path<String>, payload: Payload) -> RestResult {
    rest.check(api::USERS_UPDATE.name)?;
    let EditUser { disabled, password } = body::read(&rest.request, payload).await?;
    if disabled.is_none() && password.is_none() {
        return rest.forward(api::USERS_GET.with(&one(user))).await;
    }
    rest.forward(api::USERS_UPDATE.with(&UsersUpdateParams { user: user.into_inner(), disabled, password }))
        .await
}

/// Deletes an account with its API keys.
#[utoipa::path(
    delete, path = "/admin/users/{user}", tag = "admin", security(("bearer" = []), ("key" = [])),
    params(("user" = String, Path, description = "Id or name")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn delete_user(rest: RestRequest, user: Path<String>) -> RestResult {
    rest.forward(api::USERS_DELETE.with(&one(user))).await
}

/// Ends all logins of a user.
#[utoipa::path(
    post, path = "/admin/users/{user}/logout", tag = "admin", security(("bearer" = []), ("key" = [])),
    params(("user" = String, Path, description = "Id or name")),
    responses((status = 200, body = DoneBody), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn logout_user(rest: RestRequest, user: Path<String>) -> RestResult {
    rest.forward(api::USERS_LOGOUT.with(&one(user))).await
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ExplainQuery {
    method: String,
}

/// Explains why a user may or may not call a method.
#[utoipa::path(
    get, path = "/admin/users/{user}/explain", tag = "admin", security(("bearer" = []), ("key" = [])),
    params(
        ("user" = String, Path, description = "Id or name"),
        ("method" = String, Query, description = "The method, such as kv:set"),
    ),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn explain(rest: RestRequest, user: Path<String>) -> RestResult {
    let ExplainQuery { method } = body::query(&rest.request)?;
    rest.forward(api::AUTH_EXPLAIN.with(&AuthExplainParams { user: Some(user.into_inner()), method })).await
}

/// A role to assign to a user.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct RoleName {
    role: String,
}

/// Assigns a role to a user.
#[utoipa::path(
    post, path = "/admin/users/{user}/roles", tag = "admin", request_body = RoleName,
    params(("user" = String, Path, description = "Id or name")), security(("bearer" = []), ("key" = [])),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn assign(rest: RestRequest, user: Path<String>, payload: Payload) -> RestResult {
    rest.check(api::USERS_ASSIGN_ROLE.name)?;
    let RoleName { role } = body::read(&rest.request, payload).await?;
    rest.forward(api::USERS_ASSIGN_ROLE.with(&UserAndRole { user: user.into_inner(), role })).await
}

/// Removes a role from a user.
#[utoipa::path(
    delete, path = "/admin/users/{user}/roles/{role}", tag = "admin", security(("bearer" = []), ("key" = [])),
    params(
        ("user" = String, Path, description = "Id or name"),
        ("role" = String, Path, description = "The name of the role"),
    ),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn unassign(rest: RestRequest, both: Path<(String, String)>) -> RestResult {
    let (user, role) = both.into_inner();
    rest.forward(api::USERS_UNASSIGN_ROLE.with(&UserAndRole { user, role })).await
}

/// Lists the API keys of a user.
#[utoipa::path(
    get, path = "/admin/users/{user}/keys", operation_id = "user_keys", tag = "admin", security(("bearer" = []), ("key" = [])),
    params(("user" = String, Path, description = "Id or name")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn keys(rest: RestRequest, user: Path<String>) -> RestResult {
    rest.forward(api::USERS_KEYS.with(&one(user))).await
}

/// Revokes an API key of a user.
#[utoipa::path(
    delete, path = "/admin/users/{user}/keys/{id}", operation_id = "revoke_user_key", tag = "admin", security(("bearer" = []), ("key" = [])),
    params(
        ("user" = String, Path, description = "Id or name"),
        ("id" = String, Path, description = "The id of the key"),
    ),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn revoke_key(rest: RestRequest, both: Path<(String, String)>) -> RestResult {
    let (user, id) = both.into_inner();
    rest.forward(api::USERS_REVOKE_KEY.with(&UsersRevokeKeyParams { user, id })).await
}

fn one(user: Path<String>) -> OneUser {
    OneUser { user: user.into_inner() }
}
