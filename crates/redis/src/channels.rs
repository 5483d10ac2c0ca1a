//! Publish/subscribe: channels, patterns, and what waits for each subscriber.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;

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
}

type Subscribers = HashMap<Arc<[u8]>, BTreeMap<u64, Arc<Inbox>>, RandomState>;

/// A message on a channel.
#[derive(Debug)]
pub(super) struct ChannelMessage {
    pub(super) channel: Box<[u8]>,
    pub(super) data: Box<[u8]>,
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
        let message = Arc::new(ChannelMessage { channel: channel.into(), data: data.into() });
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

impl Inbox {
    pub(super) fn new(closing: CancellationToken) -> Self {
        Self { waiting: Mutex::default(), changed: Notify::new(), closing }
    }

    fn add(&self, pattern: Option<&Arc<[u8]>>, message: &Arc<ChannelMessage>) {
        let mut waiting = self.waiting.lock();
        let pattern_bytes = pattern.map_or(0, |pattern| pattern.len());
        waiting.bytes += pattern_bytes + message.channel.len() + message.data.len() + MESSAGE_BYTES;
        if waiting.bytes > WAITING_BYTES_MAX {
            waiting.messages = VecDeque::new();
            return self.closing.cancel();
        }
        waiting.messages.push_back((pattern.cloned(), Arc::clone(message)));
        drop(waiting);
        self.changed.notify_one();
    }

    /// Waits for messages, and takes them all.
    pub(super) async fn next(&self) -> VecDeque<ReceivedMessage> {
        loop {
            {
                let mut waiting = self.waiting.lock();
                if !waiting.messages.is_empty() {
                    waiting.bytes = 0;
                    return std::mem::take(&mut waiting.messages);
                }
            }
            self.changed.notified().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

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
        let read = inbox.next().now_or_never().unwrap();
        assert_eq!(read.iter().filter(|(pattern, _)| pattern.is_some()).count(), 2);
        assert!(inbox.next().now_or_never().is_none() && !closing.is_cancelled());
        let long = vec![0; 1 << 20];
        for _ in 0..=WAITING_BYTES_MAX / long.len() {
            channels.deliver(b"a", &long);
        }
        assert!(closing.is_cancelled());
        channels.unsubscribe(Subscribed::Channel, b"a", 1);
        assert_eq!((channels.subscribers(b"a"), channels.names(b"*").len()), (0, 0));
    }
}
