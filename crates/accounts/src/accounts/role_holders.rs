//! Finds users by their roles. There is no index, so it is a scan of all users, which each start
//! and each fail-over makes to look for an administrator.

use std::collections::hash_map::{Entry, HashMap};

use super::records::ROLES_OF;
use base::UserId;
use identity::AccountError;
use store::View;

/// The users whose roles pass a test, with their roles. Most users have the same few lists of
/// roles, so each list is tested once.
pub(super) fn users_by_roles(
    view: &View,
    test: impl Fn(&[String]) -> Result<bool, AccountError>,
) -> impl Iterator<Item = Result<(UserId, Vec<String>), AccountError>> {
    let mut tested = HashMap::<&[u8], bool>::new();
    view.prefix(ROLES_OF.as_bytes()).filter_map(move |(key, entry)| {
        let stored = entry.value.as_bytes();
        let roles = || serde_json::from_slice::<Vec<String>>(stored).unwrap_or_default();
        let passes = match tested.entry(stored) {
            Entry::Occupied(known) => *known.get(),
            Entry::Vacant(new) => match test(&roles()) {
                Ok(passes) => *new.insert(passes),
                Err(error) => return Some(Err(error)),
            },
        };
        let user = passes.then(|| String::from_utf8_lossy(&key[ROLES_OF.len()..]).parse().ok())??;
        Some(Ok((user, roles())))
    })
}
