//! From the results of the strategies to scores and a verdict.

use super::questions::Interrogation;
use super::{Confidence, Examination, ExaminationVerdict, Mode, Science, Strategy, StrategyResult};

/// The most that one failure takes away from the strength.
const PENALTY_MAX: f64 = 20.0;

/// A failure of this severity refutes, if it is sure.
const SEVERE: f64 = 0.7;

/// So many failures refute, however sure they are.
const FAILURES: usize = 3;

impl Confidence {
    /// How much a failure counts.
    fn weight(self) -> f64 {
        match self {
            Self::Low => 0.5,
            Self::Medium => 0.75,
            Self::High => 1.0,
            Self::VeryHigh => 1.25,
        }
    }

    /// The level as a fraction: a quarter for each.
    pub fn fraction(self) -> f64 {
        (self as usize + 1) as f64 / 4.0
    }

    fn of_all(results: &[StrategyResult]) -> Self {
        let sum: usize = results.iter().map(|result| result.confidence as usize + 1).sum();
        match sum as f64 / results.len().max(1) as f64 {
            3.5.. => Self::VeryHigh,
            2.5.. => Self::High,
            1.5.. => Self::Medium,
            _ => Self::Low,
        }
    }
}

impl Strategy {
    /// Its share of the overall score.
    fn share(self) -> f64 {
        match self {
            Self::LogicalContradiction | Self::MechanismImplausibility => 0.2,
            Self::EmpiricalCounterExample => 0.3,
            Self::AnalogicalFalsification | Self::BoundaryViolation => 0.15,
        }
    }
}

impl StrategyResult {
    fn score(&self) -> f64 {
        (100.0 * (1.0 - self.severity * self.confidence.weight())).clamp(0.0, 100.0)
    }
}

impl ExaminationVerdict {
    fn of(strength: f64) -> Self {
        match strength {
            81.0.. => Self::Strong,
            61.0.. => Self::MinorConcerns,
            41.0.. => Self::ModerateConcerns,
            21.0.. => Self::MajorIssues,
            _ => Self::Reject,
        }
    }
}

fn strength(results: &[StrategyResult]) -> f64 {
    let passed = results.iter().filter(|result| result.passed).count();
    let failed = results.iter().filter(|result| !result.passed);
    let penalty: f64 = failed.map(|it| it.severity * PENALTY_MAX * it.confidence.weight()).sum();
    (100.0 * passed as f64 / results.len().max(1) as f64 - penalty).clamp(0.0, 100.0)
}

/// Puts the results together.
pub(super) fn examination(
    (mode, science): (Mode, Science),
    strategies: Vec<StrategyResult>,
    interrogation_results: Option<Interrogation>,
) -> Examination {
    let score = |of| strategies.iter().find(|it| it.strategy == of).map(|it| rounded(it.score()));
    let share: f64 = strategies.iter().map(|it| it.strategy.share()).sum();
    let overall: f64 = strategies.iter().map(|it| it.strategy.share() * it.score()).sum();
    let failures = strategies.iter().filter(|result| !result.passed);
    let is_severe = |it: &StrategyResult| it.confidence >= Confidence::High && it.severity >= SEVERE;
    let strength_score = rounded(strength(&strategies));
    Examination {
        mode,
        science,
        strength_score,
        overall_score: rounded(if share > 0.0 { overall / share } else { 0.0 }),
        logical_score: score(Strategy::LogicalContradiction),
        empirical_score: score(Strategy::EmpiricalCounterExample),
        analogical_score: score(Strategy::AnalogicalFalsification),
        boundary_score: score(Strategy::BoundaryViolation),
        mechanism_score: score(Strategy::MechanismImplausibility),
        refuted: failures.clone().any(is_severe) || failures.count() >= FAILURES,
        confidence: Confidence::of_all(&strategies),
        verdict: ExaminationVerdict::of(strength_score),
        strategies_passed: strategies.iter().filter(|result| result.passed).count(),
        weaknesses: strategies.iter().flat_map(|it| &it.findings).map(|it| it.problem.clone()).collect(),
        strategies,
        interrogation_results,
        plugins: Vec::new(),
        validation_timestamp: None,
        duration_us: 0,
    }
}

/// Scores have two decimals: sums of fractions have more, which mean nothing.
fn rounded(score: f64) -> f64 {
    (score * 100.0).round() / 100.0
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::examination::{Claim, examine};

    /// Scores the five strategies, given the severity and the confidence of each.
    fn scored(results: [(Strategy, f64, Confidence); 5]) -> Examination {
        let of = |(strategy, severity, confidence)| {
            let any = examine(&Claim::default(), Science::General, Mode::Strict, &[strategy], false);
            StrategyResult { severity, confidence, passed: severity == 0.0, ..any.strategies[0].clone() }
        };
        examination((Mode::Strict, Science::General), results.map(of).into(), None)
    }

    #[test]
    fn the_overall_score_is_a_weighted_mean_and_the_confidence_a_plain_one() {
        let result = scored([
            (Strategy::LogicalContradiction, 0.0, Confidence::VeryHigh),
            (Strategy::EmpiricalCounterExample, 0.4, Confidence::VeryHigh),
            (Strategy::AnalogicalFalsification, 0.0, Confidence::Medium),
            (Strategy::BoundaryViolation, 0.8, Confidence::Medium),
            (Strategy::MechanismImplausibility, 0.0, Confidence::Low),
        ]);
        assert_eq!((result.empirical_score, result.boundary_score), (Some(50.0), Some(40.0)));
        assert_eq!(result.overall_score, 20.0 + 15.0 + 15.0 + 6.0 + 20.0);
        assert_eq!(
            (result.strength_score, result.verdict),
            (60.0 - 10.0 - 12.0, ExaminationVerdict::MajorIssues)
        );
        assert_eq!((result.confidence, result.confidence.fraction()), (Confidence::High, 0.75));
    }

    #[test]
    fn each_band_begins_at_its_score() {
        use ExaminationVerdict::{MajorIssues, MinorConcerns, ModerateConcerns, Reject, Strong};
        let scores = [81.0, 61.0, 41.0, 21.0];
        assert_eq!(
            scores.map(ExaminationVerdict::of),
            [Strong, MinorConcerns, ModerateConcerns, MajorIssues]
        );
        let below = scores.map(|score| ExaminationVerdict::of(score - 0.01));
        assert_eq!(below, [MinorConcerns, ModerateConcerns, MajorIssues, Reject]);
    }
}
