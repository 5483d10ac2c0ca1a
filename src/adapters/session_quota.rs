//! The storage quota of sessions: those of one user cannot fill the store or its disk, and all
//! anonymous clients count as one user.
//!
//! The quota is a dynamic threshold: a share of what the sessions hold and what is still free. So
//! it needs no tuning, and always leaves room for the application. Large sessions stop growing
//! first, then new ones are refused, and small ones stop last: their clients can still log in.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::session_keys::{IndexedWrite, KeyWrite, REVOKED};
use super::session_usage::{KEY_OVERHEAD, Owner, SessionUsage, UsedBytes, weight};
use base::StarlingId;
use identity::Principal;
use session::{JournalEntry, SessionChange, SessionMetrics};
use store::{Headroom, Store, View};

/// The sessions of a user may have so many bytes, whatever the share of that user is.
const GUARANTEED_BYTES: usize = 1 << 20;

/// The largest small session: a record, and a dozen requests or subscriptions.
const SMALL_BYTES: usize = 8 << 10;

/// What the revocation of a session counts: its key has a UUID, and no value.
const REVOCATION_BYTES: usize = KEY_OVERHEAD + REVOKED.len() + 36;

/// The time between two warnings in the log.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// Decides which changes of sessions are stored.
#[derive(Debug)]
pub(super) struct SessionQuota {
    store: Store,
    metrics: Arc<SessionMetrics>,
    /// `None` until the store is so full that a quota can be reached: counting takes time.
    usage: Mutex<Option<SessionUsage>>,
    warned_at: Mutex<Option<Instant>>,
}

/// What the quota has decided about a batch of writes.
#[derive(Default)]
pub(super) struct QuotaDecision {
    pub(super) admitted: Vec<IndexedWrite>,
    /// The indices of the refused journal entries.
    pub(super) refused: Vec<usize>,
    /// Sessions that have deleted a request which had expired, so that its size is unknown.
    pub(super) inexact: HashSet<StarlingId>,
}

impl SessionQuota {
    pub(super) fn new(store: &Store, metrics: Arc<SessionMetrics>) -> Self {
        Self { store: store.clone(), metrics, usage: Mutex::default(), warned_at: Mutex::default() }
    }

    /// Whether a session may have values of so many bytes, or be stored with them if it is new.
    pub(super) fn allows(&self, id: StarlingId, owner: &Principal, bytes: usize) -> bool {
        let usage = self.usage.lock();
        let Some(usage) = usage.as_ref() else { return true };
        if let Some((owner, used)) = usage.of_session(id) {
            // Its size includes the values that it has now.
            let used = UsedBytes { session: used.session.saturating_sub(bytes), ..used };
            return fits(used, bytes, self.room()) || self.refuse(owner);
        }
        let (owner, room) = (owner.subject(), self.room());
        let mut used = usage.of_owner(&owner);
        // Each session can leave a revocation behind, and nobody knows whose it was.
        let revocations = self.store.view().count(REVOKED.as_bytes()) * REVOCATION_BYTES;
        used.total += revocations;
        used.owner += if owner.is_none() { revocations } else { 0 };
        let eighths = if bytes > SMALL_BYTES { LARGE } else { NEW };
        is_within(used, bytes, room, eighths) || self.refuse(&owner)
    }

    /// Splits a batch into the writes that fit, which count from now on, and the others. Batches
    /// must be decided one at a time, each after the commit of the last.
    pub(super) async fn decide(&self, writes: Vec<IndexedWrite>, entries: &[JournalEntry]) -> QuotaDecision {
        let (view, mut room) = (self.store.view(), self.room());
        self.begin_counting(&view, &writes, room).await;
        let mut usage = self.usage.lock();
        let Some(usage) = usage.as_mut() else {
            return QuotaDecision { admitted: writes, ..QuotaDecision::default() };
        };
        let (mut decision, mut sizes) = (QuotaDecision::default(), KeySizes::new(&view));
        for group in writes.chunk_by(|(a, _), (b, _)| entries[*a].is_atomic_with(&entries[*b])) {
            let id = entries[group[0].0].session;
            // The record may always be written: it says that other changes were refused.
            let (mut of_record, mut of_contents, mut is_final) = (0, 0, false);
            for (index, write) in group {
                match (&entries[*index].change, sizes.write(write)) {
                    (SessionChange::Ended { .. }, _) => drop(usage.remove(id)),
                    (SessionChange::Session(record), growth) => {
                        // Otherwise a login would move bytes past the quota of the user.
                        usage
                            .set_owner(id, record.principal.subject(), |used, bytes| fits(used, bytes, room));
                        (of_record, is_final) = (of_record + growth, record.rest.is_some());
                    }
                    (SessionChange::CallForgotten { .. }, 0) => drop(decision.inexact.insert(id)),
                    (_, growth) => of_contents += growth,
                }
            }
            // A graceful shutdown stores what the replay buffers have.
            let admits = if is_final { is_below_ceiling } else { fits };
            if let Some((owner, used)) = usage.of_session(id).filter(|_| of_contents > 0)
                && !(admits(used, of_contents.cast_unsigned(), room) || self.refuse(owner))
            {
                group.iter().for_each(|(_, write)| sizes.undo(write));
                decision.refused.extend(group.iter().map(|(index, _)| *index));
                continue;
            }
            usage.grow(id, of_record + of_contents);
            room = room.saturating_add_signed(-(of_record + of_contents).max(0));
            decision.admitted.extend_from_slice(group);
        }
        decision
    }

