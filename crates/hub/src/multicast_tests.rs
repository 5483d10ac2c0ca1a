use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use parking_lot::Mutex;
use proptest::prelude::*;
use serde_json::Value;

use super::*;
use crate::round::SLICE;
use crate::round::tests::hub;
use crate::{DeliveryError, Filter, Frame, Hub, Listener, PublishRequest, SubscribeRequest, Subscription};
use protocol::Payload;

const TOPIC: &str = "open:a";

/// The members of a group; `None` for one that has dropped out.
type Members = Arc<Mutex<BTreeMap<usize, Option<Arc<Socket>>>>>;

/// The groups of one other node, by their ids.
type Node = Arc<Mutex<Vec<Members>>>;

#[derive(Debug, Default)]
struct Socket {
    numbers: Mutex<Vec<u64>>,
    /// How many of them have come outside a group.
    alone: AtomicUsize,
    is_behind: AtomicBool,
}

#[derive(Debug)]
struct Client(Arc<Socket>, Option<Node>);

#[derive(Debug)]
struct NodeGroup(u32, Members);

impl Socket {
    fn receive(&self, frame: &[u8]) {
        let message: Value = serde_json::from_slice(frame).unwrap();
        self.numbers.lock().push(message["notification"]["data"].as_u64().unwrap());
    }
}

impl Listener for Client {
    fn deliver(&self, frame: &Frame) -> Result<(), DeliveryError> {
        self.0.receive(frame.bytes());
        self.0.alone.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    fn waiting(&self) -> usize {
        0
    }

    fn close_slow(&self) {}

    fn with_remote_socket(&self, join: &mut dyn FnMut(&dyn RemoteSocket)) -> bool {
        self.1.as_ref().inspect(|_| join(self)).is_some()
    }
}

impl RemoteSocket for Client {
    fn link(&self) -> usize {
        Arc::as_ptr(self.1.as_ref().unwrap()).addr()
    }

    fn open_group(&self) -> Box<dyn MulticastGroup> {
        let (mut groups, members) = (self.1.as_ref().unwrap().lock(), Members::default());
        groups.push(Arc::clone(&members));
        Box::new(NodeGroup(groups.len() as u32 - 1, members))
    }

    fn join(&self, group: u32, member: usize) -> bool {
        let members = &self.1.as_ref().unwrap().lock()[group as usize];
        !self.0.is_behind.load(Ordering::Relaxed)
            && members.lock().insert(member, Some(Arc::clone(&self.0))).is_none()
    }
}

impl MulticastGroup for NodeGroup {
    fn id(&self) -> u32 {
        self.0
    }

    fn send(&self, frames: &[&Bytes]) -> Vec<usize> {
        let mut dropped = Vec::new();
        for (member, socket) in &mut *self.1.lock() {
            dropped
                .extend(socket.take_if(|socket| socket.is_behind.load(Ordering::Relaxed)).map(|_| *member));
            socket.iter().for_each(|socket| frames.iter().for_each(|frame| socket.receive(frame)));
        }
        dropped
    }

