//! Finds the lowest common ancestors of two commits, the base of a three-way merge.

use std::collections::hash_map::Entry as Mark;
use std::collections::{BinaryHeap, HashMap};

use super::commit::Commit;
use super::error::UniverseError;
use trie::ContentId;

/// Marks of a commit: reachable from the first or second one, or an ancestor of a common ancestor.
const A: u8 = 1;
const B: u8 = 2;
const BEHIND: u8 = 4;

/// Returns the lowest common ancestors of two commits: none of them is an ancestor of another. The
/// result is empty if the histories are unrelated.
///
/// # Errors
/// If garbage collection has cut the history off where a lower common ancestor may have been, or a
/// commit cannot be read.
pub(super) fn lowest_common_ancestors(
    a: ContentId,
    b: ContentId,
    commit: impl Fn(ContentId) -> Result<Option<Commit>, UniverseError>,
) -> Result<Vec<(ContentId, Commit)>, UniverseError> {
    let mut seen = Seen::default();
    for (id, mark) in [(a, A), (b, B)] {
        *seen.marks.entry(id).or_default() |= mark;
        seen.generations.insert(id, commit(id)?.map_or(0, |commit| commit.generation));
    }
    let mut waiting: BinaryHeap<_> = seen.generations.iter().map(|(id, at)| (*at, *id)).collect();
    let mut found = Vec::new();
    // The number of queued commits that are not behind a common ancestor.
    let mut open = waiting.len();
    // Highest generation first: all descendants of a commit are visited before the commit itself.
    while open > 0
        && let Some((_, id)) = waiting.pop()
    {
        let mark = seen.marks.get(&id).copied().unwrap_or_default();
        let is_open = mark & BEHIND == 0;
        open -= usize::from(is_open);
        let Some(here) = commit(id)? else { continue };
        let is_common = mark & (A | B) == A | B;
        let handed = if is_common { mark | BEHIND } else { mark };
        for parent in &here.parents {
            match seen.marks.entry(*parent) {
                Mark::Vacant(new) => {
                    new.insert(handed);
                    let generation = commit(*parent)?.map(|commit| commit.generation);
                    if generation.is_none() {
                        seen.cuts.insert(*parent, here.generation);
                    }
                    seen.generations.insert(*parent, generation.unwrap_or(0));
                    waiting.push((generation.unwrap_or(0), *parent));
                    open += usize::from(handed & BEHIND == 0);
                }
                Mark::Occupied(mut known) => {
                    open -= usize::from(*known.get() & BEHIND == 0 && handed & BEHIND != 0);
                    *known.get_mut() |= handed;
                    seen.cuts.entry(*parent).and_modify(|child| *child = here.generation.min(*child));
                }
            }
        }
        if is_common && is_open {
            found.push((id, here));
        }
    }
    if seen.may_hide_an_ancestor(&found) {
        let text = "the history no longer reaches a common ancestor: merge with union or replace";
        return Err(UniverseError::Invalid { place: "strategy", text: text.to_owned() });
    }
    Ok(found)
}

/// What a search has come across.
#[derive(Default)]
struct Seen {
    marks: HashMap<ContentId, u8>,
    /// The generation of each commit, 0 if it was deleted.
    generations: HashMap<ContentId, u64>,
    /// Deleted commits, each with the lowest generation of its children: its own is lower.
    cuts: HashMap<ContentId, u64>,
}

impl Seen {
    /// Whether a common ancestor may lie behind a deleted commit: both sides reach that commit, or
    /// the other side has commits that are old enough to be its ancestors, or may have had some.
    /// Behind a common ancestor, it may hide that another one that was found is not among the
    /// lowest.
    fn may_hide_an_ancestor(&self, found: &[(ContentId, Commit)]) -> bool {
        self.cuts.iter().any(|(cut, child)| {
            let mark = self.marks.get(cut).copied().unwrap_or_default();
            let other = (A | B) & !mark;
            let older = |id: &ContentId| self.generations.get(id).is_some_and(|at| at + 1 < *child);
            match mark & BEHIND {
                0 => other == 0 || self.marks.iter().any(|(id, mark)| *mark == other && older(id)),
                _ => found.iter().any(|(id, _)| older(id)),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::super::commit::CommitNote;
    use super::*;
    use base::Random;

    type History = HashMap<ContentId, Commit>;

    fn below(random: &mut Random, limit: usize) -> usize {
        (random.next_u64() % limit as u64) as usize
    }

    /// A random history: each commit with up to two earlier ones as parents.
    fn history(random: &mut Random, commits: usize) -> (Vec<ContentId>, History) {
        let (mut ids, mut all): (Vec<ContentId>, History) = (Vec::new(), HashMap::new());
        for number in 0..commits {
            let parents = if number == 0 { 0 } else { 1 + below(random, 2) };
            let mut of: Vec<_> =
                (0..parents).map(|_| ids[number - 1 - below(random, number.min(4))]).collect();
            of.dedup();
            let of: Vec<_> = of.into_iter().map(|id| (id, all[&id].generation)).collect();
            let tree = ContentId::of(&number.to_be_bytes());
            all.insert(tree, Commit::new(tree, Default::default(), &of, CommitNote::default(), 0));
            ids.push(tree);
        }
        (ids, all)
    }

    fn ancestors(all: &History, of: ContentId) -> Vec<ContentId> {
        let (mut found, mut next) = (vec![of], 0);
        while let Some(id) = found.get(next).copied() {
            next += 1;
            let new: Vec<_> = all[&id].parents.iter().filter(|id| !found.contains(id)).copied().collect();
            found.extend(new);
        }
        found
    }

    #[test]
    fn a_shortened_history_never_gives_another_ancestor() {
        let seed = std::env::var("HELIOS_SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or(7);
        let (mut random, mut decided) = (Random::seeded(seed), 0);
        for round in 0..3_000 {
            let (ids, all) = history(&mut random, 14);
            let [a, b] = [13, 12].map(|at| ids[at]);
            let (of_a, of_b) = (ancestors(&all, a), ancestors(&all, b));
            let common: Vec<_> = of_a.into_iter().filter(|id| of_b.contains(id)).collect();
            let is_lowest = |id: &ContentId| {
                !common.iter().any(|other| other != id && ancestors(&all, *other).contains(id))
            };
            let mut expected: Vec<_> = common.iter().filter(|id| is_lowest(id)).copied().collect();
            expected.sort();
            let cuts = below(&mut random, 4);
            let cuts: Vec<_> = (0..cuts).map(|_| ids[below(&mut random, 12)]).collect();
            let read = |id: ContentId| Ok((!cuts.contains(&id)).then(|| all[&id].clone()));
            let found = lowest_common_ancestors(a, b, read);
            decided += usize::from(found.is_ok());
            match found {
                Ok(found) => {
                    let mut found: Vec<_> = found.into_iter().map(|(id, _)| id).collect();
                    found.sort();
                    assert_eq!(found, expected, "seed {seed}, round {round}");
                }
                Err(_) => assert!(!cuts.is_empty(), "seed {seed}, round {round}"),
            }
        }
        assert!(decided > 1_500, "most histories still tell it: {decided}");
    }
}
