//! Publish/subscribe: channels, patterns, and what waits for each subscriber.

use std::cell::LazyCell;
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use foldhash::fast::RandomState;
use parking_lot::{Mutex, RwLock};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::glob;

/// The most bytes that wait for one subscriber. A slower one is disconnected, as by Redis.
const WAITING_BYTES_MAX: usize = 32 << 20;

/// The longest name of a channel or a pattern: matching takes time.
pub(super) const NAME_BYTES_MAX: usize = 256;

/// The most different patterns. Each publication is compared with all of them.
pub(super) const PATTERNS_MAX: usize = 10_000;

/// What a message takes besides its text.
const MESSAGE_BYTES: usize = 64;

/// The subscribers of all channels and patterns. They live only as long as the connections.
#[derive(Debug, Default)]
pub struct Channels {
    names: RwLock<Subscribers>,
    patterns: RwLock<Subscribers>,
    /// The size of all messages that subscribers wait for.
    message_bytes: Arc<AtomicUsize>,
}

type Subscribers = HashMap<Arc<[u8]>, BTreeMap<u64, Arc<Inbox>>, RandomState>;

/// A message on a channel.
#[derive(Debug)]
pub(super) struct ChannelMessage {
    pub(super) channel: Box<[u8]>,
    pub(super) data: Box<[u8]>,
    /// The sum in which it counts until it is dropped.
    counted_in: Arc<AtomicUsize>,
}

/// A message for one subscriber, with the pattern that it has come by.
pub(super) type ReceivedMessage = (Option<Arc<[u8]>>, Arc<ChannelMessage>);

/// The messages that wait for one connection.
#[derive(Debug)]
pub(super) struct Inbox {
    waiting: Mutex<Waiting>,
    changed: Notify,
    /// Ends the connection if it reads too slowly.
    closing: CancellationToken,
}

#[derive(Debug, Default)]
struct Waiting {
    messages: VecDeque<ReceivedMessage>,
    bytes: usize,
    /// Whether a message was dropped, so that no later one may be delivered.
    is_discarded: bool,
}

/// Whether a subscription is to a channel, or to all that match a pattern.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Subscribed {
    Channel,
    Pattern,
}

impl Channels {
    /// Delivers a message. Returns how many subscriptions get it.
    pub fn deliver(&self, channel: &[u8], data: &[u8]) -> usize {
        let message = LazyCell::new(|| ChannelMessage::new(channel, data, &self.message_bytes));
        let mut receivers = 0;
        if let Some(subscribers) = self.names.read().get(channel) {
            receivers += subscribers.len();
            subscribers.values().for_each(|inbox| inbox.add(None, &message));
        }
        for (pattern, subscribers) in &*self.patterns.read() {
            if glob::fits(pattern, channel) {
                receivers += subscribers.len();
                subscribers.values().for_each(|inbox| inbox.add(Some(pattern), &message));
            }
        }
        receivers
    }

    /// The size of all messages that subscribers wait for. Each counts once.
    pub(super) fn message_bytes(&self) -> usize {
        self.message_bytes.load(Ordering::Relaxed)
    }

    fn table(&self, kind: Subscribed) -> &RwLock<Subscribers> {
        match kind {
            Subscribed::Channel => &self.names,
            Subscribed::Pattern => &self.patterns,
        }
    }

    pub(super) fn subscribe(&self, kind: Subscribed, name: &Arc<[u8]>, client: u64, inbox: &Arc<Inbox>) {
        let mut table = self.table(kind).write();
        table.entry(Arc::clone(name)).or_default().insert(client, Arc::clone(inbox));
    }

    pub(super) fn unsubscribe(&self, kind: Subscribed, name: &[u8], client: u64) {
        let mut table = self.table(kind).write();
        if let Some(subscribers) = table.get_mut(name) {
            subscribers.remove(&client);
            if subscribers.is_empty() {
                table.remove(name);
            }
        }
    }

    /// How many subscriptions would get a message on a channel.
    pub(super) fn receivers(&self, channel: &[u8]) -> usize {
        let patterns = self.patterns.read();
        let matching = patterns.iter().filter(|(pattern, _)| glob::fits(pattern, channel));
        self.subscribers(channel) + matching.map(|(_, subscribers)| subscribers.len()).sum::<usize>()
    }

    /// The channels with subscribers that match a pattern.
    pub(super) fn names(&self, pattern: &[u8]) -> Vec<Arc<[u8]>> {
        self.names.read().keys().filter(|name| glob::fits(pattern, name)).cloned().collect()
    }

    /// How many clients are subscribed to a channel by its name.
    pub(super) fn subscribers(&self, name: &[u8]) -> usize {
        self.names.read().get(name).map_or(0, BTreeMap::len)
    }

