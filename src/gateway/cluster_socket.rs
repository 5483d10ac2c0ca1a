//! `/ws/cluster`: the events of a cluster for dashboards that speak plain WebSocket, as messages
//! `{type, timestamp, data}`. It calls the same methods as everybody, so it needs the same
//! permission.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;

use actix_http::RequestHead;
use futures_util::StreamExt;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::health::iso_time;
use super::other_protocol::{self, Negotiated, send_json};
use super::state::GatewayState;
use crate::api;
use base::Clock;
use cluster::ForwardingNode;
use session::{Caller, Feed, FeedItem, Link, MessageSocket, MethodFailure, SocketMessages};

/// What a client can subscribe to, and whether it begins with it.
const SUBSCRIPTIONS: [(&str, bool); 7] = [
    ("status", true),
    ("state_change", true),
    ("peer_change", true),
    ("snapshot", false),
    ("latency", false),
    ("uptime", false),
    ("custom_metrics", false),
];

/// Reports that are sent with each status, and their methods.
const REPORTS: [(&str, &str); 3] = [
    ("latency", api::CLUSTER_LATENCY.name),
    ("uptime", api::CLUSTER_UPTIME.name),
    ("custom_metrics", api::METRICS_DEFINITIONS.name),
];

/// The close code for a client that may not have the events.
const POLICY_VIOLATION: u16 = 1008;

pub(super) fn serves(request: &RequestHead) -> bool {
    request.uri.path() == "/ws/cluster"
}

/// Decides about the handshake.
pub(super) async fn negotiate(
    gateway: &GatewayState,
    request: &RequestHead,
    via: Option<ForwardingNode>,
) -> Negotiated<MessageSocket> {
    let clock = gateway.shared.clock.clone();
    let talk = async move |caller, link, messages| {
        let mut client = Dashboard { caller, link, clock, subscribed: SUBSCRIPTIONS.into() };
        if let Err(failure) = client.talk(messages).await {
            client.send_failure(&failure).await;
            client.link.close_with(POLICY_VIOLATION, failure.code.into());
        }
    };
    other_protocol::accept_messages(gateway, request, via, talk).await
}

/// A message of a client.
#[derive(Deserialize)]
struct Command {
    #[serde(rename = "type")]
    kind: String,
    #[serde(default)]
    data: Option<BTreeMap<String, bool>>,
}

struct Dashboard {
    caller: Caller,
    link: Arc<Link>,
    clock: Clock,
    subscribed: BTreeMap<&'static str, bool>,
}

impl Dashboard {
    async fn talk(&mut self, messages: SocketMessages) -> Result<(), MethodFailure> {
        let feed =
            Feed::Topic { topic: "cluster:events".to_owned(), since: None, filter: None, presence: false };
        // The subscription first, so that no change falls between it and the status.
        let mut events = pin!(self.caller.follow(feed));
        self.send("status", self.caller.call(api::CLUSTER_STATUS.name, None).await?).await;
        loop {
            tokio::select! {
                message = messages.next() => match message {
                    Some(text) => if let Err(problem) = self.obey(&text).await {
                        self.send("error", json!({ "code": "INVALID_MESSAGE", "message": problem })).await;
                    },
                    None => return Ok(()),
                },
                Some(item) = events.next() => if let FeedItem::Event(event) = item? {
                    self.pass_on(&event.parse()["data"]).await;
                },
            }
        }
    }

    async fn obey(&mut self, text: &str) -> Result<(), String> {
        let Command { kind, data } = protocol::parse_json(text).map_err(|error| error.to_string())?;
        let wanted = match (kind.as_str(), data) {
            ("ping", _) => {
                self.send("pong", Json::Null).await;
                return Ok(());
            }
            ("subscribe", Some(wanted)) => wanted,
            ("subscribe", None) => SUBSCRIPTIONS.map(|(name, _)| (name.to_owned(), true)).into(),
            ("unsubscribe", Some(named)) => {
                named.into_iter().filter(|it| it.1).map(|it| (it.0, false)).collect()
            }
            ("unsubscribe", None) => SUBSCRIPTIONS.map(|(name, _)| (name.to_owned(), false)).into(),
            _ => return Err("type must be \"subscribe\", \"unsubscribe\" or \"ping\"".to_owned()),
        };
        if let Some(unknown) = wanted.keys().find(|name| !self.subscribed.contains_key(name.as_str())) {
            return Err(format!(
                "\"{unknown}\" is none of {}",
                SUBSCRIPTIONS.map(|(name, _)| name).join(", ")
            ));
        }
        for (name, subscribed) in &mut self.subscribed {
            *subscribed = wanted.get(*name).copied().unwrap_or(*subscribed);
        }
        self.send("subscribed", json!(self.subscribed)).await;
        self.send_reports().await;
        Ok(())
    }

    async fn pass_on(&self, event: &Json) {
        let kind = event["type"].as_str().unwrap_or_default();
        let is_status = kind == "status_update";
        if self.subscribed.get(if is_status { "status" } else { kind }) == Some(&true) {
            self.send(kind, event["data"].clone()).await;
        }
        if is_status {
            self.send_reports().await;
        }
    }

    async fn send_reports(&self) {
        for (kind, method) in REPORTS.iter().filter(|(kind, _)| self.subscribed.get(kind) == Some(&true)) {
            match self.caller.call(method, None).await {
                Ok(report) => self.send(kind, report).await,
                Err(failure) => self.send_failure(&failure).await,
            }
        }
    }

    async fn send_failure(&self, failure: &MethodFailure) {
        self.send("error", json!({ "code": failure.code, "message": failure.message })).await;
    }

    async fn send(&self, kind: &str, data: Json) {
        let timestamp = iso_time(self.clock.now_ms());
        send_json(&self.link, &json!({ "type": kind, "timestamp": timestamp, "data": data })).await;
    }
}
