//! The keys of records and of their indexes, and the pages and counts that their order gives.

use base64::Engine;
use store::{Command, Value, View};

use crate::actor::Actor;
use crate::error::ResearchError;
use crate::id::{Record, RecordId};

/// A page of an index, newest first.
pub(crate) struct IndexPage<T> {
    pub(crate) ids: Vec<RecordId<T>>,
    /// The records of the whole index.
    pub(crate) total: usize,
}

/// The key of a record.
pub(crate) fn key<T: Record>(id: RecordId<T>) -> String {
    format!("research:{}:{}", T::KIND, id.digits())
}

/// The prefix of all records of a kind.
pub(crate) fn all<T: Record>() -> String {
    format!("research:{}:", T::KIND)
}

/// The prefix of the entries of an index with this value. The value must not contain a colon of its
/// own; [`name`] sees to that.
pub(crate) fn index(name: &str, value: &str) -> String {
    format!("research:{name}:{value}:")
}

/// A text of a user as a part of keys: letters and digits alone.
pub(crate) fn name(text: &str) -> String {
    base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(text)
}

/// Reads a text that [`name`] has written.
pub(crate) fn unnamed(name: &[u8]) -> Option<String> {
    String::from_utf8(base64::engine::general_purpose::URL_SAFE_NO_PAD.decode(name).ok()?).ok()
}

/// Adds a record to an index.
pub(crate) fn indexed<T>(index: &str, id: RecordId<T>) -> Command {
    Command::set(format!("{index}{}", id.digits()).into_bytes(), Value::bytes(&b""[..]))
}

/// Removes a record from an index.
pub(crate) fn unindexed<T>(index: &str, id: RecordId<T>) -> Command {
    Command::delete(format!("{index}{}", id.digits()).into_bytes())
}

/// Returns the newest records below a prefix, without visiting the others: the store counts keys by
/// their order.
pub(crate) fn newest<T>(view: &View, prefix: &str, offset: usize, limit: usize) -> IndexPage<T> {
    let (first, total) = (view.rank(prefix.as_bytes()), view.count(prefix.as_bytes()));
    let end = total.saturating_sub(offset);
    let start = end.saturating_sub(limit);
    let page = view.from_rank(first + start).take(end - start);
    let mut ids: Vec<RecordId<T>> =
        page.filter_map(|(key, _)| RecordId::of_digits(key.get(prefix.len()..)?)).collect();
    ids.reverse();
    IndexPage { ids, total }
}

/// The index of the records that a user has created, to bound them.
pub(crate) fn created_by<T: Record>(owner: Option<&str>) -> String {
    index(&format!("{}-by", T::KIND), &name(owner.unwrap_or_default()))
}

/// Checks that a user may add to an index of their own, which has room for `max` of `what`.
/// Administrators have no limit.
pub(crate) fn check_share(
    view: &View,
    actor: &Actor,
    index: &str,
    (max, what): (usize, &str),
) -> Result<(), ResearchError> {
    match view.count(index.as_bytes()) >= max && !actor.is_admin {
        true => Err(ResearchError::Full(format!("you have {max} {what}, which is the limit for one user"))),
        false => Ok(()),
    }
}

/// The command that no longer counts a record.
pub(crate) fn uncounted<T: Record>(owner: Option<&str>, id: RecordId<T>) -> Command {
    unindexed(&created_by::<T>(owner), id)
}
