//! A registration takes the place of the worker with its name.

use super::error::QueueError;
use super::step::EventKind;
use super::worker_registry::{Slots, WorkerEntry, WorkerMessage, WorkerTable};

impl WorkerTable {
    /// Registers a worker in place of the one with the same name. Returns the leases that nobody
    /// holds any more: a worker that was disconnected, or comes with another session, has forgotten
    /// the leases that it does not name. One that is connected still has all of them, except those
    /// that were sent before a gap.
    pub(super) fn take_over(&mut self, number: u64, mut entry: WorkerEntry) -> Result<Slots, QueueError> {
        let mut left = Slots::new();
        if let Some((before, there)) = self.find_by_name(&entry.request.worker) {
            if there.request.by != entry.request.by {
                return Err(QueueError::WorkerTaken(entry.request.worker));
            }
            if is_outdated((number, &entry), (before, there)) {
                return Err(QueueError::WorkerSuperseded(entry.request.worker));
            }
            let is_other_session = there.request.session != entry.request.session;
            if is_other_session {
                report_lost(there, &entry);
            }
            let forgets = there.away || is_other_session;
            // After two gaps, the registration may be older than the leases between them.
            let (gaps_before, has_gap) = (there.request.gaps, entry.request.gaps > there.request.gaps);
            left = self.unregister(before);
            left.retain(|token, _| !entry.held.contains_key(token));
            if !forgets {
                let is_lost = |sent: u32| has_gap && sent <= gaps_before;
                entry.held.extend(left.extract_if(|_, slot| !slot.gaps.is_some_and(is_lost)));
            }
        }
        self.register(number, entry);
        Ok(left)
    }
}

/// Whether a registration is older than the one that has the name (fencing). That of a lost
/// connection may arrive or finish after that of the next one, so a repeated registration is
/// ordered by its session, and any other by its arrival.
fn is_outdated((number, new): (u64, &WorkerEntry), (before, there): (u64, &WorkerEntry)) -> bool {
    let (new, is_connected, there) = (&new.request, !there.away, &there.request);
    let is_repeated = (new.reconnects && there.reconnects) || (new.resumed && is_connected);
    match is_repeated && new.session != there.session {
        true => new.session < there.session,
        false => number < before,
    }
}

/// A predecessor that still runs must stop the jobs that are about to be leased again.
fn report_lost(predecessor: &WorkerEntry, successor: &WorkerEntry) {
    let kind = if successor.request.resumed { EventKind::Released } else { EventKind::LeaseExpired };
    for (_, slot) in predecessor.held.iter().filter(|(token, _)| !successor.held.contains_key(token)) {
        // If it has gone, it needs no message.
        let _ = predecessor.sink.send(WorkerMessage::Lost { id: slot.job, kind });
    }
}
