//! How long a node has run, in which role, and how its runs ended. Saved every few seconds, so that
//! a crash is known by the run that has no end.

use std::collections::{BTreeMap, VecDeque};

use openraft::ServerState;
use serde::{Deserialize, Serialize};

use super::RaftState;
use crate::reports::{NodeEvent, NodeRun, UptimeReport};

/// The runs and events that are kept.
const KEPT_MAX: usize = 1_000;

/// A clock that differs by more than this from the time that has passed was set.
const CLOCK_SET_MS: u64 = 10_000;

const DAY_MS: u64 = 86_400_000;

/// The uptime history of a node.
#[derive(Default, Debug, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Uptime {
    /// The current run is the last one.
    runs: VecDeque<NodeRun>,
    /// Milliseconds in each role.
    roles: BTreeMap<String, u64>,
    elections: u64,
    terms_as_leader: u64,
    restarts: u64,
    crashes: u64,
    events: VecDeque<NodeEvent>,
    #[serde(skip)]
    role: Option<ServerState>,
    /// The last term in which this node wanted to lead.
    #[serde(skip)]
    term: u64,
}

fn push<T>(to: &mut VecDeque<T>, item: T) {
    if to.len() == KEPT_MAX {
        to.pop_front();
    }
    to.push_back(item);
}

impl NodeRun {
    fn lasted(&self) -> u64 {
        self.seen.saturating_sub(self.began)
    }
}

