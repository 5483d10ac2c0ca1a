//! Shows somebody else what goes over a connection.

use std::sync::atomic::Ordering;

use tokio::sync::mpsc;

use super::{Link, State};
use crate::websocket::Opcode;

/// Frames that may wait for the one who watches. Further ones are left out, and counted by the
/// next.
const WAITING_MAX: usize = 512;

/// Bytes of a frame that are shown.
const SHOWN_MAX: usize = 4 * 1024;

/// A frame of a connection that is watched.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct WatchedFrame {
    /// Whether it came from the client.
    pub inbound: bool,
    /// Whether it is binary; otherwise it is text.
    pub binary: bool,
    /// The length of its payload.
    pub bytes: usize,
    /// The first 4 KiB of the payload.
    pub content: Vec<u8>,
    /// Frames before it that were left out, because they came faster than they were read.
    pub missed: u64,
}

/// The payload of a frame that is queued.
pub(super) enum QueuedPayload<'a> {
    /// One message.
    Message(Opcode, &'a [u8]),
    /// A whole frame, with its head.
    Frame(&'a bytes::Bytes),
}

impl QueuedPayload<'_> {
    pub(super) fn len(&self) -> usize {
        match self {
            Self::Message(_, payload) => payload.len(),
            Self::Frame(frame) => frame.len(),
        }
    }
}

#[derive(Debug)]
pub(super) struct FrameWatcher {
    to: mpsc::Sender<WatchedFrame>,
    missed: u64,
}

impl FrameWatcher {
    pub(super) fn new() -> (Self, mpsc::Receiver<WatchedFrame>) {
        let (to, frames) = mpsc::channel(WAITING_MAX);
        (Self { to, missed: 0 }, frames)
    }

    /// Shows a frame. Returns whether anybody still watches.
    pub(super) fn show(&mut self, inbound: bool, frame: &QueuedPayload<'_>) -> bool {
        let (binary, payload) = match frame {
            QueuedPayload::Message(opcode, payload) => (*opcode == Opcode::Binary, *payload),
            QueuedPayload::Frame(frame) => split(frame),
        };
        let content = payload[..payload.len().min(SHOWN_MAX)].to_vec();
        let shown = WatchedFrame { inbound, binary, bytes: payload.len(), content, missed: self.missed };
        match self.to.try_send(shown) {
            Ok(()) => self.missed = 0,
            Err(mpsc::error::TrySendError::Full(_)) => self.missed += 1,
            Err(mpsc::error::TrySendError::Closed(_)) => return false,
        }
        true
    }
}

impl Link {
    /// Shows all frames from now on. There is one who watches: an earlier one sees the end.
    pub(crate) fn watch_frames(&self) -> mpsc::Receiver<WatchedFrame> {
        let (watcher, frames) = FrameWatcher::new();
        let mut state = self.state.lock();
        state.leave_groups();
        state.watcher = Some(Box::new(watcher));
        self.is_watched.store(true, Ordering::Relaxed);
        frames
    }

    /// Shows a frame that was received, if somebody watches.
    pub(crate) fn show_received(&self, opcode: Opcode, payload: &[u8]) {
        if self.is_watched.load(Ordering::Relaxed) {
            self.show(&mut self.state.lock(), true, &QueuedPayload::Message(opcode, payload));
        }
    }

    pub(super) fn show(&self, state: &mut State, inbound: bool, frame: &QueuedPayload<'_>) {
        if let Some(watcher) = &mut state.watcher
            && !watcher.show(inbound, frame)
        {
            state.watcher = None;
            self.is_watched.store(false, Ordering::Relaxed);
        }
    }
}

/// Whether a whole frame of a server is binary, and its payload (RFC 6455, 5.2).
fn split(frame: &[u8]) -> (bool, &[u8]) {
    let head = match frame.get(1).map(|length| length & 0x7f) {
        Some(126) => 4,
        Some(127) => 10,
        _ => 2,
    };
    (frame.first().is_some_and(|first| first & 0x0f == 2), frame.get(head..).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::websocket::write_frame;

    #[test]
    fn a_frame_is_shown_in_part_and_what_was_missed_is_counted() {
        let (mut watcher, mut frames) = FrameWatcher::new();
        for length in [5, 200, 70_000] {
            let payload = vec![b'x'; length];
            let mut frame = Vec::new();
            write_frame(Opcode::Binary, &payload, &mut frame);
            assert!(watcher.show(false, &QueuedPayload::Frame(&frame.into())));
            let shown = frames.try_recv().expect("it is shown");
            assert_eq!(
                (shown.bytes, shown.content.len(), shown.binary),
                (length, length.min(SHOWN_MAX), true)
            );
        }
        let message = QueuedPayload::Message(Opcode::Text, b"hello");
        assert!((0..WAITING_MAX + 3).all(|_| watcher.show(true, &message)));
        (0..WAITING_MAX).for_each(|_| drop(frames.try_recv()));
        assert!(watcher.show(true, &message));
        assert_eq!(frames.try_recv().map(|shown| (shown.missed, shown.inbound)), Ok((3, true)));
        drop(frames);
        assert!(!watcher.show(true, &message));
    }
}
