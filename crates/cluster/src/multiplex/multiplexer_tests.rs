//! The turns of the writers that wait for a full link.

use std::sync::mpsc::{Receiver, Sender, channel};
use std::task::Wake;

use super::*;
use telemetry::Metrics;

const STREAMS: StreamId = 2_000;

/// Reports that the writer of a stream was woken.
struct WokenWriter(StreamId, Sender<StreamId>);

impl Wake for WokenWriter {
    fn wake(self: Arc<Self>) {
        self.1.send(self.0).unwrap();
    }
}

/// A link whose streams have one large chunk each to write.
struct Downloads {
    link: Multiplexer,
    woken: (Sender<StreamId>, Receiver<StreamId>),
    written: Vec<StreamId>,
}

impl Downloads {
    fn begin() -> Self {
        let link = Multiplexer::new(Metrics::new().group::<LinkMetrics>());
        let mut downloads = Self { link, woken: channel(), written: Vec::new() };
        for id in 1..=STREAMS {
            downloads.link.add(id, PeerPhase::Open);
            downloads.write(id);
        }
        downloads
    }

    fn write(&mut self, id: StreamId) {
        let waker = Arc::new(WokenWriter(id, self.woken.0.clone())).into();
        if self.link.poll_write(id, &id.to_le_bytes().repeat(CHUNK_BYTES_MAX / 4), &waker).is_ready() {
            self.written.push(id);
        }
    }

    /// Takes the waiting frames, as the driver does. Returns the writers that this wakes.
    fn send(&mut self) -> Vec<StreamId> {
        _ = self.link.poll_output(&mut Vec::new(), Waker::noop());
        self.link.wakers.drain(..).for_each(Waker::wake);
        self.woken.1.try_iter().collect()
    }
}

#[test]
fn each_buffer_wakes_a_slice_of_the_writers_and_all_keep_their_order() {
    let mut downloads = Downloads::begin();
    for _ in 0..STREAMS {
        let woken = downloads.send();
        assert!(woken.len() <= WRITER_SLICE, "{}", woken.len());
        woken.into_iter().for_each(|id| downloads.write(id));
    }
    assert_eq!(downloads.written, Vec::from_iter(1..=STREAMS));
}

#[test]
fn writers_that_have_given_up_do_not_strand_the_others() {
    let mut downloads = Downloads::begin();
    assert!((0..STREAMS).any(|_| downloads.send().contains(&STREAMS)));
}
