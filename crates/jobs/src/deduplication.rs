//! The keys of deduplication IDs. Each names its job, and does not outlive it.

use super::ids::{JobId, JobType};
use super::step::JobStep;
use super::without_result::read_without_result;
use super::{Job, JobOwner, QueueError, keys};
use store::{Command, Expiry, Value};

impl JobStep<'_> {
    /// The job of the same type and owner that holds this deduplication ID, without its result. Its
    /// key alone does not prove that: a legacy key is ambiguous, and a name may belong to a new
    /// account by now.
    pub(super) fn dedup_holder(
        &self,
        kind: &JobType,
        (name, owner): (Option<&str>, Option<&JobOwner>),
        dedup: &str,
    ) -> Option<Job> {
        keys::dedup_and_legacy(kind, name, dedup).find_map(|key| {
            let id = self.view.value(key.as_bytes())?;
            let job = read_without_result(self.view, std::str::from_utf8(id.as_bytes()).ok()?.parse().ok()?)?;
            let is_other_account = name.is_some()
                && job.owner.as_ref().zip(owner).is_some_and(|(one, other)| one.subject != other.subject);
            (job.kind == *kind && !is_other_account).then_some(job)
        })
    }

    /// Releases the ID of a job that finishes, or lets it expire with the job at the latest.
    pub(super) fn finish_dedup(&mut self, job: &mut Job) {
        for (key, until) in self.dedup_keys(job) {
            match self.expiry(job) {
                _ if job.dedup_release => self.remove(key),
                Expiry::At(at) if at < until => {
                    job.dedup_until = Some(until);
                    self.commands
                        .push(Command::Expire { key: key.into_bytes().into(), expiry: Expiry::At(at) });
                }
                _ => {}
            }
        }
    }

    /// Takes the ID again for a job that is retried, unless another job uses it by now.
    pub(super) fn restore_dedup(&mut self, job: &mut Job) -> Result<(), QueueError> {
        let Some(dedup) = &job.dedup_id else { return Ok(()) };
        let holder = self.dedup_holder(&job.kind, (job.created_by.as_deref(), job.owner.as_ref()), dedup);
        let until = match (holder, job.dedup_until.take()) {
            (Some(holder), _) if holder.id != job.id => return Err(QueueError::Duplicate(holder.id)),
            (Some(_), None) => return Ok(()),
            (Some(_), Some(until)) => until,
            (None, _) => self.now_ms.saturating_add(self.options.dedup_lifetime.as_ms().max(1)),
        };
        let key = keys::dedup(&job.kind, job.created_by.as_deref(), dedup);
        self.put(key, Value::bytes(job.id.to_string().into_bytes()), Expiry::At(until));
        Ok(())
    }

    /// Releases the ID of a job that is deleted.
    pub(super) fn delete_dedup(&mut self, id: JobId) {
        // A queue without deduplication is spared the decoding of each job.
        if self.view.count(keys::DEDUP.as_bytes()) > 0
            && let Some(job) = read_without_result(self.view, id)
        {
            self.dedup_keys(&job).into_iter().for_each(|(key, _)| self.remove(key));
        }
    }

    /// The keys that name this job, and when they expire. Another job may use its ID by now.
    fn dedup_keys(&self, job: &Job) -> Vec<(String, u64)> {
        let Some(dedup) = &job.dedup_id else { return Vec::new() };
        let id = job.id.to_string();
        let held = |key: String| {
            let entry = self.view.get(key.as_bytes()).filter(|it| it.value.as_bytes() == id.as_bytes())?;
            Some((key, entry.expires_at))
        };
        keys::dedup_and_legacy(&job.kind, job.created_by.as_deref(), dedup).filter_map(held).collect()
    }
}
