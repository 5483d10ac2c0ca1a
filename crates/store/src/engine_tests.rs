//! Commands and their results.

use super::super::options::StoreOptions;
use super::super::transaction::Transaction;
use super::*;
use base::{ByteSize, Random};

const NOW: u64 = 1_000;

fn engine() -> CommandEngine {
    CommandEngine::new(StoreState::default(), StoreLimits::of(&StoreOptions::default()))
}

fn set(key: &str, value: &str) -> Command {
    Command::set(key.as_bytes(), Value::bytes(value.as_bytes()))
}

fn run(engine: &mut CommandEngine, command: Command, at: u64) -> Result<CommandOutcome, CommandError> {
    match engine.apply(StoreWork::One(command), at) {
        (WorkResult::One(outcome), _) => outcome,
        (other, _) => panic!("{other:?}"),
    }
}

fn text(engine: &CommandEngine, key: &str) -> Option<String> {
    let entry = engine.state.get(key.as_bytes(), NOW)?;
    Some(String::from_utf8_lossy(entry.value.as_bytes()).into_owned())
}

#[test]
fn the_same_commands_at_the_same_times_give_the_same_commits() {
    let play = || {
        let mut engine = engine();
        let commands = [set("a", "1"), set("b", "2"), Command::Clear { keep: [].into() }, set("a", "3")];
        let commits: Vec<_> = (NOW..)
            .zip(commands)
            .filter_map(|(at, command)| engine.apply(StoreWork::One(command), at).1)
            .collect();
        (commits, engine.state.entries().id())
    };
    assert_eq!(play(), play());
}

#[test]
fn a_commit_is_atomic() {
    let mut engine = engine();
    run(&mut engine, set("a", "x"), NOW).unwrap();
    let commands = || vec![set("b", "1"), Command::Increment { key: b"a"[..].into(), by: 1, json: false }];
    let commit = AtomicCommit { commands: commands(), ..AtomicCommit::default() };
    let (done, committed) = engine.apply(StoreWork::Commit(commit), NOW);
    let refused = CommitOutcome::Refused { command: 1, refusal: CommandError::NotANumber };
    assert_eq!(format!("{done:?}"), format!("{:?}", WorkResult::Commit(refused)));
    assert_eq!((committed, text(&engine, "b"), engine.state.revision), (None, None, 1));

    let commit = AtomicCommit { commands: commands(), keep_going: true, ..AtomicCommit::default() };
    let (_, committed) = engine.apply(StoreWork::Commit(commit), NOW);
    assert_eq!(committed.map(|commit| commit.changes.len()), Some(1), "as in Redis");
    assert_eq!(text(&engine, "b").as_deref(), Some("1"));
}

#[test]
fn independent_commands_share_a_commit_and_one_that_is_refused_is_rolled_back_alone() {
    let mut engine = engine();
    let increment = Command::Increment { key: b"a"[..].into(), by: 1, json: false };
    let refused = Transaction::new(|_| Some(vec![set("a", "y"), set("b", "2"), increment]));
    let copy = Transaction::new(|view| Some(vec![Command::set(&b"c"[..], view.value(b"a")?.clone())]));
    let commands = vec![set("a", "x"), Command::Transact(refused), Command::Transact(copy)];
    let (done, committed) = engine.apply(StoreWork::Independent(commands), NOW);
    let WorkResult::Commit(CommitOutcome::Done { revision: 1, outcomes }) = done else { panic!("{done:?}") };
    let errors: Vec<_> = outcomes.into_iter().map(Result::err).collect();
    assert_eq!(errors, [None, Some(CommandError::NotANumber), None]);
    assert_eq!(["a", "b", "c"].map(|key| text(&engine, key)), [Some("x".into()), None, Some("x".into())]);

    let mut replayed = StoreState::default();
    replayed.apply(&committed.unwrap());
    assert_eq!(replayed.entries().id(), engine.state.entries().id(), "the record has what has stayed");
}

