//! A whole cluster in one thread, with its own time: messages are lost, late, doubled and out of
//! order, nodes lose their power and come back, parts of the cluster cannot reach each other.
//! Clients write down what they were told, and it must be what a single store could have told them.

mod eligibility;
mod gray_failures;
mod handover;
mod history;
mod invalid_requests;
mod lagging;
mod leases;
mod membership;
mod quorum_guard;
mod trouble;
mod wire;
mod world;

use std::panic::catch_unwind;
use std::sync::Arc;
use std::time::Duration;

use base::Random;
use store::{Command, Condition, Expiry, Store, StoreError, Value};
use tokio::time::sleep;

use self::history::{History, Kind, Outcome};
use self::world::{Rule, World};
use crate::raft_types::FEATURE_LEVEL;

/// Keys that all clients use.
const KEYS: u64 = 3;

/// Operations of one client: a check takes all those of a key into account.
const OPERATIONS: u64 = 30;

fn setting(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}

fn key(number: u64) -> Vec<u8> {
    format!("key-{number}").into_bytes()
}

/// Writes a value, and tells what is known about it.
async fn write(world: &World, store: Store, key: &[u8], value: u64) -> Outcome {
    let command = Command::Set {
        key: key.into(),
        value: Value::bytes(value.to_string().into_bytes()),
        condition: Condition::Always,
        expiry: Expiry::Never,
    };
    if world.breaks(Rule::Majority) {
        tokio::spawn(async move { drop(store.run(command).await) });
        return Outcome::Done;
    }
    match store.run(command).await {
        Ok(Ok(_)) => Outcome::Done,
        _ if world.breaks(Rule::Refusal) => Outcome::Refused,
        Err(StoreError::NotLeader { .. }) => Outcome::Refused,
        _ => Outcome::Unknown,
    }
}

async fn read(world: &World, store: &Store, key: &[u8]) -> Result<u64, StoreError> {
    if !world.breaks(Rule::Confirmation) {
        store.linearize().await?;
    }
    let view = store.view();
    let text = view.value(key).map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned());
    Ok(text.map_or(0, |text| text.parse().unwrap()))
}

/// A client: it asks any node, and another one if that does not lead.
async fn client(world: Arc<World>, history: Arc<History>, number: u64, mut random: Random) {
    for operation in 0..OPERATIONS {
        let (key_number, value) = (random.next_u64() % KEYS, number * 1_000 + operation + 1);
        let store = loop {
            match world.any_store(&mut random) {
                Some(store) => break store,
                None => sleep(Duration::from_millis(50)).await,
            }
        };
        if random.next_u64().is_multiple_of(2) {
            let started = history.begin(key_number, Kind::Write(value));
            history.end(started, write(&world, store, &key(key_number), value).await, None);
        } else {
            let started = history.begin(key_number, Kind::Read);
            match read(&world, &store, &key(key_number)).await {
                Ok(value) => history.end(started, Outcome::Done, Some(value)),
                Err(_) => history.end(started, Outcome::Refused, None),
            }
        }
        sleep(random.up_to(Duration::from_millis(200))).await;
    }
}

/// Runs a cluster through everything that the seed holds.
async fn simulate(seed: u64, broken: Option<Rule>) -> u64 {
    let mut random = Random::seeded(seed);
    let world = World::new(1 + random.next_u64() as usize % 5, seed, broken);
    let lived = tokio::time::timeout(
        Duration::from_secs(if broken.is_some() { 120 } else { 900 }),
        live(Arc::clone(&world), random, seed.is_multiple_of(3)),
    )
    .await;
    lived.unwrap_or_else(|_| panic!("the cluster does not recover: {}", world.describe()))
}

async fn live(world: Arc<World>, mut random: Random, has_old_data: bool) -> u64 {
    world.heal().await;
    if !random.next_u64().is_multiple_of(4) {
        // Otherwise, trouble begins before the cluster does.
        world.agree().await;
    }
    let history = Arc::new(History::default());
    let clients: Vec<_> = (1..=3)
        .map(|number| {
            let random = Random::seeded(random.next_u64());
            tokio::spawn(client(Arc::clone(&world), Arc::clone(&history), number, random))
        })
        .collect();
    while !clients.iter().all(tokio::task::JoinHandle::is_finished) {
        sleep(random.up_to(Duration::from_millis(300))).await;
        world.trouble(&mut random).await;
        world.check().await;
    }
    for client in clients {
        client.await.unwrap();
    }
    world.heal().await;
    // Whatever happened, the cluster works again, and all nodes agree.
    for number in 0..KEYS {
        let started = history.begin(number, Kind::Read);
        let value = world.read_when_it_can(&key(number)).await;
        history.end(started, Outcome::Done, Some(value));
    }
    world.agree().await;
    if world.len() > 2 {
        world.replace_disk(&mut random).await;
        world.agree().await;
    }
    assert!(!has_old_data || world.has_old_data(), "data from before the cluster is missing");
    world.stop().await;
    history.check()
}

fn in_simulated_time<T>(run: impl Future<Output = T>) -> T {
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    runtime.block_on(futures_util::FutureExt::boxed_local(run))
}

