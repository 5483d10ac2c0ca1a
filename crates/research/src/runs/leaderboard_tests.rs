//! The leaderboard from raw runs.

use super::*;
use crate::id::RecordId;
use crate::solvers::Milestone;

const BUDGET: Budget = Budget { time_ms: 10, evaluations: 0 };

/// Ten runs of an algorithm on each instance of its domain. They reach `share` of the best solution
/// after `us`.
pub(crate) fn measured_runs(algorithm: &str, domain: Domain, share: f64, us: u64) -> Vec<Run> {
    let solves = ALGORITHMS.iter().find(|it| it.id == algorithm).unwrap().solves;
    let instances = standard_instances();
    let of = instances[&domain].iter().filter(|(_, kind, _)| solves.contains(kind));
    of.flat_map(|(instance, problem, best)| {
        (1..=SEEDS).map(move |seed| {
            let objective = if problem.maximizes() { best * share } else { best / share };
            let cost = if problem.maximizes() { -objective } else { objective };
            Run {
                id: RecordId::generate(),
                algorithm: algorithm.to_owned(),
                version: 1,
                instance: (*instance).to_owned(),
                instance_hash: standard_hash(instance).unwrap().clone(),
                domain,
                problem: *problem,
                seed,
                budget: BUDGET,
                objective,
                best_known: Some(*best),
                took_ms: 10.0,
                evaluations: 1,
                milestones: vec![Milestone { us, cost }],
                machine: String::new(),
                at: Time(seed),
                by: None,
            }
        })
    })
    .collect()
}

fn board(runs: &[Run]) -> Board {
    Board::new(ContentId::of(b""), &runs.iter().collect::<Vec<_>>(), BUDGET, 7)
}

#[test]
fn algorithms_are_ranked_by_what_was_measured() {
    let domain = Domain::Optimization;
    let mut all = measured_runs("local_search", domain, 0.9, 8_000);
    all.extend(measured_runs("memetic", domain, 1.0, 2_000));
    all.extend(measured_runs("greedy", domain, 0.5, 10));
    // Not enough seeds for a rank.
    all.extend(measured_runs("genetic", domain, 1.0, 10).into_iter().filter(|run| run.seed < 10));
    let board = board(&all);
    let entries = board.entries(Some(domain));
    let ranked: Vec<_> = entries.iter().filter(|it| it.rank.is_some()).collect();
    assert_eq!(
        ranked.iter().map(|it| it.id.as_str()).collect::<Vec<_>>(),
        ["memetic", "local_search", "greedy"]
    );
    assert_eq!(ranked.iter().map(|it| it.rank).collect::<Vec<_>>(), [Some(1), Some(2), Some(3)]);
    assert_eq!(
        (ranked[0].quality, ranked[0].speedup, ranked[1].speedup),
        (Some(100.0), Some(4.0), Some(1.0))
    );
    assert_eq!(
        (ranked[2].quality, ranked[2].speedup),
        (Some(50.0), None),
        "it is never as good as the baseline"
    );
    let genetic = entries.iter().find(|it| it.id == "genetic").unwrap();
    assert_eq!((genetic.rank, genetic.missing_runs), (None, 4));
    assert_eq!(board.missing_seeds("genetic", "qap-grid-25", ""), Some((10, 10)));
    assert_eq!(board.missing_seeds("memetic", "qap-grid-25", ""), None);
    assert_eq!(board.missing_seeds("memetic", "qap-grid-25", "another machine"), Some((1, 10)));
    assert_eq!(board.missing_seeds("tabu_search", "qap-grid-25", ""), Some((1, 10)));
}

#[test]
fn samples_come_last_and_are_never_ranked() {
    let board = board(&measured_runs("greedy", Domain::Optimization, 0.1, 10));
    let page = board.page(None, |entry| entry.quality, true, (0, 1_000));
    let first_sample = page.entries.iter().position(|it| !it.measured).unwrap();
    assert!(page.entries[first_sample..].iter().all(|it| !it.measured && it.rank.is_none()));
    assert_eq!(page.entries[first_sample..].len(), 64);
    assert!(page.entries.iter().filter(|it| !it.measured).all(|it| it.provenance.is_some()));
    let measured = board.page(None, |entry| entry.quality, false, (0, 1));
    assert_eq!((measured.entries.len(), measured.total_entries), (1, page.total_entries - 64));
}

#[test]
fn other_budgets_and_versions_do_not_count() {
    let mut all = measured_runs("greedy", Domain::Optimization, 1.0, 10);
    all.iter_mut().for_each(|run| run.budget.time_ms = 99);
    let mut old = measured_runs("memetic", Domain::Optimization, 1.0, 10);
    old.iter_mut().for_each(|run| run.version = 0);
    all.extend(old);
    assert!(board(&all).entries(None).iter().all(|entry| entry.rank.is_none()));
}

#[test]
fn the_trend_is_that_of_the_last_two_runs() {
    let trend = |last: f64| {
        let mut all = measured_runs("greedy", Domain::Optimization, 0.8, 10);
        let latest = all.iter_mut().rfind(|run| run.seed == 10).unwrap();
        (latest.objective, latest.at) = (latest.best_known.unwrap() / last, Time(99));
        let board = board(&all);
        board.entries(None).iter().find(|it| it.id == "greedy").unwrap().trend
    };
    assert_eq!([trend(0.9), trend(0.8), trend(0.7)], [Trend::Up, Trend::Stable, Trend::Down]);
}

#[test]
fn nobody_can_choose_the_seeds_that_count() {
    let domain = Domain::Optimization;
    let mut all = measured_runs("memetic", domain, 0.8, 10);
    let honest = board(&all).entries(Some(domain))[0].quality;
    // Fifty runs with the luckiest seed, and others that were tried out.
    let lucky: Vec<Run> = measured_runs("memetic", domain, 1.0, 10);
    for seed in 100..150 {
        all.extend(lucky.iter().map(|run| Run { seed, ..run.clone() }));
    }
    all.extend((0..50).flat_map(|_| lucky.iter().filter(|run| run.seed == 3).cloned()));
    let now = board(&all).entries(Some(domain))[0].quality;
    assert!(honest.is_some() && now <= honest.map(|quality| quality * 1.05), "{now:?} {honest:?}");
}

#[test]
fn a_baseline_whose_runs_differ_still_gives_a_speedup() {
    let domain = Domain::Optimization;
    let mut all = measured_runs("memetic", domain, 1.0, 2_000);
    for (half, share) in [(0, 0.8), (1, 0.9)] {
        let runs = measured_runs("local_search", domain, share, 8_000);
        all.extend(runs.into_iter().filter(|run| run.seed % 2 == half));
    }
    let board = board(&all);
    let entries = board.entries(Some(domain));
    assert_eq!(entries.iter().find(|it| it.id == "memetic").unwrap().speedup, Some(4.0));
}