#[test]
fn versions_detect_concurrent_writes_even_if_they_were_reverted() {
    let mut engine = engine();
    run(&mut engine, set("a", "1"), NOW).unwrap();
    run(&mut engine, Command::delete(&b"a"[..]), NOW).unwrap();
    run(&mut engine, set("a", "1"), NOW).unwrap();
    let guarded = |version| Command::Set {
        key: b"a"[..].into(),
        value: Value::bytes(&b"2"[..]),
        condition: Condition::IfVersion(version),
        expiry: Expiry::Never,
    };
    let outcome = run(&mut engine, guarded(1), NOW).unwrap();
    assert!(matches!(outcome, CommandOutcome::Written { done: false, version: 3, .. }), "{outcome:?}");
    let outcome = run(&mut engine, guarded(3), NOW).unwrap();
    assert!(matches!(outcome, CommandOutcome::Written { done: true, version: 4, .. }), "{outcome:?}");
}

#[test]
fn increments_accept_only_integers_and_do_not_overflow() {
    let mut engine = engine();
    let add = |by| Command::Increment { key: b"n"[..].into(), by, json: false };
    assert!(matches!(run(&mut engine, add(i64::MAX), NOW), Ok(CommandOutcome::Number(i64::MAX))));
    assert!(matches!(run(&mut engine, add(1), NOW), Err(CommandError::Overflow)));
    for wrong in ["", " 1", "1 ", "+1", "01", "1.0", "x", "9223372036854775808", "-0"] {
        run(&mut engine, set("n", wrong), NOW).unwrap();
        assert!(matches!(run(&mut engine, add(1), NOW), Err(CommandError::NotANumber)), "{wrong:?}");
    }
}

#[test]
fn sweep_deletes_expired_keys_in_order_of_expiry() {
    let mut engine = engine();
    for (key, at) in [("b", 1_002), ("a", 1_001), ("c", 2_000)] {
        let (condition, expiry) = (Condition::Always, Expiry::At(at));
        let value = Value::bytes(&b""[..]);
        run(&mut engine, Command::Set { key: key.as_bytes().into(), value, condition, expiry }, NOW).unwrap();
    }
    let deleted = |commit: Option<CommitRecord>| commit.map(|commit| commit.changes.to_vec());
    let gone = |key: &str| Change::Delete { key: key.as_bytes().into(), expired: true };
    assert_eq!(deleted(engine.sweep(1_000, 10)), None);
    assert_eq!(deleted(engine.sweep(1_500, 1)), Some(vec![gone("a")]));
    assert_eq!(deleted(engine.sweep(1_500, 1)), Some(vec![gone("b")]));
    assert_eq!(deleted(engine.sweep(1_500, 1)), None);
}

fn set_expiring(key: &str, expiry: Expiry) -> Command {
    let (key, value) = (key.as_bytes().into(), Value::bytes(&b"0"[..]));
    Command::Set { key, value, condition: Condition::Always, expiry }
}

#[test]
fn a_key_that_is_written_before_its_sweep_has_expired_first() {
    let mut engine = engine();
    run(&mut engine, set_expiring("a", Expiry::After(5)), NOW).unwrap();
    let changes = engine.apply(StoreWork::One(set("a", "1")), NOW + 5).1.unwrap().changes;
    assert!(matches!(changes[..], [Change::Delete { expired: true, .. }, Change::Put { .. }]));
}

#[test]
fn what_a_commit_has_read_does_not_count_as_a_large_deletion() {
    let mut engine = engine();
    engine.limits.disk_free = Some(0);
    let read = Command::Read(super::super::ReadOp::new(|_| vec![0; 3 << 20]));
    let commands = vec![read, Command::delete(&b"a"[..])];
    let (done, _) =
        engine.apply(StoreWork::Commit(AtomicCommit { commands, ..AtomicCommit::default() }), NOW);
    assert!(matches!(done, WorkResult::Commit(CommitOutcome::Done { .. })));
}

#[test]
fn a_read_operation_sees_earlier_commands_of_its_commit() {
    let mut engine = engine();
    let read = |view: &View| view.value(b"a").map_or_else(Vec::new, |value| value.as_bytes().to_vec());
    let commands = vec![set("a", "1"), Command::Read(super::super::ReadOp::new(read)), set("a", "2")];
    let (done, _) =
        engine.apply(StoreWork::Commit(AtomicCommit { commands, ..AtomicCommit::default() }), NOW);
    let WorkResult::Commit(CommitOutcome::Done { outcomes, revision: 1 }) = done else { panic!("{done:?}") };
    assert!(matches!(&outcomes[1], Ok(CommandOutcome::Read(bytes)) if bytes == b"1"), "{outcomes:?}");
    assert_eq!(text(&engine, "a").as_deref(), Some("2"));
}

