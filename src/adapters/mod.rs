//! What the crates of the wire side need of the store and the cluster: each adapter implements a
//! trait of such a crate, or reads and writes its state.

mod bulk_deletion;
mod history_trimming;
mod leader_tenure;
mod rate_limit_checkpoints;
mod session_archive;
mod session_keys;
mod session_quota;
mod session_thresholds;
mod session_usage;
mod shared_rate_limits;
mod stale_sessions;
mod topic_histories;
mod topic_standby;

pub(crate) use leader_tenure::LeaderTenure;
pub(crate) use rate_limit_checkpoints::RateLimitCheckpoints;
pub(crate) use session_archive::SessionArchive;
pub(crate) use shared_rate_limits::{serve_rate_limits, take_on_leader};
pub(crate) use stale_sessions::delete_stored_sessions;
pub(crate) use topic_histories::{StoreHistories, append_command};
pub(crate) use topic_standby::{TopicReplicator, run_topic_standby};
