//! Makes backups on schedule while a server runs.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use prometheus::{IntCounter, IntGauge, Registry};
use tokio::sync::oneshot;

use super::{BackupError, BackupOptions, BackupSource, Backups, DAMAGED, NewBackup, time_by, time_of};
use base::Clock;
use store::Store;
use telemetry::register::{counter, gauge};
use telemetry::{MetricGroup, Metrics};

/// How long to wait after a failure, at most.
const RETRY: Duration = Duration::from_secs(600);

/// The metrics of backups.
#[derive(Debug)]
struct BackupMetrics {
    made: IntCounter,
    failed: IntCounter,
    last: IntGauge,
    failing: IntGauge,
    unmanaged: IntGauge,
}

impl MetricGroup for BackupMetrics {
    fn register(of: &Registry) -> Self {
        let last = "Time of the last backup, in seconds since the Unix epoch";
        Self {
            made: counter(of, "helios_backups_total", "Backups made"),
            failed: counter(of, "helios_backup_failures_total", "Failures to make or delete backups"),
            last: gauge(of, "helios_backup_timestamp_seconds", last),
            failing: gauge(of, "helios_backup_failing", "1 if the last attempt to make a backup has failed"),
            unmanaged: gauge(of, "helios_backups_unmanaged", "Backups that backup.keep never deletes"),
        }
    }
}

/// The time of the last backup on schedule, in milliseconds since the Unix epoch; `None` if none
/// was made yet.
pub fn last_backup(metrics: &Metrics) -> Option<u64> {
    let seconds = metrics.group::<BackupMetrics>().last.get();
    u64::try_from(seconds).ok().filter(|seconds| *seconds > 0).map(|seconds| seconds * 1_000)
}

/// Whether the last attempt to make a backup on schedule has failed.
pub fn is_failing(metrics: &Metrics) -> bool {
    metrics.group::<BackupMetrics>().failing.get() > 0
}

/// Makes a backup whenever the last one is older than `every`, also if that was before a restart.
/// `patience` is how much older the last one may get: nodes that share a place take turns by it.
/// Completes when the store is closed.
pub async fn run_schedule<Patience: Future<Output = Duration>>(
    options: BackupOptions,
    store: Store,
    patience: impl Fn() -> Patience,
) {
    let every = options.every.get();
    if every.is_zero() {
        return;
    }
    let metrics = store.metrics().group::<BackupMetrics>();
    let options = Arc::new(options);
    let (mut started, mut wait) = (None, Duration::ZERO);
    loop {
        tokio::select! {
            () = tokio::time::sleep(wait) => {}
            () = store.ended() => return,
        }
        let patience = tokio::select! {
            patience = patience() => patience,
            () = store.ended() => return,
        };
        // Others may be about to make the first one.
        let started = started.get_or_insert_with(Instant::now);
        if let Some(left) = patience.checked_sub(started.elapsed()).filter(|left| !left.is_zero()) {
            tokio::select! {
                () = show_last_backup(Arc::clone(&options), store.clone(), &metrics) => {}
                () = store.ended() => return,
            }
            // Whose turn it is may be known sooner.
            wait = left.min(RETRY);
            continue;
        }
        let (due, source) = (every + patience, BackupSource::Store(store.clone()));
        let (options, clock) = (Arc::clone(&options), store.clock().clone());
        let data_dir = store.options().data_dir.clone();
        let (done, result) = oneshot::channel();
        let work = move || drop(done.send(back_up_if_due((&options, due), &clock, &source, &data_dir)));
        // A thread of its own: the end of the process does not wait for a slow bucket.
        let thread = std::thread::Builder::new().name("backup".into()).spawn(work);
        let result = tokio::select! {
            result = result => result,
            () = store.ended() => return,
        };
        metrics.failing.set(i64::from(!matches!(result, Ok(Ok(Made { is_damaged: false, .. })))));
        wait = match result {
            Ok(Ok(Made { at, new, prune_error, unmanaged, .. })) => {
                metrics.unmanaged.set(unmanaged as i64);
                metrics.last.set(at.as_second());
                if let Some(NewBackup { name, problem }) = new {
                    metrics.made.inc();
                    tracing::info!(name, "a backup was made");
                    if let Some(problem) = problem {
                        metrics.failed.inc();
                        tracing::error!(%problem, "a universe is incomplete in the backup");
                    }
                }
                if let Some(error) = prune_error {
                    metrics.failed.inc();
                    tracing::error!(%error, "an old backup cannot be deleted");
                }
                let age = Duration::try_from(time_by(store.clock()).duration_since(at)).unwrap_or_default();
                until_next_check(age, every, patience)
            }
            Ok(Err(error)) => {
                metrics.failed.inc();
                let error: &dyn std::error::Error = &error;
                tracing::error!(error, "no backup was made");
                due.min(RETRY)
            }
            Err(_) => {
                metrics.failed.inc();
                tracing::error!(error = ?thread.err(), "no backup was made: its thread has ended");
                due.min(RETRY)
            }
        };
    }
}

