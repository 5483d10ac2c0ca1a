use serde_json::json;

use super::super::{AuditCaller, AuditEntry, AuditLog};
use super::*;
use store::{
    AtomicCommit, Check, Command, CommitOutcome, Condition, Store, StoreDeps, StoreError, StoreOptions, Value,
};

fn store() -> (tempfile::TempDir, Store) {
    let directory = tempfile::tempdir().unwrap();
    let options = StoreOptions { data_dir: directory.path().to_owned(), ..StoreOptions::default() };
    let store = Store::open(&options, StoreDeps::default()).unwrap();
    (directory, store)
}

async fn filled(store: &Store, keep: u64, count: usize) -> AuditLog {
    let audit = AuditLog::new(store, keep, 0);
    for number in 0..count {
        let entry = AuditEntry::done("user.create", format!("user:{number}"));
        let entry = entry.with_change(None, Some(json!({ "name": "ann", "roles": ["user"] })));
        audit.record(&AuditCaller::cli(), entry).await.unwrap();
    }
    audit
}

#[tokio::test]
async fn what_was_written_is_whole() {
    let (_directory, store) = store();
    assert_eq!(verify(&store.view(), &store.archive()).unwrap().records, 0);
    filled(&store, 1_000, 20).await;
    let verified = verify(&store.view(), &store.archive()).unwrap();
    assert_eq!((verified.records, verified.first, verified.last), (20, 1, 20));
}

#[tokio::test]
async fn records_of_one_commit_continue_the_chain() {
    let (_directory, store) = store();
    let (audit, revision) = (filled(&store, 1_000, 2).await, store.view().revision());
    audit.record_all(vec![(AuditCaller::cli(), AuditEntry::done("job.enqueue", "jobs")); 500]).await.unwrap();
    assert_eq!(store.view().revision(), revision + 1);
    assert_eq!(filled(&store, 1_000, 1).await.verify().unwrap().records, 503);
}

#[tokio::test]
async fn many_at_a_time_make_one_chain() {
    let (_directory, store) = store();
    let audit = AuditLog::new(&store, 1_000, 0);
    let entry = AuditEntry::failed("login", "user:ann");
    let caller = AuditCaller::server();
    let notes = (0..50).map(|_| audit.record(&caller, entry.clone()));
    futures_util::future::join_all(notes).await.into_iter().for_each(|done| done.unwrap());
    assert_eq!(verify(&store.view(), &store.archive()).unwrap().last, 50);
    let (page, next) = audit.page(None, 20, |record| !record.done);
    assert_eq!((page.len(), page[0].number, next), (20, 50, Some(31)));
    let (page, next) = audit.page(Some(3), 20, |_| true);
    assert_eq!((page.len(), next), (2, None));
}

#[tokio::test]
async fn noise_pushes_nothing_out() {
    let (directory, store) = store();
    let audit = filled(&store, 10, 57).await;
    while audit.seal_or_delete().await.unwrap() {}
    let ring = store.view().prefix(b"audit:log:").count();
    assert!((10..20).contains(&ring), "{ring} are left in the store");
    let verified = audit.verify().unwrap();
    assert_eq!((verified.records, verified.first, verified.last), (57, 1, 57));
    // Sealed records are read like all others, from the newest on, in pages.
    let (mut numbers, mut before) = (Vec::new(), None);
    loop {
        let (page, next) = audit.page(before, 7, |record| record.number % 2 == 1);
        numbers.extend(page.iter().map(|record| record.number));
        before = next;
        if before.is_none() {
            break;
        }
    }
    assert_eq!(numbers, (1..=57).rev().filter(|number| number % 2 == 1).collect::<Vec<u64>>());
    // The log continues with another number of records in the store and after a restart.
    drop((audit, store));
    let options = StoreOptions { data_dir: directory.path().to_owned(), ..StoreOptions::default() };
    let store = Store::open(&options, StoreDeps::default()).unwrap();
    let audit = filled(&store, 5, 8).await;
    while audit.seal_or_delete().await.unwrap() {}
    assert_eq!(audit.verify().unwrap().records, 65);
    // A backup contains the segments too.
    let to = tempfile::tempdir().unwrap();
    let backup = to.path().join("backup");
    store::tools::create_backup(directory.path(), &backup, store.clock()).unwrap();
    let options = StoreOptions { data_dir: backup, ..StoreOptions::default() };
    assert_eq!(
        AuditLog::new(&Store::open(&options, StoreDeps::default()).unwrap(), 5, 0).verify().unwrap().records,
        65
    );
}

