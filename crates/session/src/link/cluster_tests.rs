use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

use super::*;
use crate::heartbeat::Liveness;
use crate::link::NextWrite;
use hub::MulticastGroup;
use protocol::CloseCode;

/// A node that takes one frame at a time.
#[derive(Debug)]
struct Node {
    frames: SyncSender<Bytes>,
    in_group: Arc<AtomicBool>,
}

impl Forwarder for Node {
    fn node(&self) -> u64 {
        1
    }

    fn is_lost(&self) -> bool {
        false
    }

    fn count_request(&self) {}

    fn try_write_shared(&self, frames: &Bytes) -> bool {
        self.frames.try_send(frames.clone()).is_ok()
    }

    fn remote_socket(&self) -> Option<&dyn RemoteSocket> {
        Some(self)
    }

    fn leave_groups(&self) {
        self.in_group.store(false, Ordering::Relaxed);
    }
}

impl RemoteSocket for Node {
    fn link(&self) -> usize {
        1
    }

    fn open_group(&self) -> Box<dyn MulticastGroup> {
        unreachable!("the hub opens groups")
    }

    fn join(&self, _: u32, _: usize) -> bool {
        !self.in_group.swap(true, Ordering::Relaxed)
    }
}

fn forwarded_link() -> (Arc<Link>, Receiver<Bytes>, impl Fn() -> bool) {
    let link = Link::new(None, 1_000, Arc::default(), Liveness::starting(0));
    let ((frames, forwarded), in_group) = (sync_channel(1), Arc::<AtomicBool>::default());
    link.set_forwarder(Box::new(Node { frames, in_group: Arc::clone(&in_group) }));
    (link, forwarded, move || in_group.load(Ordering::Relaxed))
}

fn join(link: &Link) -> bool {
    let mut joined = false;
    link.with_forwarder(&mut |socket| joined = socket.join(1, 1));
    joined
}

#[test]
fn a_frame_that_is_written_through_overtakes_none_and_counts_as_written() {
    let (link, forwarded, _) = forwarded_link();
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

#[test]
fn a_socket_is_in_groups_only_while_nothing_waits_for_it() {
    let (link, forwarded, in_group) = forwarded_link();
    assert!(join(&link));
    assert!(!link.send_in_place(Opcode::Text, |_| true, |_| ()));
    link.send(Opcode::Ping, b"").unwrap();
    assert!(in_group(), "the ping is written through");
    link.send(Opcode::Text, b"a").unwrap();
    assert!(!in_group() && !join(&link));
    assert_eq!(forwarded.try_recv(), Ok(Bytes::from_static(b"\x89\0")));
    assert_eq!(link.next(0), NextWrite::Bytes(Bytes::from_static(b"\x81\x01a")));
    assert!(!join(&link), "the actor is still writing");
    link.next(3);
    assert!(join(&link));
}

#[test]
fn a_socket_leaves_its_groups_when_it_is_closed_watched_or_counted() {
    let changes: [fn(&Link); 4] = [
        |link| link.close(CloseCode::Restart, ""),
        Link::defer_close,
        |link| drop(link.watch_frames()),
        Link::mark_from_now,
    ];
    for (number, change) in changes.into_iter().enumerate() {
        let (link, _, in_group) = forwarded_link();
        assert!(join(&link));
        change(&link);
        assert!(!in_group(), "change {number}");
    }
}
