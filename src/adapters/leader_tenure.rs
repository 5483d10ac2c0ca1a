//! How long the server of a cluster's leader may serve: within one tenure, and while its lease is
//! valid.

use cluster::{LeaderLease, Relay};
use session::Leadership;
use store::Tenure;

/// An unbroken time in which this node leads.
#[derive(Debug)]
pub(crate) struct LeaderTenure {
    relay: Relay,
    /// Fences the writes of the server.
    pub(crate) tenure: Tenure,
    /// Fences its answers.
    lease: LeaderLease,
}

impl LeaderTenure {
    /// Ends the tenure before it, of which a thread may be left. `None` unless this node leads.
    pub(crate) async fn begin(relay: Relay) -> Option<Self> {
        Some(Self { tenure: relay.next_tenure().await?, lease: relay.lease(), relay })
    }
}

impl Leadership for LeaderTenure {
    fn is_lost(&self) -> bool {
        !self.lease.is_valid()
    }

    fn is_over(&self) -> bool {
        self.is_lost() || self.relay.tenure() != Some(self.tenure)
    }
}
