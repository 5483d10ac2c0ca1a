//! The connection to NATS, and the subjects on it.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use async_nats::connection::State;
use async_nats::rustls::pki_types::CertificateDer;
use async_nats::rustls::pki_types::pem::{self, PemObject};
use async_nats::{Client, ConnectError, ConnectOptions, Subscriber, ToServerAddrs};
use serde::Serialize;
use serde::de::DeserializeOwned;
use thiserror::Error;

use crate::connection_events::{ConnectionEvents, Denials};
use crate::metrics::NatsMetrics;
use base::Random;
use hub::NatsOptions;

/// Messages that wait for NATS, and for each task here. What is dropped beyond them is fetched
/// later.
pub(crate) const QUEUE_MAX: usize = 256;

/// The time between pings. After three without an answer, the connection is opened again.
const PING: Duration = Duration::from_secs(5);

/// How often a request checks that its connection is still there.
const LOSS_CHECK: Duration = Duration::from_millis(100);

/// What a message needs beside its publications.
const ENVELOPE_BYTES: usize = 256;

/// Why NATS cannot be used.
#[derive(Debug, Error)]
pub enum NatsError {
    /// An address is invalid.
    #[error("topics.nats.servers")]
    Servers(#[from] ConnectError),
    /// The file of the certificate authority cannot be read.
    #[error("topics.nats.ca: {} has no readable certificate", .0.display())]
    Authority(PathBuf, #[source] pem::Error),
}

/// What all tasks share.
#[derive(Clone, Debug)]
pub(crate) struct NatsConnection {
    client: Client,
    prefix: String,
    /// The id of this server until it stops.
    pub(crate) origin: String,
    pub(crate) heartbeat: Duration,
    pub(crate) metrics: Arc<NatsMetrics>,
    began: Instant,
    pub(crate) denials: Arc<Denials>,
}

impl NatsConnection {
    pub(crate) async fn open(options: &NatsOptions, metrics: Arc<NatsMetrics>) -> Result<Self, NatsError> {
        let origin = format!("{:016x}", Random::from_system().next_u64());
        let events = ConnectionEvents::new(options, Arc::clone(&metrics));
        let denials = Arc::clone(&events.denials);
        let client = credentials(options)
            .name(format!("helios-{origin}"))
            .no_echo()
            .retry_on_initial_connect()
            .max_reconnects(None)
            .ping_interval(PING)
            .client_capacity(QUEUE_MAX)
            .subscription_capacity(QUEUE_MAX)
            .custom_inbox_prefix(format!("{}._inbox", options.prefix))
            .event_callback(move |event| {
                events.note(&event);
                std::future::ready(())
            })
            .connect(&options.servers)
            .await?;
        let (prefix, heartbeat) = (options.prefix.clone(), options.heartbeat.get());
        Ok(Self { client, prefix, origin, heartbeat, metrics, began: Instant::now(), denials })
    }

    /// The milliseconds since this server began.
    pub(crate) fn now_ms(&self) -> u64 {
        self.began.elapsed().as_millis() as u64
    }

    pub(crate) fn is_connected(&self) -> bool {
        self.client.connection_state() == State::Connected
    }

    /// Completes soon after the current connection has ended.
    async fn lost(&self) {
        let connects = || self.client.statistics().connects.load(Ordering::Relaxed);
        let before = connects();
        while self.is_connected() && connects() == before {
            tokio::time::sleep(LOSS_CHECK).await;
        }
    }

    /// The most bytes of publications in one message.
    pub(crate) fn segment_bytes_max(&self) -> usize {
        self.client.max_payload().saturating_sub(ENVELOPE_BYTES)
    }

    /// The subject on which all servers publish the messages of a namespace.
    pub(crate) fn live_subject(&self, namespace: &str) -> String {
        format!("{}.{namespace}.live", self.prefix)
    }

    /// The subject on which an origin takes fetches.
    pub(crate) fn fetch_subject(&self, namespace: &str, origin: &str) -> String {
        format!("{}.{namespace}.fetch.{origin}", self.prefix)
    }

    /// The subject on which the owner of a namespace takes the queries of mirrors.
    pub(crate) fn history_subject(&self, namespace: &str) -> String {
        format!("{}.{namespace}.history", self.prefix)
    }

    /// A new subject for answers.
    pub(crate) fn inbox(&self) -> String {
        self.client.new_inbox()
    }

    /// The reply subject of a request, if it is an inbox. With another one, its sender would
    /// publish with the rights of this server.
    pub(crate) fn inbox_of(&self, request: &async_nats::Message) -> Option<String> {
        let subject = request.reply.as_deref()?;
        subject.strip_prefix(&self.prefix)?.starts_with("._inbox.").then(|| subject.to_owned())
    }

    /// Subscribes, also to later connections. `None` if the client has ended.
    pub(crate) async fn subscribe(&self, subject: String) -> Option<Subscriber> {
        let subscribed = self.client.subscribe(subject).await;
        subscribed.inspect_err(|error| tracing::error!(%error, "cannot subscribe at NATS")).ok()
    }

    /// Sends a message. Like any other it may be lost, so an error is only logged.
    pub(crate) async fn send(&self, subject: String, reply: Option<String>, message: &impl Serialize) {
        let Ok(bytes) = serde_json::to_vec(message) else { return };
        let sent = match reply {
            Some(reply) => self.client.publish_with_reply(subject, reply, bytes.into()).await,
            None => self.client.publish(subject, bytes.into()).await,
        };
        if let Err(error) = sent {
            tracing::debug!(%error, "a message was not sent to NATS");
        }
    }

    /// Sends a request. `None` if no valid answer can come. The caller limits the time.
    pub(crate) async fn request<T: DeserializeOwned>(
        &self,
        subject: String,
        message: &impl Serialize,
    ) -> Option<T> {
        let bytes = serde_json::to_vec(message).ok().filter(|_| self.is_connected())?;
        // With the client's shared inbox, each request that gets no answer would stay in its table.
        let request = async_nats::Request::new().inbox(self.inbox()).timeout(None).payload(bytes.into());
        tokio::select! {
            answer = self.client.send_request(subject, request) => serde_json::from_slice(&answer.ok()?.payload).ok(),
            () = self.lost() => None,
        }
    }

    /// Writes all messages to the socket, if there is one, and ends the client.
    pub(crate) async fn close(&self) {
        if self.is_connected() {
            // If it fails, other servers report a gap.
            let _ = self.client.flush().await;
        }
        let _ = self.client.drain().await;
    }
}

/// Checks the options of the connection without connecting.
///
/// # Errors
/// If an address is invalid, or the file of the certificate authority has no certificate.
pub fn check_options(options: &NatsOptions) -> Result<(), NatsError> {
    drop(options.servers.to_server_addrs().map_err(ConnectError::from)?);
    if !options.ca.as_os_str().is_empty() {
        CertificateDer::from_pem_file(&options.ca)
            .map_err(|error| NatsError::Authority(options.ca.clone(), error))?;
    }
    Ok(())
}

/// The file of the certificate authority is read by each attempt to connect.
pub(crate) fn credentials(options: &NatsOptions) -> ConnectOptions {
    let NatsOptions { user, password, ca, .. } = options;
    let connect = match (user.is_empty(), password.is_empty()) {
        (true, true) => ConnectOptions::new(),
        (true, false) => ConnectOptions::with_token(password.reveal().to_owned()),
        (false, _) => ConnectOptions::with_user_and_password(user.clone(), password.reveal().to_owned()),
    };
    if ca.as_os_str().is_empty() {
        connect
    } else {
        connect.add_root_certificates(ca.clone()).require_tls(true)
    }
}
