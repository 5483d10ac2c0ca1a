//! The leaderboard: algorithms by the median quality of runs that this server has measured, at the
//! same budget and on the same instances. Sample rows follow without a rank. Pure.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::SEEDS;
use super::figures::{median, speedup, trend};
use super::run::{Run, quality};
use super::standard::{Standard, standard_hash, standard_instances};
use crate::catalog::{AlgorithmType, SAMPLES, SampleAlgorithm};
use crate::domains::Domain;
use crate::id::Time;
use crate::solvers::{ALGORITHMS, Algorithm, Budget};
use trie::ContentId;

/// The trend of the quality of an algorithm, by its last two runs on one instance.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Trend {
    /// More than 1 % better.
    Up,
    /// More than 1 % worse.
    Down,
    /// About the same, or not known.
    #[default]
    Stable,
}

/// A line of the leaderboard.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BoardEntry {
    /// From 1; null without enough runs.
    pub rank: Option<usize>,
    /// The id of the algorithm.
    pub id: String,
    /// Its name.
    pub name: String,
    /// Its domain.
    pub domain: Domain,
    /// What it is compared as.
    pub r#type: AlgorithmType,
    /// The best known solution divided by the median of those that were found, in percent. The mean
    /// over all instances.
    pub quality: Option<f64>,
    /// How much sooner than the baseline it is as good; null if it never is.
    pub speedup: Option<f64>,
    /// Runs.
    pub tests: u64,
    /// The quality of the last run.
    pub latest_score: Option<f64>,
    /// The trend of its quality.
    pub trend: Trend,
    /// Whether these numbers were measured here. Those of sample rows were not.
    pub measured: bool,
    /// Runs that are missing before it is ranked.
    pub missing_runs: u64,
    /// Where a sample row comes from.
    pub provenance: Option<String>,
}

/// The leaderboard of a domain, or of all.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Leaderboard {
    /// The domain; null for all.
    pub domain: Option<Domain>,
    /// All entries, also those that are not in this page.
    pub total_entries: usize,
    /// The entries.
    pub entries: Vec<BoardEntry>,
    /// When a run was last added.
    pub updated_at: Time,
    /// Whether it was made for an earlier request.
    pub cached: bool,
    /// When it was made. Each new run makes it anew.
    pub made_at: Time,
}

/// The leaderboard of all domains, and the content that it was made of.
#[derive(Clone, Debug)]
pub struct Board {
    pub(super) content: ContentId,
    /// Whether it was made for an earlier request.
    pub is_cached: bool,
    /// When it was made.
    pub made_at: Time,
    updated_at: Time,
    entries: Vec<BoardEntry>,
    /// Seeds of each algorithm on each instance, with the machine that has run them.
    seeds: BTreeMap<(String, String), BTreeMap<u64, String>>,
}

/// The latest run of an algorithm on an instance with each of the seeds that count. Nobody can
/// choose better ones.
type Cell<'a> = BTreeMap<u64, &'a Run>;

impl Board {
    pub(super) fn new(content: ContentId, runs: &[&Run], budget: Budget, now_ms: u64) -> Self {
        let mut cells: BTreeMap<(&str, &str), Cell<'_>> = BTreeMap::new();
        let counts = |run: &&Run| {
            run.budget == budget
                && standard_hash(&run.instance) == Some(&run.instance_hash)
                && (1..=SEEDS).contains(&run.seed)
                && ALGORITHMS.iter().any(|it| it.id == run.algorithm && it.version == run.version)
        };
        for run in runs.iter().copied().filter(counts) {
            let kept =
                cells.entry((&run.algorithm, &run.instance)).or_default().entry(run.seed).or_insert(run);
            if run.at > kept.at {
                *kept = run;
            }
        }
        let mut entries: Vec<BoardEntry> = Vec::new();
        for (domain, instances) in standard_instances() {
            let solves = |it: &&Algorithm| instances.iter().any(|(_, kind, _)| it.solves.contains(kind));
            let measured = ALGORITHMS.iter().filter(solves).map(|it| entry(it, *domain, instances, &cells));
            let mut measured: Vec<BoardEntry> = measured.collect();
            measured.sort_by(before);
            let ranked = measured.iter_mut().filter(|entry| entry.missing_runs == 0);
            (1..).zip(ranked).for_each(|(rank, entry)| entry.rank = Some(rank));
            entries.extend(measured);
        }
        entries.extend(SAMPLES.iter().map(sample));
        let seeds = cells.iter().map(|((algorithm, instance), cell)| {
            (
                ((*algorithm).to_owned(), (*instance).to_owned()),
                cell.iter().map(|(seed, run)| (*seed, run.machine.clone())).collect(),
            )
        });
        let updated_at = runs.iter().map(|run| run.at).max().unwrap_or(Time(now_ms));
        Self { content, is_cached: false, made_at: Time(now_ms), updated_at, seeds: seeds.collect(), entries }
    }

    /// The seeds, from the first one to the last one, that an algorithm still has to be run with on
    /// an instance, on this machine: times of others cannot be compared.
    pub(super) fn missing_seeds(&self, algorithm: &str, instance: &str, machine: &str) -> Option<(u64, u64)> {
        let done = self.seeds.get(&(algorithm.to_owned(), instance.to_owned()));
        let is_missing = |seed: &u64| done.is_none_or(|done| done.get(seed).is_none_or(|it| it != machine));
        Some(((1..=SEEDS).find(is_missing)?, (1..=SEEDS).rev().find(is_missing)?))
    }