impl Uptime {
    /// Begins a run, after those that were saved.
    pub(super) fn begin(mut saved: Self, now_ms: u64) -> Self {
        let mut event =
            |at, kind: &str| push(&mut saved.events, NodeEvent { at, r#type: kind.to_owned(), term: 0 });
        if let Some(before) = saved.runs.back() {
            saved.restarts += 1;
            if !before.stopped {
                saved.crashes += 1;
                event(before.seen, "crashed");
            }
        }
        event(now_ms, "started");
        push(&mut saved.runs, NodeRun { began: now_ms, seen: now_ms, stopped: false });
        saved
    }

    /// Counts the time since the last call, which the clock may not agree with.
    pub(super) fn tick(&mut self, RaftState { state, term, .. }: RaftState, now_ms: u64, passed_ms: u64) {
        let Some(run) = self.runs.back_mut() else { return };
        let expected = run.seen.saturating_add(passed_ms);
        if now_ms.abs_diff(expected) > CLOCK_SET_MS {
            // The run keeps its length.
            run.began = now_ms.saturating_sub(expected.saturating_sub(run.began));
        }
        run.seen = now_ms;
        let name = format!("{state:?}").to_lowercase();
        let elected = state == ServerState::Leader && (self.role, self.term) != (Some(state), term);
        // An election mostly takes less than the time between two looks.
        let candidate = elected || state == ServerState::Candidate;
        if candidate && std::mem::replace(&mut self.term, term) != term {
            self.elections += 1;
        }
        self.terms_as_leader += u64::from(elected);
        if self.role.replace(state) != Some(state) {
            push(&mut self.events, NodeEvent { at: now_ms, r#type: name.clone(), term });
        }
        *self.roles.entry(name).or_default() += passed_ms;
    }

    pub(super) fn mark_stopped(&mut self, stopped: bool) {
        if let Some(run) = self.runs.back_mut() {
            run.stopped = stopped;
        }
    }

    /// The time of all runs, and between them.
    fn totals(&self) -> (u64, u64) {
        let up = self.runs.iter().map(NodeRun::lasted).sum();
        let all = self
            .runs
            .front()
            .zip(self.runs.back())
            .map_or(0, |(first, last)| last.seen.saturating_sub(first.began));
        (up, all.saturating_sub(up))
    }

    /// The share of a period in which the node ran, in percent. Before its first start, nothing
    /// counts.
    fn share(&self, period_ms: u64) -> f64 {
        let (Some(first), Some(last)) = (self.runs.front(), self.runs.back()) else { return 100.0 };
        let from = last.seen.saturating_sub(period_ms).max(first.began);
        let up: u64 = self.runs.iter().map(|run| run.seen.saturating_sub(run.began.max(from))).sum();
        let all = last.seen.saturating_sub(from);
        if all == 0 { 100.0 } else { 100.0 * up as f64 / all as f64 }
    }

    pub(super) fn shares(&self) -> [(&'static str, f64); 4] {
        [("24h", DAY_MS), ("7d", 7 * DAY_MS), ("30d", 30 * DAY_MS), ("all", u64::MAX)]
            .map(|(name, period)| (name, self.share(period)))
    }

    /// The values of the metrics `raft_node_*`, in the order of `metrics::NODE_GAUGES`.
    pub(super) fn values(&self) -> [f64; 13] {
        let seconds = |ms: u64| ms as f64 / 1_000.0;
        let role = |name: &str| self.roles.get(name).copied().unwrap_or(0);
        let (up, down) = self.totals();
        [
            seconds(self.runs.back().map_or(0, NodeRun::lasted)),
            seconds(up),
            seconds(down),
            (self.restarts + 1) as f64,
            seconds(role("leader")),
            seconds(role("follower")),
            seconds(role("candidate")),
            self.elections as f64,
            self.terms_as_leader as f64,
            seconds(up) / self.crashes.max(1) as f64,
            role("leader") as f64 / up.max(1) as f64,
            self.restarts as f64,
            self.crashes as f64,
        ]
    }

    pub(super) fn report(&self, events: usize, runs: usize) -> UptimeReport {
        let lasted = || self.runs.iter().map(|run| run.lasted() / 1_000);
        let (up, down) = self.totals();
        let [.., mtbf, leadership, _, _] = self.values();
        UptimeReport {
            current_seconds: self.runs.back().map_or(0, NodeRun::lasted) / 1_000,
            total_uptime_seconds: up / 1_000,
            total_downtime_seconds: down / 1_000,
            longest_session_seconds: lasted().max(),
            shortest_session_seconds: lasted().min(),
            average_session_seconds: up / 1_000 / self.runs.len().max(1) as u64,
            uptime_percentage: self.shares().map(|(name, share)| (name.to_owned(), share)).into(),
            role_seconds: self.roles.iter().map(|(role, ms)| (role.clone(), ms / 1_000)).collect(),
            leadership_ratio: leadership,
            elections: self.elections,
            terms_as_leader: self.terms_as_leader,
            restarts: self.restarts,
            crashes: self.crashes,
            mtbf_seconds: mtbf,
            events: self.events.iter().rev().take(events).cloned().collect(),
            sessions: self.runs.iter().rev().take(runs).cloned().collect(),
        }
    }
}

#[test]
fn a_run_without_an_end_is_a_crash_and_the_time_until_the_next_one_counts_as_down() {
    let hour = 3_600_000;
    let state = |state| RaftState { state, term: 1, purged: 0 };
    let mut first = Uptime::begin(Uptime::default(), 0);
    first.tick(state(ServerState::Follower), hour, hour);
    first.tick(state(ServerState::Leader), 2 * hour, hour);
    first.mark_stopped(true);
    let mut second = Uptime::begin(first, 3 * hour);
    second.tick(state(ServerState::Candidate), 4 * hour, hour);
    let saved = serde_json::to_vec(&second).unwrap();
    let third = Uptime::begin(serde_json::from_slice(&saved).unwrap(), 4 * hour);
    let report = third.report(1, 10);
    assert_eq!((report.restarts, report.crashes), (2, 1));
    assert_eq!((report.total_uptime_seconds, report.total_downtime_seconds), (10_800, 3_600));
    assert_eq!(report.uptime_percentage["all"], 75.0);
    assert_eq!(
        report.role_seconds,
        ["follower", "leader", "candidate"].map(|role| (role.to_owned(), 3_600)).into()
    );
    assert_eq!(third.values()[4..7], [3_600.0; 3], "the gauges of the three roles");
    assert_eq!((report.events.len(), report.sessions.len()), (1, 3));
}

#[test]
fn a_clock_that_is_set_does_not_change_how_long_a_node_has_run() {
    let (hour, state) = (3_600_000, RaftState { state: ServerState::Leader, term: 1, purged: 0 });
    let mut uptime = Uptime::begin(Uptime::default(), 100 * hour);
    // Ten hours ahead, then twenty back.
    for now in [101, 112, 93, 94] {
        uptime.tick(state, now * hour, hour);
    }
    let report = uptime.report(0, 1);
    assert_eq!((report.current_seconds, report.role_seconds["leader"]), (14_400, 14_400));
}
