//! Graphs, and the objectives of what is asked of them.

use std::collections::{BTreeMap, BTreeSet};

use super::InvalidSolution;

/// A graph without loops and repeated edges. An edge of an undirected one stands in both lists.
#[derive(Clone, Debug)]
pub(crate) struct Graph {
    neighbours: Vec<Vec<u32>>,
}

/// PageRank: the probability of following an edge, and when the ranks are exact enough.
pub(crate) const DAMPING: f64 = 0.85;
const EXACT: f64 = 1e-12;

/// After so many rounds only errors of rounding are left, which may never fall below [`EXACT`].
const ROUNDS_MAX: usize = 200;

fn invalid(text: impl Into<String>) -> InvalidSolution {
    InvalidSolution(text.into())
}

impl Graph {
    /// Creates an undirected graph.
    pub(crate) fn undirected(len: usize, edges: impl IntoIterator<Item = (u32, u32)>) -> Self {
        Self::directed(len, edges.into_iter().flat_map(|(from, to)| [(from, to), (to, from)]))
    }

    /// Creates a directed graph.
    pub(crate) fn directed(len: usize, edges: impl IntoIterator<Item = (u32, u32)>) -> Self {
        let mut neighbours = vec![Vec::new(); len];
        for (from, to) in edges.into_iter().filter(|(from, to)| from != to) {
            neighbours[from as usize].push(to);
        }
        for list in &mut neighbours {
            list.sort_unstable();
            list.dedup();
        }
        Self { neighbours }
    }

    pub(crate) fn len(&self) -> usize {
        self.neighbours.len()
    }

    pub(crate) fn neighbours(&self, of: u32) -> &[u32] {
        &self.neighbours[of as usize]
    }

    pub(crate) fn degree(&self, of: u32) -> usize {
        self.neighbours(of).len()
    }

    pub(crate) fn has_edge(&self, from: u32, to: u32) -> bool {
        self.neighbours(from).binary_search(&to).is_ok()
    }

    /// The number of edges in both directions.
    pub(crate) fn degree_sum(&self) -> usize {
        self.neighbours.iter().map(Vec::len).sum()
    }

    /// Checks that vertices exist, and that each is given once.
    fn vertices(&self, given: &[u32]) -> Result<(), InvalidSolution> {
        if let Some(unknown) = given.iter().find(|it| **it as usize >= self.len()) {
            return Err(invalid(format!("there is no vertex {unknown}")));
        }
        match given.iter().collect::<BTreeSet<_>>().len() == given.len() {
            true => Ok(()),
            false => Err(invalid("a vertex stands in it twice")),
        }
    }

    pub(super) fn check_clique(&self, set: &[u32]) -> Result<(), InvalidSolution> {
        self.vertices(set)?;
        for (place, one) in set.iter().enumerate() {
            if let Some(other) = set[..place].iter().find(|other| !self.has_edge(*one, **other)) {
                return Err(invalid(format!("{one} and {other} are not neighbours")));
            }
        }
        Ok(())
    }

