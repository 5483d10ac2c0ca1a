//! Commands, conditions and commits: the requests that a store executes.

use std::sync::Arc;

use super::transaction::{ReadOp, Transaction};
use super::value::{Key, Value};

/// A single command. Times are absolute, so that executing it needs no clock.
#[derive(Debug)]
pub enum Command {
    /// Sets a value. Returns [`super::CommandOutcome::Written`].
    Set {
        /// The key.
        key: Key,
        /// Its value.
        value: Value,
        /// The condition for doing it.
        condition: Condition,
        /// When the key expires.
        expiry: Expiry,
    },
    /// Deletes a key. Returns [`super::CommandOutcome::Written`].
    Delete {
        /// The key.
        key: Key,
        /// The condition for doing it.
        condition: Condition,
    },
    /// Sets the expiry time of a key. Returns [`super::CommandOutcome::Written`], with `done` if
    /// the key exists.
    Expire {
        /// The key.
        key: Key,
        /// When it expires.
        expiry: Expiry,
    },
    /// Adds to an integer; a missing key counts as 0. Returns [`super::CommandOutcome::Number`].
    Increment {
        /// The key.
        key: Key,
        /// The number to add.
        by: i64,
        /// Whether a new number is stored as JSON; otherwise as text.
        json: bool,
    },
    /// Appends bytes to a value; a missing key counts as empty. Returns the new length as
    /// [`super::CommandOutcome::Number`].
    Append {
        /// The key.
        key: Key,
        /// The bytes to append.
        tail: Vec<u8>,
    },
    /// Overwrites part of a value. A value that is too short is filled with zero bytes before; a
    /// missing key counts as empty. Without bytes, nothing changes. Returns the new length as
    /// [`super::CommandOutcome::Number`].
    SetRange {
        /// The key.
        key: Key,
        /// The position of the first byte to overwrite.
        offset: usize,
        /// The bytes to write there.
        bytes: Vec<u8>,
    },
    /// Appends an entry to a numbered, capped list. Increments the counter and stores the value
    /// under the prefix followed by the new number in 20 digits; deletes entries beyond the last
    /// `keep`. Returns [`super::CommandOutcome::Number`].
    AppendToList {
        /// The key of the counter.
        counter: Key,
        /// The prefix of the keys of entries.
        prefix: Key,
        /// The value of the new entry.
        value: Value,
        /// The number of entries to keep.
        keep: u64,
        /// When the entry expires.
        expiry: Expiry,
    },
    /// Deletes all keys except those with certain prefixes. Returns the number of deleted keys as
    /// [`super::CommandOutcome::Number`].
    Clear {
        /// Prefixes of the keys that stay; if empty, all keys are deleted.
        keep: Arc<[Key]>,
    },
    /// Publishes an event on a channel. Returns [`super::CommandOutcome::Written`].
    Emit {
        /// The channel.
        channel: Key,
        /// The payload.
        data: Value,
    },
    /// Reads the state between the commands before and after it. Returns
    /// [`super::CommandOutcome::Read`].
    Read(ReadOp),
    /// Reads the state and decides which commands to execute, or aborts the whole commit. Returns
    /// its answer as [`super::CommandOutcome::Read`] if it has one; otherwise the number of these
    /// commands as [`super::CommandOutcome::Number`].
    Transact(Transaction),
}

/// A condition for executing a command (compare-and-swap, optimistic concurrency).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Condition {
    /// Always.
    #[default]
    Always,
    /// If the key does not exist.
    IfAbsent,
    /// If the key exists.
    IfPresent,
    /// If the key has this version; 0 means that it does not exist.
    IfVersion(u64),
}

/// The expiry time of a key.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Expiry {
    /// Never.
    #[default]
    Never,
    /// Keep the current expiry time.
    Keep,
    /// At this time, in milliseconds since the Unix epoch.
    At(u64),
    /// So many milliseconds after the command is executed: a time to live (TTL). Unlike a time that
    /// the caller has computed, it cannot pass while the command waits in the queue.
    After(u64),
}

impl Expiry {
    /// The time that it names, for a command that is executed at `now_ms`. Both are in milliseconds
    /// since the Unix epoch.
    pub fn time(self, now_ms: u64) -> Option<u64> {
        match self {
            Self::Never | Self::Keep => None,
            Self::At(at) => Some(at),
            Self::After(ms) => Some(now_ms.saturating_add(ms)),
        }
    }
}

/// A precondition of a commit.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Check {
    /// The key.
    pub key: Key,
    /// The condition that must hold for it.
    pub condition: Condition,
}

/// Several commands that are executed atomically.
#[derive(Debug, Default)]
pub struct AtomicCommit {
    /// Preconditions; if one does not hold, nothing happens.
    pub checks: Vec<Check>,
    /// The commands, in order. Each sees the effects of those before it.
    pub commands: Vec<Command>,
    /// Whether the other commands stay in force if one does not fit the type of its value, as in
    /// Redis. Otherwise the whole commit is rolled back, as it always is when a limit is exceeded.
    pub keep_going: bool,
}

