//! What clients did and were told, and whether a single register could have told them the same
//! (linearizability, by the search of Wing and Gong).

use std::collections::HashSet;

use parking_lot::Mutex;

/// What a client wanted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Kind {
    Write(u64),
    Read,
}

/// What it was told.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Outcome {
    /// It happened.
    Done,
    /// It did not happen.
    Refused,
    /// It may have happened, or may still happen.
    Unknown,
}

#[derive(Clone, Copy, Debug)]
struct Operation {
    key: u64,
    kind: Kind,
    began: u64,
    /// When it was answered; an unknown outcome never ends.
    ended: u64,
    outcome: Outcome,
    read: u64,
}

/// All operations of a simulation.
#[derive(Default)]
pub(super) struct History(Mutex<(u64, Vec<Operation>)>);

impl History {
    pub(super) fn begin(&self, key: u64, kind: Kind) -> usize {
        let (time, operations) = &mut *self.0.lock();
        *time += 1;
        let (began, ended, outcome) = (*time, u64::MAX, Outcome::Unknown);
        operations.push(Operation { key, kind, began, ended, outcome, read: 0 });
        operations.len() - 1
    }

    pub(super) fn end(&self, started: usize, outcome: Outcome, read: Option<u64>) {
        let (time, operations) = &mut *self.0.lock();
        *time += 1;
        let operation = &mut operations[started];
        (operation.outcome, operation.read) = (outcome, read.unwrap_or(0));
        if outcome != Outcome::Unknown {
            operation.ended = *time;
        }
    }

    /// Checks each key by itself. Returns the number of operations that were answered.
    pub(super) fn check(&self) -> u64 {
        let (_, operations) = &*self.0.lock();
        for key in 0..super::KEYS {
            let counts = |operation: &&Operation| {
                let unanswered_read = operation.kind == Kind::Read && operation.outcome != Outcome::Done;
                operation.key == key && operation.outcome != Outcome::Refused && !unanswered_read
            };
            let of_key: Vec<Operation> = operations.iter().filter(counts).copied().collect();
            assert!(is_linearizable(&of_key), "no single store could have answered like this: {of_key:#?}");
        }
        operations.iter().filter(|operation| operation.outcome == Outcome::Done).count() as u64
    }
}

/// Looks for an order in which each operation happens between its begin and its end, and each read
/// returns the last write.
fn is_linearizable(operations: &[Operation]) -> bool {
    assert!(operations.len() <= 128, "{} operations are too many to check", operations.len());
    let (mut seen, mut open) = (HashSet::new(), vec![(0_u128, 0_u64)]);
    while let Some((done, value)) = open.pop() {
        if !seen.insert((done, value)) {
            continue;
        }
        let left = || operations.iter().enumerate().filter(|(number, _)| done & (1 << number) == 0);
        // What has no known outcome need not happen.
        let Some(first_end) =
            left().map(|(_, operation)| operation.ended).min().filter(|end| *end < u64::MAX)
        else {
            return true;
        };
        for (number, operation) in left().filter(|(_, operation)| operation.began < first_end) {
            match operation.kind {
                Kind::Write(written) => open.push((done | 1 << number, written)),
                Kind::Read if operation.read == value => open.push((done | 1 << number, value)),
                Kind::Read => {}
            }
        }
    }
    false
}

#[test]
fn the_check_finds_a_stale_read_and_a_lost_write() {
    let operation =
        |kind, began, ended, read| Operation { key: 0, kind, began, ended, outcome: Outcome::Done, read };
    let write = |value, began, ended| operation(Kind::Write(value), began, ended, 0);
    let read = |value, began, ended| operation(Kind::Read, began, ended, value);
    assert!(is_linearizable(&[write(1, 1, 2), read(1, 3, 4), write(2, 5, 9), read(2, 6, 7), read(2, 8, 10)]));
    assert!(!is_linearizable(&[write(1, 1, 2), write(2, 3, 4), read(1, 5, 6)]), "a stale read");
    assert!(!is_linearizable(&[write(1, 1, 2), read(0, 3, 4)]), "a lost write");
    assert!(!is_linearizable(&[write(1, 1, 9), read(1, 2, 3), read(0, 4, 5)]), "a value that disappears");
}
