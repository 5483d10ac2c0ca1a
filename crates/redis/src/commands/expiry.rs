//! Commands on expiry times: TTL, EXPIRE, PERSIST and their variants.

use super::super::answer::ResponseBuffer;
use super::super::request::Args;
use super::{PlannedWork, ReadContext, Render, integer, update};
use store::{Command, Expiry};

pub(super) fn ttl(context: &ReadContext<'_>, args: Args<'_>, to: &mut ResponseBuffer) {
    // As in Redis, rounded to the nearest second, so that a fresh TTL of 10 reads 10.
    to.integer(expiry(context, args, |ends, now| (ends.saturating_sub(now) + 500) / 1_000));
}

pub(super) fn pttl(context: &ReadContext<'_>, args: Args<'_>, to: &mut ResponseBuffer) {
    to.integer(expiry(context, args, u64::saturating_sub));
}

pub(super) fn expiretime(context: &ReadContext<'_>, args: Args<'_>, to: &mut ResponseBuffer) {
    to.integer(expiry(context, args, |ends, _| (ends + 500) / 1_000));
}

pub(super) fn pexpiretime(context: &ReadContext<'_>, args: Args<'_>, to: &mut ResponseBuffer) {
    to.integer(expiry(context, args, |ends, _| ends));
}

/// A figure of the expiry time and the current time; -1 if the key does not expire, -2 if there is
/// no key.
fn expiry(context: &ReadContext<'_>, args: Args<'_>, figure: impl Fn(u64, u64) -> u64) -> i64 {
    match context.view.get(args.get(1)).map(|entry| entry.expires_at) {
        None => -2,
        Some(0) => -1,
        Some(ends) => figure(ends, context.view.now_ms()) as i64,
    }
}

pub(super) fn expire(args: Args<'_>, now: u64) -> Result<PlannedWork, String> {
    end(args, now, 1_000, false)
}

pub(super) fn pexpire(args: Args<'_>, now: u64) -> Result<PlannedWork, String> {
    end(args, now, 1, false)
}

pub(super) fn expireat(args: Args<'_>, now: u64) -> Result<PlannedWork, String> {
    end(args, now, 1_000, true)
}

pub(super) fn pexpireat(args: Args<'_>, now: u64) -> Result<PlannedWork, String> {
    end(args, now, 1, true)
}

/// EXPIRE key time [NX | XX | GT | LT].
fn end(args: Args<'_>, now: u64, factor: i64, absolute: bool) -> Result<PlannedWork, String> {
    let condition = ExpiryCondition::parse(args)?;
    let name = String::from_utf8_lossy(args.get(0)).to_lowercase();
    let ms = integer(args.get(2))?.checked_mul(factor);
    let expiry = ms.and_then(|ms| expiry_of(ms, absolute, now)).ok_or_else(|| invalid_time(&name))?;
    let expire = move |args: Args<'_>| Command::Expire { key: args.get(1).into(), expiry };
    if condition == ExpiryCondition::default() {
        return Ok(PlannedWork::one(expire(args), Render::Count));
    }
    let planned = update(args, move |view, args, to| {
        let current = view.get(args.get(1)).map(|entry| entry.expires_at);
        let new = expiry.time(view.now_ms());
        let holds = current.zip(new).is_some_and(|(current, new)| condition.holds(current, new));
        to.integer(i64::from(holds));
        if holds { vec![expire(args)] } else { Vec::new() }
    });
    Ok(PlannedWork { intent: Some(vec![expire(args)]), ..planned })
}

/// The condition of EXPIRE. A key without an expiry time counts as one that expires last.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct ExpiryCondition {
    /// NX: the key does not expire.
    never: bool,
    /// XX: the key expires.
    some: bool,
    /// GT: the new time is later.
    later: bool,
    /// LT: the new time is earlier.
    earlier: bool,
}

impl ExpiryCondition {
    fn parse(args: Args<'_>) -> Result<Self, String> {
        let mut it = Self::default();
        for option in args.from(3) {
            match option.to_ascii_uppercase().as_slice() {
                b"NX" => it.never = true,
                b"XX" => it.some = true,
                b"GT" => it.later = true,
                b"LT" => it.earlier = true,
                _ => return Err(format!("ERR Unsupported option {}", String::from_utf8_lossy(option))),
            }
        }
        if it.never && (it.some || it.later || it.earlier) {
            return Err("ERR NX and XX, GT or LT options at the same time are not compatible".to_owned());
        }
        if it.later && it.earlier {
            return Err("ERR GT and LT options at the same time are not compatible".to_owned());
        }
        Ok(it)
    }

    /// Whether it holds for the current expiry time of a key (0: never) and the new one.
    fn holds(self, current: u64, new: u64) -> bool {
        !(self.never && current != 0
            || self.some && current == 0
            || self.later && (current == 0 || new <= current)
            || self.earlier && current != 0 && new >= current)
    }
}

pub(super) fn persist(args: Args<'_>, _: u64) -> Result<PlannedWork, String> {
    Ok(PlannedWork::one(
        Command::Expire { key: args.get(1).into(), expiry: Expiry::Never },
        Render::Persisted,
    ))
}

/// The expiry of SET, SETEX or GETEX, whose time must be positive. `unit` is EX, PX, EXAT or PXAT.
pub(super) fn parse_expiry(unit: &[u8], number: &[u8], now: u64, name: &str) -> Result<Expiry, String> {
    let (absolute, seconds) = (unit.ends_with(b"AT"), unit.starts_with(b"EX"));
    let ms = integer(number)?.checked_mul(if seconds { 1_000 } else { 1 }).filter(|ms| *ms > 0);
    ms.and_then(|ms| expiry_of(ms, absolute, now)).ok_or_else(|| invalid_time(name))
}

/// A point in time or a time to live, in milliseconds. `None` if it is out of range.
fn expiry_of(ms: i64, absolute: bool, now: u64) -> Option<Expiry> {
    let at = if absolute { ms } else { i64::try_from(now).ok()?.checked_add(ms)? };
    Some(match u64::try_from(ms) {
        Ok(ms) if !absolute => Expiry::After(ms),
        // A time before the epoch has expired, like any other in the past.
        _ => Expiry::At(u64::try_from(at).unwrap_or(0)),
    })
}

fn invalid_time(name: &str) -> String {
    format!("ERR invalid expire time in '{name}' command")
}
