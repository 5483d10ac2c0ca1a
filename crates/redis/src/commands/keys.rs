//! Commands on keys, whatever their values: EXISTS, SCAN, DEL, RENAME, COPY, FLUSHALL.

use std::sync::Arc;

use super::super::answer::ResponseBuffer;
use super::super::glob;
use super::super::port::PortState;
use super::super::request::{self, Args};
use super::super::scan;
use super::{PlannedWork, ReadContext, Render, integer, update};
use base::Random;
use store::{Command, Condition, Expiry, Keyspace, RESERVED, StoreEntry, Value, View};

/// Default and maximum number of keys that one SCAN visits.
const SCAN_COUNT: usize = 10;
const SCAN_COUNT_MAX: usize = 100_000;

pub(super) fn dbsize(context: &ReadContext<'_>, _: Args<'_>, to: &mut ResponseBuffer) {
    to.integer(context.keyspace.len(context.view) as i64);
}

pub(super) fn exists(context: &ReadContext<'_>, args: Args<'_>, to: &mut ResponseBuffer) {
    to.integer(args.from(1).filter(|key| context.view.get(key).is_some()).count() as i64);
}

pub(super) fn kind(context: &ReadContext<'_>, args: Args<'_>, to: &mut ResponseBuffer) {
    to.simple(if context.view.get(args.get(1)).is_some() { "string" } else { "none" });
}

pub(super) fn keys(context: &ReadContext<'_>, args: Args<'_>, to: &mut ResponseBuffer) {
    let pattern = args.get(1);
    let entries = context.keyspace.prefix(context.view, glob::literal_prefix(pattern));
    let fitting: Vec<&[u8]> = entries.map(|(key, _)| key).filter(|key| glob::fits(pattern, key)).collect();
    to.array(fitting.len());
    fitting.iter().for_each(|key| to.bulk(key));
}

pub(super) fn randomkey(context: &ReadContext<'_>, _: Args<'_>, to: &mut ResponseBuffer) {
    to.bulk_or_nil(random_key(context.view, context.keyspace).as_deref());
}

/// A random key of those that the client sees; if it has expired, the next one.
fn random_key(view: &View, keyspace: Keyspace) -> Option<Vec<u8>> {
    let hidden = RESERVED.iter().map(|family| family.as_bytes()).filter(|family| !keyspace.has(family));
    let hidden: Vec<_> = hidden.map(|family| (view.rank(family), view.count(family))).collect();
    let visible = view.count(b"") - hidden.iter().map(|(_, count)| count).sum::<usize>();
    let mut place = Random::from_system().next_u64().checked_rem(visible as u64)? as usize;
    // In the order of the keys.
    for (rank, count) in hidden {
        place += if place >= rank { count } else { 0 };
    }
    let (start, _) = view.from_rank(place).next()?;
    let from = |start| keyspace.page(view, b"", start, 1, 0).entries.pop().map(|(key, _)| key);
    from(start).or_else(|| from(b""))
}

/// OBJECT ENCODING | REFCOUNT key, with the names that Redis has for strings.
pub(super) fn object(context: &ReadContext<'_>, args: Args<'_>, to: &mut ResponseBuffer) {
    let value = context.view.value(args.get(2)).map(Value::as_bytes);
    match (args.get(1).to_ascii_uppercase().as_slice(), value) {
        (b"ENCODING" | b"REFCOUNT", None) => to.nil(),
        (b"ENCODING", Some(value)) if value.len() <= 20 && request::integer(value).is_some() => {
            to.bulk(b"int")
        }
        (b"ENCODING", Some(value)) => to.bulk(if value.len() <= 44 { b"embstr" } else { b"raw" }),
        (b"REFCOUNT", Some(_)) => to.integer(1),
        _ => {
            to.error("ERR only OBJECT ENCODING and OBJECT REFCOUNT are supported: access times are not kept")
        }
    }
}

/// MEMORY USAGE key [SAMPLES count]: the key, the value and their entry, without a share of the
/// tree.
pub(super) fn memory(context: &ReadContext<'_>, args: Args<'_>, to: &mut ResponseBuffer) {
    if !args.get(1).eq_ignore_ascii_case(b"usage") {
        return to.error("ERR only MEMORY USAGE is supported");
    }
    let key = args.get(2);
    match context.view.value(key) {
        Some(value) => to.integer((key.len() + value.len() + size_of::<StoreEntry>()) as i64),
        None => to.nil(),
    }
}

/// TIME: seconds and microseconds of the clock that expiry times follow.
pub(super) fn time(context: &ReadContext<'_>, _: Args<'_>, to: &mut ResponseBuffer) {
    let now = context.view.now_ms();
    to.array(2);
    to.bulk((now / 1_000).to_string().as_bytes());
    to.bulk((now % 1_000 * 1_000).to_string().as_bytes());
}

/// SCAN cursor [MATCH pattern] [COUNT count] [TYPE type].
pub(super) fn scan(context: &ReadContext<'_>, args: Args<'_>, to: &mut ResponseBuffer) {
    let options = match scan_options(args) {
        Ok(options) => options,
        Err(text) => return to.error(&text),
    };
    let ScanOptions { cursor, pattern, count, strings } = options;
    if !scan::is_cursor(cursor) {
        return to.error("ERR invalid cursor");
    }
    let page = scan::page(context, cursor, glob::literal_prefix(pattern), count);
    let fitting: Vec<&[u8]> =
        page.keys.into_iter().filter(|key| strings && glob::fits(pattern, key)).collect();
    to.array(2);
    to.bulk(page.next.to_string().as_bytes());
    to.array(fitting.len());
    fitting.iter().for_each(|key| to.bulk(key));
}

