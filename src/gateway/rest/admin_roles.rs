//! `/admin/roles` and `/admin/audit`: roles and their permissions, and the audit log.

use actix_web::web::{self, Path, Payload, ServiceConfig};
use serde::Deserialize;
use serde_json::Value as Json;
use utoipa::ToSchema;

use super::answer::RestResult;
use super::request::RestRequest;
use super::shapes::ErrorAnswer;
use super::{at, body, get_or_head};
use crate::api::{self, AuditListParams, OneRole, RolesSetParams};

pub(super) fn routes(config: &mut ServiceConfig) {
    let role = [get_or_head().to(role), web::put().to(set_role), web::delete().to(delete_role)];
    config
        .service(at("/roles", "GET", [get_or_head().to(roles)]))
        .service(at("/roles/{role}", "GET, PUT, DELETE", role))
        .service(at("/audit", "GET", [get_or_head().to(audit)]))
        .service(at("/audit/verify", "GET", [get_or_head().to(verify)]));
}

/// Lists all roles.
#[utoipa::path(
    get, path = "/admin/roles", tag = "admin", security(("bearer" = []), ("key" = [])),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn roles(rest: RestRequest) -> RestResult {
    rest.forward(api::ROLES_LIST.without_params()).await
}

/// Returns a role.
#[utoipa::path(
    get, path = "/admin/roles/{role}", tag = "admin", security(("bearer" = []), ("key" = [])),
    params(("role" = String, Path, description = "The name of the role")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn role(rest: RestRequest, name: Path<String>) -> RestResult {
    rest.forward(api::ROLES_GET.with(&OneRole { name: name.into_inner() })).await
}

/// The permissions of a role.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct RoleBody {
    /// Permissions such as "kv:get", "kv:*", "topic:publish:chat".
    permissions: Vec<String>,
    /// What the role is for.
    description: Option<String>,
}

/// Creates a role, or replaces its permissions. This affects its users at once.
#[utoipa::path(
    put, path = "/admin/roles/{role}", tag = "admin", request_body = RoleBody,
    params(("role" = String, Path, description = "The name of the role")), security(("bearer" = []), ("key" = [])),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn set_role(rest: RestRequest, name: Path<String>, payload: Payload) -> RestResult {
    rest.check(api::ROLES_SET.name)?;
    let RoleBody { permissions, description } = body::read(&rest.request, payload).await?;
    let description = description.unwrap_or_default();
    rest.forward(api::ROLES_SET.with(&RolesSetParams { name: name.into_inner(), permissions, description }))
        .await
}

/// Deletes a role, and removes it from all users.
#[utoipa::path(
    delete, path = "/admin/roles/{role}", tag = "admin", security(("bearer" = []), ("key" = [])),
    params(("role" = String, Path, description = "The name of the role")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn delete_role(rest: RestRequest, name: Path<String>) -> RestResult {
    rest.forward(api::ROLES_DELETE.with(&OneRole { name: name.into_inner() })).await
}

/// Lists records of the audit log, the newest first.
#[utoipa::path(
    get, path = "/admin/audit", tag = "admin", security(("bearer" = []), ("key" = [])),
    params(
        ("before" = Option<u64>, Query, description = "The cursor of an earlier response"),
        ("limit" = Option<u16>, Query, description = "Maximum number of records, up to 1000"),
        ("action" = Option<String>, Query, description = "The action, or a prefix of it"),
        ("user" = Option<String>, Query, description = "The name of the user who did it"),
        ("target" = Option<String>, Query, description = "The target of the action, or a prefix of it"),
        ("since" = Option<String>, Query, description = "Only from this time on (RFC 3339)"),
        ("until" = Option<String>, Query, description = "Only before this time"),
    ),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn audit(rest: RestRequest) -> RestResult {
    let params: AuditListParams = body::query(&rest.request)?;
    rest.forward(api::AUDIT_LIST.with(&params)).await
}

/// Verifies that the audit log has not been tampered with.
#[utoipa::path(
    get, path = "/admin/audit/verify", tag = "admin", security(("bearer" = []), ("key" = [])),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn verify(rest: RestRequest) -> RestResult {
    rest.forward(api::AUDIT_VERIFY.without_params()).await
}