    fn remove(&self, member: usize) {
        assert!(self.1.lock().remove(&member).is_some());
    }
}

struct Subscribed {
    session: StarlingId,
    socket: Arc<Socket>,
    subscription: Subscription,
    expected: Vec<u64>,
}

fn subscribe(hub: &Hub, node: Option<&Node>) -> Subscribed {
    let (session, socket) = (StarlingId::generate(), Arc::<Socket>::default());
    let request = SubscribeRequest {
        topic: TOPIC,
        session: Some(session),
        user: None,
        dialect: Dialect::LEGACY,
        listener: Arc::new(Client(Arc::clone(&socket), node.cloned())),
        since: None,
        filter: None,
        presence: false,
        about: None,
    };
    let subscription = hub.subscribe(request).unwrap().subscription;
    subscription.release();
    Subscribed { session, socket, subscription, expected: Vec::new() }
}

fn message(number: u64) -> PublishRequest {
    PublishRequest::new(TOPIC, Payload::json(&number).unwrap())
}

#[test]
fn subscribers_on_other_nodes_are_served_by_themselves_once_and_then_as_one_group_for_each_node() {
    actix_rt::System::new().block_on(async {
        let (hub, nodes) = (hub(), [Node::default(), Node::default()]);
        let all: Vec<_> = (0..3 * SLICE).map(|at| subscribe(&hub, nodes.get(at % 3))).collect();
        for number in 0..5 {
            assert_eq!(hub.publish(message(number)).await.unwrap().delivered, all.len());
        }
        for (at, Subscribed { socket, .. }) in all.iter().enumerate() {
            assert_eq!(*socket.numbers.lock(), [0, 1, 2, 3, 4]);
            assert_eq!(socket.alone.load(Ordering::Relaxed), [1, 1, 5][at % 3]);
        }
        drop(all);
        for node in nodes {
            assert!(matches!(&node.lock()[..], [group] if Arc::strong_count(group) == 1));
        }
    });
}

#[test]
fn a_member_that_is_held_gets_nothing_from_its_group_and_everything_afterwards() {
    actix_rt::System::new().block_on(async {
        let (hub, node) = (hub(), Node::default());
        let all: Vec<_> = (0..SLICE).map(|_| subscribe(&hub, Some(&node))).collect();
        let Subscribed { socket, subscription, .. } = &all[0];
        let publish = async |numbers: std::ops::Range<u64>| {
            for number in numbers {
                hub.publish(message(number)).await.unwrap();
            }
        };
        publish(0..2).await;
        assert_eq!(socket.alone.load(Ordering::Relaxed), 1, "it is a member");
        subscription.hold();
        publish(2..4).await;
        assert_eq!(*socket.numbers.lock(), [0, 1]);
        subscription.release();
        publish(4..6).await;
        assert!(all.iter().all(|it| *it.socket.numbers.lock() == [0, 1, 2, 3, 4, 5]));
    });
}

#[derive(Clone, Debug)]
enum Step {
    /// For all but one.
    Publish(Option<usize>),
    /// So many, on this node; there is no third one, so those are local.
    Subscribe(usize, usize),
    /// The others concern every n-th subscriber.
    Unsubscribe(usize),
    Behind(usize, bool),
    Change(usize),
    Yield,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        6 => prop::option::weighted(0.2, any::<usize>()).prop_map(Step::Publish),
        2 => (1..2 * SLICE, 0..3_usize).prop_map(|(count, node)| Step::Subscribe(count, node)),
        1 => (1..9_usize).prop_map(Step::Unsubscribe),
        3 => (1..5_usize, any::<bool>()).prop_map(|(nth, behind)| Step::Behind(nth, behind)),
        1 => (1..9_usize).prop_map(Step::Change),
        8 => Just(Step::Yield),
    ]
}

async fn run(steps: Vec<Step>) {
    let (hub, nodes, mut started) = (hub(), [Node::default(), Node::default()], Vec::new());
    let mut all: Vec<_> = (0..4 * SLICE).map(|at| subscribe(&hub, nodes.get(at % 3))).collect();
    let mut gone = Vec::new();
    for step in steps {
        match step {
            Step::Publish(except) => {
                let except = except.and_then(|at| all.get(at % all.len().max(1))).map(|it| it.session);
                let number = started.len() as u64;
                all.iter_mut()
                    .filter(|it| Some(it.session) != except)
                    .for_each(|it| it.expected.push(number));
                started
                    .push(hub.start_publication(PublishRequest { except, ..message(number) }).await.unwrap());
            }
            Step::Subscribe(count, node) => all.extend((0..count).map(|_| subscribe(&hub, nodes.get(node)))),
            Step::Unsubscribe(nth) => {
                for at in (0..all.len()).step_by(nth).rev() {
                    let Subscribed { socket, .. } = all.remove(at);
                    let had = socket.numbers.lock().len();
                    gone.push((socket, had));
                }
            }
            Step::Behind(nth, behind) => {
                all.iter().step_by(nth).for_each(|it| it.socket.is_behind.store(behind, Ordering::Relaxed));
            }
            Step::Change(nth) => {
                all.iter_mut()
                    .step_by(nth)
                    .for_each(|it| it.subscription.change(Filter::default(), true, None));
            }
            Step::Yield => tokio::task::yield_now().await,
        }
    }
    let mut delivered = 0;
    for publication in started {
        delivered += publication.delivered().await.delivered;
    }
    all.iter().for_each(|it| assert_eq!(*it.socket.numbers.lock(), it.expected));
    assert!(gone.iter().all(|(socket, had)| socket.numbers.lock().len() == *had));
    let received = all.iter().map(|it| it.expected.len()).chain(gone.iter().map(|(_, had)| *had));
    assert_eq!(delivered, received.sum::<usize>());
    hub.close();
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, max_shrink_time: 20_000, ..ProptestConfig::default() })]

    #[test]
    fn each_gets_its_publications_once_and_in_order_whenever_it_joins_and_leaves_groups(
        steps in prop::collection::vec(step(), 0..80),
    ) {
        actix_rt::System::new().block_on(run(steps));
    }
}
