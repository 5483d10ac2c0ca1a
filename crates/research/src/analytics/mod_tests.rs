//! Statistics by value: from examinations and runs whose numbers are known.

use accounts::AuditLog;
use base::{Clock, DurationOption};
use store::{AtomicCommit, Store, StoreDeps, StoreOptions};
use tempfile::TempDir;

use super::*;
use crate::runs::{insert_runs, measured_runs};
use crate::{Research, ResearchOptions};

/// 2025-04-10, noon in UTC.
const NOW_MS: u64 = 1_744_286_400_000;

fn open() -> (TempDir, Analytics) {
    let dir = tempfile::tempdir().unwrap();
    let options = StoreOptions { data_dir: dir.path().to_owned(), ..StoreOptions::default() };
    let deps = StoreDeps { clock: Clock::manual(NOW_MS), ..StoreDeps::default() };
    let store = Store::open(&options, deps).unwrap();
    let options = ResearchOptions { budget: DurationOption::millis(10), ..ResearchOptions::default() };
    let audit = AuditLog::new(&store, 1_000, 0);
    (dir, Research::open(&store, &options, &audit, None, None, (None, None)).unwrap().analytics)
}

async fn examined(analytics: &Analytics, all: &[(&str, f64, u64)]) {
    let records = &analytics.hypotheses.records;
    let commands = all.iter().map(|(at, quality, duration_us)| {
        let at = Time(at.parse::<jiff::Timestamp>().unwrap().as_millisecond() as u64);
        let (domain, quality, duration_us) = (Domain::Ml, *quality, *duration_us);
        let validation = Validation { at, domain, quality, confidence: 1.0, refuted: false, duration_us };
        records.put(RecordId::first_at(at.0), &validation)
    });
    let commit = AtomicCommit { commands: commands.collect(), ..AtomicCommit::default() };
    records.store.commit(commit).await.unwrap();
}

#[tokio::test]
async fn a_month_has_its_own_examinations() {
    let (_dir, analytics) = open();
    let all = [
        ("2025-03-01T00:00:00Z", 90.0, 1),
        ("2025-03-05T09:10:00Z", 50.0, 1),
        ("2025-03-31T21:59:59Z", 70.0, 1),
        ("2025-04-01T00:00:00Z", 10.0, 1),
        ("2025-03-07T21:00:00Z", 90.0, 1),
    ];
    examined(&analytics, &all).await;
    let march = MonthlyReport {
        month: "2025-03".into(),
        total_validations: 4,
        avg_quality: Some(75.0),
        // 70 itself is none.
        success_rate: Some(0.5),
        peak_time: Some(21),
    };
    assert_eq!(analytics.monthly(Some("2025-03")).unwrap(), march);
    assert_eq!(analytics.monthly(None).unwrap().total_validations, 1);
    let none = analytics.monthly(Some("2024-02")).unwrap();
    assert_eq!((none.total_validations, none.avg_quality, none.peak_time), (0, None, None));
}

#[tokio::test]
async fn trends_have_each_day_and_their_slope() {
    let (_dir, analytics) = open();
    let all = [
        ("2025-04-08T00:00:00Z", 40.0, 1_000),
        ("2025-04-08T23:59:59Z", 60.0, 9_000),
        ("2025-04-10T01:00:00Z", 80.0, 2_000),
        ("2025-04-07T23:59:59Z", 1.0, 1),
    ];
    examined(&analytics, &all).await;
    let Trends { days, slope } = analytics.trends(3).unwrap();
    let first = TrendDay {
        day: "2025-04-08".into(),
        validations: 2,
        mean_quality: Some(50.0),
        success_rate: Some(0.0),
        p95_duration_ms: Some(9.0),
    };
    assert_eq!((&days[0], days[1].validations, days[1].mean_quality), (&first, 0, None));
    assert_eq!((days[2].mean_quality, days[2].success_rate, slope), (Some(80.0), Some(1.0), Some(15.0)));
    assert_eq!(analytics.trends(1).unwrap().slope, None, "one day has no direction");

    let curve = analytics.domain(Domain::Ml).learning_curve;
    assert_eq!(curve[6], Some(0.453), "four examinations of the last seven days");
    assert_eq!(analytics.domain(Domain::Nas).learning_curve, [None; 7]);
    let progress = analytics.statistics(Domain::Ml).learning_progress;
    assert_eq!((progress.current, progress.improvements[6], progress.target), (Some(0.453), None, 0.95));
}

#[tokio::test]
async fn algorithms_are_summed_up_compared_and_chosen_by_what_was_measured() {
    let (_dir, analytics) = open();
    let domain = Domain::Optimization;
    let empty = analytics.statistics(domain);
    assert_eq!((empty.total_algorithms, empty.avg_quality, empty.max_speedup), (0, None, None));
    for (algorithm, share, us) in [("memetic", 1.0, 2_000), ("local_search", 0.9, 8_000), ("greedy", 0.5, 10)]
    {
        insert_runs(&analytics.runs, &measured_runs(algorithm, domain, share, us)).await;
    }
    let of = analytics.statistics(domain);
    assert_eq!((of.total_algorithms, of.avg_quality, of.min_quality), (3, Some(80.0), Some(50.0)));
    // The greedy one is never as good as the baseline.
    assert_eq!((of.avg_speedup, of.max_speedup, of.state_of_art), (Some(2.5), Some(4.0), Some(1.0)));
    assert_eq!(of.coverage.values().sum::<usize>(), 3);

    let ids = ["memetic", "local_search", "greedy"].map(str::to_owned);
    let (_, compared) = analytics.compare(&ids, None).unwrap();
    let first = &compared[0];
    assert_eq!(
        (first.quality_difference, first.speedup_ratio, first.tests_difference),
        (Some(10.0), Some(4.0), 0)
    );
    let winners = ["quality", "speedup"].map(|by| (by.to_owned(), "memetic".to_owned()));
    assert_eq!(first.winners, winners.into());
    assert_eq!((compared.len(), compared[1].speedup_ratio), (3, None));

    let chosen = |least| -> Vec<(String, f64)> {
        let all = analytics.select(domain, least).into_iter();
        all.map(|it| (it.algorithm.id, it.score)).collect()
    };
    assert_eq!(chosen(60.0), [("memetic".to_owned(), 1.0), ("local_search".to_owned(), 0.659)]);
    assert_eq!(chosen(0.0)[2], ("greedy".to_owned(), 0.333));
    let next = |used: &[String]| analytics.recommended(&[Domain::Quantum, domain], used)[0].id.clone();
    assert_eq!([next(&[]), next(&ids[..1])], ["memetic", "local_search"]);
    assert!(analytics.recommended(&[domain], &ids).is_empty());
}
