//! The retention of deliveries: each one holds its body, and a user can request any number.

use super::delivery::{Delivery, deliveries_of};
use super::{Webhook, Webhooks};
use crate::error::ResearchError;
use crate::id::RecordId;
use crate::records;
use store::{Command, Value, View};

/// How many ended deliveries a webhook keeps, and their stored bytes.
const KEPT_MAX: usize = 1_000;
const KEPT_BYTES_MAX: usize = 8 << 20;

/// Deliveries beyond those that are read when one ends. More than one, so that they become fewer.
const EXAMINED_MAX: usize = 32;

/// Checks that a webhook has room for a delivery by hand: its short request copies a long body, and
/// only deliveries that have ended make room.
pub(super) fn check_room(view: &View, webhook: RecordId<Webhook>) -> Result<(), ResearchError> {
    let prefix = deliveries_of(webhook);
    let bytes = || view.prefix(prefix.as_bytes()).map(|(_, entry)| entry.value.len()).sum::<usize>();
    match view.count(prefix.as_bytes()) < 2 * KEPT_MAX && bytes() <= 2 * KEPT_BYTES_MAX {
        true => Ok(()),
        false => Err(ResearchError::Full(
            "the webhook has 1,000 deliveries or 8 MiB of them that wait or were cancelled".to_owned(),
        )),
    }
}

impl Webhooks {
    /// The commands that delete old deliveries, once a newer one has `ended`. Those that are still
    /// to be sent stay: the queue limits them.
    pub(super) fn displaced_by(&self, webhook: RecordId<Webhook>, ended: &Delivery) -> Vec<Command> {
        let (view, prefix) = (self.records.view(), deliveries_of(webhook));
        let key = |id: &RecordId<Delivery>| format!("{prefix}{}", id.digits()).into_bytes();
        let older = view.rank(&key(&ended.id)) - view.rank(prefix.as_bytes());
        let not_older = view.count(prefix.as_bytes()) - older;
        let ids = records::newest(&view, &prefix, not_older, KEPT_MAX + EXAMINED_MAX).ids;
        let (mut count, mut bytes) = (1, ended.body.len());
        let beyond = ids.iter().map(key).skip_while(|key| {
            (count, bytes) = (count + 1, bytes + view.value(key).map_or(0, Value::len));
            count <= KEPT_MAX && bytes <= KEPT_BYTES_MAX
        });
        let has_ended = |key: &Vec<u8>| {
            self.records.read(key, &view).ok().flatten().is_some_and(|it: Delivery| it.has_ended())
        };
        beyond.take(EXAMINED_MAX).filter(has_ended).map(Command::delete).collect()
    }
}
