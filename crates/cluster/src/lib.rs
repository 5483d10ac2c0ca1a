//! Several nodes that are one durable store: Raft under the store's replicated log.
//!
//! An answered write is on the disks of a majority, so it survives the loss of any minority. The
//! consensus itself is the library `openraft`; the log, the snapshots, the messages and what a
//! client is told are ours.
//!
//! Reading order: `options`, `raft_types`, `log_storage`, `state_machine` (what the consensus works
//! on), `wire`, `follower_report`, `append_stream`, `network`, `handler`, `validation`,
//! `snapshot_transfer` (between nodes), `node`, `lease`, `proposer`, `members`, `admission`,
//! `removal`, `admin`, `transfer`, `maintenance`, `clock_skew`, `disk_space`, `free_space`,
//! `write_stall`, `disk_stall`, `replication_stall`, `reachability`, `quorum_loss`, `quorum_guard`,
//! `drift`, `statistics`; `tcp`, `pool`, `resolver`, `server`, `relay`, `uplink`, `multiplex`,
//! `departure`, `rpc`, `leader_channel`, `read_index`, `cluster_node` (sockets and threads).

mod admin;
mod admin_request;
mod administrator;
mod admission;
mod append_stream;
mod catch_up;
mod certificates;
mod clock_skew;
mod cluster_node;
mod departure;
mod description;
mod disk_space;
mod disk_stall;
mod drift;
mod duplicate;
mod eligibility;
mod error;
mod follower_report;
mod free_space;
mod handler;
mod lagging;
mod leader_channel;
mod lease;
mod log_compaction;
mod log_reversion;
mod log_storage;
mod maintenance;
mod members;
mod multiplex;
mod network;
mod node;
mod options;
mod pipe;
mod pipelined;
mod pool;
mod predecessor;
mod proposer;
mod quorum_guard;
mod quorum_loss;
mod raft_config;
mod raft_types;
mod reachability;
mod read_index;
mod relay;
mod removal;
mod replication_stall;
pub mod reports;
mod resolver;
mod rpc;
mod server;
#[cfg(test)]
mod simulation;
mod snapshot_transfer;
mod state_machine;
mod statistics;
mod tcp;
mod tls;
mod transfer;
mod uplink;
mod validation;
mod wire;
mod write_stall;

pub use admin_request::AdminRequest;
pub use administrator::{AdminError, Administrator};
pub use certificates::{CA_KEY_FILE, CertificateError, issue_certificates};
pub use cluster_node::ClusterNode;
pub use drift::OptionDigests;
pub use error::ClusterError;
pub use leader_channel::LeaderChannel;
pub use lease::LeaderLease;
pub use multiplex::{ForwardingNode, LinkGroup};
pub use options::{ClusterOptions, ClusterTls, FollowerWrites, ReadConsistency};
pub use read_index::ReadIndex;
pub use relay::Relay;
pub use rpc::{NodeCall, NodeChannel};
pub use server::Forwarded;
pub use tcp::{Stream, call};
pub use tls::NODE_NAME;
pub use transfer::TransferRequest;
pub use wire::{ClientPort, Departure, NodeRequest, NodeResponse};
pub use write_stall::WriteStallBypass;
