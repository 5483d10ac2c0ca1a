//! `helios proxy status`, `backends` and `routes`.

use std::collections::BTreeMap;
use std::process::ExitCode;

use clap::{Subcommand, ValueEnum};
use serde_json::{Map, Value as Json, json};

use super::super::call_errors::failure;
use super::super::server::ServerArgs;
use super::super::typed::{print_json, wire_name};
use crate::api::{self, OneProxyRecord, ProxyDrainBackendParams, RouteRecord, Signature};
use proxy::{BackendStatus, ProxyStatus};

#[derive(Subcommand, Debug)]
pub(super) enum BackendCommand {
    /// Lists all backends with their state.
    List {
        /// Prints the output as JSON.
        #[arg(long)]
        json: bool,
    },
    /// Creates a backend, or changes the given settings.
    Set {
        /// Its id.
        id: String,
        /// Host and port, such as 127.0.0.1:3000.
        address: Option<String>,
        /// Its share of requests relative to the others.
        #[arg(long)]
        weight: Option<u32>,
        /// Its zone.
        #[arg(long)]
        zone: Option<String>,
        /// The path of its health check; "" only opens a connection.
        #[arg(long, value_name = "PATH")]
        health: Option<String>,
        /// Sends requests by HTTP/2.
        #[arg(long)]
        http2: Option<bool>,
    },
    /// Lets a backend finish its requests and gives it no new ones.
    Drain {
        /// Its id.
        id: String,
        /// Gives it requests again.
        #[arg(long)]
        undo: bool,
    },
    /// Deletes a backend that no route uses.
    Delete {
        /// Its id.
        id: String,
    },
}

#[derive(Subcommand, Debug)]
pub(super) enum RouteCommand {
    /// Lists all routes in the order in which they are tried.
    List {
        /// Prints the output as JSON.
        #[arg(long)]
        json: bool,
    },
    /// Creates a route, or changes the given settings. `helios proxy apply` can set all others.
    Set {
        /// Its id.
        id: String,
        /// The ids of its backends, separated by commas.
        #[arg(long, value_name = "IDS", value_delimiter = ',')]
        to: Option<Vec<String>>,
        /// The host: example.com or *.example.com.
        #[arg(long)]
        host: Option<String>,
        /// The path: /about, or /api/* for everything below it.
        #[arg(long)]
        path: Option<String>,
        /// How a backend is chosen.
        #[arg(long)]
        algorithm: Option<AlgorithmName>,
    },
    /// Deletes a route.
    Delete {
        /// Its id.
        id: String,
    },
}

#[derive(Clone, Copy, ValueEnum, Debug)]
pub(super) enum AlgorithmName {
    RoundRobin,
    Weighted,
    LeastConn,
    PowerOfTwo,
    PeakEwma,
    ConsistentHash,
}

pub(super) fn backends(command: Option<BackendCommand>, server: &ServerArgs) -> anyhow::Result<ExitCode> {
    match command.unwrap_or(BackendCommand::List { json: false }) {
        BackendCommand::List { json } => {
            let status = server.list(api::PROXY_BACKENDS, |page| (&mut page.backends, page.total))?;
            if json {
                print_json(&status.backends)?
            } else {
                show_backends(&status.backends)?
            }
            Ok(ExitCode::SUCCESS)
        }
        BackendCommand::Set { id, address, weight, zone, health, http2 } => {
            update(server, (api::PROXY_GET_BACKEND, api::PROXY_SET_BACKEND), ("backend", &id), |backend| {
                change(
                    backend,
                    &json!({ "address": address, "weight": weight, "zone": zone, "http2": http2 }),
                );
                if let Some(path) = &health {
                    backend.entry("health").or_insert(Json::Null)["path"] = json!(path);
                }
            })
        }
        BackendCommand::Drain { id, undo } => {
            server.print(api::PROXY_DRAIN_BACKEND.with(&ProxyDrainBackendParams { id, draining: !undo }))
        }
        BackendCommand::Delete { id } => server.print(api::PROXY_DELETE_BACKEND.with(&OneProxyRecord { id })),
    }
}

