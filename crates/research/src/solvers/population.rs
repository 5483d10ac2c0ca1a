//! Genetic and memetic search: children of good solutions replace bad ones.

use super::permutation::{PermutationProblem, descend, pair};
use super::search::Search;
use super::tabu;

/// How children are improved before they compete.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Improvement {
    /// By a mutation only.
    None,
    /// By tabu search (QAP) or local search (TSP).
    Search,
}

const GENETIC_SIZE: usize = 60;
const MEMETIC_SIZE: usize = 12;

/// Parents compete in groups of this size.
const TOURNAMENT: usize = 3;

type Member = (i64, Vec<u32>);

/// Evolves a population until the budget is used up.
pub(super) fn evolve(problem: &impl PermutationProblem, search: &mut Search<'_>, improvement: Improvement) {
    let size = if improvement == Improvement::None { GENETIC_SIZE } else { MEMETIC_SIZE };
    let mut members: Vec<Member> = Vec::with_capacity(size);
    while members.len() < size && !search.is_over() {
        let order = search.permutation(problem.len());
        members.push(grown(problem, search, order, improvement));
    }
    while !search.is_over() {
        let (mother, father) = (select(&members, search), select(&members, search));
        let mut child = match problem.is_tour() {
            true => order_crossover(&members[mother].1, &members[father].1, search),
            false => place_crossover(&members[mother].1, &members[father].1, search),
        };
        let mutations = if members[mother].1 == members[father].1 { problem.len() / 4 + 1 } else { 1 };
        for _ in 0..mutations {
            let (i, j) = pair(search, problem.len());
            problem.make_move(&mut child, i, j);
        }
        let child = grown(problem, search, child, improvement);
        // A copy of a member would only make the population poorer.
        let worst = members.iter().enumerate().max_by_key(|(_, (cost, _))| *cost).map(|(at, _)| at);
        if let Some(worst) = worst.filter(|worst| members[*worst].0 > child.0)
            && !members.contains(&child)
        {
            members[worst] = child;
        }
    }
}

/// Improves an order as far as it should be, and counts it.
fn grown(
    problem: &impl PermutationProblem,
    search: &mut Search<'_>,
    mut order: Vec<u32>,
    improvement: Improvement,
) -> Member {
    let cost = match (improvement, problem.is_tour()) {
        (Improvement::None, _) => {
            let cost = problem.cost(&order);
            search.offer(cost as f64, &order);
            search.spend(1);
            cost
        }
        (Improvement::Search, true) => descend(problem, search, &mut order),
        (Improvement::Search, false) => {
            let moves = 20 * problem.len() as u64;
            tabu::walk(problem, search, &mut order, moves)
        }
    };
    (cost, order)
}

fn select(members: &[Member], search: &mut Search<'_>) -> usize {
    let drawn = (0..TOURNAMENT).map(|_| search.below(members.len()));
    drawn.min_by_key(|at| members[*at].0).unwrap_or(0)
}

/// A part of the tour of one parent, then the rest in the order of the other.
fn order_crossover(one: &[u32], other: &[u32], search: &mut Search<'_>) -> Vec<u32> {
    let (from, to) = pair(search, one.len());
    let mut taken = vec![false; one.len()];
    one[from..=to].iter().for_each(|city| taken[*city as usize] = true);
    let mut child = one[from..=to].to_vec();
    child.extend(other.iter().filter(|city| !taken[**city as usize]));
    child
}

/// Each place from one of the parents, as far as its thing is still free; what is left goes
/// anywhere.
fn place_crossover(one: &[u32], other: &[u32], search: &mut Search<'_>) -> Vec<u32> {
    const FREE: u32 = u32::MAX;
    let len = one.len();
    let mut taken = vec![false; len];
    let mut child = vec![FREE; len];
    let mut take = |child: &mut [u32], at: usize, thing: u32| {
        if child[at] == FREE && !taken[thing as usize] {
            (child[at], taken[thing as usize]) = (thing, true);
        }
    };
    // What both agree on stays.
    for at in (0..len).filter(|at| one[*at] == other[*at]) {
        take(&mut child, at, one[at]);
    }
    for at in search.permutation(len) {
        let at = at as usize;
        let first = search.below(2) == 0;
        take(&mut child, at, if first { one[at] } else { other[at] });
        take(&mut child, at, if first { other[at] } else { one[at] });
    }
    for thing in search.permutation(len) {
        if let Some(at) = child.iter().position(|it| *it == FREE) {
            take(&mut child, at, thing);
        }
    }
    child
}
