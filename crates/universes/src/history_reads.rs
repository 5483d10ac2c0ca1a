//! Reads of the history of universes: logs, commits and tags. They block, and take no lock, so a
//! sweep may delete a commit during a read.

use super::Universes;
use super::commit::Commit;
use super::error::UniverseError;
use super::universe::UniverseId;
use store::StoreEntry;
use trie::{ContentId, Tree};

/// How often a read is repeated. In a damaged universe that is busy, each attempt fails and finds
/// that the head has moved.
const RETRIES_MAX: usize = 3;

impl Universes {
    /// Returns at most `limit` commits of a universe, the latest first. At a merge, the history of
    /// the target is followed (first parent).
    ///
    /// # Errors
    /// If the universe does not exist, the history cannot be read, or its last commit is missing.
    pub fn log(&self, id: UniverseId, limit: usize) -> Result<Vec<(ContentId, Commit)>, UniverseError> {
        let head = || self.get(id).ok().map(|universe| universe.head.commit);
        self.follow_reference(head, |head| self.history(head.ok_or(UniverseError::Unknown(id))?, limit))
    }

    /// As [`Universes::log`], from a snapshot, commit, alias or tag.
    ///
    /// # Errors
    /// If that does not exist, or the history cannot be read.
    pub fn log_from(&self, text: &str, limit: usize) -> Result<Vec<(ContentId, Commit)>, UniverseError> {
        self.read_commit(text, |id, _| self.history(id, limit))
    }

    /// Returns a commit and its ancestors by first parent, at most `limit` commits.
    ///
    /// # Errors
    /// If the commit does not exist, or the history cannot be read.
    pub fn history(&self, last: ContentId, limit: usize) -> Result<Vec<(ContentId, Commit)>, UniverseError> {
        let (mut found, mut next) = (Vec::new(), Some(last));
        while let Some(id) = next.filter(|_| found.len() < limit) {
            let commit = match self.shared().archive.commit_in_history(id) {
                Ok(Some(commit)) => commit,
                Ok(None) if found.is_empty() => return Err(UniverseError::UnknownCommit(id.to_string())),
                Ok(None) => break,
                Err(error) if found.is_empty() => return Err(error),
                Err(error) => {
                    tracing::error!(%error, "a commit is missing in the history of a universe");
                    break;
                }
            };
            next = commit.parents.first().copied();
            found.push((id, commit));
        }
        Ok(found)
    }

    /// Returns the first commit of the next page of a history; `None` at its end, also where a
    /// sweep has cut it off. A commit that is missing for another reason is returned, so that
    /// reading it fails.
    pub fn next_page_start(&self, page: &[(ContentId, Commit)]) -> Option<ContentId> {
        let next = *page.last()?.1.parents.first()?;
        (!matches!(self.shared().archive.commit_in_history(next), Ok(None))).then_some(next)
    }

    /// Resolves a snapshot, commit, alias or tag to its commit.
    ///
    /// # Errors
    /// If it does not exist, or the history cannot be read.
    pub fn resolve_commit(&self, text: &str) -> Result<(ContentId, Commit), UniverseError> {
        self.read_commit(text, |id, commit| Ok((id, commit)))
    }

    /// Returns all tags with their commits, sorted by name.
    pub fn tags(&self) -> Vec<(String, ContentId)> {
        let table = self.shared().published();
        table.tags().map(|(name, id)| (name.into_owned(), id)).collect()
    }

    /// Loads the state of a commit. Nodes that `near`, a similar state, has in memory are shared.
    pub(super) fn resolve_tree(
        &self,
        text: &str,
        near: &Tree<StoreEntry>,
    ) -> Result<Tree<StoreEntry>, UniverseError> {
        let archive = &self.shared().archive;
        self.read_commit(text, |id, commit| match archive.load(commit.tree, near) {
            Err(error) if error.is_missing() => {
                // A sweep may be deleting it: when the sweep is over, the commit is missing too.
                drop(archive.write_lock.lock());
                self.shared().catch_up();
                let is_there = archive.commit(id)?.is_some();
                Err(if is_there { error } else { UniverseError::UnknownCommit(text.to_owned()) })
            }
            loaded => Ok(loaded?.0),
        })
    }

    /// Returns the commit that a tag names.
    pub fn tagged(&self, name: &str) -> Option<ContentId> {
        self.shared().published().tagged(name)
    }

    /// Reads from the commit that a text names.
    fn read_commit<T>(
        &self,
        text: &str,
        read: impl Fn(ContentId, Commit) -> Result<T, UniverseError>,
    ) -> Result<T, UniverseError> {
        let archive = &self.shared().archive;
        let read = |tagged| {
            let found = match tagged {
                Some(id) => archive.commit(id)?.map(|commit| (id, commit)),
                None => archive.resolve_commit(text)?,
            };
            let (id, commit) = found.ok_or_else(|| UniverseError::UnknownCommit(text.to_owned()))?;
            read(id, commit)
        };
        self.follow_reference(|| self.tagged(text), read)
    }

    /// Reads what a head or a tag refers to. If that fails and the reference has moved, a sweep may
    /// have deleted its old target, so it reads again.
    pub(super) fn follow_reference<T>(
        &self,
        reference: impl Fn() -> Option<ContentId>,
        read: impl Fn(Option<ContentId>) -> Result<T, UniverseError>,
    ) -> Result<T, UniverseError> {
        for _ in 0..RETRIES_MAX {
            let target = reference();
            let has_moved = || {
                self.shared().catch_up();
                reference() != target
            };
            match read(target) {
                Err(_) if target.is_some() && has_moved() => {}
                result => return result,
            }
        }
        read(reference())
    }
}