struct ScanOptions<'a> {
    cursor: u64,
    pattern: &'a [u8],
    count: usize,
    /// Whether the keys of strings are wanted; all values are strings.
    strings: bool,
}

fn scan_options(args: Args<'_>) -> Result<ScanOptions<'_>, String> {
    let cursor = std::str::from_utf8(args.get(1)).ok().and_then(|text| text.parse().ok());
    let cursor = cursor.ok_or("ERR invalid cursor")?;
    let mut options = ScanOptions { cursor, pattern: b"*", count: SCAN_COUNT, strings: true };
    for at in (2..args.len()).step_by(2) {
        if at + 1 == args.len() {
            return Err("ERR syntax error".to_owned());
        }
        let value = args.get(at + 1);
        match args.get(at).to_ascii_uppercase().as_slice() {
            b"MATCH" => options.pattern = value,
            b"TYPE" => options.strings = value.eq_ignore_ascii_case(b"string"),
            b"COUNT" => match integer(value)? {
                count @ 1.. => {
                    options.count = usize::try_from(count).unwrap_or(usize::MAX).min(SCAN_COUNT_MAX)
                }
                _ => return Err("ERR syntax error".to_owned()),
            },
            _ => return Err("ERR syntax error".to_owned()),
        }
    }
    Ok(options)
}

pub(super) fn del(args: Args<'_>, _: u64) -> Result<PlannedWork, String> {
    if args.len() == 2 {
        return Ok(PlannedWork::one(Command::delete(args.get(1)), Render::Count));
    }
    Ok(PlannedWork::all(args.from(1).map(Command::delete).collect(), Render::Count))
}

/// RENAME key newkey: moves the value with its expiry time.
pub(super) fn rename(args: Args<'_>, _: u64) -> Result<PlannedWork, String> {
    Ok(update(args, |view, args, to| {
        let Some(entry) = view.get(args.get(1)) else {
            to.error(NO_KEY);
            return Vec::new();
        };
        to.ok();
        moved(args, entry)
    }))
}

/// RENAMENX key newkey: only if the new key does not exist.
pub(super) fn renamenx(args: Args<'_>, _: u64) -> Result<PlannedWork, String> {
    Ok(update(args, |view, args, to| {
        let Some(entry) = view.get(args.get(1)) else {
            to.error(NO_KEY);
            return Vec::new();
        };
        let free = view.get(args.get(2)).is_none();
        to.integer(i64::from(free));
        if free { moved(args, entry) } else { Vec::new() }
    }))
}

const NO_KEY: &str = "ERR no such key";

fn moved(args: Args<'_>, entry: &StoreEntry) -> Vec<Command> {
    let (from, to) = (args.get(1), args.get(2));
    if from == to {
        return Vec::new();
    }
    // Deleted first: at its size limit the store has room for it then.
    vec![Command::delete(from), placed(to, entry)]
}

/// Sets a key to the value and the expiry time of another one.
fn placed(key: &[u8], entry: &StoreEntry) -> Command {
    let expiry = if entry.expires_at == 0 { Expiry::Never } else { Expiry::At(entry.expires_at) };
    Command::Set { key: key.into(), value: entry.value.clone(), condition: Condition::Always, expiry }
}

/// COPY source destination [DB 0] [REPLACE].
pub(super) fn copy(args: Args<'_>, _: u64) -> Result<PlannedWork, String> {
    let (mut replace, mut at) = (false, 3);
    while at < args.len() {
        match args.get(at).to_ascii_uppercase().as_slice() {
            b"REPLACE" => replace = true,
            b"DB" if at + 1 < args.len() => {
                at += 1;
                if integer(args.get(at))? != 0 {
                    return Err("ERR DB index is out of range".to_owned());
                }
            }
            _ => return Err("ERR syntax error".to_owned()),
        }
        at += 1;
    }
    if args.get(1) == args.get(2) {
        return Err("ERR source and destination objects are the same".to_owned());
    }
    Ok(update(args, move |view, args, to| {
        let entry = view.get(args.get(1)).filter(|_| replace || view.get(args.get(2)).is_none());
        to.integer(i64::from(entry.is_some()));
        entry.map(|entry| placed(args.get(2), entry)).into_iter().collect()
    }))
}

/// FLUSHALL [SYNC | ASYNC]. The returned function plans the deletion for a port.
pub(in super::super) fn flush(
    args: Args<'_>,
) -> Result<impl FnOnce(&PortState) -> PlannedWork + use<>, String> {
    let option = args.get(1).to_ascii_uppercase();
    if args.len() > 2 || !matches!(option.as_slice(), b"" | b"SYNC" | b"ASYNC") {
        return Err("ERR syntax error".to_owned());
    }
    Ok(|port: &PortState| {
        PlannedWork::one(Command::Clear { keep: Arc::clone(&port.protected_keys) }, Render::Ok)
    })
}
