//! The simulated machines, and what must be true of them.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use base::{Clock, Random};
use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use store::testing::MemoryDisk;
use store::{Store, StoreDeps, StoreOptions};
use tokio::time::sleep;

use crate::node::RaftNode;
use crate::options::ClusterOptions;
use crate::raft_types::FEATURE_LEVEL;
use crate::wire::NodeRequest;

/// A key of a store that existed before the cluster.
const BEFORE: &[u8] = b"before";

/// Leaves the files of a store without a cluster on a disk.
fn write_before(disk: &MemoryDisk) {
    let deps = StoreDeps { disk: Arc::new(disk.clone()), ..StoreDeps::default() };
    let store = Store::open(&StoreOptions::default(), deps).unwrap();
    let set = store::Command::set(BEFORE, store::Value::bytes(&b"value"[..]));
    store.run_all_blocking(vec![store::StoreWork::One(set)]).unwrap();
}

/// A machine: its disk stays when the power fails.
pub(super) struct Machine {
    pub(super) disk: MemoryDisk,
    /// Whether the disk is full or fails, until the next start.
    pub(super) disk_fails: bool,
    pub(super) clock: Clock,
    /// The features of its program.
    pub(super) level: u32,
    /// Changes its options at each start.
    pub(super) configure: fn(&mut ClusterOptions),
    pub(super) node: Option<Arc<RaftNode>>,
}

/// A rule that the cluster keeps. A simulation can break it, and must notice.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Rule {
    /// What was flushed survives a loss of power.
    Flush,
    /// A node votes once in a term.
    OneVote,
    /// A write is answered once a majority has it.
    Majority,
    /// A node reads after a majority has confirmed that it leads.
    Confirmation,
    /// A write is only refused if it will never happen.
    Refusal,
}

impl Rule {
    pub(super) const ALL: [Self; 5] =
        [Self::Flush, Self::OneVote, Self::Majority, Self::Confirmation, Self::Refusal];
}

/// The extra delay of a request, by its number of bytes.
type ExtraDelay = fn(&NodeRequest, usize) -> Duration;

pub(super) struct World {
    broken: Option<Rule>,
    pub(super) machines: Mutex<Vec<Machine>>,
    /// From whom to whom messages are lost.
    pub(super) cut: Mutex<Vec<(usize, usize)>>,
    /// From whom to whom no connection can be opened. Those in the other direction work.
    pub(super) firewall: Mutex<Vec<(usize, usize)>>,
    /// The machine from and to which only requests without entries arrive.
    pub(super) black_hole: Mutex<Option<usize>>,
    /// Machines that requests take longer to reach.
    pub(super) slow: Mutex<HashMap<usize, ExtraDelay>>,
    /// One message in so many is lost; 0 is none.
    pub(super) loss: Mutex<u64>,
    /// Whether bad things happen.
    pub(super) trouble: AtomicBool,
    pub(super) random: Mutex<Random>,
    /// What each index of the log has led to, on whichever node was there first.
    known: Mutex<BTreeMap<u64, String>>,
    leaders: Mutex<HashMap<u64, u64>>,
}

pub(super) fn options(machine: usize, machines: usize) -> ClusterOptions {
    let name = |machine: usize| format!("node-{machine}");
    ClusterOptions {
        raft: true,
        node: name(machine),
        listen: machine.to_string(),
        peers: (0..machines).map(|other| format!("{}:{other}", name(other))).collect(),
        // So small that snapshots are taken and sent.
        log_bytes_max: base::ByteSize(4_000),
        ..ClusterOptions::default()
    }
}

impl World {
    pub(super) fn new(machines: usize, seed: u64, broken: Option<Rule>) -> Arc<Self> {
        let disk = |number: usize| {
            let disk = MemoryDisk::new(seed * 100 + number as u64);
            if number == 0 && seed.is_multiple_of(3) {
                // It blocks, which this thread may not.
                std::thread::scope(|scope| scope.spawn(|| write_before(&disk)).join().unwrap());
            }
            disk
        };
        let machine = |number| Machine {
            disk: disk(number),
            disk_fails: false,
            level: FEATURE_LEVEL,
            // Clocks differ.
            clock: Clock::manual(1_800_000_000_000 + 700 * number as u64),
            configure: |_| {},
            node: None,
        };
        Arc::new(Self {
            broken,
            machines: Mutex::new((0..machines).map(machine).collect()),
            cut: Mutex::default(),
            firewall: Mutex::default(),
            black_hole: Mutex::default(),
            slow: Mutex::default(),
            loss: Mutex::default(),
            trouble: AtomicBool::default(),
            random: Mutex::new(Random::seeded(seed)),
            known: Mutex::default(),
            leaders: Mutex::default(),
        })
    }

