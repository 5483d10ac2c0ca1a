//! `proxy:*`: backends and routes of the reverse proxy. Records have the same form in requests,
//! in the store and in files, so their members are in snake case.

mod backends;
mod probe;
mod records;
mod routes;

use std::sync::Arc;

use ::proxy::{InvalidConfig, ProxyConfig, ProxyStatus};
use accounts::{Accounts, AuditEntry};
use serde_json::{Value as Json, json};
use tokio::sync::Mutex;

pub use self::records::ProxyRecords;
use super::accounts::audit;
use super::namespace::MethodNamespace;
use crate::api::{self, EmptyParams, ProxySetConfigParams};
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError, MethodOptions, RegistryBuilder};

const PERMISSION: &str = "admin:proxy";

/// The state that the methods share.
#[derive(Clone, Debug)]
struct ProxyDeps {
    records: ProxyRecords,
    accounts: Option<Accounts>,
    /// Held during a change, so that the audit log has none that loses against another.
    changing: Arc<Mutex<()>>,
}

pub(super) fn add(to: &mut RegistryBuilder, records: &ProxyRecords, accounts: Option<&Accounts>) {
    let deps = ProxyDeps { records: records.clone(), accounts: accounts.cloned(), changing: Arc::default() };
    let mut space = MethodNamespace { to, deps: &deps, everyone: false };
    let about = |text: &str| MethodOptions::described(text).idempotent();
    let text = "Returns the state of all backends and routes of the reverse proxy.";
    space.method(api::PROXY_STATUS, PERMISSION, about(text).read_only(), status);
    let text = "Returns the configuration of the reverse proxy: its backends and routes.";
    space.method(api::PROXY_CONFIG, PERMISSION, about(text).read_only(), config);
    let text = "Replaces all backends and routes of the reverse proxy at once.";
    space.method(api::PROXY_SET_CONFIG, PERMISSION, about(text), set_config);
    let text = "Sends a request through the reverse proxy, and returns which route has taken it and what the answer was.";
    space.method(api::PROXY_TRY, PERMISSION, MethodOptions::described(text), probe::probe);
    backends::add(&mut space);
    routes::add(&mut space);
}

async fn status(_: Context, deps: ProxyDeps, _: Option<EmptyParams>) -> Result<ProxyStatus, MethodError> {
    Ok(deps.records.proxy().status())
}

async fn config(_: Context, deps: ProxyDeps, _: Option<EmptyParams>) -> Result<ProxyConfig, MethodError> {
    Ok(deps.records.proxy().config())
}

async fn set_config(
    ctx: Context,
    deps: ProxyDeps,
    params: ProxySetConfigParams,
) -> Result<ProxyConfig, MethodError> {
    let entry = AuditEntry::done("proxy.config", "proxy");
    let config = params.config;
    let after = json!(config);
    deps.change(&ctx, entry, (|_| Json::Null, after), move |now| {
        *now = config.clone();
        Ok(())
    })
    .await?;
    Ok(deps.records.proxy().config())
}

impl ProxyDeps {
    /// Changes the configuration: checks the result, records it in the audit log, stores it and
    /// applies it. `about` returns the record that changes, for the audit log, and its new value.
    async fn change(
        &self,
        ctx: &Context,
        entry: AuditEntry,
        (about, after): (impl Fn(&ProxyConfig) -> Json, Json),
        edit: impl Fn(&mut ProxyConfig) -> Result<(), MethodError> + Send + 'static,
    ) -> Result<(), MethodError> {
        let _changing = self.changing.lock().await;
        let mut planned = self.records.stored()?;
        let before = about(&planned);
        edit(&mut planned)?;
        self.records.proxy().check(&planned).map_err(|error| invalid(&error))?;
        // Recorded first, so that nothing happens without an entry in the audit log.
        let of = |value: Json| Some(value).filter(|value| !value.is_null());
        audit(self.accounts.as_ref(), ctx, entry.with_change(of(before), of(after))).await?;
        self.records.change(edit).await
    }
}

/// Checks the conditions `create` and `expected` against the record that a change replaces.
fn check_replaced<T: PartialEq>(
    (what, id): (&str, &str),
    replaced: Option<&T>,
    create: bool,
    expected: Option<&T>,
) -> Result<(), MethodError> {
    let text = if create && replaced.is_some() {
        format!("The {what} \"{id}\" exists already")
    } else if expected.is_some() && expected != replaced {
        format!("The {what} \"{id}\" has changed since it was read")
    } else {
        return Ok(());
    };
    Err(MethodError::of(ErrorCode::Conflict, text).with_details(&json!({ "reason": "precondition" })))
}

fn not_found(what: &str, id: &str) -> MethodError {
    let error = MethodError::of(ErrorCode::NotFound, format!("There is no {what} \"{id}\""));
    error.with_details(&json!({ "what": what }))
}

/// Names each problem with its place.
fn invalid(error: &InvalidConfig) -> MethodError {
    MethodError::invalid(&error.0)
}
