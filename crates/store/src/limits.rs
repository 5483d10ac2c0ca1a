//! Size limits of keys, values, commits and the whole store.

use super::Store;
use super::command::Command;
use super::disk_space::{DiskSpace, DiskWrite, RESERVE, STALL_BYTES};
use super::headroom::Headroom;
use super::options::StoreOptions;
use super::outcome::CommandError;
use super::snapshot;
use super::state::{StoreState, View};
use super::value::StoreEntry;

/// The most bytes that one commit may change, unless two values of the largest size are larger.
const COMMIT_BYTES_MAX: usize = 64 << 20;

/// The size limits of a store.
#[derive(Clone, Debug)]
pub(super) struct StoreLimits {
    key_bytes: usize,
    value_bytes: usize,
    data_bytes: usize,
    /// What each key counts in addition to its bytes and those of its value.
    entry_bytes: usize,
    /// The free bytes of the fullest disk that a commit needs, less what was written since they
    /// were measured. `None` if there is no reserve.
    pub(super) disk_free: Option<u64>,
}

/// What a key takes in memory beside its bytes and those of its value, rounded up. It counts only
/// where the limit follows from the memory: there, many small keys are what fills it.
const ENTRY_BYTES: usize = 256;

/// The limit where the system does not tell how much memory there is.
const DATA_BYTES_UNKNOWN: usize = 4 << 30;

/// How many times its size a value may take in the log, where text is escaped.
const ENCODING_FACTOR: u64 = 3;

/// The bytes of keys that one commit may delete however full the disk is.
const DELETION_BYTES: usize = 2 << 20;

/// Digits of the number at the end of an entry's key in a numbered list.
const NUMBER_DIGITS: usize = 20;

impl StoreLimits {
    /// Checks the size of a commit, which becomes one log record and one piece of memory.
    pub(super) fn check_commit(&self, bytes: usize) -> Result<(), CommandError> {
        let limit = COMMIT_BYTES_MAX.max(2 * (self.key_bytes + self.value_bytes));
        if bytes > limit { Err(CommandError::CommitBytes { limit }) } else { Ok(()) }
    }

    pub(super) fn of(options: &StoreOptions) -> Self {
        let (data_bytes, entry_bytes) = match options.data_bytes_max.0 {
            0 => (half_of(telemetry::available_memory()), ENTRY_BYTES),
            bytes => (bytes, 0),
        };
        let (key_bytes, value_bytes) = (options.key_bytes_max.0, options.value_bytes_max.0);
        Self { key_bytes, value_bytes, data_bytes, entry_bytes, disk_free: None }
    }

    /// Checks a command against the limits, given the current entry of its key and the bytes that
    /// its commit has changed so far.
    pub(super) fn check(
        &self,
        state: &StoreState,
        command: &Command,
        existing: Option<&StoreEntry>,
        pending_bytes: usize,
    ) -> Result<(), CommandError> {
        let (key, grows) = match command {
            // Changes nothing.
            Command::SetRange { bytes, .. } if bytes.is_empty() => return Ok(()),
            Command::Set { key, value, .. } => (key, value.len()),
            Command::Append { key, tail } => (key, tail.len()),
            Command::SetRange { key, bytes, .. } => (key, bytes.len()),
            Command::Emit { channel, data } => (channel, data.len()),
            Command::Increment { key, .. } => (key, 0),
            Command::AppendToList { prefix, value, .. } => (prefix, value.len() + NUMBER_DIGITS),
            Command::Expire { key, .. } => {
                let write = DiskWrite { bytes: key.len(), grows: false };
                return self.check_disk(state, (key, true), write, pending_bytes);
            }
            Command::Delete { .. } | Command::Clear { .. } | Command::Read(_) | Command::Transact(_) => {
                return Ok(());
            }
        };
        if key.len() > self.key_bytes {
            return Err(CommandError::KeyLength { bytes: key.len(), limit: self.key_bytes });
        }
        let existing = existing.map(|entry| entry.value.len());
        let value = match command {
            Command::Append { .. } => existing.unwrap_or(0) + grows,
            // Checked before the memory for it is allocated.
            Command::SetRange { offset, .. } => existing.unwrap_or(0).max(offset.saturating_add(grows)),
            _ => grows,
        };
        if value > self.value_bytes {
            return Err(CommandError::ValueLength { bytes: value, limit: self.value_bytes });
        }
        let before = state.bytes() + self.entry_bytes * state.entries().len();
        let grows = value + if existing.is_none() { key.len() + self.entry_bytes } else { 0 };
        let after = (before + grows).saturating_sub(existing.unwrap_or(0));
        let kept = !matches!(command, Command::Emit { .. });
        let write = DiskWrite { bytes: key.len() + value, grows: kept && after > before };
        self.check_disk(state, (key, existing.is_some()), write, pending_bytes)?;
        // Writes that shrink the data are allowed even above the limit.
        if kept && after > self.data_bytes && after > before {
            return self.check_total(after, Headroom::of(key, existing.is_some()));
        }
        Ok(())
    }

