//! Keeps the messages of a session in order while some requests are being persisted: a message that
//! arrives after such a request is processed after it, also if it arrives on the next connection.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::fmt;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::Notify;

use super::link::Link;
use super::requests_in_flight::RequestsInFlight;
use base::TimeSlice;

/// Processes a message or starts a call.
type Work = Box<dyn FnOnce()>;

/// The queue of one connection. Clones share it.
#[derive(Clone)]
pub(super) struct RequestSequencer(Rc<RefCell<SequencerQueue>>);

struct SequencerQueue {
    in_flight: Arc<RequestsInFlight>,
    slots: VecDeque<Slot>,
    next: u64,
    /// A task runs the ready work, in time slices.
    is_running: bool,
    /// The size of the messages that wait behind requests.
    bytes: usize,
    /// How many there are, for the next connection of the session.
    backlog: Arc<RequestBacklog>,
    /// The backlog of the previous connection, until it is known to be empty.
    previous: Option<(Arc<RequestBacklog>, Arc<Link>)>,
}

/// The number of messages of one connection that were received and not processed yet. The next
/// connection of the session may be on another thread.
#[derive(Debug, Default)]
pub(super) struct RequestBacklog {
    /// The messages in the queue.
    messages: AtomicUsize,
    emptied: Notify,
    /// Odd while a message is being handled as it arrives. Only the thread of the connection counts
    /// it up. Others poll it, because a wake-up would slow each message down.
    phase: AtomicUsize,
    /// That of the connection before, if it was not empty when this one began.
    before: Option<Arc<RequestBacklog>>,
}

/// A message is being handled as it arrives, until this is dropped.
pub(super) struct HandlingGuard<'a>(&'a RequestBacklog);

impl Drop for HandlingGuard<'_> {
    fn drop(&mut self) {
        self.0.next_phase();
    }
}

impl RequestBacklog {
    /// Notes a message that was counted. Call it under the lock of the count.
    pub(super) fn begin_handling(&self) -> HandlingGuard<'_> {
        self.next_phase();
        HandlingGuard(self)
    }

    /// Completes once the message that has just arrived, if any, is processed or in the queue.
    pub(super) async fn handled(&self) {
        let Some(phase) = self.handling() else { return };
        while self.handling() == Some(phase) {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }

    fn next_phase(&self) {
        self.phase.store(self.phase.load(Ordering::Relaxed).wrapping_add(1), Ordering::Release);
    }

    /// The phase, if a message is being handled.
    fn handling(&self) -> Option<usize> {
        Some(self.phase.load(Ordering::Acquire)).filter(|phase| phase % 2 == 1)
    }

    fn add(&self) {
        self.messages.fetch_add(1, Ordering::SeqCst);
    }

    fn remove(&self) {
        if self.messages.fetch_sub(1, Ordering::SeqCst) == 1 {
            self.emptied.notify_waiters();
        }
    }

    fn is_empty(&self) -> bool {
        self.messages.load(Ordering::SeqCst) == 0
    }

    /// Whether this connection and all before it have processed their messages.
    pub(super) fn is_done(&self) -> bool {
        self.handling().is_none()
            && self.is_empty()
            && self.before.as_ref().is_none_or(|before| before.is_done())
    }

    /// Completes once this connection and all before it have processed their messages.
    pub(super) async fn drained(&self) {
        let mut next = Some(self);
        while let Some(backlog) = next {
            backlog.handled().await;
            loop {
                let emptied = backlog.emptied.notified();
                if backlog.is_empty() {
                    break;
                }
                emptied.await;
            }
            next = backlog.before.as_deref();
        }
    }
}

struct Slot {
    number: u64,
    /// `None` while the request is being persisted.
    work: Option<Work>,
    bytes: usize,
}

/// The right to fill a reserved place. If its task is dropped before, as at the end of a server,
/// the queue is emptied: its messages are a reference cycle with it, and would leak the server.
pub(super) struct ReservedSlot {
    number: u64,
    unfilled_in: Option<RequestSequencer>,
}

impl Drop for ReservedSlot {
    fn drop(&mut self) {
        drop(self.unfilled_in.as_ref().map(|sequencer| std::mem::take(&mut sequencer.0.borrow_mut().slots)));
    }
}

/// The right to run the ready work.
struct RunningQueue<'a>(&'a RequestSequencer);

impl<'a> RunningQueue<'a> {
    /// `None` if another task has it.
    fn begin(sequencer: &'a RequestSequencer) -> Option<Self> {
        let was_running = std::mem::replace(&mut sequencer.0.borrow_mut().is_running, true);
        (!was_running).then(|| Self(sequencer))
    }
}

impl Drop for RunningQueue<'_> {
    fn drop(&mut self) {
        self.0.0.borrow_mut().is_running = false;
    }
}

/// The limits of the queue: messages, and their bytes. One more message may have been read already.
const MESSAGES_MAX: usize = 10_000;
const BYTES_MAX: usize = 16 << 20;

