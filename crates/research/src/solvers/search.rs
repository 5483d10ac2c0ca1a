//! One run of an algorithm: its budget, its random numbers and the best solution so far.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use base::Random;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// How much a run may do. It ends with whatever comes first.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Budget {
    /// Milliseconds.
    pub time_ms: u64,
    /// Candidate solutions that may be evaluated; 0 is no limit. With this limit alone, the same
    /// seed gives the same result on every machine.
    #[serde(default)]
    pub evaluations: u64,
}

/// When a run has found a better solution: for "how long until it was this good".
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Milestone {
    /// Microseconds since the beginning.
    pub us: u64,
    /// The cost: lower is better.
    pub cost: f64,
}

/// The most evaluations between two looks at the clock. Their number doubles from 1 while they take
/// less than [`LOOK_INTERVAL`]: one evaluation of a large instance can take milliseconds.
const STRIDE_MAX: u64 = 1_024;
const LOOK_INTERVAL: Duration = Duration::from_millis(1);

/// The most milestones that are kept. Beyond that, every second one goes.
const MILESTONES_MAX: usize = 64;

/// The state of a run.
#[derive(Debug)]
pub(crate) struct Search<'a> {
    pub(crate) random: Random,
    budget: Budget,
    started: Instant,
    evaluations: u64,
    /// The evaluations and the time at the last look at the clock.
    last_look: (u64, Duration),
    /// Evaluations from there to the next look.
    stride: u64,
    is_over: bool,
    cancelled: &'a AtomicBool,
    best: Option<(f64, Vec<u32>)>,
    milestones: Vec<Milestone>,
}

impl<'a> Search<'a> {
    pub(crate) fn new(seed: u64, budget: Budget, cancelled: &'a AtomicBool) -> Self {
        Self {
            random: Random::seeded(seed),
            budget,
            started: Instant::now(),
            evaluations: 0,
            last_look: (0, Duration::ZERO),
            stride: 1,
            is_over: false,
            cancelled,
            best: None,
            milestones: Vec::new(),
        }
    }

    /// Counts evaluations. Returns whether the run may go on.
    pub(crate) fn spend(&mut self, evaluations: u64) -> bool {
        self.evaluations += evaluations;
        if self.budget.evaluations != 0 && self.evaluations >= self.budget.evaluations {
            self.is_over = true;
        }
        if self.evaluations >= self.last_look.0 + self.stride {
            let elapsed = self.started.elapsed();
            let is_fast = elapsed < self.last_look.1 + LOOK_INTERVAL;
            self.stride = if is_fast { STRIDE_MAX.min(2 * self.stride) } else { 1 };
            self.last_look = (self.evaluations, elapsed);
            let late = elapsed >= Duration::from_millis(self.budget.time_ms);
            self.is_over |= late || self.cancelled.load(Ordering::Relaxed);
        }
        !self.is_over
    }

    /// Whether the budget is used up.
    pub(crate) fn is_over(&self) -> bool {
        self.is_over
    }

    /// The share of the budget that is used, from 0 to 1.
    pub(crate) fn progress(&self) -> f64 {
        let time = self.started.elapsed().as_secs_f64() * 1_000.0 / self.budget.time_ms.max(1) as f64;
        let work = match self.budget.evaluations {
            // Without the clock, so that a seed decides everything.
            limit if limit != 0 => return (self.evaluations as f64 / limit as f64).min(1.0),
            _ => 0.0,
        };
        time.max(work).min(1.0)
    }

    /// Keeps a solution if it is the best so far.
    pub(crate) fn offer(&mut self, cost: f64, solution: &[u32]) {
        if self.best.as_ref().is_some_and(|(best, _)| *best <= cost) {
            return;
        }
        match &mut self.best {
            Some((best, kept)) => {
                *best = cost;
                kept.clear();
                kept.extend_from_slice(solution);
            }
            None => self.best = Some((cost, solution.to_vec())),
        }
        if self.milestones.len() >= MILESTONES_MAX {
            let mut number = 0;
            self.milestones.retain(|_| {
                number += 1;
                number % 2 == 1
            });
        }
        let us = u64::try_from(self.started.elapsed().as_micros()).unwrap_or(u64::MAX);
        self.milestones.push(Milestone { us, cost });
    }

    /// Returns a random number below `limit`, which is not 0.
    pub(crate) fn below(&mut self, limit: usize) -> usize {
        // The bias is far below what any run could notice.
        (self.random.next_u64() % limit.max(1) as u64) as usize
    }

    /// Returns a random fraction from 0 to 1.
    pub(crate) fn fraction(&mut self) -> f64 {
        (self.random.next_u64() >> 11) as f64 / (1_u64 << 53) as f64
    }

    /// Returns a random order of the numbers below `len`.
    pub(crate) fn permutation(&mut self, len: usize) -> Vec<u32> {
        let mut order: Vec<u32> = (0..len as u32).collect();
        for last in (1..len).rev() {
            let other = self.below(last + 1);
            order.swap(last, other);
        }
        order
    }

    pub(crate) fn finish(self) -> Found {
        let (cost, solution) = self.best.unwrap_or((f64::INFINITY, Vec::new()));
        Found {
            cost,
            solution,
            evaluations: self.evaluations,
            took: self.started.elapsed(),
            milestones: self.milestones,
        }
    }
}

/// What a run has found. The cost is what the algorithm says; the evaluator checks it.
#[derive(Clone, PartialEq, Debug)]
pub struct Found {
    /// The cost of the solution.
    pub cost: f64,
    /// The solution.
    pub solution: Vec<u32>,
    /// Candidate solutions that were evaluated.
    pub evaluations: u64,
    /// How long it took.
    pub took: Duration,
    /// When it became better.
    pub milestones: Vec<Milestone>,
}

#[cfg(test)]
#[path = "search_tests.rs"]
mod search_tests;
