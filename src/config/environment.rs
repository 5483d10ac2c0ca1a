//! Configuration values from environment variables.

use std::ffi::OsString;

use toml::{Table, Value};

use super::Config;
use super::load::Assignment;

const PREFIX: &str = "HELIOS__";

const LOG_FORMAT: &str = "HELIOS__TELEMETRY__LOG_FORMAT";

/// The environment variables of the process whose names are valid UTF-8. Others cannot be ours.
pub fn variables() -> Vec<(String, String)> {
    let text = |(name, value): (OsString, OsString)| {
        let name = name.into_string().ok()?;
        // An invalid value is converted lossily, so that the error message can quote it.
        Some((name, value.to_string_lossy().into_owned()))
    };
    let mut variables: Vec<_> = std::env::vars_os().filter_map(text).collect();
    if ["/.dockerenv", "/run/.containerenv"].iter().any(|path| std::path::Path::new(path).exists()) {
        variables.push((CONTAINERS[0].to_owned(), "yes".to_owned()));
    }
    variables
}

/// Variables that only containers and the platforms that run them have.
const CONTAINERS: [&str; 4] = ["container", "KUBERNETES_SERVICE_HOST", "K_SERVICE", "DYNO"];

/// The value of `gateway.listen` for `PORT`. In a container nobody else can reach the loopback
/// interface, so a port alone means all interfaces there, unless an address was chosen.
fn listen_at(port: &str, variables: &[(String, String)], tree: &Table) -> String {
    let is_set = |wanted: &str| variables.iter().any(|(name, _)| name == wanted);
    let default = Config::default().gateway.listen.to_string();
    let is_chosen = at(tree, &["gateway", "listen"]).and_then(Value::as_str) != Some(&default)
        || is_set("HELIOS__GATEWAY__LISTEN");
    let is_open = !is_chosen && CONTAINERS.iter().any(|name| is_set(name));
    format!("{}:{port}", if is_open { "0.0.0.0" } else { "" })
}

/// Reads `HELIOS__SECTION__KEY`, the variables of existing servers (`PORT`, `CORS_ORIGIN`,
/// `HELIOS_ADMIN_USER`, `HELIOS_ADMIN_PASSWORD`, `HELIOS_ADMIN_PASSWORD_FILE`, `HELIOS_DEBUG`,
/// `HELIOS_STORE_DIR`, `HELIOS_UNIVERSE_TTL`, `NODE_ENV`), and what others have agreed on: `OTEL_…`
/// for traces and `AWS_…` for buckets. Ignores all other variables.
pub(super) fn assignments<I>(variables: I, defaults: &Table) -> Vec<Assignment>
where
    I: IntoIterator<Item = (String, String)>,
{
    let mut found = Vec::new();
    let variables: Vec<(String, String)> = variables.into_iter().collect();
    for (name, text) in variables.clone() {
        let mut assign = |path: &[&str], value: Value| {
            let path = path.iter().map(|part| (*part).to_owned()).collect();
            found.push(Assignment { origin: format!("environment variable {name}"), path, value });
        };
        match name.as_str() {
            "PORT" => assign(&["gateway", "listen"], Value::String(listen_at(&text, &variables, defaults))),
            "OTEL_EXPORTER_OTLP_ENDPOINT" => {
                // The URL of the collector, to which the path is always added.
                let path = if text.starts_with("http") { "/v1/traces" } else { "" };
                let url = format!("{}{path}", text.trim_end_matches('/'));
                assign(&["telemetry", "traces", "endpoint"], Value::String(url));
            }
            "OTEL_SERVICE_NAME" => assign(&["telemetry", "traces", "service"], Value::String(text)),
            "AWS_ENDPOINT_URL" => assign(&["backup", "s3", "endpoint"], Value::String(text)),
            "AWS_REGION" => assign(&["backup", "s3", "region"], Value::String(text)),
            "AWS_ACCESS_KEY_ID" => assign(&["backup", "s3", "access_key"], Value::String(text)),
            "AWS_SECRET_ACCESS_KEY" => assign(&["backup", "s3", "secret_key"], Value::String(text)),
            "HELIOS_ADMIN_USER" => assign(&["auth", "admin_user"], Value::String(text)),
            "HELIOS_ADMIN_PASSWORD" => assign(&["auth", "admin_password"], Value::String(text)),
            // Empty is what Compose makes of a variable that is not set.
            name if text.is_empty() && name.starts_with("HELIOS_") && name.ends_with("_FILE") => {}
            "HELIOS_ADMIN_PASSWORD_FILE" => assign(&["auth", "admin_password_file"], Value::String(text)),
            "HELIOS_DEBUG" if ["1", "true"].contains(&&*text) => {
                assign(&["telemetry", "log_level"], Value::String("debug".to_owned()));
            }
            // Production is the default: a log for machines unless it goes to a terminal.
            "NODE_ENV"
                if text == "development"
                    && at(defaults, &["telemetry", "log_format"]).and_then(Value::as_str) == Some("auto")
                    && !variables.iter().any(|(name, _)| name == LOG_FORMAT) =>
            {
                assign(&["telemetry", "log_format"], Value::String("text".to_owned()));
            }
            "HELIOS_STORE_DIR" => assign(&["store", "data_dir"], Value::String(text)),
            "HELIOS_UNIVERSE_TTL" => assign(&["universes", "ttl"], Value::String(text)),
            "CORS_ORIGIN" => {
                assign(&["gateway", "cors_origin"], Value::String(text.clone()));
                let mut origins = typed(text, Some(&Value::Array(Vec::new())));
                if let Value::Array(origins) = &mut origins {
                    // Pages served by this server stay allowed.
                    origins.insert(0, Value::String(base::SAME_ORIGIN.to_owned()));
                }
                assign(&["connections", "origins"], origins);
            }
            _ => {
                let Some(path) = path_of(&name) else { continue };
                let path: Vec<&str> = path.iter().map(String::as_str).collect();
                assign(&path, typed(text, at(defaults, &path)));
            }
        }
    }
    // Sorted, because environment variables have no order and error messages should have one.
    found.sort_by(|a, b| a.origin.cmp(&b.origin));
    found
}

/// Returns the path in the configuration for the name of a variable, if it has our prefix.
fn path_of(name: &str) -> Option<Vec<String>> {
    Some(name.strip_prefix(PREFIX)?.split("__").map(str::to_lowercase).collect())
}

/// Returns the paths of all variables with our prefix.
pub(super) fn paths(variables: &[(String, String)]) -> impl Iterator<Item = Vec<String>> {
    variables.iter().filter_map(|(name, _)| path_of(name))
}

fn at<'a>(table: &'a Table, path: &[&str]) -> Option<&'a Value> {
    let (last, parents) = path.split_last()?;
    let parent = parents.iter().try_fold(table, |table, key| table.get(*key)?.as_table())?;
    parent.get(*last)
}

/// Converts the text of a variable to the type of the option's default value. Lists are written in
/// TOML or separated by commas.
fn typed(text: String, default: Option<&Value>) -> Value {
    let as_toml = || format!("value = {text}").parse::<Table>().ok()?.remove("value");
    match default {
        Some(Value::Integer(_) | Value::Boolean(_) | Value::Float(_)) => {
            as_toml().unwrap_or(Value::String(text))
        }
        Some(Value::Array(_)) if text.trim_start().starts_with('[') => {
            as_toml().unwrap_or(Value::String(text))
        }
        Some(Value::Array(_)) => {
            Value::Array(text.split(',').map(|part| Value::String(part.trim().to_owned())).collect())
        }
        _ => Value::String(text),
    }
}
