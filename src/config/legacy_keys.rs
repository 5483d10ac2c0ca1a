//! The option names of compatible, existing servers. A file with these names is read as it is:
//! values are converted where they mean something else here, and a line tells the name of ours.

use toml::{Table, Value};

/// What an old key is here: the options, with their values; or why there is none.
type Equivalent = Result<Vec<(&'static str, Value)>, &'static str>;

/// Old sections that do not exist here. Others have old and new keys.
const OLD_SECTIONS: [&str; 9] = [
    "atlas.raft",
    "gateway.rate_limit",
    "immutable",
    "observability",
    "performance",
    "proxy.circuit_breaker",
    "rate_limiting",
    "timeouts",
    "worker",
];

/// Switches of old files, and the options that mean nothing while they are off.
const SWITCHES: [(&str, &str, &[&str]); 3] = [
    ("gateway", "tls_enabled", &["tls_cert", "tls_key"]),
    ("observability", "metrics_enabled", &["metrics_port"]),
    ("observability", "tracing_enabled", &["tracing_endpoint"]),
];

/// Returns what an old key and its value are here, or `None` if it is no key of those servers.
fn equivalent(key: &str, value: Value) -> Option<Equivalent> {
    let is = |ours| Ok(vec![(ours, value.clone())]);
    let seconds = |ours| Ok(vec![(ours, in_seconds(&value))]);
    Some(match key {
        "atlas.aof_fsync" | "atlas.aof_sync_mode" => is("store.sync_mode"),
        "atlas.aof_fsync_interval" => seconds("store.sync_interval"),
        "atlas.data_dir" => is("store.data_dir"),
        "atlas.snapshot_interval_cmds" => is("store.snapshot_interval_cmds"),
        "atlas.snapshot_interval_time" => seconds("store.snapshot_interval_time"),
        "atlas.raft.enabled" => is("cluster.raft"),
        "atlas.raft.node_id" => is("cluster.node"),
        "atlas.raft.bind_addr" => is("cluster.listen"),
        "atlas.raft.heartbeat_timeout" => is("cluster.heartbeat"),
        "atlas.raft.election_timeout" => is("cluster.election_timeout"),
        "atlas.raft.peers" => Ok(vec![("cluster.peers", peers(value))]),
        "atlas.raft.tls.ca_file" => is("cluster.tls.ca"),
        "atlas.raft.tls.cert_file" => is("cluster.tls.cert"),
        "atlas.raft.tls.key_file" => is("cluster.tls.key"),
        "atlas.raft.tls.enabled" | "atlas.raft.tls.verify_peer" => {
            Err("nodes verify each other if cluster.tls has files")
        }
        "atlas.raft.data_dir" => Err("the cluster keeps its log in store.data_dir"),
        "atlas.raft.snapshot_threshold" => Err("see cluster.log_bytes_max"),
        "gateway.rate_limit.default_capacity" | "rate_limiting.burst_size" => {
            is("limits.policies.api.capacity")
        }
        "gateway.rate_limit.default_rate_num" => is("limits.policies.api.refill"),
        "gateway.rate_limit.default_rate_den" => seconds("limits.policies.api.per"),
        "rate_limiting.requests_per_second" => {
            Ok(vec![("limits.policies.api.refill", value), ("limits.policies.api.per", "1s".into())])
        }
        "rate_limiting.enabled" => is("limits.enabled"),
        "rate_limiting.cleanup_interval" => Err("buckets are removed when they are full"),
        "gateway.tls_cert" => is("gateway.tls.cert"),
        "gateway.tls_key" => is("gateway.tls.key"),
        "gateway.tls_enabled" => Err("TLS is on if gateway.tls.cert is set"),
        "gateway.jwt_secret" => Err("the server makes keys of its own; see tokens.key"),
        "gateway.jwt_expiry" => Err("see auth for how long a login lasts"),
        "graphql.introspection_enabled" => is("graphql.introspection"),
        "graphql.max_query_depth" => is("graphql.depth_max"),
        "graphql.max_complexity" => is("graphql.complexity_max"),
        "graphql.allowed_origins" => Err("see gateway.cors_origin"),
        "graphql.endpoint" | "graphql.schema_docs" => Err("GraphQL is at /graphql"),
        "graphql.federation" => Err("the schema is no part of a supergraph"),
        key if key.starts_with("graphql.playground_") => Err("the console has a view of all methods"),
        "immutable.node_id" => is("cluster.node"),
        "immutable.data_dir" => is("store.data_dir"),
        "immutable.listen_addr" => is("gateway.listen"),
        "immutable.raft_addr" => is("cluster.listen"),
        "immutable.raft_enabled" => is("cluster.raft"),
        "observability.log_level" if value.as_str() == Some("fatal") => {
            Ok(vec![("telemetry.log_level", "error".into())])
        }
        "observability.log_level" => is("telemetry.log_level"),
        "observability.metrics_enabled" => is("telemetry.metrics"),
        "observability.metrics_port" => Ok(vec![("telemetry.listen", port(value))]),
        "observability.tracing_endpoint" => Ok(vec![("telemetry.traces.endpoint", collector(value))]),
        "observability.tracing_enabled" => Err("spans are sent if telemetry.traces.endpoint is set"),
        "performance.max_connections" => is("connections.max"),
        "performance.snapshot_interval" => seconds("store.snapshot_interval_time"),
        "performance.aof_sync_mode" => is("store.sync_mode"),
        "performance.worker_pool_size" => Err("there is a thread for each processor; see gateway.workers"),
        "performance.queue_size" => Err("queues are limited in bytes; see connections"),
        "timeouts.write" | "timeouts.write_timeout" => is("gateway.write_timeout"),
        "timeouts.shutdown" | "timeouts.shutdown_timeout" => is("gateway.drain_timeout"),
        "timeouts.read" | "timeouts.read_timeout" | "timeouts.idle" | "timeouts.idle_timeout" => {
            Err("the server ends connections that stall by itself")
        }
        "plugins.default_timeout" | "plugins.default_fail_open" | "plugins.event_buffer" => {
            Err("each plugin has its own: see helios plugins")
        }
        "plugins.enabled" | "plugins.plugins" => {
            Err("plugins are enabled while the server runs: helios plugins enable")
        }
        "proxy.health_check_interval" => is("proxy.health_interval"),
        "proxy.cooldown_sec" | "proxy.circuit_breaker.cooldown_sec" => seconds("proxy.failures.cooldown"),
        "proxy.failure_threshold" | "proxy.circuit_breaker.failure_threshold" => {
            is("proxy.failures.failures")
        }
        "sharding" => Err("universes and keys are not spread over nodes"),
        "telemetry.metrics_listen" => is("telemetry.listen"),
        "worker.max_attempts" => is("jobs.max_attempts"),
        "worker.visibility_timeout" => seconds("jobs.visibility_timeout"),
        "worker.poll_interval" => Err("jobs are pushed to workers; see helios worker --poll-interval"),
        _ => return None,
    })
}

/// A number of seconds as a duration.
fn in_seconds(value: &Value) -> Value {
    match value {
        Value::Integer(seconds) => format!("{seconds}s").into(),
        other => other.clone(),
    }
}

/// A port alone as the end of an address.
fn port(value: Value) -> Value {
    value.as_integer().map_or(value, |port| format!(":{port}").into())
}

/// Jaeger's own endpoint as the one where it takes the spans of OpenTelemetry.
fn collector(value: Value) -> Value {
    let jaeger = value.as_str().and_then(|url| url.strip_suffix("/api/traces"));
    let ours = jaeger.map(|url| format!("{}:4318", url.strip_suffix(":14268").unwrap_or(url)));
    ours.map_or_else(|| value.clone(), Value::String)
}

/// `{id, address}` as "id:address".
fn peers(value: Value) -> Value {
    let text =
        |peer: &Value| Some(format!("{}:{}", peer.get("id")?.as_str()?, peer.get("address")?.as_str()?));
    let all =
        value.as_array().and_then(|peers| peers.iter().map(|peer| text(peer).map(Value::String)).collect());
    all.map_or(value, Value::Array)
}

/// The name of ours for an old key, for an error message.
pub(super) fn equivalent_of(key: &str) -> Option<String> {
    Some(match equivalent(key, Value::Integer(0))? {
        Ok(options) => options.iter().map(|(ours, _)| *ours).collect::<Vec<_>>().join(" and "),
        Err(reason) => format!("none: {reason}"),
    })
}

/// A configuration file with the names of ours, and a line for each that was another.
///
/// # Errors
/// If it is no TOML.
pub fn migrated(text: &str) -> Result<(String, Vec<String>), String> {
    let mut table: Table = text.parse().map_err(|error: toml::de::Error| error.message().to_owned())?;
    let notes = replace(&mut table);
    Ok((toml::to_string(&table).map_err(|error| error.to_string())?, notes))
}

/// Replaces the old keys of a file by ours. A key of ours that is there too has priority. Returns a
/// line for each.
pub(super) fn replace(file: &mut Table) -> Vec<String> {
    for (section, switch, options) in SWITCHES {
        if let Some(Value::Table(section)) = file.get_mut(section)
            && section.get(switch) == Some(&Value::Boolean(false))
        {
            section.retain(|key, _| !options.contains(&key));
        }
    }
    let mut found = Vec::new();
    take("", file, &mut found);
    let mut lines = Vec::new();
    for (key, equivalent) in found {
        match equivalent {
            Ok(options) => {
                let names: Vec<_> = options.iter().map(|(ours, _)| *ours).collect();
                lines.push(format!("{key} is read as {}", names.join(" and ")));
                options.into_iter().for_each(|(ours, value)| put(file, ours, value));
            }
            Err(reason) => lines.push(format!("{key} has no effect: {reason}")),
        }
    }
    lines
}

/// Whether an old file says that the server has TLS. It must not start without, wherever the
/// certificate comes from.
pub(super) fn wants_tls(file: &Table) -> bool {
    file.get("gateway").and_then(|gateway| gateway.get("tls_enabled")) == Some(&Value::Boolean(true))
}

/// Takes the old keys out of a table, and old sections that are empty then.
fn take(before: &str, table: &mut Table, found: &mut Vec<(String, Equivalent)>) {
    table.retain(|name, value| {
        let key = format!("{before}{name}");
        if let Some(equivalent) = equivalent(&key, value.clone()) {
            found.push((key, equivalent));
            return false;
        }
        let Value::Table(inner) = value else { return true };
        take(&format!("{key}."), inner, found);
        let is_old = OLD_SECTIONS.iter().any(|old| key == *old || key.starts_with(&format!("{old}.")));
        !(is_old && inner.is_empty())
    });
}

fn put(file: &mut Table, key: &str, value: Value) {
    let (sections, name) = key.rsplit_once('.').unwrap_or(("", key));
    let section = sections.split('.').try_fold(file, |table, part| {
        table.entry(part).or_insert_with(|| Value::Table(Table::new())).as_table_mut()
    });
    // Otherwise the file has another value in its place, which is reported.
    if let Some(section) = section {
        section.entry(name).or_insert(value);
    }
}