pub(super) fn routes(command: Option<RouteCommand>, server: &ServerArgs) -> anyhow::Result<ExitCode> {
    match command.unwrap_or(RouteCommand::List { json: false }) {
        RouteCommand::List { json } => {
            let routes = server.list(api::PROXY_ROUTES, |page| (&mut page.routes, page.total))?.routes;
            let by_id: BTreeMap<_, _> = routes.iter().map(|record| (&record.id, &record.route)).collect();
            if json {
                print_json(&by_id)?
            } else {
                show_routes(&routes)?
            }
            Ok(ExitCode::SUCCESS)
        }
        RouteCommand::Set { id, to, host, path, algorithm } => {
            let algorithm = algorithm.and_then(|it| Some(it.to_possible_value()?.get_name().to_owned()));
            let changes = json!({
                "backend_pool": to, "host_match": host, "path_match": path, "algorithm": algorithm,
            });
            let methods = (api::PROXY_GET_ROUTE, api::PROXY_SET_ROUTE);
            update(server, methods, ("route", &id), |route| change(route, &changes))
        }
        RouteCommand::Delete { id } => server.print(api::PROXY_DELETE_ROUTE.with(&OneProxyRecord { id })),
    }
}

/// How often a change starts over because another one came in between.
const RETRIES: usize = 20;

/// Creates or changes a record by compare-and-swap, and prints it.
fn update<P, A>(
    server: &ServerArgs,
    (get, set): (Signature<OneProxyRecord, A>, Signature<P, A>),
    (what, id): (&str, &str),
    edit: impl Fn(&mut Map<String, Json>),
) -> anyhow::Result<ExitCode> {
    let mut retries = RETRIES;
    loop {
        let request = get.with(&OneProxyRecord { id: id.to_owned() });
        let read = server.find(request.untyped())?.as_ref().map(settings);
        let mut record = read.clone().unwrap_or_default();
        edit(&mut record);
        let params = json!({ "id": id, what: record, "create": read.is_none(), "expected": read });
        match server.print(set.with_json(params)) {
            Err(error) if retries > 0 && is_outdated(&error) => retries -= 1,
            done => return done,
        }
    }
}

fn is_outdated(error: &anyhow::Error) -> bool {
    failure(error).is_some_and(|failure| failure.details["reason"] == "precondition")
}

/// A record without its id.
fn settings(record: &Json) -> Map<String, Json> {
    let members = record.as_object().into_iter().flatten().filter(|(name, _)| *name != "id");
    members.map(|(name, value)| (name.clone(), value.clone())).collect()
}

/// Sets the members that are given.
fn change(record: &mut Map<String, Json>, changes: &Json) {
    let given = changes.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null());
    record.extend(given.map(|(name, value)| (name.clone(), value.clone())));
}

pub(super) fn show_status(status: &ProxyStatus) -> anyhow::Result<ExitCode> {
    show_backends(&status.backends)?;
    for route in &status.routes {
        out!("route {}  ->  {}", route.id, route.available.join(", "));
    }
    Ok(ExitCode::SUCCESS)
}

fn show_backends(backends: &[BackendStatus]) -> anyhow::Result<()> {
    out!(
        "{:16} {:24} {:9} {:>7} {:>9} {:>9}  last check",
        "backend",
        "address",
        "state",
        "running",
        "p50 ms",
        "p99 ms"
    );
    for backend in backends {
        out!(
            "{:16} {:24} {:9} {:>7} {:>9.2} {:>9.2}  {}",
            backend.id,
            backend.address,
            wire_name(backend.state),
            backend.active_connections,
            backend.latency_p50_ms,
            backend.latency_p99_ms,
            match (backend.last_checked, &backend.last_failure) {
                (None, _) => "none yet",
                (_, None) => "passed",
                (_, Some(failure)) => failure,
            }
        );
    }
    Ok(())
}

fn show_routes(routes: &[RouteRecord]) -> anyhow::Result<()> {
    out!("{:16} {:24} {:24} {:16} backends", "route", "host", "path", "algorithm");
    for RouteRecord { id, route } in routes {
        let [host, path] =
            [&route.host_match, &route.path_match].map(|it| if it.is_empty() { "any" } else { it });
        out!(
            "{id:16} {host:24} {path:24} {:16} {}",
            wire_name(route.algorithm),
            route.backend_pool.join(", ")
        );
    }
    Ok(())
}
