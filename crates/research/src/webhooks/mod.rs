//! Webhooks: an address of somebody's application that is called for each event. Calls are signed,
//! tried again by the job queue, and recorded.

mod address;
mod delivery;
mod history;
pub(crate) mod outbox;
mod webhook;

use accounts::AuditEntry;
use serde_json::json;
use serde_json::value::to_raw_value;

pub use delivery::{DELIVERY_JOB, Delivery};
pub use webhook::Webhook;

use self::delivery::{WebhookCall, deliveries_of};
use self::webhook::{check_url, new_secret};
use crate::actor::Actor;
use crate::error::ResearchError;
use crate::events::EVENT_KINDS;
use crate::id::{Record, RecordId, Time};
use crate::options::ResearchOptions;
use crate::projects::Projects;
use crate::records::{self, RecordChange, RecordStore};
use base::Bulkhead;
use jobs::{Backoff, JobOwner, JobQueue, NewJob};
use store::{Command, View};

/// The most webhooks of one user, and of all.
const OWN_MAX: usize = 20;
const WEBHOOKS_MAX: usize = 1_000;

/// Attempts of one delivery, and the waits between them.
const ATTEMPTS: u32 = 5;
const BACKOFF: Backoff = Backoff { initial_ms: 5_000, max_ms: 600_000 };

/// How long receivers have to learn a new secret.
const OLD_SECRET_MS: u64 = 86_400_000;
const OLD_SECRETS_MAX: usize = 5;

/// The webhooks of the workspace. Clones share them.
#[derive(Clone, Debug)]
pub struct Webhooks {
    pub(crate) records: RecordStore,
    pub(crate) projects: Projects,
    pub(crate) queue: Option<JobQueue>,
    pub(crate) options: ResearchOptions,
    /// One delivery by hand at a time for each webhook, so that each sees those before it.
    pub(crate) redeliveries: Bulkhead,
}

impl Webhooks {
    /// Creates a webhook. The answer alone has its secret.
    ///
    /// # Errors
    /// If the address or an event is invalid, or there are too many.
    pub async fn create(
        &self,
        actor: &Actor,
        url: String,
        events: Vec<String>,
    ) -> Result<Webhook, ResearchError> {
        check_url(&url)?;
        if let Some(unknown) = events.iter().find(|event| !EVENT_KINDS.contains(&event.as_str())) {
            let problem = format!("\"{unknown}\" is no event: use {}", EVENT_KINDS.join(", "));
            return Err(ResearchError::invalid("events", problem));
        }
        let is_wanted = |kind: &String| events.is_empty() || events.contains(kind);
        let webhook = Webhook {
            id: RecordId::generate(),
            url,
            events: EVENT_KINDS.map(str::to_owned).into_iter().filter(is_wanted).collect(),
            secret: Some(new_secret()),
            old_secrets: Vec::new(),
            enabled: true,
            failures: 0,
            created_at: Time(self.records.store.now_ms()),
            user_id: actor.subject.clone(),
            key_id: actor.api_key.map(|id| id.simple().to_string()),
        };
        let me = self.clone();
        let plan = move |records: &RecordStore, view: &View| {
            let all = me.all(view);
            let own = all.iter().filter(|it| it.user_id == webhook.user_id).count();
            if own >= OWN_MAX || all.len() >= WEBHOOKS_MAX {
                let text = format!("there are {own} of yours and {} of all: delete old ones", all.len());
                return Err(ResearchError::Full(text));
            }
            // The rest of an address may be as secret as a password.
            let host =
                webhook.url.parse::<ureq::http::Uri>().ok().and_then(|it| it.host().map(str::to_owned));
            let after = json!({ "host": host, "events": webhook.events });
            let entry = AuditEntry::done("webhook.create", format!("webhook:{}", webhook.id));
            let commands = vec![records.put(webhook.id, &webhook)];
            Ok(RecordChange { entry: entry.with_change(None, Some(after)), commands, result: webhook })
        };
        self.records.change(&actor.caller, plan).await
    }

    /// Lists the caller's webhooks without their secrets; administrators see all.
    pub fn list(&self, actor: &Actor) -> Vec<Webhook> {
        let own = self.all(&self.records.view()).into_iter().filter(|it| actor.owns(it.user_id.as_ref()));
        own.map(|webhook| self.shown(webhook)).collect()
    }

