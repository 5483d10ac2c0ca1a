//! A measured run.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::domains::Domain;
use crate::id::{Record, RecordId, Time};
use crate::problems::ProblemKind;
use crate::solvers::{Budget, Milestone};

/// A run of an algorithm, as this server has measured it.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Run {
    /// Its id.
    pub id: RecordId<Self>,
    /// The algorithm.
    pub algorithm: String,
    /// The version of the algorithm. Older ones do not count in the leaderboard.
    pub version: u32,
    /// The instance.
    pub instance: String,
    /// A hash of the instance's data.
    pub instance_hash: String,
    /// The domain of the instance.
    pub domain: Domain,
    /// The type of problem.
    pub problem: ProblemKind,
    /// The seed of all random numbers.
    pub seed: u64,
    /// What the run was allowed to do.
    pub budget: Budget,
    /// The objective of the solution, as the evaluator has computed it.
    pub objective: f64,
    /// The objective of the best known solution.
    pub best_known: Option<f64>,
    /// Milliseconds.
    pub took_ms: f64,
    /// Candidate solutions that were evaluated.
    pub evaluations: u64,
    /// When the solution became better.
    pub milestones: Vec<Milestone>,
    /// The machine that it was measured on.
    pub machine: String,
    /// When it ended.
    pub at: Time,
    /// Who has requested it.
    pub by: Option<String>,
}

impl Record for Run {
    const KIND: &'static str = "run";
    const PREFIX: &'static str = "run";
}

/// Runs that are to be made.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RunRequest {
    /// The algorithm.
    pub algorithm: String,
    /// The instance.
    pub instance: String,
    /// The seed of the first run; each further run has the next one.
    #[serde(default = "one")]
    pub seed: u64,
    /// How many runs: from 1 to 100.
    #[serde(default = "one")]
    pub runs: u64,
    /// What each may do. By default that of the leaderboard.
    #[serde(default)]
    pub budget: Option<Budget>,
}

fn one() -> u64 {
    1
}

/// How good an objective is beside the best known one, in percent.
pub(crate) fn quality(problem: ProblemKind, objective: f64, best: f64) -> f64 {
    let (found, best) = if problem.maximizes() { (objective, best) } else { (best, objective) };
    match best {
        0.0 => 100.0,
        _ => (100.0 * found / best).clamp(0.0, 100.0),
    }
}
