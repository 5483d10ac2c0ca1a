//! The table of Redis commands, and what they have in common.

pub(super) mod config;
mod docs;
mod expiry;
mod floats;
pub(super) mod introspection;
mod keys;
mod lcs;
mod planned;
mod ranges;
mod strings;

pub(super) use keys::flush;
use planned::update;
pub(super) use planned::{PlannedWork, Render};

use std::collections::HashMap;
use std::sync::OnceLock;

use super::answer::ResponseBuffer;
use super::info;
use super::port::PortState;
use super::request::{self, Args};
use super::subscriptions;
use store::{Keyspace, View};

/// A Redis command.
pub(super) struct CommandSpec {
    /// In lower case.
    pub(super) name: &'static str,
    /// Number of arguments, including the name: exactly this many, or at least as many if it is
    /// negative.
    pub(super) arity: i64,
    pub(super) kind: CommandKind,
    /// The first key, the last (negative counts from the end) and the step between keys; 0 is none.
    pub(super) keys: (i64, i64, i64),
}

/// How a command is processed.
#[derive(Clone, Copy)]
pub(super) enum CommandKind {
    /// Reads from a version of the store.
    Read(fn(&ReadContext<'_>, Args<'_>, &mut ResponseBuffer)),
    /// Plans work for the store. The second argument is the current time, in milliseconds since the
    /// Unix epoch.
    Write(fn(Args<'_>, u64) -> Result<PlannedWork, String>),
    /// Deletes all keys that the port may delete.
    Flush,
    /// Concerns the connection.
    Session(SessionCommand),
}

impl CommandKind {
    /// Whether the command writes; `None` if it concerns the connection alone.
    pub(super) fn writes(self) -> Option<bool> {
        match self {
            Self::Read(_) => Some(false),
            Self::Write(_) | Self::Flush | Self::Session(SessionCommand::Exec | SessionCommand::Publish) => {
                Some(true)
            }
            Self::Session(_) => None,
        }
    }

    /// Whether clients of version 2 may send it while they have subscriptions.
    pub(super) fn is_allowed_while_subscribed(self) -> bool {
        use SessionCommand::{PSubscribe, PUnsubscribe, Ping, Quit, Reset, Subscribe, Unsubscribe};
        let allowed = [Subscribe, Unsubscribe, PSubscribe, PUnsubscribe, Ping, Quit, Reset];
        matches!(self, Self::Session(command) if allowed.contains(&command))
    }
}

/// Commands that concern the connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum SessionCommand {
    Ping,
    Echo,
    Hello,
    Auth,
    Select,
    Quit,
    Reset,
    Command,
    Config,
    Client,
    Multi,
    Exec,
    Discard,
    Watch,
    Unwatch,
    ReadOnly,
    ReadWrite,
    Save,
    BgSave,
    Subscribe,
    Unsubscribe,
    PSubscribe,
    PUnsubscribe,
    Publish,
    Wait,
    Shutdown,
}

/// What a read command has access to.
#[derive(Clone, Copy)]
pub(super) struct ReadContext<'a> {
    pub(super) view: &'a View,
    /// Which keys the client sees.
    pub(super) keyspace: Keyspace,
    pub(super) port: &'a PortState,
}

const fn read(
    name: &'static str,
    arity: i64,
    keys: (i64, i64, i64),
    run: fn(&ReadContext<'_>, Args<'_>, &mut ResponseBuffer),
) -> CommandSpec {
    CommandSpec { name, arity, kind: CommandKind::Read(run), keys }
}

