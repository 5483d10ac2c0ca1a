//! Publishes what other servers have published in one namespace: at new positions, or in a mirror
//! at those of the owner.

use std::collections::HashMap;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::OptionFuture;
use serde_json::value::RawValue;
use tokio::task::coop::unconstrained;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep_until, timeout};

use crate::connection::{NatsConnection, QUEUE_MAX};
use crate::mirror::NatsMirror;
use crate::receive_window::{Arrival, PATIENCE_HEARTBEATS, ReceiveWindow};
use crate::subscription::NatsSubscription;
use crate::wire::{HistoryAnswer, OriginMessage, decode_publication, is_in};
use hub::{Hub, PublishError, SequencedPublication};

/// The origins that are remembered. Each start of a server is a new one.
const ORIGINS_MAX: usize = 100_000;

/// How long a fetch may wait for room on the connection. It is repeated anyway, and timeouts must
/// go on.
const SEND_WAIT: Duration = Duration::from_millis(50);

/// How long an answer for a mirror waits for the publications before it.
const DEFER_MAX: Duration = Duration::from_secs(2);

pub(crate) struct Importer {
    connection: NatsConnection,
    namespace: String,
    hub: Hub,
    mirror: Option<NatsMirror>,
    /// An answer for the mirror that waits, and until when.
    deferred: Option<(HistoryAnswer, Instant)>,
    /// The subject for the answers to fetches.
    inbox: String,
    origins: HashMap<String, ReceiveWindow>,
    /// The heartbeats since this server was connected to NATS last.
    disconnected: u64,
    /// Whether a gap was reported since the last heartbeat, and the reason of one that waits for
    /// the next: each is work for all topics and their subscribers.
    reported: bool,
    unreported: Option<&'static str>,
    /// Why a publication was refused since the last heartbeat, for the log.
    refused: Option<String>,
}

impl Importer {
    pub(crate) fn new(
        connection: &NatsConnection,
        namespace: &str,
        hub: &Hub,
        mirror: Option<NatsMirror>,
    ) -> Self {
        let (connection, namespace, hub) = (connection.clone(), namespace.to_owned(), hub.clone());
        Self {
            inbox: connection.inbox(),
            connection,
            namespace,
            hub,
            mirror,
            deferred: None,
            origins: HashMap::new(),
            disconnected: 0,
            reported: false,
            unreported: None,
            refused: None,
        }
    }

