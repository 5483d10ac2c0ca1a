//! The storage quota of sessions: those of one user cannot fill the store or its disk, and all
//! anonymous clients count as one user.
//!
//! `session_usage` counts their bytes, and `session_thresholds` has the rules.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::session_keys::{IndexedWrite, KeyWrite, REVOKED};
use super::session_thresholds::UsedBytes;
use super::session_usage::{KEY_OVERHEAD, Owner, SessionUsage, weight};
use base::StarlingId;
use identity::Principal;
use session::{JournalEntry, SessionChange, SessionMetrics};
use store::{Headroom, Store, View};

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
        let (owner, is_allowed) = match usage.of_session(id) {
            Some((owner, used)) => {
                // The size of the session includes its current values, and so does `bytes`.
                let used = UsedBytes { session: used.session.saturating_sub(bytes), ..used };
                (owner.clone(), used.may_grow(bytes, self.room()))
            }
            None => {
                let (owner, view) = (owner.subject(), self.store.view());
                let mut used = usage.of_owner(&owner);
                // Each session can leave a revocation behind, and nobody knows whose it was.
                let revocations = view.count(REVOKED.as_bytes()) * REVOCATION_BYTES;
                used.total += revocations;
                used.owner += if owner.is_none() { revocations } else { 0 };
                (owner, used.may_begin(bytes, self.room()))
            }
        };
        if !is_allowed {
            self.report_refusal(&owner);
        }
        is_allowed
    }

    /// Splits a batch into the writes that fit, which count from now on, and the others. Batches
    /// must be decided one at a time, each after the commit of the last.
    pub(super) async fn decide(&self, writes: Vec<IndexedWrite>, entries: &[JournalEntry]) -> QuotaDecision {
        let (view, room) = (self.store.view(), self.room());
        self.begin_counting(&view, &writes, room).await;
        let mut usage = self.usage.lock();
        let Some(usage) = usage.as_mut() else {
            return QuotaDecision { admitted: writes, ..QuotaDecision::default() };
        };
        let (mut decision, mut batch) = (QuotaDecision::default(), Batch::new(usage, &view, room));
        for group in writes.chunk_by(|(a, _), (b, _)| entries[*a].is_atomic_with(&entries[*b])) {
            match batch.admit(group, entries) {
                Ok(()) => decision.admitted.extend_from_slice(group),
                Err(owner) => {
                    self.report_refusal(&owner);
                    decision.refused.extend(group.iter().map(|(index, _)| *index));
                }
            }
        }
        QuotaDecision { inexact: batch.inexact, ..decision }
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
        let bytes = writes.iter().map(|(_, write)| size_after(write)).sum();
        if self.usage.lock().is_none() && !used.may_grow(bytes, room) {
            let view = view.clone();
            let counted = tokio::task::spawn_blocking(move || SessionUsage::count(&view)).await;
            *self.usage.lock() = counted.ok();
        }
    }

    fn room(&self) -> usize {
        self.store.room_with(Headroom::Sessions)
    }

    fn report_refusal(&self, owner: &Owner) {
        self.metrics.quota_refusals.inc();
        let mut warned_at = self.warned_at.lock();
        if warned_at.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
            *warned_at = Some(Instant::now());
            let user = owner.as_deref().unwrap_or("(anonymous)");
            tracing::warn!(user, "sessions have reached their storage quota (sessions.quota)");
        }
    }
}

/// A batch that is being decided.
struct Batch<'a> {
    usage: &'a mut SessionUsage,
    view: &'a View,
    room: usize,
    /// The sizes of the keys that it has written so far.
    sizes: HashMap<&'a [u8], usize>,
    inexact: HashSet<StarlingId>,
}

impl<'a> Batch<'a> {
    fn new(usage: &'a mut SessionUsage, view: &'a View, room: usize) -> Self {
        Self { usage, view, room, sizes: HashMap::new(), inexact: HashSet::new() }
    }

    /// Counts the writes of one change of a session, or returns the user whose quota they exceed.
    fn admit(&mut self, group: &'a [IndexedWrite], entries: &[JournalEntry]) -> Result<(), Owner> {
        let (id, room) = (entries[group[0].0].session, self.room);
        // The record may always be written: it says that other changes were refused.
        let (mut of_record, mut of_contents, mut is_final) = (0, 0, false);
        for (index, write) in group {
            match (&entries[*index].change, self.note(write)) {
                (SessionChange::Ended { .. }, _) => drop(self.usage.remove(id)),
                (SessionChange::Session(record), growth) => {
                    self.usage.set_owner(id, record.principal.subject(), room);
                    (of_record, is_final) = (of_record + growth, record.rest.is_some());
                }
                (SessionChange::CallForgotten { .. }, 0) => drop(self.inexact.insert(id)),
                (_, growth) => of_contents += growth,
            }
        }
        // A graceful shutdown stores what the replay buffers have.
        let fits = if is_final { UsedBytes::is_below_ceiling } else { UsedBytes::may_grow };
        if let Some((owner, used)) = self.usage.of_session(id).filter(|_| of_contents > 0)
            && !fits(used, of_contents.cast_unsigned(), room)
        {
            group.iter().for_each(|(_, write)| _ = self.sizes.remove(&write.0[..]));
            return Err(owner.clone());
        }
        self.usage.grow(id, of_record + of_contents);
        self.room = room.saturating_sub((of_record + of_contents).max(0).cast_unsigned());
        Ok(())
    }

    /// Notes a write. Returns by how much its key grows.
    fn note(&mut self, write: &'a KeyWrite) -> isize {
        let (key, size) = (&write.0[..], size_after(write));
        let stored = || self.view.value(key).map_or(0, |value| weight(key, value.len()));
        size.cast_signed() - self.sizes.insert(key, size).unwrap_or_else(stored).cast_signed()
    }
}

fn size_after(KeyWrite(key, value): &KeyWrite) -> usize {
    value.as_ref().map_or(0, |(value, _)| weight(key, value.len()))
}
