//! Tests of the lock of the audit log. Each has one thread, so a commit that was planned is in the
//! queue of the store.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{join_all, maybe_done};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::*;
use crate::{AccountOptions, Accounts, AuditCaller, AuditEntry, AuditLog, KeyRing, TokenOptions};
use base::ByteSize;
use identity::AccountError;
use store::{CommitOutcome, ReadOp, StoreDeps, StoreError, StoreOptions, StoreWork};

const PASSWORD: &str = "correct horse";
const PATIENCE: Duration = Duration::from_secs(20);

fn store_of(bytes: usize) -> Store {
    let options =
        StoreOptions { in_memory: true, data_bytes_max: ByteSize(bytes), ..StoreOptions::default() };
    Store::open(&options, StoreDeps::default()).unwrap()
}

/// With one thread, passwords are hashed in order.
async fn accounts() -> (Store, Accounts) {
    let store = store_of(64 << 20);
    let ring = KeyRing::open(&store, &TokenOptions::default()).await.unwrap();
    let options = AccountOptions { bcrypt_cost: 4, hash_threads: 1, ..AccountOptions::default() };
    let accounts = Accounts::open(&store, &ring, &options).await.unwrap();
    (store, accounts)
}

/// Holds the writer of the store until the result is dropped.
fn slow_disk(store: &Store) -> mpsc::Sender<Vec<u8>> {
    let (release, released) = mpsc::channel();
    let read = Command::Read(ReadOp::new(move |_| released.recv().unwrap_or_default()));
    assert!(store.run_with_priority(vec![StoreWork::One(read)]).now_or_never().is_none());
    release
}

fn caller(number: usize) -> AuditCaller {
    AuditCaller { name: Some(format!("caller {number}")), ..AuditCaller::default() }
}

fn entry() -> AuditEntry {
    AuditEntry::failed("auth.login", "user:ann")
}

/// Counts the commits that were planned.
#[derive(Clone, Default)]
struct Planned(Arc<AtomicUsize>);

impl Planned {
    fn commit(&self, log: &AuditLog, mode: LockMode, by: usize) -> JoinHandle<CommitOutcome> {
        let (planned, log) = (self.clone(), log.clone());
        let plan = move |_: &View| Ok::<_, StoreError>((planned.entry(), AtomicCommit::default()));
        tokio::spawn(async move { log.commit_in(mode, caller(by), Box::new(plan)).await.unwrap() })
    }

    fn entry(&self) -> AuditEntry {
        self.0.fetch_add(1, Ordering::SeqCst);
        entry()
    }

    /// Waits for so many, and checks that no more follow.
    async fn stops_at(&self, count: usize) {
        let reached = async {
            while self.0.load(Ordering::SeqCst) < count {
                tokio::task::yield_now().await;
            }
        };
        timeout(PATIENCE, reached).await.expect("fewer commits were planned");
        run_tasks().await;
        assert_eq!(self.0.load(Ordering::SeqCst), count);
    }
}

/// Lets the other tasks run until they wait.
async fn run_tasks() {
    for _ in 0..100 {
        tokio::task::yield_now().await;
    }
}

fn is_done(outcome: &CommitOutcome) -> bool {
    matches!(outcome, CommitOutcome::Done { .. })
}

#[tokio::test]
async fn up_to_64_callers_wait_for_the_disk_together() {
    let ((store, accounts), planned) = (accounts().await, Planned::default());
    let (log, disk) = (accounts.audit(), slow_disk(&store));
    let before = log.verify().unwrap().records;
    let commits = Vec::from_iter((0..100).map(|by| planned.commit(log, LockMode::Shared, by)));
    planned.stops_at(64).await;
    drop(disk);
    assert!(join_all(commits).await.iter().all(|outcome| is_done(outcome.as_ref().unwrap())));
    assert_eq!(log.verify().unwrap().records, before + 100);
}

