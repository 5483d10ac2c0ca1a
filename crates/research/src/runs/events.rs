//! The events of measured runs.

use serde_json::json;

use super::{Run, Runs};
use crate::domains::Domain;
use crate::events::ResearchEvent;

impl Run {
    pub(crate) fn event(&self) -> ResearchEvent {
        let data = json!({
            "id": self.id, "algorithm": self.algorithm, "instance": self.instance, "domain": self.domain,
            "objective": self.objective, "tookMs": self.took_ms,
        });
        ResearchEvent::new("run.completed", data, None)
    }
}

impl Runs {
    /// The event with the current entry of an algorithm on the leaderboard.
    pub(crate) fn leaderboard_event(&self, domain: Domain, algorithm: &str) -> ResearchEvent {
        let board = self.board();
        let entry = board.entries(Some(domain)).into_iter().find(|entry| entry.id == algorithm);
        ResearchEvent::new("leaderboard.updated", json!({ "domain": domain, "entry": entry }), None)
    }
}
