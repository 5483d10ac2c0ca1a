//! The routes of the reverse proxy.

use serde_json::{Value as Json, json};

use super::{PERMISSION, ProxyDeps, check_replaced, not_found};
use crate::api::{self, Deleted, OneProxyRecord, PageParams, ProxySetRouteParams, RoutePage, RouteRecord};
use crate::methods::namespace::MethodNamespace;
use crate::methods::page::PageFilter;
use accounts::AuditEntry;
use session::dispatch::{Context, MethodError, MethodOptions};

pub(super) fn add(to: &mut MethodNamespace<'_, ProxyDeps>) {
    let text = "Lists the routes of the reverse proxy in the order in which they are tried, in pages.";
    to.method(api::PROXY_ROUTES, PERMISSION, MethodOptions::described(text).read_only(), list);
    let text = "Returns a route of the reverse proxy.";
    to.method(api::PROXY_GET_ROUTE, PERMISSION, MethodOptions::described(text).read_only(), get);
    let text = "Creates a route of the reverse proxy, or replaces it.";
    to.method(api::PROXY_SET_ROUTE, PERMISSION, MethodOptions::described(text), set);
    let text = "Deletes a route of the reverse proxy.";
    to.method(api::PROXY_DELETE_ROUTE, PERMISSION, MethodOptions::described(text), delete);
}

async fn list(_: Context, deps: ProxyDeps, params: Option<PageParams>) -> Result<RoutePage, MethodError> {
    let mut page = PageFilter::new(params);
    let routes = deps.records.proxy().routes(|id| page.takes(id));
    let routes = routes.into_iter().map(|(id, route)| RouteRecord { id, route }).collect();
    Ok(RoutePage { routes, total: page.total })
}

async fn get(
    _: Context,
    deps: ProxyDeps,
    OneProxyRecord { id }: OneProxyRecord,
) -> Result<RouteRecord, MethodError> {
    let route = deps.records.route(&id).ok_or_else(|| not_found("route", &id))?;
    Ok(RouteRecord { id, route })
}

async fn set(ctx: Context, deps: ProxyDeps, params: ProxySetRouteParams) -> Result<RouteRecord, MethodError> {
    let ProxySetRouteParams { id, route, create, expected } = params;
    if expected.is_some() {
        deps.records.check_editable(&id)?;
    }
    let (after, name) = (json!(route), id.clone());
    let entry = AuditEntry::done("proxy.route.set", format!("route:{id}"));
    let about = move |config: &::proxy::ProxyConfig| json!(config.routes.get(&name));
    let answer = RouteRecord { id: id.clone(), route: route.clone() };
    deps.change(&ctx, entry, (about, after), move |config| {
        let replaced = config.routes.insert(id.clone(), route.clone());
        check_replaced(("route", &id), replaced.as_ref(), create, expected.as_ref())
    })
    .await?;
    Ok(answer)
}

async fn delete(ctx: Context, deps: ProxyDeps, params: OneProxyRecord) -> Result<Deleted, MethodError> {
    let (id, name) = (params.id.clone(), params.id);
    let entry = AuditEntry::done("proxy.route.delete", format!("route:{id}"));
    let about = move |config: &::proxy::ProxyConfig| json!(config.routes.get(&name));
    deps.change(&ctx, entry, (about, Json::Null), move |config| {
        config.routes.remove(&id).map(drop).ok_or_else(|| not_found("route", &id))
    })
    .await?;
    Ok(Deleted { deleted: true })
}
