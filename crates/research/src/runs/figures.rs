//! Numbers of the leaderboard from single runs. Pure.

use super::leaderboard::Trend;
use super::run::Run;
use crate::id::Time;

/// Changes up to this share are no trend.
const STABLE: f64 = 0.01;

/// The middle value; the mean of both if there are two.
pub(crate) fn median(mut values: Vec<f64>) -> Option<f64> {
    values.sort_by(f64::total_cmp);
    let middle = values.len() / 2;
    match values.len() {
        0 => None,
        count if count % 2 == 1 => Some(values[middle]),
        _ => Some((values[middle - 1] + values[middle]) / 2.0),
    }
}

/// The time that the baseline needs for its median solution, by that of the algorithm for one that
/// is as good. `None` if more than half of the runs are never as good. Only runs on the machine of
/// the latest one count: times of others cannot be compared.
pub(super) fn speedup(cell: &[&Run], baseline: &[&Run]) -> Option<f64> {
    let machine = &cell.iter().max_by_key(|run| run.at)?.machine;
    let (cell, baseline) = (on(machine, cell), on(machine, baseline));
    let sign = |run: &Run| if run.problem.maximizes() { -1.0 } else { 1.0 };
    let wanted = median(baseline.iter().map(|run| sign(run) * run.objective).collect())?;
    let until = |run: &&Run| -> f64 {
        // Rankings are judged by their own scores, so their end counts.
        let reached = run.milestones.iter().find(|it| it.cost <= wanted + 1e-9 * wanted.abs());
        match (sign(run) * run.objective <= wanted + 1e-9 * wanted.abs(), reached) {
            (true, Some(reached)) => reached.us.max(1) as f64,
            (true, None) => run.took_ms * 1_000.0,
            (false, _) => f64::INFINITY,
        }
    };
    // The lower median: half of the baseline's own runs may never reach its median solution.
    let time_of = |runs: &[&Run]| {
        let mut times: Vec<f64> = runs.iter().map(until).collect();
        times.sort_by(f64::total_cmp);
        times.get(times.len().checked_sub(1)? / 2).copied()
    };
    let (theirs, mine) = (time_of(&baseline)?, time_of(&cell)?);
    (theirs.is_finite() && mine.is_finite()).then(|| theirs / mine.max(1.0))
}

fn on<'a>(machine: &str, runs: &[&'a Run]) -> Vec<&'a Run> {
    runs.iter().copied().filter(|run| run.machine == machine).collect()
}

/// Where the quality goes: the last run, by the one before on the same instance. `scores` are in
/// the order of time.
pub(super) fn trend(scores: &[(Time, &str, f64)]) -> Trend {
    let Some(((_, instance, after), earlier)) = scores.split_last() else { return Trend::Stable };
    match earlier.iter().rev().find(|(_, it, _)| it == instance) {
        Some((.., before)) if *after > before * (1.0 + STABLE) => Trend::Up,
        Some((.., before)) if *after < before * (1.0 - STABLE) => Trend::Down,
        _ => Trend::Stable,
    }
}
