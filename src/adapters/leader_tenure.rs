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
    /// `None` unless this node leads.
    pub(crate) fn begin(relay: Relay) -> Option<Self> {
        Some(Self { tenure: relay.tenure()?, lease: relay.lease(), relay })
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
