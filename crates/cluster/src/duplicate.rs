//! Detects a duplicate node id. A clone, started from a copy of another node's directory, would
//! take the place of the original with an old log, or vote beside it.

use crate::error::ClusterError;
use crate::node::RaftNode;
use crate::raft_types::Member;
use crate::wire::{NodeRequest, NodeResponse};

impl RaftNode {
    /// Refuses to start if the log has this node at another address, and it still answers there.
    pub(crate) async fn check_not_duplicate(&self) -> Result<(), ClusterError> {
        // Without this file, the copy would be taken for a node that has moved as soon as the
        // original restarts. `helios cluster recover` gives the directory another id.
        let marker = format!("DUPLICATE-{}", self.id());
        if let Some(original) = self.replica.read_note(&marker) {
            return Err(ClusterError::Duplicate {
                original: String::from_utf8_lossy(&original).into_owned(),
            });
        }
        let members = self.newest_members().await?;
        let Some(known) = members.get_node(&self.id()) else { return Ok(()) };
        let Some(original) = self.original_of(self.id(), known, &self.member).await else { return Ok(()) };
        if let Err(error) = self.replica.write_note(&marker, original.as_bytes()) {
            tracing::warn!(%error, "the data directory was not marked as a copy");
        }
        Err(ClusterError::Duplicate { original })
    }

    /// If a node claims another address than the `known` one, and a second process with its id
    /// answers there: the name and address of that process.
    pub(crate) async fn original_of(&self, node: u64, known: &Member, claimed: &Member) -> Option<String> {
        if known.address == claimed.address {
            return None;
        }
        let answer = self.ask(&known.address, NodeRequest::Describe).await;
        matches!(answer, Ok(NodeResponse::Description(found)) if found.node == node && found.member != *claimed)
            .then(|| format!("{} at {}", known.name, known.address))
    }
}
