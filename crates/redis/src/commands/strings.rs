//! Commands on strings: GET, SET, APPEND, INCR and their variants.

use super::super::answer::ResponseBuffer;
use super::super::request::Args;
use super::expiry::parse_expiry;
use super::{PlannedWork, ReadContext, Render, integer, update};
use store::{Command, Condition, Expiry, ReadOp, Value};

pub(super) fn get(context: &ReadContext<'_>, args: Args<'_>, to: &mut ResponseBuffer) {
    to.bulk_or_nil(context.view.value(args.get(1)).map(Value::as_bytes));
}

/// Maximum bytes of all values of one MGET, and of the previous values of one transaction.
pub(super) const RESPONSE_BYTES_MAX: usize = 256 << 20;

pub(super) fn mget(context: &ReadContext<'_>, args: Args<'_>, to: &mut ResponseBuffer) {
    context.view.prefetch(args.from(1));
    let values: Vec<_> = args.from(1).map(|key| context.view.value(key).map(Value::as_bytes)).collect();
    let bytes: usize = values.iter().flatten().map(|value| value.len()).sum();
    if bytes > RESPONSE_BYTES_MAX {
        let text =
            format!("ERR the values have {bytes} bytes, more than {RESPONSE_BYTES_MAX}: ask for fewer keys");
        return to.error(&text);
    }
    to.array(values.len());
    values.into_iter().for_each(|value| to.bulk_or_nil(value));
}

pub(super) fn strlen(context: &ReadContext<'_>, args: Args<'_>, to: &mut ResponseBuffer) {
    to.integer(context.view.value(args.get(1)).map_or(0, Value::len) as i64);
}

/// SET key value [NX | XX] [GET] [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL].
pub(super) fn set(args: Args<'_>, now: u64) -> Result<PlannedWork, String> {
    let syntax = || "ERR syntax error".to_owned();
    let (mut condition, mut expiry, mut get) = (Condition::Always, Expiry::Never, false);
    let mut at = 3;
    while at < args.len() {
        let option = args.get(at).to_ascii_uppercase();
        at += 1;
        match option.as_slice() {
            b"NX" | b"XX" if condition != Condition::Always => return Err(syntax()),
            b"NX" => condition = Condition::IfAbsent,
            b"XX" => condition = Condition::IfPresent,
            b"GET" => get = true,
            b"KEEPTTL" if expiry == Expiry::Never => expiry = Expiry::Keep,
            unit @ (b"EX" | b"PX" | b"EXAT" | b"PXAT") if expiry == Expiry::Never && at < args.len() => {
                expiry = parse_expiry(unit, args.get(at), now, "set")?;
                at += 1;
            }
            _ => return Err(syntax()),
        }
    }
    let render = match (get, condition) {
        (true, _) => Render::Previous,
        (false, Condition::Always) => Render::Ok,
        (false, _) => Render::OkOrNil,
    };
    Ok(put(args.get(1), args.get(2), condition, expiry, render))
}

fn put(key: &[u8], value: &[u8], condition: Condition, expiry: Expiry, render: Render) -> PlannedWork {
    let (key, value) = (key.into(), Value::bytes(value));
    PlannedWork::one(Command::Set { key, value, condition, expiry }, render)
}

pub(super) fn setex(args: Args<'_>, now: u64) -> Result<PlannedWork, String> {
    let expiry = parse_expiry(b"EX", args.get(2), now, "setex")?;
    Ok(put(args.get(1), args.get(3), Condition::Always, expiry, Render::Ok))
}

pub(super) fn psetex(args: Args<'_>, now: u64) -> Result<PlannedWork, String> {
    let expiry = parse_expiry(b"PX", args.get(2), now, "psetex")?;
    Ok(put(args.get(1), args.get(3), Condition::Always, expiry, Render::Ok))
}

pub(super) fn setnx(args: Args<'_>, _: u64) -> Result<PlannedWork, String> {
    Ok(put(args.get(1), args.get(2), Condition::IfAbsent, Expiry::Never, Render::Count))
}

