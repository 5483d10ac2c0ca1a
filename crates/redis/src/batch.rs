//! Pipelining: processes all requests of one read with one flush for all writes (group commit), and
//! writes the responses in the order of the requests.

use std::sync::Arc;
use std::time::Instant;

use super::answer::ResponseBuffer;
use super::commands::{COMMANDS, PlannedWork, ReadContext, Render};
use super::outcome_format::OutcomeFormat;
use super::port::PortState;
use super::publish::PublishBatch;
use super::request::Args;
use plugins::StoreCommand;
use store::{Command, Keyspace, ReadOp, StoreError, StoreWork, Value, WEIGHT_BYTES, WorkResult};

/// Commands above this total weight are sent to the store before more are read.
const WORK_MAX: usize = 1_024;

/// Up to this weight, commands may run on the thread of their connection, whose other clients wait
/// meanwhile.
const COMBINED_WORK_MAX: usize = 256;

/// Maximum number of reads of unknown size that may wait for the writes before them.
const READS_MAX: usize = 16;

/// Responses above this size are sent before more requests are processed.
const ANSWER_BYTES_MAX: usize = 1 << 20;

/// The requests for which an empty batch keeps room.
const IDLE_REQUESTS: usize = 256;

/// Requests whose responses are not sent yet.
#[derive(Debug)]
pub(super) struct ResponseBatch {
    port: Arc<PortState>,
    /// Finished responses in order; those of the slots follow.
    pub(super) answers: ResponseBuffer,
    /// Which keys the client sees.
    pub(super) keyspace: Keyspace,
    work: Vec<StoreWork>,
    /// Reads of unknown size that wait for the writes before them.
    reads: usize,
    /// Bytes that the writes may leave in their keys: a read behind them may return as many.
    written_bytes: usize,
    /// Bytes of the existing values that the work reads or copies.
    read_bytes: usize,
    /// How much room the work takes in the store's queue.
    weight: usize,
    slots: Vec<Slot>,
    /// The memory of the responses that wait in slots.
    ready_bytes: usize,
    to_publish: PublishBatch,
    /// Whether the version of the store includes every write before these requests.
    pub(super) confirmed: bool,
    /// Whether the client is content with the writes that this node has (READONLY).
    pub(super) local: bool,
    /// Commands that were answered, and whether they succeeded.
    answered: Vec<(usize, bool)>,
    /// Commands whose end plugins want to know, each with its place among the requests.
    observed: Vec<(usize, StoreCommand)>,
    began: Instant,
}

/// A response that has to wait.
#[derive(Debug)]
enum Slot {
    /// It is written, and waits for earlier responses.
    Ready { command: usize, bytes: Vec<u8> },
    /// It waits for the outcome of the next piece of work.
    Work { command: usize, format: OutcomeFormat },
}

impl ResponseBatch {
    pub(super) fn new(port: Arc<PortState>) -> Self {
        Self {
            keyspace: port.keyspace,
            port,
            answers: ResponseBuffer::new(false),
            work: Vec::new(),
            reads: 0,
            written_bytes: 0,
            read_bytes: 0,
            weight: 0,
            slots: Vec::new(),
            ready_bytes: 0,
            to_publish: PublishBatch::default(),
            confirmed: false,
            local: false,
            answered: Vec::new(),
            observed: Vec::new(),
            began: Instant::now(),
        }
    }

    /// Starts the time measurement of a batch.
    pub(super) fn begin(&mut self) {
        self.began = Instant::now();
        self.confirmed = false;
    }

    /// Tells plugins how the next request ends.
    pub(super) fn observe(&mut self, command: StoreCommand) {
        self.observed.push((self.answered.len() + self.slots.len(), command));
    }

    /// Waits until reads see every write that was answered before these requests were received.
    /// Without a cluster they always do.
    pub(super) async fn confirm(&mut self) -> Result<(), StoreError> {
        if !self.confirmed && !self.local {
            self.port.store.linearize().await?;
            self.confirmed = true;
            // One confirmation wakes many connections, which would all allocate responses at once.
            self.port.memory.wait_for_evictions().await;
        }
        Ok(())
    }

