//! The messages between nodes: a head in JSON and, for entries and snapshots, bytes as they are on
//! the disk.
//!
//! ```text
//! length of the head u32  length of the bytes u32  head  bytes      (numbers are little-endian)
//! ```
//!
//! A connection begins with [`NodeRequest::Hello`]; then each request gets its response, in order.

use std::io;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use store::{LogPosition, SnapshotMeta, Vote};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use crate::admin_request::AdminRequest;
use crate::description::Description;
use crate::raft_types::Member;

/// The version of this protocol. A node answers those of older ones.
pub(crate) const VERSION: u32 = 1;

/// The longest head.
const HEAD_BYTES_MAX: usize = 16 << 20;

/// The most bytes after a head: a batch of commits is never split.
const BODY_BYTES_MAX: usize = 1 << 30;

/// A request to another node.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NodeRequest {
    /// Begins a connection.
    Hello {
        /// The newest version that the caller speaks.
        version: u32,
        /// The id of the node that the caller wants; `None` is any.
        node: Option<u64>,
    },
    /// Appends the entries that follow, or tells that the leader is alive.
    Append {
        /// The vote by which the caller leads.
        vote: Vote,
        /// The position of the entry before them.
        previous: Option<LogPosition>,
        /// Up to where entries are committed.
        commit: Option<LogPosition>,
        /// Whether the caller has lost its majority. Older versions never set it.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        partitioned: bool,
    },
    /// Asks for a vote.
    Vote(VoteRequest),
    /// Asks whether the node would vote so (pre-vote).
    PreVote(VoteRequest),
    /// The leader wants another node to take over.
    TransferLeader {
        /// The vote by which the caller leads.
        vote: Vote,
        /// The next leader.
        to: u64,
        /// The last entry that it must have.
        last: Option<LogPosition>,
    },
    /// A piece of a snapshot. The first one is empty: its response tells where to go on.
    Snapshot {
        /// The vote by which the caller leads.
        vote: Vote,
        /// What it contains.
        meta: Box<SnapshotMeta>,
        /// Where the piece begins.
        offset: u64,
        /// The length of the snapshot.
        length: u64,
    },
    /// Asks who the node is and what it knows of a cluster.
    Describe,
    /// Asks for the [`OptionDigests`](crate::OptionDigests) of the node. Older versions close the
    /// connection.
    Options {
        /// The checksum of the caller's digests. A node with the same answers with none.
        checksum: u64,
    },
    /// Lets a new node join the cluster of the one at the address.
    Invite {
        /// The address.
        join: String,
    },
    /// Adds the caller to the cluster.
    Join {
        /// Its id.
        node: u64,
        /// Its name and addresses.
        member: Member,
    },
    /// Administration: only the leader changes members.
    Admin(AdminRequest),
    /// From here on it is the connection of a client.
    Client {
        /// The address of the client.
        address: std::net::SocketAddr,
        /// The port that it has connected to.
        #[serde(default)]
        port: ClientPort,
    },
    /// From here on it is a multiplexed link, which carries the web clients of the caller. The
    /// answer is its id.
    Link {
        /// The id of the caller.
        via: u64,
        /// Whether its version knows multicast groups.
        #[serde(default)]
        groups: bool,
        /// Whether it remembers more than 16 chunks for deduplication.
        #[serde(default)]
        deep: bool,
    },
    /// From here on it continues a link whose connection was cut. The answer is the bytes that the
    /// node has received.
    ResumeLink {
        /// The id of the link.
        link: u64,
        /// The bytes that the caller has received over it.
        received: u64,
    },
    /// The caller stops: the clients that it forwards should move to another node.
    Leaving(Departure),
    /// The bytes that follow are for the program on the node, and so are those of its response.
    Call,
    /// Asks the leader for its commit index. Older versions close the connection.
    ReadIndex,
    /// Like `Call`, for the program that runs while the node leads. Older versions close the
    /// connection.
    CallLeader,
    /// Asks whether the node can connect to a majority, but not to its leader. Older versions close
    /// the connection.
    ProbeLeader,
    /// Asks whether a node was removed from the cluster. Older versions close the connection.
    WasRemoved {
        /// Its id.
        node: u64,
    },
}

impl NodeRequest {
    /// Whether it is known to do no harm if it arrives twice.
    pub(crate) fn is_idempotent(&self) -> bool {
        use NodeRequest::{Append, Describe, Leaving, PreVote, TransferLeader, Vote};
        matches!(self, Append { .. } | Vote(_) | PreVote(_) | TransferLeader { .. } | Describe | Leaving(_))
    }
}

