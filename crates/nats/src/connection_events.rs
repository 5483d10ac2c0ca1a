//! What NATS reports about a connection: its log lines, its gauge, and refused subscriptions.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use async_nats::Event;
use parking_lot::Mutex;

use crate::connection::credentials;
use crate::metrics::NatsMetrics;
use hub::NatsOptions;

/// The most causes of one outage that are logged.
const WARNINGS_MAX: usize = 8;

/// The subscriptions that NATS has refused. It keeps the connection open.
#[derive(Debug, Default)]
pub(crate) struct Denials {
    /// The watched subjects in lower case, and whether each was refused.
    subjects: Mutex<HashMap<String, bool>>,
    /// This connection has exceeded `max_subscriptions`. NATS does not say with which one.
    over_limit: AtomicBool,
}

/// Logs what happens to the connection. It ends with the client.
pub(crate) struct ConnectionEvents {
    options: NatsOptions,
    metrics: Arc<NatsMetrics>,
    /// The causes of the current outage that the log has. Attempts go on without end.
    warned: Mutex<HashSet<String>>,
    pub(crate) denials: Arc<Denials>,
}

impl Denials {
    /// Notes refusals of this subject from now on. Not of all: each request has one of its own.
    pub(crate) fn watch(&self, subject: &str) {
        self.subjects.lock().entry(subject.to_lowercase()).or_default();
    }

    /// Whether NATS has refused or ended a subscription to this subject since the last call.
    pub(crate) fn take(&self, subject: &str) -> bool {
        self.subjects.lock().get_mut(&subject.to_lowercase()).is_some_and(std::mem::take)
    }

    /// Whether any subscription of this connection may be missing.
    pub(crate) fn is_over_limit(&self) -> bool {
        self.over_limit.load(Ordering::Relaxed)
    }
}

impl ConnectionEvents {
    pub(crate) fn new(options: &NatsOptions, metrics: Arc<NatsMetrics>) -> Self {
        Self { options: options.clone(), metrics, warned: Mutex::default(), denials: Arc::default() }
    }

    pub(crate) fn note(&self, event: &Event) {
        if let Event::ServerError(error) = event {
            self.note_denial(&error.to_string().to_lowercase());
        }
        match event {
            Event::Connected => {
                self.metrics.connected.set(1);
                self.denials.over_limit.store(false, Ordering::Relaxed);
                self.warned.lock().clear();
                tracing::info!("connected to NATS");
            }
            Event::Disconnected | Event::Closed => self.metrics.connected.set(0),
            Event::ServerError(_) | Event::ClientError(_) if self.is_new_cause(event) => {
                tracing::warn!(error = %event, "NATS cannot be used: publications reach local subscribers only");
                if matches!(event, Event::ClientError(_)) {
                    tokio::spawn(log_cause(self.options.clone()));
                }
            }
            _ => tracing::debug!(%event, "an event of NATS"),
        }
    }

    fn note_denial(&self, error: &str) {
        if let Some((_, rest)) = error.split_once("violation for subscription to \"") {
            let subject = rest.split('"').next().unwrap_or_default();
            if let Some(is_denied) = self.denials.subjects.lock().get_mut(subject) {
                *is_denied = true;
            }
        } else if error.contains("maximum subscriptions exceeded") {
            self.denials.over_limit.store(true, Ordering::Relaxed);
            self.metrics.connected.set(0);
        }
    }

    /// A server that was away may come back with another password.
    fn is_new_cause(&self, event: &Event) -> bool {
        let mut warned = self.warned.lock();
        warned.len() < WARNINGS_MAX && warned.insert(event.to_string())
    }
}

impl Drop for ConnectionEvents {
    fn drop(&mut self) {
        self.metrics.connected.set(0);
    }
}

/// Connects once to log why that fails. A client that retries reports only "IO error", whether the
/// port is closed or the certificate is wrong.
async fn log_cause(options: NatsOptions) {
    if let Err(error) = credentials(&options).connect(&options.servers).await {
        tracing::warn!(%error, "a connection to NATS has failed");
    }
}
