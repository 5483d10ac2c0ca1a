//! The close of a connection, from its request to the end of the actor.

use std::borrow::Cow;

use super::{Link, wake};
use protocol::CloseCode;

/// The progress of a close.
#[derive(Debug, Default, PartialEq)]
pub(super) enum CloseState {
    #[default]
    Open,
    /// No more messages pass, but the close frame waits: the client has a socket until it has
    /// moved.
    Deferred,
    /// Nothing is written any more, because the next leader replays it.
    Muted,
    /// A close frame is to be written behind the queued messages.
    Requested { code: u16, reason: Cow<'static, str> },
    /// The close frame was taken for writing.
    Sent { code: u16, reason: Cow<'static, str> },
    /// The close has timed out: the actor gives up the socket.
    Expired { code: u16, reason: Cow<'static, str> },
    /// The actor has ended.
    Gone { code: u16, reason: Cow<'static, str> },
}

impl Link {
    /// Closes the connection after the queued messages are written. Further calls change nothing.
    pub fn close(&self, code: CloseCode, reason: impl Into<Cow<'static, str>>) {
        self.close_with(code.code(), reason.into());
    }

    /// Closes the connection with any close code, such as the one that the peer has sent.
    pub fn close_with(&self, code: u16, reason: Cow<'static, str>) {
        let mut state = self.state.lock();
        if matches!(state.closing, CloseState::Open | CloseState::Deferred) {
            state.leave_groups();
            state.closing = CloseState::Requested { code, reason };
            wake(state);
        }
    }

    /// Returns the reason in the close frame; empty if there was none.
    pub(crate) fn close_reason(&self) -> String {
        match &self.state.lock().closing {
            CloseState::Sent { reason, .. }
            | CloseState::Expired { reason, .. }
            | CloseState::Gone { reason, .. } => reason.to_string(),
            _ => String::new(),
        }
    }
}
