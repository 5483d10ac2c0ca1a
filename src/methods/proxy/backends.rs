//! The backends of the reverse proxy.

use serde_json::{Value as Json, json};

use super::{PERMISSION, ProxyDeps, check_replaced, not_found};
use crate::api::{
    self, BackendDraining, BackendPage, BackendRecord, Deleted, OneProxyRecord, PageParams,
    ProxyDrainBackendParams, ProxySetBackendParams,
};
use crate::methods::namespace::MethodNamespace;
use crate::methods::page::PageFilter;
use accounts::AuditEntry;
use session::dispatch::{Context, MethodError, MethodOptions};

pub(super) fn add(to: &mut MethodNamespace<'_, ProxyDeps>) {
    let about = |text: &str| MethodOptions::described(text).idempotent();
    let text = "Lists the backends of the reverse proxy with their state, in pages.";
    to.method(api::PROXY_BACKENDS, PERMISSION, about(text).read_only(), list);
    let text = "Returns the settings of a backend of the reverse proxy.";
    to.method(api::PROXY_GET_BACKEND, PERMISSION, about(text).read_only(), get);
    let text = "Creates a backend of the reverse proxy, or replaces it.";
    to.method(api::PROXY_SET_BACKEND, PERMISSION, MethodOptions::described(text), set);
    let text = "Deletes a backend of the reverse proxy that no route uses.";
    to.method(api::PROXY_DELETE_BACKEND, PERMISSION, MethodOptions::described(text), delete);
    let text = "Drains a backend of the reverse proxy: it finishes its requests and gets no new ones.";
    to.method(api::PROXY_DRAIN_BACKEND, PERMISSION, about(text), drain);
}

async fn list(_: Context, deps: ProxyDeps, params: Option<PageParams>) -> Result<BackendPage, MethodError> {
    let mut page = PageFilter::new(params);
    let backends = deps.records.proxy().backends(|id| page.takes(id));
    Ok(BackendPage { backends, total: page.total })
}

async fn get(
    _: Context,
    deps: ProxyDeps,
    OneProxyRecord { id }: OneProxyRecord,
) -> Result<BackendRecord, MethodError> {
    let backend = deps.records.backend(&id).ok_or_else(|| not_found("backend", &id))?;
    Ok(BackendRecord { id, backend })
}

async fn set(
    ctx: Context,
    deps: ProxyDeps,
    params: ProxySetBackendParams,
) -> Result<BackendRecord, MethodError> {
    let ProxySetBackendParams { id, backend, create, expected } = params;
    let (after, name) = (json!(backend), id.clone());
    let entry = AuditEntry::done("proxy.backend.set", format!("backend:{id}"));
    let about = move |config: &::proxy::ProxyConfig| json!(config.backends.get(&name));
    let answer = BackendRecord { id: id.clone(), backend: backend.clone() };
    deps.change(&ctx, entry, (about, after), move |config| {
        let replaced = config.backends.insert(id.clone(), backend.clone());
        check_replaced(("backend", &id), replaced.as_ref(), create, expected.as_ref())
    })
    .await?;
    Ok(answer)
}

async fn delete(ctx: Context, deps: ProxyDeps, params: OneProxyRecord) -> Result<Deleted, MethodError> {
    let (id, name) = (params.id.clone(), params.id);
    let entry = AuditEntry::done("proxy.backend.delete", format!("backend:{id}"));
    let about = move |config: &::proxy::ProxyConfig| json!(config.backends.get(&name));
    deps.change(&ctx, entry, (about, Json::Null), move |config| {
        config.backends.remove(&id).map(drop).ok_or_else(|| not_found("backend", &id))
    })
    .await?;
    Ok(Deleted { deleted: true })
}

async fn drain(
    ctx: Context,
    deps: ProxyDeps,
    params: ProxyDrainBackendParams,
) -> Result<BackendDraining, MethodError> {
    let ProxyDrainBackendParams { id, draining } = params;
    let answer = BackendDraining { id: id.clone(), draining };
    let entry = AuditEntry::done("proxy.backend.drain", format!("backend:{id}"));
    deps.change(&ctx, entry, (|_: &_| Json::Null, json!({ "draining": draining })), move |config| {
        config.backends.get_mut(&id).ok_or_else(|| not_found("backend", &id))?.draining = draining;
        Ok(())
    })
    .await?;
    Ok(answer)
}
