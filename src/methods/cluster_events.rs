//! The topic `cluster:events`: what happens to the nodes of a cluster, as
//! `{type, timestamp, data}`. Its history is durable, so a subscriber that resumes after a
//! fail-over learns of that too.

use std::time::Duration;

use ::cluster::Administrator;
use ::cluster::reports::{ClusterPeer, ClusterStatus, LatencyReport};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::cluster::PERMISSION;
use crate::api::IgnoredParams;
use base::{Clock, DurationOption};
use hub::{Access, Hub, NamespaceOptions, PublishRequest, TopicOptions};
use protocol::Payload;
use session::dispatch::{Context, MethodError, MethodOptions, RegistryBuilder};
use store::{Command, Store, Value};

const CLUSTER_EVENTS: &str = "cluster:events";

pub(super) const MAY_SUBSCRIBE: &str = "cluster:maySubscribe";

/// The store key of the members as they were published. The next leader goes on from there.
const PUBLISHED_MEMBERS: &[u8] = b"cluster:published-members";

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
pub async fn publish_cluster_events(administrator: Administrator, hub: Hub, store: Store) {
    let (mut before, clock) = (None::<ClusterStatus>, store.clock());
    let mut published = published_members(&hub, &store).await;
    for look in (1_u64..).take_while(|_| !hub.is_closed()) {
        let now = ClusterState { status: administrator.status(), latency: administrator.latency() };
        let known = published.as_deref().unwrap_or_default();
        let members = now.members(known);
        let mut events = Vec::from_iter(before.is_none().then(|| ("state_change", json!(now.status.node))));
        events.extend(member_changes(published.as_ref().unwrap_or(&members), &members));
        events.extend(now.reachability_changes(known, &members));
        if before.is_some_and(|before| before.snapshot != now.status.snapshot) {
            events.push(("snapshot", json!(now.status.snapshot)));
        }
        let mut are_published = true;
        for (kind, data) in events {
            are_published &= publish(&hub, clock, kind, &data).await;
        }
        if are_published && published.as_ref() != Some(&members) {
            let value = Value::json(json!(members).to_string().into_bytes());
            // If this fails, the next leader repeats the events.
            drop(store.run(Command::set(PUBLISHED_MEMBERS, value)).await);
        }
        published = Some(members);
        if look.is_multiple_of(LOOKS_PER_UPDATE) {
            publish(&hub, clock, STATUS_UPDATE, &json!(now.status)).await;
        }
        before = Some(now.status);
        tokio::time::sleep(LOOK).await;
    }
}

/// The members as the events of earlier leaders describe them.
async fn published_members(hub: &Hub, store: &Store) -> Option<Vec<PublishedMember>> {
    let mut members: Vec<PublishedMember> =
        serde_json::from_slice(store.view().value(PUBLISHED_MEMBERS)?.as_bytes()).ok()?;
    // A leader that loses its majority writes an event, but not the members after it.
    hub.preload(&[CLUSTER_EVENTS.to_owned()]).await;
    let history = hub.history(CLUSTER_EVENTS, None, usize::MAX).ok().and_then(|(_, history)| history.ok());
    for event in history.iter().flatten().filter_map(|entry| entry.data.read::<Json>().ok()) {
        // Its name may have passed to a new node since.
        if event["data"]["id"].as_u64().is_some_and(|id| members.iter().all(|member| member.id != id)) {
            continue;
        }
        let named = members.iter_mut().filter(|member| event["data"]["name"] == member.name);
        if let Some(change @ ("reachable" | "unreachable")) = event["data"]["change"].as_str() {
            named.for_each(|member| member.unreachable = change == "unreachable");
        }
    }
    Some(members)
}

const STATUS_UPDATE: &str = "status_update";

/// Returns whether the event was published.
async fn publish(hub: &Hub, clock: &Clock, kind: &str, data: &Json) -> bool {
    let Ok(event) = Payload::json(&json!({ "type": kind, "timestamp": clock.now_ms(), "data": data })) else {
        return false;
    };
    let (tags, ephemeral) = ([("type".to_owned(), kind.to_owned())].into(), kind == STATUS_UPDATE);
    let request = PublishRequest { tags, ephemeral, ..PublishRequest::new(CLUSTER_EVENTS, event) };
    let published = hub.start_publication(request).await;
    published
        .inspect_err(|error| tracing::debug!(%error, kind, "an event of the cluster was not published"))
        .is_ok()
}

/// The type of an event, and its data.
type ClusterEvent = (&'static str, Json);

/// What the events say about a member.
#[derive(PartialEq, Serialize, Deserialize)]
struct PublishedMember {
    id: u64,
    name: String,
    address: String,
    votes: bool,
    #[serde(default)]
    unreachable: bool,
}

impl PublishedMember {
    fn event(&self, change: &str) -> ClusterEvent {
        let Self { id, name, address, .. } = self;
        ("peer_change", json!({ "change": change, "id": id, "name": name, "address": address }))
    }
}

fn member_changes(before: &[PublishedMember], now: &[PublishedMember]) -> Vec<ClusterEvent> {
    let removed = before.iter().filter(|known| now.iter().all(|member| member.id != known.id));
    let mut events = Vec::from_iter(removed.map(|member| member.event("removed")));
    for member in now {
        let voted = before.iter().find(|known| known.id == member.id).map(|known| known.votes);
        events.extend(voted.is_none().then(|| member.event("added")));
        events.extend((member.votes && voted != Some(true)).then(|| member.event("promoted")));
    }
    events
}

/// The answers of `cluster:status` and `cluster:latency` at one moment.
struct ClusterState {
    status: ClusterStatus,
    latency: LatencyReport,
}

impl ClusterState {
    /// The members. A new leader that has no verdict on one yet keeps the one that is `known`.
    fn members(&self, known: &[PublishedMember]) -> Vec<PublishedMember> {
        let member = |peer: &ClusterPeer| {
            let unreachable = match self.latency.peers.get(&peer.name) {
                _ if peer.name == self.status.node.name => false,
                Some(latency) if latency.connection_healthy || !latency.reachable => !latency.reachable,
                _ => is_unreachable(known, &peer.name),
            };
            let (name, address) = (peer.name.clone(), peer.address.clone());
            PublishedMember { id: peer.id, name, address, votes: peer.votes, unreachable }
        };
        self.status.peers.iter().map(member).collect()
    }

    fn reachability_changes(&self, before: &[PublishedMember], now: &[PublishedMember]) -> Vec<ClusterEvent> {
        // A replacement has the name of the dead node before it.
        let is_last_heard = |member: &&PublishedMember| {
            let named = self.status.peers.iter().filter(|peer| peer.name == member.name);
            named.min_by_key(|peer| peer.contact_ms.unwrap_or(u64::MAX)).is_some_and(|it| it.id == member.id)
        };
        let changed = now.iter().filter(|it| it.unreachable != is_unreachable(before, &it.name));
        let event = |it: &PublishedMember| it.event(if it.unreachable { "unreachable" } else { "reachable" });
        changed.filter(is_last_heard).map(event).collect()
    }
}

fn is_unreachable(members: &[PublishedMember], name: &str) -> bool {
    members.iter().any(|member| member.name == name && member.unreachable)
}
