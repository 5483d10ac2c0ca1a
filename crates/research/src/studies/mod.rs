//! Studies: from a topic to a report. A study proposes hypotheses, examines them, tests those that
//! can be tested by measured runs, and keeps what was learned. It runs as a job, and goes on where
//! it was after a restart.

mod branches;
mod study;
mod work;

use accounts::AuditEntry;
use serde_json::json;
use serde_json::value::to_raw_value;

pub use study::{NewStudy, Study, StudyHypothesis, StudyResult, StudyStatus};
pub use work::STUDY_JOB;

use self::work::StudyWork;
use crate::actor::Actor;
use crate::error::ResearchError;
use crate::events::ResearchEvent;
use crate::hypotheses::{Failures, Hypotheses, Hypothesis};
use crate::id::{RecordId, Time};
use crate::records::{self, RecordChange, RecordStore};
use crate::runs::Runs;
use crate::webhooks::outbox;
use jobs::{JobId, JobQueue, NewJob, QueueError};
use store::{Command, View};
use universes::Universes;

/// The studies of the workspace. Clones share them.
#[derive(Clone, Debug)]
pub struct Studies {
    pub(crate) records: RecordStore,
    pub(crate) hypotheses: Hypotheses,
    pub(crate) failures: Failures,
    pub(crate) runs: Runs,
    pub(crate) queue: Option<JobQueue>,
    pub(crate) universes: Option<Universes>,
}

impl Studies {
    /// Whether `universes.everyone` is off, so that a universe for a study takes a permission.
    pub fn restricts_universes(&self) -> bool {
        self.universes.as_ref().is_some_and(|universes| !universes.options().everyone)
    }

    /// Requests a study.
    ///
    /// # Errors
    /// If it is invalid, there is no queue, or it would exceed a quota of the caller.
    pub async fn create(&self, actor: &Actor, new: NewStudy) -> Result<Study, ResearchError> {
        let queue = self.queue.as_ref().ok_or(ResearchError::NoJobs)?;
        let length = new.topic.trim().chars().count();
        if !(3..=200).contains(&length) {
            return Err(ResearchError::invalid(
                "topic",
                format!("must have from 3 to 200 characters, not {length}"),
            ));
        }
        if !(1..=20).contains(&new.num_hypotheses) {
            return Err(ResearchError::invalid("numHypotheses", "must be from 1 to 20"));
        }
        if new.universe {
            self.universes()?;
        }
        let study = Study {
            owns_universe: new.universe,
            universe: None,
            id: RecordId::generate(),
            topic: new.topic.trim().to_owned(),
            domain: new.domain.parse()?,
            num_hypotheses: new.num_hypotheses,
            status: StudyStatus::Queued,
            progress: 0.0,
            hypotheses: Vec::new(),
            results: Vec::new(),
            lessons: Vec::new(),
            report: None,
            error: None,
            created_at: Time(self.records.store.now_ms()),
            started_at: None,
            finished_at: None,
            created_by: actor.name.clone(),
            owner_id: actor.subject.clone(),
            job_id: Some(JobId::generate()),
        };
        let work = StudyWork { study: study.id, strategies: new.strategies, has_quota: !actor.is_admin };
        let payload = to_raw_value(&work).map_err(|error| ResearchError::invalid("strategies", error))?;
        let kind = STUDY_JOB.parse().map_err(|error| ResearchError::invalid("type", error))?;
        // In one commit: a study without its job would wait for ever.
        let job =
            NewJob { id: study.job_id, fairness_key: actor.fairness_key(), ..NewJob::new(kind, payload) };
        let (job, pending) = queue.enqueue_in_commit(job)?;
        let author = actor.clone();
        let plan = move |records: &RecordStore, view: &View| {
            records.check_quota::<Hypothesis>(view, &author, study.num_hypotheses)?;
            let counted = records.counted(view, &author, study.id)?;
            let entry = AuditEntry::done("study.create", format!("study:{}", study.id));
            let entry = entry.with_change(None, Some(json!({ "domain": study.domain })));
            let mut commands = outbox::put_for(records, &author, &study.event())?;
            commands.extend([records.put(study.id, &study), counted, job]);
            Ok(RecordChange { entry, commands, result: study })
        };
        let (study, _) = records::enqueued(self.records.change(&actor.caller, plan).await, pending).await?;
        Ok(study)
    }

