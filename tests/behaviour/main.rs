//! What the server does, asked the way a peer would: over real sockets, HTTP and the command line.

#![allow(
    unused_qualifications,
    clippy::unwrap_used,
    clippy::panic,
    reason = "tests name things as applications do, and end where something is not as it must be"
)]

mod accounts;
mod accounts_edges;
mod accounts_races;
mod accounts_refresh;
mod accounts_revocation;
mod accounts_sockets;
mod accounts_state_tokens;
mod accounts_takeovers;
mod api;
mod atlas_bombs;
mod atlas_doors;
mod atlas_lines;
mod atlas_port;
mod audit;
mod backups;
mod bombs;
mod callbacks;
mod cli;
mod cli_accounts;
mod cli_interrupted;
mod cli_store;
#[cfg(target_os = "linux")]
mod cli_terminal;
mod cli_universe;
mod client_cases;
mod client_heartbeat;
mod cluster;
mod cluster_audit;
mod cluster_balancer;
mod cluster_cli;
mod cluster_client_urls;
mod cluster_clients;
mod cluster_disks;
mod cluster_drift;
mod cluster_embedded;
mod cluster_events;
mod cluster_faults;
mod cluster_follower_drain;
mod cluster_handover;
mod cluster_lame_duck;
mod cluster_lease;
mod cluster_links;
mod cluster_members;
mod cluster_mistakes;
mod cluster_nodes;
mod cluster_port;
mod cluster_reads;
mod cluster_recovery;
mod cluster_roles;
mod cluster_rolling;
mod cluster_rolling_redis;
mod cluster_serve;
mod cluster_standby;
mod cluster_universes;
mod config_changes;
mod conformance;
mod connections;
mod console;
mod drain;
mod drain_waiting;
mod embedding;
mod framing;
mod full_store;
mod golden_data;
mod hooks;
mod http;
mod http_crowd;
mod http_edges;
mod http_hooks;
mod http_memory;
mod http_shares;
mod idle_crowds;
mod in_memory;
mod jobs;
mod jobs_owners;
mod jobs_registration;
mod jobs_rest;
mod jobs_together;
mod jobs_workers;
mod kv;
mod kv_rules;
mod leftovers;
mod limits;
mod messages;
mod method_spec;
mod methods;
mod metrics;
#[cfg(feature = "nats")]
mod nats;
#[cfg(feature = "nats")]
mod nats_clusters;
#[cfg(feature = "nats")]
mod nats_mirrors;
mod numbers;
mod operations;
mod output_commit;
mod outside;
mod peer_rights;
mod permissions;
mod pipelining;
mod plugins;
mod plugins_other_ways;
mod proxy;
mod public;
mod rate_limits;
mod raw;
mod research;
mod research_access;
mod research_quotas;
mod research_teamwork;
mod research_work;
mod rest;
mod restart_state;
mod restarts;
mod reverse_proxy;
mod second_user;
mod secrets;
mod server_events;
mod sessions;
mod signals;
mod slow_handlers;
mod subscription_rechecks;
mod time_slices;
mod tls;
mod token_keys;
mod topic_stream;
mod topics;
mod topics_carried;
mod topics_durable;
mod topics_presence;
mod topics_senders;
mod traces;
mod typescript;
mod universe_keys;
mod universes;
mod unreadable_json;
mod web_pages;

mod wait;
