//! Changes of a session that were not persisted. If the storage was unavailable, they are retried.
//! If it has refused them, the stored session is marked as incomplete, so that a client that
//! resumes it in the next process is told of the loss.

use super::Session;
use crate::recovery::{JournalEntry, SessionChange};

/// As the last lost message of a stored session, this tells every peer of a loss.
const INCOMPLETE: u64 = u64::MAX;

impl Session {
    /// Marks a change for another write, because its write has failed.
    pub(crate) fn retry_write(&self, change: &SessionChange) {
        match change {
            SessionChange::Message { number, .. } => {
                if let Some(replay_buffer) = &mut self.state.lock().replay_buffer {
                    replay_buffer.retry_write(*number);
                }
            }
            SessionChange::Delivered { number } => {
                if let Some(replay_buffer) = &mut self.state.lock().replay_buffer {
                    replay_buffer.retry_delete(*number);
                }
            }
            SessionChange::Data { name, .. } => self.data.mark_changed(name),
            SessionChange::Subscription { topic, .. } => self.subscription_changed(topic),
            SessionChange::Session(_) => self.retry_record(),
            SessionChange::Call { .. }
            | SessionChange::CallForgotten { .. }
            | SessionChange::Ended { .. } => {}
        }
    }

    /// Marks the record for another write.
    pub(crate) fn retry_record(&self) {
        if let Some(resume) = &mut self.state.lock().resume {
            resume.unwritten = true;
        }
    }

    /// The last lost message for a record whose session is stored without message `number`. Without
    /// extensions, a peer does not say which ones it has.
    pub(super) fn lost_without(&self, number: u64) -> u64 {
        if self.dialect.extensions { number } else { INCOMPLETE }
    }

    /// Takes changes that the storage has refused, and returns what needs no room: the marked
    /// record, and the deletions. Values and subscriptions go with the next write, which clears the
    /// mark if it succeeds. Messages are not retried, and keep the mark until the peer has them.
    pub(crate) fn mark_incomplete(&self, refused: Vec<SessionChange>) -> Vec<JournalEntry> {
        let (mut deletions, mut last_message, mut lost) = (Vec::new(), 0, 0);
        for change in refused {
            match change {
                SessionChange::Message { number, .. } => {
                    (last_message, lost) = (number, lost.max(self.lost_without(number)));
                }
                SessionChange::Session(_) => self.retry_record(),
                SessionChange::Delivered { .. }
                | SessionChange::CallForgotten { .. }
                | SessionChange::Data { value: None, .. }
                | SessionChange::Subscription { options: None, .. } => deletions.push(change),
                _ => {
                    self.retry_write(&change);
                    lost = INCOMPLETE;
                }
            }
        }
        let mut state = self.state.lock();
        // A resume may have renumbered the messages meanwhile. They are written again then.
        let sent = state.replay_buffer.as_ref().map_or(0, |replay_buffer| replay_buffer.sent());
        let Some(resume) = &mut state.resume else { return Vec::new() };
        (resume.lost, resume.refused) = (resume.lost.max(lost), resume.refused.max(last_message.min(sent)));
        let record = SessionChange::Session(self.record(resume, None));
        [record].into_iter().chain(deletions).map(|change| self.journal_entry(change)).collect()
    }
}
