//! The JSON lines protocol: one JSON object per request and per response. `docs/atlas.md` lists the
//! commands.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use super::answer::ResponseBuffer;
use super::batch::ResponseBatch;
use super::commands::COMMANDS;
use super::http;
use super::json_reads;
use super::line_needs::ReadRequirement;
use super::outcome_format::OutcomeFormat;
use super::request::Args;
use super::session::RedisSession;
use protocol::Raw;
use store::{
    Command, CommandError, CommandOutcome, CommitOutcome, Condition, Expiry, Health, Key, Keyspace, ReadOp,
    StoreError, StoreWork, Value, View, WorkResult,
};

/// The longest line.
pub(super) const LINE_BYTES_MAX: usize = 24 << 20;

/// One request.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct JsonLine {
    pub(super) cmd: Option<String>,
    pub(super) key: Option<String>,
    /// Encoding of `key`: `utf8`, or `b64` for a binary key.
    pub(super) kenc: Option<String>,
    #[serde(default)]
    pub(super) value: String,
    /// Encoding of `value`, and of the value in the response: `utf8` or `b64`.
    pub(super) enc: Option<String>,
    #[serde(default)]
    pub(super) ttl: i64,
    #[serde(default)]
    pub(super) prefix: String,
    #[serde(default)]
    pub(super) cursor: String,
    pub(super) limit: Option<usize>,
    #[serde(default)]
    pub(super) ops: Vec<Self>,
    /// The id of a write, such as a UUID: it is executed once, however often it is sent within ten
    /// minutes.
    pub(super) id: Option<String>,
    /// For reads on a node of a cluster: which writes it must see. "local" are those that the node
    /// has.
    pub(super) reads: Option<String>,
    /// The read waits until the node has this revision.
    pub(super) revision: Option<u64>,
    // A client sees its own writes with `revision`.
    #[serde(rename = "session_id")]
    _session_id: Option<Json>,
    #[serde(rename = "extra")]
    _extra: Option<Json>,
}

/// How an outcome becomes a response.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum LineOutcomeFormat {
    /// `{"ok":true}`.
    Ok,
    /// With `extra.deleted` or `extra.updated`: the number of changed keys.
    Count(&'static str),
    /// The bytes that the read has written.
    Read,
    /// With `extra.revision`.
    Revision,
}

/// Processes one line, unless something has to happen before. `ready` tells that it has.
pub(super) fn line(
    bytes: &[u8],
    session: &mut RedisSession,
    batch: &mut ResponseBatch,
    ready: bool,
) -> Option<ReadRequirement> {
    let place = COMMANDS.len();
    if http::is_http_line(bytes) {
        let begin = 0..bytes.len().min(64);
        session.close_http(Args::new(bytes, std::slice::from_ref(&begin)));
        return None;
    }
    session.recheck_permission();
    let asked = protocol::parse_json::<JsonLine>(bytes).map_err(|error| match bytes.trim_ascii() {
        [] => "the line is empty: write a JSON object such as {\"cmd\":\"PING\"}".to_owned(),
        _ => format!("the line is not a request: {error}"),
    });
    let planned = asked.and_then(|line| {
        let cmd = line.cmd.clone().ok_or("cmd is missing")?;
        if cmd == "AUTH" {
            session.check(None, line.value.as_bytes())?;
            return Ok(Planned::Ready(json!({ "ok": true })));
        }
        if !session.authenticated {
            return Err("authentication required: {\"cmd\":\"AUTH\",\"value\":\"<password>\"}".to_owned());
        }
        let needs = line.needs(&cmd, session)?;
        let done = |needs: &ReadRequirement| match needs {
            ReadRequirement::Confirmation => ready || batch.confirmed,
            ReadRequirement::Revision { .. } => ready,
            ReadRequirement::Peers(_) => false,
        };
        match needs.filter(|needs| !done(needs)) {
            Some(needs) => Ok(Planned::Later(needs)),
            None => plan(&cmd, line, session),
        }
    });
    match planned {
        Ok(Planned::Read(read)) if batch.is_idle() => {
            let view = session.store().view();
            batch.answer(place, |to| write(&read(&view), &mut to.bytes));
        }
        Ok(Planned::Read(read)) => {
            let reader = ReadOp::new(move |view| {
                let mut bytes = Vec::new();
                write(&read(view), &mut bytes);
                bytes
            });
            batch.ask(
                place,
                StoreWork::One(Command::Read(reader)),
                OutcomeFormat::JsonLine(LineOutcomeFormat::Read),
            );
        }
        Ok(Planned::Work(work, format)) => batch.ask(place, work, OutcomeFormat::JsonLine(format)),
        Ok(Planned::Later(needs)) => return Some(needs),
        Ok(Planned::Ready(answer)) => batch.answer(place, |to| write(&answer, &mut to.bytes)),
        Err(text) => batch.answer(place, |to: &mut ResponseBuffer| error(&text, &mut to.bytes)),
    }
    None
}

