//! Keyspace notifications: changes of keys, as messages on channels.

use std::collections::VecDeque;
use std::fmt;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::channels::NAME_BYTES_MAX;
use super::port::PortState;
use store::{Change, Store, Watch, WatchError};

/// Which changes are published, and where: the letters of `notify-keyspace-events`.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(super) struct KeyspaceEvents {
    /// `K`: what happens to a key, on its channel.
    keyspace: bool,
    /// `E`: which keys something happens to, on the channel of the event.
    keyevent: bool,
    /// `g`: keys are deleted, or begin or cease to expire.
    generic: bool,
    /// `$`: values are set.
    string: bool,
    /// `x`: keys expire.
    expired: bool,
}

/// Classes of Redis that do not occur here: other types of values, missed and new keys.
const NEVER: &[u8] = b"lshztdemn";

impl KeyspaceEvents {
    /// Reads the letters; `None` if one is unknown.
    pub(super) fn parse(letters: &[u8]) -> Option<Self> {
        let mut events = Self::default();
        for letter in letters {
            match letter {
                b'K' => events.keyspace = true,
                b'E' => events.keyevent = true,
                b'g' => events.generic = true,
                b'$' => events.string = true,
                b'x' => events.expired = true,
                b'A' => (events.generic, events.string, events.expired) = (true, true, true),
                other if NEVER.contains(other) => {}
                _ => return None,
            }
        }
        Some(events)
    }

    fn is_off(self) -> bool {
        !(self.keyspace || self.keyevent) || !(self.generic || self.string || self.expired)
    }

    /// The event of a change, if it is wanted, and the key.
    fn event_of(self, change: &Change) -> Option<(&'static str, &[u8])> {
        let (wanted, event, key) = match change {
            Change::Put { key, .. } => (self.string, "set", key),
            Change::Delete { key, expired: true } => (self.expired, "expired", key),
            Change::Delete { key, .. } => (self.generic, "del", key),
            Change::Expire { key, expires_at: 0 } => (self.generic, "persist", key),
            Change::Expire { key, .. } => (self.generic, "expire", key),
            Change::Clear { .. } | Change::Emit { .. } => return None,
        };
        wanted.then_some((event, key))
    }
}

impl fmt::Display for KeyspaceEvents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let classes = [(self.generic, "g"), (self.string, "$"), (self.expired, "x")];
        let all = [(classes.iter().all(|(is_on, _)| *is_on), "A")];
        let classes = if all[0].0 { &all[..] } else { &classes };
        let channels = [(self.keyspace, "K"), (self.keyevent, "E")];
        classes
            .iter()
            .chain(&channels)
            .filter(|(is_on, _)| *is_on)
            .try_for_each(|(_, letter)| f.write_str(letter))
    }
}

/// The changes to publish. [`PortState::publish_changes`] does it.
#[derive(Default, Debug)]
pub(super) struct Notifications {
    schedule: Mutex<EventSchedule>,
    started: Notify,
}

/// The events over time. A watch lags behind the store, so it stays while they change.
#[derive(Default, Debug)]
struct EventSchedule {
    /// The events, each with the revision after which it applies. Empty while there is no watch.
    periods: VecDeque<(u64, KeyspaceEvents)>,
    /// What was set last.
    latest: KeyspaceEvents,
    /// A watch that the publishing task has not taken yet.
    new_watch: Option<Watch>,
}

impl Notifications {
    pub(super) fn events(&self) -> KeyspaceEvents {
        self.schedule.lock().latest
    }

    /// Publishes these events, beginning with the next change.
    pub(super) fn set(&self, events: KeyspaceEvents, store: &Store) {
        let (mut schedule, revision) = (self.schedule.lock(), store.view().revision());
        schedule.latest = events;
        if schedule.periods.is_empty() {
            if events.is_off() {
                return;
            }
            schedule.new_watch = store.watch(b"", None).ok();
            self.started.notify_one();
        }
        schedule.periods.pop_back_if(|(after, _)| *after == revision);
        schedule.periods.push_back((revision, events));
    }

    /// The events of the next commit of the watch. `None` if no more are wanted: the watch ends.
    fn events_of(&self, revision: u64) -> Option<KeyspaceEvents> {
        let periods = &mut self.schedule.lock().periods;
        while periods.get(1).is_some_and(|(after, _)| *after < revision) {
            periods.pop_front();
        }
        if periods.len() == 1 && periods[0].1.is_off() {
            periods.clear();
        }
        periods.front().map(|(_, events)| *events)
    }
}

impl PortState {
    /// Publishes changes whenever that is wanted, until the port closes.
    pub(super) async fn publish_changes(&self, closing: &CancellationToken) {
        let mut watch = None::<Watch>;
        loop {
            let change = async {
                match &mut watch {
                    Some(watch) => watch.next().await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                change = change => match change {
                    Ok(commit) => {
                        let Some(events) = self.notifications.events_of(commit.revision) else {
                            watch = None;
                            continue;
                        };
                        for change in &commit.changes {
                            self.publish_change(change, events);
                            // Other connections of this thread go on meanwhile.
                            tokio::task::consume_budget().await;
                        }
                    }
                    Err(WatchError::Closed) => return,
                    // One group commit can overflow the queue of a watch. What is not in the
                    // history any more is lost: Redis does not promise these messages either.
                    Err(_) => {
                        let resumed = self.store.watch(b"", watch.as_ref().map(Watch::position));
                        watch = resumed.or_else(|_| self.store.watch(b"", None)).ok();
                    }
                },
                () = self.notifications.started.notified() => {
                    watch = self.notifications.schedule.lock().new_watch.take();
                }
                () = closing.cancelled() => return,
            }
        }
    }

    fn publish_change(&self, change: &Change, events: KeyspaceEvents) {
        let Some((event, key)) = events.event_of(change).filter(|(_, key)| self.keyspace.has(key)) else {
            return;
        };
        let channel = [b"__keyspace@0__:", key].concat();
        // Comparing longer names with all patterns would take too long, so PUBLISH refuses them
        // too.
        if events.keyspace && channel.len() <= NAME_BYTES_MAX {
            self.channels.deliver(&channel, event.as_bytes());
        }
        if events.keyevent {
            self.channels.deliver(format!("__keyevent@0__:{event}").as_bytes(), key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn letters_are_read_and_written() {
        let written =
            |letters: &str| KeyspaceEvents::parse(letters.as_bytes()).map(|events| events.to_string());
        for (letters, expected) in [("KEA", "AKE"), ("Kg$", "g$K"), ("Elx", "xE"), ("", "")] {
            assert_eq!(written(letters).as_deref(), Some(expected));
        }
        assert_eq!(written("KEq"), None);
        assert!(
            KeyspaceEvents::parse(b"K").unwrap().is_off() && KeyspaceEvents::parse(b"A").unwrap().is_off()
        );
    }
}
