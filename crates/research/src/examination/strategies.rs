//! The first four strategies: contradictions, counter-examples, analogies and boundaries.

use super::numbers::{NumberClaim, NumberKind, number_claims};
use super::{Confidence, Examined, Finding, Mode, Science, Strategy, StrategyResult};

/// The numbers of a claim whose boundaries are examined. Each finding is stored.
const NUMBERS_MAX: usize = 20;

/// Words that exclude each other: one of the first and one of the second are a contradiction.
type Opposites = (&'static [&'static str], &'static [&'static str]);

const OPPOSITES: [Opposites; 6] = [
    (&["improves", "increases", "enhances", "better"], &["degrades", "decreases", "worsens", "worse"]),
    (&["always", "all", "every", "universally"], &["sometimes", "some", "occasionally", "never"]),
    (&["deterministic", "predictable", "consistent"], &["random", "stochastic", "unpredictable"]),
    (&["fast", "quick", "rapid"], &["slow", "sluggish"]),
    (&["efficient"], &["inefficient"]),
    (&["optimal"], &["suboptimal"]),
];

/// The number of [`OPPOSITES`] that are about something: "more speed and less memory" is none.
const DIRECTIONS: usize = 1;

const ABSOLUTE: [&str; 8] = ["all", "always", "never", "every", "none", "100%", "perfect", "guaranteed"];
const UNIVERSAL: [&str; 5] = ["always", "all", "every", "universal", "guaranteed"];
const CONDITIONS: [&str; 7] = ["when", "if", "for", "given", "assuming", "where", "with"];
const LIMITS: [&str; 5] = ["range", "bound", "limit", "constraint", "condition"];

/// A percentage or a multiple beyond this is unusually large.
const LARGE: f64 = 10.0;

/// Builds a finding.
pub(super) fn finding(
    rule: &'static str,
    problem: impl Into<String>,
    quotes: Vec<String>,
    remedy: &'static str,
) -> Finding {
    Finding { rule: rule.into(), problem: problem.into(), quotes, remedy: remedy.into() }
}

