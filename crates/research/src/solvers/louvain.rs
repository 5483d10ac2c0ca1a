//! The Louvain method: vertices move to the community that gains most; then each community becomes
//! a vertex, and the same begins again.

use std::collections::BTreeMap;

use super::search::Search;
use crate::problems::Graph;

/// A graph with weights: what communities become.
struct Weighted {
    /// Neighbours with the weight of the edges to them, without the vertex itself.
    links: Vec<Vec<(usize, f64)>>,
    /// The sum of all weights of a vertex, also of edges inside of it.
    degrees: Vec<f64>,
}

/// The smallest gain that is worth a move: less is rounding.
const GAIN_MIN: f64 = 1e-12;

/// Repeats the method with other orders until the budget is used up.
pub(super) fn search(graph: &Graph, search: &mut Search<'_>) {
    while !search.is_over() {
        let mut weighted = Weighted::of(graph);
        let mut labels: Vec<usize> = (0..graph.len()).collect();
        loop {
            let (communities, moved) = weighted.improve(search);
            labels.iter_mut().for_each(|label| *label = communities[*label]);
            let found: Vec<u32> = labels.iter().map(|label| *label as u32).collect();
            search.offer(-graph.modularity(&found), &found);
            if !moved || search.is_over() {
                break;
            }
            weighted = weighted.merged(&communities);
        }
    }
}

impl Weighted {
    fn of(graph: &Graph) -> Self {
        let list = |one: u32| graph.neighbours(one).iter().map(|other| (*other as usize, 1.0)).collect();
        let vertices = 0..graph.len() as u32;
        Self {
            links: vertices.clone().map(list).collect(),
            degrees: vertices.map(|one| graph.degree(one) as f64).collect(),
        }
    }

    /// Moves vertices until none gains. Returns the community of each, numbered from 0, and whether
    /// any has moved.
    fn improve(&self, search: &mut Search<'_>) -> (Vec<usize>, bool) {
        let total: f64 = self.degrees.iter().sum::<f64>().max(1.0);
        let mut labels: Vec<usize> = (0..self.links.len()).collect();
        let mut sums = self.degrees.clone();
        let (mut any, mut moving) = (false, true);
        while moving && !search.is_over() {
            moving = false;
            for one in search.permutation(self.links.len()) {
                let one = one as usize;
                let (mine, degree) = (labels[one], self.degrees[one]);
                let mut links: BTreeMap<usize, f64> = BTreeMap::from([(mine, 0.0)]);
                self.links[one]
                    .iter()
                    .for_each(|(other, weight)| *links.entry(labels[*other]).or_default() += weight);
                sums[mine] -= degree;
                let gain = |label: usize, weight: f64| weight - degree * sums[label] / total;
                let stays = gain(mine, links[&mine]);
                let best = links.iter().map(|(label, weight)| (gain(*label, *weight), *label));
                let best =
                    best.max_by(|a, b| a.0.total_cmp(&b.0)).filter(|(gain, _)| *gain > stays + GAIN_MIN);
                let label = best.map_or(mine, |(_, label)| label);
                sums[label] += degree;
                if label != mine {
                    labels[one] = label;
                    (any, moving) = (true, true);
                }
                search.spend(1);
            }
        }
        (numbered(&labels), any)
    }

    /// Each community becomes a vertex.
    fn merged(&self, communities: &[usize]) -> Self {
        let count = communities.iter().max().map_or(0, |highest| highest + 1);
        let mut links = vec![BTreeMap::<usize, f64>::new(); count];
        let mut degrees = vec![0.0; count];
        for (one, mine) in communities.iter().enumerate() {
            degrees[*mine] += self.degrees[one];
            for (other, weight) in self.links[one].iter().filter(|(other, _)| communities[*other] != *mine) {
                *links[*mine].entry(communities[*other]).or_default() += weight;
            }
        }
        Self { links: links.into_iter().map(|list| list.into_iter().collect()).collect(), degrees }
    }
}

/// The same labels, numbered from 0 without gaps.
fn numbered(labels: &[usize]) -> Vec<usize> {
    let mut numbers = BTreeMap::new();
    labels
        .iter()
        .map(|label| {
            let next = numbers.len();
            *numbers.entry(*label).or_insert(next)
        })
        .collect()
}
