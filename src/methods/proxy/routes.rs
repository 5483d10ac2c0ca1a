//! The routes of the reverse proxy.

use ::proxy::Route;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::{OneRecord, PERMISSION, ProxyDeps, not_found};
use crate::api::Deleted;
use crate::api::proxy::{RoutePage, RouteRecord};
use crate::methods::namespace::MethodNamespace;
use crate::methods::page::{PageFilter, PageParams};
use accounts::AuditEntry;
use session::dispatch::{Context, MethodError, MethodOptions};

pub(super) fn add(to: &mut MethodNamespace<'_, ProxyDeps>) {
    let text = "Lists the routes of the reverse proxy in the order in which they are tried, in pages.";
    to.method("proxy:routes", PERMISSION, MethodOptions::described(text).read_only(), list);
    let text = "Returns a route of the reverse proxy.";
    to.method("proxy:getRoute", PERMISSION, MethodOptions::described(text).read_only(), get);
    let text = "Creates a route of the reverse proxy, or replaces it.";
    to.method("proxy:setRoute", PERMISSION, MethodOptions::described(text).idempotent(), set);
    let text = "Deletes a route of the reverse proxy.";
    to.method("proxy:deleteRoute", PERMISSION, MethodOptions::described(text), delete);
}

async fn list(_: Context, deps: ProxyDeps, params: Option<PageParams>) -> Result<RoutePage, MethodError> {
    let mut page = PageFilter::new(params);
    let routes = deps.records.proxy().routes(|id| page.takes(id));
    let routes = routes.into_iter().map(|(id, route)| RouteRecord { id, route }).collect();
    Ok(RoutePage { routes, total: page.total })
}

async fn get(_: Context, deps: ProxyDeps, OneRecord { id }: OneRecord) -> Result<RouteRecord, MethodError> {
    let route = deps.records.proxy().route(&id).ok_or_else(|| not_found("route", &id))?;
    Ok(RouteRecord { id, route })
}

/// Parameters of `proxy:setRoute`.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct SetRoute {
    /// Its id: letters, digits, "-", "_" and ".".
    id: String,
    /// The route.
    route: Route,
}

async fn set(ctx: Context, deps: ProxyDeps, params: SetRoute) -> Result<RouteRecord, MethodError> {
    let SetRoute { id, route } = params;
    let (after, name) = (json!(route), id.clone());
    let entry = AuditEntry::done("proxy.route.set", format!("route:{id}"));
    let about = move |config: &::proxy::ProxyConfig| json!(config.routes.get(&name));
    let answer = RouteRecord { id: id.clone(), route: route.clone() };
    deps.change(&ctx, entry, (about, after), move |config| {
        config.routes.insert(id.clone(), route.clone());
    })
    .await?;
    Ok(answer)
}

async fn delete(ctx: Context, deps: ProxyDeps, params: OneRecord) -> Result<Deleted, MethodError> {
    let (id, name) = (params.id.clone(), params.id);
    if !deps.records.stored()?.routes.contains_key(&id) {
        return Err(not_found("route", &id));
    }
    let entry = AuditEntry::done("proxy.route.delete", format!("route:{id}"));
    let about = move |config: &::proxy::ProxyConfig| json!(config.routes.get(&name));
    deps.change(&ctx, entry, (about, Json::Null), move |config| {
        config.routes.remove(&id);
    })
    .await?;
    Ok(Deleted { deleted: true })
}
