//! PUBLISH. A message on a channel is delivered at once. Those on topics of the server are
//! published together before the next write, and answered when that is done.

use futures_util::future::BoxFuture;

use super::answer::ResponseBuffer;
use super::channels::NAME_BYTES_MAX;
use super::port::PortState;
use super::request::Args;

/// A batch with so many messages for topics is finished before more requests are processed.
const MESSAGES_MAX: usize = 512;

const INTERRUPTED: &str = "UNCERTAIN the server is stopping, and the message may have been published";

/// Topics of the server that are channels as well.
pub trait ChannelTopics: Send + Sync + std::fmt::Debug {
    /// Whether a channel is a topic.
    fn contains(&self, channel: &str) -> bool;

    /// Publishes messages in order. Returns for each the number of subscribers of its topic, or a
    /// Redis error, which begins with its code.
    fn publish<'a>(&'a self, messages: &'a [ChannelPublication])
    -> BoxFuture<'a, Vec<Result<usize, String>>>;
}

/// A message of a Redis client for a topic.
#[derive(Debug)]
pub struct ChannelPublication {
    /// The name of the channel and of the topic.
    pub topic: String,
    /// The message, as the client has sent it.
    pub data: Vec<u8>,
}

/// The messages of a batch that wait to be published on topics.
#[derive(Debug, Default)]
pub(super) struct PublishBatch {
    messages: Vec<ChannelPublication>,
    /// For each message, the offset at which its response is missing, and the number of its request
    /// in the batch; none within a transaction.
    places: Vec<(usize, Option<usize>)>,
}

impl PublishBatch {
    pub(super) fn is_empty(&self) -> bool {
        self.messages.is_empty()
    }

    pub(super) fn is_full(&self) -> bool {
        self.messages.len() >= MESSAGES_MAX
    }

    /// PUBLISH channel message. Writes its response, or leaves that to [`PublishBatch::finish`].
    pub(super) fn add(
        &mut self,
        port: &PortState,
        args: Args<'_>,
        request: Option<usize>,
        to: &mut ResponseBuffer,
    ) {
        let (channel, data) = (args.get(1), args.get(2));
        if channel.len() > NAME_BYTES_MAX {
            return to.error(&format!("ERR the name of a channel has at most {NAME_BYTES_MAX} bytes"));
        }
        match (&port.topics, str::from_utf8(channel)) {
            (Some(topics), Ok(topic)) if topics.contains(topic) => {
                self.messages.push(ChannelPublication { topic: topic.to_owned(), data: data.to_vec() });
                self.places.push((to.bytes.len(), request));
            }
            _ => to.integer(port.channels.deliver(channel, data) as i64),
        }
    }

    /// Publishes the messages and inserts their responses. Returns the requests that have failed.
    pub(super) async fn finish(self, port: &PortState, to: &mut ResponseBuffer) -> Vec<usize> {
        let Some(topics) = &port.topics else { return Vec::new() };
        let results = port.dropped.run_until_cancelled(topics.publish(&self.messages)).await;
        let results = results.unwrap_or_else(|| vec![Err(INTERRUPTED.to_owned()); self.messages.len()]);
        let (others, mut copied, mut failed) = (std::mem::take(&mut to.bytes), 0, Vec::new());
        for ((message, (offset, request)), result) in self.messages.iter().zip(self.places).zip(results) {
            to.bytes.extend_from_slice(&others[copied..offset]);
            copied = offset;
            match result {
                // Subscribers of the channel get it from the topic, in the order of that.
                Ok(count) => to.integer((count + port.channels.receivers(message.topic.as_bytes())) as i64),
                Err(text) => {
                    to.error(&text);
                    failed.extend(request);
                }
            }
        }
        to.bytes.extend_from_slice(&others[copied..]);
        failed
    }
}
