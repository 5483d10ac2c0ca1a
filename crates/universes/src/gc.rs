//! Garbage collection (mark and sweep) of objects: states of deleted universes, and history beyond
//! the retention policy.

use std::collections::{HashMap, HashSet, VecDeque};

use schemars::JsonSchema;
use serde::Serialize;

use super::archive::{BY_TREE, CUT, CUTS_NAMED, is_cut};
use super::checkpoint::referenced_ids;
use super::commit::Commit;
use super::error::UniverseError;
use super::queue::OperationQueue;
use super::table::UniverseTable;
use super::writer::UniverseWriter;
use store::ObjectStore;
use trie::ContentId;

/// The retention policy for history. Tagged commits are always kept.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct RetentionPolicy {
    /// The number of latest commits to keep for each universe; `None` keeps all.
    pub commits: Option<usize>,
    /// Commits younger than this many milliseconds are kept, whatever their number.
    pub younger_than_ms: u64,
}

/// The result of a garbage collection.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "UniversesSwept")]
pub struct SweepResult {
    /// The number of deleted objects: tree nodes and commits.
    pub objects: u64,
    /// The bytes that they took on disk.
    pub bytes: u64,
    /// The number of remaining objects.
    pub kept: u64,
}

impl UniverseWriter {
    /// Marks everything reachable from heads, commits and tags, and deletes all other objects.
    /// Operations wait meanwhile; reads continue.
    pub(super) fn sweep(&mut self, retention: &RetentionPolicy) -> Result<SweepResult, UniverseError> {
        let unreadable = self.shared.archive.unreadable.lock().len();
        if unreadable > 0 {
            let text = format!(
                "{unreadable} records of universes were unreadable at startup (see the server log): delete these keys and restart"
            );
            return Err(UniverseError::Damaged(text));
        }
        let _alone = self.shared.store.block_backups().map_err(|error| match error.kind() {
            std::io::ErrorKind::WouldBlock => UniverseError::BackingUp,
            _ => UniverseError::Damaged(format!("the file LOCK-objects cannot be locked: {error}")),
        })?;
        self.checkpoint_now()?;
        let _write_lock = self.shared.archive.write_lock.lock();
        // The base of the next KV fork may be swept, so it is dropped.
        *self.shared.main.lock() = None;
        // Pinning needs the lock held above, so no pin is added meanwhile. Unpinning must not
        // block.
        let pinned = self.shared.archive.pinned.lock().clone();
        // Flush the log first: a log that loses its end in a crash must not refer to deleted
        // objects.
        self.shared.store.sync_blocking()?;
        let now_ms = self.shared.store.now_ms();
        let (objects, queue) = (&self.shared.archive.objects, &self.shared.queue);
        let mut marks =
            Marks { objects, queue, marked: HashSet::new(), by_tree: HashMap::new(), cut: HashSet::new() };
        for id in &pinned {
            marks.tree(*id)?;
        }
        marks.table(&self.engine.table, retention, now_ms)?;
        let Marks { marked, by_tree, mut cut, .. } = marks;
        cut.retain(|id| !marked.contains(id));
        // Record the cuts before the sweep: a crash in between leaves too many records, but no gap.
        let names = cut.iter().map(|id| ([CUT, id.as_bytes()].concat(), id.as_bytes().to_vec()));
        // A state whose last commit is deleted stays addressable by its id through another commit.
        let named = |(tree, commit): (ContentId, ContentId)| {
            ([BY_TREE, tree.as_bytes()].concat(), commit.as_bytes().to_vec())
        };
        let names = names.chain(by_tree.into_iter().map(named));
        objects.put([], names.chain([(CUTS_NAMED.to_vec(), Vec::new())]))?;
        let keep_name = |name: &[u8], id: &[u8]| {
            let id = id.try_into().ok().map(ContentId::from_bytes);
            if name == CUTS_NAMED {
                return true;
            }
            if name.starts_with(CUT) {
                return id.is_some_and(|id| cut.contains(&id));
            }
            let commit = id.is_some_and(|id| marked.contains(&id));
            let tree =
                name.strip_prefix(BY_TREE).and_then(|id| id.try_into().ok()).map(ContentId::from_bytes);
            commit && tree.is_none_or(|tree| marked.contains(&tree) || trie::Tree::<()>::is_empty_id(tree))
        };
        // On a cluster a sweep may be cut short, and any commit that is left can be tagged or
        // forked. So commits go before states, and before their parents.
        let generation = |object: &[u8]| Commit::read(object).map(|commit| commit.generation);
        let first = objects.sweep_in_order(|id| marked.contains(id), generation)?;
        let rest = objects.sweep(|id| marked.contains(id), keep_name)?;
        Ok(SweepResult {
            objects: first.objects + rest.objects,
            bytes: first.bytes + rest.bytes,
            kept: marked.len() as u64,
        })
    }
}

