//! Tries to refute a hypothesis: five strategies look for what would make it false or impossible to
//! test. The rules are deterministic and explain themselves. No model is asked, and a hypothesis
//! that survives is not proven.

mod mechanism;
mod numbers;
mod questions;
mod score;
mod strategies;
mod text;

use std::borrow::Cow;
use std::str::FromStr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use plugins::PluginReview;
pub use questions::{CategoryResult, Interrogation, Question, questions};

use self::text::{Matching, Text};
use crate::id::Time;

/// What is examined: the claim itself, and what supports it.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Claim {
    /// The claim.
    pub text: String,
    /// Where it comes from, and where it holds.
    pub context: String,
    /// Observations that support it.
    pub evidence: Vec<String>,
    /// What it takes for granted.
    pub assumptions: Vec<String>,
    /// What must be observed if it is true.
    pub predictions: Vec<String>,
}

/// The science whose rules apply to a claim.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "the names say it")]
pub enum Science {
    Optimization,
    MachineLearning,
    Physics,
    Chemistry,
    Biology,
    Mathematics,
    ComputerScience,
    General,
}

/// How terms are found in a claim.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Mode {
    /// Whole words in any of their forms, and nothing that is negated.
    #[default]
    Strict,
    /// Substrings, with the results of existing servers.
    Compat,
}

/// A way to refute a hypothesis.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Strategy {
    /// It contradicts itself.
    LogicalContradiction,
    /// There are counter-examples.
    EmpiricalCounterExample,
    /// Similar claims were refuted.
    AnalogicalFalsification,
    /// It breaks down at the limits of its parameters.
    BoundaryViolation,
    /// Nothing explains how it could be true.
    MechanismImplausibility,
}

/// The confidence of a result.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "the names say it")]
pub enum Confidence {
    Low,
    Medium,
    High,
    VeryHigh,
}

/// A weakness that was found.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Finding {
    /// The name of the rule.
    pub rule: Cow<'static, str>,
    /// What is wrong.
    pub problem: String,
    /// The words that caused it.
    pub quotes: Vec<String>,
    /// What would answer it.
    pub remedy: Cow<'static, str>,
}

/// What a strategy has found.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct StrategyResult {
    /// The strategy.
    pub strategy: Strategy,
    /// Whether it has found nothing.
    pub passed: bool,
    /// The severity: from 0 to 1.
    pub severity: f64,
    /// The confidence of that result.
    pub confidence: Confidence,
    /// What it has found.
    pub findings: Vec<Finding>,
}

/// What to do with a hypothesis, by its strength.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Verdict")]
pub enum ExaminationVerdict {
    /// 81 and more: test it by experiments.
    Strong,
    /// 61 and more: answer the findings before expensive experiments.
    MinorConcerns,
    /// 41 and more: revise it.
    ModerateConcerns,
    /// 21 and more: revise most of it.
    MajorIssues,
    /// Less: state it anew.
    Reject,
}

/// The result of an examination. Scores are from 0 to 100; null where the strategy was not used.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Examination {
    /// How terms were found.
    pub mode: Mode,
    /// The science whose rules were used.
    pub science: Science,
    /// 100 for what passes every strategy, less the weight of each failure.
    pub strength_score: f64,
    /// The weighted mean of the five scores below.
    pub overall_score: f64,
    /// The score of `logical_contradiction`.
    pub logical_score: Option<f64>,
    /// The score of `empirical_counter_example`.
    pub empirical_score: Option<f64>,
    /// The score of `analogical_falsification`.
    pub analogical_score: Option<f64>,
    /// The score of `boundary_violation`.
    pub boundary_score: Option<f64>,
    /// The score of `mechanism_implausibility`.
    pub mechanism_score: Option<f64>,
    /// Whether it is refuted: by a severe failure that is sure, or by three failures.
    pub refuted: bool,
    /// The combined confidence of all strategies.
    pub confidence: Confidence,
    /// What to do with it.
    pub verdict: ExaminationVerdict,
    /// Strategies that it has passed.
    pub strategies_passed: usize,
    /// The result of each strategy.
    pub strategies: Vec<StrategyResult>,
    /// The problems of all findings.
    pub weaknesses: Vec<String>,
    /// What the evidence checklist says; null below depth 5.
    pub interrogation_results: Option<Interrogation>,
    /// What plugins say about it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub plugins: Vec<PluginReview>,
    /// When it was done.
    pub validation_timestamp: Option<Time>,
    /// How long it took, in microseconds.
    #[serde(default)]
    pub duration_us: u64,
}

/// All strategies, in the order of their results.
pub const STRATEGIES: [Strategy; 5] = [
    Strategy::LogicalContradiction,
    Strategy::EmpiricalCounterExample,
    Strategy::AnalogicalFalsification,
    Strategy::BoundaryViolation,
    Strategy::MechanismImplausibility,
];

/// The greatest depth: all strategies and the evidence checklist.
pub const DEPTH_MAX: u8 = 5;

impl Strategy {
    /// The depth from which on it is used.
    fn depth(self) -> u8 {
        match self {
            Self::LogicalContradiction => 1,
            Self::BoundaryViolation => 2,
            Self::EmpiricalCounterExample | Self::AnalogicalFalsification => 3,
            Self::MechanismImplausibility => 4,
        }
    }

    /// The strategies of a depth from 1 to [`DEPTH_MAX`].
    pub fn of_depth(depth: u8) -> Vec<Self> {
        STRATEGIES.into_iter().filter(|strategy| strategy.depth() <= depth).collect()
    }
}

/// The text names no science.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("\"{0}\" is none of the sciences with rules")]
pub struct UnknownScience(String);

impl FromStr for Science {
    type Err = UnknownScience;

    fn from_str(text: &str) -> Result<Self, UnknownScience> {
        serde_json::from_value(text.into()).map_err(|_| UnknownScience(text.to_owned()))
    }
}

/// A claim with its texts prepared for the rules.
#[derive(Debug)]
struct Examined<'a> {
    claim: &'a Claim,
    science: Science,
    mode: Mode,
    /// The claim alone.
    text: Text,
    /// The claim and its context.
    with_context: Text,
}

/// Examines a claim by these strategies. With `ask`, the evidence checklist is part of the result.
pub fn examine(claim: &Claim, science: Science, mode: Mode, by: &[Strategy], ask: bool) -> Examination {
    let matching = if mode == Mode::Strict { Matching::Words } else { Matching::Substrings };
    let examined = Examined {
        claim,
        science,
        mode,
        text: Text::new(&[&claim.text], matching),
        with_context: Text::new(&[&claim.text, &claim.context], matching),
    };
    let used = STRATEGIES.into_iter().filter(|strategy| by.contains(strategy));
    let strategies = used.map(|strategy| examined.result(strategy)).collect();
    let interrogation = ask.then(|| questions::interrogate(claim));
    score::examination((mode, science), strategies, interrogation)
}
