//! `helios cluster`: looks after a cluster.

use std::io;
use std::io::ErrorKind::{ConnectionReset, UnexpectedEof};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, bail};
use clap::{Args, Subcommand};
use futures_util::future::join_all;
use serde_json::Value;
use tokio::time::timeout;

use super::file_owner::warn_of_foreign_files;
use cluster::reports::{ClusterPeer, ClusterStatus, NodeRole};
use cluster::{AdminRequest, CA_KEY_FILE, ClusterTls, NodeRequest, NodeResponse};

/// Shows and changes a cluster.
#[derive(Args, Debug)]
pub(super) struct ClusterArgs {
    #[command(subcommand)]
    command: ClusterCommand,
    /// The address of any node, for other nodes (cluster.listen).
    #[arg(
        long,
        value_name = "ADDRESS",
        default_value = "127.0.0.1:7001",
        env = "HELIOS_CLUSTER",
        global = true
    )]
    address: String,
    /// Directory with the certificates that `helios cluster certs` has made: ca.pem and those of a
    /// node.
    #[arg(long, value_name = "DIR", env = "HELIOS_CLUSTER_CERTS", global = true)]
    certs: Option<PathBuf>,
    /// The node whose certificate to use [default: the first whose key is in --certs].
    #[arg(long, value_name = "NAME", global = true)]
    identity: Option<String>,
    /// Prints the answer as JSON.
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Subcommand, Debug)]
enum ClusterCommand {
    /// Shows the nodes, the leader, and the replication progress of each node.
    #[command(visible_alias = "members")]
    Status,
    /// Adds a running, empty node as a learner. It becomes a voter once it has the data.
    Add {
        /// Its address for other nodes (cluster.listen).
        #[arg(value_name = "ADDRESS")]
        new: String,
    },
    /// Shows the round-trip latency from the node to the others, in milliseconds. Ask the leader.
    Latency,
    /// Shows the uptime of the node and its time in each role.
    Uptime,
    /// Shows the snapshots of the node.
    Snapshots,
    /// Promotes a learner to a voter.
    Promote {
        /// Its name or id.
        node: String,
    },
    /// Removes a node from the cluster. Stop it first, unless there are only two.
    Remove {
        /// Its name or id.
        node: String,
    },
    /// Transfers leadership to another node. Running requests are finished first, and clients move
    /// there.
    Transfer {
        /// Its name or id [default: the one with the most entries].
        node: Option<String>,
    },
    /// Takes a snapshot on the node.
    Snapshot,
    /// After most nodes are lost for good: makes one node's data that of a new cluster. Writes that
    /// only the others had are gone.
    Recover {
        /// The data directory of the node, which must not run.
        #[arg(long, value_name = "DIR")]
        data_dir: PathBuf,
        /// Performs the recovery. Without it, the command only prints what the node has.
        #[arg(long)]
        force: bool,
    },
    /// Creates a certificate authority (CA) for the cluster, and a certificate for each node.
    Certs {
        /// The directory to write to. An authority that is there already is used again.
        #[arg(long, value_name = "DIR", default_value = "certs")]
        out: PathBuf,
        /// The names of the nodes.
        #[arg(long, value_name = "NAMES", value_delimiter = ',', required = true)]
        nodes: Vec<String>,
    },
}

