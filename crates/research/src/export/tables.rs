//! The tables of algorithms.

use super::report::{ReportTable, TableCell};
use crate::runs::BoardEntry;

/// The name of an algorithm. Numbers of samples must not pass for measured ones, in whatever
/// format.
fn name(entry: &BoardEntry) -> TableCell {
    match entry.measured {
        true => entry.name.as_str().into(),
        false => format!("{} (sample, not measured)", entry.name).into(),
    }
}

fn kind(entry: &BoardEntry) -> TableCell {
    format!("{:?}", entry.r#type).to_lowercase().into()
}

/// How many entries were measured. The board lists them first.
fn measured(entries: &[&BoardEntry]) -> Option<usize> {
    Some(entries.iter().filter(|entry| entry.measured).count())
}

/// The catalogue, in the order and with the names that existing clients read.
pub(super) fn algorithms(entries: &[&BoardEntry]) -> ReportTable {
    let mut table =
        ReportTable::new("Algorithms", &["name", "domain", "type", "quality", "speedup", "tests"]);
    table.measured = measured(entries);
    table.rows = entries
        .iter()
        .map(|entry| {
            let numbers = [entry.quality, entry.speedup, Some(entry.tests as f64)].map(TableCell::from);
            [name(entry), entry.domain.as_str().into(), kind(entry)].into_iter().chain(numbers).collect()
        })
        .collect();
    table
}

/// The leaderboard.
pub(super) fn leaderboard(entries: &[&BoardEntry]) -> ReportTable {
    let columns = ["rank", "name", "domain", "quality", "speedup", "tests", "latest_score", "trend"];
    let mut table = ReportTable::new("Leaderboard", &columns);
    table.measured = measured(entries);
    table.rows = entries
        .iter()
        .map(|entry| {
            vec![
                entry.rank.map(|rank| rank as f64).into(),
                name(entry),
                entry.domain.as_str().into(),
                entry.quality.into(),
                entry.speedup.into(),
                (entry.tests as f64).into(),
                entry.latest_score.into(),
                format!("{:?}", entry.trend).to_lowercase().into(),
            ]
        })
        .collect();
    table
}
