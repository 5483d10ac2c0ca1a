//! How many jobs of each owner wait, for `jobs.waiting_share`: one counter for an owner, which a
//! step writes once however many of its jobs it moves.

use std::collections::BTreeMap;

use super::job::Job;
use super::step::{JobStep, read};
use super::{JobQueue, keys};
use store::{Expiry, Value, View};

impl JobQueue {
    /// Corrects counters that a version without them has left too high, as an earlier leader of the
    /// cluster.
    pub(super) async fn recount_shares(&self) {
        let view = self.store().view();
        // An error is a panic, which is already logged.
        let Ok(corrections) = tokio::task::spawn_blocking(move || corrections(&view)).await else { return };
        if corrections.is_empty() {
            return;
        }
        // Steps since that view have changed counters and jobs alike.
        let correct = self.transact(move |step| {
            step.shares = corrections;
            Ok(())
        });
        if let Err(error) = correct.await {
            tracing::warn!(%error, "the numbers of waiting jobs of their owners could not be corrected");
        }
    }
}

impl JobStep<'_> {
    /// Counts a job that begins to wait.
    pub(super) fn add_to_share(&mut self, job: &Job) {
        if let Some(subject) = job.subject() {
            self.change_share(subject, 1);
        }
    }

    /// Counts a job that waits no longer.
    pub(super) fn remove_from_share(&mut self, job: &Job) {
        let Some(subject) = job.subject() else { return };
        let legacy = keys::legacy_waiting(subject, job.id);
        match self.view.get(legacy.as_bytes()) {
            Some(_) => self.remove(legacy),
            None => self.change_share(subject, -1),
        }
    }

    fn change_share(&mut self, subject: &str, by: isize) {
        match self.shares.get_mut(subject) {
            Some(change) => *change += by,
            None => drop(self.shares.insert(subject.to_owned(), by)),
        }
    }

    /// Writes the counters that have changed. An owner without waiting jobs has none.
    pub(super) fn write_shares(&mut self) {
        for (subject, by) in std::mem::take(&mut self.shares).into_iter().filter(|(_, by)| *by != 0) {
            let key = keys::share(&subject);
            match counter(self.view, &key).saturating_add_signed(by) {
                0 => self.remove(key),
                count => self.put(key, Value::json(count.to_string().as_bytes()), Expiry::Never),
            }
        }
    }
}

/// The number of waiting jobs of an owner.
pub(super) fn waiting_of(view: &View, subject: &str) -> usize {
    counter(view, &keys::share(subject)) + view.count(keys::legacy_waiting_of(subject).as_bytes())
}

/// What is to be added to the counters that differ from the waiting jobs. Reads all of those, if
/// there is a counter.
fn corrections(view: &View) -> BTreeMap<String, isize> {
    let keys = view.prefix(keys::SHARES.as_bytes()).filter_map(|(key, _)| str::from_utf8(key).ok());
    let counted = |key: &str| {
        (key[keys::SHARES.len()..].to_owned(), 0_isize.saturating_sub_unsigned(counter(view, key)))
    };
    let mut corrections: BTreeMap<_, _> = keys.map(counted).collect();
    if corrections.is_empty() {
        return corrections;
    }
    let waiting = view.prefix(keys::DELAYED.as_bytes()).chain(view.prefix(keys::READY.as_bytes()));
    for job in waiting.filter_map(|(key, _)| read(view, keys::id_of(key)?)) {
        if let Some(subject) = job.subject()
            && let Some(correction) = corrections.get_mut(subject)
            && view.get(keys::legacy_waiting(subject, job.id).as_bytes()).is_none()
        {
            *correction += 1;
        }
    }
    corrections.retain(|_, correction| *correction != 0);
    corrections
}

pub(super) fn counter(view: &View, key: &str) -> usize {
    view.value(key.as_bytes()).and_then(|value| serde_json::from_slice(value.as_bytes()).ok()).unwrap_or(0)
}
