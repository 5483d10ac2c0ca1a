//! SUBSCRIBE and its relatives.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio_util::sync::CancellationToken;

use super::answer::ResponseBuffer;
use super::batch::ResponseBatch;
use super::channels::{Inbox, NAME_BYTES_MAX, PATTERNS_MAX, ReceivedMessage, Subscribed};
use super::commands::{ReadContext, SessionCommand};
use super::eviction::UNCOUNTED_BYTES;
use super::port::PortState;
use super::request::Args;
use super::session::RedisSession;

/// The most channels and patterns of a connection.
const SUBSCRIPTIONS_MAX: usize = 10_000;

/// The approximate memory of a subscription: its name, and its place in the table of all.
const SUBSCRIPTION_BYTES: usize = 512;

/// The subscriptions of a connection. They end with it.
#[derive(Debug)]
pub(super) struct ChannelSubscriptions {
    port: Arc<PortState>,
    client: u64,
    pub(super) inbox: Arc<Inbox>,
    channels: BTreeSet<Arc<[u8]>>,
    patterns: BTreeSet<Arc<[u8]>>,
    /// How many messages are written before a [`PendingUnsubscribe`] is confirmed.
    backlog: usize,
}

/// An UNSUBSCRIBE or PUNSUBSCRIBE that is not confirmed yet.
#[derive(Debug)]
pub(super) struct PendingUnsubscribe {
    command: usize,
    verb: String,
    kind: Subscribed,
    names: Vec<Arc<[u8]>>,
}

impl ChannelSubscriptions {
    pub(super) fn new(port: Arc<PortState>, client: u64, closing: CancellationToken) -> Self {
        let (channels, patterns) = (BTreeSet::new(), BTreeSet::new());
        Self { port, client, inbox: Arc::new(Inbox::new(closing)), channels, patterns, backlog: 0 }
    }

    /// How many there are.
    pub(super) fn len(&self) -> usize {
        self.channels.len() + self.patterns.len()
    }

    /// The number of channels, and that of patterns.
    pub(super) fn counts(&self) -> (usize, usize) {
        (self.channels.len(), self.patterns.len())
    }

    /// Their approximate memory, without the messages.
    pub(super) fn memory_bytes(&self) -> usize {
        self.len() * SUBSCRIPTION_BYTES + self.inbox.queue_bytes()
    }

    fn names(&mut self, kind: Subscribed) -> &mut BTreeSet<Arc<[u8]>> {
        match kind {
            Subscribed::Channel => &mut self.channels,
            Subscribed::Pattern => &mut self.patterns,
        }
    }

    fn add(&mut self, kind: Subscribed, name: &[u8]) {
        let name: Arc<[u8]> = name.into();
        if self.names(kind).insert(Arc::clone(&name)) {
            self.port.channels.subscribe(kind, &name, self.client, &self.inbox);
        }
    }

    /// Ends the deliveries to these subscriptions. The messages that wait are still written: their
    /// publishers were told that they have a receiver.
    fn stop_deliveries(&mut self, kind: Subscribed, names: &[Arc<[u8]>]) {
        for name in names {
            if self.names(kind).contains(name) {
                self.port.channels.unsubscribe(kind, name, self.client);
                self.backlog = self.inbox.len();
            }
        }
    }

    /// Writes messages that wait. Those of subscriptions that have ended are left out.
    ///
    /// Writing copies messages that subscribers share. So one call writes only this client's share
    /// of half the memory limit, and at least one message.
    pub(super) fn write_messages(&mut self, to: &mut ResponseBuffer) {
        let share = self.port.memory.limit / 2 / self.port.clients.load(Ordering::Relaxed).max(1);
        let messages = self.inbox.take(share.max(UNCOUNTED_BYTES));
        // An inbox that has overflowed is empty.
        self.backlog = self.backlog.saturating_sub(messages.len()).min(self.inbox.len());
        for (pattern, message) in messages {
            let is_wanted = match &pattern {
                Some(pattern) => self.patterns.contains(pattern),
                None => self.channels.contains(&*message.channel),
            };
            if is_wanted {
                write(&(pattern, message), to);
            }
        }
    }
}

impl Drop for ChannelSubscriptions {
    fn drop(&mut self) {
        let Self { port, client, channels, patterns, .. } = self;
        channels.iter().for_each(|name| port.channels.unsubscribe(Subscribed::Channel, name, *client));
        patterns.iter().for_each(|name| port.channels.unsubscribe(Subscribed::Pattern, name, *client));
    }
}

fn write((pattern, message): &ReceivedMessage, to: &mut ResponseBuffer) {
    match pattern {
        Some(pattern) => {
            to.push(4);
            to.bulk(b"pmessage");
            to.bulk(pattern);
        }
        None => {
            to.push(3);
            to.bulk(b"message");
        }
    }
    to.bulk(&message.channel);
    to.bulk(&message.data);
}

