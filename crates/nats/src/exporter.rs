//! Sends the publications of one namespace to other servers, and answers their fetches and the
//! queries of mirrors.

use std::pin::pin;
use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::{Fuse, FusedFuture};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{MissedTickBehavior, interval};
use tokio_util::sync::CancellationToken;

use crate::connection::NatsConnection;
use crate::history_reader::read_histories;
use crate::send_buffer::SendBuffer;
use crate::subscription::NatsSubscription;
use crate::wire::{Encoded, Fetch, HistoryAnswer, OriginMessage};
use hub::{HistoryQuery, Hub, NatsOptions};

#[derive(Debug)]
pub(crate) struct Exporter {
    connection: NatsConnection,
    namespace: String,
    buffer: Mutex<SendBuffer>,
    pushed: Notify,
}

impl Exporter {
    pub(crate) fn new(connection: &NatsConnection, namespace: &str, options: &NatsOptions) -> Self {
        let buffer = Mutex::new(SendBuffer::new(options.buffer_bytes.0));
        Self {
            connection: connection.clone(),
            namespace: namespace.to_owned(),
            buffer,
            pushed: Notify::new(),
        }
    }

    /// Takes a publication, or `None` for some that cannot be sent. Publishers never wait for NATS.
    pub(crate) fn push(&self, publication: Option<Encoded>) {
        let mut buffer = self.buffer.lock();
        buffer.push(publication, self.connection.now_ms());
        drop(buffer);
        self.pushed.notify_one();
    }

    pub(crate) async fn run(self: Arc<Self>, hub: Hub, closing: CancellationToken) {
        let subject = self.connection.fetch_subject(&self.namespace, &self.connection.origin);
        let Some(mut fetches) = NatsSubscription::open(&self.connection, subject).await else { return };
        let subject = self.connection.history_subject(&self.namespace);
        let Some(mut queries) = NatsSubscription::open(&self.connection, subject).await else { return };
        let mut histories = pin!(Fuse::terminated());
        let mut heartbeats = interval(self.connection.heartbeat);
        heartbeats.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut next = 0;
        loop {
            tokio::select! {
                () = self.pushed.notified() => self.broadcast(&mut next, false).await,
                _ = heartbeats.tick() => {
                    fetches.retry_if_denied().await;
                    queries.retry_if_denied().await;
                    self.broadcast(&mut next, false).await;
                }
                Some(request) = fetches.next() => self.answer(request).await,
                Some(request) = queries.next(), if histories.is_terminated() => {
                    histories.set(self.read_histories(&hub, request).fuse());
                }
                read = &mut histories => {
                    let Some((inbox, answer)) = read else { continue };
                    // Otherwise the mirror would fetch the publications that come before it.
                    self.flush(&mut next).await;
                    self.connection.send(inbox, None, &answer).await;
                }
                () = closing.cancelled() => break,
            }
        }
        self.flush(&mut next).await;
        self.broadcast(&mut next, true).await;
    }

    /// Sends everything that has been published so far.
    async fn flush(&self, next: &mut u64) {
        let end = self.buffer.lock().end();
        while self.connection.is_connected() && *next < end {
            self.broadcast(next, false).await;
        }
    }

    /// Returns the inbox of a mirror and its answer. A closed hub has none: another node may lead.
    async fn read_histories(
        &self,
        hub: &Hub,
        request: async_nats::Message,
    ) -> Option<(String, HistoryAnswer)> {
        let queries: Vec<HistoryQuery> = serde_json::from_slice(&request.payload).ok()?;
        let inbox = self.connection.inbox_of(&request).filter(|_| !hub.is_closed())?;
        let tails = read_histories(hub, &self.namespace, &queries, self.connection.segment_bytes_max()).await;
        let heartbeat = self.read(Fetch::From(u64::MAX), false);
        Some((inbox, HistoryAnswer { tails, linger_ms: hub.options().linger.as_ms(), heartbeat }))
    }

    /// Sends one message from the number `next` on. What has gathered during the last one goes
    /// together.
    async fn broadcast(&self, next: &mut u64, closed: bool) {
        if !self.connection.is_connected() {
            return;
        }
        let message = self.read(Fetch::From(*next), closed);
        *next = message.segment.end();
        self.connection.metrics.exported.inc_by(message.segment.publications.len() as u64);
        if message.segment.lost > 0 {
            let (namespace, lost) = (&self.namespace, message.segment.lost);
            tracing::warn!(
                namespace,
                lost,
                "publications do not fit topics.nats.buffer_bytes, or max_payload of NATS"
            );
        }
        self.connection.send(self.connection.live_subject(&self.namespace), None, &message).await;
        if *next < self.buffer.lock().end() {
            self.pushed.notify_one();
        }
    }

    async fn answer(&self, request: async_nats::Message) {
        let (Some(inbox), Ok(fetch)) =
            (self.connection.inbox_of(&request), serde_json::from_slice(&request.payload))
        else {
            return tracing::debug!(subject = %request.subject, "a fetch from NATS is invalid");
        };
        self.connection.send(inbox, None, &self.read(fetch, false)).await;
    }

    fn read(&self, fetch: Fetch, closed: bool) -> OriginMessage {
        let (connection, now_ms) = (&self.connection, self.connection.now_ms());
        let segment = self.buffer.lock().read(fetch, connection.segment_bytes_max(), now_ms);
        let heartbeat_ms = connection.heartbeat.as_millis() as u32;
        OriginMessage {
            origin: connection.origin.clone(),
            heartbeat_ms,
            now_ms: Some(now_ms),
            closed,
            segment,
        }
    }
}