    /// How many different patterns have subscribers.
    pub(super) fn patterns(&self) -> usize {
        self.patterns.read().len()
    }
}

impl ChannelMessage {
    fn new(channel: &[u8], data: &[u8], sum: &Arc<AtomicUsize>) -> Arc<Self> {
        let message = Self { channel: channel.into(), data: data.into(), counted_in: Arc::clone(sum) };
        sum.fetch_add(message.bytes(), Ordering::Relaxed);
        Arc::new(message)
    }

    fn bytes(&self) -> usize {
        self.channel.len() + self.data.len() + MESSAGE_BYTES
    }
}

impl Drop for ChannelMessage {
    fn drop(&mut self) {
        self.counted_in.fetch_sub(self.bytes(), Ordering::Relaxed);
    }
}

impl Inbox {
    pub(super) fn new(closing: CancellationToken) -> Self {
        Self { waiting: Mutex::default(), changed: Notify::new(), closing }
    }

    fn add(&self, pattern: Option<&Arc<[u8]>>, message: &Arc<ChannelMessage>) {
        let (received, mut waiting) = ((pattern.cloned(), Arc::clone(message)), self.waiting.lock());
        if waiting.is_discarded || waiting.bytes + received_bytes(&received) > WAITING_BYTES_MAX {
            drop(waiting);
            return self.discard();
        }
        waiting.bytes += received_bytes(&received);
        waiting.messages.push_back(received);
        drop(waiting);
        self.changed.notify_one();
    }

    /// Drops its messages and all later ones, and ends the connection.
    pub(super) fn discard(&self) {
        *self.waiting.lock() = Waiting { is_discarded: true, ..Waiting::default() };
        self.closing.cancel();
    }

    /// The number of its messages.
    pub(super) fn len(&self) -> usize {
        self.waiting.lock().messages.len()
    }

    /// The size of its messages.
    pub(super) fn waiting_bytes(&self) -> usize {
        self.waiting.lock().bytes
    }

    /// The memory of the queue itself.
    pub(super) fn queue_bytes(&self) -> usize {
        self.waiting.lock().messages.capacity() * size_of::<ReceivedMessage>()
    }

    /// Completes once it has more than `bytes` of messages. Only one caller at a time may wait.
    pub(super) async fn has_more_than(&self, bytes: usize) {
        while self.waiting_bytes() <= bytes {
            self.changed.notified().await;
        }
    }

    /// Takes the oldest messages, until they have `bytes` or none is left.
    pub(super) fn take(&self, bytes: usize) -> VecDeque<ReceivedMessage> {
        let mut waiting = self.waiting.lock();
        let left = waiting.bytes.saturating_sub(bytes);
        if left == 0 {
            waiting.bytes = 0;
            return std::mem::take(&mut waiting.messages);
        }
        let mut taken = VecDeque::new();
        while waiting.bytes > left
            && let Some(received) = waiting.messages.pop_front()
        {
            waiting.bytes -= received_bytes(&received);
            taken.push_back(received);
        }
        taken
    }
}

fn received_bytes((pattern, message): &ReceivedMessage) -> usize {
    pattern.as_ref().map_or(0, |pattern| pattern.len()) + message.bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subscriber_that_reads_too_slowly_is_disconnected() {
        let closing = CancellationToken::new();
        let (channels, inbox) = (Channels::default(), Arc::new(Inbox::new(closing.clone())));
        channels.subscribe(Subscribed::Channel, &b"a"[..].into(), 1, &inbox);
        channels.subscribe(Subscribed::Pattern, &b"[ab]"[..].into(), 1, &inbox);
        assert_eq!(
            (channels.deliver(b"a", b"x"), channels.deliver(b"b", b"x"), channels.deliver(b"c", b"x")),
            (2, 1, 0)
        );
        assert_eq!(channels.message_bytes(), 2 * (2 + MESSAGE_BYTES), "each counts once");
        let have_patterns = |bytes| Vec::from_iter(inbox.take(bytes).iter().map(|it| it.0.is_some()));
        assert_eq!([1, usize::MAX, 1].map(have_patterns), [vec![false], vec![true, true], vec![]]);
        assert!(channels.message_bytes() == 0 && !closing.is_cancelled());
        let long = vec![0; 1 << 20];
        for _ in 0..=WAITING_BYTES_MAX / long.len() {
            channels.deliver(b"a", &long);
        }
        assert!(closing.is_cancelled() && channels.message_bytes() == 0);
        channels.unsubscribe(Subscribed::Channel, b"a", 1);
        assert_eq!((channels.subscribers(b"a"), channels.names(b"*").len()), (0, 0));
    }
}
