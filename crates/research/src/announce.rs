//! Announces what was committed, whoever has done it: runs of jobs, studies, and notifications. So
//! nothing is announced that a failure takes back.

use serde_json::json;
use store::{Change, StorePosition, Value, WatchError};
use tokio::sync::Notify;

use crate::Research;
use crate::profiles::UserNotification;
use crate::records;
use crate::runs::Run;
use crate::studies::Study;
use crate::webhooks::outbox::OutboxEntry;

/// How long after its end the last change of a study may be announced.
const NEWS_MS: u64 = 60_000;

impl Research {
    /// Calls webhooks, and announces runs and notifications, until the store is closed.
    pub async fn run_maintenance(self) {
        let (runs, notifications) = (records::all::<Run>(), records::all::<UserNotification>());
        let studies = records::all::<Study>();
        let (outbox, pending) = (records::all::<OutboxEntry>(), Notify::new());
        tokio::select! {
            // The outbox is watched before it is read.
            biased;
            () = self.follow(&outbox, |_| pending.notify_one()) => {}
            () = self.follow(&runs, |added| self.announce_runs(added)) => {}
            () = self.follow(&studies, |changed| self.announce_studies(changed)) => {}
            () = self.follow(&notifications, |added| self.announce_notifications(added)) => {}
            () = self.relay_outbox(&pending) => {}
        }
    }

    /// Passes on what is written below a prefix, until the store is closed.
    async fn follow(&self, prefix: &str, announce: impl Fn(&[(&[u8], &Value)])) {
        let mut position: Option<StorePosition> = None;
        loop {
            let ended = match self.runs.records.store.watch(prefix.as_bytes(), position.take()) {
                Ok(mut watch) => loop {
                    match watch.next().await {
                        Ok(event) => {
                            let added = event.changes.iter().filter_map(|change| match change {
                                Change::Put { key, value, .. } => Some((&key[prefix.len()..], value)),
                                _ => None,
                            });
                            announce(&added.collect::<Vec<_>>());
                        }
                        Err(error) => break error,
                    }
                },
                Err(error) => error,
            };
            match ended {
                WatchError::Closed => return,
                WatchError::Lagged(from) => position = Some(from),
                error => tracing::warn!(%error, prefix, "research events were missed and are not announced"),
            }
        }
    }

    fn announce_runs(&self, added: &[(&[u8], &Value)]) {
        let read = |(_, value): &(&[u8], &Value)| self.runs.records.decoded::<Run>(value.as_bytes());
        let added: Vec<Run> = added.iter().filter_map(read).collect();
        self.runs.count(&added);
        added.iter().for_each(|run| self.events.emit(run.event()));
        if let Some(run) = added.last() {
            self.events.emit(self.runs.leaderboard_event(run.domain, &run.algorithm));
        }
    }

    fn announce_studies(&self, changed: &[(&[u8], &Value)]) {
        let now = self.studies.records.store.now_ms();
        // Those that ended long ago were only encrypted with another key.
        let is_news = |study: &Study| study.finished_at.is_none_or(|at| at.0 + NEWS_MS > now);
        for (_, value) in changed {
            if let Some(study) = self.studies.records.decoded(value.as_bytes()).filter(is_news) {
                self.events.emit(study.event());
            }
        }
    }

    fn announce_notifications(&self, added: &[(&[u8], &Value)]) {
        for (key, value) in added {
            let user = key.split(|byte| *byte == b':').next().and_then(records::unnamed);
            let notification = self.profiles.records.decoded::<UserNotification>(value.as_bytes());
            if let Some((user, notification)) = user.zip(notification) {
                self.events.notify(user, json!(notification));
            }
        }
    }
}
