//! The built-in job handlers of `helios worker`.

use std::path::PathBuf;
use std::time::Duration;

use data_encoding::HEXLOWER;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::shell::{read_truncated, shell};
use crate::api::{self, KvOperation, KvSetParams, TopicPublishParams};
use base::Clock;
use store::tools::create_backup;
use universes::check_backup;

/// The configuration of the handlers, which limits what they may do.
#[derive(Clone)]
pub(super) struct Handlers {
    pub(super) http_hosts: Vec<String>,
    pub(super) webhook_secret: Option<String>,
    pub(super) backup_dir: Option<PathBuf>,
    pub(super) data_dir: PathBuf,
    pub(super) shell: bool,
}

/// The outcome of a successful handler.
#[derive(Debug, Default)]
pub(super) struct HandlerOutput {
    pub(super) result: Value,
    /// Operations of `kv:commit` that are applied with the acknowledgement.
    pub(super) effects: Vec<KvOperation>,
    /// A method of the server to call; its response is the result.
    pub(super) call: Option<(&'static str, Value)>,
}

/// Why a handler failed.
#[derive(Debug)]
pub(super) struct HandlerError {
    pub(super) reason: String,
    pub(super) permanent: bool,
}

impl HandlerError {
    fn permanent(reason: impl Into<String>) -> Self {
        Self { reason: reason.into(), permanent: true }
    }

