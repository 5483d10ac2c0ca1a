//! The registry of watches, with fan-out of commits and a replay buffer for watches that resume.

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::mem;
use std::sync::Arc;

use parking_lot::Mutex;

use super::change::CommitRecord;
use super::options::StoreOptions;
use super::position::StorePosition;
use super::state::StoreState;
use super::watch::{Watch, WatchError, WatchQueue};

/// All watches of a store, and the latest commits (the replay buffer).
#[derive(Debug)]
pub(super) struct WatchRegistry {
    inner: Mutex<Inner>,
}

#[derive(Debug)]
struct Inner {
    epoch: u64,
    /// The latest published version.
    state: StoreState,
    history: VecDeque<Arc<CommitRecord>>,
    history_bytes: usize,
    commits_max: usize,
    bytes_max: usize,
    queue_max: usize,
    /// The watches by prefix. Few prefix lengths are in use, so a key is looked up once for each.
    watches: HashMap<Box<[u8]>, Group, foldhash::fast::RandomState>,
    lengths: BTreeMap<usize, usize>,
    closed: bool,
}

/// The watches of one prefix, by address.
type Group = HashMap<usize, Arc<WatchQueue>, foldhash::fast::RandomState>;

fn address(waiting: &Arc<WatchQueue>) -> usize {
    Arc::as_ptr(waiting).addr()
}

impl WatchRegistry {
    pub(super) fn new(
        epoch: u64,
        state: StoreState,
        recent: VecDeque<CommitRecord>,
        options: &StoreOptions,
    ) -> Self {
        let inner = Inner {
            epoch,
            history: VecDeque::new(),
            history_bytes: 0,
            commits_max: options.history_commits_max,
            bytes_max: options.history_bytes_max.0,
            queue_max: options.watch_queue_max,
            watches: HashMap::default(),
            lengths: BTreeMap::new(),
            closed: false,
            state: StoreState::default(),
        };
        let watches = Self { inner: Mutex::new(inner) };
        let mut inner = watches.inner.lock();
        // A history that does not lead up to the state does not belong to it.
        if recent.back().is_some_and(|last| last.revision == state.revision) {
            // Recovery has limited its size.
            inner.history_bytes = recent.iter().map(CommitRecord::bytes).sum();
            inner.history = recent.into_iter().map(Arc::new).collect();
        }
        inner.state = state;
        drop(inner);
        watches
    }

    /// Delivers commits to all matching watches and adds them to the history. Returns the old state
    /// and the commits that left the history, which may take long to free.
    pub(super) fn publish(
        &self,
        state: StoreState,
        commits: Vec<CommitRecord>,
    ) -> (StoreState, Vec<Arc<CommitRecord>>) {
        let mut inner = self.inner.lock();
        let before = mem::replace(&mut inner.state, state);
        for commit in commits {
            let commit = Arc::new(commit);
            if !inner.watches.is_empty() {
                inner.notify(&commit);
            }
            inner.history_bytes += commit.bytes();
            inner.history.push_back(commit);
        }
        (before, inner.forget_oldest())
    }

    /// Replaces the state by one that no known commits lead to. All watches end, so that they start
    /// again from a snapshot.
    pub(super) fn restart(&self, epoch: u64, state: StoreState) {
        let mut inner = self.inner.lock();
        (inner.epoch, inner.state, inner.history_bytes) = (epoch, state, 0);
        inner.history.clear();
        inner.watches.values().flat_map(HashMap::values).for_each(|waiting| waiting.lag());
    }

    /// Begins a watch. Also returns the current version, which one without a position follows.
    pub(super) fn watch(
        self: &Arc<Self>,
        prefix: &[u8],
        from: Option<StorePosition>,
    ) -> Result<(Watch, StoreState), WatchError> {
        let mut inner = self.inner.lock();
        if inner.closed {
            return Err(WatchError::Closed);
        }
        let here = StorePosition { epoch: inner.epoch, revision: inner.state.revision };
        let missed = from.map(|from| inner.missed(from, prefix)).transpose()?;
        // Missed commits are queued beyond the limit; the history bounds their size.
        let missed_bytes: usize = missed.iter().flatten().map(|commit| commit.bytes()).sum();
        let commits_max = inner.queue_max + missed.as_ref().map_or(0, Vec::len);
        let limit = (commits_max, inner.bytes_max.saturating_add(missed_bytes));
        let shared = Arc::new(WatchQueue::new(prefix, limit));
        for commit in missed.into_iter().flatten() {
            shared.push(&commit, commit.bytes());
        }
        inner.watches.entry(prefix.into()).or_default().insert(address(&shared), Arc::clone(&shared));
        *inner.lengths.entry(prefix.len()).or_default() += 1;
        Ok((Watch::new(Arc::clone(self), shared, from.unwrap_or(here)), inner.state.clone()))
    }

