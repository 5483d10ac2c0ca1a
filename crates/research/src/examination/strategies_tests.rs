//! What existing servers answer, and what strict mode says of the same claims.

use crate::examination::*;

fn examined(claim: &Claim, science: Science, mode: Mode) -> Examination {
    examine(claim, science, mode, &STRATEGIES, false)
}

fn claim(text: &str, context: &str, assumptions: &[&str]) -> Claim {
    let assumptions = assumptions.iter().map(|it| (*it).to_owned()).collect();
    Claim { text: text.to_owned(), context: context.to_owned(), assumptions, ..Claim::default() }
}

/// A claim, its science, its score, how many strategies it passes, whether it is refuted, and the
/// severity of each failure.
type Golden = (Claim, Science, f64, usize, bool, &'static [(Strategy, f64)]);

fn golden() -> Vec<Golden> {
    use Strategy::{
        AnalogicalFalsification as Analogy, BoundaryViolation as Boundary,
        EmpiricalCounterExample as Empirical, MechanismImplausibility as Mechanism,
    };
    let bare = |text: &str| claim(text, "", &[]);
    vec![
        (
            claim(
                "A genetic search with local moves finds tours that are 15% better on TSP instances",
                "Measured for 100 cities when each run had one minute",
                &["The cities lie in a plane", "Distances are symmetric", "All runs had one machine"],
            ),
            Science::Optimization,
            46.75,
            3,
            false,
            &[(Boundary, 0.75), (Mechanism, 0.2)],
        ),
        (
            claim(
                "A deep network reaches the state of the art on MNIST digits",
                "Trained for ten epochs",
                &["Digits are centred"],
            ),
            Science::MachineLearning,
            54.25,
            3,
            false,
            &[(Boundary, 0.25), (Mechanism, 0.2)],
        ),
        (
            claim(
                "This sorting method needs O(n log n) steps in the worst case",
                "",
                &["Keys fit into memory"],
            ),
            Science::ComputerScience,
            54.25,
            3,
            false,
            &[(Boundary, 0.25), (Mechanism, 0.2)],
        ),
        (
            claim("There is a 1.5-approximation for vertex cover", "", &["The graph is simple"]),
            Science::Mathematics,
            54.25,
            3,
            false,
            &[(Boundary, 0.25), (Mechanism, 0.2)],
        ),
        (
            bare("Method always produces optimal results"),
            Science::General,
            17.5,
            2,
            true,
            &[(Empirical, 0.65), (Boundary, 0.5), (Mechanism, 0.2)],
        ),
        (
            claim(
                "This method always reaches a global optimum in polynomial time",
                "Seen for 20 instances",
                &["Costs are whole numbers", "One processor"],
            ),
            Science::Optimization,
            9.0,
            2,
            true,
            &[(Empirical, 0.65), (Boundary, 0.5), (Mechanism, 0.7)],
        ),
        (
            bare("Warm-started VQE improves convergence"),
            Science::General,
            52.25,
            3,
            false,
            &[(Boundary, 0.25), (Mechanism, 0.4)],
        ),
        (
            bare(
                "Warm-started VQE improves convergence because the initial state is closer to the ground state",
            ),
            Science::General,
            76.25,
            4,
            false,
            &[(Boundary, 0.25)],
        ),
        (
            bare("Surface codes achieve fault-tolerance with 10^-3 error rates"),
            Science::General,
            78.0,
            4,
            false,
            &[(Mechanism, 0.2)],
        ),
        (
            bare("Neural networks solve 256-QAP within 5% of optimal in <1ms"),
            Science::Optimization,
            55.0,
            3,
            false,
            &[(Analogy, 0.2), (Mechanism, 0.2)],
        ),
        (
            bare("Zero-cost proxies achieve 0.85+ correlation with final accuracy"),
            Science::MachineLearning,
            78.0,
            4,
            false,
            &[(Mechanism, 0.2)],
        ),
        (
            bare("Method X is 20x faster than all baselines because of caching"),
            Science::ComputerScience,
            12.75,
            2,
            true,
            &[(Empirical, 0.65), (Analogy, 0.2), (Boundary, 0.75)],
        ),
        (
            claim(
                "Dropout lowers the test error via noise when networks have more weights than examples",
                "",
                &["The rate is in the range from 0.2 to 0.5"],
            ),
            Science::MachineLearning,
            100.0,
            5,
            false,
            &[],
        ),
    ]
}

#[test]
fn compat_mode_answers_as_existing_servers_do() {
    for (claim, science, score, passed, refuted, failures) in golden() {
        let result = examined(&claim, science, Mode::Compat);
        let failed = result.strategies.iter().filter(|it| !it.passed);
        let failed: Vec<_> = failed.map(|it| (it.strategy, (it.severity * 100.0).round() / 100.0)).collect();
        let reported = (result.strength_score, result.strategies_passed, result.refuted, &failed[..]);
        assert_eq!(reported, (score, passed, refuted, failures), "{}: {:#?}", claim.text, result.strategies);
    }
}

#[test]
fn strict_mode_reads_words_and_quotes_them() {
    let of = |text: &str, science| examined(&claim(text, "", &[]), science, Mode::Strict);
    let rules = |result: &Examination| -> Vec<String> {
        result.strategies.iter().flat_map(|it| &it.findings).map(|it| it.rule.to_string()).collect()
    };
    // "unpredictable" and "finally" contain other words, and are none of them.
    let quiet = "Finally, unpredictable load is handled by queues when it lasts for seconds";
    assert_eq!(of(quiet, Science::General).strength_score, 100.0);
    // Two directions of two things are no contradiction; of one thing they are.
    let two = "Caching increases throughput and decreases latency because pages stay in memory";
    assert!(!rules(&of(two, Science::General)).contains(&"opposite_terms".to_owned()));
    let one = "Caching increases latency and decreases latency because pages stay in memory";
    assert!(rules(&of(one, Science::General)).contains(&"opposite_terms".to_owned()));
    // The bound of sorting is true; to beat it is not.
    let bound = "Merge sort, a comparison sorting method, needs O(n log n) steps";
    assert!(!rules(&of(bound, Science::ComputerScience)).contains(&"sorting_bound".to_owned()));
    let beats = "Comparison sorting can be faster than O(n log n) by guessing";
    assert!(rules(&of(beats, Science::ComputerScience)).contains(&"sorting_bound".to_owned()));
    let always = of("It Always improved the yield", Science::Chemistry);
    let finding = &always.strategies[1].findings[0];
    assert_eq!((&*finding.rule, &finding.quotes[..]), ("absolute_claim", &["Always".to_owned()][..]));
    assert!(!finding.remedy.is_empty());
}

#[test]
fn a_greater_depth_uses_more_strategies() {
    let count = |depth| Strategy::of_depth(depth).len();
    assert_eq!([1, 2, 3, 4, 5].map(count), [1, 2, 4, 5, 5]);
    let shallow = examine(&Claim::default(), Science::General, Mode::Strict, &Strategy::of_depth(1), false);
    assert_eq!((shallow.empirical_score, shallow.logical_score), (None, Some(100.0)));
}