pub(super) fn getset(args: Args<'_>, _: u64) -> Result<PlannedWork, String> {
    Ok(put(args.get(1), args.get(2), Condition::Always, Expiry::Never, Render::Previous))
}

pub(super) fn getdel(args: Args<'_>, _: u64) -> Result<PlannedWork, String> {
    Ok(PlannedWork::one(Command::delete(args.get(1)), Render::Previous))
}

/// GETEX key [EX s | PX ms | EXAT s | PXAT ms | PERSIST].
pub(super) fn getex(args: Args<'_>, now: u64) -> Result<PlannedWork, String> {
    let key = args.get(1).into();
    let option = args.get(2).to_ascii_uppercase();
    let expiry = match (option.as_slice(), args.len()) {
        (_, 2) => {
            let owned = args.to_owned();
            let reader = ReadOp::new(move |view| {
                let mut to = ResponseBuffer::new(false);
                // Both protocol versions write a value alike; no bytes stand for nil.
                if let Some(value) = view.value(owned.as_args().get(1)) {
                    to.bulk(value.as_bytes());
                }
                to.bytes
            });
            return Ok(PlannedWork::one(Command::Read(reader), Render::Read));
        }
        (b"PERSIST", 3) => Expiry::Never,
        (unit @ (b"EX" | b"PX" | b"EXAT" | b"PXAT"), 4) => parse_expiry(unit, args.get(3), now, "getex")?,
        _ => return Err("ERR syntax error".to_owned()),
    };
    Ok(PlannedWork::one(Command::Expire { key, expiry }, Render::Previous))
}

pub(super) fn mset(args: Args<'_>, _: u64) -> Result<PlannedWork, String> {
    check_pairs(args, "mset")?;
    Ok(PlannedWork::all(set_pairs(args), Render::Ok))
}

/// Sets all keys, or none if one of them exists.
pub(super) fn msetnx(args: Args<'_>, _: u64) -> Result<PlannedWork, String> {
    check_pairs(args, "msetnx")?;
    let planned = update(args, |view, args, to| {
        let exists = args.from(1).step_by(2).any(|key| view.get(key).is_some());
        to.integer(i64::from(!exists));
        if exists { Vec::new() } else { set_pairs(args) }
    });
    Ok(PlannedWork { intent: Some(set_pairs(args)), ..planned })
}

fn check_pairs(args: Args<'_>, name: &str) -> Result<(), String> {
    let odd = args.len().is_multiple_of(2);
    if odd { Err(format!("ERR wrong number of arguments for '{name}' command")) } else { Ok(()) }
}

/// Sets each key to the value after it.
fn set_pairs(args: Args<'_>) -> Vec<Command> {
    let pairs = args.from(1).step_by(2).zip(args.from(2).step_by(2));
    pairs.map(|(key, value)| Command::set(key, Value::bytes(value))).collect()
}

pub(super) fn append(args: Args<'_>, _: u64) -> Result<PlannedWork, String> {
    let command = Command::Append { key: args.get(1).into(), tail: args.get(2).to_vec() };
    Ok(PlannedWork::one(command, Render::Number))
}

pub(super) fn incr(args: Args<'_>, _: u64) -> Result<PlannedWork, String> {
    Ok(add(args, 1))
}

pub(super) fn decr(args: Args<'_>, _: u64) -> Result<PlannedWork, String> {
    Ok(add(args, -1))
}

pub(super) fn incrby(args: Args<'_>, _: u64) -> Result<PlannedWork, String> {
    Ok(add(args, integer(args.get(2))?))
}

pub(super) fn decrby(args: Args<'_>, _: u64) -> Result<PlannedWork, String> {
    let by = integer(args.get(2))?.checked_neg();
    Ok(add(args, by.ok_or_else(|| "ERR decrement would overflow".to_owned())?))
}

fn add(args: Args<'_>, by: i64) -> PlannedWork {
    PlannedWork::one(Command::Increment { key: args.get(1).into(), by, json: false }, Render::Number)
}
