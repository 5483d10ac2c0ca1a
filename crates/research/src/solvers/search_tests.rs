//! Every algorithm on every problem that it solves: its claims are checked by the evaluator.

use std::sync::atomic::AtomicBool;

use super::Budget;
use crate::problems::{ProblemKind, generated, names};
use crate::solvers::{ALGORITHMS, algorithm_by_id};

fn budget(evaluations: u64) -> Budget {
    Budget { time_ms: 60_000, evaluations }
}

#[test]
fn the_evaluator_confirms_what_each_algorithm_says() {
    let running = AtomicBool::new(false);
    let mut runs = 0;
    for (name, _) in names() {
        let instance = generated(name).unwrap();
        let kind = instance.kind();
        for algorithm in ALGORITHMS.iter().filter(|it| it.solves.contains(&kind)) {
            let found = algorithm.run(&instance, 7, budget(30_000), &running).unwrap();
            let value = instance.evaluate(&found.solution).unwrap();
            let best = instance.best_known.unwrap();
            let claimed = if kind.maximizes() { -found.cost } else { found.cost };
            // Rankings are only believed by those who make them.
            let agrees = kind == ProblemKind::Ranking || (value - claimed).abs() < 1e-6;
            assert!(agrees, "{} on {name}: {claimed} is {value}", algorithm.id);
            let beats = if kind.maximizes() { value > best + 1e-9 } else { value < best };
            // Only these two have a planted solution that is not proven to be the best.
            let may = matches!(kind, ProblemKind::Communities | ProblemKind::Partition);
            assert!(may || !beats, "{} on {name}: {value} is better than {best}", algorithm.id);
            runs += 1;
        }
    }
    assert!(runs >= 30, "{runs}");
}

#[test]
fn the_same_seed_gives_the_same_solution() {
    let running = AtomicBool::new(false);
    for name in ["qap-grid-25", "tsp-grid-100", "clique-200", "architectures-15625"] {
        let instance = generated(name).unwrap();
        for algorithm in ALGORITHMS.iter().filter(|it| it.solves.contains(&instance.kind())) {
            let run = |seed| algorithm.run(&instance, seed, budget(5_000), &running).unwrap().solution;
            assert_eq!(run(3), run(3), "{} on {name}", algorithm.id);
        }
    }
}

#[test]
fn a_run_ends_in_time_and_when_it_is_cancelled() {
    let instance = generated("qap-grid-64").unwrap();
    for algorithm in ALGORITHMS.iter().filter(|it| it.solves.contains(&ProblemKind::Qap)) {
        let short = Budget { time_ms: 30, evaluations: 0 };
        let took = algorithm.run(&instance, 1, short, &AtomicBool::new(false)).unwrap().took;
        assert!(took.as_millis() < 2_000, "{}: {took:?}", algorithm.id);
        let long = Budget { time_ms: 600_000, evaluations: 0 };
        assert!(algorithm.run(&instance, 1, long, &AtomicBool::new(true)).unwrap().took.as_secs() < 10);
    }
}

#[test]
fn a_run_of_slow_evaluations_ends_after_the_first_that_is_late() {
    let instance = generated("tsp-grid-400").unwrap();
    let greedy = algorithm_by_id("greedy").unwrap();
    let late = greedy.run(&instance, 1, Budget { time_ms: 0, evaluations: 0 }, &AtomicBool::new(false));
    let cancelled = greedy.run(&instance, 1, budget(0), &AtomicBool::new(true));
    assert_eq!([late, cancelled].map(|found| found.unwrap().evaluations), [1, 1]);
}

#[test]
fn good_algorithms_find_planted_solutions() {
    let running = AtomicBool::new(false);
    let gap = |id: &str, name: &str, evaluations| {
        let instance = generated(name).unwrap();
        let found = algorithm_by_id(id).unwrap().run(&instance, 11, budget(evaluations), &running).unwrap();
        let (value, best) = (instance.evaluate(&found.solution).unwrap(), instance.best_known.unwrap());
        (value - best).abs() / best
    };
    assert!(gap("tabu_search", "qap-grid-25", 3_000_000) < 0.05);
    assert!(gap("memetic", "tsp-grid-100", 3_000_000) < 0.03);
    assert!(gap("clique_search", "clique-200", 50_000) == 0.0);
    assert!(gap("louvain", "communities-300", 50_000) < 0.02);
    assert!(gap("spectral_partitioning", "partition-200", 500_000) < 0.02);
    assert!(gap("pagerank", "ranking-500", 1_000_000) < 1e-9);
    assert!(gap("bayesian_search", "architectures-15625", 600) < 0.03);
}