impl RedisSession {
    /// Whether the connection may only change its subscriptions: version 2 of the protocol cannot
    /// tell messages from answers.
    pub(super) fn only_subscribes(&self, resp3: bool) -> bool {
        !resp3 && self.subscriptions.as_ref().is_some_and(|all| all.len() > 0)
    }

    /// (P)SUBSCRIBE name [name ...], (P)UNSUBSCRIBE [name ...].
    pub(super) fn subscribe(
        &mut self,
        command: usize,
        local: SessionCommand,
        args: Args<'_>,
        batch: &mut ResponseBatch,
    ) {
        let (kind, begins) = match local {
            SessionCommand::Subscribe => (Subscribed::Channel, true),
            SessionCommand::PSubscribe => (Subscribed::Pattern, true),
            SessionCommand::PUnsubscribe => (Subscribed::Pattern, false),
            _ => (Subscribed::Channel, false),
        };
        let (port, client, closing) = (self.port(), self.id, self.closing_token().clone());
        let patterns = port.channels.patterns();
        let all = self
            .subscriptions
            .get_or_insert_with(|| Box::new(ChannelSubscriptions::new(port, client, closing)));
        let limit = if args.from(1).any(|name| name.len() > NAME_BYTES_MAX) {
            Some(format!("ERR the name of a channel has at most {NAME_BYTES_MAX} bytes"))
        } else if begins && all.len() + args.len() > SUBSCRIPTIONS_MAX {
            Some(format!("ERR a connection has at most {SUBSCRIPTIONS_MAX} subscriptions"))
        } else if begins && kind == Subscribed::Pattern && patterns + args.len() > PATTERNS_MAX {
            Some(format!("ERR there are at most {PATTERNS_MAX} patterns"))
        } else {
            None
        };
        if let Some(text) = limit {
            return batch.answer(command, |to| to.error(&text));
        }
        let mut names: Vec<Arc<[u8]>> = args.from(1).map(Arc::from).collect();
        if names.is_empty() {
            names = all.names(kind).iter().cloned().collect();
        }
        let verb = String::from_utf8_lossy(args.get(0)).to_lowercase();
        if begins {
            return batch.answer(command, |to| {
                for name in &names {
                    all.add(kind, name);
                    confirm(to, &verb, Some(name), all.len());
                }
            });
        }
        all.stop_deliveries(kind, &names);
        self.unsubscribe = Some(Box::new(PendingUnsubscribe { command, verb, kind, names }));
        self.finish_unsubscribe(batch);
    }

    /// Confirms an UNSUBSCRIBE once the messages before it are written. Returns `false` until then:
    /// the next request has to wait.
    pub(super) fn finish_unsubscribe(&mut self, batch: &mut ResponseBatch) -> bool {
        if self.subscriptions.as_ref().is_some_and(|all| all.backlog > 0) {
            return false;
        }
        let Some(pending) = self.unsubscribe.take() else { return true };
        let PendingUnsubscribe { command, verb, kind, names } = *pending;
        // The subscriptions are gone already if their client has lost its access.
        let all = &mut self.subscriptions;
        batch.answer(command, |to| {
            for name in names.iter().map(Some).chain(names.is_empty().then_some(None)) {
                if let (Some(all), Some(name)) = (all.as_mut(), name) {
                    all.names(kind).remove(name);
                }
                confirm(to, &verb, name.map(|name| &**name), all.as_ref().map_or(0, |all| all.len()));
            }
        });
        all.take_if(|all| all.len() == 0);
        true
    }
}

fn confirm(to: &mut ResponseBuffer, verb: &str, name: Option<&[u8]>, count: usize) {
    to.push(3);
    to.bulk(verb.as_bytes());
    to.bulk_or_nil(name);
    to.integer(count as i64);
}

/// PUBSUB CHANNELS [pattern] | NUMSUB [channel ...] | NUMPAT.
pub(super) fn pubsub(context: &ReadContext<'_>, args: Args<'_>, to: &mut ResponseBuffer) {
    let channels = &context.port.channels;
    match (args.get(1).to_ascii_uppercase().as_slice(), args.len()) {
        (b"CHANNELS", 2 | 3) => {
            let pattern = if args.len() == 3 { args.get(2) } else { b"*" };
            let names = channels.names(pattern);
            to.array(names.len());
            names.iter().for_each(|name| to.bulk(name));
        }
        (b"NUMSUB", _) => {
            to.array(2 * (args.len() - 2));
            for name in args.from(2) {
                to.bulk(name);
                to.integer(channels.subscribers(name) as i64);
            }
        }
        (b"NUMPAT", 2) => to.integer(channels.patterns() as i64),
        _ => to.error("ERR unknown subcommand or wrong number of arguments for PUBSUB"),
    }
}
