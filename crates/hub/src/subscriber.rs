//! One subscriber of a topic: its filter, and its backlog while its socket does not keep up (slow
//! consumer).

use std::fmt;
use std::sync::Arc;

use super::HubDeps;
use super::backlog::SubscriberBacklog;
use super::batch::PublicationBatch;
use super::filter::Filter;
use super::listener::{DeliveryError, Listener};
use super::options::{NamespaceOptions, SlowPolicy};
use super::publication::{About, Publication, PublicationKind};
use super::read_through::Replay;
use base::StarlingId;
use protocol::{Dialect, Payload};

/// A subscriber of one topic.
pub(super) struct Subscriber {
    pub(super) listener: Arc<dyn Listener>,
    pub(super) session: Option<StarlingId>,
    pub(super) dialect: Dialect,
    /// Whether it gets presence diffs.
    pub(super) presence: bool,
    /// Publications up to this sequence number precede the subscription, or came through a group.
    pub(super) after: u64,
    pub(super) filter: Option<Arc<Filter>>,
    pub(super) backlog: Option<Box<SubscriberBacklog>>,
    pub(super) membership: Membership,
}

/// Whether a subscriber gets its publications through a multicast group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Membership {
    /// It cannot, for example because its socket is on this node.
    Never,
    /// It may join one at its next turn.
    Candidate,
    /// It does.
    Member,
}

/// The outcome of offering a publication to one subscriber.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum OfferOutcome {
    /// It was sent.
    Sent,
    /// It was queued, and `dropped` older publications were removed from the backlog for it.
    Queued { dropped: usize },
    /// The subscriber does not want it.
    Unwanted,
    /// It was dropped, for this reason (a metric label).
    Dropped(&'static str),
}

impl Subscriber {
    /// Holds all publications back until the subscription is confirmed; `replays` go out first.
    /// Returns how many of them match the filter.
    pub(super) fn hold(&mut self, mut replay: Replay) -> usize {
        replay.retain(|it| self.wants(it));
        let count = replay.publications.len();
        let backlog = self.backlog.insert(SubscriberBacklog::new(&self.listener, replay.publications));
        (backlog.held, backlog.replay_memory) = (true, replay.memory);
        count
    }

    pub(super) fn ensure_backlog(&mut self) -> &mut SubscriberBacklog {
        self.backlog.get_or_insert_with(|| SubscriberBacklog::new(&self.listener, Vec::new()))
    }

    fn wants(&self, publication: &Publication) -> bool {
        if publication.kind != PublicationKind::Message {
            return publication.kind.is_for(self.dialect, self.presence);
        }
        let About { except, tags, .. } = &publication.about;
        except.is_none_or(|it| self.session != Some(it))
            && self.filter.as_ref().is_none_or(|filter| filter.admits(tags.as_deref()))
    }

    /// Offers a publication: sends it, queues it or drops it.
    pub(super) fn offer(
        &mut self,
        publication: &Arc<Publication>,
        rules: &NamespaceOptions,
        deps: &HubDeps,
    ) -> OfferOutcome {
        if publication.sequence <= self.after || !self.wants(publication) {
            return OfferOutcome::Unwanted;
        }
        if self.backlog.is_none() {
            let patient = rules.slow != SlowPolicy::Disconnect;
            if !(patient && self.listener.waiting() > rules.slow_bytes.0) {
                return self.send(publication, deps);
            }
        }
        let backlog = self.ensure_backlog();
        match backlog.push(publication, rules, deps.burst_bytes) {
            1.. if backlog.closes_on_overflow(rules) => OfferOutcome::Dropped(drop_reason(rules.slow)),
            dropped => OfferOutcome::Queued { dropped },
        }
    }

