//! Problems whose solutions are orders of things, and the searches that need nothing else of them.

use super::cooling::Cooling;
use super::search::Search;
use super::{ants, population, tabu};
use crate::problems::{Qap, Tsp};

/// A problem whose solutions are permutations. A move changes the places from `i` to `j`: it swaps
/// both, or reverses everything between them.
pub(super) trait PermutationProblem {
    fn len(&self) -> usize;

    fn cost(&self, order: &[u32]) -> i64;

    /// How the cost changes by a move.
    fn move_cost(&self, order: &[u32], i: usize, j: usize) -> i64;

    fn make_move(&self, order: &mut [u32], i: usize, j: usize);

    /// Updates the costs of all moves, where that of `i < j` stands at `i * len + j`, after the
    /// move `(r, s)`.
    fn update_moves(&self, order: &[u32], costs: &mut [i64], _: (usize, usize)) {
        self.all_moves(order, costs);
    }

    /// Computes the costs of all moves.
    fn all_moves(&self, order: &[u32], costs: &mut [i64]) {
        for i in 0..self.len() {
            for j in i + 1..self.len() {
                costs[i * self.len() + j] = self.move_cost(order, i, j);
            }
        }
    }

    /// Constructs a good solution. Different numbers give different ones, if there are any.
    fn construct(&self, number: usize) -> Vec<u32>;

    /// What ants see of putting `item` after `before`, or at a place: higher is better.
    fn attraction(&self, before: Option<u32>, item: u32) -> f64;

    /// Whether trails lead from one item to the next, or from a place to its item.
    fn is_tour(&self) -> bool;
}

impl PermutationProblem for Qap {
    fn len(&self) -> usize {
        self.len()
    }

    fn cost(&self, order: &[u32]) -> i64 {
        self.cost(order)
    }

    fn move_cost(&self, order: &[u32], i: usize, j: usize) -> i64 {
        self.swap_cost(order, i, j)
    }

    fn make_move(&self, order: &mut [u32], i: usize, j: usize) {
        order.swap(i, j);
    }

    fn update_moves(&self, order: &[u32], costs: &mut [i64], (r, s): (usize, usize)) {
        let len = self.len();
        for i in 0..len {
            for j in i + 1..len {
                let at = i * len + j;
                costs[at] = match i == r || i == s || j == r || j == s {
                    true => self.swap_cost(order, i, j),
                    false => self.swap_cost_after(order, (i, j), (r, s), costs[at]),
                };
            }
        }
    }

    fn construct(&self, _: usize) -> Vec<u32> {
        self.greedy()
    }

    fn attraction(&self, _: Option<u32>, _: u32) -> f64 {
        1.0
    }

    fn is_tour(&self) -> bool {
        false
    }
}

impl PermutationProblem for Tsp {
    fn len(&self) -> usize {
        self.len()
    }

    fn cost(&self, order: &[u32]) -> i64 {
        self.cost(order)
    }

    fn move_cost(&self, order: &[u32], i: usize, j: usize) -> i64 {
        self.reversal_cost(order, i, j)
    }

    fn make_move(&self, order: &mut [u32], i: usize, j: usize) {
        order[i..=j].reverse();
    }

    fn construct(&self, number: usize) -> Vec<u32> {
        self.nearest_neighbours((number % self.len()) as u32)
    }

    fn attraction(&self, before: Option<u32>, item: u32) -> f64 {
        before.map_or(1.0, |before| (1.0 / (self.distance(before, item) as f64 + 1.0)).powi(3))
    }

    fn is_tour(&self) -> bool {
        true
    }
}

/// Runs the algorithm with this id, if it is one for orders.
pub(super) fn solve(id: &str, problem: &impl PermutationProblem, search: &mut Search<'_>) -> Option<()> {
    match id {
        "random_search" => random(problem, search),
        "greedy" => greedy(problem, search),
        "local_search" => restarts(problem, search),
        "simulated_annealing" => anneal(problem, search),
        "tabu_search" => tabu::search(problem, search),
        "genetic" => population::evolve(problem, search, population::Improvement::None),
        "ant_colony" => ants::search(problem, search),
        "memetic" => population::evolve(problem, search, population::Improvement::Search),
        _ => return None,
    }
    Some(())
}

fn random(problem: &impl PermutationProblem, search: &mut Search<'_>) {
    loop {
        let order = search.permutation(problem.len());
        search.offer(problem.cost(&order) as f64, &order);
        if !search.spend(1) {
            return;
        }
    }
}

fn greedy(problem: &impl PermutationProblem, search: &mut Search<'_>) {
    // More than one beginning per city gives nothing new.
    for number in 0..problem.len() {
        let order = problem.construct(number);
        search.offer(problem.cost(&order) as f64, &order);
        if !search.spend(1) {
            return;
        }
    }
}

fn restarts(problem: &impl PermutationProblem, search: &mut Search<'_>) {
    while !search.is_over() {
        let mut order = search.permutation(problem.len());
        descend(problem, search, &mut order);
    }
}

/// Makes moves that improve an order until none does. Returns its cost.
pub(super) fn descend(problem: &impl PermutationProblem, search: &mut Search<'_>, order: &mut [u32]) -> i64 {
    let len = problem.len();
    let mut cost = problem.cost(order);
    let mut quiet = 0;
    // From another place each time, or the first things would be moved most.
    let start = search.below(len);
    'improving: loop {
        for i in (0..len).map(|i| (i + start) % len) {
            for j in i + 1..len {
                let change = problem.move_cost(order, i, j);
                if change < 0 {
                    problem.make_move(order, i, j);
                    (cost, quiet) = (cost + change, 0);
                }
            }
            quiet += 1;
            if !search.spend((len - i) as u64) || quiet > len {
                break 'improving;
            }
        }
    }
    search.offer(cost as f64, order);
    cost
}

fn anneal(problem: &impl PermutationProblem, search: &mut Search<'_>) {
    let len = problem.len();
    let mut order = search.permutation(len);
    let mut cost = problem.cost(&order);
    search.offer(cost as f64, &order);
    let mut cooling = Cooling::new(|| {
        let (i, j) = pair(search, len);
        problem.move_cost(&order, i, j) as f64
    });
    while search.spend(1) {
        let (i, j) = pair(search, len);
        let change = problem.move_cost(&order, i, j);
        if cooling.accepts(change as f64, search) {
            problem.make_move(&mut order, i, j);
            cost += change;
            search.offer(cost as f64, &order);
        }
    }
    // What is left to gain at the end.
    descend(problem, search, &mut order);
}

/// Two different places, the lower one first.
pub(super) fn pair(search: &mut Search<'_>, len: usize) -> (usize, usize) {
    let (one, other) = (search.below(len), search.below(len - 1));
    let other = if other >= one { other + 1 } else { other };
    (one.min(other), one.max(other))
}
