//! Why a node of a cluster cannot run.

use std::io;

use thiserror::Error;

/// Why a node cannot start.
#[derive(Debug, Error)]
pub enum ClusterError {
    /// An option is invalid.
    #[error("cluster.{key}: {text}")]
    Options {
        /// The name of the option.
        key: &'static str,
        /// What is wrong with it.
        text: String,
    },
    /// The data directory cannot be opened.
    #[error(transparent)]
    Store(#[from] store::OpenError),
    /// The address for other nodes cannot be listened on, or TLS cannot be set up.
    #[error(transparent)]
    Listen(#[from] listener::ListenError),
    /// A certificate cannot be used.
    #[error(transparent)]
    Tls(#[from] listener::TlsError),
    /// All members have had a newer version, whose features the cluster may use.
    #[error(
        "the cluster needs feature level {needed}, and this version has {own}: start the newer version \
         again, or restore a backup into a new cluster"
    )]
    Downgrade {
        /// The feature level of the cluster.
        needed: u32,
        /// That of this program.
        own: u32,
    },
    /// The data directory is a copy, and the node that it was copied from has gone on running.
    #[error("the data directory is a copy of that of {original}: start this node with an empty one")]
    Duplicate {
        /// The name and address of that node.
        original: String,
    },
    /// The consensus cannot start with what is on the disk.
    #[error("the consensus cannot start: {0}")]
    Raft(String),
    /// The threads of the node cannot be started.
    #[error("the threads of the cluster cannot be started")]
    Threads(#[source] io::Error),
}
