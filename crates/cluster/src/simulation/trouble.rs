//! What happens to the simulated machines.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::Random;
use store::testing::MemoryDisk;
use store::{FlushMode, StoreDeps, StoreOptions, open_replica};
use tokio::time::sleep;

use super::wire::Wire;
use super::world::{Rule, World, options};
use crate::error::ClusterError;
use crate::node::RaftNode;
use crate::raft_types::Member;

/// How long nobody hears of a new leader: long enough for another one.
const LONELY: Duration = Duration::from_secs(2);

impl World {
    pub(super) async fn power_on(self: &Arc<Self>, number: usize) {
        self.try_power_on(number).await.unwrap();
    }

    pub(super) async fn try_power_on(self: &Arc<Self>, number: usize) -> Result<(), ClusterError> {
        if self.machines.lock()[number].disk_fails {
            // Its operator has seen to it.
            self.power_off(number);
        }
        let (disk, clock, level, machines) = {
            let machines = self.machines.lock();
            let machine = &machines[number];
            if machine.node.is_some() {
                return Ok(());
            }
            (machine.disk.clone(), machine.clock.clone(), machine.level, machines.len())
        };
        let deps = StoreDeps { disk: Arc::new(disk), clock, metrics: Arc::default() };
        let started = open_replica(&StoreOptions::default(), deps, FlushMode::Caller).unwrap();
        let mut options = options(number, machines);
        (self.machines.lock()[number].configure)(&mut options);
        let member = Member {
            name: options.node.clone(),
            address: number.to_string(),
            clients: number.to_string(),
            level,
        };
        let wire = Arc::new(Wire { world: Arc::clone(self), from: number });
        let node =
            RaftNode::start((started, tokio::time::Instant::now()), member, options, wire, FlushMode::Caller)
                .await?;
        self.machines.lock()[number].node = Some(node);
        Ok(())
    }

    /// Cuts the power of a machine: what was not flushed may be lost.
    pub(super) fn power_off(&self, number: usize) {
        let mut machines = self.machines.lock();
        let machine = &mut machines[number];
        if let Some(node) = machine.node.take() {
            (machine.disk, machine.disk_fails) = (machine.disk.after_power_cut(), false);
            tokio::spawn(async move { node.stop().await });
        }
    }

    /// Does something bad, or ends it.
    pub(super) async fn trouble(self: &Arc<Self>, random: &mut Random) {
        self.trouble.store(true, Ordering::Relaxed);
        if self.breaks(Rule::Flush) {
            self.machines.lock().iter().for_each(|machine| machine.disk.ignore_syncs(true));
        }
        let machines = self.len();
        let mut any = || random.next_u64() as usize % machines;
        let (one, other) = (any(), any());
        match random.next_u64() % 16 {
            0 | 1 => self.power_off(one),
            12 | 13 => {
                // A short blackout: everything depends on what was flushed.
                for machine in [one, other] {
                    self.power_off(machine);
                    self.power_on(machine).await;
                }
            }
            2..=4 => self.power_on(one).await,
            5 => self.cut.lock().push((one, other)),
            6 => self.isolate(one),
            7 | 8 => self.cut.lock().clear(),
            9 => *self.loss.lock() = random.next_u64() % 6,
            10 => {
                let node = self.node(one);
                if let Some(node) = node.filter(|node| node.replica.leads()) {
                    let transfer = crate::AdminRequest::Transfer { node: None };
                    tokio::spawn(async move { drop(node.administer(transfer).await) });
                }
            }
            11 => *self.black_hole.lock() = Some(one),
            14 => self.break_disk(one, other),
            _ => *self.black_hole.lock() = None,
        }
    }

    /// Nobody reaches a machine, and it reaches nobody.
    pub(super) fn isolate(&self, number: usize) {
        let both = |machine| [(number, machine), (machine, number)];
        let others = (0..self.len()).filter(|machine| *machine != number);
        self.cut.lock().extend(others.flat_map(both));
    }

    /// The disk of a machine is full, or cannot flush any more.
    fn break_disk(&self, number: usize, how: usize) {
        let machine = &mut self.machines.lock()[number];
        if machine.node.is_none() {
            return;
        }
        match how % 2 {
            0 => machine.disk.set_capacity(Some(machine.disk.used())),
            _ => machine.disk.fail_syncs(true),
        }
        machine.disk_fails = true;
    }

    /// Stops a machine, and starts another version of its program.
    pub(super) async fn install(self: &Arc<Self>, number: usize, level: u32) {
        self.power_off(number);
        self.machines.lock()[number].level = level;
        self.power_on(number).await;
    }

    /// A machine has just voted. Sometimes it loses its power at once, and nobody hears of its
    /// candidate any more: if the vote was not on the disk, its term gets a second leader.
    pub(super) async fn voted(self: &Arc<Self>, voter: usize, candidate: usize) {
        if !self.trouble.load(Ordering::Relaxed) || !self.random.lock().next_u64().is_multiple_of(4) {
            return;
        }
        let others = (0..self.len()).filter(|machine| *machine != candidate);
        let cut: Vec<_> = others.map(|machine| (candidate, machine)).collect();
        self.cut.lock().extend(&cut);
        self.power_off(voter);
        self.power_on(voter).await;
        let world = Arc::clone(self);
        tokio::spawn(async move {
            sleep(LONELY).await;
            world.cut.lock().retain(|link| !cut.contains(link));
        });
    }

    /// A machine loses its disk, and comes back with an empty one.
    pub(super) async fn replace_disk(self: &Arc<Self>, random: &mut Random) {
        let number = random.next_u64() as usize % self.len();
        let level = self.machines.lock()[number].level;
        self.replace_disk_of(number, level).await;
    }

    pub(super) async fn replace_disk_of(self: &Arc<Self>, number: usize, level: u32) {
        self.power_off(number);
        let seed = self.random.lock().next_u64();
        self.machines.lock()[number].disk = MemoryDisk::new(seed);
        self.install(number, level).await;
    }

    pub(super) async fn heal(self: &Arc<Self>) {
        self.trouble.store(false, Ordering::Relaxed);
        self.cut.lock().clear();
        *self.black_hole.lock() = None;
        *self.loss.lock() = 0;
        let machines = self.machines.lock().len();
        for machine in 0..machines {
            self.power_on(machine).await;
        }
    }
}
