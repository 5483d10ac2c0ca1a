//! The methods of a link that only a cluster uses: which node forwards it, and how its client moves
//! to another one.

use std::fmt::Debug;
use std::sync::atomic::Ordering;

use bytes::Bytes;

use super::{CloseState, Link, QueuedPayload, State};

/// The node of a cluster that has the socket of a connection.
pub trait Forwarder: Debug + Send {
    /// The id of the node.
    fn node(&self) -> u64;

    /// Writes frames that many connections get to the stream of this one: all of them without
    /// waiting, or nothing.
    fn try_write_shared(&self, frames: &Bytes) -> bool;
}

impl Link {
    /// Notes that another node of a cluster forwards the connection.
    pub fn set_forwarder(&self, forwarder: Box<dyn Forwarder>) {
        self.state.lock().forwarder = Some(forwarder);
    }

    /// The node of a cluster that forwards the connection, if one does.
    pub(crate) fn forwarding_node(&self) -> Option<u64> {
        self.state.lock().forwarder.as_deref().map(Forwarder::node)
    }

    /// Passes a shared frame to the forwarder if nothing waits before it. That takes no system
    /// call, so waking the actor would be most of its cost.
    pub(super) fn write_through(&self, state: &mut State, payload: &QueuedPayload<'_>) -> bool {
        let (QueuedPayload::Frame(frame), Some(forwarder)) = (payload, &state.forwarder) else {
            return false;
        };
        let written =
            state.outbox.waiting() == 0 && state.watcher.is_none() && forwarder.try_write_shared(frame);
        if written {
            state.outbox.mark_bypassed();
            self.metrics.messages_sent.inc();
            self.metrics.sent_bytes.inc_by(frame.len() as u64);
        }
        written
    }

    /// Notes that the client opens another connection when it is asked to move.
    pub fn set_can_move(&self) {
        self.can_move.store(true, Ordering::Relaxed);
    }

    /// Whether the client opens another connection when it is asked to move.
    pub(crate) fn can_move(&self) -> bool {
        self.can_move.load(Ordering::Relaxed)
    }

    /// Ends the messages in both directions after the queued ones, but keeps the socket until
    /// either side closes it.
    pub(crate) fn defer_close(&self) {
        let mut state = self.state.lock();
        if state.closing == CloseState::Open {
            state.closing = CloseState::Deferred;
        }
    }

    /// Whether the socket is still kept after [`Link::defer_close`].
    pub(crate) fn is_deferred(&self) -> bool {
        self.state.lock().closing == CloseState::Deferred
    }

    /// If the socket has not taken everything yet, nothing more is written. It stays open, because
    /// the peer still has to read what the kernel has.
    pub(crate) fn mute_if_behind(&self) {
        let mut state = self.state.lock();
        if state.outbox.waiting() > 0 && matches!(state.closing, CloseState::Requested { .. }) {
            state.outbox.clear();
            state.closing = CloseState::Muted;
        }
    }

    /// Whether the actor must drop the bytes that it has taken.
    pub(crate) fn is_muted(&self) -> bool {
        self.state.lock().closing == CloseState::Muted
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::mpsc::{SyncSender, sync_channel};

    use super::*;
    use crate::heartbeat::Liveness;
    use crate::link::NextWrite;

    impl Forwarder for SyncSender<Bytes> {
        fn node(&self) -> u64 {
            1
        }

        fn try_write_shared(&self, frames: &Bytes) -> bool {
            self.try_send(frames.clone()).is_ok()
        }
    }

    #[test]
    fn a_frame_that_is_written_through_overtakes_none_and_counts_as_written() {
        let link = Link::new(None, 1_000, Arc::default(), Liveness::starting(0));
        let (forwarder, forwarded) = sync_channel(1);
        link.set_forwarder(Box::new(forwarder));
        link.mark_from_now();
        let send = |frame: &'static str| link.send_shared(&frame.into()).unwrap();
        send("a");
        send("b");
        assert_eq!((forwarded.try_recv(), link.marked_written()), (Ok("a".into()), 1));
        assert_eq!(link.next(0), NextWrite::Bytes("b".into()));
        // The forwarder has room again, but the actor is still writing.
        send("c");
        assert_eq!([link.next(1), link.next(1)], [NextWrite::Bytes("c".into()), NextWrite::Nothing]);
        send("d");
        assert_eq!((forwarded.try_recv(), link.marked_written()), (Ok("d".into()), 4));
        link.defer_close();
        assert!(link.send_shared(&"e".into()).is_err() && forwarded.try_recv().is_err());
    }
}
