//! Lets plugins decide about commands before they are executed, and tells them the end.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value as Json;

use super::batch::ResponseBatch;
use super::commands::{COMMANDS, CommandKind};
use super::lines::{JsonLine, change, key};
use super::request::{Args, OwnedArgs};
use super::session::RedisSession;
use plugins::{CommandKey, Plugins, StoreCommand};
use store::{Keyspace, Value, ValueKind};

/// Commands with one value that a plugin may replace, and its place among the arguments.
const VALUES: [(&str, usize); 7] =
    [("set", 2), ("setnx", 2), ("getset", 2), ("append", 2), ("setex", 3), ("psetex", 3), ("setrange", 3)];

impl RedisSession {
    /// The plugins, if any wants to know of commands.
    fn plugins(&self) -> Option<&Plugins> {
        self.port.plugins.as_ref().filter(|plugins| plugins.see_commands())
    }

    fn shown(&self, name: &str, writes: bool, keys: Vec<CommandKey>) -> StoreCommand {
        let user = self.login.as_ref().and_then(|login| login.name()).map(str::to_owned);
        StoreCommand { name: name.to_uppercase(), writes, keys, session: format!("redis-{}", self.id), user }
    }

    /// Asks about a command of the Redis protocol. Returns other arguments if its value was
    /// replaced.
    ///
    /// # Errors
    /// If it is refused.
    pub(super) async fn ask_plugins(
        &mut self,
        command: usize,
        args: Args<'_>,
        batch: &mut ResponseBatch,
    ) -> Result<Option<OwnedArgs>, String> {
        let Some(plugins) = self.plugins() else { return Ok(None) };
        let (spec, now) = (&COMMANDS[command], self.port.store.now_ms());
        let named = || spec.keys(args).map(CommandKey::named).collect::<Vec<_>>();
        let keys = match spec.kind {
            CommandKind::Session(_) => return Ok(None),
            CommandKind::Read(_) | CommandKind::Flush => named(),
            // Planned to see what it writes. What depends on the present value is known by its keys
            // alone.
            CommandKind::Write(plan) => match plan(args, now) {
                Ok(mut planned) => {
                    let commands = planned.intent.take().unwrap_or_else(|| planned.into_commands());
                    let keys: Option<Vec<_>> = commands.iter().map(|it| CommandKey::of(it, now)).collect();
                    keys.unwrap_or_else(named)
                }
                // It is about to be answered with its error.
                Err(_) => return Ok(None),
            },
        };
        let mut shown = self.shown(spec.name, !matches!(spec.kind, CommandKind::Read(_)), keys);
        let replaced = plugins.before_command(&mut shown).await.map_err(|refusal| {
            format!("{} {refusal}", if refusal.unavailable { "TRYAGAIN" } else { "NOPERM" })
        })?;
        let value = if replaced { shown.only_value().map(|value| value.clone()) } else { None };
        match &mut self.transaction {
            Some(transaction) => transaction.show(shown),
            None => batch.observe(shown),
        }
        let Some(value) = value else { return Ok(None) };
        let place = VALUES.iter().find(|(name, _)| *name == spec.name);
        let (_, place) =
            place.ok_or_else(|| format!("ERR plugins cannot replace the value of {}", spec.name))?;
        Ok(Some(args.with(*place, value.as_bytes())))
    }

    /// Asks about a JSON line. Returns another line if a value was replaced.
    ///
    /// # Errors
    /// If it is refused.
    pub(super) async fn ask_plugins_about_line(
        &self,
        line: &[u8],
        batch: &mut ResponseBatch,
    ) -> Result<Option<Vec<u8>>, String> {
        let Some(plugins) = self.plugins().filter(|_| self.authenticated) else { return Ok(None) };
        let Ok(parsed) = protocol::parse_json::<JsonLine>(line) else { return Ok(None) };
        let commands = shown(&parsed, self.port.store.now_ms(), self.keyspace());
        let mut changed: Option<Json> = None;
        for (at, (name, writes, keys)) in commands.into_iter().enumerate() {
            let mut shown = self.shown(&name, writes, keys);
            let replaced = plugins.before_command(&mut shown).await.map_err(|refusal| refusal.to_string())?;
            if replaced && let Some(value) = shown.only_value() {
                let whole = changed.get_or_insert_with(|| protocol::parse_json(line).unwrap_or_default());
                let has_ops = matches!(parsed.cmd.as_deref(), Some("MULTI" | "LOAD"));
                let part = if has_ops { &mut whole["ops"][at] } else { whole };
                write_value(part, value);
            }
            batch.observe(shown);
        }
        Ok(changed.map(|line| line.to_string().into_bytes()))
    }
}

fn write_value(part: &mut Json, value: &Value) {
    let (text, encoding) = encoded(value);
    (part["value"], part["enc"]) = (text.into(), encoding.into());
}

/// A command as plugins see it: its name, whether it writes, and its keys.
type ShownLine = (String, bool, Vec<CommandKey>);

/// What a line does to keys, one entry for each operation. One that is invalid is left out: it gets
/// its error anyway.
fn shown(line: &JsonLine, now: u64, keyspace: Keyspace) -> Vec<ShownLine> {
    let cmd = line.cmd.as_deref().unwrap_or_default();
    let written = |cmd: &str, op: &JsonLine| {
        let (command, _) = change(cmd, op, keyspace).ok()?;
        Some((cmd.to_owned(), true, CommandKey::of(&command, now).into_iter().collect()))
    };
    match cmd {
        "SET" | "DEL" | "EXPIRE" => written(cmd, line).into_iter().collect(),
        "MULTI" | "LOAD" => {
            let all = line.ops.iter().map(|op| written(op.cmd.as_deref().unwrap_or("SET"), op));
            all.collect::<Option<_>>().unwrap_or_default()
        }
        "GET" | "TTL" => {
            let key = key(line, keyspace).map(|key| CommandKey::named(&key));
            key.map(|key| (cmd.to_owned(), false, vec![key])).into_iter().collect()
        }
        "SCAN" | "KEYS" | "DUMP" => vec![(cmd.to_owned(), false, Vec::new())],
        _ => Vec::new(),
    }
}

/// A value as a line has it: its text and its encoding.
fn encoded(value: &Value) -> (String, &'static str) {
    match (std::str::from_utf8(value.as_bytes()), value.kind()) {
        (Ok(text), ValueKind::Json) => (text.to_owned(), "json"),
        (Ok(text), _) => (text.to_owned(), "utf8"),
        (Err(_), _) => (STANDARD.encode(value.as_bytes()), "b64"),
    }
}