/// Waits in simulated time.
async fn until(what: &str, holds: impl Fn() -> bool) {
    let waiting = async {
        while !holds() {
            sleep(Duration::from_millis(100)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), waiting)
        .await
        .unwrap_or_else(|_| panic!("waited in vain until {what}"));
}

#[test]
fn any_node_may_fail_as_soon_as_the_status_shows_three_voters() {
    for (seed, victim) in (0..3).flat_map(|victim| [(1, victim), (2, victim)]) {
        in_simulated_time(async {
            let world = World::new(3, seed, None);
            world.heal().await;
            while world.node(0).unwrap().peers().iter().filter(|peer| peer.votes).count() < 3 {
                sleep(Duration::from_millis(1)).await;
            }
            world.power_off(victim);
            // Longer than any lease.
            sleep(Duration::from_secs(10)).await;
            until("the other two have a leader", || {
                (0..3).filter_map(|machine| world.node(machine)).any(|node| node.leads())
            })
            .await;
            world.stop().await;
        });
    }
}

#[test]
fn new_features_wait_until_the_last_node_is_upgraded() {
    in_simulated_time(async {
        let (world, new) = (World::new(3, 1, None), FEATURE_LEVEL + 1);
        world.heal().await;
        world.agree().await;
        for machine in 0..3 {
            assert_eq!(world.node(0).unwrap().level(), FEATURE_LEVEL, "before node {machine}");
            world.install(machine, new).await;
            world.agree().await;
        }
        until("all nodes know", || (0..3).all(|machine| world.node(machine).unwrap().level() == new)).await;
        // An older program is not told to join: its node would not understand the log.
        world.replace_disk_of(2, FEATURE_LEVEL).await;
        sleep(Duration::from_secs(30)).await;
        let (old, leader) = (world.node(2).unwrap(), world.node(0).unwrap());
        assert!(!old.belongs() && leader.level() == new);
        world.install(2, new).await;
        world.agree().await;
        world.stop().await;
    });
}

#[test]
fn a_member_can_be_downgraded_only_until_the_last_one_is_upgraded() {
    in_simulated_time(async {
        let (world, new) = (World::new(3, 1, None), FEATURE_LEVEL + 1);
        world.heal().await;
        for (machine, level) in [(0, new), (0, FEATURE_LEVEL), (0, new), (1, new), (2, new)] {
            world.agree().await;
            world.install(machine, level).await;
        }
        until("the node knows", || world.node(2).unwrap().level() == new).await;
        world.agree().await;
        world.power_off(2);
        world.machines.lock()[2].level = FEATURE_LEVEL;
        let refused = world.try_power_on(2).await.unwrap_err().to_string();
        assert!(refused.starts_with(&format!("the cluster needs feature level {new}")), "{refused}");
        world.install(2, new).await;
        world.agree().await;
        world.stop().await;
    });
}

/// HELIOS_CLUSTERS seeds from HELIOS_SEED on. What the consensus draws by itself is not determined
/// by them, so a seed that fails may need several runs.
#[test]
fn a_cluster_answers_like_a_single_store_whatever_happens_to_its_nodes() {
    // HELIOS_LOG=debug shows what the nodes do.
    let filter = tracing_subscriber::EnvFilter::new(std::env::var("HELIOS_LOG").unwrap_or("off".into()));
    let _ = tracing_subscriber::fmt().with_env_filter(filter).without_time().with_test_writer().try_init();
    let (first, runs) = (setting("HELIOS_SEED").unwrap_or(1), setting("HELIOS_CLUSTERS").unwrap_or(60));
    let mut answered = 0;
    for seed in first..first + runs {
        println!("HELIOS_SEED={seed}");
        answered += in_simulated_time(simulate(seed, None));
    }
    println!("{answered} of {} operations were answered", runs * 3 * OPERATIONS);
    assert!(answered > runs * OPERATIONS / 2, "hardly any client was answered");
}

/// The rules are needed, and the simulation would notice if one were broken by mistake.
#[test]
fn a_broken_rule_does_not_go_unnoticed() {
    for rule in Rule::ALL {
        let fails = |seed: &u64| catch_unwind(|| in_simulated_time(simulate(*seed, Some(rule)))).is_err();
        let found = (1..=200).find(fails);
        println!("{rule:?}: seed {found:?}");
        assert!(found.is_some(), "nobody notices that {rule:?} is broken");
    }
}

#[test]
fn the_notice_of_a_handover_expires_if_the_leader_stays() {
    in_simulated_time(async {
        let world = World::new(3, 1, None);
        world.heal().await;
        world.agree().await;
        let nodes = (0..3).map(|machine| world.node(machine).unwrap());
        let (leaders, followers): (Vec<_>, Vec<_>) = nodes.partition(|node| node.leads());
        let term = leaders[0].metrics().current_term;
        leaders[0].announce_handover().await;
        assert!(followers[0].is_handing_over(term));
        until("it has expired", || !followers[0].is_handing_over(term)).await;
        world.stop().await;
    });
}
