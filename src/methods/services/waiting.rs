//! The calls of a method that wait for a provider. Their callers take turns (fair queueing): one
//! call of each is woken by a free slot, however many it has.

use std::collections::hash_map::{Entry, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{Mutex as Turn, OwnedMutexGuard};

/// Calls of one method that may wait for a free provider.
const WAITING_MAX: usize = 1_000;

/// A caller with fewer waiting calls than this is admitted up to twice [`WAITING_MAX`], so that one
/// caller cannot starve the others.
const FEW_WAITING: usize = 16;

#[derive(Default, Debug)]
pub(super) struct WaitingCalls(Mutex<Callers>);

#[derive(Default, Debug)]
struct Callers {
    total: usize,
    /// For each caller: the number of its calls, and the turn that one of them has.
    by_key: HashMap<String, (usize, Arc<Turn<()>>)>,
}

/// Counts a call as waiting until it is dropped.
pub(super) struct WaitingCall<'a> {
    calls: &'a WaitingCalls,
    caller: String,
    turn: Arc<Turn<()>>,
    held: Option<OwnedMutexGuard<()>>,
}

impl WaitingCalls {
    /// Adds a call. `None` if there are too many.
    pub(super) fn add(&self, caller: String) -> Option<WaitingCall<'_>> {
        let mut callers = self.0.lock();
        let has_few = callers.by_key.get(&caller).is_none_or(|(count, _)| *count < FEW_WAITING);
        if callers.total >= if has_few { 2 * WAITING_MAX } else { WAITING_MAX } {
            return None;
        }
        callers.total += 1;
        let (count, turn) = callers.by_key.entry(caller.clone()).or_default();
        *count += 1;
        Some(WaitingCall { calls: self, caller, turn: Arc::clone(turn), held: None })
    }

    pub(super) fn count(&self) -> usize {
        self.0.lock().total
    }
}

impl WaitingCall<'_> {
    /// Whether it is the call of its caller that waits for the next free slot.
    pub(super) fn has_turn(&self) -> bool {
        self.held.is_some()
    }

    /// Waits for `changed` if it has the turn, and otherwise for the turn.
    pub(super) async fn wait(&mut self, changed: impl Future<Output = ()>) {
        match self.held {
            Some(_) => changed.await,
            None => self.held = Some(Arc::clone(&self.turn).lock_owned().await),
        }
    }
}

impl Drop for WaitingCall<'_> {
    fn drop(&mut self) {
        let mut callers = self.calls.0.lock();
        callers.total -= 1;
        if let Entry::Occupied(mut own) = callers.by_key.entry(std::mem::take(&mut self.caller)) {
            own.get_mut().0 -= 1;
            if own.get().0 == 0 {
                own.remove();
            }
        }
    }
}
