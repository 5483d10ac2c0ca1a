//! Tabu search: the best move that was not undone lately, even if it makes things worse.

use super::permutation::PermutationProblem;
use super::search::Search;

/// Searches from random solutions until the budget is used up.
pub(super) fn search(problem: &impl PermutationProblem, search: &mut Search<'_>) {
    let mut order = search.permutation(problem.len());
    walk(problem, search, &mut order, u64::MAX);
}

/// Makes this many moves from a solution, and leaves the best one that it has seen there. Returns
/// its cost.
pub(super) fn walk(
    problem: &impl PermutationProblem,
    search: &mut Search<'_>,
    order: &mut Vec<u32>,
    moves: u64,
) -> i64 {
    let len = problem.len();
    let mut costs = vec![0; len * len];
    problem.all_moves(order, &mut costs);
    let mut cost = problem.cost(order);
    let (mut best, mut kept) = (cost, order.clone());
    search.offer(cost as f64, order);
    // Until when a thing may not return to a place.
    let mut forbidden = vec![0_u64; len * len];
    let at = |place: usize, thing: u32| place * len + thing as usize;
    for now in 1..=moves {
        let mut chosen: Option<(i64, usize, usize)> = None;
        for i in 0..len {
            for j in i + 1..len {
                let change = costs[i * len + j];
                if chosen.is_some_and(|(least, ..)| change >= least) {
                    continue;
                }
                let is_tabu = forbidden[at(i, order[j])] > now && forbidden[at(j, order[i])] > now;
                if !is_tabu || cost + change < best {
                    chosen = Some((change, i, j));
                }
            }
        }
        // If everything is forbidden, time passes.
        if let Some((change, i, j)) = chosen {
            let stays = len as u64 * 9 / 10 + search.below(len / 5 + 2) as u64;
            forbidden[at(i, order[i])] = now + stays;
            forbidden[at(j, order[j])] = now + stays;
            problem.make_move(order, i, j);
            cost += change;
            problem.update_moves(order, &mut costs, (i, j));
            if cost < best {
                best = cost;
                kept.clone_from(order);
                search.offer(cost as f64, order);
            }
        }
        if !search.spend((len * (len - 1) / 2) as u64) {
            break;
        }
    }
    *order = kept;
    best
}