/// Puts the last backup into the metrics, while it is not the turn of this node to make one.
async fn show_last_backup(options: Arc<BackupOptions>, store: Store, metrics: &BackupMetrics) {
    let (done, listed) = oneshot::channel();
    let (now, source) = (time_by(store.clock()), BackupSource::Store(store));
    let list = move || drop(done.send(Backups::open(&options).and_then(|all| survey(&all, &source, now))));
    // A failure is reported at its turn.
    let _ = std::thread::Builder::new().name("backup".into()).spawn(list);
    if let Ok(Ok((last, unmanaged))) = listed.await {
        metrics.last.set(last.map_or(0, |(at, _)| at.as_second()));
        metrics.unmanaged.set(unmanaged as i64);
    }
}

/// Returns the time of the last backup of a source and whether it is damaged, and the number of
/// backups that the source does not manage.
fn survey(
    backups: &Backups,
    source: &BackupSource,
    now: Timestamp,
) -> Result<(Option<(Timestamp, bool)>, usize), BackupError> {
    let (own, others): (Vec<_>, Vec<_>) = backups.list()?.into_iter().partition(|name| source.manages(name));
    let made = own.iter().filter_map(|name| Some((time_of(name)?, name.ends_with(DAMAGED))));
    // Those from the future were made when the clock was wrong.
    Ok((made.filter(|(at, _)| *at <= now).max(), others.len()))
}

/// How long to sleep if the last backup has this age. The patience of a node may end early: nodes
/// that slept through all of it would wake together, and each make a backup.
fn until_next_check(age: Duration, every: Duration, patience: Duration) -> Duration {
    let while_overdue = (every + patience).saturating_sub(age).min(every / 16);
    every.saturating_sub(age).max(while_overdue).max(Duration::from_millis(100))
}

/// The time of the last backup, and the backup itself if it is new.
struct Made {
    at: Timestamp,
    is_damaged: bool,
    new: Option<NewBackup>,
    /// Why older ones were not deleted.
    prune_error: Option<BackupError>,
    /// How many backups of other histories are in the same place.
    unmanaged: usize,
}

fn back_up_if_due(
    (options, every): (&BackupOptions, Duration),
    clock: &Clock,
    source: &BackupSource,
    data_dir: &Path,
) -> Result<Made, BackupError> {
    let backups = Backups::open(options)?;
    let now = time_by(clock);
    let (last, unmanaged) = survey(&backups, source, now)?;
    if let Some((at, is_damaged)) = last
        && Duration::try_from(now.duration_since(at)).unwrap_or_default() < every
    {
        return Ok(Made { at, is_damaged, new: None, prune_error: None, unmanaged });
    }
    // Incomplete backups may hold the disk space that this one needs.
    if let Err(error) = backups.delete_leftovers(now) {
        tracing::warn!(%error, "an incomplete backup cannot be deleted");
    }
    let new = backups.with_staging(data_dir, |staging| backups.create(source, staging, clock))?;
    let at = time_of(&new.name).unwrap_or(now);
    // Others may have been made by hand meanwhile.
    let prune_error = backups.keep_newest(source, options.keep, at.max(time_by(clock))).err();
    Ok(Made { at, is_damaged: new.problem.is_some(), new: Some(new), prune_error, unmanaged })
}

