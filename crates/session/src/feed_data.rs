//! The data of a feed while it waits for its reader. It stays text until then: parsed, it could
//! take a hundred times the memory.

use std::sync::Arc;

use serde_json::Value;

use super::unread::{Backlog, Unread};
use protocol::{Payload, Raw};

/// What an event counts for each queue that it is in.
const SLOT_BYTES: usize = 128;

/// An event that is not parsed yet. Clones share it.
#[derive(Clone, Debug)]
pub struct FeedData(Arc<Unread<Unparsed>>);

#[derive(Debug)]
struct Unparsed {
    data: Option<Payload>,
    /// The other members of a publication.
    envelope: Option<Value>,
}

impl FeedData {
    /// Creates an event that counts in `backlog` until all its `readers` have dropped it. With an
    /// `envelope`, which is an object, `data` is its member of that name.
    pub(super) fn new(
        backlog: &Arc<Backlog>,
        data: Option<Raw<'_>>,
        envelope: Option<Value>,
        readers: usize,
    ) -> Self {
        let parsed = envelope.as_ref().map_or(0, |it| base::parsed_size(it.to_string().as_bytes()));
        let bytes = readers * SLOT_BYTES + parsed + data.map_or(0, |data| data.bytes.len());
        Self(Arc::new(backlog.count(Unparsed { data: data.map(Raw::to_owned), envelope }, bytes)))
    }

    /// Parses the event. Data that cannot be represented, such as a lone surrogate, is null.
    pub fn parse(&self) -> Value {
        let Unparsed { data, envelope } = &self.0.item;
        let data = data.as_ref().and_then(|data| data.read().ok()).unwrap_or_default();
        let Some(mut publication) = envelope.clone() else { return data };
        publication["data"] = data;
        publication
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_event_counts_until_its_last_reader_is_done() {
        let backlog = Arc::<Backlog>::default();
        let mut readers =
            vec![FeedData::new(&backlog, Some(Raw::json("[1]")), Some(json!({ "topic": "a:b" })), 2); 2];
        while let Some(event) = readers.pop() {
            assert!(backlog.bytes() > 0);
            assert_eq!(event.parse(), json!({ "topic": "a:b", "data": [1] }));
        }
        assert_eq!(backlog.bytes(), 0);
    }
}