const fn write(
    name: &'static str,
    arity: i64,
    keys: (i64, i64, i64),
    plan: fn(Args<'_>, u64) -> Result<PlannedWork, String>,
) -> CommandSpec {
    CommandSpec { name, arity, kind: CommandKind::Write(plan), keys }
}

const fn session(name: &'static str, arity: i64, kind: SessionCommand) -> CommandSpec {
    CommandSpec { name, arity, kind: CommandKind::Session(kind), keys: (0, 0, 0) }
}

/// No key, one, two, and keys to the end.
const NONE: (i64, i64, i64) = (0, 0, 0);
const ONE: (i64, i64, i64) = (1, 1, 1);
const TWO: (i64, i64, i64) = (1, 2, 1);
const ALL: (i64, i64, i64) = (1, -1, 1);
/// Keys that alternate with values, and one after a subcommand.
const PAIRS: (i64, i64, i64) = (1, -1, 2);
const SECOND: (i64, i64, i64) = (2, 2, 1);

/// All commands.
pub(super) const COMMANDS: &[CommandSpec] = &[
    session("ping", -1, SessionCommand::Ping),
    session("echo", 2, SessionCommand::Echo),
    session("hello", -1, SessionCommand::Hello),
    session("auth", -2, SessionCommand::Auth),
    session("select", 2, SessionCommand::Select),
    session("quit", -1, SessionCommand::Quit),
    session("reset", 1, SessionCommand::Reset),
    session("command", -1, SessionCommand::Command),
    session("config", -2, SessionCommand::Config),
    session("client", -2, SessionCommand::Client),
    session("multi", 1, SessionCommand::Multi),
    session("exec", 1, SessionCommand::Exec),
    session("discard", 1, SessionCommand::Discard),
    CommandSpec { name: "watch", arity: -2, kind: CommandKind::Session(SessionCommand::Watch), keys: ALL },
    session("unwatch", 1, SessionCommand::Unwatch),
    session("readonly", 1, SessionCommand::ReadOnly),
    session("readwrite", 1, SessionCommand::ReadWrite),
    session("save", 1, SessionCommand::Save),
    session("bgsave", -1, SessionCommand::BgSave),
    session("subscribe", -2, SessionCommand::Subscribe),
    session("unsubscribe", -1, SessionCommand::Unsubscribe),
    session("psubscribe", -2, SessionCommand::PSubscribe),
    session("punsubscribe", -1, SessionCommand::PUnsubscribe),
    session("wait", 3, SessionCommand::Wait),
    session("shutdown", -1, SessionCommand::Shutdown),
    session("publish", 3, SessionCommand::Publish),
    read("pubsub", -2, NONE, subscriptions::pubsub),
    read("lastsave", 1, NONE, info::last_save),
    read("info", -1, NONE, info::info),
    read("dbsize", 1, NONE, keys::dbsize),
    read("get", 2, ONE, strings::get),
    read("mget", -2, ALL, strings::mget),
    read("strlen", 2, ONE, strings::strlen),
    read("exists", -2, ALL, keys::exists),
    read("touch", -2, ALL, keys::exists),
    read("getrange", 4, ONE, ranges::getrange),
    read("substr", 4, ONE, ranges::getrange),
    read("getbit", 3, ONE, ranges::getbit),
    read("bitcount", -2, ONE, ranges::bitcount),
    read("lcs", -3, TWO, lcs::lcs),
    read("ttl", 2, ONE, expiry::ttl),
    read("pttl", 2, ONE, expiry::pttl),
    read("expiretime", 2, ONE, expiry::expiretime),
    read("pexpiretime", 2, ONE, expiry::pexpiretime),
    read("object", 3, SECOND, keys::object),
    read("memory", -3, SECOND, keys::memory),
    read("randomkey", 1, NONE, keys::randomkey),
    read("time", 1, NONE, keys::time),
    read("type", 2, ONE, keys::kind),
    read("keys", 2, NONE, keys::keys),
    read("scan", -2, NONE, keys::scan),
    write("set", -3, ONE, strings::set),
    write("setex", 4, ONE, strings::setex),
    write("psetex", 4, ONE, strings::psetex),
    write("setnx", 3, ONE, strings::setnx),
    write("getset", 3, ONE, strings::getset),
    write("getdel", 2, ONE, strings::getdel),
    write("getex", -2, ONE, strings::getex),
    write("mset", -3, PAIRS, strings::mset),
    write("msetnx", -3, PAIRS, strings::msetnx),
    write("setrange", 4, ONE, ranges::setrange),
    write("setbit", 4, ONE, ranges::setbit),
    write("incrbyfloat", 3, ONE, floats::incrbyfloat),
    write("append", 3, ONE, strings::append),
    write("incr", 2, ONE, strings::incr),
    write("decr", 2, ONE, strings::decr),
    write("incrby", 3, ONE, strings::incrby),
    write("decrby", 3, ONE, strings::decrby),
    write("del", -2, ALL, keys::del),
    write("unlink", -2, ALL, keys::del),
    write("rename", 3, TWO, keys::rename),
    write("renamenx", 3, TWO, keys::renamenx),
    write("copy", -3, TWO, keys::copy),
    write("expire", -3, ONE, expiry::expire),
    write("pexpire", -3, ONE, expiry::pexpire),
    write("expireat", -3, ONE, expiry::expireat),
    write("pexpireat", -3, ONE, expiry::pexpireat),
    write("persist", 2, ONE, expiry::persist),
    CommandSpec { name: "flushdb", arity: -1, kind: CommandKind::Flush, keys: NONE },
    CommandSpec { name: "flushall", arity: -1, kind: CommandKind::Flush, keys: NONE },
];

/// The longest name of a command.
const NAME_BYTES_MAX: usize = 16;

/// The index of a command in the table, by its name in any letter case.
pub(super) fn find(name: &[u8]) -> Option<usize> {
    static PLACES: OnceLock<HashMap<&[u8], usize, foldhash::fast::RandomState>> = OnceLock::new();
    let places =
        PLACES.get_or_init(|| COMMANDS.iter().enumerate().map(|(at, it)| (it.name.as_bytes(), at)).collect());
    let mut lower = [0; NAME_BYTES_MAX];
    let lower = lower.get_mut(..name.len())?;
    lower.copy_from_slice(name);
    lower.make_ascii_lowercase();
    places.get(&*lower).copied()
}

impl CommandSpec {
    /// Whether its response may be as large as the whole store.
    pub(super) fn is_wide(&self) -> bool {
        matches!(self.name, "keys" | "mget" | "scan" | "info" | "lcs" | "pubsub")
    }

    /// Whether it takes milliseconds, so that others go first, and a transaction cannot have it.
    pub(super) fn is_slow(&self) -> bool {
        self.name == "lcs"
    }

    /// The keys among the arguments of a request.
    pub(super) fn keys<'a>(&self, args: Args<'a>) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        let (first, last, step) = self.keys;
        // A negative last counts from the end.
        let end = if last < 0 { args.len() as i64 + last } else { last };
        (first..=end)
            .step_by(step.max(1) as usize)
            .filter(move |_| step > 0)
            .map(move |at| args.get(at as usize))
    }

    /// Whether the command accepts this number of arguments.
    pub(super) fn takes(&self, parts: usize) -> bool {
        let parts = parts as i64;
        if self.arity < 0 { parts >= -self.arity } else { parts == self.arity }
    }

    /// Writes the description that COMMAND returns.
    pub(super) fn describe(&self, to: &mut ResponseBuffer) {
        let flag = match self.kind {
            CommandKind::Read(_) => "readonly",
            CommandKind::Write(_) | CommandKind::Flush => "write",
            CommandKind::Session(_) => "fast",
        };
        let (first, last, step) = self.keys;
        to.array(10);
        to.bulk(self.name.as_bytes());
        to.integer(self.arity);
        to.array(1);
        to.simple(flag);
        [first, last, step].into_iter().for_each(|number| to.integer(number));
        // Categories, hints, key specifications, subcommands: there are none.
        (0..4).for_each(|_| to.array(0));
    }
}

/// Parses an integer as strictly as Redis.
fn integer(bytes: &[u8]) -> Result<i64, String> {
    request::integer(bytes).ok_or_else(|| "ERR value is not an integer or out of range".to_owned())
}