#[cfg(test)]
#[path = "schedule_tests.rs"]
mod tests;

#[test]
fn the_age_of_a_backup_is_measured_by_the_clock_that_has_named_it() {
    let home = tempfile::tempdir().unwrap();
    let data = store::StoreOptions { data_dir: home.path().join("data"), ..Default::default() };
    let source = BackupSource::Store(Store::open(&data, store::StoreDeps::default()).unwrap());
    let every = Duration::from_secs(3_600);
    // The system's clock is a day ahead of the cluster's, or a day behind.
    for skew_ms in [-86_400_000, 86_400_000] {
        let to = home.path().join(skew_ms.to_string()).display().to_string();
        let options = BackupOptions { to, keep: 2, ..BackupOptions::default() };
        let clock = Clock::manual(Clock::default().now_ms().saturating_add_signed(skew_ms));
        for is_due in [true, false, true, false, true] {
            let made = back_up_if_due((&options, every), &clock, &source, &data.data_dir);
            assert_eq!(made.unwrap().new.is_some(), is_due);
            clock.advance_ms(31 * 60_000);
        }
        assert_eq!(Backups::open(&options).unwrap().list().unwrap().len(), 2);
    }
}

#[test]
fn an_old_leftover_is_deleted_although_the_next_backup_fails() {
    let home = tempfile::tempdir().unwrap();
    let leftover = home.path().join(".backup-20201224T063000Z-00000000");
    std::fs::create_dir(&leftover).unwrap();
    let options = BackupOptions { to: home.path().display().to_string(), ..BackupOptions::default() };
    let missing = BackupSource::Files(home.path().join("missing"));
    assert!(back_up_if_due((&options, RETRY), &Clock::default(), &missing, Path::new("unused")).is_err());
    assert!(!leftover.exists());
}

#[test]
fn a_node_that_waits_for_others_checks_its_turn_again_once_a_backup_is_due() {
    let minutes = Duration::from_mins;
    for (age, patience, sleep) in [(0, 0, 160), (155, 0, 5), (0, 80, 160), (160, 80, 10), (235, 80, 5)] {
        assert_eq!(until_next_check(minutes(age), minutes(160), minutes(patience)), minutes(sleep));
    }
}

#[test]
fn a_server_that_has_lost_its_data_keeps_the_backups_from_before() {
    let (home, clock) = (tempfile::tempdir().unwrap(), Clock::manual(1_795_000_000_000));
    let to = home.path().join("backups").display().to_string();
    let options = BackupOptions { to, keep: 1, ..BackupOptions::default() };
    const OLDER_VERSION: &str = "backup-20201224T063000Z";
    std::fs::create_dir_all(Path::new(&options.to).join(OLDER_VERSION).join("backup.json")).unwrap();
    let names = ["full", "full", "empty", "empty"].map(|directory| {
        let data = store::StoreOptions { data_dir: home.path().join(directory), ..Default::default() };
        let source = BackupSource::Store(Store::open(&data, store::StoreDeps::default()).unwrap());
        clock.advance_ms(60_000);
        let made = back_up_if_due((&options, Duration::from_secs(1)), &clock, &source, &data.data_dir);
        made.unwrap().new.unwrap().name
    });
    assert_eq!(Backups::open(&options).unwrap().list().unwrap(), [OLDER_VERSION, &names[1], &names[3]]);
}
