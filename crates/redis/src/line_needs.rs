//! Options of a JSON line besides its command: the id of a write that runs once, and which writes a
//! node of a cluster must have before it answers.

use blake3::Hasher;

use super::lines::JsonLine;
use super::relay::PeerRequest;
use super::session::RedisSession;
use store::{AtomicCommit, Check, Command, Condition, Expiry, Key, Keyspace, Value};

/// How long the id of a write is known.
const ID_TTL_MS: u64 = 600_000;

/// What must happen before a line can be answered.
#[derive(Debug)]
pub(super) enum ReadRequirement {
    /// The node confirms that it has every write that was answered before (a linearizable read).
    Confirmation,
    /// The node waits until it has a revision. With `confirmed`, the read is linearizable besides.
    Revision { wanted: u64, confirmed: bool },
    /// The cluster answers, not the store.
    Peers(PeerRequest),
}

impl JsonLine {
    /// What has to happen before the line is executed.
    pub(super) fn needs(&self, cmd: &str, session: &RedisSession) -> Result<Option<ReadRequirement>, String> {
        let changes = ["ADDPEER", "REMOVEPEER"].contains(&cmd);
        if changes && session.port().keyspace != Keyspace::Everything {
            return Err(format!(
                "{cmd} is for the port of helios atlas; here it is /admin/cluster/peers, with the permission admin:cluster"
            ));
        }
        let local = match self.reads.as_deref() {
            // With a revision, the client has said what it must see.
            None => self.revision.is_some(),
            Some("linearizable") => false,
            Some("local") => true,
            Some(other) => return Err(format!("unknown reads {other:?}: write linearizable or local")),
        };
        Ok(match cmd {
            "LISTPEERS" => Some(ReadRequirement::Peers(PeerRequest::List)),
            "ADDPEER" | "REMOVEPEER" => Some(ReadRequirement::Peers(self.change_of_peers()?)),
            _ => match self.revision.filter(|wanted| *wanted > session.store().view().revision()) {
                Some(wanted) => Some(ReadRequirement::Revision { wanted, confirmed: !local }),
                None => Some(ReadRequirement::Confirmation).filter(|_| !local),
            },
        })
    }

    fn change_of_peers(&self) -> Result<PeerRequest, String> {
        let (name, address) = (self.key.clone().unwrap_or_default(), self.value.clone());
        match self.cmd.as_deref() {
            Some("REMOVEPEER") => Ok(PeerRequest::Remove { name }),
            _ if name.is_empty() || address.is_empty() => {
                Err("key is the name of the node, value its address and port".to_owned())
            }
            _ => Ok(PeerRequest::Add { name, address }),
        }
    }

    /// Makes a write one that is executed once: its id is written in the same commit.
    pub(super) fn once(&self, commands: Vec<Command>, now: u64) -> Result<AtomicCommit, String> {
        let mut commit = AtomicCommit { commands, ..AtomicCommit::default() };
        let Some(id) = &self.id else { return Ok(commit) };
        if id.is_empty() || id.len() > 256 {
            return Err("id must have 1 to 256 bytes".to_owned());
        }
        // A different write with the same id is from another client.
        let mut wanted = Hasher::new();
        self.fingerprint(&mut wanted);
        let key: Key = format!("cluster:request:{id}:{}", wanted.finalize().to_hex()).into_bytes().into();
        commit.checks.push(Check { key: key.clone(), condition: Condition::IfAbsent });
        commit.commands.push(Command::Set {
            key,
            value: Value::bytes(&b""[..]),
            condition: Condition::Always,
            expiry: Expiry::At(now.saturating_add(ID_TTL_MS)),
        });
        Ok(commit)
    }

    /// Hashes the command with its arguments. Spaces and the order of members do not matter.
    fn fingerprint(&self, to: &mut Hasher) {
        let Self { cmd, key, kenc, value, enc, ttl, ops, .. } = self;
        // Hashing cannot fail, and texts can always be written.
        let _ = serde_json::to_writer(&mut *to, &(cmd, key, kenc, value, enc, ttl, ops.len()));
        ops.iter().for_each(|op| op.fingerprint(to));
    }
}