/// A unit of work: a single command or a commit.
#[derive(Debug)]
pub enum StoreWork {
    /// A single command, in its own commit.
    One(Command),
    /// Several commands in one commit.
    Commit(AtomicCommit),
    /// Several commands in one commit, each with a savepoint: one that is refused is rolled back
    /// alone, and has its error among the outcomes of [`super::CommitOutcome::Done`].
    Independent(Vec<Command>),
}

/// Bytes of values that weigh as much as one more command in the queue.
pub const WEIGHT_BYTES: usize = 16 * 1024;

impl Condition {
    /// Whether it holds for a key of this version; 0 means that the key does not exist.
    pub(super) fn holds(self, version: u64) -> bool {
        match self {
            Self::Always => true,
            Self::IfAbsent => version == 0,
            Self::IfPresent => version != 0,
            Self::IfVersion(wanted) => version == wanted,
        }
    }
}

impl Command {
    /// Returns a copy, unless it contains a function, which runs only once.
    pub fn try_clone(&self) -> Option<Self> {
        Some(match self {
            Self::Set { key, value, condition, expiry } => {
                Self::Set { key: key.clone(), value: value.clone(), condition: *condition, expiry: *expiry }
            }
            Self::Delete { key, condition } => Self::Delete { key: key.clone(), condition: *condition },
            Self::Expire { key, expiry } => Self::Expire { key: key.clone(), expiry: *expiry },
            Self::Increment { key, by, json } => Self::Increment { key: key.clone(), by: *by, json: *json },
            Self::Append { key, tail } => Self::Append { key: key.clone(), tail: tail.clone() },
            Self::SetRange { key, offset, bytes } => {
                Self::SetRange { key: key.clone(), offset: *offset, bytes: bytes.clone() }
            }
            Self::AppendToList { counter, prefix, value, keep, expiry } => {
                let (counter, prefix, value) = (counter.clone(), prefix.clone(), value.clone());
                Self::AppendToList { counter, prefix, value, keep: *keep, expiry: *expiry }
            }
            Self::Clear { keep } => Self::Clear { keep: Arc::clone(keep) },
            Self::Emit { channel, data } => Self::Emit { channel: channel.clone(), data: data.clone() },
            Self::Read(_) | Self::Transact(_) => return None,
        })
    }

    /// Returns the key that it affects.
    pub fn key(&self) -> Option<&Key> {
        match self {
            Self::Set { key, .. }
            | Self::Delete { key, .. }
            | Self::Expire { key, .. }
            | Self::Increment { key, .. }
            | Self::Append { key, .. }
            | Self::SetRange { key, .. }
            | Self::AppendToList { counter: key, .. } => Some(key),
            Self::Clear { .. } | Self::Emit { .. } | Self::Read(_) | Self::Transact(_) => None,
        }
    }

    /// Sets a value unconditionally, without an expiry time.
    pub fn set(key: impl Into<Key>, value: Value) -> Self {
        let (condition, expiry) = (Condition::Always, Expiry::Never);
        Self::Set { key: key.into(), value, condition, expiry }
    }

    /// Deletes a key, if it exists.
    pub fn delete(key: impl Into<Key>) -> Self {
        Self::Delete { key: key.into(), condition: Condition::Always }
    }

    /// Returns the size of its key and value, or of the data that a transaction holds.
    pub fn bytes(&self) -> usize {
        let value = match self {
            Self::Set { value, .. } | Self::Emit { data: value, .. } | Self::AppendToList { value, .. } => {
                value.len()
            }
            Self::Append { tail: bytes, .. } | Self::SetRange { bytes, .. } => bytes.len(),
            Self::Transact(transaction) => transaction.bytes(),
            _ => 0,
        };
        self.key().map_or(0, |key| key.len()) + value
    }

    /// Whether it only reads.
    pub(super) fn is_read(&self) -> bool {
        matches!(self, Self::Read(_))
    }
}

/// The weight of a transaction, whose commands are not known yet. A step of a job has about as
/// many.
const TRANSACTION_WEIGHT: usize = 4;

impl StoreWork {
    /// Returns the queue capacity it needs: one for each command (four for a transaction), and one
    /// more for every 16 KiB of values.
    pub fn weight(&self) -> usize {
        let (mut weight, mut bytes) = (0, 0);
        for command in self.commands() {
            weight += if matches!(command, Command::Transact(_)) { TRANSACTION_WEIGHT } else { 1 };
            bytes += command.bytes();
        }
        weight + bytes / WEIGHT_BYTES
    }

    /// Whether it only reads.
    pub(super) fn is_read(&self) -> bool {
        self.commands().iter().all(Command::is_read)
    }

    pub(super) fn commands(&self) -> &[Command] {
        match self {
            Self::One(command) => std::slice::from_ref(command),
            Self::Commit(AtomicCommit { commands, .. }) | Self::Independent(commands) => commands,
        }
    }
}
