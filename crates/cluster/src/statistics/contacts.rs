//! How fast the other nodes answer, by the last requests to each of them.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use crate::reports::{LatencyReport, LatencyStatistics, PeerHealthSummary, PeerLatency};

/// The samples that are kept for each node and kind of request.
const SAMPLES_MAX: usize = 100;

/// A node counts as unreachable after so many failures in a row.
const FAILURES_MAX: u64 = 3;

/// A node that fails and whose last answer is older has no healthy connection.
const SILENCE_MAX_MS: u64 = 30_000;

/// For so long after an answer, the failures of other nodes with the same name are left out.
const NAME_HELD_MS: u64 = 2_000;

/// A kind of request.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum RequestKind {
    AppendEntries,
    RequestVote,
    InstallSnapshot,
}

impl RequestKind {
    pub(super) const ALL: [Self; 3] = [Self::AppendEntries, Self::RequestVote, Self::InstallSnapshot];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::AppendEntries => "append_entries",
            Self::RequestVote => "request_vote",
            Self::InstallSnapshot => "install_snapshot",
        }
    }
}

/// The last requests to all other nodes, by name.
#[derive(Default, Debug)]
pub(super) struct Contacts(BTreeMap<String, Contact>);

#[derive(Default, Debug)]
struct Contact {
    samples: BTreeMap<RequestKind, Samples>,
    /// When it has last answered.
    answered_ms: Option<u64>,
    /// The id of the node that has answered last. During a replacement, several have one name.
    answered_by: u64,
    failures_in_a_row: u64,
}

#[derive(Default, Clone, Debug)]
struct Samples {
    /// In milliseconds, oldest first.
    latest: VecDeque<f64>,
    total: u64,
    failures: u64,
}

impl Contacts {
    /// Counts a request to the node with this id and name. Returns whether it counts: a failure
    /// does not while another node answers under that name.
    pub(super) fn add(
        &mut self,
        (id, name): (u64, &str),
        kind: RequestKind,
        took: Option<Duration>,
        now_ms: u64,
    ) -> bool {
        if !self.0.contains_key(name) {
            self.0.insert(name.to_owned(), Contact::default());
        }
        let is_own = |contact: &&mut Contact| took.is_some() || !contact.is_of_other_than(id, now_ms);
        let Some(contact) = self.0.get_mut(name).filter(is_own) else { return false };
        let samples = contact.samples.entry(kind).or_default();
        samples.total += 1;
        match took {
            Some(took) => {
                (contact.answered_ms, contact.answered_by, contact.failures_in_a_row) = (Some(now_ms), id, 0);
                if samples.latest.len() == SAMPLES_MAX {
                    samples.latest.pop_front();
                }
                samples.latest.push_back(took.as_secs_f64() * 1_000.0);
            }
            None => {
                contact.failures_in_a_row += 1;
                samples.failures += 1;
            }
        }
        true
    }

    /// Forgets all other nodes. Returns their names.
    pub(super) fn keep(&mut self, members: &[String]) -> Vec<String> {
        self.0.extract_if(.., |name, _| !members.contains(name)).map(|(name, _)| name).collect()
    }

    /// For each node: its name, the time since its last answer, and its failures in a row.
    pub(super) fn states(&self, now_ms: u64) -> impl Iterator<Item = (&str, Option<u64>, u64, bool)> {
        self.0.iter().map(move |(name, contact)| {
            let silence = contact.answered_ms.map(|at| now_ms.saturating_sub(at));
            (name.as_str(), silence, contact.failures_in_a_row, contact.is_healthy(now_ms))
        })
    }

    pub(super) fn report(&self, now_ms: u64) -> LatencyReport {
        let all = self.0.values().flat_map(|contact| contact.samples.values());
        let healthy = self.0.values().filter(|contact| contact.is_healthy(now_ms)).count();
        LatencyReport {
            peers: self.0.iter().map(|(name, contact)| (name.clone(), contact.report(now_ms))).collect(),
            aggregated: Samples::joined(all).report(),
            health_summary: PeerHealthSummary { healthy, unhealthy: self.0.len() - healthy },
        }
    }
}

impl Contact {
    fn is_of_other_than(&self, id: u64, now_ms: u64) -> bool {
        self.answered_by != id && self.answered_ms.is_some_and(|at| now_ms.abs_diff(at) < NAME_HELD_MS)
    }