    /// Checks that the record of many deletions leaves the room of a snapshot. A write stall can
    /// only wait between commits.
    pub(super) fn check_deletion(&self, state: &StoreState, bytes: usize) -> Result<(), CommandError> {
        let Some(free) = self.disk_free.filter(|_| bytes > DELETION_BYTES) else { return Ok(()) };
        let spare = free.saturating_sub(snapshot::size_of(state) + STALL_BYTES);
        let fits = ENCODING_FACTOR * bytes as u64 <= spare;
        if fits { Ok(()) } else { Err(CommandError::DeletionTooLarge) }
    }

    /// Checks that a write leaves the disk reserve.
    fn check_disk(
        &self,
        state: &StoreState,
        (key, exists): (&[u8], bool),
        write: DiskWrite,
        pending_bytes: usize,
    ) -> Result<(), CommandError> {
        let Some(free) = self.disk_free else { return Ok(()) };
        let left = free.saturating_sub(ENCODING_FACTOR * (pending_bytes + write.bytes) as u64);
        let snapshot = snapshot::size_of(state);
        let fits =
            left >= snapshot + RESERVE || left >= write.required_free(snapshot, Headroom::of(key, exists));
        if fits { Ok(()) } else { Err(CommandError::DiskNearlyFull) }
    }

    /// Counts bytes that go to the log against the free space of the disk. Returns what is left.
    pub(super) fn note_written(&mut self, bytes: usize) -> Option<u64> {
        self.disk_free = self.disk_free.map(|free| free.saturating_sub(bytes as u64));
        self.disk_free
    }

    /// Checks that a store has room for so many more bytes, without any headroom.
    pub(super) fn check_room(&self, view: &View, bytes: usize) -> Result<(), CommandError> {
        self.check_total(self.counted(view) + bytes, Headroom::None)
    }

    /// The bytes that are left below the limit with this `headroom`.
    pub(super) fn room(&self, view: &View, headroom: Headroom) -> usize {
        self.data_bytes.saturating_add(headroom.bytes(self.data_bytes)).saturating_sub(self.counted(view))
    }

    /// What a key of this length counts beside its value.
    pub(super) fn overhead(&self, key_bytes: usize) -> usize {
        key_bytes + self.entry_bytes
    }

    fn check_total(&self, bytes: usize, headroom: Headroom) -> Result<(), CommandError> {
        let fits = bytes.saturating_sub(self.data_bytes) <= headroom.bytes(self.data_bytes);
        if fits { Ok(()) } else { Err(CommandError::Quota { limit: self.data_bytes }) }
    }

    fn counted(&self, view: &View) -> usize {
        view.bytes() + self.entry_bytes * view.len()
    }

    pub(super) fn usage(&self, view: &View) -> f64 {
        self.counted(view) as f64 / self.data_bytes as f64
    }
}

impl Store {
    /// Whether 99 % of `data_bytes_max` are used: writes are refused before the last byte is taken.
    pub fn is_full(&self) -> bool {
        StoreLimits::of(self.options()).usage(&self.view()) >= 0.99
    }

    /// Says why the application cannot add data, if a limit of the store or its disk is reached.
    pub fn lack_of_room(&self) -> Option<&'static str> {
        let disks = *self.0.shared.disk_space.lock();
        match (disks.own, disks.quorum) {
            (DiskSpace::NearlyFull, _) => Some("the disk is nearly full"),
            (_, DiskSpace::NearlyFull) => Some("the disks of the followers are nearly full"),
            _ => self.is_full().then_some("the store is full (store.data_bytes_max)"),
        }
    }

    /// Returns how much room the disk has; always enough if it has no reserve.
    pub fn disk_space(&self) -> DiskSpace {
        self.0.shared.disk_space.lock().own
    }

    /// Returns the bytes that are left below `data_bytes_max`.
    pub fn room_bytes(&self) -> usize {
        StoreLimits::of(self.options()).room(&self.view(), Headroom::None)
    }

    /// Returns the bytes that are free on the disk of the data directory, if the system knows.
    pub fn disk_free_bytes(&self) -> Option<u64> {
        self.0.shared.disk.free_bytes(&self.0.options.data_dir)
    }

    /// Checks that keys with this `headroom` may still grow.
    ///
    /// # Errors
    /// [`CommandError::Quota`] if the store exceeds its limit by more, and
    /// [`CommandError::DiskNearlyFull`] if their part of the disk reserve is used up.
    pub fn check_headroom(&self, headroom: Headroom) -> Result<(), CommandError> {
        let limits = StoreLimits::of(self.options());
        limits.check_total(limits.counted(&self.view()), headroom)?;
        self.check_disk_reserve(0, headroom)
    }

    /// Checks that so many more bytes leave the disk reserve, for keys that the engine lets pass.
    pub(super) fn check_disk_reserve(&self, bytes: usize, headroom: Headroom) -> Result<(), CommandError> {
        let Some(free) = self.0.shared.disk_space.lock().free else { return Ok(()) };
        let snapshot = snapshot::size_of(&self.view().into_state());
        let required = DiskWrite { bytes, grows: true }.required_free(snapshot, headroom);
        let fits = free >= required + ENCODING_FACTOR * bytes as u64;
        if fits { Ok(()) } else { Err(CommandError::DiskNearlyFull) }
    }
}

fn half_of(memory: Option<u64>) -> usize {
    memory.map_or(DATA_BYTES_UNKNOWN, |bytes| usize::try_from(bytes / 2).unwrap_or(usize::MAX))
}
