//! The order of messages behind requests that are being persisted.

use super::*;
use crate::heartbeat::Liveness;

fn link() -> Arc<Link> {
    Link::new(None, 1_000, Arc::default(), Liveness::starting(0))
}

fn first_connection() -> RequestSequencer {
    RequestSequencer::new(None, &link(), &Arc::default())
}

#[tokio::test]
async fn what_comes_behind_a_call_begins_after_it() {
    let sequencer = first_connection();
    let seen = Rc::new(RefCell::new(Vec::new()));
    let note = |what: &'static str| {
        let seen = Rc::clone(&seen);
        Box::new(move || seen.borrow_mut().push(what)) as Work
    };
    let first = sequencer.reserve();
    sequencer.enqueue(1, note("behind first"));
    let second = sequencer.reserve();
    sequencer.enqueue(1, note("behind second"));
    sequencer.mark_ready(second, note("second"), &link()).await;
    assert!(seen.borrow().is_empty() && sequencer.is_blocked());
    sequencer.mark_ready(first, note("first"), &link()).await;
    assert_eq!(*seen.borrow(), ["first", "behind first", "second", "behind second"]);
    assert!(!sequencer.is_blocked());
}

#[tokio::test]
async fn a_queued_message_that_turns_out_to_need_a_write_keeps_its_place() {
    let (sequencer, reserved) = (first_connection(), Rc::new(RefCell::new(None)));
    let (first, queue, kept) = (sequencer.reserve(), sequencer.clone(), Rc::clone(&reserved));
    sequencer.enqueue(1, Box::new(move || *kept.borrow_mut() = Some(queue.reserve())));
    sequencer.enqueue(1, Box::new(|| panic!("it has overtaken the write")));
    sequencer.mark_ready(first, Box::new(|| {}), &link()).await;
    assert!(reserved.borrow().is_some());
}

#[test]
fn the_next_connection_begins_behind_the_one_before() {
    actix_rt::System::new().block_on(async {
        let (old, seen) = (first_connection(), Rc::new(RefCell::new(Vec::new())));
        let note = |what: &'static str| {
            let seen = Rc::clone(&seen);
            Box::new(move || seen.borrow_mut().push(what)) as Work
        };
        let call = old.reserve();
        old.enqueue(1, note("behind the call"));
        let in_flight = Arc::default();
        let new = RequestSequencer::new(Some(old.backlog()), &link(), &in_flight);
        let next = new.reserve();
        new.mark_ready(next, note("on the next connection"), &link()).await;
        assert!(new.is_blocked() && seen.borrow().is_empty());
        assert_eq!(in_flight.get(), 1, "a drain waits");
        old.mark_ready(call, note("the call"), &link()).await;
        while new.is_blocked() {
            tokio::task::yield_now().await;
        }
        assert_eq!(*seen.borrow(), ["the call", "behind the call", "on the next connection"]);
        assert_eq!(in_flight.get(), 0);
    });
}

#[test]
fn the_messages_behind_a_call_that_is_dropped_are_freed() {
    let sequencer = first_connection();
    let (call, queue, held) = (sequencer.reserve(), Rc::downgrade(&sequencer.0), sequencer.clone());
    sequencer.enqueue(1, Box::new(move || drop(held)));
    drop((sequencer, call));
    assert!(queue.upgrade().is_none());
}

#[tokio::test]
async fn what_waits_is_bounded() {
    let sequencer = first_connection();
    let call = sequencer.reserve();
    sequencer.enqueue(BYTES_MAX - 1, Box::new(|| {}));
    assert!(!sequencer.is_full());
    sequencer.enqueue(1, Box::new(|| {}));
    assert!(sequencer.is_full());
    sequencer.mark_ready(call, Box::new(|| {}), &link()).await;
    assert!(!sequencer.is_full());
}

#[tokio::test]
async fn slow_work_runs_in_slices_and_keeps_its_order() {
    let (sequencer, seen, link) = (first_connection(), Rc::new(RefCell::new(Vec::new())), link());
    let slow = |number: u8| {
        let seen = Rc::clone(&seen);
        Box::new(move || {
            let slice = TimeSlice::begin();
            while !slice.is_used() {}
            seen.borrow_mut().push(number);
        }) as Work
    };
    let first = sequencer.reserve();
    sequencer.enqueue(1, slow(2));
    let meanwhile = async {
        assert!(*seen.borrow() == [1] && sequencer.is_blocked());
        assert_eq!(sequencer.0.borrow().in_flight.get(), 1, "a drain waits");
        sequencer.mark_ready(sequencer.reserve(), slow(3), &link).await;
    };
    tokio::join!(biased; sequencer.mark_ready(first, slow(1), &link), meanwhile);
    assert!(*seen.borrow() == [1, 2, 3] && !sequencer.is_blocked());
}
