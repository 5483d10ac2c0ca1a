//! The server as a whole: assembles the crates, starts the server and shuts it down gracefully.

mod background;
mod builder;
mod cluster;
mod domain;
mod dry_run;
mod job_runtime;
mod listening;
mod live_options;
mod proxy;
mod registry;
mod remote_topics;
mod run;
mod running;
mod shutdown;
mod signals;
mod start;
mod storage;
mod topic_channels;
mod workers;

pub(crate) use self::proxy::check_proxy_file;
pub use builder::{Helios, HeliosBuilder};
pub use cluster::{ClusterServer, ClusterServerError};
pub(crate) use cluster::{StorePort, run_backup_turns};
pub(crate) use dry_run::dry_run;
pub(crate) use live_options::reload_telemetry;
pub use run::RunError;
pub(crate) use run::serve_until_stopped;
pub use running::RunningServer;
pub use shutdown::DrainOutcome;
pub(crate) use signals::{Signaled, Signals};
pub use start::StartError;
