//! The retention of runs: which are kept, and which make room for new ones.

use std::collections::HashMap;

use super::run::Run;
use super::{Runs, SEEDS};
use crate::id::RecordId;
use crate::records;
use crate::webhooks::outbox;
use store::Command;

/// Runs of an algorithm that are kept besides those of the leaderboard. The oldest go.
const OTHERS_KEPT: usize = 2_000;

/// Runs of the leaderboard that are kept for each algorithm, instance and seed, whatever else is
/// run.
const STANDARD_KEPT: usize = 3;

/// The index of the runs that can count on the leaderboard.
pub(super) const STANDARD_RUNS: &str = "research:runs-standard:";

/// The part of [`STANDARD_RUNS`] with the runs of an algorithm on an instance.
pub(super) fn standard_index(algorithm: &str, instance: &str) -> String {
    format!("{STANDARD_RUNS}{}:", records::name(&format!("{algorithm} {instance}")))
}

impl Runs {
    /// The commands that store the runs of one job, and delete those that they displace.
    /// `can_count`: their instance and their budget are those of the leaderboard.
    pub(super) fn kept(&self, runs: &[Run], can_count: bool) -> Vec<Command> {
        let Some(last) = runs.last() else { return Vec::new() };
        let standard = standard_index(&last.algorithm, &last.instance);
        let [others, all] =
            ["runs-other", "runs-of"].map(|index| records::index(index, &records::name(&last.algorithm)));
        let (counting, rest): (Vec<&Run>, Vec<&Run>) =
            runs.iter().partition(|run| can_count && (1..=SEEDS).contains(&run.seed));
        let (superseded, staying) =
            (self.superseded(&standard, &counting), OTHERS_KEPT.saturating_sub(rest.len()));
        let oldest = records::newest::<Run>(&self.records.view(), &others, staying, usize::MAX).ids;
        let mut commands = Vec::new();
        for (index, added, deleted) in [(&standard, counting, superseded), (&others, rest, oldest)] {
            for run in added {
                commands.push(self.records.put(run.id, run));
                commands.extend([index, &all].map(|index| records::indexed(index, run.id)));
            }
            for id in deleted {
                commands.push(Command::delete(records::key(id).into_bytes()));
                commands.extend([index, &all].map(|index| records::unindexed(index, id)));
            }
        }
        commands.extend(runs.iter().filter_map(|run| outbox::put(&self.records, &run.event())));
        commands.extend(outbox::put_leaderboard(&self.records, last));
        commands
    }

    /// The runs of an index that have enough newer ones with their seed, once `added` are stored.
    fn superseded(&self, index: &str, added: &[&Run]) -> Vec<RecordId<Run>> {
        let view = self.records.view();
        let mut newer: HashMap<u64, usize> = added.iter().map(|run| (run.seed, 1)).collect();
        let ids = records::newest::<Run>(&view, index, 0, usize::MAX).ids;
        let superseded = self.records.each(&view, &ids).filter(|(_, run)| {
            let count = newer.entry(run.seed).or_default();
            *count += 1;
            *count > STANDARD_KEPT
        });
        superseded.map(|(id, _)| id).collect()
    }
}
