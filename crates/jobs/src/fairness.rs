//! Fair queueing: the order of a new job. Without a fairness key it goes to the end of the queue.
//! With one, it goes right behind the head, or behind the last job of that key if that is later. So
//! keys take turns (round robin), and each keeps its own order.

use super::enqueue::NewJob;
use super::keys;
use super::step::JobStep;
use store::{Expiry, Value};

/// How long the turn of a key is remembered after its last job was enqueued.
const TURN_KEPT_MS: u64 = 86_400_000;

impl JobStep<'_> {
    pub(super) fn next_order(&mut self, new: &NewJob) -> u64 {
        let end = self.view.revision() + 1;
        let Some(fairness_key) = &new.fairness_key else { return end };
        let (key, ready) = (keys::turn(&new.kind, fairness_key), keys::ready_prefix(&new.kind, new.priority));
        let head =
            self.view.prefix(ready.as_bytes()).next().and_then(|(key, _)| keys::time_in(&key[ready.len()..]));
        let last =
            self.view.value(key.as_bytes()).and_then(|last| serde_json::from_slice(last.as_bytes()).ok());
        let order = head.map_or(end, |head| end.min(head.max(last.unwrap_or(0)).saturating_add(1)));
        let until = Expiry::At(self.now_ms.saturating_add(TURN_KEPT_MS));
        self.put(key, Value::json(order.to_string().as_bytes()), until);
        order
    }
}