pub(super) fn run(args: ClusterArgs) -> anyhow::Result<ExitCode> {
    let request = match &args.command {
        ClusterCommand::Certs { out, nodes } => {
            for path in cluster::issue_certificates(out, nodes)? {
                out!("{}", path.display());
            }
            return Ok(ExitCode::SUCCESS);
        }
        ClusterCommand::Recover { data_dir, force } => return recover(data_dir, *force, args.json),
        ClusterCommand::Status => AdminRequest::Status,
        ClusterCommand::Add { new } => AdminRequest::Add { node: None, address: new.clone() },
        ClusterCommand::Latency => AdminRequest::Latency,
        ClusterCommand::Uptime => AdminRequest::Uptime { events: 20, sessions: 10 },
        ClusterCommand::Snapshots => AdminRequest::Snapshots { events: 20 },
        ClusterCommand::Promote { node } => AdminRequest::Promote { node: node.clone() },
        ClusterCommand::Remove { node } => AdminRequest::Remove { node: node.clone() },
        ClusterCommand::Transfer { node } => AdminRequest::Transfer { node: node.clone() },
        ClusterCommand::Snapshot => AdminRequest::Snapshot,
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let answer = runtime.block_on(args.ask(request))?;
    match args.command {
        ClusterCommand::Status if !args.json => {
            let here: ClusterStatus = serde_json::from_value(answer).context("an unexpected status")?;
            let (seen, silent) = runtime.block_on(args.survey(&here));
            status(&here.node, &seen, &silent)?;
        }
        _ => out!("{answer:#}"),
    }
    Ok(ExitCode::SUCCESS)
}

fn recover(data_dir: &Path, force: bool, json: bool) -> anyhow::Result<ExitCode> {
    let has = store::begin_again(data_dir, force)?;
    warn_of_foreign_files(data_dir);
    let advice = match force {
        true => {
            "Make sure that the other nodes never start with their old directories: they would be a second cluster.\n\
            Then start this node with itself as the only peer, and let others join it with empty directories."
        }
        false => {
            "Nothing was changed. Compare the other nodes that are left, and use --force on the one with the last entry."
        }
    };
    if json {
        out!("{}", serde_json::to_string_pretty(&has)?);
        err!("{advice}");
        return Ok(ExitCode::SUCCESS);
    }
    let last =
        has.last.map_or_else(|| "none".to_owned(), |last| format!("{} of term {}", last.index, last.term));
    out!("{} keys at revision {}; the last entry is {last}.", has.keys, has.revision);
    if has.uncommitted > 0 {
        out!("Entries at its end that may never have been answered: {}. They count now.", has.uncommitted);
    }
    out!("{advice}");
    Ok(ExitCode::SUCCESS)
}

/// The first node whose private key is in a directory.
fn first_identity(certs: &Path) -> anyhow::Result<String> {
    let files = certs.read_dir().with_context(|| format!("{} cannot be read", certs.display()))?;
    let names = files.flatten().filter_map(|file| file.file_name().into_string().ok());
    let nodes = names
        .filter(|name| name != CA_KEY_FILE)
        .filter_map(|name| Some(name.strip_suffix("-key.pem")?.to_owned()));
    nodes.min().with_context(|| format!("{} has no key of a node (NAME-key.pem)", certs.display()))
}

impl ClusterArgs {
    fn tls(&self) -> anyhow::Result<ClusterTls> {
        let Some(certs) = &self.certs else { return Ok(ClusterTls::default()) };
        let node = self.identity.clone().map_or_else(|| first_identity(certs), Ok)?;
        let file = |name: &str| certs.join(format!("{name}.pem"));
        Ok(ClusterTls { ca: file("ca"), cert: file(&node), key: file(&format!("{node}-key")) })
    }

    async fn ask(&self, request: AdminRequest) -> anyhow::Result<Value> {
        self.ask_at(&self.address, request).await
    }

    /// Returns the status of the leader, which alone knows how far the others are, and the ids of
    /// the nodes that are unreachable. Without a leader, each node is asked.
    async fn survey(&self, here: &ClusterStatus) -> (ClusterStatus, Vec<u64>) {
        let at_leader = match &here.leader {
            Some(leader) if leader.is_leader => Some(here.clone()),
            Some(leader) => self.status_of(leader.id, &leader.address).await,
            None => None,
        };
        if let Some(seen) = at_leader.filter(is_by_leader) {
            let is_silent =
                |peer: &&ClusterPeer| !peer.leads && peer.contact_ms.is_none_or(|ms| ms > UNREACHABLE_MS);
            let silent = seen.peers.iter().filter(is_silent).map(|peer| peer.id).collect();
            return (seen, silent);
        }
        if here.majority {
            // It hears the leader, which only this command cannot reach.
            return (here.clone(), Vec::new());
        }
        let others = here.peers.iter().filter(|peer| peer.id != here.node.id);
        let probes = others
            .map(async |peer| self.status_of(peer.id, &peer.address).await.is_none().then_some(peer.id));
        (here.clone(), join_all(probes).await.into_iter().flatten().collect())
    }

    /// The status of a node, unless it is silent or another one has its address now.
    async fn status_of(&self, id: u64, address: &str) -> Option<ClusterStatus> {
        let asked =
            timeout(Duration::from_millis(UNREACHABLE_MS), self.ask_at(address, AdminRequest::Status));
        serde_json::from_value(asked.await.ok()?.ok()?).ok().filter(|it: &ClusterStatus| it.node.id == id)
    }

    /// Asks a node, or the leader if only that one can answer.
    async fn ask_at(&self, address: &str, request: AdminRequest) -> anyhow::Result<Value> {
        let mut address = address.to_owned();
        for _ in 0..3 {
            let answer = cluster::call(&address, &self.tls()?, NodeRequest::Admin(request.clone())).await;
            let hangs_up =
                matches!(answer.as_ref().map_err(io::Error::kind), Err(UnexpectedEof | ConnectionReset));
            let hint =
                if hangs_up && self.certs.is_none() { " (if it uses TLS, add --certs DIR)" } else { "" };
            match answer.with_context(|| format!("the node at {address} does not answer{hint}"))? {
                NodeResponse::Done(value) => return Ok(value),
                NodeResponse::Error { leader: Some(leader), .. } if leader != address => address = leader,
                NodeResponse::Error { text, .. } => bail!(text),
                other => bail!("an unexpected response: {other:?}"),
            }
        }
        bail!("the leader changes; try again")
    }
}

fn is_by_leader(status: &ClusterStatus) -> bool {
    status.leader.as_ref().is_some_and(|leader| leader.is_leader)
}

/// Prints the nodes, of which those with the ids in `silent` are unreachable.
fn status(node: &NodeRole, seen: &ClusterStatus, silent: &[u64]) -> anyhow::Result<()> {
    out!("{} is {} in term {}", node.name, node.state, node.term);
    out!("{:<16} {:<22} {:<22} {:<12} {}", "NODE", "ADDRESS", "CLIENTS", "ROLE", "ENTRIES");
    for peer in &seen.peers {
        let role = match (peer.leads, silent.contains(&peer.id)) {
            (_, true) => "unreachable",
            (true, false) => "leader",
            (false, false) if peer.votes => "follower",
            (false, false) => "learner",
        };
        let entries = peer.match_index.map(|index| index.to_string()).unwrap_or_default();
        out!("{:<16} {:<22} {:<22} {role:<12} {entries}", peer.name, peer.address, peer.clients);
    }
    for peer in &seen.peers {
        if let Some(keys @ [_, ..]) = peer.differs_in.as_deref() {
            out!("The configuration of {} differs from {} in {}", peer.name, seen.node.name, keys.join(", "));
        }
    }
    if !seen.majority && is_by_leader(seen) && silent.is_empty() {
        out!("Nothing can be written until most of cluster.peers have joined and answer.");
    } else if !seen.majority {
        out!("Nothing can be written: a majority of the nodes must reach each other.");
    } else if !is_by_leader(seen) {
        out!("The leader did not answer this command: this is what {} knows.", node.name);
    }
    Ok(())
}

/// A node that has not answered the leader for so long is shown as unreachable.
const UNREACHABLE_MS: u64 = 2_000;
