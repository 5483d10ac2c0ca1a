//! Finds out which request for a topic is the latest. An access rule can call a method of the
//! application, so requests do not always finish in the order in which they were sent.

use std::collections::BTreeMap;

use protocol::RequestId;
use session::dispatch::{Context, Starling};

/// The running requests of a session for its topics.
#[derive(Default)]
struct LatestRequests {
    /// The latest running request for each topic.
    last: BTreeMap<String, RequestId>,
}

/// A running request. It is unregistered when this is dropped.
pub(super) struct LatestRequest {
    starling: Starling,
    id: RequestId,
    names: Vec<String>,
}

impl LatestRequest {
    /// Registers a request as the latest one for its topics. Must be called before the first
    /// `await`.
    pub(super) fn register(ctx: &Context, names: &[String]) -> Self {
        let id = ctx.request_id();
        ctx.starling().extensions().with(|requests: &mut LatestRequests| {
            requests.last.extend(names.iter().map(|name| (name.clone(), id)));
        });
        Self { starling: ctx.starling().clone(), id, names: names.to_vec() }
    }

    /// Whether no later request has been registered for any of the topics.
    pub(super) fn is_latest(&self, names: &[String]) -> bool {
        let is_latest = |requests: &mut LatestRequests| {
            names.iter().all(|name| requests.last.get(name) == Some(&self.id))
        };
        self.starling.extensions().with(is_latest)
    }
}

impl Drop for LatestRequest {
    fn drop(&mut self) {
        self.starling.extensions().with(|requests: &mut LatestRequests| {
            for name in &self.names {
                if requests.last.get(name) == Some(&self.id) {
                    requests.last.remove(name);
                }
            }
            // An empty map keeps its last node, which is a tenth of an idle session.
            if requests.last.is_empty() {
                requests.last = BTreeMap::new();
            }
        });
    }
}
