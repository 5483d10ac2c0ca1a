//! Merges universes.

use std::collections::BTreeMap;

use super::super::commit::CommitNote;
use super::super::draft::Draft;
use super::super::engine::UniverseEngine;
use super::super::error::UniverseError;
use super::super::strategy::{ConflictResolution, ConflictRules, MergeSide, MergeStrategy, rules};
use super::super::universe::{Universe, UniverseHead, UniverseId};
use super::history::check_note;
use store::StoreEntry;
use trie::{ContentId, Tree};

/// The most common ancestors that are merged into one base: criss-cross merges leave several, and
/// each pair of them can have several again.
const MERGE_BASES_MAX: usize = 64;

/// The parameters of a merge.
#[derive(Clone, PartialEq, Debug)]
pub struct MergeRequest {
    /// The universe to merge into.
    pub target: UniverseId,
    /// The universes to merge, in this order.
    pub sources: Vec<UniverseId>,
    /// The merge strategy.
    pub strategy: MergeStrategy,
    /// The side that wins every conflict without a resolution of its own.
    pub on_conflict: Option<MergeSide>,
    /// Resolutions of single conflicts, by path.
    pub resolutions: BTreeMap<String, ConflictResolution>,
    /// The metadata of the merge commit.
    pub note: CommitNote,
}

/// The result of a merge.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MergeResult {
    /// The growth of the JSON state in bytes.
    pub size_change: i64,
    /// The number of values, files and keys written or removed.
    pub changes: u64,
    /// The merge commit.
    pub commit: ContentId,
    /// The content id of its state.
    pub snapshot: ContentId,
}

impl UniverseEngine {
    /// Merges the states of other universes into one and commits the result. Uncommitted changes on
    /// both sides are committed first: so a merge can be undone, and the next one starts from here.
    pub(in super::super) fn merge(&mut self, request: MergeRequest) -> Result<MergeResult, UniverseError> {
        let MergeRequest { target, sources, strategy, on_conflict, resolutions, note } = request;
        let rules = rules(strategy, on_conflict, resolutions)?;
        check_note(&note)?;
        self.check_sources(target, &sources)?;
        self.commit_if_dirty(target)?;
        let mut universe = self.universe(target)?;
        let before = universe.head.sizes.json_bytes;
        let (mut changes, mut parents) = (0, Vec::new());
        for source in sources {
            if let Some(&merged) = parents.last() {
                // The next merge begins with what this one has taken.
                universe = self.commit(&universe, &[merged], CommitNote::automatic("merge"))?.0;
            }
            let (theirs, base) = self.source_and_base(target, source, strategy)?;
            let head = self.universe(source)?.head.clone();
            let mut draft = self.draft(&universe)?;
            match strategy {
                MergeStrategy::Replace => draft.merge_two_way(&theirs, None)?,
                MergeStrategy::Union => draft.merge_two_way(&theirs, Some(&rules))?,
                MergeStrategy::ThreeWay | MergeStrategy::Theirs | MergeStrategy::Ours => {
                    draft.merge_three_way(&base, &theirs, &rules)?;
                }
            }
            changes += draft.changes;
            parents.push((head.commit, head.generation));
            universe = self.put_draft(&universe, draft)?;
        }
        let (universe, commit) = self.commit(&universe, &parents, note)?;
        let head = UniverseHead { snapshots: universe.head.snapshots + 1, ..universe.head.clone() };
        let size_change = head.sizes.json_bytes as i64 - before as i64;
        let (snapshot, resident) = (head.committed, universe.resident.lock().clone());
        self.effects.copied_bytes += head.memory_max();
        self.put(head, resident, None);
        Ok(MergeResult { size_change, changes, commit, snapshot })
    }

    fn check_sources(&self, target: UniverseId, sources: &[UniverseId]) -> Result<(), UniverseError> {
        let limit = self.options.create_max;
        let text = match sources.len() {
            0 => "must name at least one universe".to_owned(),
            count if count > limit => format!("must name at most {limit} universes (universes.create_max)"),
            _ if sources.contains(&target) => "a universe cannot be merged into itself".to_owned(),
            _ => return Ok(()),
        };
        Err(UniverseError::Invalid { place: "sources", text })
    }

    /// Returns the state of a source and the merge base: its lowest common ancestor with the
    /// target.
    fn source_and_base(
        &mut self,
        target: UniverseId,
        source: UniverseId,
        strategy: MergeStrategy,
    ) -> Result<(Tree<StoreEntry>, Tree<StoreEntry>), UniverseError> {
        self.commit_if_dirty(source)?;
        let (ours, theirs) = (self.universe(target)?, self.universe(source)?);
        let tree = self.tree(&theirs)?;
        if matches!(strategy, MergeStrategy::Replace | MergeStrategy::Union) {
            return Ok((tree, Tree::new()));
        }
        let (commits, mut left) = ([ours.head.commit, theirs.head.commit], MERGE_BASES_MAX);
        let base = self.merge_base(commits, &theirs, &tree, &mut left)?;
        Ok((tree, base))
    }

    /// Computes the merge base of two commits. Several lowest common ancestors, as after
    /// criss-cross merges, are merged first (recursive merge). Where they conflict, the base
    /// differs from both sides, so that the conflict is reported. `left` is how many may still be
    /// merged.
    fn merge_base(
        &self,
        [a, b]: [ContentId; 2],
        wanted_by: &Universe,
        near: &Tree<StoreEntry>,
        left: &mut usize,
    ) -> Result<Tree<StoreEntry>, UniverseError> {
        let mut nearest = self.lowest_common_ancestors(a, b)?.into_iter();
        let Some(first) = nearest.next() else { return Ok(Tree::new()) };
        let (mut tree, mut sizes) = (self.commit_tree(wanted_by, &first, near)?, first.1.sizes);
        for other in nearest {
            *left = left.checked_sub(1).ok_or_else(|| {
                let text = "the histories are too entangled: merge with union or replace";
                UniverseError::Invalid { place: "strategy", text: text.to_owned() }
            })?;
            let theirs = self.commit_tree(wanted_by, &other, &tree)?;
            let below = self.merge_base([first.0, other.0], wanted_by, &tree, left)?;
            let mut draft = Draft::new(tree, sizes, self.version, self.limits());
            draft.merge_three_way(
                &below,
                &theirs,
                &ConflictRules { mark_conflicts: true, ..ConflictRules::default() },
            )?;
            (tree, sizes) = (draft.tree, draft.sizes);
        }
        Ok(tree)
    }

    /// Commits the state of a universe if it has uncommitted changes.
    fn commit_if_dirty(&mut self, id: UniverseId) -> Result<(), UniverseError> {
        let universe = self.universe(id)?;
        if self.tree(&universe)?.id() != universe.head.committed {
            self.commit(&universe, &[], CommitNote::automatic("before a merge"))?;
        }
        Ok(())
    }
}