enum Planned {
    Work(StoreWork, LineOutcomeFormat),
    Read(Box<ReadFn>),
    Ready(Json),
    Later(ReadRequirement),
}

type ReadFn = dyn FnOnce(&View) -> Json + Send;

fn plan(cmd: &str, line: JsonLine, session: &RedisSession) -> Result<Planned, String> {
    let (now, keyspace) = (session.store().now_ms(), session.keyspace());
    let one = |command, format| Ok(Planned::Work(StoreWork::One(command), format));
    let commit = |commit| Ok(Planned::Work(StoreWork::Commit(commit), LineOutcomeFormat::Revision));
    match cmd {
        "SET" | "DEL" | "EXPIRE" => {
            let (command, format) = change(cmd, &line, keyspace)?;
            match line.id {
                None => one(command, format),
                Some(_) => commit(line.once(vec![command], now)?),
            }
        }
        "MULTI" | "LOAD" => {
            let commands = line.ops.iter().enumerate().map(|(index, op)| {
                if op.id.is_some() {
                    return Err(format!("ops[{index}]: an id belongs to the whole request"));
                }
                let cmd = op.cmd.as_deref().unwrap_or("SET");
                change(cmd, op, keyspace)
                    .map(|(command, _)| command)
                    .map_err(|text| format!("ops[{index}]: {text}"))
            });
            let commands = commands.collect::<Result<_, _>>()?;
            commit(line.once(commands, now)?)
        }
        "GET" => {
            let (key, text) = (key(&line, keyspace)?, wants_text(&line)?);
            read(move |view| json_reads::get(view, &key, text))
        }
        "TTL" => {
            let key = key(&line, keyspace)?;
            read(move |view| json!({ "ok": true, "ttl": json_reads::ttl(view, &key) }))
        }
        "SCAN" | "KEYS" => read(move |view| json_reads::scan(view, keyspace, &line)),
        "DUMP" => read(move |view| json_reads::dump(view, keyspace, &line)),
        "STATS" => {
            let writable = session.store().health() == Health::Writable;
            read(move |view| json_reads::stats(view, keyspace, writable))
        }
        "PING" => read(|_| json!({ "ok": true, "extra": { "pong": true } })),
        "SNAPSHOT" => {
            session.port().save_in_background()?;
            Ok(Planned::Ready(json!({ "ok": true, "extra": { "started": true } })))
        }
        "ADDNODE" | "REMOVENODE" | "LISTNODES" | "NODEFORKEY" | "MIGRATE" | "CLUSTERSTATS" | "REBALANCE"
        | "ACTIVEMIGRATIONS" | "ALLMIGRATIONS" | "CANCELMIGRATION" => {
            Err(format!("{cmd} needs shards, and there are none: each node has all keys"))
        }
        other => Err(format!("unknown command: {other:?}")),
    }
}

fn read(run: impl FnOnce(&View) -> Json + Send + 'static) -> Result<Planned, String> {
    Ok(Planned::Read(Box::new(run)))
}

/// The key of a line, if the client may access it.
pub(super) fn key(line: &JsonLine, keyspace: Keyspace) -> Result<Key, String> {
    let text = line.key.as_deref().ok_or_else(|| "key is missing".to_owned())?;
    if text.is_empty() {
        return Err("key is empty".to_owned());
    }
    let key: Key = match line.kenc.as_deref() {
        None | Some("utf8") => text.as_bytes().into(),
        Some("b64") => STANDARD.decode(text).map_err(|error| format!("key is not base64: {error}"))?.into(),
        Some(other) => return Err(format!("unknown kenc {other:?}: write utf8 or b64")),
    };
    match keyspace.has(&key) {
        true => Ok(key),
        false => Err(
            "this key is the server's own: only an account with the permission atlas:access may access it"
                .to_owned(),
        ),
    }
}

