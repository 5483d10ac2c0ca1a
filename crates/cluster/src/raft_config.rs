//! The settings of the consensus library: heartbeats, election timeouts, pre-vote and snapshots.

use std::sync::Arc;
use std::time::Duration;

use openraft::{Config, SnapshotPolicy};

use crate::error::ClusterError;
use crate::options::ClusterOptions;

pub(crate) fn raft_config(options: &ClusterOptions) -> Result<Arc<Config>, ClusterError> {
    let election = options.election_timeout.as_ms();
    let config = Config {
        cluster_name: "helios".to_owned(),
        heartbeat_interval: options.heartbeat.as_ms(),
        election_timeout_min: election,
        election_timeout_max: 2 * election,
        // A snapshot may take long; each piece has its own time limit.
        install_snapshot_timeout: Duration::from_secs(3_600).as_millis() as u64,
        max_payload_entries: 100,
        // By size instead: entries differ by a factor of a million.
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: u64::MAX,
        enable_pre_vote: Some(true),
        quorum_loss_probe_interval: Some(4 * election),
        // A follower that was started from an old copy would never be repaired, and look healthy.
        allow_log_reversion: Some(true),
        enable_leader_restore: Some(false),
        backoff: "50ms 100ms 200ms ...1s".to_owned(),
        ..Config::default()
    };
    config.validate().map(Arc::new).map_err(|error| ClusterError::Raft(error.to_string()))
}