    fn is_reachable(&self) -> bool {
        self.failures_in_a_row < FAILURES_MAX
    }

    /// Only a leader asks the others all the time: silence after an answer means nothing by itself.
    fn is_healthy(&self, now_ms: u64) -> bool {
        let lately = |at| self.failures_in_a_row == 0 || now_ms.saturating_sub(at) < SILENCE_MAX_MS;
        self.is_reachable() && self.answered_ms.is_some_and(lately)
    }

    fn report(&self, now_ms: u64) -> PeerLatency {
        PeerLatency {
            all: Samples::joined(self.samples.values()).report(),
            requests: self
                .samples
                .iter()
                .map(|(kind, samples)| (kind.name().to_owned(), samples.report()))
                .collect(),
            last_contact_unix: self.answered_ms.map(|at| at / 1_000),
            reachable: self.is_reachable(),
            connection_healthy: self.is_healthy(now_ms),
            consecutive_errors: self.failures_in_a_row,
        }
    }
}

impl Samples {
    fn joined<'a>(all: impl Iterator<Item = &'a Self>) -> Self {
        all.fold(Self::default(), |mut joined, samples| {
            joined.latest.extend(&samples.latest);
            joined.total += samples.total;
            joined.failures += samples.failures;
            joined
        })
    }

    fn report(&self) -> LatencyStatistics {
        let mut sorted: Vec<f64> = self.latest.iter().copied().collect();
        sorted.sort_by(f64::total_cmp);
        let share = |share: f64| {
            sorted.get(((sorted.len() as f64 * share) as usize).min(sorted.len().max(1) - 1)).copied()
        };
        let average = sorted.iter().sum::<f64>() / sorted.len().max(1) as f64;
        LatencyStatistics {
            avg: (!sorted.is_empty()).then_some(average),
            min: share(0.0),
            max: share(1.0),
            p50: share(0.5),
            p90: share(0.9),
            p99: share(0.99),
            last: self.latest.back().copied(),
            sample_count: self.total,
            error_count: self.failures,
            error_rate: self.failures as f64 / self.total.max(1) as f64,
        }
    }
}

#[test]
fn a_node_is_unreachable_after_three_failures_and_healthy_after_an_answer() {
    let mut contacts = Contacts::default();
    for ms in 1..=150 {
        contacts.add((2, "node-2"), RequestKind::AppendEntries, Some(Duration::from_millis(ms)), 1_000);
    }
    for _ in 0..3 {
        contacts.add((2, "node-2"), RequestKind::RequestVote, None, 2_000);
    }
    let node = &contacts.report(2_000).peers["node-2"];
    assert_eq!([node.all.min, node.all.max, node.all.p50], [51.0, 150.0, 101.0].map(Some));
    assert_eq!((node.all.sample_count, node.all.error_count), (153, 3));
    assert_eq!((node.reachable, node.last_contact_unix), (false, Some(1)));
    contacts.add((2, "node-2"), RequestKind::AppendEntries, Some(Duration::from_millis(1)), 3_000);
    assert_eq!(contacts.report(3_000).health_summary, PeerHealthSummary { healthy: 1, unhealthy: 0 });
    // Nobody has asked it since.
    assert_eq!(contacts.report(40_000).health_summary, PeerHealthSummary { healthy: 1, unhealthy: 0 });
    contacts.add((2, "node-2"), RequestKind::AppendEntries, None, 40_000);
    assert_eq!(contacts.report(40_000).health_summary, PeerHealthSummary { healthy: 0, unhealthy: 1 });
    assert_eq!(contacts.keep(&["node-1".to_owned()]), ["node-2"]);
}

#[test]
fn the_failures_of_a_dead_node_do_not_count_against_a_live_one_of_its_name() {
    let (mut contacts, kind) = (Contacts::default(), RequestKind::AppendEntries);
    let (live, dead) = ((2, "node-2"), (9, "node-2"));
    contacts.add(live, kind, Some(Duration::from_millis(1)), 1_000);
    for _ in 0..FAILURES_MAX {
        assert!(!contacts.add(dead, kind, None, 1_100));
    }
    let node = &contacts.report(1_100).peers["node-2"];
    assert_eq!((node.reachable, node.all.error_count), (true, 0));
    assert!(contacts.add(live, kind, None, 1_200));
    assert!(contacts.add(dead, kind, None, 1_000 + NAME_HELD_MS));
}