/// Moves the value of one key to another, if it exists.
fn moves(from: &'static str, to: &'static str) -> Command {
    Command::Transact(Transaction::new(move |view| {
        let value = view.value(from.as_bytes())?.clone();
        Some(vec![Command::delete(from.as_bytes()), Command::set(to.as_bytes(), value)])
    }))
}

#[test]
fn a_transaction_sees_earlier_commands_and_is_part_of_its_commit() {
    let mut engine = engine();
    let commands = vec![set("a", "1"), moves("a", "b"), moves("b", "c")];
    let (done, committed) =
        engine.apply(StoreWork::Commit(AtomicCommit { commands, ..AtomicCommit::default() }), NOW);
    assert!(matches!(done, WorkResult::Commit(CommitOutcome::Done { revision: 1, .. })), "{done:?}");
    assert_eq!(committed.map(|commit| commit.changes.len()), Some(5), "the log has the changes");
    assert_eq!((text(&engine, "a"), text(&engine, "b")), (None, None));
    assert_eq!(text(&engine, "c").as_deref(), Some("1"));
    let moved = run(&mut engine, moves("c", "a"), NOW).unwrap();
    assert!(matches!(moved, CommandOutcome::Number(2)));
}

#[test]
fn a_transaction_with_an_answer_returns_it() {
    let mut engine = engine();
    let counted = |view: &View| (vec![set("b", "1")], view.len().to_string().into_bytes());
    for expected in ["0", "1"] {
        let done = run(&mut engine, Command::Transact(Transaction::with_answer(0, counted)), NOW).unwrap();
        assert!(matches!(&done, CommandOutcome::Read(bytes) if bytes == expected.as_bytes()), "{done:?}");
    }
}

#[test]
fn a_range_is_overwritten_and_what_is_missing_before_it_is_zero() {
    let mut engine = engine();
    let mut write = |offset, bytes: &[u8]| {
        let command = Command::SetRange { key: b"a"[..].into(), offset, bytes: bytes.to_vec() };
        run(&mut engine, command, NOW).map(|done| match done {
            CommandOutcome::Number(length) => length,
            other => panic!("{other:?}"),
        })
    };
    assert_eq!(write(9, b""), Ok(0), "without bytes there is no key");
    assert_eq!(write(2, b"cd"), Ok(4));
    assert_eq!(write(0, b"ab"), Ok(4));
    assert_eq!(write(3, b"!?"), Ok(5));
    for far in [1 << 40, usize::MAX] {
        assert!(matches!(write(far, b"x"), Err(CommandError::ValueLength { .. })), "{far}");
    }
    assert_eq!(text(&engine, "a").as_deref(), Some("abc!?"));
}

#[test]
fn an_aborted_panicking_or_oversized_transaction_rolls_back_its_commit() {
    let panics = || Command::Transact(Transaction::new(|_| panic!("on purpose")));
    let long = || {
        Command::Transact(Transaction::new(|_| {
            let key: Key = vec![b'k'; 5_000].into();
            Some(vec![set("b", "2"), Command::set(key, Value::bytes(&b"1"[..]))])
        }))
    };
    for (transaction, keep_going) in [(moves("none", "b"), true), (panics(), false), (long(), true)] {
        let mut engine = engine();
        let commands = vec![set("a", "1"), transaction];
        let commit = AtomicCommit { commands, keep_going, ..AtomicCommit::default() };
        let (done, committed) = engine.apply(StoreWork::Commit(commit), NOW);
        assert!(matches!(done, WorkResult::Commit(CommitOutcome::Refused { command: 1, .. })), "{done:?}");
        assert_eq!((committed, text(&engine, "a"), text(&engine, "b")), (None, None, None));
        assert_eq!(
            run(&mut engine, long(), NOW).unwrap_err(),
            CommandError::KeyLength { bytes: 5_000, limit: 4_096 }
        );
        assert_eq!(text(&engine, "b"), None, "also without a commit");
    }
}

