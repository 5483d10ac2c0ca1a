//! Fan-out: each worker thread has a shard with its own subscribers.
//!
//! A publication is queued once per shard, and a task on the shard's thread delivers it to the
//! subscribers there. Their connections live on the same thread, so no other thread is woken and no
//! lock is contended. A shard delivers everything in its queue before the connections write, so
//! that one write carries several publications; what arrives while they write joins the [`Round`].

use std::cell::RefCell;
use std::collections::{HashMap, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use foldhash::fast::RandomState;
use parking_lot::Mutex;
use slab::Slab;
use tokio::sync::Notify;

use super::fanout::Fanout;
use super::lagging::LaggingSubscribers;
use super::metrics::DropCounts;
use super::multicast::{SUBSCRIBERS_MIN, TopicGroups};
use super::namespace::TopicNamespace;
use super::publication::Publication;
use super::round::{QueuedPublication, Round, SLICE};
use super::subscriber::{Membership, OfferOutcome, Subscriber, drop_reason};
use super::topic::Topic;
use super::{Hub, HubDeps, Inner};

/// The subscribers of one thread.
#[derive(Debug)]
pub(super) struct Shard {
    deps: HubDeps,
    queue: Mutex<VecDeque<QueuedPublication>>,
    wakeup: Notify,
    pub(super) topics: Mutex<ShardTopics>,
    closed: AtomicBool,
}

#[derive(Debug, Default)]
pub(super) struct ShardTopics {
    pub(super) all: HashMap<u64, LocalTopic, RandomState>,
    pub(super) lagging: LaggingSubscribers,
}

/// The subscribers of one topic on this thread.
#[derive(Debug)]
pub(super) struct LocalTopic {
    namespace: Arc<TopicNamespace>,
    pub(super) subscribers: Slab<Subscriber>,
    groups: Option<Box<TopicGroups>>,
}

impl LocalTopic {
    /// Returns a subscriber, which is in no multicast group then.
    pub(super) fn outside_groups(&mut self, slot: usize) -> Option<&mut Subscriber> {
        let sub = self.subscribers.get_mut(slot)?;
        self.groups.iter_mut().for_each(|groups| groups.leave(sub));
        Some(sub)
    }

    /// The slots that a round visits: none if all subscribers are in groups.
    fn slots(&self) -> usize {
        let members = self.groups.as_ref().map_or(0, |groups| groups.len());
        if members == self.subscribers.len() { 0 } else { self.subscribers.capacity() }
    }
}

/// Bytes for all subscribers together after which the task yields, so that the connections of the
/// thread can write. Until then, each outbox may hold a copy of its own.
const BYTES_PER_YIELD: usize = 16 << 20;

/// How often the shard retries subscribers whose sockets do not keep up.
const BACKLOG_RETRY: Duration = Duration::from_millis(10);

thread_local! {
    /// The shards of this thread, one for each hub. Weak: a thread can outlive its server.
    static THREAD_SHARDS: RefCell<Vec<(usize, Weak<Shard>)>> = const { RefCell::new(Vec::new()) };
}

impl Hub {
    /// Returns the shard of this thread, creating it on first use. Needs the runtime of a worker.
    pub(super) fn shard_of_thread(&self) -> Arc<Shard> {
        let me = Arc::as_ptr(&self.0) as usize;
        let known = THREAD_SHARDS.with_borrow_mut(|here| {
            here.retain(|(_, shard)| shard.upgrade().is_some_and(|it| !it.closed.load(Ordering::SeqCst)));
            here.iter().find(|(hub, _)| *hub == me).and_then(|(_, shard)| shard.upgrade())
        });
        known.unwrap_or_else(|| {
            let shard = Arc::new(Shard {
                deps: self.0.deps.clone(),
                queue: Mutex::default(),
                wakeup: Notify::new(),
                topics: Mutex::default(),
                closed: AtomicBool::new(false),
            });
            self.0.shards.write().push(Arc::clone(&shard));
            THREAD_SHARDS.with_borrow_mut(|here| here.push((me, Arc::downgrade(&shard))));
            actix_rt::spawn(Arc::clone(&shard).run());
            shard
        })
    }
}

impl Drop for Inner {
    /// Threads find their shard by the address of the hub, which the next hub may get.
    fn drop(&mut self) {
        self.shards.get_mut().iter().for_each(|shard| shard.close());
    }
}

impl Shard {
    /// Queues a publication for the subscribers of a topic.
    pub(super) fn push(&self, topic: u64, publication: &Arc<Publication>, fanout: &Arc<Fanout>) {
        let (publication, fanout) = (Arc::clone(publication), Arc::clone(fanout));
        let mut queue = self.queue.lock();
        queue.push_back(QueuedPublication { topic, publication, fanout });
        if queue.len() == 1 {
            drop(queue);
            self.wakeup.notify_one();
        }
    }

    /// Adds a subscriber. Returns its slot.
    pub(super) fn insert(&self, topic: &Topic, sub: Subscriber) -> usize {
        let mut topics = self.topics.lock();
        let local = topics.all.entry(topic.id).or_insert_with(|| LocalTopic {
            namespace: Arc::clone(&topic.namespace),
            subscribers: Slab::with_capacity(1),
            groups: None,
        });
        local.subscribers.insert(sub)
    }

    /// Removes a subscriber.
    pub(super) fn remove(&self, topic: u64, slot: usize) {
        let topics = &mut *self.topics.lock();
        let Some(local) = topics.all.get_mut(&topic) else { return };
        local.outside_groups(slot);
        if let Some(mut gone) = local.subscribers.try_remove(slot) {
            topics.lagging.untrack(&mut gone, &local.namespace, (topic, slot));
        }
        if local.subscribers.is_empty() {
            topics.all.remove(&topic);
        } else if local.subscribers.capacity() > 64
            && local.subscribers.len() * 4 < local.subscribers.capacity()
        {
            local.subscribers.shrink_to_fit();
        }
    }

    /// Releases a subscriber whose subscription was confirmed to the client, and drains its
    /// backlog.
    pub(super) fn release(&self, topic: u64, slot: usize) {
        let mut topics = self.topics.lock();
        let topics = &mut *topics;
        let Some(local) = topics.all.get_mut(&topic) else { return };
        let Some(sub) = local.subscribers.get_mut(slot) else { return };
        topics.lagging.untrack(sub, &local.namespace, (topic, slot));
        if let Some(backlog) = &mut sub.backlog {
            backlog.held = false;
        }
        if !sub.drain(local.namespace.options(), &self.deps) {
            topics.lagging.track(sub, &local.namespace, (topic, slot));
            self.wakeup.notify_one();
        }
    }

    /// Stops the task of the shard.
    pub(super) fn close(&self) {
        self.closed.store(true, Ordering::SeqCst);
        self.wakeup.notify_one();
    }

    async fn run(self: Arc<Self>) {
        let (mut waiting, mut round) = (VecDeque::new(), Round::default());
        while !self.closed.load(Ordering::SeqCst) {
            waiting.append(&mut self.queue.lock());
            let lapped = self.fan_out(&mut waiting, &mut round);
            let is_idle = round.is_empty() && waiting.is_empty() && self.queue.lock().is_empty();
            let lagging = (lapped || is_idle) && self.drain();
            match (is_idle, lagging) {
                // The tasks of a thread run in turn: this returns after the connections have
                // written.
                (false, _) => tokio::task::yield_now().await,
                (true, true) => drop(tokio::time::timeout(BACKLOG_RETRY, self.wakeup.notified()).await),
                (true, false) => self.wakeup.notified().await,
            }
        }
        // Drops the rest of the queue, which completes waiting publishers, and all subscribers.
        self.queue.lock().clear();
        let topics = std::mem::take(&mut *self.topics.lock());
        drop(topics);
    }

    /// Delivers publications until there are no more, or it is time for the connections to write.
    /// Returns whether a lap was completed.
    fn fan_out(&self, waiting: &mut VecDeque<QueuedPublication>, round: &mut Round) -> bool {
        let (mut subscribers, mut queued, mut burst, mut lapped) = (0, 0, 0, false);
        // Ends before a burst can fill an outbox.
        while queued < BYTES_PER_YIELD && burst < self.deps.burst_bytes {
            self.admit(waiting, round);
            // While more is waiting, the same writes are to carry that, too.
            if round.is_empty() || (waiting.is_empty() && subscribers >= SLICE) {
                break;
            }
            let (offered, slots) = self.offer_slice(round);
            subscribers += offered;
            queued += offered * round.frame_bytes();
            burst += round.advance(slots);
            lapped |= round.begins_lap();
        }
        lapped
    }

    /// Lets waiting publications join a round. Multicast groups get them at once.
    fn admit(&self, waiting: &mut VecDeque<QueuedPublication>, round: &mut Round) {
        let before = round.len();
        while let Some(next) = waiting.pop_front_if(|next| round.admits(next, self.deps.burst_bytes)) {
            round.join(next);
        }
        if round.len() > before
            && let Some(local) = self.topics.lock().all.get_mut(&round.topic())
            && let Some(groups) = &mut local.groups
        {
            groups.send(round.after(before), &mut local.subscribers, &self.deps);
        }
    }

    /// Offers a round to the subscribers whose turn it is. Returns their number, and that of all
    /// slots.
    fn offer_slice(&self, round: &mut Round) -> (usize, usize) {
        let ShardTopics { all, lagging } = &mut *self.topics.lock();
        let topic = round.topic();
        let Some(local) = all.get_mut(&topic) else { return (0, 0) };
        let (slice, batch, progress) = round.slice();
        let (publications, rules) = (batch.publications(), local.namespace.options());
        let (slots, mut lost) = (local.slots(), DropCounts::default());
        let last = publications.last().filter(|_| local.subscribers.len() >= SUBSCRIBERS_MIN);
        let (mut offered, mut whole, mut single) = (0, 0, 0);
        for slot in slice.take_while(|slot| *slot < slots) {
            let sub = local.subscribers.get_mut(slot).filter(|sub| sub.membership != Membership::Member);
            let Some(sub) = sub else { continue };
            offered += 1;
            match sub.offer_all(&batch, rules, &self.deps) {
                Some(OfferOutcome::Dropped(reason)) => lost.add(reason, publications.len()),
                Some(_) => whole += 1,
                None => {
                    for (publication, progress) in publications.iter().zip(&mut *progress) {
                        match sub.offer(publication, rules, &self.deps) {
                            OfferOutcome::Sent | OfferOutcome::Queued { dropped: 0 } => {}
                            OfferOutcome::Queued { dropped } => lost.add(drop_reason(rules.slow), dropped),
                            OfferOutcome::Dropped(reason) => {
                                lost.add(reason, 1);
                                continue;
                            }
                            OfferOutcome::Unwanted => continue,
                        }
                        progress.delivered += 1;
                        single += 1;
                    }
                    lagging.track(sub, &local.namespace, (topic, slot));
                }
            }
            if let (Membership::Candidate, Some(last)) = (sub.membership, last) {
                TopicGroups::admit(&mut local.groups, sub, slot, last.sequence);
            }
        }
        progress.iter_mut().for_each(|progress| progress.delivered += whole);
        let metrics = &self.deps.metrics;
        metrics.deliveries.inc_by((whole * publications.len() + single) as u64);
        lost.record(metrics);
        (offered, slots)
    }

    /// Drains backlogs as far as the sockets allow. Returns whether any remain.
    fn drain(&self) -> bool {
        let mut topics = self.topics.lock();
        let ShardTopics { all, lagging } = &mut *topics;
        lagging.drain(|(topic, slot)| {
            let Some(local) = all.get_mut(&topic) else { return false };
            let Some(sub) = local.subscribers.get_mut(slot) else { return false };
            // A held subscriber is drained when it is released.
            let held = sub.backlog.as_ref().is_some_and(|backlog| backlog.held);
            let stays = !held && !sub.drain(local.namespace.options(), &self.deps);
            if let Some(backlog) = &mut sub.backlog {
                backlog.listed = stays;
            }
            stays
        })
    }
}
