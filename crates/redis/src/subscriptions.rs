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
}

impl ChannelSubscriptions {
    pub(super) fn new(port: Arc<PortState>, client: u64, closing: CancellationToken) -> Self {
        let (channels, patterns) = (BTreeSet::new(), BTreeSet::new());
        Self { port, client, inbox: Arc::new(Inbox::new(closing)), channels, patterns }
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

    fn remove(&mut self, kind: Subscribed, name: &[u8]) {
        if self.names(kind).remove(name) {
            self.port.channels.unsubscribe(kind, name, self.client);
        }
    }

    /// Writes messages that wait. Those of subscriptions that have ended are left out.
    ///
    /// Writing copies messages that subscribers share. So one call writes only this client's share
    /// of half the memory limit, and at least one message.
    pub(super) fn write_messages(&self, to: &mut ResponseBuffer) {
        let share = self.port.memory.limit / 2 / self.port.clients.load(Ordering::Relaxed).max(1);
        for (pattern, message) in self.inbox.take(share.max(UNCOUNTED_BYTES)) {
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
        batch.answer(command, |to| {
            if names.is_empty() {
                confirm(to, &verb, None, all.len());
            }
            for name in &names {
                match begins {
                    true => all.add(kind, name),
                    false => all.remove(kind, name),
                }
                confirm(to, &verb, Some(name), all.len());
            }
        });
        if all.len() == 0 {
            self.subscriptions = None;
        }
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
