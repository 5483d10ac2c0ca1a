//! Dry runs: executes commands on a copy of the data. Nothing is written, nobody is notified.

use super::Store;
use super::command::{AtomicCommit, StoreWork};
use super::engine::CommandEngine;
use super::limits::StoreLimits;
use super::outcome::{CommandOutcome, CommitOutcome, WorkResult};
use super::state::View;
use super::value::{Key, StoreEntry};

impl Store {
    /// Executes a commit on a view, under the limits of the store, and returns the result and the
    /// new view. Each changed entry gets the revision after that of the view; setting an equal
    /// value keeps the version.
    pub fn dry_run(&self, view: View, commit: AtomicCommit) -> (CommitOutcome, View) {
        let (now_ms, revision) = (view.now_ms(), view.revision());
        let keys: Vec<Option<Key>> = commit.commands.iter().map(|command| command.key().cloned()).collect();
        let before = view.into_state();
        let mut engine = CommandEngine::new(before.clone(), StoreLimits::of(self.options()));
        let mut outcome = match engine.apply(StoreWork::Commit(commit), now_ms).0 {
            WorkResult::Commit(outcome) => outcome,
            // The engine answers a commit with `WorkResult::Commit`.
            WorkResult::One(_) | WorkResult::Failed(_) => {
                CommitOutcome::Done { revision, outcomes: Vec::new() }
            }
        };
        if let CommitOutcome::Done { outcomes, .. } = &mut outcome {
            for (key, outcome) in keys.iter().zip(outcomes) {
                let (Some(key), Ok(CommandOutcome::Written { done: true, version, .. })) = (key, outcome)
                else {
                    continue;
                };
                let now = engine.state.raw(key);
                let same = |was: &&StoreEntry| {
                    now.is_some_and(|now| now.value == was.value && now.expires_at == was.expires_at)
                };
                if let Some(was) = before.raw(key).filter(same).filter(|_| *version == revision + 1) {
                    *version = was.version;
                }
            }
        }
        (outcome, View::new(engine.state, now_ms))
    }
}