    /// Returns the id of the history that revisions belong to.
    pub(super) fn epoch(&self) -> u64 {
        self.inner.lock().epoch
    }

    /// Returns the current position and its time, if the queue of a watch is empty.
    pub(super) fn caught_up(&self, waiting: &WatchQueue) -> Option<(StorePosition, u64)> {
        // Commits are delivered under this lock, so none is in transit.
        let inner = self.inner.lock();
        let position = StorePosition { epoch: inner.epoch, revision: inner.state.revision };
        waiting.is_idle().then_some((position, inner.state.at))
    }

    /// Returns the number of watches.
    pub(super) fn len(&self) -> usize {
        self.inner.lock().watches.values().map(HashMap::len).sum()
    }

    /// Removes a dropped watch.
    pub(super) fn forget(&self, gone: &Arc<WatchQueue>) {
        self.inner.lock().forget(gone);
    }

    /// Ends all watches, after they have taken their queued events.
    pub(super) fn close(&self) {
        let mut inner = self.inner.lock();
        inner.closed = true;
        inner.watches.values().flat_map(HashMap::values).for_each(|waiting| waiting.close());
    }
}

impl Inner {
    /// Removes the oldest commits above the limits of the history.
    fn forget_oldest(&mut self) -> Vec<Arc<CommitRecord>> {
        let mut forgotten = Vec::new();
        while self.history.len() > self.commits_max || self.history_bytes > self.bytes_max {
            let Some(gone) = self.history.pop_front() else { break };
            self.history_bytes -= gone.bytes();
            forgotten.push(gone);
        }
        forgotten
    }

    /// Returns the commits after a position that concern a prefix.
    fn missed(&self, from: StorePosition, prefix: &[u8]) -> Result<Vec<Arc<CommitRecord>>, WatchError> {
        let last = self.state.revision;
        let count = match last.checked_sub(from.revision) {
            _ if from.epoch != self.epoch => return Err(WatchError::TooOld(from)),
            None => return Err(WatchError::Ahead(from)),
            Some(count) => usize::try_from(count).unwrap_or(usize::MAX),
        };
        let known = self.history.len().checked_sub(count).ok_or(WatchError::TooOld(from))?;
        let concerns = |commit: &&Arc<CommitRecord>| commit.changes.iter().any(|it| it.concerns(prefix));
        Ok(self.history.range(known..).filter(concerns).cloned().collect())
    }

    fn notify(&self, commit: &Arc<CommitRecord>) {
        // Each group once: otherwise the writer would visit each watch for each change.
        let (mut notified, mut bytes) = (HashSet::with_hasher(foldhash::fast::FixedState::default()), None);
        let mut notify = |group: &Group| {
            if commit.changes.len() == 1 || notified.insert(std::ptr::from_ref(group)) {
                let bytes = *bytes.get_or_insert_with(|| commit.bytes());
                group.values().for_each(|watch| watch.push(commit, bytes));
            }
        };
        for change in &*commit.changes {
            let Some(key) = change.key() else {
                let concerned = self.watches.iter().filter(|(prefix, _)| change.concerns(prefix));
                concerned.for_each(|(_, group)| notify(group));
                continue;
            };
            let prefixes = self.lengths.keys().filter_map(|length| key.get(..*length));
            prefixes.filter_map(|prefix| self.watches.get(prefix)).for_each(&mut notify);
        }
    }

    fn forget(&mut self, gone: &Arc<WatchQueue>) {
        let Some(group) = self.watches.get_mut(&gone.prefix) else { return };
        group.remove(&address(gone));
        if group.is_empty() {
            self.watches.remove(&gone.prefix);
        }
        if let Some(count) = self.lengths.get_mut(&gone.prefix.len()) {
            *count -= 1;
            if *count == 0 {
                self.lengths.remove(&gone.prefix.len());
            }
        }
    }
}
