//! Ant colony optimization: trails that good solutions have left lead the next ants.

use super::permutation::{PermutationProblem, descend};
use super::search::Search;

/// Ants between two updates of the trails.
const ANTS: usize = 10;

/// The share of a trail that is gone after each update.
const EVAPORATION: f64 = 0.1;

/// Trails stay between these shares of the strongest one, so that no choice is ever ruled out.
const WEAKEST: f64 = 0.01;

/// Lets colonies search until the budget is used up.
pub(super) fn search(problem: &impl PermutationProblem, search: &mut Search<'_>) {
    let len = problem.len();
    // From a thing to the next one, or from a place to its thing.
    let mut trails = vec![1.0_f64; len * len];
    let mut best: Option<(i64, Vec<u32>)> = None;
    while !search.is_over() {
        let mut leader: Option<(i64, Vec<u32>)> = None;
        for _ in 0..ANTS {
            let mut order = build(problem, search, &trails);
            let cost = descend(problem, search, &mut order);
            if leader.as_ref().is_none_or(|(least, _)| cost < *least) {
                leader = Some((cost, order));
            }
            if search.is_over() {
                break;
            }
        }
        let Some(leader) = leader else { return };
        if best.as_ref().is_none_or(|(least, _)| leader.0 < *least) {
            best = Some(leader.clone());
        }
        trails.iter_mut().for_each(|trail| *trail = (*trail * (1.0 - EVAPORATION)).max(WEAKEST));
        // Now and then the best of all leads, mostly the best of this round.
        let leads = if search.below(4) == 0 { best.as_ref() } else { Some(&leader) };
        for (from, to) in leads.iter().flat_map(|(_, order)| steps(problem, order)) {
            let trail = &mut trails[from * len + to];
            *trail = (*trail + EVAPORATION).min(1.0);
        }
    }
}

/// Where an order leaves its trail.
fn steps(problem: &impl PermutationProblem, order: &[u32]) -> Vec<(usize, usize)> {
    match problem.is_tour() {
        true => {
            let next = order.iter().cycle().skip(1);
            order.iter().zip(next).map(|(from, to)| (*from as usize, *to as usize)).collect()
        }
        false => order.iter().enumerate().map(|(place, thing)| (place, *thing as usize)).collect(),
    }
}

fn build(problem: &impl PermutationProblem, search: &mut Search<'_>, trails: &[f64]) -> Vec<u32> {
    let len = problem.len();
    let mut left: Vec<u32> = (0..len as u32).collect();
    let mut order: Vec<u32> = Vec::with_capacity(len);
    let mut weights = Vec::with_capacity(len);
    for place in 0..len {
        let before = order.last().copied().filter(|_| problem.is_tour());
        weights.clear();
        let mut sum = 0.0;
        for item in &left {
            let from = before.map_or(place, |before| before as usize);
            sum += trails[from * len + *item as usize] * problem.attraction(before, *item);
            weights.push(sum);
        }
        let drawn = search.fraction() * sum;
        let chosen = weights.partition_point(|weight| *weight < drawn).min(left.len() - 1);
        order.push(left.swap_remove(chosen));
    }
    order
}