#[test]
fn a_refused_commit_is_rolled_back_completely() {
    let seed = Random::from_system().next_u64();
    println!("seed {seed}");
    let mut random = Random::seeded(seed);
    let mut pick = |most: u64| random.next_u64() % most;
    let mut engine = engine();
    let whole = |engine: &CommandEngine| {
        let StoreState { revision, at, .. } = engine.state;
        let ends: Vec<_> = engine.state.overdue(u64::MAX).collect();
        let versions: Vec<_> = engine.state.entries().iter().map(|(_, entry)| entry.version).collect();
        (engine.state.entries().id(), versions, ends, engine.state.bytes(), revision, at)
    };
    for round in 0..2_000 {
        let commands = (0..pick(8) + 1).map(|_| {
            let key: Key = format!("k{}", pick(12)).into_bytes().into();
            let expiry = [Expiry::Never, Expiry::Keep, Expiry::At(NOW - 1 + pick(100))][pick(3) as usize];
            let value = Value::bytes(pick(1_000).to_string().into_bytes());
            match pick(if round % 10 == 0 { 9 } else { 8 }) {
                0 | 1 => Command::Set { key, value, condition: Condition::Always, expiry },
                2 => Command::delete(key),
                3 => Command::Expire {
                    key,
                    expiry: if pick(2) == 0 { Expiry::At(NOW + pick(100)) } else { Expiry::Never },
                },
                4 => Command::Append { key, tail: b"7".to_vec() },
                5 => Command::AppendToList {
                    counter: b"n"[..].into(),
                    prefix: b"n:"[..].into(),
                    value,
                    keep: 3,
                    expiry,
                },
                6 => Command::Transact(Transaction::new(move |_| {
                    Some(vec![Command::delete(key), set("k0", "1")])
                })),
                7 => Command::SetRange { key, offset: pick(9) as usize, bytes: b"8".to_vec() },
                _ => Command::Clear { keep: [b"k1"[..].into()].into() },
            }
        });
        let mut commands: Vec<_> = commands.collect();
        let before = whole(&engine);
        let refused = pick(2) == 0;
        if refused {
            commands.push(Command::Transact(Transaction::new(|_| None)));
        }
        let (done, committed) =
            engine.apply(StoreWork::Commit(AtomicCommit { commands, ..AtomicCommit::default() }), NOW);
        match done {
            WorkResult::Commit(CommitOutcome::Refused { .. }) if refused => {
                assert_eq!((whole(&engine), committed), (before, None), "round {round}");
            }
            WorkResult::Commit(CommitOutcome::Done { .. }) if !refused => {}
            other => panic!("round {round}: {other:?}"),
        }
    }
}

#[test]
fn a_full_store_still_takes_accounts_but_not_without_limit() {
    let options = StoreOptions { data_bytes_max: ByteSize(800), ..StoreOptions::default() };
    let mut engine = CommandEngine::new(StoreState::default(), StoreLimits::of(&options));
    run(&mut engine, set("a", &"x".repeat(790)), NOW).unwrap();
    let full = Err(CommandError::Quota { limit: 800 });
    let mut write = |key: &str| run(&mut engine, set(key, &"x".repeat(60)), NOW).map(drop);
    assert_eq!([write("b"), write("auth:1"), write("auth:2")], [full.clone(), Ok(()), full]);
}

#[test]
fn only_small_writes_of_the_server_take_the_room_of_a_snapshot() {
    let (mut engine, large) = (engine(), "x".repeat(1 << 20));
    for key in ["a", "job:1"] {
        run(&mut engine, set(key, "1"), NOW).unwrap();
    }
    let mut fits = |command, free_mib: u64| {
        engine.limits.disk_free = Some(free_mib << 20);
        run(&mut engine, command, NOW).is_ok()
    };
    let expire = || Command::Expire { key: b"a"[..].into(), expiry: Expiry::At(2 * NOW) };
    assert!(!fits(set("b", "1"), 31) && fits(set("a", "2"), 31) && fits(expire(), 31));
    assert!(!fits(set("b", &large), 34), "its record may be longer");
    assert!(!fits(set("a", "3"), 15) && !fits(expire(), 15) && fits(set("job:1", "result"), 15));
    assert!(!fits(set("job:1", "a longer result"), 11) && fits(set("job:1", "done"), 11));
    assert!(!fits(set("session:call:1", "1"), 13) && fits(set("session:call:1", "1"), 15));
    assert!(fits(set("auth:1", "1"), 0) && fits(Command::delete(&b"a"[..]), 0));
}
