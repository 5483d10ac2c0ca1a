//! The names of backups: `backup-TIME-RANDOM-HISTORY`.
//!
//! The time orders them. The random part keeps two processes from writing to the same backup. The
//! history of the store tells a server its own backups from those of another one, or from before
//! its data was lost or restored. Older versions and `helios backup create` name no history.
//! `-damaged` follows if a universe is incomplete in the backup.

use std::time::Duration;

use base::Random;
use jiff::Timestamp;

const PREFIX: &str = "backup-";
const TIME: &str = "%Y%m%dT%H%M%SZ";
pub(crate) const DAMAGED: &str = "-damaged";

/// When a backup of this name was made, in milliseconds since the Unix epoch; `None` if it is not
/// the name of one.
pub fn made_at(name: &str) -> Option<u64> {
    u64::try_from(time_of(name)?.as_millisecond()).ok()
}

/// The name of a backup that is made now. If one of the `others` has the same second, the name has
/// the next free one, so that it counts as newer.
pub(crate) fn new_name(now: Timestamp, history: Option<u64>, others: &[String]) -> String {
    let taken = Vec::from_iter(others.iter().filter_map(|name| Some(time_of(name)?.as_second())));
    let mut at = now;
    while taken.contains(&at.as_second()) {
        at += Duration::from_secs(1);
    }
    let history = history.map(|history| format!("-{}", tag(history))).unwrap_or_default();
    format!("{PREFIX}{}-{}{history}", at.strftime(TIME), tag(Random::from_system().next_u64()))
}

/// When a backup of this name was made. Other names do not come from [`new_name`].
pub(crate) fn time_of(name: &str) -> Option<Timestamp> {
    let mut parts = without_mark(name).strip_prefix(PREFIX)?.splitn(3, '-');
    let time = jiff::civil::DateTime::strptime(TIME, parts.next()?).ok()?;
    let is_tag = |part: &str| part.len() == 8 && part.bytes().all(|byte| byte.is_ascii_hexdigit());
    parts.all(is_tag).then_some(time.to_zoned(jiff::tz::TimeZone::UTC).ok()?.timestamp())
}

/// Whether the name of a backup has this history. `None` matches names without one.
pub(crate) fn has_history(name: &str, history: Option<u64>) -> bool {
    without_mark(name).split('-').nth(3) == history.map(tag).as_deref()
}

fn without_mark(name: &str) -> &str {
    name.strip_suffix(DAMAGED).unwrap_or(name)
}

fn tag(id: u64) -> String {
    format!("{:08x}", id as u32)
}