    /// Whether the batch should be finished before more requests are processed.
    pub(super) fn is_full(&self) -> bool {
        self.weight >= WORK_MAX
            || self.reads >= READS_MAX
            || self.answers.bytes.len() + self.ready_bytes >= ANSWER_BYTES_MAX
            || self.to_publish.is_full()
    }

    /// Whether a read should not be queued behind the writes before it: the store's writer thread
    /// would have to write out a large result, and the batch would hold it until all is answered.
    pub(super) fn should_finish_first(&self, wide: bool) -> bool {
        wide && !self.work.is_empty()
    }

    /// Whether no work waits for the store.
    pub(super) fn is_idle(&self) -> bool {
        self.work.is_empty()
    }

    /// Writes a response, in the order of the requests.
    pub(super) fn answer(&mut self, command: usize, write: impl FnOnce(&mut ResponseBuffer)) {
        if self.work.is_empty() {
            let start = self.answers.bytes.len();
            write(&mut self.answers);
            self.answered.push((command, succeeded(&self.answers.bytes[start..])));
        } else {
            let mut answers = ResponseBuffer::new(self.answers.resp3);
            write(&mut answers);
            self.ready_bytes += size_of::<Slot>() + answers.bytes.len();
            self.slots.push(Slot::Ready { command, bytes: answers.bytes });
        }
    }

    /// Publishes after the writes before it, which a subscriber may read at once.
    pub(super) async fn publish(&mut self, command: usize, args: Args<'_>) {
        if !self.is_idle() {
            self.finish().await;
        }
        let (start, request) = (self.answers.bytes.len(), self.answered.len());
        match self.confirm().await {
            Ok(()) => self.to_publish.add(&self.port, args, Some(request), &mut self.answers),
            Err(error) => self.answers.store_error(&error),
        }
        self.answered.push((command, succeeded(&self.answers.bytes[start..])));
    }

    /// Reads from the store: now, or after the writes before it.
    pub(super) fn read(
        &mut self,
        command: usize,
        run: fn(&ReadContext<'_>, Args<'_>, &mut ResponseBuffer),
        args: Args<'_>,
    ) {
        if self.work.is_empty() {
            let view = self.port.store.view();
            let start = self.answers.bytes.len();
            run(
                &ReadContext { view: &view, keyspace: self.keyspace, port: &self.port },
                args,
                &mut self.answers,
            );
            self.answered.push((command, succeeded(&self.answers.bytes[start..])));
        } else {
            self.weigh_read(command, args);
            let planned = PlannedWork::one(Command::Read(self.reader(run, args)), Render::Read);
            self.push(command, planned.work, OutcomeFormat::Plan(planned.render));
        }
    }

    /// A read that runs in the store after the work before it.
    pub(super) fn reader(
        &self,
        run: fn(&ReadContext<'_>, Args<'_>, &mut ResponseBuffer),
        args: Args<'_>,
    ) -> ReadOp {
        let (port, keyspace) = (Arc::clone(&self.port), self.keyspace);
        let (args, mut to) = (args.to_owned(), ResponseBuffer::new(self.answers.resp3));
        ReadOp::new(move |view| {
            run(&ReadContext { view, keyspace, port: &port }, args.as_args(), &mut to);
            to.bytes
        })
    }

    /// Counts what a read behind the queued work may return: an existing value, or what was just
    /// written.
    pub(super) fn weigh_read(&mut self, command: usize, args: Args<'_>) {
        let bytes = self.count_values(command, args).saturating_add(self.written_bytes);
        self.weight = self.weight.saturating_add(bytes / WEIGHT_BYTES);
    }

    /// Notes how much a write may add to its keys. If it copies their values, those count as work,
    /// with a gap to fill and what the writes before it have added.
    pub(super) fn weigh_write(&mut self, command: usize, args: Args<'_>, planned: &PlannedWork) {
        self.written_bytes = self.written_bytes.saturating_add(args.from(1).map(<[u8]>::len).sum());
        if planned.copies_value() {
            let bytes = self.count_values(command, args).saturating_add(planned.gap);
            self.written_bytes = self.written_bytes.saturating_add(bytes);
            self.weight = self.weight.saturating_add(self.written_bytes / WEIGHT_BYTES);
        }
    }