impl RequestSequencer {
    /// Creates the queue of a connection. If it takes a session over, what the `previous`
    /// connection has received is processed first.
    pub(super) fn new(
        previous: Option<Arc<RequestBacklog>>,
        link: &Arc<Link>,
        in_flight: &Arc<RequestsInFlight>,
    ) -> Self {
        let before = previous.clone().filter(|previous| !previous.is_done());
        Self(Rc::new(RefCell::new(SequencerQueue {
            in_flight: Arc::clone(in_flight),
            slots: VecDeque::new(),
            next: 0,
            is_running: false,
            bytes: 0,
            backlog: Arc::new(RequestBacklog { before, ..RequestBacklog::default() }),
            previous: previous.map(|previous| (previous, Arc::clone(link))),
        })))
    }

    /// The messages that this connection has received and not processed yet.
    pub(super) fn backlog(&self) -> Arc<RequestBacklog> {
        Arc::clone(&self.0.borrow().backlog)
    }

    /// Whether the queue has entries, so that new messages must wait.
    pub(super) fn is_blocked(&self) -> bool {
        self.wait_for_previous();
        !self.0.borrow().slots.is_empty()
    }

    /// Blocks the queue, when the first message arrives, until the previous connection's backlog is
    /// processed.
    #[inline]
    fn wait_for_previous(&self) {
        if self.0.borrow().previous.is_some() {
            self.block_for_previous();
        }
    }

    #[cold]
    fn block_for_previous(&self) {
        let Some((previous, link)) = self.0.borrow_mut().previous.take() else { return };
        if previous.is_done() {
            return;
        }
        let (slot, sequencer) = (self.reserve(), self.clone());
        // A drain waits for messages that count as received, also if they have not begun.
        let counted = self.0.borrow().in_flight.track();
        actix_rt::spawn(async move {
            let _counted = counted;
            previous.drained().await;
            sequencer.mark_ready(slot, Box::new(|| {}), &link).await;
        });
    }

    /// Reserves a place for a request that is being persisted. [`RequestSequencer::mark_ready`]
    /// fills it.
    pub(super) fn reserve(&self) -> ReservedSlot {
        self.wait_for_previous();
        let mut queue = self.0.borrow_mut();
        queue.backlog.add();
        queue.next += 1;
        let number = queue.next;
        queue.slots.push_back(Slot { number, work: None, bytes: 0 });
        ReservedSlot { number, unfilled_in: Some(self.clone()) }
    }

    /// Whether the queue has reached a limit, so that nothing more may be read from the peer.
    pub(super) fn is_full(&self) -> bool {
        let queue = self.0.borrow();
        queue.slots.len() >= MESSAGES_MAX || queue.bytes >= BYTES_MAX
    }

    /// The size of the messages that wait.
    pub(super) fn bytes(&self) -> usize {
        self.0.borrow().bytes
    }

    /// Queues work that runs once all requests before it have started.
    pub(super) fn enqueue(&self, bytes: usize, work: Work) {
        let mut queue = self.0.borrow_mut();
        queue.backlog.add();
        queue.bytes += bytes;
        queue.slots.push_back(Slot { number: 0, work: Some(work), bytes });
    }

    /// Fills a reserved place. Its work runs as soon as it is first in the queue. Lets `link` read
    /// again if that makes room.
    pub(super) async fn mark_ready(&self, mut reserved: ReservedSlot, work: Work, link: &Link) {
        let number = reserved.number;
        if let Some(slot) = self.0.borrow_mut().slots.iter_mut().find(|slot| slot.number == number) {
            slot.work = Some(work);
        }
        if let Some(_running) = RunningQueue::begin(self) {
            let _counted = self.0.borrow().in_flight.track();
            self.run_ready(link).await;
        }
        reserved.unfilled_in = None;
    }

    /// Runs the queued work, up to the first request that is still being persisted.
    async fn run_ready(&self, link: &Link) {
        let (mut slice, mut was_full) = (TimeSlice::begin(), self.is_full());
        while let Some((work, bytes)) = self.pop_ready() {
            self.run(work, bytes);
            slice.yield_if_used().await;
            was_full |= self.is_full();
        }
        if !self.is_blocked() {
            self.0.borrow_mut().slots.shrink_to(IDLE_SLOTS);
        }
        if was_full {
            link.resume_reading();
        }
    }

    fn run(&self, work: Work, bytes: usize) {
        // The queue is empty meanwhile, so that a message that runs now is not queued again.
        let behind = std::mem::take(&mut self.0.borrow_mut().slots);
        work();
        let mut queue = self.0.borrow_mut();
        queue.bytes -= bytes;
        // A message that turns out to need a write keeps its place.
        let entered = std::mem::replace(&mut queue.slots, behind);
        entered.into_iter().rev().for_each(|slot| queue.slots.push_front(slot));
        queue.backlog.remove();
    }

    fn pop_ready(&self) -> Option<(Work, usize)> {
        let mut queue = self.0.borrow_mut();
        let work = queue.slots.front_mut()?.work.take()?;
        let slot = queue.slots.pop_front()?;
        Some((work, slot.bytes))
    }
}

/// The slots for which a connection keeps room after a burst.
const IDLE_SLOTS: usize = 256;

impl fmt::Debug for RequestSequencer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RequestSequencer({})", self.0.borrow().slots.len())
    }
}

#[cfg(test)]
#[path = "request_sequencer_tests.rs"]
mod tests;