    /// All entries of a domain, or of all: measured ones first.
    pub fn entries(&self, domain: Option<Domain>) -> Vec<&BoardEntry> {
        let of_domain = |entry: &&BoardEntry| domain.is_none_or(|domain| entry.domain == domain);
        let mut entries: Vec<&BoardEntry> = self.entries.iter().filter(of_domain).collect();
        entries.sort_by(|a, b| before(a, b));
        entries
    }

    /// The entries of a domain, or of all. Without a domain, their ranks are those among all.
    pub fn ranked(&self, domain: Option<Domain>) -> Vec<BoardEntry> {
        let mut entries: Vec<BoardEntry> = self.entries(domain).into_iter().cloned().collect();
        let ranked = entries.iter_mut().filter(|entry| entry.rank.is_some());
        (1..).zip(ranked).for_each(|(rank, entry)| entry.rank = Some(rank));
        entries
    }

    /// A page of the leaderboard. `by` sorts measured entries by another number; samples stay
    /// behind them.
    pub fn page(
        &self,
        domain: Option<Domain>,
        by: impl Fn(&BoardEntry) -> Option<f64>,
        samples: bool,
        (offset, limit): (usize, usize),
    ) -> Leaderboard {
        let mut entries = self.ranked(domain);
        entries.retain(|entry| samples || entry.measured);
        entries.sort_by(|a, b| {
            b.measured.cmp(&a.measured).then(by(b).unwrap_or(f64::MIN).total_cmp(&by(a).unwrap_or(f64::MIN)))
        });
        Leaderboard {
            domain,
            total_entries: entries.len(),
            entries: entries.into_iter().skip(offset).take(limit).collect(),
            updated_at: self.updated_at,
            cached: self.is_cached,
            made_at: self.made_at,
        }
    }
}

/// The order: ranked ones first, by quality, speed-up, tests and id.
fn before(a: &BoardEntry, b: &BoardEntry) -> std::cmp::Ordering {
    let number = |number: Option<f64>| number.unwrap_or(f64::MIN);
    let is_ranked = |entry: &BoardEntry| entry.measured && entry.missing_runs == 0;
    (is_ranked(b).cmp(&is_ranked(a)))
        .then(b.measured.cmp(&a.measured))
        .then(number(b.quality).total_cmp(&number(a.quality)))
        .then(number(b.speedup).total_cmp(&number(a.speedup)))
        .then(b.tests.cmp(&a.tests))
        .then(a.id.cmp(&b.id))
}

fn entry(
    algorithm: &Algorithm,
    domain: Domain,
    instances: &[Standard],
    cells: &BTreeMap<(&str, &str), Cell<'_>>,
) -> BoardEntry {
    let solved: Vec<&Standard> =
        instances.iter().filter(|(_, kind, _)| algorithm.solves.contains(kind)).collect();
    let (mut qualities, mut speedups, mut tests, mut missing) = (Vec::new(), Vec::new(), 0, 0);
    let mut latest: Vec<(Time, &str, f64)> = Vec::new();
    let of = |algorithm: &'static str, instance: &'static str| -> Vec<&Run> {
        cells.get(&(algorithm, instance)).into_iter().flat_map(|cell| cell.values().copied()).collect()
    };
    for (name, kind, best) in &solved {
        let cell: Vec<&Run> = of(algorithm.id, name);
        let score = |run: &&Run| quality(*kind, run.objective, *best);
        tests += cell.len() as u64;
        missing += SEEDS.saturating_sub(cell.len() as u64);
        qualities.extend(median(cell.iter().map(score).collect()));
        latest.extend(cell.iter().map(|run| (run.at, *name, score(run))));
        speedups.extend(speedup(&cell, &of(kind.baseline(), name)));
    }
    latest.sort_by_key(|(at, ..)| *at);
    let rounded = |value: f64| (value * 100.0).round() / 100.0;
    let all = !qualities.is_empty() && qualities.len() == solved.len();
    let quality = all.then(|| qualities.iter().sum::<f64>() / qualities.len() as f64);
    // The geometric mean: twice and half as fast are as fast.
    let fast = !speedups.is_empty() && speedups.len() == solved.len();
    let speedup =
        fast.then(|| (speedups.iter().map(|it: &f64| it.ln()).sum::<f64>() / speedups.len() as f64).exp());
    BoardEntry {
        rank: None,
        id: algorithm.id.to_owned(),
        name: algorithm.name.to_owned(),
        domain,
        r#type: algorithm.kind,
        quality: quality.map(rounded),
        speedup: speedup.map(rounded),
        tests,
        latest_score: latest.last().map(|(.., score)| rounded(*score)),
        trend: trend(&latest),
        measured: true,
        missing_runs: missing,
        provenance: None,
    }
}

fn sample(row: &SampleAlgorithm) -> BoardEntry {
    BoardEntry {
        rank: None,
        id: row.id.to_owned(),
        name: row.name.to_owned(),
        domain: row.domain,
        r#type: row.kind,
        quality: row.claimed.map(|(quality, ..)| quality),
        speedup: row.claimed.map(|(_, speedup, _)| speedup),
        tests: row.claimed.map_or(0, |(.., tests)| tests),
        latest_score: None,
        trend: Trend::Stable,
        measured: false,
        missing_runs: 0,
        provenance: Some(row.provenance.to_owned()),
    }
}

#[cfg(test)]
#[path = "leaderboard_tests.rs"]
pub(super) mod leaderboard_tests;
