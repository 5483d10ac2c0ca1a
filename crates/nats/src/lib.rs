//! Topics between servers and clusters, through core NATS.
//!
//! NATS delivers a message at most once. So each server numbers the publications that it exports,
//! keeps the last ones in a retransmission buffer, and sends heartbeats. A server that imports them
//! finds holes by the numbers and fetches them from their origin. What it cannot get, it reports to
//! its subscribers as a gap. A mirror also keeps the positions that publications have on their
//! origin, and asks that for the histories of its topics.
//!
//! Reading order: `wire`, `send_buffer`, `receive_window` (the protocol: pure, and independent of
//! NATS); `exporter`, `importer` (a task for each namespace); `mirror`, `history_reader` (the two
//! ends of those requests); `connection`, `subscription`.

mod connection;
mod connection_events;
mod exporter;
mod history_reader;
mod importer;
mod metrics;
mod mirror;
mod receive_window;
mod send_buffer;
#[cfg(test)]
mod simulation;
mod subscription;
mod wire;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

pub use connection::{NatsError, check_options};

use self::connection::NatsConnection;
use self::exporter::Exporter;
use self::importer::Importer;
use self::mirror::NatsMirror;
use hub::{Hub, NatsOptions, Outlet, PublicationStamp, PublishRequest};
use telemetry::Metrics;

/// How long a server that stops waits for its last publications to reach NATS.
const CLOSE_WAIT: Duration = Duration::from_secs(2);

/// The connection of a server to NATS. It is the [`Outlet`] of its hub.
#[derive(Debug)]
pub struct NatsBridge {
    connection: NatsConnection,
    exporters: HashMap<String, Arc<Exporter>>,
    imports: Vec<String>,
    mirrors: Vec<String>,
    tasks: TaskTracker,
    closing: CancellationToken,
}

impl NatsBridge {
    /// Begins to connect, and goes on until it succeeds: the server works without NATS meanwhile.
    ///
    /// # Errors
    /// If an address is invalid. An unreadable CA file is retried; [`check_options`] refuses it.
    pub async fn connect(options: &NatsOptions, metrics: &Metrics) -> Result<Self, NatsError> {
        let connection = NatsConnection::open(options, metrics.group()).await?;
        let exporter = |name: &String| (name.clone(), Arc::new(Exporter::new(&connection, name, options)));
        let exporters = options.export.iter().map(exporter).collect();
        let (imports, tasks, closing) =
            (options.import.clone(), TaskTracker::new(), CancellationToken::new());
        Ok(Self { connection, exporters, imports, mirrors: options.mirror.clone(), tasks, closing })
    }

    /// Starts the tasks that export publications, and import those of other servers into `hub`.
    pub fn start(&self, hub: &Hub) {
        for exporter in self.exporters.values() {
            self.tasks.spawn(Arc::clone(exporter).run(hub.clone(), self.closing.clone()));
        }
        let mirrors = self.mirrors.iter().map(|name| (name, NatsMirror::new(&self.connection, name, hub)));
        for (namespace, mirror) in self.imports.iter().map(|name| (name, None)).chain(mirrors) {
            let importer = Importer::new(&self.connection, namespace, hub, mirror);
            self.tasks.spawn(self.closing.clone().run_until_cancelled_owned(importer.run()));
        }
    }

    /// Sends what is left and says goodbye, so that other servers report no gap.
    pub async fn close(&self) {
        self.closing.cancel();
        self.tasks.close();
        let sent = async {
            self.tasks.wait().await;
            self.connection.close().await;
        };
        if tokio::time::timeout(CLOSE_WAIT, sent).await.is_err() {
            tracing::warn!("NATS did not take the last publications: other servers report a gap");
        }
    }
}

impl Outlet for NatsBridge {
    fn forward(&self, namespace: &str, publication: &PublishRequest, stamp: PublicationStamp) {
        if let Some(exporter) = self.exporters.get(namespace) {
            exporter.push(wire::encode_publication(publication, stamp));
        }
    }

    fn forward_gap(&self, namespace: &str) {
        if let Some(exporter) = self.exporters.get(namespace) {
            exporter.push(None);
        }
    }
}