    /// Reads a study.
    ///
    /// # Errors
    /// If there is none.
    pub fn get(&self, id: RecordId<Study>) -> Result<Study, ResearchError> {
        let view = self.records.view();
        Ok(self.records.get::<Study>(&view, id)?.with_failure_of_job(&view))
    }

    /// Lists studies, newest first, and returns how many there are.
    pub fn list(&self, (offset, limit): (usize, usize)) -> (Vec<Study>, usize) {
        let view = self.records.view();
        let page = records::newest::<Study>(&view, &records::all::<Study>(), offset, limit);
        let studies = self.records.each(&view, &page.ids).map(|(_, study)| study.with_failure_of_job(&view));
        (studies.collect(), page.total)
    }

    /// Deletes a study that has ended. Its hypotheses and its universe stay.
    ///
    /// # Errors
    /// If there is none, it has not ended, or it belongs to somebody else.
    pub async fn delete(&self, actor: &Actor, id: RecordId<Study>) -> Result<(), ResearchError> {
        // The job of a cancelled study may still wait, and no quota would count it any more.
        let study = deletable(&self.records, &self.records.view(), actor, id)?;
        if let (Some(queue), Some(job), None) = (&self.queue, study.job_id, study.started_at) {
            match queue.cancel(job, Some("its study was deleted".to_owned())).await {
                Ok(_) | Err(QueueError::NotFound(_) | QueueError::Status { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        }
        let who = actor.clone();
        let plan = move |records: &RecordStore, view: &View| {
            let study = deletable(records, view, &who, id)?;
            let entry = AuditEntry::done("study.delete", format!("study:{id}"));
            let gone = Command::delete(records::key(id).into_bytes());
            Ok(RecordChange {
                entry,
                commands: vec![gone, records::uncounted(study.owner_id.as_deref(), id)],
                result: (),
            })
        };
        self.records.change(&actor.caller, plan).await
    }

    /// Cancels a study that has not ended.
    ///
    /// # Errors
    /// If there is none, it has ended, or it belongs to somebody else.
    pub async fn cancel(&self, actor: &Actor, id: RecordId<Study>) -> Result<Study, ResearchError> {
        let (who, now) = (actor.clone(), Time(self.records.store.now_ms()));
        let plan = move |records: &RecordStore, view: &View| {
            let mut study = records.get::<Study>(view, id)?.with_failure_of_job(view);
            if !who.owns(study.owner_id.as_ref()) {
                return Err(ResearchError::Denied("only who has requested a study may cancel it".to_owned()));
            }
            if study.has_ended() {
                return Err(ResearchError::Conflict("the study has ended already".to_owned()));
            }
            (study.status, study.finished_at) = (StudyStatus::Cancelled, Some(now));
            let entry = AuditEntry::done("study.cancel", format!("study:{id}"));
            Ok(RecordChange { entry, commands: study.saved(records), result: study })
        };
        self.records.change(&actor.caller, plan).await
    }
}

/// Reads a study that the caller may delete.
fn deletable(
    records: &RecordStore,
    view: &View,
    actor: &Actor,
    id: RecordId<Study>,
) -> Result<Study, ResearchError> {
    let study = records.get::<Study>(view, id)?.with_failure_of_job(view);
    if !actor.owns(study.owner_id.as_ref()) {
        return Err(ResearchError::Denied("only who has requested a study may delete it".to_owned()));
    }
    if !study.has_ended() {
        return Err(ResearchError::Conflict("the study has not ended: cancel it first".to_owned()));
    }
    Ok(study)
}

impl Study {
    pub(crate) fn event(&self) -> ResearchEvent {
        let data = json!({ "id": self.id, "status": self.status, "progress": self.progress });
        ResearchEvent::new("study.updated", data, None)
    }

    /// Shows a failure that its job could not write: it was cancelled, the server crashed in its
    /// last attempt, or the store was full.
    fn with_failure_of_job(self, view: &View) -> Self {
        let job = self.job_id.filter(|_| !self.has_ended());
        let Some((error, at)) = job.and_then(|job| JobQueue::failure_in(view, job)) else { return self };
        let finished_at = at.map(Time).or(self.started_at).or(Some(self.created_at));
        Self { status: StudyStatus::Failed, error: Some(error), finished_at, ..self }
    }

    /// The commands that write the study and its event.
    fn saved(&self, records: &RecordStore) -> Vec<Command> {
        let mut commands = vec![records.put(self.id, self)];
        commands.extend(outbox::put(records, &self.event()));
        commands
    }
}