    pub(crate) fn all(&self, view: &View) -> Vec<Webhook> {
        let ids = records::newest::<Webhook>(view, &records::all::<Webhook>(), 0, WEBHOOKS_MAX).ids;
        self.records.get_all(view, &ids).into_iter().map(|(_, webhook)| webhook).collect()
    }

    /// Reads a webhook that the caller may change.
    fn own(&self, view: &View, actor: &Actor, id: RecordId<Webhook>) -> Result<Webhook, ResearchError> {
        let webhook: Webhook = self.records.get(view, id)?;
        match actor.owns(webhook.user_id.as_ref()) {
            true => Ok(webhook),
            false => Err(ResearchError::NotFound(Webhook::KIND, id.to_string())),
        }
    }

    /// Enables or disables a webhook, or replaces its secret, which the answer has then. For a day,
    /// the header `webhook-signature` has a signature with the one before too; `X-Helios-Signature`
    /// has room for one.
    ///
    /// # Errors
    /// If the caller has no such webhook, or enables one that may not be called.
    pub async fn update(
        &self,
        actor: &Actor,
        id: RecordId<Webhook>,
        (enabled, rotates): (Option<bool>, bool),
    ) -> Result<Webhook, ResearchError> {
        let (me, who) = (self.clone(), actor.clone());
        let plan = move |records: &RecordStore, view: &View| {
            let mut webhook = me.own(view, &who, id)?;
            if enabled == Some(true) {
                me.check_delivers(&webhook)?;
            }
            if let Some(enabled) = enabled {
                (webhook.enabled, webhook.failures) = (enabled, 0);
            }
            if rotates {
                let now = records.store.now_ms();
                webhook.old_secrets.retain(|(_, until)| until.0 > now);
                if webhook.old_secrets.len() == OLD_SECRETS_MAX {
                    return Err(ResearchError::Full(
                        "it has had several new secrets today: wait a day".to_owned(),
                    ));
                }
                let before = webhook.secret.replace(new_secret());
                webhook.old_secrets.extend(before.map(|secret| (secret, Time(now + OLD_SECRET_MS))));
            }
            let after = json!({ "enabled": webhook.enabled, "newSecret": rotates });
            let entry =
                AuditEntry::done("webhook.update", format!("webhook:{id}")).with_change(None, Some(after));
            let commands = vec![records.put(id, &webhook)];
            let secret = webhook.secret.clone().filter(|_| rotates);
            Ok(RecordChange { entry, commands, result: Webhook { secret, ..me.shown(webhook) } })
        };
        self.records.change(&actor.caller, plan).await
    }

    /// Deletes a webhook with its deliveries.
    ///
    /// # Errors
    /// If the caller has no such webhook.
    pub async fn delete(&self, actor: &Actor, id: RecordId<Webhook>) -> Result<(), ResearchError> {
        let (me, who) = (self.clone(), actor.clone());
        let plan = move |_: &RecordStore, view: &View| {
            me.own(view, &who, id)?;
            Ok(RecordChange {
                entry: AuditEntry::done("webhook.delete", format!("webhook:{id}")),
                commands: vec![Command::delete(records::key(id).into_bytes())],
                result: (),
            })
        };
        self.records.change(&actor.caller, plan).await?;
        // No delivery is written from now on. Those that a crash leaves behind expire.
        if let Err(error) = self.records.delete_entries::<Delivery>(&deliveries_of(id), None).await {
            tracing::warn!(%error, webhook = %id, "the deliveries of a deleted webhook stay until they expire");
        }
        Ok(())
    }

    /// Calls a webhook with an event "webhook.test", or once more for an earlier delivery. Returns
    /// the id of the new delivery.
    ///
    /// # Errors
    /// If the caller has no such webhook or delivery, it may not be called or has too many
    /// deliveries, or there is no queue.
    pub async fn redeliver(
        &self,
        actor: &Actor,
        id: RecordId<Webhook>,
        delivery: Option<RecordId<Delivery>>,
    ) -> Result<RecordId<Delivery>, ResearchError> {
        let _alone = self.redeliveries.acquire(id.digits()).await;
        let view = self.records.view();
        let webhook = self.own(&view, actor, id)?;
        self.check_delivers(&webhook)?;
        history::check_room(&view, id)?;
        let (event, body) = match delivery {
            None => {
                let now = Time(self.records.store.now_ms());
                let body = json!({ "type": "webhook.test", "timestamp": now, "data": { "webhook": id } });
                ("webhook.test".to_owned(), body.to_string())
            }
            Some(delivery) => {
                let known = self.delivery(&view, id, delivery)?;
                (known.event, known.body)
            }
        };
        let delivery = RecordId::generate();
        self.enqueue(&webhook, delivery, (event, body), true).await?;
        Ok(delivery)
    }

