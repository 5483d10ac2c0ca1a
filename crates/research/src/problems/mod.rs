//! The problems that algorithms are measured on, and the evaluator: it computes the objective of a
//! solution from its definition, whatever the algorithm says of it.

mod formats;
mod generated;
mod graph;
mod qap;
mod table;
mod tsp;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use formats::{FormatError, read_instance};
pub use generated::{generated, names};
pub(crate) use graph::{DAMPING, Graph};
pub(crate) use qap::Qap;
pub(crate) use table::AccuracyTable;
pub(crate) use tsp::Tsp;

use crate::Domain;

/// The type of a problem.
// The names of the variants are part of the hashes that are stored with runs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ProblemKind {
    /// Quadratic assignment: place facilities so that flow times distance is least.
    Qap,
    /// Travelling salesman: the shortest tour through all cities.
    Tsp,
    /// The largest set of vertices that are all neighbours.
    Clique,
    /// The fewest colours such that neighbours have different ones.
    Coloring,
    /// Communities with the highest modularity.
    Communities,
    /// Two halves with the fewest edges between them.
    Partition,
    /// The most important vertices, by PageRank.
    Ranking,
    /// The best entry of a table of configurations.
    Table,
}

/// A problem with its data.
#[derive(Clone, Debug)]
pub(crate) enum Problem {
    Qap(Qap),
    Tsp(Tsp),
    Clique(Graph),
    Coloring(Graph),
    Communities(Graph),
    Partition(Graph),
    /// With the number of vertices to find.
    Ranking(Graph, usize),
    Table(AccuracyTable),
}

/// A problem instance.
#[derive(Clone, Debug)]
pub struct Instance {
    /// Its name, which is unique.
    pub name: String,
    /// The domain that it belongs to.
    pub domain: Domain,
    /// The objective of the best known solution.
    pub best_known: Option<f64>,
    pub(crate) problem: Problem,
}

/// A solution that is none.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the solution is invalid: {0}")]
pub struct InvalidSolution(pub(crate) String);

impl ProblemKind {
    /// Whether a higher objective is better.
    pub fn maximizes(self) -> bool {
        matches!(self, Self::Clique | Self::Communities | Self::Ranking | Self::Table)
    }

    /// The algorithm that others are compared with.
    pub fn baseline(self) -> &'static str {
        match self {
            Self::Qap | Self::Tsp => "local_search",
            Self::Clique => "greedy_clique",
            Self::Coloring => "greedy_coloring",
            Self::Communities | Self::Partition => "label_annealing",
            Self::Ranking => "random_walks",
            Self::Table => "random_sampling",
        }
    }
}

impl Instance {
    /// The type of problem.
    pub fn kind(&self) -> ProblemKind {
        match &self.problem {
            Problem::Qap(_) => ProblemKind::Qap,
            Problem::Tsp(_) => ProblemKind::Tsp,
            Problem::Clique(_) => ProblemKind::Clique,
            Problem::Coloring(_) => ProblemKind::Coloring,
            Problem::Communities(_) => ProblemKind::Communities,
            Problem::Partition(_) => ProblemKind::Partition,
            Problem::Ranking(..) => ProblemKind::Ranking,
            Problem::Table(_) => ProblemKind::Table,
        }
    }

    /// How large it is: facilities, cities, vertices or entries.
    pub fn size(&self) -> usize {
        match &self.problem {
            Problem::Qap(qap) => qap.len(),
            Problem::Tsp(tsp) => tsp.len(),
            Problem::Clique(graph)
            | Problem::Coloring(graph)
            | Problem::Communities(graph)
            | Problem::Partition(graph)
            | Problem::Ranking(graph, _) => graph.len(),
            Problem::Table(table) => table.len(),
        }
    }

    /// A hash of its data: two instances with the same hash ask the same.
    pub fn hash(&self) -> String {
        let mut hasher = blake3::Hasher::new();
        hasher.update(format!("{:?}", self.kind()).as_bytes());
        let mut add = |bytes: &[u8]| {
            hasher.update(bytes);
        };
        match &self.problem {
            Problem::Qap(qap) => qap.write(&mut add),
            Problem::Tsp(tsp) => tsp.write(&mut add),
            Problem::Clique(graph)
            | Problem::Coloring(graph)
            | Problem::Communities(graph)
            | Problem::Partition(graph) => graph.write(&mut add),
            Problem::Ranking(graph, count) => {
                graph.write(&mut add);
                add(&count.to_le_bytes());
            }
            Problem::Table(table) => table.write(&mut add),
        }
        hasher.finalize().to_hex()[..16].to_owned()
    }

    /// Computes the objective of a solution from the definition of the problem.
    ///
    /// # Errors
    /// If it is no solution.
    pub fn evaluate(&self, solution: &[u32]) -> Result<f64, InvalidSolution> {
        match &self.problem {
            Problem::Qap(qap) => permutation(solution, qap.len()).map(|order| qap.cost(order) as f64),
            Problem::Tsp(tsp) => permutation(solution, tsp.len()).map(|order| tsp.cost(order) as f64),
            Problem::Clique(graph) => graph.check_clique(solution).map(|()| solution.len() as f64),
            Problem::Coloring(graph) => graph.count_colors(solution).map(|colors| colors as f64),
            Problem::Communities(graph) => graph.labels(solution).map(|labels| graph.modularity(labels)),
            Problem::Partition(graph) => graph.cut_of_halves(solution).map(|cut| cut as f64),
            Problem::Ranking(graph, count) => graph.rank_sum(solution, *count),
            Problem::Table(table) => table.value_of(solution),
        }
    }
}

/// Checks that a solution has each number once.
fn permutation(solution: &[u32], len: usize) -> Result<&[u32], InvalidSolution> {
    let mut seen = vec![false; len];
    for number in solution {
        match seen.get_mut(*number as usize) {
            Some(seen) if !*seen => *seen = true,
            Some(_) => return Err(InvalidSolution(format!("{number} stands in it twice"))),
            None => return Err(InvalidSolution(format!("{number} is not below {len}"))),
        }
    }
    match solution.len() == len {
        true => Ok(solution),
        false => Err(InvalidSolution(format!("it has {} numbers instead of {len}", solution.len()))),
    }
}
