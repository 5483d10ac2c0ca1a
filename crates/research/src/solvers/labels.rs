//! Problems in which each vertex gets a label: a colour, a community or a half.

use std::collections::BTreeSet;

use super::cooling::Cooling;
use super::search::Search;
use crate::problems::Graph;

/// DSATUR: colours the vertex first whose neighbours have the most colours, with the lowest colour
/// that is free. Ties are drawn, so repetitions differ.
pub(super) fn greedy_coloring(graph: &Graph, search: &mut Search<'_>) {
    while !search.is_over() {
        let colors = dsatur(graph, search);
        search.offer(count(&colors) as f64, &colors);
    }
}

/// The number of colours, which are numbered from 0.
fn count(colors: &[u32]) -> u32 {
    colors.iter().max().map_or(0, |highest| highest + 1)
}

/// Vertices that can be looked at in the time of an evaluation.
const LOOKS: u64 = 64;

fn dsatur(graph: &Graph, search: &mut Search<'_>) -> Vec<u32> {
    const NONE: u32 = u32::MAX;
    let len = graph.len();
    let mut colors = vec![NONE; len];
    let mut seen: Vec<Vec<bool>> = vec![Vec::new(); len];
    let mut saturation = vec![0_usize; len];
    let mut left = search.permutation(len);
    while !left.is_empty() {
        let next = (0..left.len()).max_by_key(|at| {
            let one = left[*at];
            (saturation[one as usize], graph.degree(one))
        });
        let one = left.swap_remove(next.unwrap_or(0));
        let color = seen[one as usize].iter().position(|seen| !seen).unwrap_or(seen[one as usize].len());
        colors[one as usize] = color as u32;
        for other in graph.neighbours(one).iter().map(|other| *other as usize) {
            if seen[other].len() <= color {
                seen[other].resize(color + 1, false);
            }
            saturation[other] += usize::from(!seen[other][color]);
            seen[other][color] = true;
        }
        // One look at each of the vertices that are left.
        if !search.spend(1 + left.len() as u64 / LOOKS) {
            break;
        }
    }
    // Without time to choose, in the order that is left: each gets the first colour that its
    // neighbours do not have.
    for one in left {
        let taken: BTreeSet<u32> =
            graph.neighbours(one).iter().map(|other| colors[*other as usize]).collect();
        let free = (0..).find(|color| !taken.contains(color));
        colors[one as usize] = free.unwrap_or_default();
    }
    colors
}

/// Looks for a colouring with one colour less than the best, by removing conflicts between
/// neighbours.
pub(super) fn anneal_colors(graph: &Graph, search: &mut Search<'_>) {
    let mut colors = dsatur(graph, search);
    let mut used = count(&colors);
    search.offer(f64::from(used), &colors);
    while used > 1 && !search.is_over() {
        used -= 1;
        for color in colors.iter_mut().filter(|color| **color >= used) {
            *color = search.below(used as usize) as u32;
        }
        let same = |colors: &[u32], one: usize, color: u32| {
            graph.neighbours(one as u32).iter().filter(|other| colors[**other as usize] == color).count()
                as i64
        };
        let mut conflicts = (0..graph.len()).map(|one| same(&colors, one, colors[one])).sum::<i64>() / 2;
        let mut cooling = Cooling::new(|| 1.0);
        while conflicts > 0 {
            if !search.spend(1) {
                return;
            }
            let (one, color) = (search.below(graph.len()), search.below(used as usize) as u32);
            let change = same(&colors, one, color) - same(&colors, one, colors[one]);
            if color != colors[one] && cooling.accepts(change as f64, search) {
                colors[one] = color;
                conflicts += change;
            }
        }
        search.offer(f64::from(used), &colors);
    }
}

/// Moves single vertices to the community of a neighbour.
pub(super) fn anneal_communities(graph: &Graph, search: &mut Search<'_>) {
    let (len, total) = (graph.len(), graph.degree_sum().max(1) as f64);
    let mut labels: Vec<u32> = (0..len as u32).collect();
    let mut degrees: Vec<f64> = (0..len as u32).map(|one| graph.degree(one) as f64).collect();
    let mut cost = -graph.modularity(&labels);
    search.offer(cost, &labels);
    // A move changes the modularity by about the share of one edge.
    let mut cooling = Cooling::new(|| 2.0 / total);
    while search.spend(1) {
        let one = search.below(len);
        let neighbours = graph.neighbours(one as u32);
        if neighbours.is_empty() {
            continue;
        }
        let (from, to) = (labels[one], labels[neighbours[search.below(neighbours.len())] as usize]);
        let links = |label: u32| neighbours.iter().filter(|it| labels[**it as usize] == label).count() as f64;
        let degree = neighbours.len() as f64;
        let apart = degrees[to as usize] - (degrees[from as usize] - degree);
        let gain = 2.0 * (links(to) - links(from)) / total - 2.0 * degree * apart / (total * total);
        if from != to && cooling.accepts(-gain, search) {
            labels[one] = to;
            degrees[from as usize] -= degree;
            degrees[to as usize] += degree;
            cost -= gain;
            search.offer(cost, &labels);
        }
    }
}

/// Exchanges vertices between the halves.
pub(super) fn anneal_halves(graph: &Graph, search: &mut Search<'_>) {
    let order = search.permutation(graph.len());
    let mut halves = vec![0; graph.len()];
    order.iter().skip(graph.len() / 2).for_each(|one| halves[*one as usize] = 1);
    let (mut zeros, mut ones): (Vec<u32>, Vec<u32>) =
        (0..graph.len() as u32).partition(|one| halves[*one as usize] == 0);
    let mut cut = graph.cut(&halves) as i64;
    search.offer(cut as f64, &halves);
    let mut cooling = Cooling::new(|| 2.0);
    while search.spend(1) {
        let (a, b) = (search.below(zeros.len()), search.below(ones.len()));
        let change = exchange_cost(graph, &halves, zeros[a], ones[b]);
        if cooling.accepts(change as f64, search) {
            exchange(&mut halves, (&mut zeros[a], &mut ones[b]));
            cut += change;
            search.offer(cut as f64, &halves);
        }
    }
}

/// How the cut changes if two vertices of different halves change places.
pub(super) fn exchange_cost(graph: &Graph, halves: &[u32], a: u32, b: u32) -> i64 {
    // Edges that leave the half of a vertex, less those that stay in it.
    let outside = |one: u32| -> i64 {
        let mine = halves[one as usize];
        graph.neighbours(one).iter().map(|other| if halves[*other as usize] == mine { -1 } else { 1 }).sum()
    };
    2 * i64::from(graph.has_edge(a, b)) - outside(a) - outside(b)
}

pub(super) fn exchange(halves: &mut [u32], (a, b): (&mut u32, &mut u32)) {
    halves.swap(*a as usize, *b as usize);
    std::mem::swap(a, b);
}