    /// The state of each node, to understand a failure.
    pub(super) fn describe(&self) -> String {
        let describe = |node: &Arc<RaftNode>| {
            let now = node.raft.metrics().borrow_watched().to_string();
            format!(
                "\n{} belongs: {}, leads: {}, {now}",
                node.member.name,
                node.belongs(),
                node.replica.leads()
            )
        };
        self.nodes().iter().map(describe).collect()
    }

    pub(super) fn breaks(&self, rule: Rule) -> bool {
        self.broken == Some(rule)
    }

    pub(super) fn len(&self) -> usize {
        self.machines.lock().len()
    }

    fn nodes(&self) -> Vec<Arc<RaftNode>> {
        self.machines.lock().iter().filter_map(|machine| machine.node.clone()).collect()
    }

    pub(super) fn any_store(&self, random: &mut Random) -> Option<Store> {
        let nodes = self.nodes();
        let leading = nodes.iter().filter(|node| node.replica.leads());
        // Mostly one that believes that it leads; there may be two.
        let chosen: Vec<_> =
            if random.next_u64().is_multiple_of(8) { nodes.iter().collect() } else { leading.collect() };
        let number = random.next_u64() as usize % chosen.len().max(1);
        chosen.get(number).map(|node| node.store())
    }

    /// Whatever else happens: one leader in a term, and the same entries lead to the same state.
    pub(super) async fn check(&self) {
        for node in self.nodes() {
            let now = node.raft.server_metrics().borrow_watched().clone();
            if now.state.is_leader() {
                let leader = *self.leaders.lock().entry(now.vote.leader_id.term).or_insert(node.id());
                assert_eq!(leader, node.id(), "two leaders in one term");
            }
            let (Some(applied), ..) = node.replica.applied() else { continue };
            let view = node.store().view();
            let entries: Vec<_> =
                view.prefix(b"").map(|(key, entry)| (key.to_vec(), entry.version)).collect();
            let state = format!("revision {}, {entries:?}", view.revision());
            let known = self.known.lock().entry(applied.index).or_insert_with(|| state.clone()).clone();
            assert_eq!(known, state, "nodes differ after entry {}", applied.index);
        }
    }

    /// Whether all nodes have what was written before there was a cluster.
    pub(super) fn has_old_data(&self) -> bool {
        self.nodes().iter().all(|node| node.store().view().get(BEFORE).is_some())
    }

    pub(super) async fn read_when_it_can(&self, key: &[u8]) -> u64 {
        loop {
            for node in self.nodes().iter().filter(|node| node.replica.leads()) {
                if let Ok(value) = super::read(self, &node.store(), key).await {
                    return value;
                }
            }
            sleep(Duration::from_millis(100)).await;
        }
    }

    /// Waits until all nodes have the same state, and all of them vote.
    pub(super) async fn agree(&self) {
        loop {
            self.check().await;
            let nodes = self.nodes();
            let applied = |node: &Arc<RaftNode>| node.replica.applied().0;
            let same = nodes.windows(2).all(|pair| applied(&pair[0]) == applied(&pair[1]));
            let metrics = nodes[0].raft.server_metrics().borrow_watched().clone();
            let members = metrics.committed_membership_config.membership();
            // Also not in the middle of a change.
            let settled = members.get_joint_config().len() == 1 && members.nodes().count() == nodes.len();
            if same && settled && members.voter_ids().count() == nodes.len() {
                return;
            }
            sleep(Duration::from_millis(100)).await;
        }
    }

    pub(super) async fn stop(&self) {
        for node in self.nodes() {
            node.stop().await;
        }
        self.machines.lock().clear();
    }

    pub(super) fn delay(&self, most: Duration) -> Duration {
        self.random.lock().up_to(most)
    }

    /// Whether a message arrives a second time.
    pub(super) fn doubles(&self) -> bool {
        self.random.lock().next_u64().is_multiple_of(20)
    }

    pub(super) fn node(&self, number: usize) -> Option<Arc<RaftNode>> {
        self.machines.lock()[number].node.clone()
    }

    /// Whether a message gets through.
    pub(super) fn passes(&self, from: usize, to: usize) -> bool {
        let loss = *self.loss.lock();
        let lost = loss > 0 && (self.random.lock().next_u64() % 20) < loss;
        !lost && !self.cut.lock().contains(&(from, to))
    }
}
