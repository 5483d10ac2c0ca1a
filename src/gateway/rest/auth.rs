//! `/api/v1/auth/*`: registration, login, passwords and API keys.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::web::{self, Path, Payload, ServiceConfig};
use serde_json::Value as Json;

use super::answer::{RestResult, bare};
use super::request::RestRequest;
use super::shapes::{
    CredentialsBody, DoneBody, ErrorAnswer, LoggedIn, MeBody, NewKey, Passwords, Refresh, RegisteredBody,
};
use super::{at, body, get_or_head};
use crate::api::{
    self, AuthChangePasswordParams, AuthCreateKeyParams, AuthRefreshParams, AuthRevokeKeyParams, Tokens,
};

pub(super) fn routes(config: &mut ServiceConfig) {
    config
        .service(at("/auth/register", "POST", [web::post().to(register)]))
        .service(at("/auth/login", "POST", [web::post().to(login)]))
        .service(at("/auth/refresh", "POST", [web::post().to(refresh)]))
        .service(at("/auth/logout", "POST", [web::post().to(logout)]))
        .service(at("/auth/logout-all", "POST", [web::post().to(logout_all)]))
        .service(at("/auth/me", "GET", [get_or_head().to(me)]))
        .service(at("/auth/password", "POST", [web::post().to(password)]))
        .service(at("/auth/keys", "GET, POST", [get_or_head().to(keys), web::post().to(create_key)]))
        .service(at("/auth/keys/{id}", "DELETE", [web::delete().to(revoke_key)]));
}

/// Creates an account with the role that every new account gets.
#[utoipa::path(
    post, path = "/api/v1/auth/register", tag = "auth", request_body = CredentialsBody,
    responses((status = 201, body = RegisteredBody), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn register(rest: RestRequest, payload: Payload) -> RestResult {
    let CredentialsBody { username, password } = body::read_short(&rest.request, payload).await?;
    let request = api::AUTH_REGISTER.with(&api::Credentials { username, password });
    let api::Registered { user_id, username } = rest.call_anonymously(request).await?;
    Ok(bare(StatusCode::CREATED, &RegisteredBody { user_id, username }))
}

/// Logs in with user name and password.
#[utoipa::path(
    post, path = "/api/v1/auth/login", tag = "auth", request_body = CredentialsBody,
    responses((status = 200, body = LoggedIn), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn login(rest: RestRequest, payload: Payload) -> RestResult {
    let CredentialsBody { username, password } = body::read_short(&rest.request, payload).await?;
    let request = api::AUTH_LOGIN.with(&api::Credentials { username, password });
    Ok(logged_in(rest.call_anonymously(request).await?))
}

/// Exchanges a refresh token for new tokens. It works once; using it again ends the login.
#[utoipa::path(
    post, path = "/api/v1/auth/refresh", tag = "auth", request_body = Refresh,
    responses((status = 200, body = LoggedIn), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn refresh(rest: RestRequest, payload: Payload) -> RestResult {
    let Refresh { refresh_token } = body::read_short(&rest.request, payload).await?;
    Ok(logged_in(rest.call_anonymously(api::AUTH_REFRESH.with(&AuthRefreshParams { refresh_token })).await?))
}

/// Logs out: ends this login.
#[utoipa::path(
    post, path = "/api/v1/auth/logout", tag = "auth", security(("bearer" = [])),
    responses((status = 200, body = DoneBody), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn logout(rest: RestRequest) -> RestResult {
    rest.forward(api::AUTH_LOGOUT.without_params()).await
}

/// Ends all logins of the caller.
#[utoipa::path(
    post, path = "/api/v1/auth/logout-all", tag = "auth", security(("bearer" = [])),
    responses((status = 200, body = DoneBody), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn logout_all(rest: RestRequest) -> RestResult {
    rest.forward(api::AUTH_LOGOUT_ALL.without_params()).await
}

/// Returns the caller and its permissions.
#[utoipa::path(
    get, path = "/api/v1/auth/me", tag = "auth", security(("bearer" = []), ("key" = [])),
    responses((status = 200, body = MeBody), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn me(rest: RestRequest) -> RestResult {
    let api::Me { user_id, username, roles, permissions, scopes, .. } =
        rest.call(api::AUTH_ME.without_params()).await?;
    Ok(bare(StatusCode::OK, &MeBody { user_id, username, roles, permissions, scopes }))
}

/// Changes the password of the caller, and ends all other logins.
#[utoipa::path(
    post, path = "/api/v1/auth/password", tag = "auth", request_body = Passwords, security(("bearer" = [])),
    responses((status = 200, body = LoggedIn), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn password(rest: RestRequest, payload: Payload) -> RestResult {
    let Passwords { current_password, new_password } = body::read_short(&rest.request, payload).await?;
    let params = AuthChangePasswordParams { current_password, new_password };
    Ok(logged_in(rest.call(api::AUTH_CHANGE_PASSWORD.with(&params)).await?))
}

/// Lists the API keys of the caller.
#[utoipa::path(
    get, path = "/api/v1/auth/keys", tag = "auth", security(("bearer" = [])),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn keys(rest: RestRequest) -> RestResult {
    rest.forward(api::AUTH_KEYS.without_params()).await
}

/// Creates an API key. The key is only shown in this response.
#[utoipa::path(
    post, path = "/api/v1/auth/keys", tag = "auth", request_body = NewKey, security(("bearer" = [])),
    responses((status = 201, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn create_key(rest: RestRequest, payload: Payload) -> RestResult {
    let NewKey { name, scopes, ttl } = body::read_short(&rest.request, payload).await?;
    let params =
        AuthCreateKeyParams { name, scopes, ttl_ms: ttl.map(|seconds| seconds.saturating_mul(1_000)) };
    Ok(bare(StatusCode::CREATED, &rest.call(api::AUTH_CREATE_KEY.with(&params).untyped()).await?))
}

/// Revokes an API key.
#[utoipa::path(
    delete, path = "/api/v1/auth/keys/{id}", tag = "auth", params(("id" = String, Path, description = "The id of the key")),
    security(("bearer" = [])), responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn revoke_key(rest: RestRequest, id: Path<String>) -> RestResult {
    rest.forward(api::AUTH_REVOKE_KEY.with(&AuthRevokeKeyParams { id: id.into_inner() })).await
}

fn logged_in(tokens: Tokens) -> HttpResponse {
    let Tokens {
        user_id,
        username,
        roles,
        access_token: token,
        expires_in,
        refresh_token,
        refresh_expires_in,
    } = tokens;
    let token_type = "Bearer";
    bare(
        StatusCode::OK,
        &LoggedIn {
            token,
            token_type,
            expires_in,
            refresh_token,
            refresh_expires_in,
            user_id,
            username,
            roles,
        },
    )
}
