//! Proposes hypotheses from templates and the words of a domain. Nothing is looked up and no model
//! is asked: a proposal is a well-formed question, not a finding. Where the server has algorithms
//! for the domain, each proposal comes with the experiment that decides it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::domains::Domain;
use crate::problems::ProblemKind;
use crate::runs::standard_instances;
use crate::solvers::{ALGORITHMS, Algorithm};
use base::Random;

/// A hypothesis that could be stated.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Proposal")]
pub struct HypothesisProposal {
    /// The claim.
    pub text: String,
    /// The topic that it was made for, and how.
    pub context: String,
    /// What it takes for granted.
    pub assumptions: Vec<String>,
    /// What must be observed if it is true.
    pub predictions: Vec<String>,
    /// How the server can test it; null if it cannot.
    pub experiment: Option<Experiment>,
}

/// A comparison of two algorithms on an instance.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Experiment {
    /// The algorithm that is claimed to be better.
    pub algorithm: String,
    /// The one that it is compared with.
    pub against: String,
    /// What both solve.
    pub instance: String,
}

/// Reasons that fit every method of a domain.
const REASONS: [&str; 5] = [
    "less effort is spent on candidates that are known to be bad",
    "what was learned from earlier cases is used again",
    "errors of single steps do not add up",
    "the search leaves regions that it has already seen",
    "the model has fewer parameters to fit",
];

/// Proposes up to `count` different hypotheses. The same seed gives the same ones.
pub fn generate(topic: &str, domain: Domain, count: usize, seed: u64) -> Vec<HypothesisProposal> {
    let mut random = Random::seeded(seed ^ u64::from(domain as u32) << 32);
    let mut proposals: Vec<HypothesisProposal> = Vec::with_capacity(count);
    // There are only so many combinations: at some point chance finds no new one.
    for _ in 0..count * 20 {
        let proposal =
            comparison(topic, domain, &mut random).unwrap_or_else(|| effect(topic, domain, &mut random));
        if !proposals.iter().any(|known| known.text == proposal.text) {
            proposals.push(proposal);
        }
        if proposals.len() == count {
            break;
        }
    }
    proposals
}

fn pick<'a, T>(of: &'a [T], random: &mut Random) -> Option<&'a T> {
    of.get((random.next_u64() % of.len().max(1) as u64) as usize)
}

/// One algorithm against another, if the domain has any.
fn comparison(topic: &str, domain: Domain, random: &mut Random) -> Option<HypothesisProposal> {
    let (name, kind, _) = pick(standard_instances().get(&domain)?, random)?;
    let fits: Vec<&Algorithm> = ALGORITHMS.iter().filter(|it| it.solves.contains(kind)).collect();
    let one = pick(&fits, random)?;
    let others: Vec<&Algorithm> = fits.iter().filter(|it| it.id != one.id).copied().collect();
    let other = pick(&others, random)?;
    let problem = problem_name(*kind);
    Some(HypothesisProposal {
        text: format!(
            "{} finds better solutions than {} for {problem} when both have the same time, because of how it works: {}",
            one.name,
            other.name,
            lowered(one.description)
        ),
        context: format!(
            "Proposed from a template for the topic \"{topic}\"; to be tested with the instance {name}"
        ),
        assumptions: vec![
            "The size of the instance is in the range that both can handle".to_owned(),
            "Both are implemented with the same care".to_owned(),
        ],
        predictions: vec![format!(
            "The median of ten runs of {} on {name} is better than that of {}",
            one.name, other.name
        )],
        experiment: Some(Experiment {
            algorithm: one.id.to_owned(),
            against: other.id.to_owned(),
            instance: (*name).to_owned(),
        }),
    })
}

/// One method that changes a measure of the domain.
fn effect(topic: &str, domain: Domain, random: &mut Random) -> HypothesisProposal {
    let about = domain.about();
    let (subject, measure) = (pick(&about.subjects, random), pick(&about.measures, random));
    let (method, reason) = (pick(&about.methods, random), pick(&REASONS, random));
    let word = |word: Option<&&'static str>| word.copied().unwrap_or_default();
    let (subject, measure, method, reason) = (word(subject), word(measure), word(method), word(reason));
    HypothesisProposal {
        text: format!("For {subject}, {measure} is lower with {method} than without, because {reason}"),
        context: format!("Proposed from a template for the topic \"{topic}\""),
        assumptions: vec![
            "Everything else stays the same, within the limits of the usual benchmarks".to_owned(),
        ],
        predictions: vec![format!("In ten pairs of runs, {measure} is lower with {method} in at least nine")],
        experiment: None,
    }
}

fn problem_name(kind: ProblemKind) -> &'static str {
    match kind {
        ProblemKind::Qap => "quadratic assignment",
        ProblemKind::Tsp => "the travelling salesman problem",
        ProblemKind::Clique => "large cliques",
        ProblemKind::Coloring => "graph colouring",
        ProblemKind::Communities => "communities in networks",
        ProblemKind::Partition => "graph partitioning",
        ProblemKind::Ranking => "the ranking of vertices",
        ProblemKind::Table => "tables of configurations",
    }
}

/// A sentence as a part of another.
fn lowered(sentence: &str) -> String {
    let mut letters = sentence.trim_end_matches('.').chars();
    letters.next().map(|first| first.to_lowercase().chain(letters).collect()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domains::DOMAINS;

    #[test]
    fn proposals_are_different_and_the_same_for_a_seed() {
        for about in &DOMAINS {
            let made = generate("schedules", about.domain, 5, 1);
            assert_eq!(made.len(), 5, "{}", about.id);
            assert_eq!(made, generate("schedules", about.domain, 5, 1));
            assert_ne!(made, generate("schedules", about.domain, 5, 2));
            assert!(
                made.iter().all(|it| it.text.len() > 40 && it.context.contains("schedules")),
                "{made:#?}"
            );
            let testable =
                matches!(about.domain, Domain::Optimization | Domain::Graph | Domain::Nas | Domain::Ml);
            assert!(made.iter().all(|it| it.experiment.is_some() == testable), "{}", about.id);
        }
        assert!(generate("x", Domain::Nas, 500, 1).len() < 100, "it ends where nothing new is left");
    }
}
