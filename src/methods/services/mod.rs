//! Services: clients that provide methods for everybody (`services:*`). The server passes each call
//! to a provider with a free slot, and its answer, progress and notifications back to the caller.

mod call;
mod catalog;
mod directory;
mod service;
mod waiting;

use std::future::ready;

use futures_util::{FutureExt, TryFutureExt};

use self::catalog::ServiceCatalog;
use self::directory::ServiceDirectory;
use super::namespace::Register;
use super::options::ServiceOptions;
use crate::api::{
    self, EmptyParams, MethodsProvided, MethodsWithdrawn, Services, ServicesProvideParams,
    ServicesWithdrawParams,
};
use protocol::{ErrorCode, MethodName};
use session::SessionOptions;
use session::dispatch::{Context, MethodError, MethodOptions, RegistryBuilder};
use store::Store;

/// The permission to provide methods of a namespace, which follows it.
const PERMISSION: &str = "service:provide";

/// The longest time limit for an answer, in milliseconds: an hour.
const TIMEOUT_MAX_MS: u64 = 3_600_000;

/// Namespaces of the server, whether they are enabled or not. Who provides a method there could
/// decide about others: access rules of topics may name `hooks:subscribe`.
const BUILT_IN: [&str; 25] = [
    "admin",
    "audit",
    "auth",
    "backups",
    "cluster",
    "config",
    "demo",
    "hooks",
    "jobs",
    "kv",
    "limits",
    "logs",
    "metrics",
    "plugins",
    "proxy",
    "research",
    "roles",
    "services",
    "sessions",
    "starling",
    "token",
    "topic",
    "universe",
    "universes",
    "users",
];

pub(super) fn add(
    to: &mut RegistryBuilder,
    options: &ServiceOptions,
    (store, sessions): (&Store, &SessionOptions),
) {
    let everyone = options.everyone;
    let catalog = ServiceCatalog::new(sessions.durable.then_some(store));
    let directory = ServiceDirectory::new(to.dynamic(), catalog.clone(), everyone);
    directory.restore(sessions.disconnection_ttl.get());
    let about = |text: &str| MethodOptions::described(text).idempotent();
    let text = "Provides methods for all clients: calls are passed to this session. Needs the permission service:provide:NAMESPACE.";
    let (mine, stored) = (directory.clone(), catalog.clone());
    let options = about(text).with_session().with_schema_of::<ServicesProvideParams>();
    to.handle(api::SERVICES_PROVIDE, options, move |ctx: Context, params: ServicesProvideParams| {
        let provided = provide(&mine, &ctx, everyone, params);
        let saved = stored.saved();
        ready(provided).and_then(|provided| saved.map(|()| Ok(provided)))
    });
    let text = "Withdraws methods that this session provides. Running calls are finished.";
    let mine = directory.clone();
    let options = about(text).with_session().with_schema_of::<ServicesWithdrawParams>();
    to.handle(api::SERVICES_WITHDRAW, options, move |ctx: Context, params: ServicesWithdrawParams| {
        let withdrawn =
            params.methods.iter().filter(|name| mine.withdraw(name, ctx.starling())).count() as u64;
        catalog.saved().map(move |()| Ok::<_, MethodError>(MethodsWithdrawn { withdrawn }))
    });
    let options = MethodOptions {
        permission: Some("admin:services".into()),
        ..about("Lists the methods that clients provide, with their providers and running calls.")
    };
    to.handle(api::SERVICES_LIST, options.read_only(), move |_: Context, _: Option<EmptyParams>| {
        let services = directory.list();
        async move { Ok::<_, MethodError>(Services { services }) }
    });
}

/// The permission to provide a method.
fn permission_for(method: &str) -> String {
    format!("{PERMISSION}:{}", method.split(':').next().unwrap_or_default())
}

fn provide(
    directory: &ServiceDirectory,
    ctx: &Context,
    everyone: bool,
    params: ServicesProvideParams,
) -> Result<MethodsProvided, MethodError> {
    let ServicesProvideParams { methods, concurrency } = params;
    if !(1..=1_000).contains(&concurrency) {
        return Err(MethodError::invalid(["/concurrency: must be from 1 to 1000"]));
    }
    for (index, method) in methods.iter().enumerate() {
        let name = MethodName::new(&method.name);
        let name = name.map_err(|error| MethodError::invalid([format!("/methods/{index}/name: {error}")]))?;
        let namespace = name.as_str().split(':').next().unwrap_or_default();
        if BUILT_IN.contains(&namespace) {
            let text = format!("/methods/{index}/name: the namespace {namespace} belongs to the server");
            return Err(MethodError::invalid([text]));
        }
        if method.timeout_ms.is_some_and(|limit| !(1..=TIMEOUT_MAX_MS).contains(&limit)) {
            let text = format!("/methods/{index}/timeoutMs: must be from 1 to {TIMEOUT_MAX_MS}");
            return Err(MethodError::invalid([text]));
        }
        let permission = permission_for(name.as_str());
        if !everyone && !ctx.principal().has_permission(&permission) {
            return Err(MethodError::permission(&permission));
        }
    }
    let provided = directory.provide(&methods, ctx.starling(), concurrency);
    provided.map_err(|error| MethodError::of(ErrorCode::Conflict, error.to_string()))?;
    Ok(MethodsProvided { provided: methods.len() as u64 })
}