    /// Counts these sessions anew, after the commit of a batch.
    pub(super) fn recount(&self, sessions: HashSet<StarlingId>) {
        if let Some(usage) = self.usage.lock().as_mut().filter(|_| !sessions.is_empty()) {
            let view = self.store.view();
            sessions.into_iter().for_each(|id| usage.recount(&view, id));
        }
    }

    /// Drops all counts, after a commit whose outcome is unknown.
    pub(super) fn reset(&self) {
        *self.usage.lock() = None;
    }

    /// Counts the stored sessions, unless even the whole store and `writes` are within any quota.
    async fn begin_counting(&self, view: &View, writes: &[IndexedWrite], room: usize) {
        let all = view.bytes() + view.len() * KEY_OVERHEAD;
        let used = UsedBytes { session: all, owner: all, total: all };
        let bytes = writes.iter().map(|(_, write)| size_of(write)).sum();
        if self.usage.lock().is_none() && !fits(used, bytes, room) {
            let view = view.clone();
            let counted = tokio::task::spawn_blocking(move || SessionUsage::count(&view)).await;
            *self.usage.lock() = counted.ok();
        }
    }

    fn room(&self) -> usize {
        self.store.room_with(Headroom::Sessions)
    }

    /// Reports a refusal. Returns `false`.
    fn refuse(&self, owner: &Owner) -> bool {
        self.metrics.quota_refusals.inc();
        let mut warned_at = self.warned_at.lock();
        if warned_at.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
            *warned_at = Some(Instant::now());
            let user = owner.as_deref().unwrap_or("(anonymous)");
            tracing::warn!(user, "sessions have reached their storage quota (sessions.quota)");
        }
        false
    }
}

/// How many eighths of the quota may be used by large, new and small sessions.
const LARGE: u128 = 6;
const NEW: u128 = 7;
const SMALL: u128 = 8;

/// Whether a stored session may grow by so many bytes, with `room` bytes free.
fn fits(used: UsedBytes, bytes: usize, room: usize) -> bool {
    is_within(used, bytes, room, if used.session + bytes > SMALL_BYTES { LARGE } else { SMALL })
}

/// One user may take half of what is free or theirs, and all users together three quarters.
fn is_within(used: UsedBytes, bytes: usize, room: usize, eighths: u128) -> bool {
    let is_guaranteed = used.owner + bytes <= GUARANTEED_BYTES && is_below_ceiling(used, bytes, room);
    let has_quarters = |used, quarters| has_share(used, bytes, room, quarters * eighths);
    is_guaranteed || (has_quarters(used.owner, 2) && has_quarters(used.total, 3))
}

/// The limit of all sessions that holds even for guarantees, because accounts can be many.
fn is_below_ceiling(used: UsedBytes, bytes: usize, room: usize) -> bool {
    used.total + bytes <= GUARANTEED_BYTES || has_share(used.total, bytes, room, 30)
}

/// Whether `used` stays within so many 32nds of itself and the room, if it grows by `bytes`.
fn has_share(used: usize, bytes: usize, room: usize, share: u128) -> bool {
    (used as u128 + bytes as u128) * 32 <= (used as u128 + room as u128) * share
}

fn size_of(KeyWrite(key, value): &KeyWrite) -> usize {
    value.as_ref().map_or(0, |(value, _)| weight(key, value.len()))
}

/// The sizes of keys in the store, after the admitted writes of a batch.
struct KeySizes<'a> {
    view: &'a View,
    written: HashMap<&'a [u8], usize>,
}

impl<'a> KeySizes<'a> {
    fn new(view: &'a View) -> Self {
        Self { view, written: HashMap::new() }
    }

    /// Notes a write. Returns by how much its key grows.
    fn write(&mut self, write: &'a KeyWrite) -> isize {
        let (key, size) = (&write.0[..], size_of(write));
        let stored = || self.view.value(key).map_or(0, |value| weight(key, value.len()));
        size.cast_signed() - self.written.insert(key, size).unwrap_or_else(stored).cast_signed()
    }

    fn undo(&mut self, write: &KeyWrite) {
        self.written.remove(&write.0[..]);
    }
}