    /// Checks that each vertex has a label.
    pub(super) fn labels<'a>(&self, labels: &'a [u32]) -> Result<&'a [u32], InvalidSolution> {
        match labels.len() == self.len() {
            true => Ok(labels),
            false => Err(invalid(format!("{} labels for {} vertices", labels.len(), self.len()))),
        }
    }

    pub(super) fn count_colors(&self, colors: &[u32]) -> Result<usize, InvalidSolution> {
        self.labels(colors)?;
        for (one, color) in (0..).zip(colors) {
            if let Some(other) = self.neighbours(one).iter().find(|other| colors[**other as usize] == *color)
            {
                return Err(invalid(format!("the neighbours {one} and {other} have the same colour")));
            }
        }
        Ok(colors.iter().collect::<BTreeSet<_>>().len())
    }

    /// The modularity of communities: the share of edges inside of them, less what chance would
    /// give.
    pub(crate) fn modularity(&self, labels: &[u32]) -> f64 {
        let total = self.degree_sum().max(1) as f64;
        let mut communities: BTreeMap<u32, (f64, f64)> = BTreeMap::new();
        for (one, label) in (0..).zip(labels) {
            let inside =
                self.neighbours(one).iter().filter(|other| labels[**other as usize] == *label).count();
            let sums = communities.entry(*label).or_default();
            *sums = (sums.0 + inside as f64, sums.1 + self.degree(one) as f64);
        }
        communities.values().map(|(inside, degrees)| inside / total - (degrees / total).powi(2)).sum()
    }

    /// The edges between the vertices with the label 0 and those with 1.
    pub(crate) fn cut(&self, halves: &[u32]) -> usize {
        let crossing = |one: u32| {
            let mine = halves[one as usize];
            self.neighbours(one).iter().filter(|other| halves[**other as usize] != mine).count()
        };
        (0..self.len() as u32).map(crossing).sum::<usize>() / 2
    }

    pub(super) fn cut_of_halves(&self, halves: &[u32]) -> Result<usize, InvalidSolution> {
        self.labels(halves)?;
        if let Some(other) = halves.iter().find(|half| **half > 1) {
            return Err(invalid(format!("{other} is neither half: use 0 and 1")));
        }
        let ones = halves.iter().filter(|half| **half == 1).count();
        match ones.abs_diff(self.len() - ones) {
            ..=1 => Ok(self.cut(halves)),
            _ => Err(invalid(format!("the halves have {ones} and {} vertices", self.len() - ones))),
        }
    }

    /// The importance of a set of vertices: the sum of their PageRanks.
    pub(super) fn rank_sum(&self, set: &[u32], count: usize) -> Result<f64, InvalidSolution> {
        self.vertices(set)?;
        if set.len() != count {
            return Err(invalid(format!("it has {} vertices instead of {count}", set.len())));
        }
        let mut ranks = self.equal_ranks();
        for _ in 0..ROUNDS_MAX {
            let next = self.next_ranks(&ranks);
            let change: f64 = next.iter().zip(&ranks).map(|(new, old)| (new - old).abs()).sum();
            ranks = next;
            if change <= EXACT {
                break;
            }
        }
        Ok(set.iter().map(|one| ranks[*one as usize]).sum())
    }

    /// The ranks with which PageRank begins.
    pub(crate) fn equal_ranks(&self) -> Vec<f64> {
        vec![1.0 / self.len().max(1) as f64; self.len()]
    }

    /// One round of PageRank: each vertex gives its rank to its neighbours. One without any gives
    /// it to all.
    pub(crate) fn next_ranks(&self, ranks: &[f64]) -> Vec<f64> {
        let lost: f64 =
            (0..self.len()).filter(|one| self.neighbours[*one].is_empty()).map(|one| ranks[one]).sum();
        let base = (1.0 - DAMPING + DAMPING * lost) / self.len().max(1) as f64;
        let mut next = vec![base; self.len()];
        for (list, rank) in self.neighbours.iter().zip(ranks) {
            let share = DAMPING * rank / list.len().max(1) as f64;
            list.iter().for_each(|to| next[*to as usize] += share);
        }
        next
    }

    pub(super) fn write(&self, to: &mut dyn FnMut(&[u8])) {
        for list in &self.neighbours {
            to(&list.len().to_le_bytes());
            list.iter().for_each(|number| to(&number.to_le_bytes()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Two triangles, joined by one edge.
    fn triangles() -> Graph {
        Graph::undirected(6, [(0, 1), (1, 2), (2, 0), (3, 4), (4, 5), (5, 3), (2, 3), (3, 2), (4, 4)])
    }

    #[test]
    fn objectives_follow_their_definitions() {
        let graph = triangles();
        assert_eq!(graph.degree_sum(), 14, "loops and repeated edges do not count");
        assert_eq!(graph.cut_of_halves(&[0, 0, 0, 1, 1, 1]), Ok(1));
        assert!((graph.modularity(&[0, 0, 0, 7, 7, 7]) - (12.0 / 14.0 - 0.5)).abs() < 1e-12);
        assert_eq!(graph.count_colors(&[0, 1, 2, 0, 1, 2]), Ok(3));
        assert_eq!(graph.check_clique(&[3, 4, 5]), Ok(()));
        let all: f64 = (0..6).map(|one| graph.rank_sum(&[one], 1).unwrap()).sum();
        assert!(
            (all - 1.0).abs() < 1e-9 && graph.rank_sum(&[2], 1).unwrap() > graph.rank_sum(&[0], 1).unwrap()
        );
    }

    #[test]
    fn what_is_no_solution_is_refused_with_the_reason() {
        let graph = triangles();
        let text = |error: InvalidSolution| error.to_string();
        assert!(text(graph.check_clique(&[0, 3]).unwrap_err()).contains("not neighbours"));
        assert!(text(graph.check_clique(&[9]).unwrap_err()).contains("no vertex 9"));
        assert!(text(graph.count_colors(&[0; 6]).unwrap_err()).contains("same colour"));
        assert!(text(graph.cut_of_halves(&[0, 0, 0, 0, 0, 1]).unwrap_err()).contains("5 vertices"));
        assert!(text(graph.rank_sum(&[1, 1], 2).unwrap_err()).contains("twice"));
    }

    #[test]
    fn the_ranks_of_a_large_star_are_found_although_they_never_settle() {
        let star = Graph::undirected(20_000, (1..20_000).map(|leaf| (0, leaf)));
        let hub = star.rank_sum(&[0], 1).unwrap();
        assert!((hub - DAMPING / (1.0 + DAMPING)).abs() < 1e-4, "{hub}");
    }
}