#[tokio::test]
async fn whatever_is_done_to_what_was_sealed_is_found() {
    let (directory, store) = store();
    let audit = filled(&store, 10, 45).await;
    while audit.seal_or_delete().await.unwrap() {}
    let path =
        |first: u64| directory.path().join(format!("archive-audit-{first:020}-{:020}.jsonl", first + 9));
    let good = std::fs::read(path(11)).unwrap();
    let changed = String::from_utf8(good.clone()).unwrap();
    for (content, expected) in [
        (changed.replacen("user:12", "user:99", 1), AuditVerifyError::Changed(13)),
        (changed.replacen("user:19", "user:99", 1), AuditVerifyError::Changed(20)),
        (changed.lines().take(5).map(|line| format!("{line}\n")).collect(), AuditVerifyError::Missing(16)),
        (changed.replacen("\"number\":14", "\"number\":15", 1), AuditVerifyError::Unreadable(14)),
        ("\u{0}".repeat(100), AuditVerifyError::Unreadable(11)),
    ] {
        std::fs::write(path(11), content).unwrap();
        assert_eq!(audit.verify(), Err(expected));
    }
    std::fs::remove_file(path(11)).unwrap();
    assert_eq!(audit.verify(), Err(AuditVerifyError::Missing(11)));
    assert!(
        audit.page(Some(25), 10, |_| true).0.iter().any(|record| record.number == 10),
        "others are shown"
    );
    std::fs::write(path(11), good).unwrap();
    std::fs::remove_file(path(1)).unwrap();
    assert_eq!(audit.verify(), Err(AuditVerifyError::Missing(1)), "what is gone for its age is written down");
}

#[tokio::test]
async fn segments_go_for_their_age_alone() {
    let directory = tempfile::tempdir().unwrap();
    let clock = base::Clock::manual(1_000_000_000);
    let deps = StoreDeps { clock: clock.clone(), ..StoreDeps::default() };
    let options = StoreOptions { data_dir: directory.path().to_owned(), ..StoreOptions::default() };
    let store = Store::open(&options, deps).unwrap();
    let audit = AuditLog::new(&store, 10, 3_600_000);
    for number in 0..45 {
        clock.advance_ms(60_000);
        audit.record(&AuditCaller::cli(), AuditEntry::done("x", format!("{number}"))).await.unwrap();
    }
    while audit.seal_or_delete().await.unwrap() {}
    assert_eq!(audit.verify().unwrap().first, 1, "the last of the first segment is 35 minutes old");
    clock.advance_ms(35 * 60_000);
    let backup = store.block_backups().unwrap();
    assert!(!audit.seal_or_delete().await.unwrap(), "a backup may have copied a head that names it");
    drop(backup);
    while audit.seal_or_delete().await.unwrap() {}
    let verified = audit.verify().unwrap();
    assert_eq!((verified.first, verified.records), (11, 35));
    let (page, next) = audit.page(None, 100, |_| true);
    assert_eq!((page.len(), next), (35, None));
    clock.advance_ms(86_400_000);
    let caller = AuditCaller::cli();
    let (deleted, _) =
        tokio::join!(audit.seal_or_delete(), audit.record(&caller, AuditEntry::done("x", "45")));
    assert!(deleted.unwrap(), "also while a record is appended");
    while audit.seal_or_delete().await.unwrap() {}
    assert_eq!(audit.verify().unwrap().first, 31, "the ring stays");
}

#[tokio::test]
async fn a_segment_that_expires_during_a_verification_is_not_missing() {
    let (_directory, store) = store();
    let audit = filled(&store, 1, 200).await;
    while audit.seal_or_delete().await.unwrap() {}
    let verifier = tokio::task::spawn_blocking(move || while audit.verify().unwrap().first < 200 {});
    let expiring = AuditLog::new(&store, 1, 1);
    while expiring.seal_or_delete().await.unwrap() {}
    verifier.await.unwrap();
}

