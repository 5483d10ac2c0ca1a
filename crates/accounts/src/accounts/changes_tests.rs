use std::cell::RefCell;

use tokio::sync::Semaphore;

use super::*;
use crate::{AccountOptions, KeyRing, TokenOptions};
use store::{Command, Store, StoreDeps, StoreOptions, Value};

/// Changes roles while the sessions are busy. Returns what is reported until the changes count as
/// applied.
async fn reported(roles: &[&str], watch_queue_max: usize) -> Vec<AccountChange> {
    let options = StoreOptions { in_memory: true, watch_queue_max, ..StoreOptions::default() };
    let store = Store::open(&options, StoreDeps::default()).unwrap();
    let ring = KeyRing::open(&store, &TokenOptions::default()).await.unwrap();
    let accounts = Accounts::open(&store, &ring, &AccountOptions::default()).await.unwrap();
    let (reported, busy) = (RefCell::new(Vec::new()), Semaphore::new(0));
    let notify = async |change| {
        reported.borrow_mut().push(change);
        drop(busy.acquire().await);
    };
    let changing = async {
        for role in roles {
            let set = Command::set(format!("{ROLES}{role}").as_bytes(), Value::json(&b"{}"[..]));
            store.run(set).await.unwrap().unwrap();
        }
        busy.add_permits(1);
        let revision = store.view().revision();
        let mut notified = accounts.0.notified_revision.subscribe();
        while notified.changed().await.is_ok() && *notified.borrow() < revision {}
    };
    tokio::select! {
        biased;
        () = accounts.clone().watch_changes(notify) => panic!("the store is closed"),
        () = changing => {}
    }
    reported.into_inner()
}

#[tokio::test]
async fn equal_changes_are_reported_once() {
    let reported = reported(&["a", "b", "a", "a"], 100).await;
    let roles = ["a", "b"].map(|role| AccountChange::Role(role.into()));
    assert!(reported.len() == 3 && roles.iter().all(|role| reported.contains(role)), "{reported:?}");
}

#[tokio::test]
async fn the_changes_before_an_overflow_are_reported() {
    let reported = reported(&["a", "b", "c"], 1).await;
    assert!(reported.contains(&AccountChange::Role("a".into())), "{reported:?}");
}
