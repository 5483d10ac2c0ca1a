//! The transactional outbox of webhooks. An event is written in the commit of its change, and
//! deleted once each webhook has a delivery for it, so a crash neither loses nor doubles one.

use std::time::Duration;

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use store::{Command, Condition, Expiry, Value, View};
use telemetry::{RequestLabels, in_request};
use tokio::sync::Notify;

use super::{Webhook, Webhooks};
use crate::error::ResearchError;
use crate::id::{Record, RecordId, Time};
use crate::records::{self, RecordStore};
use crate::{Actor, Domain, Project, Research, ResearchEvent, Run};

#[cfg(test)]
#[path = "outbox_tests.rs"]
mod tests;

/// The capacity of the outbox. Further events are dropped and logged.
const ENTRIES_MAX: usize = 10_000;

/// How many of them one user may cause. Further changes of that user are refused.
const OWN_MAX: usize = 500;

/// How long an entry counts for its author at most: one that cannot be decrypted names none.
const COUNTED_MS: u64 = 3_600_000;

/// Entries that one commit deletes, and deliveries that are written at once (group commit).
const BATCH: usize = 64;

/// The pause after the store has failed, and of a worker while the outbox has no room.
const RETRY: Duration = Duration::from_secs(5);

/// An event that waits for its deliveries.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum OutboxEntry {
    Event(StoredEvent),
    /// The rank of the algorithm is only known after the commit of its runs.
    Leaderboard {
        domain: Domain,
        algorithm: String,
    },
}

/// The stored form of a [`ResearchEvent`].
#[derive(Serialize, Deserialize)]
pub(crate) struct StoredEvent {
    kind: String,
    at: Time,
    data: Json,
    project: Option<RecordId<Project>>,
    members: Option<Vec<String>>,
    request: Option<String>,
    trace: Option<String>,
    /// The user whose share of the outbox it takes.
    author: Option<String>,
}

impl Record for OutboxEntry {
    const KIND: &'static str = "outbox";
    const PREFIX: &'static str = "out";
    const SEALED: bool = true;
}

/// The command that adds an event, if there are webhooks.
pub(crate) fn put(records: &RecordStore, event: &ResearchEvent) -> Option<Command> {
    put_entry(records, RecordId::generate(), || OutboxEntry::Event(StoredEvent::new(event.clone(), records)))
}

/// The commands that add an event within the share of the user who has caused it.
///
/// # Errors
/// If that share is used up (back-pressure).
pub(crate) fn put_for(
    records: &RecordStore,
    actor: &Actor,
    event: &ResearchEvent,
) -> Result<Vec<Command>, ResearchError> {
    let (id, author) = (RecordId::generate(), actor.subject.as_deref().unwrap_or_default());
    let entry = || {
        OutboxEntry::Event(StoredEvent {
            author: Some(author.to_owned()),
            ..StoredEvent::new(event.clone(), records)
        })
    };
    let Some(put) = put_entry(records, id, entry) else { return Ok(Vec::new()) };
    let (view, own) = (records.view(), records::created_by::<OutboxEntry>(Some(author)));
    records::check_share(&view, actor, &own, (OWN_MAX, "changes whose webhooks are not called yet"))?;
    let (key, value) = (format!("{own}{}", id.digits()).into_bytes().into(), Value::bytes(&b""[..]));
    let expiry = Expiry::At(view.now_ms() + COUNTED_MS);
    Ok(vec![put, Command::Set { key, value, condition: Condition::Always, expiry }])
}

/// The command that adds the leaderboard event of a run, if there are webhooks.
pub(crate) fn put_leaderboard(records: &RecordStore, run: &Run) -> Option<Command> {
    put_entry(records, RecordId::generate(), || OutboxEntry::Leaderboard {
        domain: run.domain,
        algorithm: run.algorithm.clone(),
    })
}

/// Back-pressure for workers: waits while the outbox is half full.
pub(crate) async fn wait_for_room(records: &RecordStore) {
    while records.view().count(records::all::<OutboxEntry>().as_bytes()) >= ENTRIES_MAX / 2 {
        tokio::time::sleep(RETRY).await;
    }
}

fn put_entry(
    records: &RecordStore,
    id: RecordId<OutboxEntry>,
    entry: impl FnOnce() -> OutboxEntry,
) -> Option<Command> {
    let view = records.view();
    if view.count(records::all::<Webhook>().as_bytes()) == 0 {
        return None;
    }
    if view.count(records::all::<OutboxEntry>().as_bytes()) >= ENTRIES_MAX {
        tracing::error!(limit = ENTRIES_MAX, "webhooks are not called for an event: the outbox is full");
        return None;
    }
    Some(records.put(id, &entry()))
}

