//! The snapshots of a node: written, received from the leader, loaded at a start.

use std::collections::VecDeque;
use std::time::Duration;

use store::SnapshotMeta;

use crate::reports::{SnapshotEvent, SnapshotReport};

/// The events that are kept.
const EVENTS_MAX: usize = 1_000;

/// What happened to a snapshot.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SnapshotKind {
    /// This node has written it.
    Created,
    /// Another node has sent it.
    Received,
    /// This node has started with it.
    Restored,
    /// It could not be written or received.
    Failed,
}

impl SnapshotKind {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Created => "created",
            Self::Received => "received",
            Self::Restored => "restored",
            Self::Failed => "failed",
        }
    }
}

/// What happened since the start.
#[derive(Default, Debug)]
pub(super) struct SnapshotHistory {
    counts: [u64; 4],
    /// Of those that were written.
    took: Duration,
    /// The last one: its size, and when it came into force.
    last: Option<(u64, u64)>,
    events: VecDeque<SnapshotEvent>,
}

impl SnapshotHistory {
    pub(super) fn add(
        &mut self,
        kind: SnapshotKind,
        of: Option<(&SnapshotMeta, u64)>,
        took: Duration,
        now_ms: u64,
    ) {
        self.counts[kind as usize] += 1;
        if kind == SnapshotKind::Created {
            self.took += took;
        }
        self.last = of.map(|(_, bytes)| (bytes, now_ms)).or(self.last);
        if self.events.len() == EVENTS_MAX {
            self.events.pop_front();
        }
        self.events.push_back(SnapshotEvent {
            at: now_ms,
            r#type: kind.name().to_owned(),
            duration_ms: took.as_millis() as u64,
            size: of.map(|(_, bytes)| bytes),
            index: of.map(|(meta, _)| meta.at.index),
            term: of.map(|(meta, _)| meta.at.term),
        });
    }

    /// The size of the last snapshot, and its age in milliseconds.
    pub(super) fn last(&self, now_ms: u64) -> Option<(u64, u64)> {
        self.last.map(|(bytes, at)| (bytes, now_ms.saturating_sub(at)))
    }

    /// The sizes of the log are left to the caller.
    pub(super) fn report(
        &self,
        current: Option<&SnapshotMeta>,
        events: usize,
        now_ms: u64,
    ) -> SnapshotReport {
        let [created, received, restored, failed] = self.counts;
        let last = self.last(now_ms);
        SnapshotReport {
            id: current.map(|meta| format!("{}-{}", meta.at.term, meta.at.index)),
            index: current.map(|meta| meta.at.index),
            term: current.map(|meta| meta.at.term),
            revision: current.map(|meta| meta.revision),
            size: last.map(|(bytes, _)| bytes),
            age_seconds: last.map(|(_, age)| age / 1_000),
            created,
            received,
            restored,
            failures: failed,
            mean_duration_ms: self.took.as_millis() as u64 / created.max(1),
            history: self.events.iter().rev().take(events).cloned().collect(),
            ..SnapshotReport::default()
        }
    }
}
