//! `helios proxy status`, `backends` and `routes`.

use std::process::ExitCode;

use clap::{Subcommand, ValueEnum};
use serde_json::{Map, Value as Json, json};

use super::super::server::ServerArgs;
use super::print;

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
    let call = |method: &str, payload: Json| server.call(method, &payload);
    match command.unwrap_or(BackendCommand::List { json: false }) {
        BackendCommand::List { json } => {
            let status = server.list("proxy:backends", "backends")?;
            if json { print(&status["backends"]) } else { show_backends(&status) }
        }
        BackendCommand::Set { id, address, weight, zone, health, http2 } => {
            let mut backend = existing(server, "proxy:getBackend", &id)?;
            let health = health.map(|path| {
                let mut health = backend.get("health").cloned().unwrap_or_else(|| json!({}));
                health["path"] = path.into();
                health
            });
            let changes = json!({
                "address": address, "weight": weight, "zone": zone, "health": health, "http2": http2,
            });
            change(&mut backend, &changes);
            print(&call("proxy:setBackend", json!({ "id": id, "backend": backend }))?)
        }
        BackendCommand::Drain { id, undo } => {
            print(&call("proxy:drainBackend", json!({ "id": id, "draining": !undo }))?)
        }
        BackendCommand::Delete { id } => print(&call("proxy:deleteBackend", json!({ "id": id }))?),
    }
}

pub(super) fn routes(command: Option<RouteCommand>, server: &ServerArgs) -> anyhow::Result<ExitCode> {
    let call = |method: &str, payload: Json| server.call(method, &payload);
    match command.unwrap_or(RouteCommand::List { json: false }) {
        RouteCommand::List { json } => {
            let listed = server.list("proxy:routes", "routes")?;
            let routes = listed["routes"].as_array().map_or(&[][..], Vec::as_slice);
            let by_id = routes.iter().map(|route| (text(&route["id"]), settings(route)));
            if json { print(&by_id.collect()) } else { show_routes(routes) }
        }
        RouteCommand::Set { id, to, host, path, algorithm } => {
            let mut route = existing(server, "proxy:getRoute", &id)?;
            let algorithm = algorithm.and_then(|it| Some(it.to_possible_value()?.get_name().to_owned()));
            let changes = json!({
                "backend_pool": to, "host_match": host, "path_match": path, "algorithm": algorithm,
            });
            change(&mut route, &changes);
            print(&call("proxy:setRoute", json!({ "id": id, "route": route }))?)
        }
        RouteCommand::Delete { id } => print(&call("proxy:deleteRoute", json!({ "id": id }))?),
    }
}

/// The settings that a record has now; none if it is new.
fn existing(server: &ServerArgs, method: &str, id: &str) -> anyhow::Result<Map<String, Json>> {
    Ok(server.find(method, &json!({ "id": id }))?.as_ref().map(settings).unwrap_or_default())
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

pub(super) fn show_status(status: &Json) -> anyhow::Result<ExitCode> {
    show_backends(status)?;
    for route in status["routes"].as_array().into_iter().flatten() {
        out!("route {}  ->  {}", text(&route["id"]), joined(&route["available"]));
    }
    Ok(ExitCode::SUCCESS)
}

fn show_backends(status: &Json) -> anyhow::Result<ExitCode> {
    out!(
        "{:16} {:24} {:9} {:>7} {:>9} {:>9}  last check",
        "backend",
        "address",
        "state",
        "running",
        "p50 ms",
        "p99 ms"
    );
    for backend in status["backends"].as_array().into_iter().flatten() {
        let millis = |name: &str| backend[name].as_f64().unwrap_or_default();
        out!(
            "{:16} {:24} {:9} {:>7} {:>9.2} {:>9.2}  {}",
            text(&backend["id"]),
            text(&backend["address"]),
            text(&backend["state"]),
            backend["active_connections"],
            millis("latency_p50_ms"),
            millis("latency_p99_ms"),
            match (&backend["last_checked"], &backend["last_failure"]) {
                (Json::Null, _) => "none yet",
                (_, Json::Null) => "passed",
                (_, failure) => text(failure),
            }
        );
    }
    Ok(ExitCode::SUCCESS)
}

fn show_routes(routes: &[Json]) -> anyhow::Result<ExitCode> {
    out!("{:16} {:24} {:24} {:16} backends", "route", "host", "path", "algorithm");
    for record in routes {
        let any = |name: &str| Some(text(&record[name])).filter(|value| !value.is_empty()).unwrap_or("any");
        out!(
            "{:16} {:24} {:24} {:16} {}",
            text(&record["id"]),
            any("host_match"),
            any("path_match"),
            text(&record["algorithm"]),
            joined(&record["backend_pool"])
        );
    }
    Ok(ExitCode::SUCCESS)
}

fn text(value: &Json) -> &str {
    value.as_str().unwrap_or_default()
}

fn joined(list: &Json) -> String {
    list.as_array().into_iter().flatten().map(text).collect::<Vec<_>>().join(", ")
}
