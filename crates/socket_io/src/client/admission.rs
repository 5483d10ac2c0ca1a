//! Admits a new client: asks the method `connect`, then subscribes to the topics of the rules.
//!
//! A method may be unavailable, as after a fail-over. The server retries it, because a refused
//! client gives up, and a disconnected one reconnects without backoff.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::Instant;

use super::{Call, NamespaceClient};
use crate::events;
use crate::packet::{Packet, PacketKind};
use base::Random;
use protocol::{ErrorCode, Failure};
use session::VirtualConnection;

/// The limits of the exponential backoff, with full jitter.
const BACKOFF_MIN: Duration = Duration::from_millis(500);
const BACKOFF_MAX: Duration = Duration::from_secs(10);

/// A call that the server makes for a new client.
pub(super) enum AdmissionStep {
    Connect { payload: Box<Value> },
    Subscribe { topic: String, is_retry: bool },
}

/// The steps that wait for another attempt.
#[derive(Default)]
pub(super) struct AdmissionRetries {
    steps: Vec<AdmissionStep>,
    backoff: Duration,
    pub(super) at: Option<Instant>,
}

impl NamespaceClient {
    pub(super) fn admit(&mut self, auth: &Value, connection: &mut VirtualConnection) {
        if self.io.options().connect.is_empty() {
            return self.subscribe(connection);
        }
        let payload = Box::new(json!({ "namespace": self.namespace, "auth": auth }));
        self.begin_step(AdmissionStep::Connect { payload }, connection);
    }

    /// The client is connected once it hears each topic, or is told why it does not.
    fn subscribe(&mut self, connection: &mut VirtualConnection) {
        (self.admitted, self.retries) = (true, None);
        let topics: Vec<String> = self.io.topics().cloned().collect();
        self.subscribing = topics.len();
        if topics.is_empty() {
            self.greet();
        }
        for topic in topics {
            self.begin_step(AdmissionStep::Subscribe { topic, is_retry: false }, connection);
        }
    }

    fn begin_step(&mut self, step: AdmissionStep, connection: &mut VirtualConnection) {
        let (method, payload) = match &step {
            AdmissionStep::Connect { payload } => (self.io.options().connect.clone(), (**payload).clone()),
            AdmissionStep::Subscribe { topic, .. } => ("topic:subscribe".into(), json!({ "topic": topic })),
        };
        self.call(connection, &method, Some(payload), Call::Admission(step));
    }

    /// Returns whether the client stays.
    pub(super) fn step_ended(
        &mut self,
        step: AdmissionStep,
        failure: Option<Failure<'_>>,
        connection: &mut VirtualConnection,
    ) -> bool {
        match (step, failure) {
            (AdmissionStep::Subscribe { topic, is_retry }, failure) => {
                self.subscribed(topic, is_retry, failure)
            }
            (_, None) => self.subscribe(connection),
            (step, Some(failure)) if is_unavailable(&failure) => {
                // Broadcasts would pile up while the client waits.
                self.to.discard_waiting();
                self.retry_later(step, &failure);
            }
            (_, Some(failure)) => {
                let error = json!({ "message": failure.message, "data": events::error(&failure) });
                self.to.send(Packet::new(PacketKind::ConnectError, &self.namespace, None, Some(error)));
                return false;
            }
        }
        true
    }

    fn subscribed(&mut self, topic: String, is_retry: bool, failure: Option<Failure<'_>>) {
        if let Some(failure) = failure {
            if !is_retry || !is_unavailable(&failure) {
                let mut error = events::error(&failure);
                error["event"] = self.io.event_of(&topic).into();
                self.to.emit("exception", vec![error], None);
            }
            if is_unavailable(&failure) {
                self.retry_later(AdmissionStep::Subscribe { topic, is_retry: true }, &failure);
            }
        }
        if !is_retry {
            self.subscribing -= 1;
            if self.subscribing == 0 {
                self.greet();
            }
        }
    }

    fn retry_later(&mut self, step: AdmissionStep, failure: &Failure<'_>) {
        let retries = self.retries.get_or_insert_with(|| {
            tracing::warn!(error = %failure.message, "a Socket.IO client waits for a method that is unavailable");
            Box::default()
        });
        retries.steps.push(step);
        if retries.at.is_none() {
            retries.backoff = (retries.backoff * 2).clamp(BACKOFF_MIN, BACKOFF_MAX);
            retries.at = Some(Instant::now() + Random::from_system().up_to(retries.backoff));
        }
    }

    /// Stops retrying the topics in the parameters of `topic:unsubscribe`.
    pub(super) fn cancel_retries(&mut self, params: &Value) {
        let Some(retries) = &mut self.retries else { return };
        let is_cancelled = |step: &AdmissionStep| {
            let mut named = params["topics"].as_array().into_iter().flatten().chain([&params["topic"]]);
            matches!(step, AdmissionStep::Subscribe { topic, is_retry: true } if named.any(|it| it == topic))
        };
        retries.steps.retain(|step| !is_cancelled(step));
        self.calls.retain(|_, call| !matches!(call, Call::Admission(step) if is_cancelled(step)));
    }

    pub(super) fn retry(&mut self, connection: &mut VirtualConnection) {
        let Some(retries) = &mut self.retries else { return };
        retries.at = None;
        for step in std::mem::take(&mut retries.steps) {
            self.begin_step(step, connection);
        }
    }
}

fn is_unavailable(failure: &Failure<'_>) -> bool {
    ErrorCode::named(&failure.code).is_some_and(ErrorCode::is_unavailable)
}
