//! The instances that come with the server. Their data follow from a seed, and their best solutions
//! are planted, so nobody has to trust a list.

use base::Random;

use super::{AccuracyTable, Graph, Instance, Problem, Qap, Tsp};
use crate::Domain;

/// How an instance is made.
type Make = fn(usize) -> (Problem, f64);

/// Name, domain, size and maker of each instance.
const INSTANCES: [(&str, Domain, usize, Make); 11] = [
    ("qap-grid-25", Domain::Optimization, 5, qap),
    ("qap-grid-64", Domain::Optimization, 8, qap),
    ("tsp-grid-100", Domain::Optimization, 10, tsp),
    ("tsp-grid-400", Domain::Optimization, 20, tsp),
    ("clique-200", Domain::Graph, 200, clique),
    ("coloring-150", Domain::Graph, 150, coloring),
    ("communities-300", Domain::Graph, 300, communities),
    ("partition-200", Domain::Graph, 200, partition),
    ("ranking-500", Domain::Graph, 500, ranking),
    ("architectures-15625", Domain::Nas, 6, table),
    ("training-10000", Domain::Ml, 4, table),
];

/// The names of all generated instances, with their domains.
pub fn names() -> impl Iterator<Item = (&'static str, Domain)> {
    INSTANCES.iter().map(|(name, domain, ..)| (*name, *domain))
}

/// Makes the instance with this name, if there is one.
pub fn generated(name: &str) -> Option<Instance> {
    let (name, domain, size, make) = INSTANCES.iter().find(|(known, ..)| *known == name)?;
    let (problem, best) = make(*size);
    Some(Instance { name: (*name).to_owned(), domain: *domain, best_known: Some(best), problem })
}

fn random(seed: usize) -> impl FnMut(usize) -> usize {
    let mut random = Random::seeded(seed as u64);
    move |below| (random.next_u64() % below as u64) as usize
}

fn shuffled(len: usize, below: &mut impl FnMut(usize) -> usize) -> Vec<u32> {
    let mut order: Vec<u32> = (0..len as u32).collect();
    (1..len).rev().for_each(|last| order.swap(last, below(last + 1)));
    order
}

/// Locations on a grid, and flows only between facilities that fit next to each other. No distance
/// is less than 1, so the sum of the flows is the least possible cost.
fn qap(side: usize) -> (Problem, f64) {
    let (len, mut below) = (side * side, random(side));
    let place = |at: usize| (at / side, at % side);
    let distance = |a: usize, b: usize| place(a).0.abs_diff(place(b).0) + place(a).1.abs_diff(place(b).1);
    let distances = (0..len * len).map(|at| distance(at / len, at % len) as i32).collect();
    let hidden = shuffled(len, &mut below);
    let mut flows = vec![0; len * len];
    let mut sum = 0;
    for a in 0..len {
        for b in 0..a {
            if distance(a, b) == 1 {
                let flow = 1 + below(9) as i32;
                let (from, to) = (hidden[a] as usize, hidden[b] as usize);
                (flows[from * len + to], flows[to * len + from]) = (flow, flow);
                sum += 2 * flow;
            }
        }
    }
    (Problem::Qap(Qap::new(len, flows, distances)), f64::from(sum))
}

/// Cities on a grid with an even side. No step is shorter than that between two neighbours, and a
/// tour of such steps exists.
fn tsp(side: usize) -> (Problem, f64) {
    const STEP: f64 = 100.0;
    let (len, mut below) = (side * side, random(side));
    let hidden = shuffled(len, &mut below);
    let place = |at: usize| (hidden[at] as usize / side, hidden[at] as usize % side);
    let distance = |a: usize, b: usize| {
        let (x, y) = (place(a).0.abs_diff(place(b).0) as f64, place(a).1.abs_diff(place(b).1) as f64);
        (x.hypot(y) * STEP).round() as i32
    };
    let distances = (0..len * len).map(|at| distance(at / len, at % len)).collect();
    (Problem::Tsp(Tsp::new(len, distances)), STEP * len as f64)
}

