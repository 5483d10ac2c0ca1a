//! The application's KV keys in a universe: forked from the store, changed with the rules of the
//! store, and merged back in one commit of the store.

use super::super::commit::{Commit, CommitNote};
use super::super::draft::Draft;
use super::super::engine::UniverseEngine;
use super::super::error::UniverseError;
use super::super::kv_fork::{MayWrite, ReviewWrites};
use super::super::merge::{same, value_preview};
use super::super::path::{KV, display_path};
use super::super::strategy::{ConflictResolution, ConflictRules, MergeConflict, MergeSide, ResponseBudget};
use super::super::universe::{UniverseHead, UniverseId};
use super::create::{CreateRequest, StartingPoint};
use crate::StateSizes;
use store::{Check, Command, CommitOutcome, Condition, Expiry, Key, Store, StoreEntry, Value, View};
use trie::Tree;

impl UniverseEngine {
    /// Creates universes that start with the application's keys, which are in the object store
    /// already.
    pub(in super::super) fn fork_keys(
        &mut self,
        (tree, sizes): (Tree<StoreEntry>, StateSizes),
        request: &CreateRequest,
    ) -> Result<Vec<UniverseId>, UniverseError> {
        self.check_count(request)?;
        let commit = Commit::new(tree.id(), sizes, &[], CommitNote::automatic("fork of main"), self.now_ms);
        let committed = (commit.tree, tree.clone());
        let commit = (self.add_commit(commit, tree.clone(), tree.clone()), 0);
        let start = StartingPoint {
            keys_base: Some(committed.0),
            base: Some(tree.clone()),
            tree,
            sizes,
            commit,
            committed,
            metadata: serde_json::Map::new(),
            kind: "main".to_owned(),
        };
        Ok(self.insert_universes(&start, request))
    }

    /// Applies a KV commit to the keys in a universe, with the rules of the store.
    pub(in super::super) fn commit_keys(
        &mut self,
        id: UniverseId,
        commit: store::AtomicCommit,
        store: &Store,
    ) -> Result<CommitOutcome, UniverseError> {
        let universe = self.universe(id)?;
        let mut draft = self.draft(&universe)?;
        let more: usize = commit.commands.iter().map(Command::bytes).sum();
        let quota = Some(store.options().data_bytes_max.0).filter(|bytes| *bytes > 0).unwrap_or(usize::MAX);
        if draft.sizes.bytes() as usize + more > self.options.state_bytes_max.0.min(quota) {
            draft.remove_expired(self.now_ms);
        }
        let keys = draft.tree.subtree(KV);
        let view = View::of(keys.clone(), draft.sizes.key_bytes as usize, self.version - 1, self.now_ms);
        let (outcome, after) = store.dry_run(view, commit);
        let after = after.keys(KV);
        for difference in keys.differences(&after) {
            match difference.after {
                Some(entry) => draft.put(difference.key, entry.value.clone(), entry.expires_at)?,
                None => draft.remove(difference.key),
            }
        }
        if draft.changes > 0 {
            self.put_draft(&universe, draft)?;
        }
        Ok(outcome)
    }

    /// Runs an operation on a universe, which fails if it changes an application's key there that
    /// the caller may not write.
    pub(in super::super) fn guarded<T>(
        &mut self,
        id: UniverseId,
        may_write: &MayWrite,
        operation: impl FnOnce(&mut Self) -> Result<T, UniverseError>,
    ) -> Result<T, UniverseError> {
        let keys = |engine: &Self| -> Result<_, UniverseError> {
            Ok(engine.tree(&*engine.universe(id)?)?.subtree(KV))
        };
        let before = keys(self)?;
        let result = operation(self)?;
        match before.differences(&keys(self)?).find(|change| !may_write(change.key)) {
            Some(change) => Err(UniverseError::NotAllowed { path: display_path(change.key) }),
            None => Ok(result),
        }
    }

