use std::pin::pin;
use std::task::{Context, Waker};
use std::thread::{self, ThreadId};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::super::options::{NamespaceOptions, TopicOptions};
use super::super::{AppendFuture, HistoryStore, HubDeps, NotPersisted, StoredHistory};
use super::*;
use crate::backlog::BacklogBytes;
use crate::{
    DeliveryError, Frame, Listener, PositionLost, StartedSubscription, SubscribeRequest, Subscription,
};
use base::{ByteSize, Clock};
use protocol::Dialect;
use telemetry::Metrics;

/// Has one topic, and grows by one publication on each read.
#[derive(Debug, Default)]
struct GrowingHistory {
    reads: Mutex<Vec<(ThreadId, u64)>>,
    expired: Mutex<bool>,
}

impl HistoryStore for GrowingHistory {
    fn epoch(&self, _: &str) -> u32 {
        7
    }

    fn append(&self, _: &str, _: Vec<u8>, _: u64, _: u64) -> AppendFuture {
        Box::pin(async { Err(NotPersisted::Unavailable) })
    }

    fn load(&self, _: &str, offsets: RangeInclusive<u64>) -> StoredHistory {
        let (mut reads, after) = (self.reads.lock(), offsets.start() - 1);
        reads.push((thread::current().id(), after));
        let offset = 2 + reads.len() as u64;
        let line = |offset| (offset, format!(r#"{{"data":{offset},"at":1}}"#).into_bytes());
        let kept = (after + 1..=offset.min(*offsets.end())).filter(|_| !*self.expired.lock());
        StoredHistory { offset, entries: kept.map(line).collect() }
    }
}

fn hub(histories: &Arc<GrowingHistory>) -> Hub {
    hub_with(histories, TopicOptions { in_flight_max: 4, ..TopicOptions::default() })
}

fn hub_with(histories: &Arc<GrowingHistory>, mut options: TopicOptions) -> Hub {
    let durable = NamespaceOptions { durable: true, ..NamespaceOptions::open() };
    options.namespaces.insert("log".to_owned(), durable);
    let deps = HubDeps {
        outlet: None,
        clock: Clock::manual(1),
        metrics: Metrics::new().group(),
        frame: |_, payload, frame| frame.extend_from_slice(payload),
        burst_bytes: 1_000,
        histories: Some(Arc::clone(histories) as _),
    };
    Hub::new(&options, deps)
}

#[tokio::test]
async fn a_history_is_read_beside_the_thread_that_needs_it_and_is_whole() {
    let histories = Arc::new(GrowingHistory::default());
    let hub = hub(&histories);
    hub.preload(&["log:a".to_owned(), "no topic".to_owned()]).await;
    hub.preload(&["log:a".to_owned()]).await;
    let stats = hub.stats("log:a").expect("the topic exists");
    assert_eq!((stats.position.offset, stats.history), (4, 4), "with publications added during the read");
    let reads = histories.reads.lock();
    assert_eq!(reads.iter().map(|(_, after)| *after).collect::<Vec<_>>(), [0, 3], "loaded once");
    assert!(reads.iter().all(|(thread, _)| *thread != thread::current().id()));
}

#[derive(Default)]
struct Subscriber {
    delivered: Notify,
    backlog: BacklogBytes,
}

impl Listener for Subscriber {
    fn deliver(&self, _: &Frame) -> Result<(), DeliveryError> {
        self.delivered.notify_one();
        Ok(())
    }

    fn waiting(&self) -> usize {
        0
    }

    fn close_slow(&self) {}

    fn backlog_bytes(&self) -> Option<&BacklogBytes> {
        Some(&self.backlog)
    }
}

fn start(hub: &Hub, listener: Arc<Subscriber>, since: Option<Position>) -> StartedSubscription {
    let (session, user, filter, about) = Default::default();
    let (topic, dialect, presence) = ("log:a", Dialect { extensions: true, ..Dialect::LEGACY }, false);
    let request =
        SubscribeRequest { topic, session, user, dialect, listener, since, filter, presence, about };
    hub.subscribe(request).unwrap()
}

fn subscribe(hub: &Hub, listener: Arc<Subscriber>) -> Subscription {
    let subscription = start(hub, listener, None).subscription;
    subscription.release();
    subscription
}

/// The position before the last publication of [`GrowingHistory`] at its first read.
const BEHIND: Position = Position { epoch: 7, offset: 2 };

/// A hub whose 4 KiB for histories are taken by other topics.
fn crowded_hub() -> Hub {
    let options = TopicOptions { history_bytes_max: ByteSize::kib(4), ..TopicOptions::default() };
    let hub = hub_with(&Arc::default(), options);
    hub.history_changed(0, 4 << 10);
    hub
}

#[test]
fn the_unread_replays_from_the_store_of_all_listeners_take_no_more_than_all_histories() {
    actix_rt::System::new().block_on(async {
        let hub = crowded_hub();
        let resume = || start(&hub, Arc::default(), Some(BEHIND));
        let unread = [resume(), resume(), resume(), resume()];
        assert!(unread.iter().all(|it| it.replay == Some(Ok(1))));
        assert_eq!(resume().replay, Some(Err(PositionLost::Expired)));
        unread[0].subscription.release();
        let has_room = async {
            while resume().replay != Some(Ok(1)) {
                tokio::task::yield_now().await;
            }
        };
        tokio::time::timeout(Duration::from_secs(10), has_room)
            .await
            .expect("a sent replay frees its memory");
    });
}

#[test]
fn a_listener_that_does_not_read_leaves_replays_from_the_store_to_others() {
    actix_rt::System::new().block_on(async {
        let (hub, slow) = (crowded_hub(), Arc::default());
        let unread = [(); 4].map(|()| start(&hub, Arc::clone(&slow), Some(BEHIND)));
        assert_eq!((unread[0].replay, unread[3].replay), (Some(Ok(1)), Some(Err(PositionLost::Expired))));
        assert_eq!(start(&hub, Arc::default(), Some(BEHIND)).replay, Some(Ok(1)));
    });
}

#[tokio::test]
async fn a_mirror_gets_what_only_the_store_has() {
    let query = crate::HistoryQuery { topic: "log:a".to_owned(), since: BEHIND };
    let tail = crowded_hub().history_tail(&query, usize::MAX).await.unwrap();
    let offsets = Vec::from_iter(tail.publications.iter().map(|it| it.stamp.position.offset));
    assert_eq!((offsets, tail.end.offset, tail.diverged), (vec![3, 4], 4, false));
}

#[test]
fn missed_publications_that_have_all_expired_are_a_gap() {
    actix_rt::System::new().block_on(async {
        let (histories, subscriber) = (Arc::default(), Arc::default());
        let hub = hub(&histories);
        let _subscription = subscribe(&hub, Arc::clone(&subscriber));
        *histories.expired.lock() = true;
        hub.catch_up();
        let notified = tokio::time::timeout(Duration::from_secs(10), subscriber.delivered.notified());
        notified.await.expect("the gap is reported");
    });
}

#[test]
fn persisted_publications_wait_for_a_thread_that_is_behind() {
    actix_rt::System::new().block_on(async {
        let hub = hub(&Arc::default());
        let _subscription = subscribe(&hub, Arc::default());
        let deliver = |offset| hub.deliver_persisted("log:a", offset, br#"{"data":1,"at":1}"#);
        // This thread serves the subscriber, and does not get to it.
        let is_ready =
            |offset: &u64| pin!(deliver(*offset)).poll(&mut Context::from_waker(Waker::noop())).is_ready();
        assert_eq!((10..20).take_while(is_ready).count(), 4);
        deliver(14).await;
    });
}