    /// Offers a batch. `None` if the subscriber does not get all of it; the caller then offers each
    /// publication.
    pub(super) fn offer_all(
        &mut self,
        run: &PublicationBatch<'_>,
        rules: &NamespaceOptions,
        deps: &HubDeps,
    ) -> Option<OfferOutcome> {
        let plain = self.backlog.is_none() && self.filter.is_none() && rules.slow == SlowPolicy::Disconnect;
        if !plain || !run.is_whole_after(self.after) {
            return None;
        }
        Some(offer_outcome(self.listener.deliver_all(&run.bundle(self.dialect, deps)?)))
    }

    fn send(&self, publication: &Publication, deps: &HubDeps) -> OfferOutcome {
        let Some(frame) = publication.frame(self.dialect, deps) else {
            return OfferOutcome::Dropped("unwritable");
        };
        offer_outcome(self.listener.deliver(frame))
    }

    /// Sends the backlog as far as the socket accepts it. Returns whether the backlog is empty.
    pub(super) fn drain(&mut self, rules: &NamespaceOptions, deps: &HubDeps) -> bool {
        let Some(mut backlog) = self.backlog.take() else { return true };
        if backlog.missed > 0 && !self.dialect.extensions && rules.slow == SlowPolicy::Disconnect {
            // It has overflowed while it was held, and existing clients know no gap notification.
            self.listener.close_slow();
        }
        while self.takes(backlog.front(), rules, deps) {
            if !backlog.is_replaying() && backlog.missed > 0 {
                self.send_gap(&mut backlog, deps);
            }
            let Some(next) = backlog.pop() else { return true };
            if let OfferOutcome::Dropped(reason) = self.send(&next, deps) {
                deps.metrics.drops.with_label_values(&[reason]).inc();
                if reason == "closed" {
                    return true;
                }
            }
        }
        let done = backlog.front().is_none() && backlog.missed == 0;
        if !done {
            self.backlog = Some(backlog);
        }
        done
    }

    /// Whether the socket has room for the next publication. One that would fill the outbox is sent
    /// alone: otherwise a client that was closed for its backlog would reconnect, get the same
    /// backlog, and be closed again.
    fn takes(&self, next: Option<&Arc<Publication>>, rules: &NamespaceOptions, deps: &HubDeps) -> bool {
        let (waiting, bytes) = (self.listener.waiting(), next.map_or(0, |next| next.data.len()));
        waiting <= rules.slow_bytes.0 && (waiting == 0 || waiting + bytes < 3 * deps.burst_bytes)
    }

    /// Sends a notification of how many publications are missing before the next one. Existing
    /// clients do not get it.
    fn send_gap(&self, backlog: &mut SubscriberBacklog, deps: &HubDeps) {
        let missed = std::mem::take(&mut backlog.missed);
        let (true, Some(next)) = (self.dialect.extensions, backlog.front()) else { return };
        let mut data = serde_json::json!({ "topic": &*next.topic, "missed": missed, "reason": "slow" });
        if let Some(pattern) = &next.pattern {
            data["pattern"] = (&**pattern).into();
        }
        let Ok(data) = Payload::json(&data) else { return };
        let at = (next.position, next.sequence);
        let gap = Publication::new(PublicationKind::Gap, &next.topic, at, next.at_ms, data, About::default());
        self.send(&gap, deps);
    }
}

fn offer_outcome(delivered: Result<(), DeliveryError>) -> OfferOutcome {
    match delivered {
        Ok(()) => OfferOutcome::Sent,
        Err(DeliveryError::Closed) => OfferOutcome::Dropped("closed"),
        Err(DeliveryError::SlowConsumer) => OfferOutcome::Dropped("slow_consumer"),
        Err(DeliveryError::Full) => OfferOutcome::Dropped("buffer_full"),
    }
}

/// The metric label of the publications that a policy drops.
pub(super) fn drop_reason(policy: SlowPolicy) -> &'static str {
    match policy {
        SlowPolicy::Disconnect => "slow_consumer",
        SlowPolicy::DropOldest => "drop_oldest",
        SlowPolicy::Latest => "latest",
    }
}

impl fmt::Debug for Subscriber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sub")
            .field("dialect", &self.dialect)
            .field("lag", &self.backlog)
            .finish_non_exhaustive()
    }
}