#[tokio::test]
async fn every_touch_is_found() {
    let (_directory, store) = store();
    filled(&store, 1_000, 8).await;
    let good: Vec<_> =
        store.view().prefix(b"audit:").map(|(key, entry)| (key.to_vec(), entry.value.clone())).collect();
    let key = |number| key_of(number);
    let text =
        |number| String::from_utf8(store.view().value(&key(number)).unwrap().as_bytes().to_vec()).unwrap();
    let changed = |number| Value::json(text(number).replace("user:", "uses:").into_bytes());
    let touches = [
        (Command::set(key(3), changed(3)), AuditVerifyError::Changed(3)),
        (Command::set(key(8), changed(8)), AuditVerifyError::Changed(8)),
        (Command::set(key(1), changed(1)), AuditVerifyError::Changed(1)),
        (Command::delete(key(5)), AuditVerifyError::Missing(5)),
        (Command::delete(key(8)), AuditVerifyError::Missing(8)),
        (Command::delete(key(1)), AuditVerifyError::Missing(1)),
        (Command::set(key(4), Value::json(*b"{}")), AuditVerifyError::Unreadable(4)),
        (Command::set(key(4), Value::json(text(5).into_bytes())), AuditVerifyError::Unreadable(4)),
        (Command::set(key(9), changed(8)), AuditVerifyError::Stray("audit:log:00000000000000000009".into())),
        (Command::delete(*b"audit:head"), AuditVerifyError::Head),
        (Command::set(*b"audit:head", Value::json(*b"[]")), AuditVerifyError::Head),
    ];
    for (touch, expected) in touches {
        store.run(touch).await.unwrap().unwrap();
        assert_eq!(verify(&store.view(), &store.archive()), Err(expected));
        store.run(Command::delete(key(9))).await.unwrap().unwrap();
        let commands = good.iter().map(|(key, value)| Command::set(key.clone(), value.clone())).collect();
        store.commit(AtomicCommit { commands, ..AtomicCommit::default() }).await.unwrap();
        verify(&store.view(), &store.archive()).unwrap();
    }
}

#[tokio::test]
async fn a_change_that_is_refused_is_not_recorded() {
    let (_directory, store) = store();
    let audit = AuditLog::new(&store, 1_000, 0);
    let check = Check { key: (*b"kv:a").into(), condition: Condition::IfPresent };
    let caller = AuditCaller::cli();
    let refused = audit.commit::<StoreError>(&caller, move |_| {
        let commands = vec![Command::set(*b"kv:b", Value::bytes(*b"1"))];
        let commit = AtomicCommit { checks: vec![check], commands, keep_going: false };
        Ok((AuditEntry::done("user.create", "user:ann"), commit))
    });
    let refused = refused.await.unwrap();
    assert!(matches!(refused, CommitOutcome::Conflict { check: 0, .. }));
    assert_eq!(verify(&store.view(), &store.archive()).unwrap().records, 0);
    assert!(store.view().get(b"kv:b").is_none());
}

#[tokio::test]
async fn who_gives_up_waiting_breaks_nothing() {
    let (_directory, store) = store();
    let audit = AuditLog::new(&store, 1_000, 0);
    for number in 0..40 {
        let caller = AuditCaller::cli();
        let mut note = Box::pin(audit.record(&caller, AuditEntry::done("x", format!("{number}"))));
        // Some futures are dropped after they have started.
        if number % 2 == 0 {
            drop(futures_util::FutureExt::now_or_never(&mut note));
            drop(note);
        } else {
            note.await.unwrap();
        }
    }
    assert!(verify(&store.view(), &store.archive()).unwrap().last >= 20);
}

#[tokio::test]
async fn large_records_are_sealed_in_shorter_segments() {
    let (_directory, store) = store();
    let audit = AuditLog::new(&store, 10, 0);
    for _ in 0..10 {
        let entry = AuditEntry::done("config.apply", "config");
        let entry = entry.with_change(None, Some("x".repeat(900_000).into()));
        audit.record(&AuditCaller::cli(), entry).await.unwrap();
    }
    filled(&store, 10, 15).await;
    while audit.seal_or_delete().await.unwrap() {}
    let segments = audit.segments().between(1, u64::MAX).unwrap();
    assert_eq!(Vec::from_iter(segments.iter().map(|it| (it.first, it.last))), [(1, 5), (6, 10)]);
    assert_eq!(audit.verify().unwrap().records, 25);
}

#[tokio::test]
async fn segments_of_other_lengths_that_a_crash_has_left_are_replaced() {
    let (_directory, store) = store();
    let audit = filled(&store, 10, 20).await;
    for (first, last) in [(1, 4), (5, 8)] {
        audit.segments().seal(super::super::segments::AuditSegment { first, last }, &[]).unwrap();
    }
    while audit.seal_or_delete().await.unwrap() {}
    assert_eq!(audit.verify().unwrap().records, 20);
}