/// Pairs of different numbers below `len`.
fn pairs(len: usize) -> impl Iterator<Item = (u32, u32)> {
    (0..len as u32).flat_map(|a| (0..a).map(move |b| (a, b)))
}

/// Every second pair is an edge; a clique that is larger than chance would give is hidden in it.
fn clique(len: usize) -> (Problem, f64) {
    let (mut below, size) = (random(len), 18);
    let hidden = shuffled(len, &mut below);
    let edges: Vec<_> = pairs(len)
        .filter(|(a, b)| (hidden[*a as usize] < size && hidden[*b as usize] < size) | (below(2) == 0))
        .collect();
    (Problem::Clique(Graph::undirected(len, edges)), f64::from(size))
}

/// Edges only between groups, one of each of which forms a clique: so many colours are needed.
fn coloring(len: usize) -> (Problem, f64) {
    let (mut below, groups) = (random(len), 12);
    let hidden = shuffled(len, &mut below);
    let group = |one: u32| hidden[one as usize] % groups;
    let edges: Vec<_> = pairs(len)
        .filter(|(a, b)| {
            let is_clique = hidden[*a as usize] < groups && hidden[*b as usize] < groups;
            group(*a) != group(*b) && (is_clique | (below(10) < 6))
        })
        .collect();
    (Problem::Coloring(Graph::undirected(len, edges)), f64::from(groups))
}

/// Edges of groups that know each other well.
fn grouped(len: usize, groups: u32, inside: usize, across: usize) -> (Graph, Vec<u32>) {
    let mut below = random(len);
    let labels: Vec<u32> = shuffled(len, &mut below).into_iter().map(|one| one % groups).collect();
    let edges: Vec<_> = pairs(len)
        .filter(|(a, b)| {
            let likely = if labels[*a as usize] == labels[*b as usize] { inside } else { across };
            below(1_000) < likely
        })
        .collect();
    (Graph::undirected(len, edges), labels)
}

fn communities(len: usize) -> (Problem, f64) {
    let (graph, labels) = grouped(len, 6, 300, 30);
    let best = graph.modularity(&labels);
    (Problem::Communities(graph), best)
}

fn partition(len: usize) -> (Problem, f64) {
    let (graph, labels) = grouped(len, 2, 200, 40);
    let best = graph.cut(&labels) as f64;
    (Problem::Partition(graph), best)
}

/// Links that prefer pages with many links. The ten most important ones are asked for.
fn ranking(len: usize) -> (Problem, f64) {
    const COUNT: usize = 10;
    let mut below = random(len);
    let mut edges: Vec<(u32, u32)> = vec![(1, 0)];
    for page in 1..len as u32 {
        for _ in 0..3 {
            let (from, to) = edges[below(edges.len())];
            edges.push((page, [to, from, below(len) as u32][below(3)]));
        }
    }
    let graph = Graph::directed(len, edges);
    let mut ranks = graph.equal_ranks();
    (0..200).for_each(|_| ranks = graph.next_ranks(&ranks));
    ranks.sort_by(|a, b| b.total_cmp(a));
    (Problem::Ranking(graph, COUNT), ranks[..COUNT].iter().sum())
}

fn table(parameters: usize) -> (Problem, f64) {
    let choices = if parameters == 6 { vec![5; 6] } else { vec![10; 4] };
    let table = AccuracyTable::generated(parameters as u64, &choices);
    let best = table.best();
    (Problem::Table(table), best)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_name_makes_the_same_instance_again() {
        for (name, domain) in names() {
            let (one, again) = (generated(name).unwrap(), generated(name).unwrap());
            assert_eq!((one.hash(), one.domain, one.best_known), (again.hash(), domain, again.best_known));
            assert!(one.size() > 20 && one.best_known.unwrap() > 0.0, "{name}");
        }
        assert!(generated("nothing").is_none());
    }
}
