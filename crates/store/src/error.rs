//! Errors of the store as a whole.

use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;

use super::outcome::CommandError;

/// Why the store could not execute a request.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum StoreError {
    /// The disk is full. Reads continue; writes are accepted again once space is free.
    #[error("the disk is full: writes are refused until space is free ({0})")]
    DiskFull(String),
    /// A write or flush failed, so the state on disk is unknown. Reads continue; writes need a
    /// restart.
    #[error("the disk failed: writes are refused until the server is restarted ({0})")]
    Broken(String),
    /// The store is closed.
    #[error("the store is closed")]
    Closed,
    /// A requested snapshot could not be written.
    #[error("the snapshot could not be written: {0}")]
    Snapshot(String),
    /// This node of a cluster does not execute requests; nothing was done.
    #[error("this node does not lead the cluster: {}", leader_text(leader.as_deref()))]
    NotLeader {
        /// Where the leader serves clients, if there is one.
        leader: Option<String>,
    },
    /// The disk failed, or the leader of the cluster changed or lost the others, before the request
    /// was confirmed: it may have been executed or not.
    #[error("the outcome is unknown: the request may have been executed; read before trying it again")]
    OutcomeUnknown,
    /// The write exceeds a limit; nothing was done.
    #[error(transparent)]
    Refused(CommandError),
}

fn leader_text(leader: Option<&str>) -> String {
    leader.map_or_else(|| "try again".to_owned(), |address| format!("the leader is at {address}"))
}

/// Why the store could not be opened.
#[derive(Debug, Error)]
pub enum OpenError {
    /// An option is invalid.
    #[error("store.{key}: {text}")]
    Options {
        /// The name of the option.
        key: &'static str,
        /// What is wrong with it.
        text: String,
    },
    /// Another process uses the directory.
    #[error("{} is in use by another process", .0.display())]
    Locked(PathBuf),
    /// A file or directory cannot be accessed.
    #[error("{} cannot be {what}", path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The operation that failed.
        what: &'static str,
        /// The error of the operating system.
        #[source]
        source: io::Error,
    },
    /// The directory holds a part of a backup.
    #[error("a restore into {} was interrupted: delete the directory, and restore the backup again", .0.display())]
    UnfinishedRestore(PathBuf),
    /// The directory holds data of Redis.
    #[error(
        "{} belongs to Redis, whose files this store cannot read, so it would start empty: \
         choose another directory than {}, and copy the keys over the network (docs/atlas.md)",
        file.display(), dir.display()
    )]
    Redis {
        /// The directory.
        dir: PathBuf,
        /// The file.
        file: PathBuf,
    },
    /// A log file is damaged before its end; truncating it there would lose answered writes.
    #[error(
        "{} is damaged at byte {offset} (line {line}): {reason}; for details run: helios aof check {dir}; \
         to truncate the log there and save the rest: helios aof repair {dir} --write",
        file.display(), dir = dir.display()
    )]
    Damaged {
        /// The directory of the store.
        dir: PathBuf,
        /// The damaged file.
        file: PathBuf,
        /// The offset of the damage in bytes.
        offset: u64,
        /// The line number, counted from 1.
        line: u64,
        /// The kind of damage.
        reason: String,
    },
    /// The directory belongs to a node of a cluster.
    #[error(
        "{} belongs to a node of a cluster: start it with the options of the cluster (docs/cluster.md), or \
         copy its data to a standalone store with helios backup create and helios backup restore",
        .0.display()
    )]
    Cluster(PathBuf),
    /// The directory does not belong to a node of a cluster, or does not exist.
    #[error("{} is not the data directory of a node of a cluster", .0.display())]
    NoCluster(PathBuf),
    /// The log of a cluster node is damaged before its end.
    #[error(
        "{} is damaged at byte {offset} (line {line}): {reason}; the other nodes have the data: start this \
         one with an empty directory",
        file.display()
    )]
    ReplicaDamaged {
        /// The damaged file.
        file: PathBuf,
        /// The offset of the damage in bytes.
        offset: u64,
        /// The line number, counted from 1.
        line: u64,
        /// The kind of damage.
        reason: String,
    },
    /// A file is missing or does not fit the others.
    #[error("{}: {reason}; for details run: helios aof check {dir}; to repair it: helios aof repair {dir} --write",
        file.display(), dir = dir.display())]
    Incomplete {
        /// The directory of the store.
        dir: PathBuf,
        /// The file that is wrong or missing.
        file: PathBuf,
        /// What is wrong.
        reason: String,
    },
    /// A thread could not be started.
    #[error("a thread of the store cannot be started")]
    Thread(#[source] io::Error),
}

impl OpenError {
    pub(super) fn io(path: &Path, what: &'static str) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::Io { path, what, source }
    }
}
