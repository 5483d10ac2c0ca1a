//! Loads the histories of durable topics from the store on first use. A long history takes
//! milliseconds to read, so [`Hub::preload`] does it on the blocking thread pool: no connection
//! waits for the history of another session's topic, unless memory is short (`read_through`).

use std::ops::RangeInclusive;
use std::sync::Arc;

use super::Hub;
use super::durable_history::PublicationRecord;
use super::mirror::SyncPriority;
use super::position::Position;
use super::publication::Publication;
use super::subscribe::SubscribeError;
use super::topic::{Topic, TopicState};

/// A part of a stored history.
pub(super) struct LoadedHistory {
    /// The epoch of the history: a cleared store starts a new one.
    epoch: u32,
    /// The offset of the last publication.
    offset: u64,
    /// Publications, oldest first.
    pub(super) publications: Vec<Arc<Publication>>,
}

impl Hub {
    /// Loads the histories that are not in memory yet: durable ones on the blocking thread pool,
    /// and those of mirrors from their owner, for 5 seconds at most. Ignores invalid topic names:
    /// the operation that follows reports them.
    pub async fn preload(&self, names: &[String]) {
        // Without its owner, a topic has a position of this server, and later a gap.
        let _ = self.preload_since(names, None).await;
    }

    /// Like [`Hub::preload`], for a client with a position. It may come from a server that is ahead
    /// of a mirror here, which then catches up.
    ///
    /// # Errors
    /// [`SubscribeError::OwnerUnreachable`] if a mirror lacks a topic or the position. Durable
    /// histories are loaded all the same.
    pub async fn preload_since(
        &self,
        names: &[String],
        since: Option<Position>,
    ) -> Result<(), SubscribeError> {
        let mirrored = self.sync_mirrors(names, since).await;
        for name in names {
            if !self.needs_loading(name) {
                continue;
            }
            let (hub, name) = (self.clone(), name.clone());
            let loading = tokio::task::spawn_blocking(move || hub.load_detached(&name));
            if let Err(error) = loading.await {
                tracing::error!(%error, "the history of a topic could not be preloaded");
            }
        }
        mirrored
    }

    fn needs_loading(&self, name: &str) -> bool {
        let durable = self.namespace(name).is_some_and(|namespace| namespace.options().durable);
        durable && self.0.table.get(name).is_none_or(|topic| !topic.state.lock().loaded)
    }

    /// Reads without the topic's lock, then takes the lock to add what was published meanwhile.
    fn load_detached(&self, name: &str) {
        let Ok(topic) = self.topic(name) else { return };
        let loaded = self.read_stored(&topic, 1..=u64::MAX);
        let mut state = topic.state.lock();
        if !state.gone {
            self.install(&topic, &mut state, loaded);
            // The topic may end up unused.
            self.schedule_idle_check(&topic, &mut state);
        }
    }

    /// Loads the history of a topic unless it is in memory; that of a mirror only begins to load.
    /// The caller holds the topic's lock.
    pub(super) fn load(&self, topic: &Arc<Topic>, state: &mut TopicState) {
        if !state.loaded && topic.namespace.options().durable {
            self.install(topic, state, None);
        } else if let Some(mirror) = topic.namespace.mirror.get()
            && !state.loaded
            && topic.pattern.is_none()
        {
            drop(mirror.request(topic, SyncPriority::Low));
        }
    }

    pub(super) fn read_stored(
        &self,
        topic: &Arc<Topic>,
        offsets: RangeInclusive<u64>,
    ) -> Option<LoadedHistory> {
        let epoch = topic.namespace.epoch();
        let kept = self.0.deps.histories.as_ref()?.load(&topic.name, offsets);
        let publication = |(offset, line): (u64, Vec<u8>)| {
            Some(PublicationRecord::read(&line)?.into_publication(topic, offset))
        };
        let publications = kept.entries.into_iter().filter_map(publication).collect();
        Some(LoadedHistory { epoch, offset: kept.offset, publications })
    }

    /// Installs a history: the part that was read before, and the rest, which is read now.
    fn install(&self, topic: &Arc<Topic>, state: &mut TopicState, before: Option<LoadedHistory>) {
        if std::mem::replace(&mut state.loaded, true) {
            return;
        }
        let before = before.filter(|before| before.epoch == topic.namespace.epoch());
        let read_to = before.as_ref().map_or(0, |before| before.offset);
        let Some(rest) = self.read_stored(topic, read_to.saturating_add(1)..=u64::MAX) else { return };
        let mut publications = before.map_or_else(Vec::new, |before| before.publications);
        publications.extend(rest.publications);
        self.fill_history(topic, state, publications, rest.offset);
    }

    /// Fills an empty history that ends at `offset`, from its oldest publication on.
    pub(super) fn fill_history(
        &self,
        topic: &Arc<Topic>,
        state: &mut TopicState,
        publications: Vec<Arc<Publication>>,
        offset: u64,
    ) {
        state
            .history
            .skip_to(publications.first().map_or(offset, |first| first.position.offset.saturating_sub(1)));
        let room = self.history_room(topic, 0);
        for publication in publications {
            state.history.push(publication, topic.namespace.options(), room);
        }
        if state.history.offset() != offset {
            state.history.skip_to(offset);
        }
        self.history_changed(0, state.history.bytes());
        self.schedule_expiry(topic, state);
    }
}

#[cfg(test)]
#[path = "loading_tests.rs"]
mod tests;