/// A node that stops. It keeps the connections of its clients until they have moved.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Departure {
    /// Its id.
    pub node: u64,
    /// The milliseconds over which its clients are to be spread.
    pub window_ms: u64,
    /// The `cluster.client_url` of the nodes that can take them.
    #[serde(default)]
    pub urls: Vec<String>,
    /// Whether it is a leader that hands over, and so moves its clients itself. Older versions
    /// never set it.
    #[serde(default)]
    pub is_handover: bool,
}

/// A port for clients.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClientPort {
    /// The store: Redis clients and JSON lines.
    #[default]
    Store,
    /// HTTP and WebSocket, with TLS or without.
    Web,
    /// The same with the console, if that has a port of its own.
    Console,
}

/// A request for a vote.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct VoteRequest {
    /// The vote that the caller wants.
    pub vote: Vote,
    /// The last entry of its log.
    pub last: Option<LogPosition>,
    /// Whether the leader has asked it to take over.
    pub transfer: bool,
}

/// The response to a request.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NodeResponse {
    /// The node is the one that was wanted.
    Hello {
        /// The version that both speak.
        version: u32,
    },
    /// What became of the entries. The bytes that follow report the free space of its disk.
    Appended(Appended),
    /// A vote.
    Vote {
        /// The vote of the node.
        vote: Vote,
        /// Whether the caller has it.
        granted: bool,
        /// The last entry of its log.
        last: Option<LogPosition>,
    },
    /// Whether the node takes over.
    Transfer {
        /// Whether it does.
        accepted: bool,
    },
    /// The snapshot has arrived up to here.
    SnapshotReceived {
        /// The offset of the next piece.
        offset: u64,
    },
    /// The snapshot is in force, or the caller does not lead any more.
    SnapshotInstalled {
        /// The vote of the node.
        vote: Vote,
    },
    /// Who the node is.
    Description(Description),
    /// The result of an administrative request.
    Done(Value),
    /// The request cannot be executed.
    Error {
        /// The reason.
        text: String,
        /// Where the leader is, if that would help.
        leader: Option<String>,
    },
}

impl NodeResponse {
    /// The error of a caller that has expected another response.
    pub(crate) fn into_error(self) -> io::Error {
        match self {
            Self::Error { text, .. } => io::Error::other(text),
            other => io::Error::other(format!("an unexpected response: {other:?}")),
        }
    }
}

/// What became of entries that were sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Appended {
    /// They are on the disk.
    All,
    /// They are on the disk up to here.
    Upto(Option<LogPosition>),
    /// The entry before them is missing or a different one.
    Conflict,
    /// There is a newer leader or candidate.
    HigherVote(Vote),
}

/// Writes a message.
pub(crate) async fn send<M: Serialize>(
    stream: &mut (impl AsyncWrite + Unpin),
    message: &M,
    bytes: &[u8],
) -> io::Result<()> {
    let mut head = vec![0; 8];
    serde_json::to_writer(&mut head, message)?;
    let length = |length: usize| u32::try_from(length).map(u32::to_le_bytes).map_err(io::Error::other);
    let lengths = [length(head.len() - 8)?, length(bytes.len())?].concat();
    head[..8].copy_from_slice(&lengths);
    if bytes.len() < 64 << 10 {
        // One packet instead of two.
        head.extend_from_slice(bytes);
        stream.write_all(&head).await?;
    } else {
        stream.write_all(&head).await?;
        stream.write_all(bytes).await?;
    }
    stream.flush().await
}

/// Reads a message. `None` if the connection has ended before it.
pub(crate) async fn receive<M: for<'de> Deserialize<'de>>(
    stream: &mut (impl AsyncRead + Unpin),
) -> io::Result<Option<(M, Bytes)>> {
    let mut lengths = [0; 8];
    if stream.read(&mut lengths[..1]).await? == 0 {
        return Ok(None);
    }
    stream.read_exact(&mut lengths[1..]).await?;
    let [a, b, c, d, e, f, g, h] = lengths;
    let [head, body] = [[a, b, c, d], [e, f, g, h]].map(|bytes| u32::from_le_bytes(bytes) as usize);
    if head > HEAD_BYTES_MAX || body > BODY_BYTES_MAX {
        let text = format!("a message of {head} and {body} bytes is not one of this protocol");
        return Err(io::Error::new(io::ErrorKind::InvalidData, text));
    }
    let head = read_exactly(stream, head).await?;
    let message =
        serde_json::from_slice(&head).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
    Ok(Some((message, Bytes::from(read_exactly(stream, body).await?))))
}

/// Reads so many bytes. Memory is taken as they arrive: the length is only what the peer says.
async fn read_exactly(stream: &mut (impl AsyncRead + Unpin), length: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(length.min(1 << 20));
    stream.take(length as u64).read_to_end(&mut bytes).await?;
    if bytes.len() == length { Ok(bytes) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
}
