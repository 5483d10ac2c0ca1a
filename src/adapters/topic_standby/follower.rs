//! The standby: keeps the leader's volatile topics, and gives them to the next leader.

use std::time::Duration;

use cluster::NodeCall;
use hub::TopicReplica;
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::{BATCH_BYTES, StandbyRequest};

/// How long a copy is kept without a word from any leader: the default lifetime of a disconnected
/// session.
const LIFETIME: Duration = Duration::from_secs(300);

/// Answers leaders until the node ends.
pub(crate) async fn run_topic_standby(mut calls: mpsc::Receiver<NodeCall>) {
    let mut standby = Standby::default();
    loop {
        match timeout(LIFETIME, calls.recv()).await {
            Ok(Some(NodeCall { request, reply })) => {
                let request = serde_json::from_slice(&request).map_err(|error| error.to_string());
                // A caller that has gone gives the copy up.
                drop(reply.send(request.and_then(|request| standby.answer(request))));
            }
            Ok(None) => return,
            Err(_) => standby = Standby::default(),
        }
    }
}

#[derive(Debug, Default)]
struct Standby {
    copy: Option<u64>,
    term: u64,
    topics: TopicReplica,
    /// Whether another leader has begun to take the copy.
    fenced: bool,
}

impl Standby {
    fn answer(&mut self, request: StandbyRequest) -> Result<Vec<u8>, String> {
        match request {
            StandbyRequest::Begin { copy, term } if term >= self.term => {
                *self = Self { copy: Some(copy), term, ..Self::default() };
            }
            StandbyRequest::Apply { copy, changes } if self.copy == Some(copy) && !self.fenced => {
                self.topics.apply(changes);
            }
            StandbyRequest::Take { copy } if self.copy == Some(copy) => {
                self.fenced = true;
                let page = self.topics.take_page(BATCH_BYTES);
                return serde_json::to_vec(&page).map_err(|error| error.to_string());
            }
            _ => {
                return Err(
                    "the node has restarted, or its copy of the topics belongs to another leader".to_owned()
                );
            }
        }
        Ok(Vec::new())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_newest_copy_changes_and_only_until_it_is_taken() {
        let mut standby = Standby::default();
        let mut accepts = |request| standby.answer(request).is_ok();
        let apply = |copy| StandbyRequest::Apply { copy, changes: hub::TopicChanges::default() };
        assert!(!accepts(apply(1)), "as after a restart");
        assert!(accepts(StandbyRequest::Begin { copy: 1, term: 1 }) && accepts(apply(1)));
        assert!(accepts(StandbyRequest::Begin { copy: 2, term: 2 }) && !accepts(apply(1)));
        assert!(!accepts(StandbyRequest::Begin { copy: 3, term: 1 }), "of a deposed leader");
        assert!(!accepts(StandbyRequest::Take { copy: 1 }) && accepts(apply(2)));
        assert!(accepts(StandbyRequest::Take { copy: 2 }) && !accepts(apply(2)));
    }
}