    /// Lists the deliveries of a webhook, newest first, and returns how many there are.
    ///
    /// # Errors
    /// If the caller has no such webhook, or the page is too large.
    pub fn deliveries(
        &self,
        actor: &Actor,
        id: RecordId<Webhook>,
        (offset, limit): (usize, usize),
    ) -> Result<(Vec<Delivery>, usize), ResearchError> {
        let (view, prefix) = (self.records.view(), deliveries_of(id));
        self.own(&view, actor, id)?;
        let page = records::newest::<Delivery>(&view, &prefix, offset, limit);
        let keys = page.ids.iter().map(|id| format!("{prefix}{}", id.digits()));
        records::check_page(&view, keys.clone())?;
        Ok((
            keys.filter_map(|key| self.records.read(key.as_bytes(), &view).ok().flatten()).collect(),
            page.total,
        ))
    }

    /// Keeps what is to be sent, and enqueues the job that sends it. `requested`: also if the
    /// webhook is disabled.
    async fn enqueue(
        &self,
        webhook: &Webhook,
        id: RecordId<Delivery>,
        (event, body): (String, String),
        requested: bool,
    ) -> Result<(), ResearchError> {
        let queue = self.queue.as_ref().ok_or(ResearchError::NoJobs)?;
        let at = Time(self.records.store.now_ms());
        let (status, error, delivered, attempts, took_ms) = (None, None, false, 0, 0);
        let delivery = Delivery { id, event, body, status, error, delivered, attempts, took_ms, at };
        let payload = to_raw_value(&WebhookCall { webhook: webhook.id, delivery: id, requested });
        let payload = payload.map_err(|error| ResearchError::invalid("event", error))?;
        let kind = DELIVERY_JOB.parse().map_err(|error| ResearchError::invalid("type", error))?;
        // It counts among the jobs of the user.
        let owner =
            webhook.user_id.clone().map(|user| JobOwner { subject: Some(user), ..JobOwner::default() });
        let (max_attempts, backoff) = (Some(ATTEMPTS), Some(BACKOFF));
        let job = NewJob {
            fairness_key: Some(webhook.user_id.clone().unwrap_or_default()),
            max_attempts,
            backoff,
            owner,
            ..NewJob::new(kind, payload)
        };
        let (job, pending) = queue.enqueue_in_commit(job)?;
        let written = self.records.write(vec![self.remembered(webhook.id, &delivery), job]).await;
        records::enqueued(written, pending).await.map(drop)
    }

    /// Whether its owner may still read, and its API key was not revoked and has not expired.
    fn may_deliver(&self, webhook: &Webhook) -> bool {
        self.has_its_key(webhook) && self.may_read(webhook.user_id.as_deref())
    }

    fn has_its_key(&self, webhook: &Webhook) -> bool {
        let Some(id) = &webhook.key_id else { return true };
        self.projects.accounts.as_ref().zip(id.parse().ok()).is_some_and(|(all, id)| all.has_api_key(id))
    }

    fn check_delivers(&self, webhook: &Webhook) -> Result<(), ResearchError> {
        let text =
            "the API key of the webhook has ended (create a new webhook), or its owner lacks research:read";
        self.may_deliver(webhook).then_some(()).ok_or_else(|| ResearchError::Conflict(text.to_owned()))
    }

    /// A webhook as callers see it: without its secrets, and disabled if its API key has ended.
    fn shown(&self, webhook: Webhook) -> Webhook {
        let enabled = webhook.enabled && self.has_its_key(&webhook);
        Webhook { secret: None, old_secrets: Vec::new(), enabled, ..webhook }
    }

    /// Whether a user, or an anonymous caller, still has the permission to read.
    fn may_read(&self, user: Option<&str>) -> bool {
        let Some(accounts) = &self.projects.accounts else { return self.options.everyone || user.is_some() };
        let needed = (!self.options.everyone).then_some("research:read");
        let Some(user) = user else { return needed.is_none_or(|it| accounts.anonymous().has_permission(it)) };
        let explained = accounts.find_user(user).and_then(|user| accounts.explain(&user, needed, None));
        explained.is_ok_and(|explained| explained.allowed)
    }
}
