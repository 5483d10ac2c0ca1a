//! One subscriber of a topic: its filter, and its backlog while its socket does not keep up (slow
//! consumer).

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

use super::HubDeps;
use super::batch::PublicationBatch;
use super::filter::Filter;
use super::listener::{DeliveryError, Listener};
use super::options::{NamespaceOptions, SlowPolicy};
use super::publication::{About, Publication, PublicationKind};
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

/// The minimum limit of a backlog that is not the subscriber's fault.
const HELD_MAX: usize = 1_000;

/// Publications that wait for a subscriber.
#[derive(Debug, Default)]
pub(super) struct SubscriberBacklog {
    /// Nothing is sent: the subscription was not confirmed to the client, or is being authorized.
    pub(super) held: bool,
    /// Whether the shard drains it periodically.
    pub(super) listed: bool,
    queue: VecDeque<Arc<Publication>>,
    /// The number of replayed publications at the front of the queue. The history bounds them, not
    /// the policy.
    replays: usize,
    /// The number of dropped publications.
    missed: u64,
}

/// The outcome of offering a publication to one subscriber.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum OfferOutcome {
    /// It was sent.
    Sent,
    /// It was queued.
    Queued,
    /// The subscriber does not want it.
    Unwanted,
    /// It was dropped, for this reason (a metric label).
    Dropped(&'static str),
}

impl Subscriber {
    /// Holds all publications back until the subscription is confirmed; `replays` go out first.
    /// Returns how many of them match the filter.
    pub(super) fn hold(&mut self, replays: Vec<Arc<Publication>>) -> usize {
        let wanted: VecDeque<_> = replays.into_iter().filter(|it| self.wants(it)).collect();
        let replays = wanted.len();
        self.backlog = Some(Box::new(SubscriberBacklog {
            held: true,
            replays,
            queue: wanted,
            ..SubscriberBacklog::default()
        }));
        replays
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
            self.backlog = Some(Box::default());
        }
        let Some(backlog) = &mut self.backlog else { return OfferOutcome::Unwanted };
        match backlog.push(publication, rules) {
            true => OfferOutcome::Queued,
            false => {
                // The subscriber notices: its connection is closed, or it gets a gap notification.
                if rules.slow == SlowPolicy::Disconnect && !backlog.held {
                    self.listener.close_slow();
                }
                OfferOutcome::Dropped(reason(rules.slow))
            }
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
        while self.takes(backlog.queue.front(), rules, deps) {
            if backlog.replays == 0 && backlog.missed > 0 {
                self.send_gap(&mut backlog, deps);
            }
            let Some(next) = backlog.queue.pop_front() else { return true };
            backlog.replays = backlog.replays.saturating_sub(1);
            if self.send(&next, deps) == OfferOutcome::Dropped("closed") {
                return true;
            }
        }
        let done = backlog.queue.is_empty() && backlog.missed == 0;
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
        let (true, Some(next)) = (self.dialect.extensions, backlog.queue.front()) else { return };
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

fn reason(policy: SlowPolicy) -> &'static str {
    match policy {
        SlowPolicy::Disconnect => "slow_consumer",
        SlowPolicy::DropOldest => "drop_oldest",
        SlowPolicy::Latest => "latest",
    }
}

impl SubscriberBacklog {
    /// Queues a publication. Returns `false` if another one was dropped for it.
    fn push(&mut self, publication: &Arc<Publication>, rules: &NamespaceOptions) -> bool {
        let (replays, kind) = (self.replays, publication.kind);
        let mut whole = true;
        if rules.slow == SlowPolicy::Latest && !self.held {
            // What is not kept must not replace what is.
            let ephemeral = publication.about.ephemeral;
            let older = |it: &Arc<Publication>| {
                it.kind == kind && it.topic == publication.topic && it.about.ephemeral == ephemeral
            };
            if let Some(at) = self.queue.iter().skip(replays).position(older) {
                self.queue.remove(replays + at);
                whole = false;
            }
        }
        // Waiting for a confirmation, or behind a replay, is not the subscriber's fault.
        let patient = self.held || rules.slow == SlowPolicy::Disconnect;
        let limit = if patient { rules.slow_queue.max(HELD_MAX) } else { rules.slow_queue };
        if self.queue.len() - replays >= limit {
            self.queue.remove(replays);
            self.missed += 1;
            whole = false;
        }
        self.queue.push_back(Arc::clone(publication));
        whole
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

#[cfg(test)]
mod tests {
    use super::super::position::Position;
    use super::*;

    #[test]
    fn the_latest_of_a_topic_is_not_replaced_by_what_is_not_kept() {
        let rules = NamespaceOptions { slow: SlowPolicy::Latest, ..NamespaceOptions::open() };
        let (topic, mut backlog) = (Arc::from("price"), SubscriberBacklog::default());
        for (number, ephemeral) in [(1, false), (2, true), (3, false), (4, true)] {
            let at = (Position { epoch: 1, offset: number }, number);
            let about = About { ephemeral, ..About::default() };
            let data = Payload::json(&number).expect("a number is JSON");
            backlog.push(
                &Arc::new(Publication::new(PublicationKind::Message, &topic, at, 0, data, about)),
                &rules,
            );
        }
        let kept: Vec<u64> = backlog.queue.iter().map(|it| it.sequence).collect();
        assert_eq!(kept, [3, 4]);
    }
}
