use std::pin::pin;
use std::task::{Context, Waker};
use std::thread::{self, ThreadId};

use parking_lot::Mutex;

use super::super::options::{NamespaceOptions, TopicOptions};
use super::super::{AppendFuture, HistoryStore, HubDeps, NotPersisted, StoredHistory};
use super::*;
use crate::{DeliveryError, Frame, Listener, SubscribeRequest};
use base::Clock;
use protocol::Dialect;
use telemetry::Metrics;

/// Has one topic, and grows by one publication on each read.
#[derive(Debug, Default)]
struct GrowingHistory {
    reads: Mutex<Vec<(ThreadId, u64)>>,
}

impl HistoryStore for GrowingHistory {
    fn epoch(&self, _: &str) -> u32 {
        7
    }

    fn append(&self, _: &str, _: Vec<u8>, _: u64, _: u64) -> AppendFuture {
        Box::pin(async { Err(NotPersisted::Unavailable) })
    }

    fn load(&self, _: &str, after: u64) -> StoredHistory {
        let mut reads = self.reads.lock();
        reads.push((thread::current().id(), after));
        let offset = 2 + reads.len() as u64;
        let line = |offset| (offset, format!(r#"{{"data":{offset},"at":1}}"#).into_bytes());
        StoredHistory { offset, entries: (after + 1..=offset).map(line).collect() }
    }
}

fn hub(histories: &Arc<GrowingHistory>) -> Hub {
    let mut options = TopicOptions { in_flight_max: 4, ..TopicOptions::default() };
    let durable = NamespaceOptions { durable: true, ..NamespaceOptions::open() };
    options.namespaces.insert("log".to_owned(), durable);
    let deps = HubDeps {
        outlet: None,
        clock: Clock::manual(1),
        metrics: Metrics::new().group(),
        frame: |_, _, _| {},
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

struct Subscriber;

impl Listener for Subscriber {
    fn deliver(&self, _: &Frame) -> Result<(), DeliveryError> {
        Ok(())
    }

    fn waiting(&self) -> usize {
        0
    }

    fn close_slow(&self) {}
}

#[test]
fn persisted_publications_wait_for_a_thread_that_is_behind() {
    actix_rt::System::new().block_on(async {
        let hub = hub(&Arc::default());
        let (listener, (session, user, since, filter, about)) = (Arc::new(Subscriber), Default::default());
        let (topic, dialect, presence) = ("log:a", Dialect::LEGACY, false);
        let request =
            SubscribeRequest { topic, session, user, dialect, listener, since, filter, presence, about };
        let subscription = hub.subscribe(request).unwrap().subscription;
        subscription.release();
        let deliver = |offset| hub.deliver_persisted(topic, offset, br#"{"data":1,"at":1}"#);
        // This thread serves the subscriber, and does not get to it.
        let is_ready =
            |offset: &u64| pin!(deliver(*offset)).poll(&mut Context::from_waker(Waker::noop())).is_ready();
        assert_eq!((10..20).take_while(is_ready).count(), 4);
        deliver(14).await;
    });
}
