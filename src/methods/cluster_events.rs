//! The topic `cluster:events`: what happens to the nodes of a cluster, as
//! `{type, timestamp, data}`. Its history is durable, so a subscriber that resumes after a
//! fail-over learns of that too.

use std::time::Duration;

use ::cluster::Administrator;
use ::cluster::reports::{ClusterPeer, ClusterStatus, LatencyReport};
use serde_json::{Value as Json, json};

use super::cluster::PERMISSION;
use crate::api::IgnoredParams;
use base::{Clock, DurationOption};
use hub::{Access, Hub, NamespaceOptions, PublishRequest, TopicOptions};
use protocol::Payload;
use session::dispatch::{Context, MethodError, MethodOptions, RegistryBuilder};

const CLUSTER_EVENTS: &str = "cluster:events";

pub(super) const MAY_SUBSCRIBE: &str = "cluster:maySubscribe";

/// The time between looks at the cluster, and the looks from one `status_update` to the next.
const LOOK: Duration = Duration::from_millis(250);
const LOOKS_PER_UPDATE: u64 = 20;

/// Adds the namespace of the events.
pub fn add_cluster_topics(to: &mut TopicOptions) {
    let rules = NamespaceOptions {
        subscribe: Access::Method(MAY_SUBSCRIBE.to_owned()),
        durable: true,
        history_age: DurationOption::secs(7 * 86_400),
        ..NamespaceOptions::default()
    };
    to.namespaces.insert("cluster".to_owned(), rules);
}

/// Registers the method that decides who may subscribe.
pub(super) fn add_access_rule(to: &mut RegistryBuilder) {
    let mut options = MethodOptions::described("Whether a caller may subscribe to events of the cluster.");
    (options.private, options.permission) = (true, Some(PERMISSION.to_owned()));
    to.built_in(MAY_SUBSCRIBE, options, async |_: Context, _: IgnoredParams| Ok::<_, MethodError>(true));
}

/// Publishes the events until the hub is closed.
pub async fn publish_cluster_events(administrator: Administrator, hub: Hub, clock: Clock) {
    let mut before = None;
    for look in (1_u64..).take_while(|_| !hub.is_closed()) {
        let now = ClusterState { status: administrator.status(), latency: administrator.latency() };
        for (kind, data) in now.changes_since(before.as_ref()) {
            publish(&hub, &clock, kind, &data).await;
        }
        if look.is_multiple_of(LOOKS_PER_UPDATE) {
            publish(&hub, &clock, STATUS_UPDATE, &json!(now.status)).await;
        }
        before = Some(now);
        tokio::time::sleep(LOOK).await;
    }
}

const STATUS_UPDATE: &str = "status_update";

async fn publish(hub: &Hub, clock: &Clock, kind: &str, data: &Json) {
    let Ok(event) = Payload::json(&json!({ "type": kind, "timestamp": clock.now_ms(), "data": data })) else {
        return;
    };
    let (tags, ephemeral) = ([("type".to_owned(), kind.to_owned())].into(), kind == STATUS_UPDATE);
    let request = PublishRequest { tags, ephemeral, ..PublishRequest::new(CLUSTER_EVENTS, event) };
    if let Err(error) = hub.start_publication(request).await {
        tracing::debug!(%error, kind, "an event of the cluster was not published");
    }
}

/// The answers of `cluster:status` and `cluster:latency` at one moment.
struct ClusterState {
    status: ClusterStatus,
    latency: LatencyReport,
}

impl ClusterState {
    fn peer(&self, id: u64) -> Option<&ClusterPeer> {
        self.status.peers.iter().find(|peer| peer.id == id)
    }

    fn is_unreachable(&self, peer: &ClusterPeer) -> bool {
        self.latency.peers.get(&peer.name).is_some_and(|latency| !latency.reachable)
    }

    /// The events, each with its type. Without an earlier state, this node has just begun to lead.
    fn changes_since(&self, before: Option<&Self>) -> Vec<(&'static str, Json)> {
        let peer_change = |peer: &ClusterPeer, change: &str| {
            ("peer_change", json!({ "change": change, "name": peer.name, "address": peer.address }))
        };
        let Some(before) = before else {
            let unreachable = self.status.peers.iter().filter(|peer| self.is_unreachable(peer));
            let unreachable = unreachable.map(|peer| peer_change(peer, "unreachable"));
            return [("state_change", json!(self.status.node))].into_iter().chain(unreachable).collect();
        };
        let removed = before.status.peers.iter().filter(|peer| self.peer(peer.id).is_none());
        let mut events: Vec<_> = removed.map(|peer| peer_change(peer, "removed")).collect();
        for peer in &self.status.peers {
            events.extend(self.changes_of(peer, before).map(|change| peer_change(peer, change)));
        }
        if self.status.snapshot != before.status.snapshot {
            events.push(("snapshot", json!(self.status.snapshot)));
        }
        events
    }

    fn changes_of(&self, peer: &ClusterPeer, before: &Self) -> impl Iterator<Item = &'static str> {
        let known = before.peer(peer.id);
        let voted = known.is_some_and(|known| known.votes);
        let (was_unreachable, is_unreachable) = (before.is_unreachable(peer), self.is_unreachable(peer));
        let changes = [
            (known.is_none(), "added"),
            (peer.votes && !voted, "promoted"),
            (is_unreachable && !was_unreachable, "unreachable"),
            (was_unreachable && !is_unreachable, "reachable"),
        ];
        changes.into_iter().filter_map(|(holds, change)| holds.then_some(change))
    }
}
