//! How much a leader proposes at once, and for whom.

use std::sync::Arc;

use super::*;
use crate::replicated::{FlushMode, LogEntry, LogPayload, LogPosition, open_replica};
use crate::testing::MemoryDisk;
use crate::{Command, CommandOutcome, Condition, Expiry, StoreDeps, StoreOptions, Value};
use base::Clock;

const LARGE: usize = 9 << 20;

fn deps() -> StoreDeps {
    StoreDeps { disk: Arc::new(MemoryDisk::new(1)), clock: Clock::manual(1), ..StoreDeps::default() }
}

fn leader() -> Replica {
    let replica = open_replica(&StoreOptions::default(), deps(), FlushMode::Caller).unwrap().replica;
    replica.set_leader(Some(1), None);
    apply(&replica, LogPayload::Blank);
    replica
}

fn apply(replica: &Replica, payload: LogPayload) {
    let index = replica.applied().0.map_or(1, |at| at.index + 1);
    replica.apply(&[LogEntry { at: LogPosition { term: 1, index }, payload }]).unwrap();
}

/// Commits what is proposed next, which is one entry. Returns its size.
async fn commit(replica: &Replica) -> usize {
    commit_up_to(replica, u64::MAX).await
}

async fn commit_up_to(replica: &Replica, credit: u64) -> usize {
    let events = replica.next_events(credit).await;
    let [ReplicaEvent::Propose(Proposal { records, .. })] = &events[..] else {
        panic!("{} events", events.len())
    };
    apply(replica, LogPayload::Records(records.clone()));
    records.len()
}

fn rewrite() -> StoreWork {
    StoreWork::One(Command::SetRange { key: b"a"[..].into(), offset: LARGE, bytes: vec![1] })
}

#[tokio::test]
async fn the_requests_of_one_caller_cannot_make_an_entry_of_any_size() {
    let (replica, work) = (leader(), (0..30).map(|_| rewrite()).collect());
    let store = replica.store();
    let (done, bytes) = tokio::join!(store.run_all(work), commit(&replica));
    assert!(bytes < ENTRY_BYTES_MAX + 2 * LARGE);
    assert!(matches!(
        done.unwrap()[..],
        [WorkResult::One(Ok(_)), .., WorkResult::Failed(StoreError::Refused(_))]
    ));
}

#[tokio::test]
async fn other_callers_wait_in_their_order_while_a_full_batch_is_replicated() {
    let replica = leader();
    let store = replica.store();
    let count = || {
        store
            .run_all(vec![rewrite(), StoreWork::One(Command::Append { key: b"n"[..].into(), tail: vec![0] })])
    };
    let commits = async {
        for _ in 0..3 {
            assert!(commit(&replica).await < 2 * LARGE);
        }
    };
    let (first, second, third, ()) = tokio::join!(biased; count(), count(), count(), commits);
    for (done, place) in [first, second, third].into_iter().zip(1..) {
        assert!(matches!(done.unwrap()[1], WorkResult::One(Ok(CommandOutcome::Number(n))) if n == place));
    }
}

#[tokio::test]
async fn a_batch_ends_when_its_credit_is_used() {
    let replica = leader();
    let store = replica.store();
    let set =
        || store.run_all(vec![StoreWork::One(Command::set(&b"a"[..], Value::bytes(vec![b'x'; 100_000])))]);
    let commits = async { [commit_up_to(&replica, 150_000).await, commit_up_to(&replica, 0).await] };
    let (_, _, _, bytes) = tokio::join!(biased; set(), set(), set(), commits);
    assert_eq!(bytes.map(|bytes| bytes / 100_000), [2, 1]);
}

fn set_expiring(number: u32, expiry: Expiry) -> StoreWork {
    let (key, value) = (number.to_be_bytes().into(), Value::bytes([]));
    StoreWork::One(Command::Set { key, value, condition: Condition::Always, expiry })
}

#[tokio::test]
async fn many_expired_keys_are_deleted_without_pauses() {
    let replica = leader();
    let store = replica.store();
    let set = |number| set_expiring(number, Expiry::At(2));
    tokio::join!(store.run_all((0..5_000).map(set).collect()), commit(&replica)).0.unwrap();
    // One batch in between: the next after these writes may sweep all 5,000 keys at once.
    tokio::join!(store.run_all(vec![set(0)]), commit(&replica)).0.unwrap();
    store.clock().advance_ms(1);
    assert_eq!(replica.until_sweep(), Duration::ZERO);
    assert!(replica.next_events(0).await.is_empty(), "unless there is no credit");
    while store.view().count(b"") > SWEEP_KEYS_MAX {
        commit(&replica).await;
    }
    assert_eq!(replica.until_sweep(), SWEEP_INTERVAL);
}

#[tokio::test]
async fn sweeps_keep_up_with_the_writes_between_them() {
    let replica = leader();
    let store = replica.store();
    let set = |number| set_expiring(number, Expiry::After(1));
    for first in (0..10_000).step_by(2_000) {
        tokio::join!(store.run_all((first..first + 2_000).map(set).collect()), commit(&replica)).0.unwrap();
        assert_eq!(store.atlas_metrics().expired_keys.get(), u64::from(first));
        store.clock().advance_ms(1);
    }
}

#[test]
fn values_must_fit_into_an_entry() {
    let options = StoreOptions { value_bytes_max: ByteSize::mib(65), ..StoreOptions::default() };
    let refused = open_replica(&options, deps(), FlushMode::Caller).err().unwrap();
    assert_eq!(refused.to_string(), "store.value_bytes_max: must be at most 64MiB on a cluster");
}

#[tokio::test]
async fn the_next_tenure_sees_the_writes_in_flight_and_refuses_later_ones() {
    let (replica, set) = (leader(), || Command::set(*b"key", Value::bytes(*b"value")));
    let former = replica.store_of(replica.next_tenure().await.unwrap());
    let next = async {
        let events = replica.next_events(u64::MAX).await;
        let [ReplicaEvent::Propose(proposal)] = &events[..] else { panic!("{events:?}") };
        let begin = async {
            let store = replica.store_of(replica.next_tenure().await.unwrap());
            assert!(store.view().value(b"key").is_some());
            store
        };
        let committed = async { apply(&replica, LogPayload::Records(proposal.records.clone())) };
        tokio::join!(biased; begin, committed).0
    };
    let (early, next) = tokio::join!(biased; former.run(set()), next);
    let (late, new, _) = tokio::join!(biased; former.run(set()), next.run(set()), commit(&replica));
    assert!(early.is_ok() && new.is_ok());
    assert_eq!(late.err(), Some(StoreError::NotLeader { leader: None }));
}