/// The command of one change, and how its outcome is answered.
pub(super) fn change(
    cmd: &str,
    line: &JsonLine,
    keyspace: Keyspace,
) -> Result<(Command, LineOutcomeFormat), String> {
    let key = key(line, keyspace)?;
    let expiry = match u64::try_from(line.ttl) {
        Ok(seconds @ 1..) => Expiry::After(seconds.saturating_mul(1_000)),
        _ => Expiry::Never,
    };
    match cmd {
        "SET" if line.ttl < 0 => Err("ttl must not be negative".to_owned()),
        "SET" => {
            let value = match line.enc.as_deref() {
                None | Some("utf8") => Value::bytes(line.value.as_bytes()),
                Some("b64") => {
                    let decoded = STANDARD.decode(&line.value);
                    Value::bytes(decoded.map_err(|error| format!("value is not base64: {error}"))?)
                }
                Some("json") => {
                    protocol::parse_json::<&serde_json::value::RawValue>(&line.value)
                        .map_err(|error| format!("value is not JSON: {error}"))?;
                    Raw::json(&line.value).check_keys().map_err(|error| format!("value: {error}"))?;
                    if base::is_json_too_deep(&line.value) {
                        return Err(format!(
                            "value is nested more than {} levels deep",
                            base::JSON_DEPTH_MAX
                        ));
                    }
                    Value::json(line.value.as_bytes())
                }
                Some(other) => return Err(format!("unknown enc {other:?}: write utf8, b64 or json")),
            };
            Ok((Command::Set { key, value, condition: Condition::Always, expiry }, LineOutcomeFormat::Ok))
        }
        "DEL" => Ok((Command::delete(key), LineOutcomeFormat::Count("deleted"))),
        "EXPIRE" => Ok((Command::Expire { key, expiry }, LineOutcomeFormat::Count("updated"))),
        other => Err(format!("{other:?} cannot be part of a commit")),
    }
}

fn wants_text(line: &JsonLine) -> Result<bool, String> {
    match line.enc.as_deref() {
        None | Some("b64") => Ok(false),
        Some("utf8" | "json") => Ok(true),
        Some(other) => Err(format!("unknown enc {other:?}: write utf8 or b64")),
    }
}

/// Writes an answer.
pub(super) fn write(answer: &Json, to: &mut Vec<u8>) {
    // Writing to memory cannot fail.
    let _ = serde_json::to_writer(&mut *to, answer);
    to.push(b'\n');
}

/// Writes an error. `ok` comes first, so that a failure can be recognized by its first bytes.
pub(super) fn error(text: &str, to: &mut Vec<u8>) {
    to.extend_from_slice(b"{\"ok\":false,\"error\":");
    let _ = serde_json::to_writer(&mut *to, text);
    to.extend_from_slice(b"}\n");
}

impl LineOutcomeFormat {
    /// Writes the response for an outcome.
    pub(super) fn write(self, done: Result<WorkResult, StoreError>, to: &mut Vec<u8>) {
        let refused = |refusal: CommandError, to: &mut Vec<u8>| error(&refusal.to_string(), to);
        match (self, done) {
            (_, Err(problem) | Ok(WorkResult::Failed(problem))) => error(&problem.to_string(), to),
            (_, Ok(WorkResult::One(Err(refusal)))) => refused(refusal, to),
            (_, Ok(WorkResult::Commit(CommitOutcome::Refused { refusal, command }))) => {
                error(&format!("ops[{command}]: {refusal}"), to);
            }
            (Self::Read, Ok(WorkResult::One(Ok(CommandOutcome::Read(bytes))))) => {
                to.extend_from_slice(&bytes)
            }
            (Self::Count(name), Ok(WorkResult::One(Ok(CommandOutcome::Written { done, .. })))) => {
                let extra: Map<String, Json> =
                    [(name.to_owned(), u8::from(done).into())].into_iter().collect();
                write(&json!({ "ok": true, "extra": extra }), to);
            }
            (_, Ok(WorkResult::Commit(CommitOutcome::Conflict { .. }))) => {
                write(&json!({ "ok": true, "extra": { "repeated": true } }), to);
            }
            (_, Ok(WorkResult::Commit(CommitOutcome::Done { revision, .. }))) => {
                write(&json!({ "ok": true, "extra": { "revision": revision } }), to);
            }
            (_, Ok(_)) => to.extend_from_slice(b"{\"ok\":true}\n"),
        }
    }
}
