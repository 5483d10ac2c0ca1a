//! The backends of the reverse proxy.

use ::proxy::Backend;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::{OneRecord, PERMISSION, ProxyDeps, not_found};
use crate::api::Deleted;
use crate::api::proxy::{BackendDraining, BackendPage, BackendRecord};
use crate::methods::namespace::MethodNamespace;
use crate::methods::page::{PageFilter, PageParams};
use accounts::AuditEntry;
use session::dispatch::{Context, MethodError, MethodOptions};

pub(super) fn add(to: &mut MethodNamespace<'_, ProxyDeps>) {
    let about = |text: &str| MethodOptions::described(text).idempotent();
    let text = "Lists the backends of the reverse proxy with their state, in pages.";
    to.method("proxy:backends", PERMISSION, about(text).read_only(), list);
    let text = "Returns the settings of a backend of the reverse proxy.";
    to.method("proxy:getBackend", PERMISSION, about(text).read_only(), get);
    let text = "Creates a backend of the reverse proxy, or replaces it.";
    to.method("proxy:setBackend", PERMISSION, about(text), set);
    let text = "Deletes a backend of the reverse proxy that no route uses.";
    to.method("proxy:deleteBackend", PERMISSION, MethodOptions::described(text), delete);
    let text = "Drains a backend of the reverse proxy: it finishes its requests and gets no new ones.";
    to.method("proxy:drainBackend", PERMISSION, about(text), drain);
}

async fn list(_: Context, deps: ProxyDeps, params: Option<PageParams>) -> Result<BackendPage, MethodError> {
    let mut page = PageFilter::new(params);
    let backends = deps.records.proxy().backends(|id| page.takes(id));
    Ok(BackendPage { backends, total: page.total })
}

async fn get(_: Context, deps: ProxyDeps, OneRecord { id }: OneRecord) -> Result<BackendRecord, MethodError> {
    let backend = deps.records.proxy().backend(&id).ok_or_else(|| not_found("backend", &id))?;
    Ok(BackendRecord { id, backend })
}

/// Parameters of `proxy:setBackend`.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct SetBackend {
    /// Its id: letters, digits, "-", "_" and ".".
    id: String,
    /// The backend.
    backend: Backend,
}

async fn set(ctx: Context, deps: ProxyDeps, params: SetBackend) -> Result<BackendRecord, MethodError> {
    let SetBackend { id, backend } = params;
    let (after, name) = (json!(backend), id.clone());
    let entry = AuditEntry::done("proxy.backend.set", format!("backend:{id}"));
    let about = move |config: &::proxy::ProxyConfig| json!(config.backends.get(&name));
    let answer = BackendRecord { id: id.clone(), backend: backend.clone() };
    deps.change(&ctx, entry, (about, after), move |config| {
        config.backends.insert(id.clone(), backend.clone());
    })
    .await?;
    Ok(answer)
}

async fn delete(ctx: Context, deps: ProxyDeps, params: OneRecord) -> Result<Deleted, MethodError> {
    let id = existing(&deps, params.id)?;
    let name = id.clone();
    let entry = AuditEntry::done("proxy.backend.delete", format!("backend:{id}"));
    let about = move |config: &::proxy::ProxyConfig| json!(config.backends.get(&name));
    deps.change(&ctx, entry, (about, Json::Null), move |config| {
        config.backends.remove(&id);
    })
    .await?;
    Ok(Deleted { deleted: true })
}

/// Parameters of `proxy:drainBackend`.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct DrainBackend {
    /// The id of the backend.
    id: String,
    /// Whether it is drained; false gives it requests again.
    #[serde(default = "yes")]
    draining: bool,
}

const fn yes() -> bool {
    true
}

async fn drain(ctx: Context, deps: ProxyDeps, params: DrainBackend) -> Result<BackendDraining, MethodError> {
    let (id, draining) = (existing(&deps, params.id)?, params.draining);
    let answer = BackendDraining { id: id.clone(), draining };
    let entry = AuditEntry::done("proxy.backend.drain", format!("backend:{id}"));
    deps.change(&ctx, entry, (|_: &_| Json::Null, json!({ "draining": draining })), move |config| {
        if let Some(backend) = config.backends.get_mut(&id) {
            backend.draining = draining;
        }
    })
    .await?;
    Ok(answer)
}

/// Checks that there is such a backend.
fn existing(deps: &ProxyDeps, id: String) -> Result<String, MethodError> {
    match deps.records.stored()?.backends.contains_key(&id) {
        true => Ok(id),
        false => Err(not_found("backend", &id)),
    }
}