/// The marked objects, which the sweep keeps.
struct Marks<'a> {
    objects: &'a ObjectStore,
    /// Marking is given up when it closes: in a handover, all clients would wait for it.
    queue: &'a OperationQueue,
    marked: HashSet<ContentId>,
    /// One commit for each state.
    by_tree: HashMap<ContentId, ContentId>,
    /// Commits that later ones refer to, and that are not kept.
    cut: HashSet<ContentId>,
}

impl Marks<'_> {
    fn table(
        &mut self,
        table: &UniverseTable,
        retention: &RetentionPolicy,
        now_ms: u64,
    ) -> Result<(), UniverseError> {
        let is_young = |at_ms| now_ms.saturating_sub(at_ms) < retention.younger_than_ms;
        for universe in table.from(0) {
            self.tree(universe.head.root)?;
            universe.head.keys_base.map_or(Ok(()), |id| self.tree(id))?;
        }
        let heads = table.from(0).map(|universe| universe.head.commit);
        self.histories(heads, retention.commits.unwrap_or(usize::MAX), is_young)?;
        // Without a limit for universes, the history of tags is kept too.
        let commits = retention.commits.map_or(usize::MAX, |_| 1);
        self.histories(table.tags().map(|(_, commit)| commit), commits, |_| false)
    }

    /// Marks the latest and the young commits of histories, with their states.
    fn histories(
        &mut self,
        heads: impl Iterator<Item = ContentId>,
        commits: usize,
        is_young: impl Fn(u64) -> bool,
    ) -> Result<(), UniverseError> {
        // Breadth first from all heads at once: the shortest path to a commit determines its
        // position, and what forks share is read once.
        let mut waiting = VecDeque::from_iter(heads.map(|head| (head, 0)));
        let mut seen = HashSet::new();
        while let Some((id, place)) = waiting.pop_front() {
            // If everything is kept, the history before a marked commit is marked too.
            if !seen.insert(id) || (commits == usize::MAX && self.marked.contains(&id)) {
                continue;
            }
            let Some(commit) = self.objects.find(id)?.and_then(|record| Commit::read(&record)) else {
                // An earlier sweep has cut the history here. Any other missing commit is an error:
                // taking it for the end of the history would delete everything before it.
                if !is_cut(self.objects, id)? {
                    self.objects.get(id)?;
                }
                self.cut.insert(id);
                continue;
            };
            // The last commit is always kept, even with a limit of 0.
            if place >= commits.max(1) && !is_young(commit.at) {
                self.cut.insert(id);
                continue;
            }
            self.marked.insert(id);
            self.by_tree.entry(commit.tree).or_insert(id);
            self.tree(commit.tree)?;
            waiting.extend(commit.parents.into_iter().map(|parent| (parent, place + 1)));
        }
        Ok(())
    }

    fn tree(&mut self, root: ContentId) -> Result<(), UniverseError> {
        let mut waiting = vec![root];
        while let Some(id) = waiting.pop() {
            if self.queue.is_closed() {
                return Err(UniverseError::Closed);
            }
            if self.marked.contains(&id) {
                continue;
            }
            if let Some(object) = self.objects.find(id)? {
                self.marked.insert(id);
                waiting.extend(referenced_ids(&object));
            }
        }
        Ok(())
    }
}