    pub(crate) async fn run(mut self) {
        let subject = self.connection.live_subject(&self.namespace);
        let Some(mut answers) = NatsSubscription::open(&self.connection, self.inbox.clone()).await else {
            return;
        };
        let Some(mut live) = NatsSubscription::open(&self.connection, subject).await else { return };
        let mut ticks = interval(self.connection.heartbeat);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            self.apply_deferred();
            let deadline = self.deferred.as_ref().map(|(_, deadline)| sleep_until(*deadline));
            let answered = self.mirror.as_mut().filter(|_| deadline.is_none()).map(NatsMirror::answered);
            tokio::select! {
                // An answer comes before the broadcasts that follow it, or they would leave the
                // next hole.
                biased;
                _ = ticks.tick() => {
                    answers.retry_if_denied().await;
                    let may_be_denied = live.retry_if_denied().await || self.connection.denials.is_over_limit();
                    self.tick(self.connection.is_connected() && !may_be_denied);
                }
                Some(answer) = answers.next() => self.receive(&answer.payload, Arrival::Fetched).await,
                Some(answer) = OptionFuture::from(answered) => self.defer(answer, &mut live).await,
                Some(()) = OptionFuture::from(deadline) => {}
                Some(message) = live.next() => self.receive(&message.payload, Arrival::Broadcast).await,
            }
        }
    }

    /// Holds an answer of the owner back until the publications before it have arrived: in a topic
    /// without a history, overtaking them would be a gap.
    async fn defer(&mut self, answer: HistoryAnswer, live: &mut NatsSubscription) {
        for _ in 0..QUEUE_MAX {
            let Some(Some(message)) = unconstrained(live.next()).now_or_never() else { break };
            self.receive(&message.payload, Arrival::Broadcast).await;
        }
        if self.admits(&answer.heartbeat) {
            self.accept(answer.heartbeat.clone(), Arrival::Broadcast).await;
        }
        self.deferred = Some((answer, Instant::now() + DEFER_MAX));
    }

    fn apply_deferred(&mut self) {
        let due = self.deferred.take_if(|(HistoryAnswer { heartbeat, .. }, deadline)| {
            let next = self.origins.get(&heartbeat.origin).and_then(ReceiveWindow::next);
            next >= Some(heartbeat.segment.end()) || Instant::now() >= *deadline
        });
        if let Some((mirror, (answer, _))) = self.mirror.as_mut().zip(due) {
            mirror.apply(answer);
        }
    }

    async fn receive(&mut self, bytes: &[u8], arrival: Arrival) {
        // NATS itself answers with an empty message if the origin is not there.
        match serde_json::from_slice(bytes).ok().filter(|message| self.admits(message)) {
            Some(message) => self.accept(message, arrival).await,
            None => tracing::debug!(namespace = self.namespace, "a message from NATS is ignored"),
        }
    }

    async fn accept(&mut self, message: OriginMessage, arrival: Arrival) {
        let (origin, now_ms) = (message.origin.clone(), self.connection.now_ms());
        let window = self.origins.entry(origin.clone()).or_insert_with(|| ReceiveWindow::new(now_ms));
        let (before, accepted) = (window.next(), window.receive(message, arrival, now_ms));
        if before.is_none() && window.next().is_some() {
            self.mirror.iter_mut().for_each(NatsMirror::note_new_origin);
        }
        self.fetch(&origin).await;
        if accepted.gap {
            self.report_gap("publications have left the buffer of their origin, or exceed max_payload");
        }
        for publication in &accepted.publications {
            self.publish(publication).await;
        }
    }

    /// The id of an origin becomes part of a subject.
    fn admits(&self, OriginMessage { origin, .. }: &OriginMessage) -> bool {
        let is_id = origin.len() == 16 && origin.bytes().all(|it| it.is_ascii_hexdigit());
        is_id && (self.origins.len() < ORIGINS_MAX || self.origins.contains_key(origin))
    }

    async fn publish(&mut self, encoded: &RawValue) {
        let decoded =
            decode_publication(encoded).filter(|(request, _)| is_in(&request.topic, &self.namespace));
        let published = match (decoded, &mut self.mirror) {
            (Some((request, _)), None) => self.hub.publish_remote(request).await,
            (Some((request, Some(stamp))), Some(mirror)) => {
                mirror.topics.receive(SequencedPublication { request, stamp }).await
            }
            _ => {
                return self.report_gap("a publication is invalid, or of another namespace than its subject");
            }
        };
        match published {
            Ok(()) => self.connection.metrics.imported.inc(),
            Err(PublishError::Stopped) => {}
            Err(error) => {
                self.connection.metrics.gaps.inc();
                self.refused = Some(error.to_string());
            }
        }
    }

    /// Asks an origin for what is missing, if that is due.
    async fn fetch(&mut self, origin: &str) {
        let connection = &self.connection;
        let window = self.origins.get_mut(origin).filter(|_| connection.is_connected());
        let Some(fetch) = window.and_then(|window| window.fetch(connection.now_ms())) else { return };
        connection.metrics.fetches.inc();
        let (subject, inbox) = (connection.fetch_subject(&self.namespace, origin), self.inbox.clone());
        let _ = timeout(SEND_WAIT, connection.send(subject, Some(inbox), &fetch)).await;
    }

    fn tick(&mut self, is_connected: bool) {
        if let Some(error) = self.refused.take() {
            tracing::warn!(namespace = self.namespace, error, "publications of another server are refused");
        }
        if let Some(mirror) = &mut self.mirror {
            let now_ms = self.connection.now_ms();
            mirror.renew_if_due();
            mirror.note_owners(self.origins.values().filter(|it| it.is_established(now_ms)).count());
        }
        self.reported = false;
        let (outage, silence) = (self.check_connection(is_connected), self.check_origins());
        if let Some(reason) = self.unreported.take().or(outage).or(silence) {
            self.report_gap(reason);
        }
    }

    /// Returns the reason of a gap if NATS has been away for too long: there may be origins that
    /// were never heard. There is another when it is back, for those who have subscribed since.
    fn check_connection(&mut self, is_connected: bool) -> Option<&'static str> {
        if !is_connected {
            self.disconnected += 1;
            let reason = "NATS cannot be reached, or refuses the subscription";
            return (self.disconnected == PATIENCE_HEARTBEATS + 1).then_some(reason);
        }
        let (missed, now_ms) = (std::mem::take(&mut self.disconnected), self.connection.now_ms());
        if missed > 0 {
            self.origins.values_mut().for_each(|window| window.expect_again(now_ms));
        }
        (missed > PATIENCE_HEARTBEATS).then_some("NATS is back after an outage")
    }

    /// Returns the reason of a gap if an origin has become silent. There is another when it is
    /// given up: it may have gone on publishing for those who have subscribed since.
    fn check_origins(&mut self) -> Option<&'static str> {
        let now_ms = self.connection.now_ms();
        let forgotten = self.origins.extract_if(|_, window| window.is_forgotten(now_ms));
        let lost = forgotten.filter(|(_, window)| !window.is_over()).count();
        let silent =
            self.origins.values_mut().map(|window| window.times_out(now_ms)).filter(|it| *it).count();
        (lost + silent > 0).then_some("another server does not answer")
    }

    fn report_gap(&mut self, reason: &'static str) {
        if std::mem::replace(&mut self.reported, true) {
            self.unreported = Some(reason);
            return;
        }
        tracing::warn!(namespace = self.namespace, reason, "publications of other servers may be missing");
        if let Some(mirror) = &mut self.mirror {
            let is_awaited = self.disconnected == 0 && self.origins.values().any(ReceiveWindow::is_awaited);
            return mirror.note_loss(is_awaited);
        }
        self.connection.metrics.gaps.inc();
        self.hub.report_remote_gap(&self.namespace);
    }
}
