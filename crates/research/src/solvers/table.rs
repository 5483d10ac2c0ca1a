//! Searches in a table of configurations, where each look is one evaluation.

use std::collections::VecDeque;

use super::search::Search;
use crate::problems::AccuracyTable;

type Known = (f64, Vec<u32>);

/// Looks a configuration up. Returns whether the search may go on.
fn look(table: &AccuracyTable, search: &mut Search<'_>, chosen: &[u32]) -> (f64, bool) {
    let value = table.value(chosen);
    search.offer(-value, chosen);
    (value, search.spend(1))
}

fn draw(table: &AccuracyTable, search: &mut Search<'_>) -> Vec<u32> {
    let number = search.below(table.len()) as u32;
    table.chosen(number)
}

pub(super) fn random(table: &AccuracyTable, search: &mut Search<'_>) {
    loop {
        let chosen = draw(table, search);
        if !look(table, search, &chosen).1 {
            return;
        }
    }
}

/// Regularized evolution: how many live, and how many of them compete to have a child.
const ALIVE: usize = 50;
const COMPETE: usize = 10;

pub(super) fn evolve(table: &AccuracyTable, search: &mut Search<'_>) {
    let mut alive: VecDeque<Known> = VecDeque::with_capacity(ALIVE + 1);
    loop {
        let chosen = if alive.len() < ALIVE {
            draw(table, search)
        } else {
            let drawn = (0..COMPETE).map(|_| search.below(alive.len())).collect::<Vec<_>>();
            let best = drawn.into_iter().max_by(|a, b| alive[*a].0.total_cmp(&alive[*b].0));
            let mut child = alive[best.unwrap_or(0)].1.clone();
            let at = search.below(child.len());
            child[at] = search.below(table.choices[at] as usize) as u32;
            child
        };
        let (value, goes_on) = look(table, search, &chosen);
        alive.push_back((value, chosen));
        if alive.len() > ALIVE {
            alive.pop_front();
        }
        if !goes_on {
            return;
        }
    }
}

/// Tree-structured Parzen estimator: random looks before the first estimate, the share of looks
/// that count as good, and candidates for each look.
const FIRST: usize = 20;
const GOOD: f64 = 0.2;
const CANDIDATES: usize = 24;

/// Looks that an estimate is made of: the latest and the best ones.
const KNOWN_MAX: usize = 400;

pub(super) fn bayesian(table: &AccuracyTable, search: &mut Search<'_>) {
    let mut known: Vec<Known> = Vec::new();
    loop {
        let chosen = if known.len() < FIRST { draw(table, search) } else { promising(table, search, &known) };
        let (value, goes_on) = look(table, search, &chosen);
        let at = known.partition_point(|(better, _)| *better > value);
        known.insert(at, (value, chosen));
        if known.len() > KNOWN_MAX {
            // Not the worst: without bad examples there is nothing to avoid.
            known.remove(KNOWN_MAX / 2);
        }
        if !goes_on {
            return;
        }
    }
}

/// Draws candidates as the good ones are, and takes the one that is least like the others.
fn promising(table: &AccuracyTable, search: &mut Search<'_>, known: &[Known]) -> Vec<u32> {
    let (good, bad) = known.split_at((known.len() as f64 * GOOD).ceil() as usize);
    let shares = |of: &[Known], at: usize| -> Vec<f64> {
        let choices = table.choices[at] as usize;
        // One of each beforehand, so that nothing is impossible.
        let mut counts = vec![1.0; choices];
        of.iter().for_each(|(_, chosen)| counts[chosen[at] as usize] += 1.0);
        counts.iter().map(|count| count / (of.len() + choices) as f64).collect()
    };
    let parameters = 0..table.choices.len();
    let (likely, usual): (Vec<_>, Vec<_>) = parameters.map(|at| (shares(good, at), shares(bad, at))).unzip();
    let mut candidate = || -> (f64, Vec<u32>) {
        let mut chosen = Vec::with_capacity(likely.len());
        let mut ratio = 1.0;
        for (likely, usual) in likely.iter().zip(&usual) {
            let mut drawn = search.fraction();
            let found = likely.iter().position(|share| {
                drawn -= share;
                drawn < 0.0
            });
            let choice = found.unwrap_or(likely.len() - 1);
            ratio *= likely[choice] / usual[choice];
            chosen.push(choice as u32);
        }
        let is_known = known.iter().any(|(_, seen)| *seen == chosen);
        (if is_known { 0.0 } else { ratio }, chosen)
    };
    let candidates = (0..CANDIDATES).map(|_| candidate());
    candidates.max_by(|a, b| a.0.total_cmp(&b.0)).map(|(_, chosen)| chosen).unwrap_or_default()
}
