//! Options of the topics that servers share through NATS.

use std::collections::BTreeMap;
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::options::NamespaceOptions;
use base::{ByteSize, DurationOption, Secret};

/// Publications between servers and clusters, through NATS (docs/nats.md).
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NatsOptions {
    /// The NATS servers, such as "nats://10.0.0.5:4222" or "tls://nats.example.com". Without any,
    /// NATS is not used.
    pub servers: Vec<String>,
    /// The namespaces whose publications this server sends to the others.
    pub export: Vec<String>,
    /// The namespaces in which its subscribers also get the publications of the others.
    pub import: Vec<String>,
    /// The namespaces that are read-only copies of those of the one server or cluster that exports
    /// them, with its positions and histories: clients move between such servers without a gap.
    pub mirror: Vec<String>,
    /// What all subjects begin with. Servers share topics if they have the same.
    pub prefix: String,
    /// The user name for NATS.
    pub user: String,
    /// Its password; without a user, a token.
    pub password: Secret,
    /// A file with the certificate authority of the NATS servers (PEM). Empty: those of the system.
    pub ca: PathBuf,
    /// Bytes of the last publications of each exported namespace, from which others fetch what they
    /// have missed.
    pub buffer_bytes: ByteSize,
    /// How often this server says that it is there. After five times as long without it, the others
    /// tell their subscribers of a gap.
    pub heartbeat: DurationOption,
}

impl Default for NatsOptions {
    fn default() -> Self {
        Self {
            servers: Vec::new(),
            export: Vec::new(),
            import: Vec::new(),
            mirror: Vec::new(),
            prefix: "helios".to_owned(),
            user: String::new(),
            password: Secret::default(),
            ca: PathBuf::new(),
            buffer_bytes: ByteSize::mib(16),
            heartbeat: DurationOption::secs(1),
        }
    }
}

impl NatsOptions {
    /// Whether NATS is used.
    pub fn enabled(&self) -> bool {
        !self.servers.is_empty()
    }

    /// Whether any namespace is to be exported, imported or mirrored.
    pub fn has_namespaces(&self) -> bool {
        !self.export.is_empty() || !self.import.is_empty() || !self.mirror.is_empty()
    }

    /// Validates the options. Returns each problem with its key.
    pub(super) fn problems(&self, namespaces: &BTreeMap<String, NamespaceOptions>) -> Vec<(&str, String)> {
        let mut problems = Vec::new();
        let mut check =
            |key, fine: bool, text: &str| problems.extend((!fine).then(|| (key, text.to_owned())));
        check(
            "servers",
            self.has_namespaces() || !self.enabled(),
            "needs namespaces in export, import or mirror",
        );
        let plain = !self.servers.iter().any(|server| server.contains('@'));
        check("servers", plain, "must have no name and password: they belong in user and password");
        let is_websocket =
            |server: &String| ["ws://", "wss://"].iter().any(|it| server.to_lowercase().starts_with(it));
        check("servers", !self.servers.iter().any(is_websocket), "must be nats:// or tls://, not WebSocket");
        let word = |word: &str| {
            !word.is_empty() && word.bytes().all(|it| it.is_ascii_alphanumeric() || b"_-".contains(&it))
        };
        check(
            "prefix",
            self.prefix.split('.').all(word),
            "must be words of letters, digits, _ and -, with dots between them",
        );
        let beats = DurationOption::millis(10)..=DurationOption::secs(60);
        check("heartbeat", beats.contains(&self.heartbeat), "must be from 10ms to 1m");
        for (key, names) in [("export", &self.export), ("import", &self.import), ("mirror", &self.mirror)] {
            for (at, name) in names.iter().enumerate() {
                check(key, namespaces.contains_key(name), &format!("\"{name}\" is not in topics.namespaces"));
                check(key, !names[..at].contains(name), &format!("\"{name}\" is given twice"));
            }
        }
        for name in self.import.iter().filter(|name| namespaces.get(*name).is_some_and(|it| it.durable)) {
            let text = format!(
                "\"{name}\" is durable: its history would lack what is published while this server is down"
            );
            check("import", false, &text);
        }
        for name in &self.mirror {
            let is_alone = !self.export.contains(name) && !self.import.contains(name);
            check("mirror", is_alone, &format!("\"{name}\" cannot also be in export or import"));
            let is_volatile = namespaces.get(name).is_none_or(|it| !it.durable);
            check(
                "mirror",
                is_volatile,
                &format!("\"{name}\" is durable: set that on the server that exports it"),
            );
        }
        problems
    }
}
