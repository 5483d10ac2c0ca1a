//! Messages that wait to be published, for callers that cannot: each topic has its own queue, so
//! that a busy one delays no other.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use hub::{Hub, PublishError, PublishRequest, StartedPublication};
use parking_lot::Mutex;
use thiserror::Error;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The most bytes of messages that wait.
const WAITING_BYTES_MAX: usize = 64 << 20;

/// What a message takes besides its data.
const MESSAGE_BYTES: usize = 512;

/// Publications of one topic that may be on their way to the subscribers at the same time, and
/// those of all topics: the others that the hub allows are for other publishers.
const IN_FLIGHT_MAX: usize = 32;
const IN_FLIGHT_TOTAL: usize = 256;

/// The queues. Clones share them.
#[derive(Clone, Debug)]
pub(super) struct PublishQueue {
    hub: Hub,
    runtime: Handle,
    waiting: Arc<Mutex<WaitingMessages>>,
    in_flight: Arc<Semaphore>,
}

#[derive(Default, Debug)]
struct WaitingMessages {
    /// One for each topic with a task that publishes its messages.
    topics: HashMap<String, VecDeque<PublishRequest>>,
    bytes: usize,
}

/// Too many messages wait.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[error("too many messages wait to be published")]
pub(super) struct QueueFull;

/// A publication on its way, with its place.
type InFlight = (StartedPublication, Option<OwnedSemaphorePermit>);

fn size(request: &PublishRequest) -> usize {
    request.topic.len() + request.data.len() + MESSAGE_BYTES
}

impl PublishQueue {
    /// Creates queues whose messages are published by tasks of the current runtime.
    pub(super) fn new(hub: &Hub) -> Self {
        Self {
            hub: hub.clone(),
            runtime: Handle::current(),
            waiting: Arc::default(),
            in_flight: Arc::new(Semaphore::new(IN_FLIGHT_TOTAL)),
        }
    }

    /// Adds a message. Those of one topic are published in this order.
    pub(super) fn push(&self, request: PublishRequest) -> Result<(), QueueFull> {
        let mut waiting = self.waiting.lock();
        if waiting.bytes > WAITING_BYTES_MAX {
            return Err(QueueFull);
        }
        waiting.bytes += size(&request);
        if let Some(queue) = waiting.topics.get_mut(&request.topic) {
            queue.push_back(request);
            return Ok(());
        }
        let topic = request.topic.clone();
        waiting.topics.insert(topic.clone(), VecDeque::from([request]));
        self.runtime.spawn(self.clone().publish_all(topic));
        Ok(())
    }

    /// Publishes the messages of a topic until none is left.
    async fn publish_all(self, topic: String) {
        let mut in_flight = VecDeque::new();
        while let Some(request) = self.next(&topic) {
            let place = self.place(&mut in_flight).await;
            match self.hub.start_publication(request).await {
                Ok(started) => in_flight.push_back((started, place)),
                Err(PublishError::Stopped) => {}
                Err(error) => tracing::warn!(%error, topic, "a message of a Redis client was not published"),
            }
            if in_flight.len() >= IN_FLIGHT_MAX
                && let Some((oldest, _place)) = in_flight.pop_front()
            {
                oldest.delivered().await;
            }
        }
    }

    /// Waits for a free slot. A publisher that has some already waits for its own first, so that
    /// all make progress.
    async fn place(&self, in_flight: &mut VecDeque<InFlight>) -> Option<OwnedSemaphorePermit> {
        loop {
            if let Ok(place) = Arc::clone(&self.in_flight).try_acquire_owned() {
                return Some(place);
            }
            match in_flight.pop_front() {
                Some((oldest, _place)) => drop(oldest.delivered().await),
                None => return Arc::clone(&self.in_flight).acquire_owned().await.ok(),
            }
        }
    }

    /// Takes the next message of a topic. Without one, its queue ends.
    fn next(&self, topic: &str) -> Option<PublishRequest> {
        let mut waiting = self.waiting.lock();
        let next = waiting.topics.get_mut(topic).and_then(VecDeque::pop_front);
        match &next {
            Some(request) => waiting.bytes -= size(request),
            None => drop(waiting.topics.remove(topic)),
        }
        next
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;
    use std::thread;
    use std::time::Duration;

    use hub::{
        DeliveryError, Frame, HubDeps, Listener, NamespaceOptions, SubscribeRequest, Subscription,
        TopicOptions,
    };
    use protocol::{Dialect, Payload};

    use super::*;

    /// The sizes of the frames it has got.
    #[derive(Clone, Default)]
    struct Heard(Arc<Mutex<Vec<usize>>>);

    impl Listener for Heard {
        fn deliver(&self, frame: &Frame) -> Result<(), DeliveryError> {
            self.0.lock().push(frame.payload().len());
            Ok(())
        }

        fn waiting(&self) -> usize {
            0
        }

        fn close_slow(&self) {}
    }

    impl Heard {
        async fn until(&self, count: usize) -> Vec<usize> {
            while self.0.lock().len() < count {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            self.0.lock().clone()
        }

        fn subscribe(&self, hub: &Hub, topic: &str) -> Subscription {
            let request = SubscribeRequest {
                topic,
                session: None,
                user: None,
                dialect: Dialect::LEGACY,
                listener: Arc::new(self.clone()),
                since: None,
                filter: None,
                presence: false,
                about: None,
            };
            let started = hub.subscribe(request).unwrap();
            started.subscription.release();
            started.subscription
        }
    }

    fn hub() -> Hub {
        let mut options = TopicOptions::default();
        options.namespaces.insert("demo".to_owned(), NamespaceOptions::open());
        let frame = |_, message: &[u8], to: &mut Vec<u8>| to.extend_from_slice(message);
        let (clock, metrics) = (base::Clock::default(), telemetry::Metrics::new().group());
        Hub::new(
            &options,
            HubDeps { clock, metrics, frame, burst_bytes: 1 << 20, histories: None, outlet: None },
        )
    }

    #[test]
    fn a_topic_whose_subscribers_are_slow_delays_no_other() {
        actix_rt::System::new().block_on(one_slow_one_quick());
    }

    async fn one_slow_one_quick() {
        let (hub, slow, quick) = (hub(), Heard::default(), Heard::default());
        let ((ready, is_ready), (free, is_free)) = (channel(), channel::<()>());
        let (its_hub, its) = (hub.clone(), slow.clone());
        let blocked = thread::spawn(move || {
            actix_rt::System::new().block_on(async move {
                let _subscription = its.subscribe(&its_hub, "demo:slow");
                ready.send(()).unwrap();
                is_free.recv().unwrap();
                its.until(200).await
            })
        });
        is_ready.recv().unwrap();
        let _subscription = quick.subscribe(&hub, "demo:quick");
        let queue = PublishQueue::new(&hub);
        for number in 0..200 {
            let data = Payload::json(&"x".repeat(number)).unwrap();
            queue.push(PublishRequest::new("demo:slow", data)).unwrap();
        }
        queue.push(PublishRequest::new("demo:quick", Payload::json(&1).unwrap())).unwrap();
        quick.until(1).await;
        assert_eq!(slow.0.lock().len(), 0);
        free.send(()).unwrap();
        let heard = tokio::task::spawn_blocking(|| blocked.join().unwrap()).await.unwrap();
        assert!(heard.is_sorted() && heard.len() == 200, "in their order: {heard:?}");
        while !queue.waiting.lock().topics.is_empty() {
            tokio::task::yield_now().await;
        }
    }
}