    /// Adds the size of the values that a command names to `read_bytes`, and returns it.
    fn count_values(&mut self, command: usize, args: Args<'_>) -> usize {
        let view = self.port.store.view();
        let bytes = COMMANDS[command].keys(args).filter_map(|key| view.value(key)).map(Value::len).sum();
        self.read_bytes = self.read_bytes.saturating_add(bytes);
        bytes
    }

    /// Lets no further request join the batch, after one that may take the store long.
    pub(super) fn seal(&mut self) {
        self.weight = self.weight.max(WORK_MAX);
    }

    /// Queues work for the store.
    pub(super) fn plan(&mut self, command: usize, planned: PlannedWork) {
        self.ask(command, planned.work, OutcomeFormat::Plan(planned.render));
    }

    /// Queues work for the store, with its own way to write the outcome.
    pub(super) fn ask(&mut self, command: usize, work: StoreWork, format: OutcomeFormat) {
        self.reads += usize::from(matches!(work, StoreWork::One(Command::Read(_))));
        self.push(command, work, format);
    }

    fn push(&mut self, command: usize, work: StoreWork, format: OutcomeFormat) {
        self.weight = self.weight.saturating_add(work.weight());
        self.work.push(work);
        self.slots.push(Slot::Work { command, format });
    }

    /// Publishes, sends the queued work to the store, and writes the responses in order.
    pub(super) async fn finish(&mut self) {
        if !self.to_publish.is_empty() {
            self.publish_on_topics().await;
        }
        if !self.work.is_empty() {
            let (store, work) = (&self.port.store, std::mem::take(&mut self.work));
            let unknown = if self.reads > 0 { ANSWER_BYTES_MAX } else { 0 };
            let results = std::mem::take(&mut self.read_bytes).max(unknown);
            let _room = self.port.memory.reserve_results(results).await;
            let is_light = self.weight <= COMBINED_WORK_MAX;
            (self.weight, self.reads, self.written_bytes, self.ready_bytes) = (0, 0, 0, 0);
            let done = if is_light { store.run_combined(work).await } else { store.run_all(work).await };
            self.port.memory.wait_for_evictions().await;
            match done {
                Ok(done) => self.write_responses(done.into_iter().map(Ok)),
                Err(error) => self.write_responses(std::iter::repeat_with(|| Err(error.clone()))),
            }
            // The messages of transactions.
            if !self.to_publish.is_empty() {
                self.publish_on_topics().await;
            }
        }
        if !self.answered.is_empty() {
            self.port.count(&self.answered, self.began.elapsed());
            self.report();
            self.answered.clear();
            self.answered.shrink_to(IDLE_REQUESTS);
            self.slots.shrink_to(IDLE_REQUESTS);
        }
    }

    async fn publish_on_topics(&mut self) {
        let failed = std::mem::take(&mut self.to_publish).finish(&self.port, &mut self.answers).await;
        failed.into_iter().for_each(|request| self.answered[request].1 = false);
    }

    /// Tells plugins how the answered requests have ended. The others are counted from here on.
    fn report(&mut self) {
        let Some(plugins) = self.port.plugins.as_ref().filter(|_| !self.observed.is_empty()) else { return };
        for (place, command) in std::mem::take(&mut self.observed) {
            match self.answered.get(place) {
                Some((_, ok)) => plugins.command_executed(&command, *ok),
                None => self.observed.push((place - self.answered.len(), command)),
            }
        }
    }

    fn write_responses(&mut self, mut done: impl Iterator<Item = Result<WorkResult, StoreError>>) {
        for slot in self.slots.drain(..) {
            let start = self.answers.bytes.len();
            let command = match slot {
                Slot::Ready { command, bytes } => {
                    self.answers.bytes.extend_from_slice(&bytes);
                    command
                }
                Slot::Work { command, format } => {
                    let done = done.next().unwrap_or(Err(StoreError::Closed));
                    format.write(done, &self.port, &mut self.to_publish, &mut self.answers);
                    command
                }
            };
            self.answered.push((command, succeeded(&self.answers.bytes[start..])));
        }
    }
}

/// Whether a response is not an error, in either protocol.
fn succeeded(answer: &[u8]) -> bool {
    !answer.starts_with(b"-") && !answer.starts_with(b"{\"ok\":false")
}
