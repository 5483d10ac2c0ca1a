//! Output commit: what the handlers of a notification have stored in sessions or sent to them is
//! persisted before its sender learns that it has arrived. The sender learns that from an
//! acknowledgement, a resume, or the response to any later request, so these wait.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use super::dispatch::Peer;
use super::inbound::InboundMessages;
use super::recovery::Urgency;
use super::session::Session;
use protocol::{CloseCode, Decoded, Incoming, TOPIC_ACK};

/// How long a resume waits. The disk may be stalled, or the old connection may go on sending.
const RESUME_WAIT: Duration = Duration::from_secs(2);

/// What the confirmations of a session wait for.
#[derive(Debug, Default)]
pub(super) struct UnsavedEffects {
    /// The last change in the journal that notifications of the peer have caused; 0 once it is
    /// written.
    change: AtomicU64,
    /// The highest number whose acknowledgement waits; 0 if there is none.
    unacknowledged: AtomicU64,
}

impl Session {
    /// Runs the handlers of a notification, and notes whether they have changed a session.
    pub(super) fn track_effects<R>(&self, handle: impl FnOnce() -> R) -> R {
        let before = self.shared.journal.last_change();
        let result = handle();
        // A change by another thread costs a needless wait at worst.
        if self.shared.journal.last_change() != before {
            self.note_effects();
        }
        result
    }

    /// Makes confirmations wait for all changes so far, and for the messages being forwarded.
    pub(super) fn note_effects(&self) {
        if self.is_confirming() {
            self.unsaved.change.fetch_max(self.shared.journal.last_change(), Ordering::SeqCst);
        }
    }

    #[inline]
    pub(super) fn has_unsaved_effects(&self) -> bool {
        let change = self.unsaved.change.load(Ordering::Relaxed);
        change != 0 && !self.settle(change)
    }

    /// Clears the note of this change if nothing is left to wait for. A write that has failed
    /// counts as done, unless this server's time as leader is over: the session goes on elsewhere.
    fn settle(&self, change: u64) -> bool {
        self.shared.journal.is_written(change)
            && self.has_forwarded()
            && !self.shared.is_tenure_over()
            && self.unsaved.change.compare_exchange(change, 0, Ordering::SeqCst, Ordering::SeqCst).is_ok()
    }

    /// Waits until the effects of the notifications so far are persisted, or their write has
    /// failed. `false` if nothing more may be confirmed, and the connection was closed for that.
    pub(super) async fn save_effects(&self, urgency: Urgency) -> bool {
        if !self.has_unsaved_effects() {
            return true;
        }
        self.wait_for_forwards().await;
        self.shared.journal.wait_until_written(self.unsaved.change.load(Ordering::SeqCst), urgency).await;
        !self.close_if_tenure_over()
    }

    /// Before a resume: waits until the messages that count as received are handled, and their
    /// effects persisted, for a limited time.
    pub(super) async fn save_received(&self) {
        let save = async {
            if let Some(backlog) = self.backlog().filter(|_| self.is_confirming()) {
                backlog.drained().await;
            }
            self.save_effects(Urgency::Now).await
        };
        let _ = tokio::time::timeout(RESUME_WAIT, save).await;
    }

    /// Whether its peer relies on confirmations after a crash.
    pub(super) fn is_confirming(&self) -> bool {
        self.is_persisted() && self.dialect().extensions
    }

    /// Closes the connection if the next leader will lack what is not written yet. Returns whether
    /// it has. A peer without extensions does not repeat requests, so it gets its answer.
    pub(super) fn close_if_tenure_over(&self) -> bool {
        let is_over = self.is_confirming() && self.shared.is_tenure_over();
        if is_over {
            self.close_link(CloseCode::Restart, "the server restarts");
        }
        is_over
    }
}

impl InboundMessages {
    /// Blocks the queue if the response to this message would confirm unsaved effects. Returns
    /// whether the message must be delayed for that.
    #[inline]
    pub(super) fn block_until_saved(&self, decoded: &Decoded<'_>) -> bool {
        matches!(decoded, Decoded::Message(Incoming::Request(_))) && self.block_if_unsaved()
    }

    #[inline]
    fn block_if_unsaved(&self) -> bool {
        let must_wait = self.session.has_unsaved_effects() && !self.sequencer.is_blocked();
        if must_wait {
            self.save_effects_first();
        }
        must_wait
    }

    #[cold]
    fn save_effects_first(&self) {
        let (slot, sequencer) = (self.sequencer.reserve(), self.sequencer.clone());
        let (session, link) = (Arc::clone(&self.session), Arc::clone(&self.link));
        // A drain waits for messages that count as received, also if they have not begun.
        let counted = session.shared.in_flight.track();
        actix_rt::spawn(async move {
            let _counted = counted;
            // Otherwise the queue is dropped, and the peer repeats its requests to the next leader.
            if session.save_effects(Urgency::Now).await {
                sequencer.mark_ready(slot, Box::new(|| {}), &link).await;
            }
        });
    }

    /// Responds to a request that does not run, once the messages before it are handled and saved:
    /// one that is invalid or needs a write has not waited for that.
    pub(super) fn respond_in_turn(&self, respond: impl FnOnce(&Session) + 'static) {
        if self.block_if_unsaved() || self.sequencer.is_blocked() {
            return self.queue_response(Box::new(respond));
        }
        respond(&self.session);
    }

    fn queue_response(&self, respond: Box<dyn FnOnce(&Session)>) {
        let inbound = self.clone();
        self.sequencer.enqueue(0, Box::new(move || inbound.respond_in_turn(respond)));
    }

    /// Acknowledges the messages up to `number`, once their effects are persisted. A disconnected
    /// peer gets the count when it resumes the session.
    pub(super) fn acknowledge_when_saved(&self, number: u64) {
        if !self.session.has_unsaved_effects() {
            return drop(self.starling.notify(TOPIC_ACK, &number));
        }
        if self.session.unsaved.unacknowledged.fetch_max(number, Ordering::SeqCst) == 0 {
            actix_rt::spawn(acknowledge_saved(Arc::clone(&self.session)));
        }
    }
}

/// The one task of a session that sends the acknowledgements which have waited.
async fn acknowledge_saved(session: Arc<Session>) {
    let waiting = &session.unsaved.unacknowledged;
    loop {
        let number = waiting.load(Ordering::SeqCst);
        if !session.save_effects(Urgency::WithNextBatch).await {
            return;
        }
        let _ = session.starling().notify(TOPIC_ACK, &number);
        if waiting.compare_exchange(number, 0, Ordering::SeqCst, Ordering::SeqCst).is_ok() {
            return;
        }
    }
}