impl Examined<'_> {
    /// Applies a strategy.
    pub(super) fn result(&self, strategy: Strategy) -> StrategyResult {
        let (findings, severity, failed, passed) = match strategy {
            Strategy::LogicalContradiction => {
                let found = self.contradictions();
                let severity = 0.3 * found.len() as f64;
                (found, severity, Confidence::High, Confidence::Medium)
            }
            Strategy::EmpiricalCounterExample => {
                let is_absolute = self.text.has(&ABSOLUTE);
                let found = self.counter_examples();
                let severity = if is_absolute { 0.5 } else { 0.3 } + 0.15 * found.len() as f64;
                let confidence = if is_absolute { Confidence::High } else { Confidence::Medium };
                (found, severity, confidence, Confidence::Low)
            }
            Strategy::AnalogicalFalsification => {
                let found = self.analogies();
                let severity = 0.2 * found.len() as f64;
                (found, severity, Confidence::Medium, Confidence::Low)
            }
            Strategy::BoundaryViolation => {
                let found = self.boundaries();
                let severity = 0.25 * found.len() as f64;
                (found, severity, Confidence::Medium, Confidence::Medium)
            }
            Strategy::MechanismImplausibility => {
                let (found, is_impossible) = self.mechanism();
                let severity = if is_impossible { 0.7 } else { 0.2 * found.len() as f64 };
                let confidence = if is_impossible { Confidence::Medium } else { Confidence::Low };
                (found, severity, confidence, Confidence::Medium)
            }
        };
        let is_free = findings.is_empty();
        StrategyResult {
            strategy,
            passed: is_free,
            severity: if is_free { 0.0 } else { severity.min(1.0) },
            confidence: if is_free { passed } else { failed },
            findings,
        }
    }

    fn contradictions(&self) -> Vec<Finding> {
        let text = &self.with_context;
        let mut found = Vec::new();
        for (number, (yes, no)) in OPPOSITES.iter().enumerate() {
            let (mut quotes, against) = (text.quotes(yes), text.quotes(no));
            let apart = self.mode == Mode::Strict && number < DIRECTIONS && !self.is_about_the_same(yes, no);
            if quotes.is_empty() || against.is_empty() || apart {
                continue;
            }
            quotes.extend(against);
            found.push(finding(
                "opposite_terms",
                "It claims something and its opposite",
                quotes,
                "Say under which conditions each of them holds, or drop one.",
            ));
        }
        found
    }

    /// Whether something increases and decreases at once, not one thing while another does.
    fn is_about_the_same(&self, yes: &[&str], no: &[&str]) -> bool {
        let text = &self.with_context;
        let objects = |terms: &[&str]| -> Vec<Option<String>> {
            let places = terms.iter().filter_map(|term| text.find(term));
            places.map(|place| text.word_after(&place).map(str::to_owned)).collect()
        };
        let against = objects(no);
        objects(yes).iter().any(|object| object.is_none() || against.contains(object))
    }

    fn counter_examples(&self) -> Vec<Finding> {
        let text = &self.text;
        let mut found = Vec::new();
        let absolute = text.quotes(&ABSOLUTE);
        if !absolute.is_empty() {
            found.push(finding(
                "absolute_claim",
                "One counter-example refutes an absolute claim",
                absolute,
                "Say for which inputs it was observed, and name cases where it fails.",
            ));
        }
        if self.science == Science::Optimization && text.has(&["qap"]) && text.has(&["all", "always"]) {
            found.push(finding(
                "hard_instances",
                "Some instances of the QAP, such as tai100a, have resisted every method so far",
                text.quotes(&["qap", "all", "always"]),
                "Name the instances and their sizes.",
            ));
        }
        let every_dataset = text.quotes(&["always", "all datasets"]);
        if self.science == Science::MachineLearning && !every_dataset.is_empty() {
            found.push(finding(
                "no_free_lunch",
                "No learner is the best one for all problems (no free lunch theorem)",
                every_dataset,
                "Name the datasets, and what they have in common.",
            ));
        }
        found
    }

    fn analogies(&self) -> Vec<Finding> {
        let text = &self.text;
        let mut found = Vec::new();
        let mut similar = |rule, problem: &str, quotes: &[&str], remedy| {
            found.push(finding(rule, problem, text.quotes(quotes), remedy));
        };
        let searches = matches!(self.science, Science::Optimization | Science::MachineLearning);
        if text.has(&UNIVERSAL) {
            if text.has(&["all", "every"]) && searches {
                let problem = "Methods said to be best for every problem were not (no free lunch theorem)";
                similar(
                    "universal_superiority",
                    problem,
                    &["all", "every"],
                    "Restrict it to a class of problems.",
                );
            }
            if text.has(&["always"]) && text.has(&["solution"]) {
                let problem =
                    "Methods said to always find a solution, such as early genetic algorithms, did not";
                similar(
                    "universal_solver",
                    problem,
                    &["always", "solution"],
                    "Say how often, and on which inputs.",
                );
            }
        }
        if text.has(&["optimal", "best", "maximum", "minimum"]) {
            let is_global = text.has(&["global"]) && text.lower().contains("optim");
            if is_global {
                let problem =
                    "Simulated annealing was said to find global optima; in finite time it often does not";
                similar("global_optimum", problem, &["global"], "Give the gap to a proven bound.");
            }
            if text.has(&["best", "optimal"]) && self.science == Science::Optimization {
                let problem = "Many heuristics were called optimal until another one found better solutions";
                similar(
                    "best_so_far",
                    problem,
                    &["best", "optimal"],
                    "Say: the best known so far, and of which methods.",
                );
            }
        }
        if text.has(&["faster", "better", "improves", "outperforms"]) {
            let ever = ["always better", "always faster", "always improves"];
            if text.has(&ever) {
                let problem = "Which of two methods is faster usually depends on the input, as with sorting";
                similar("always_better", problem, &ever, "Say for which inputs.");
            }
            if text.has(&["faster", "speedup"])
                && text.lower().contains(['x', '%'])
                && self.has_speed_number()
            {
                let problem =
                    "Speed-ups measured on one machine or size often shrink on others (Amdahl's law)";
                similar("speedup", problem, &["faster", "speedup"], "Measure several sizes and machines.");
            }
        }
        found
    }

    /// In strict mode, a speed-up needs a number: there is an "x" in "complex".
    fn has_speed_number(&self) -> bool {
        self.mode == Mode::Compat || self.text.lower().bytes().any(|byte| byte.is_ascii_digit())
    }

    fn boundaries(&self) -> Vec<Finding> {
        let (text, full) = (&self.text, &self.with_context);
        let mut found: Vec<Finding> = number_claims(text.original())
            .iter()
            .take(NUMBERS_MAX)
            .flat_map(NumberClaim::boundaries)
            .collect();
        let performance = full.quotes(&["improves", "better", "faster", "optimal"]);
        if !performance.is_empty() && !full.has(&CONDITIONS) {
            let remedy = "Add where it holds: \"for graphs with more than 100 vertices\".";
            found.push(finding(
                "no_conditions",
                "It does not say under which conditions it holds",
                performance,
                remedy,
            ));
        }
        if text.has(&["always"]) && !full.has(&["except", "unless"]) {
            let remedy = "Name the exceptions, or say why there can be none.";
            found.push(finding(
                "no_exceptions",
                "\"Always\" has no exceptions",
                text.quotes(&["always"]),
                remedy,
            ));
        }
        let assumptions = self.claim.assumptions.join(" ").to_lowercase();
        if !self.claim.assumptions.is_empty() && !LIMITS.iter().any(|term| assumptions.contains(term)) {
            let remedy = "Add the range of each parameter, or the limits of what was tried.";
            let problem = "No assumption names a range, a bound, a limit, a constraint or a condition";
            found.push(finding("no_limits", problem, Vec::new(), remedy));
        }
        found
    }
}

impl NumberClaim {
    /// What is missing at the boundaries of a number.
    fn boundaries(&self) -> Vec<Finding> {
        let of = |rule, problem: &str, remedy| finding(rule, problem, vec![self.quote.clone()], remedy);
        let (least, rule, problem, remedy) = match self.kind {
            NumberKind::Percent => (
                0.0,
                "percentage",
                "The smallest effect that would still count is not given",
                "Say from which percentage on it is false.",
            ),
            NumberKind::Multiple => (
                1.0,
                "multiple",
                "Whether it holds without any speed-up is not said",
                "Say from which factor on it is false.",
            ),
            NumberKind::Parameter => (
                1.0,
                "parameter",
                "One value of a parameter was tried, not its extremes",
                "Try 0, 1 and the largest value.",
            ),
        };
        let mut found = Vec::new();
        if self.value > least {
            found.push(of(rule, problem, remedy));
        }
        if self.value > LARGE && self.kind != NumberKind::Parameter {
            let remedy = "Give the median and the spread over all cases, not the best one.";
            found.push(of("large_effect", "So large an effect often comes from chosen cases", remedy));
        }
        found
    }
}

#[cfg(test)]
#[path = "strategies_tests.rs"]
mod strategies_tests;