#[tokio::test]
async fn a_caller_who_stops_waiting_gets_no_second_turn() {
    let ((store, accounts), planned) = (accounts().await, Planned::default());
    let (log, _disk) = (accounts.audit(), slow_disk(&store));
    let first = planned.commit(log, LockMode::Shared, 0);
    planned.stops_at(1).await;
    first.abort();
    let _second = planned.commit(log, LockMode::Shared, 0);
    planned.stops_at(1).await;
}

#[tokio::test]
async fn an_action_that_is_recorded_first_shares_no_flush() {
    let ((store, accounts), planned) = (accounts().await, Planned::default());
    let _disk = slow_disk(&store);
    for by in [0, 1] {
        let (planned, log) = (planned.clone(), accounts.audit().clone());
        tokio::spawn(async move { log.record_with(&caller(by), move || planned.entry()).await });
    }
    planned.stops_at(1).await;
}

#[tokio::test]
async fn registrations_and_logins_do_not_wait_for_a_shared_commit() {
    let (store, accounts) = accounts().await;
    let _held = accounts.audit().lock.acquire(LockMode::Shared, &store).await;
    let all = async {
        accounts.register(&caller(0), "ann", PASSWORD).await.unwrap();
        accounts.login(&caller(0), "ann", PASSWORD).await.unwrap();
        accounts.login(&caller(0), "ann", "a wrong one").await.unwrap_err();
    };
    timeout(PATIENCE, all).await.unwrap();
}

#[tokio::test]
async fn of_two_registrations_of_a_name_in_one_flush_only_one_succeeds() {
    let (store, accounts) = accounts().await;
    let both = [(caller(0), "ann"), (caller(1), "ANN")];
    let both = join_all(both.iter().map(|(caller, name)| accounts.register(caller, name, PASSWORD)));
    // Polled by hand: once to begin their hashes, and once after a later hash has ended.
    let mut both = Box::pin(maybe_done(both));
    both.as_mut().now_or_never();
    accounts.register(&caller(2), "bob", PASSWORD).await.unwrap();
    let disk = slow_disk(&store);
    both.as_mut().now_or_never();
    run_tasks().await;
    drop(disk);
    both.as_mut().await;
    let results = both.as_mut().take_output().unwrap();
    let created = Vec::from_iter(results.iter().flatten().map(|user| user.id));
    assert_eq!(created, [accounts.find_user("ann").unwrap().id]);
    assert!(results.iter().any(|result| matches!(result, Err(AccountError::NameTaken))), "{results:?}");
}

#[tokio::test]
async fn a_commit_fails_if_it_was_planned_without_one_that_it_had_to_see() {
    use LockMode::{Exclusive, Shared};
    let (store, accounts) = accounts().await;
    // With a lock of its own, it stands for a commit whose outcome was unknown.
    let other = AuditLog::new(&store, 1_000, 0);
    for (unseen, mode) in [(Exclusive, Shared), (Shared, Exclusive), (Exclusive, Exclusive)] {
        let (planned, disk) = (Planned::default(), slow_disk(&store));
        let (first, second) = (planned.commit(&other, unseen, 0), planned.commit(accounts.audit(), mode, 1));
        planned.stops_at(2).await;
        drop(disk);
        assert!(is_done(&first.await.unwrap()));
        assert!(matches!(second.await.unwrap(), CommitOutcome::Conflict { .. }), "{mode:?} after {unseen:?}");
    }
}

#[tokio::test]
async fn many_users_at_once_cannot_take_the_headroom_of_jobs_and_administrators() {
    const LIMIT: usize = 256 << 10;
    let (store, planned) = (store_of(LIMIT), Planned::default());
    store.run(Command::set(*b"kv:most", Value::bytes(vec![0; LIMIT - 100]))).await.unwrap().unwrap();
    let (log, disk) = (AuditLog::new(&store, 1_000, 0), slow_disk(&store));
    let commits = Vec::from_iter((0..64).map(|by| planned.commit(&log, LockMode::Shared, by)));
    run_tasks().await;
    drop(disk);
    join_all(commits).await;
    let used = store.view().bytes();
    assert!((LIMIT / 64 * 67..LIMIT / 64 * 68).contains(&used), "users have 3/64 beyond the limit: {used}");
}