impl StoredEvent {
    fn new(
        ResearchEvent { kind, data, project, members, cause, .. }: ResearchEvent,
        records: &RecordStore,
    ) -> Self {
        let request = cause.map(|cause| String::from_utf8_lossy(&cause.id).into_owned());
        let trace = cause.and_then(|cause| cause.trace).map(|trace| trace.to_string());
        Self {
            kind: kind.to_owned(),
            at: Time(records.store.now_ms()),
            data,
            project,
            members,
            request,
            trace,
            author: None,
        }
    }

    fn cause(&self) -> Option<RequestLabels> {
        let id = self.request.as_ref()?.as_bytes().try_into().ok()?;
        Some(RequestLabels { id, user: None, trace: self.trace.as_ref().and_then(|it| it.parse().ok()) })
    }
}

impl Research {
    /// Turns entries into deliveries, for ever. `pending` is notified of new ones.
    pub(crate) async fn relay_outbox(&self, pending: &Notify) {
        loop {
            match self.relay_batch().await {
                Ok(0) => pending.notified().await,
                Ok(_) => {}
                Err(error) => {
                    tracing::warn!(%error, "events wait in the outbox of webhooks");
                    tokio::time::sleep(RETRY).await;
                }
            }
        }
    }

    /// Relays the oldest entries, and returns how many there were.
    async fn relay_batch(&self) -> Result<usize, ResearchError> {
        let (records, prefix) = (&self.webhooks.records, records::all::<OutboxEntry>());
        let view = records.view();
        let ids =
            view.prefix(prefix.as_bytes()).filter_map(|(key, _)| RecordId::of_digits(&key[prefix.len()..]));
        let ids: Vec<RecordId<OutboxEntry>> = ids.take(BATCH).collect();
        if ids.is_empty() {
            return Ok(0);
        }
        let webhooks = self.webhooks.all(&view);
        let mut deletions =
            Vec::from_iter(ids.iter().map(|id| Command::delete(records::key(*id).into_bytes())));
        for (id, entry) in records.get_all(&view, &ids) {
            let event = match entry {
                OutboxEntry::Event(event) => event,
                OutboxEntry::Leaderboard { domain, algorithm } => {
                    StoredEvent::new(self.runs.leaderboard_event(domain, &algorithm), records)
                }
            };
            deletions.extend(event.author.as_deref().map(|author| records::uncounted(Some(author), id)));
            let enqueued = self.webhooks.enqueue_all(&webhooks, id, &event);
            match event.cause() {
                // The calls belong to the trace of the request that has caused the event.
                Some(cause) => in_request(cause, enqueued).await?,
                None => enqueued.await?,
            }
            // An event without deliveries awaits nothing.
            tokio::task::yield_now().await;
        }
        records.write(deletions).await?;
        Ok(ids.len())
    }
}

impl Webhooks {
    /// Enqueues the deliveries of an event that do not exist yet.
    async fn enqueue_all(
        &self,
        webhooks: &[Webhook],
        entry: RecordId<OutboxEntry>,
        event: &StoredEvent,
    ) -> Result<(), ResearchError> {
        let view = self.records.view();
        let body = json!({ "type": event.kind, "timestamp": event.at, "data": event.data }).to_string();
        let is_due = |(webhook, id): &(&Webhook, _)| {
            self.receives(&view, webhook, event) && self.delivery(&view, webhook.id, *id).is_err()
        };
        let due: Vec<_> =
            webhooks.iter().map(|it| (it, RecordId::of_pair(entry, it.id))).filter(is_due).collect();
        for batch in due.chunks(BATCH) {
            let writes =
                batch.iter().map(|(it, id)| self.enqueue(it, *id, (event.kind.clone(), body.clone()), false));
            for (written, (webhook, _)) in join_all(writes).await.into_iter().zip(batch) {
                match written {
                    Ok(()) => {}
                    Err(error @ ResearchError::Store(_)) => return Err(error),
                    // The full queue of one user must not hold up the webhooks of others.
                    Err(error) => {
                        tracing::error!(%error, webhook = %webhook.id, event = event.kind, "a webhook is not called");
                    }
                }
            }
        }
        Ok(())
    }

    /// Whether a webhook wants an event, and its owner may see it.
    fn receives(&self, view: &View, webhook: &Webhook, event: &StoredEvent) -> bool {
        let owner = Actor { subject: webhook.user_id.clone(), ..Actor::default() };
        let is_member = |members: &Vec<String>| owner.subject.as_ref().is_some_and(|it| members.contains(it));
        webhook.enabled
            && webhook.events.contains(&event.kind)
            && self.may_deliver(webhook)
            && event.members.as_ref().is_none_or(is_member)
            && event.project.is_none_or(|project| self.projects.access(view, &owner, project).is_ok())
    }
}