    /// Merges the changes of a universe to the application's keys back into the store (three-way
    /// merge). The commands are part of the commit that records the merge, with checks that no key
    /// was changed meanwhile. Returns the number of changes.
    pub(in super::super) fn merge_into_main(
        &mut self,
        id: UniverseId,
        rules: &ConflictRules,
        may: &MayWrite,
        review: &ReviewWrites,
        view: &View,
    ) -> Result<usize, UniverseError> {
        let universe = self.universe(id)?;
        let theirs = self.tree(&universe)?.subtree(KV);
        let Some(base) = universe.head.keys_base else {
            let text = format!("{id} was not forked from main");
            return Err(UniverseError::Invalid { place: "sources", text });
        };
        let (base, _) = self.archive.load(base, &theirs)?;
        let (mut conflicts, mut commands, mut budget) = (Vec::new(), Vec::new(), ResponseBudget::default());
        for change in base.differences(&theirs) {
            let alive =
                |entry: Option<&StoreEntry>| entry.filter(|entry| !entry.expired(self.now_ms)).cloned();
            let (before, after) = (alive(change.before), alive(change.after));
            if before.is_none() && after.is_none() {
                // The key has expired on both sides: that is no change.
                continue;
            }
            let here = view.get(change.key);
            let command = if same(here, before.as_ref()) {
                Some(becomes(change.key, after.as_ref()))
            } else if same(here, after.as_ref()) {
                None
            } else {
                let path = display_path(change.key);
                match rules.by_path.get(&path).cloned().or(rules.side.map(ConflictResolution::Take)) {
                    Some(ConflictResolution::Take(MergeSide::Ours)) => None,
                    Some(ConflictResolution::Take(MergeSide::Theirs)) => {
                        Some(becomes(change.key, after.as_ref()))
                    }
                    Some(ConflictResolution::Delete(_)) => Some(becomes(change.key, None)),
                    Some(ConflictResolution::Value(value)) => {
                        let value = Value::json(value.to_string().into_bytes());
                        Some(Command::set(change.key, value))
                    }
                    None => {
                        let sides = [before.as_ref(), here, after.as_ref()];
                        let bytes = sides.iter().flatten().map(|entry| entry.value.len()).sum();
                        let values_omitted = !budget.reserve(bytes);
                        let preview = |entry: &StoreEntry| (!values_omitted).then(|| value_preview(entry));
                        let [base, ours, theirs] = sides.map(|entry| entry.and_then(preview));
                        conflicts.push(MergeConflict { path, base, ours, theirs, values_omitted });
                        None
                    }
                }
            };
            if let Some(command) = command {
                if !may(change.key) {
                    return Err(UniverseError::NotAllowed { path: display_path(change.key) });
                }
                let condition = Condition::IfVersion(here.map_or(0, |entry| entry.version));
                self.checks.push(Check { key: change.key.into(), condition });
                commands.push(command);
            }
        }
        if !conflicts.is_empty() {
            return Err(UniverseError::Conflicts(conflicts));
        }
        if !review(&mut commands) {
            return Err(UniverseError::Busy);
        }
        let changes = commands.len();
        self.commands.append(&mut commands);
        let (universe, _) = self.commit(&universe, &[], CommitNote::automatic("merged into main"))?;
        let head = UniverseHead { keys_base: Some(theirs.id()), ..universe.head.clone() };
        let resident = universe.resident.lock().clone();
        self.put(head, resident, None);
        Ok(changes)
    }
}

impl Draft {
    /// Removes expired keys. Scans all keys, so it runs only when the size limit is near.
    fn remove_expired(&mut self, now_ms: u64) {
        let over = self.tree.prefix(KV).filter(|(_, entry)| entry.expired(now_ms));
        let over: Vec<Key> = over.map(|(key, _)| key.into()).collect();
        over.iter().for_each(|key| self.remove(key));
    }
}

fn becomes(key: &[u8], entry: Option<&StoreEntry>) -> Command {
    match entry {
        None => Command::delete(key),
        Some(entry) => Command::Set {
            key: key.into(),
            value: entry.value.clone(),
            condition: Condition::Always,
            expiry: if entry.expires_at == 0 { Expiry::Never } else { Expiry::At(entry.expires_at) },
        },
    }
}
