//! The data of a feed while it waits for its reader. It stays text until then: parsed, it could
//! take a hundred times the memory.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use serde_json::Value;
use tokio::sync::Notify;

use protocol::{Payload, Raw};

/// What an event counts beside its JSON, and for each queue that it is in.
const EVENT_BYTES: usize = 256;
const SLOT_BYTES: usize = 128;

/// An event that is not parsed yet. Clones share it.
#[derive(Clone, Debug)]
pub struct FeedData(Arc<Unparsed>);

#[derive(Debug)]
struct Unparsed {
    data: Option<Payload>,
    /// The other members of a publication.
    envelope: Option<Value>,
    backlog: Arc<FeedBacklog>,
    bytes: usize,
}

/// The size of the events that wait in all feeds of a client, for back-pressure.
#[derive(Debug, Default)]
pub(super) struct FeedBacklog {
    bytes: AtomicUsize,
    /// Notified when an event was read.
    pub(super) shrunk: Notify,
}

impl FeedData {
    /// Parses the event. Data that cannot be represented, such as a lone surrogate, is null.
    pub fn parse(&self) -> Value {
        let data = self.0.data.as_ref().and_then(|data| data.read().ok()).unwrap_or_default();
        let Some(mut publication) = self.0.envelope.clone() else { return data };
        publication["data"] = data;
        publication
    }
}

impl FeedBacklog {
    pub(super) fn bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Counts an event until all its `readers` have dropped it. With an `envelope`, which is an
    /// object, `data` is its member of that name.
    pub(super) fn add(
        self: &Arc<Self>,
        data: Option<Raw<'_>>,
        envelope: Option<Value>,
        readers: usize,
    ) -> FeedData {
        let parsed = envelope.as_ref().map_or(0, |it| protocol::parsed_size(it.to_string().as_bytes()));
        let bytes = EVENT_BYTES + readers * SLOT_BYTES + parsed + data.map_or(0, |data| data.bytes.len());
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
        FeedData(Arc::new(Unparsed {
            data: data.map(Raw::to_owned),
            envelope,
            backlog: Arc::clone(self),
            bytes,
        }))
    }
}

impl Drop for Unparsed {
    fn drop(&mut self) {
        self.backlog.bytes.fetch_sub(self.bytes, Ordering::Relaxed);
        self.backlog.shrunk.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_event_counts_until_its_last_reader_is_done() {
        let backlog = Arc::<FeedBacklog>::default();
        let mut readers = vec![backlog.add(Some(Raw::json("[1]")), Some(json!({ "topic": "a:b" })), 2); 2];
        while let Some(event) = readers.pop() {
            assert!(backlog.bytes() > 0);
            assert_eq!(event.parse(), json!({ "topic": "a:b", "data": [1] }));
        }
        assert_eq!(backlog.bytes(), 0);
    }
}