    pub(super) fn retryable(reason: impl ToString) -> Self {
        Self { reason: reason.to_string(), permanent: false }
    }
}

/// The timeout of an HTTP request.
const HTTP_TIMEOUT: Duration = Duration::from_secs(30);

/// The highest number of bytes that are kept of a response or an output.
pub(super) const OUTPUT_BYTES_MAX: usize = 64 * 1024;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Sleep {
    ms: u64,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Set {
    key: String,
    value: Value,
    ttl_ms: Option<u64>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Publish {
    topic: String,
    data: Value,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Post {
    url: String,
    #[serde(default)]
    headers: std::collections::BTreeMap<String, String>,
    #[serde(default)]
    body: Value,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Shell {
    command: String,
}

impl Handlers {
    /// The job types that have a handler.
    pub(super) fn types(&self) -> Vec<&'static str> {
        let mut types = vec!["noop", "echo", "sleep", "kv.set", "topic.publish", "benchmark.run"];
        if !self.http_hosts.is_empty() {
            types.extend(["http.post", "webhook.deliver"]);
        }
        types.extend(self.backup_dir.as_ref().map(|_| "backup.create"));
        types.extend(self.shell.then_some("shell"));
        types
    }

    /// Runs the handler of a job. It may be dropped at any time.
    pub(super) async fn run(
        &self,
        (id, trace): (&str, &[(&str, String)]),
        kind: &str,
        payload: Value,
    ) -> Result<HandlerOutput, HandlerError> {
        let of = |result: Value| Ok(HandlerOutput { result, ..HandlerOutput::default() });
        match kind {
            "noop" => of(Value::Null),
            "echo" => of(payload),
            "sleep" => {
                let Sleep { ms } = read(payload)?;
                tokio::time::sleep(Duration::from_millis(ms)).await;
                of(json!({ "sleptMs": ms }))
            }
            "kv.set" => {
                let Set { key, value, ttl_ms } = read(payload)?;
                let result = json!({ "key": key });
                let set = KvOperation::Set(KvSetParams { key, value, ttl_ms, ..Default::default() });
                Ok(HandlerOutput { result, effects: vec![set], call: None })
            }
            "topic.publish" => {
                let Publish { topic, data } = read(payload)?;
                let result = json!({ "topic": topic });
                let publish = KvOperation::Publish(TopicPublishParams::new(topic, data, Default::default()));
                Ok(HandlerOutput { result, effects: vec![publish], call: None })
            }
            "benchmark.run" => Ok(HandlerOutput {
                call: Some((api::UNIVERSE_BENCHMARK.name, payload)),
                ..HandlerOutput::default()
            }),
            "http.post" => self.post((id, trace), read(payload)?, false).await.and_then(of),
            "webhook.deliver" => self.post((id, trace), read(payload)?, true).await.and_then(of),
            "backup.create" => self.back_up(id).await.and_then(of),
            "shell" if self.shell => shell(&read::<Shell>(payload)?.command).await.and_then(of),
            _ => Err(HandlerError::permanent(format!("there is no handler for {kind}"))),
        }
    }

    /// Sends an HTTP request. Statuses from 200 to 299 are a success; client errors are not
    /// retried.
    async fn post(
        &self,
        (id, trace): (&str, &[(&str, String)]),
        post: Post,
        signed: bool,
    ) -> Result<Value, HandlerError> {
        let uri: http::Uri =
            post.url.parse().map_err(|_| HandlerError::permanent("/url: is not a valid URL"))?;
        self.may_send_to(&uri)?;
        check_headers(&post.headers)?;
        let body = post.body.to_string();
        let mut request = http::Request::post(uri).header("content-type", "application/json");
        // Delivery is at-least-once: the receiver recognizes duplicates by this idempotency key.
        request = request.header("x-helios-job", id).header("idempotency-key", id);
        for (name, value) in trace {
            request = request.header(*name, value);
        }
        if let Some(secret) = self.webhook_secret.as_ref().filter(|_| signed) {
            let key = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, secret.as_bytes());
            let tag = ring::hmac::sign(&key, body.as_bytes());
            let digits = HEXLOWER.encode(tag.as_ref());
            request = request.header("x-helios-signature", format!("sha256={digits}"));
        }
        for (name, value) in &post.headers {
            request = request.header(name, value);
        }
        let request =
            request.body(body).map_err(|error| HandlerError::permanent(format!("/headers: {error}")))?;
        let sent = tokio::task::spawn_blocking(move || {
            let config = ureq::Agent::config_builder()
                .tls_config(telemetry::system_tls())
                .http_status_as_error(false)
                .timeout_global(Some(HTTP_TIMEOUT));
            // A redirect could lead to a host that is not allowed.
            let agent: ureq::Agent = config.max_redirects(0).max_redirects_will_error(false).build().into();
            let mut answer = agent.run(request)?;
            let text = read_truncated(answer.body_mut().as_reader());
            Ok::<_, ureq::Error>((answer.status().as_u16(), text))
        });
        let (status, text) = sent.await.map_err(HandlerError::retryable)?.map_err(HandlerError::retryable)?;
        match status {
            200..300 => Ok(json!({ "status": status, "body": text })),
            408 | 425 | 429 | 500.. => {
                Err(HandlerError::retryable(format!("the response status is {status}")))
            }
            _ => Err(HandlerError::permanent(format!("the response status is {status}"))),
        }
    }

    /// Checks a URL against the list of allowed hosts. An entry without a port means the default
    /// port of the scheme.
    fn may_send_to(&self, uri: &http::Uri) -> Result<(), HandlerError> {
        let default = match uri.scheme_str().unwrap_or_default() {
            "http" => 80,
            "https" => 443,
            _ => return Err(HandlerError::permanent("/url: must begin with http:// or https://")),
        };
        if uri.authority().is_some_and(|authority| authority.as_str().contains('@')) {
            return Err(HandlerError::permanent("/url: must have no name and password; use a header"));
        }
        let (host, port) = (uri.host().unwrap_or_default(), uri.port_u16().unwrap_or(default));
        let fits = |allowed: &String| {
            let (name, asked) = with_port(allowed);
            allowed == "*" || (name.eq_ignore_ascii_case(host) && asked.unwrap_or(default) == port)
        };
        if self.http_hosts.iter().any(fits) {
            return Ok(());
        }
        let text = "is not an allowed host: allow it with";
        Err(HandlerError::permanent(format!("/url: {host}:{port} {text} --http-host {host}:{port}")))
    }

    async fn back_up(&self, id: &str) -> Result<Value, HandlerError> {
        let Some(directory) = &self.backup_dir else {
            return Err(HandlerError::permanent(
                "there is no directory for backups: start with --backup-dir",
            ));
        };
        // The ID comes from the server, and the directory of this name is deleted first.
        if id.is_empty() || !id.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
            return Err(HandlerError::permanent(format!(
                "the server sent the job ID \"{id}\", which is not a valid directory name"
            )));
        }
        let (from, to) = (self.data_dir.clone(), directory.join(id));
        let made = tokio::task::spawn_blocking(move || {
            // An earlier attempt may have left an incomplete backup.
            let _ = std::fs::remove_dir_all(&to);
            let backup = create_backup(&from, &to, &Clock::default())?;
            let problem = check_backup(&to).err().map(|error| error.to_string());
            Ok::<_, store::tools::ToolError>((to, backup, problem))
        });
        let (to, backup, problem) =
            made.await.map_err(HandlerError::retryable)?.map_err(HandlerError::retryable)?;
        Ok(json!({ "path": to, "revision": backup.revision, "keys": backup.keys, "problem": problem }))
    }
}

/// Splits an entry of the list of allowed hosts into host and port. An IPv6 address is in brackets.
fn with_port(allowed: &str) -> (&str, Option<u16>) {
    let inside = allowed.rfind(']').unwrap_or_default();
    let port = allowed.rfind(':').filter(|at| *at > inside);
    port.and_then(|at| Some((&allowed[..at], Some(allowed[at + 1..].parse().ok()?))))
        .unwrap_or((allowed, None))
}

/// Headers that the worker sets itself.
const RESERVED_HEADERS: [&str; 9] = [
    "host",
    "content-length",
    "transfer-encoding",
    "connection",
    "upgrade",
    "content-type",
    "x-helios-job",
    "x-helios-signature",
    "idempotency-key",
];

/// Checks the headers of a job: none that the worker sets, and none twice.
fn check_headers(headers: &std::collections::BTreeMap<String, String>) -> Result<(), HandlerError> {
    let mut known = std::collections::HashSet::new();
    for name in headers.keys() {
        let small = name.to_ascii_lowercase();
        if RESERVED_HEADERS.contains(&small.as_str()) {
            return Err(HandlerError::permanent(format!(
                "/headers/{name}: is set by the worker, and cannot be chosen"
            )));
        }
        if !known.insert(small) {
            return Err(HandlerError::permanent(format!("/headers/{name}: is given twice")));
        }
    }
    Ok(())
}

fn read<T: DeserializeOwned>(payload: Value) -> Result<T, HandlerError> {
    serde_json::from_value(payload)
        .map_err(|error| HandlerError::permanent(format!("the payload is invalid: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_backup_replaces_nothing_outside_of_its_directory() {
        let place = tempfile::tempdir().unwrap();
        let (kept, backups) = (place.path().join("kept"), place.path().join("backups"));
        std::fs::create_dir(&kept).unwrap();
        std::fs::create_dir(&backups).unwrap();
        let (backup_dir, data_dir) = (Some(backups), place.path().join("none"));
        let handlers =
            Handlers { http_hosts: Vec::new(), webhook_secret: None, backup_dir, data_dir, shell: false };
        for id in ["../kept", "..", "", ".", kept.to_str().unwrap()] {
            let failed = handlers.run((id, &[]), "backup.create", Value::Null).await.unwrap_err();
            assert!(failed.permanent && kept.is_dir(), "{id}: {failed:?}");
        }
    }
}
