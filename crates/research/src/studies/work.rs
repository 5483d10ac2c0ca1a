//! Works on a study, step by step.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::study::{SIGNIFICANT, lesson, report, sign_test};
use super::{Studies, Study, StudyHypothesis, StudyResult, StudyStatus};
use crate::actor::Actor;
use crate::error::{ResearchError, existing};
use crate::examination::Strategy;
use crate::hypotheses::{
    ExaminationOptions, Experiment, Hypothesis, HypothesisProposal, NewFailure, NewHypothesis, generate,
};
use crate::id::{RecordId, Time};
use crate::runs::{median, objectives};
use crate::solvers::algorithm_by_id;
use jobs::{JobContext, JobFailure, JobReply};

/// The type of the jobs that work on studies.
pub const STUDY_JOB: &str = "research.study";

/// The payload of a job.
#[derive(Serialize, Deserialize)]
pub(super) struct StudyWork {
    pub(super) study: RecordId<Study>,
    pub(super) strategies: Option<Vec<Strategy>>,
    /// Whether `records_per_user` applies to its requester.
    #[serde(default)]
    pub(super) has_quota: bool,
}

/// Seeds of each experiment: for a p-value below 0.05, at most one of eight may be lost.
const SEEDS: u64 = 8;

impl Studies {
    /// Handles a job of the type [`STUDY_JOB`].
    ///
    /// # Errors
    /// If a step fails; the queue goes on from there.
    pub async fn work(&self, context: JobContext) -> Result<JobReply, JobFailure> {
        if context.job().owner.is_some() {
            return Err(JobFailure::permanent(format!(
                "jobs of the type {STUDY_JOB} come from research:startStudy"
            )));
        }
        let StudyWork { study: id, strategies, has_quota } = context.payload()?;
        let study = existing(self.get(id))?.filter(|study| !study.has_ended());
        let Some(mut study) = study else { return Ok(JobReply::default()) };
        let is_last = context.job().attempts >= context.job().max_attempts;
        let work = async {
            if has_quota && study.hypotheses.is_empty() {
                self.check_quota(&study)?;
            }
            self.advance(&mut study, strategies).await
        };
        let worked = tokio::select! {
            worked = work => worked,
            () = context.cancelled() => return Err(JobFailure::retry("the server stops")),
        };
        match worked {
            Ok(()) => Ok(JobReply::default()),
            Err(failure) => {
                if is_last || failure.permanent {
                    (study.status, study.error) = (StudyStatus::Failed, Some(failure.reason.clone()));
                    study.finished_at = Some(Time(self.records.store.now_ms()));
                    self.save(&study).await?;
                }
                Err(failure)
            }
        }
    }

    /// Checks the quota of hypotheses again: other studies may have used it up since the request.
    fn check_quota(&self, study: &Study) -> Result<(), JobFailure> {
        let owner = Actor { subject: study.owner_id.clone(), ..Actor::default() };
        let checked =
            self.records.check_quota::<Hypothesis>(&self.records.view(), &owner, study.num_hypotheses);
        checked.map_err(|error| JobFailure::permanent(error.to_string()))
    }

    /// Does what is left of a study, and saves it after each step.
    async fn advance(&self, study: &mut Study, strategies: Option<Vec<Strategy>>) -> Result<(), JobFailure> {
        let now = || Time(self.records.store.now_ms());
        study.started_at = study.started_at.or(Some(now()));
        study.status = StudyStatus::Running;
        // The same proposals after a restart.
        let seed = u64::from_str_radix(&study.id.digits()[..16], 16).unwrap_or(0);
        let proposals = generate(&study.topic, study.domain, study.num_hypotheses, seed);
        let options = ExaminationOptions { depth: Some(4), strategies, ..ExaminationOptions::default() };
        let author =
            Actor { name: study.created_by.clone(), subject: study.owner_id.clone(), ..Actor::server() };
        if !self.begin_universe(study).await? {
            return Ok(());
        }
        for (number, proposal) in proposals.iter().enumerate() {
            if study.hypotheses.len() <= number {
                let mut examined = self.state(&author, study, proposal, &options).await?;
                self.branch(study, &mut examined).await?;
                study.hypotheses.push(examined);
                if !self.save(study).await? {
                    return Ok(());
                }
            }
            let progress = 100.0 * (number + 1) as f64 / proposals.len() as f64;
            // Skips a finished step. Rounded, because JSON may change a float's last digit.
            if study.progress.round() >= progress.round() {
                continue;
            }
            if !self.experiment(&author, study, number).await? {
                return Ok(());
            }
            study.progress = progress;
            if !self.save(study).await? {
                return Ok(());
            }
        }
        (study.status, study.progress, study.finished_at) = (StudyStatus::Completed, 100.0, Some(now()));
        study.report = Some(report(study));
        self.save(study).await?;
        Ok(())
    }

    /// States the next hypothesis of a study, unless an interrupted attempt has done so.
    async fn state(
        &self,
        author: &Actor,
        study: &Study,
        proposal: &HypothesisProposal,
        options: &ExaminationOptions,
    ) -> Result<StudyHypothesis, JobFailure> {
        let new = NewHypothesis {
            context: proposal.context.clone(),
            assumptions: proposal.assumptions.clone(),
            predictions: proposal.predictions.clone(),
            ..NewHypothesis::new(proposal.text.clone(), study.domain.as_str())
        };
        let id = study.id.of_step(study.hypotheses.len());
        let hypothesis = self.hypotheses.create_examined_once(id, author, new, options).await?;
        let examined =
            hypothesis.validation_result.ok_or_else(|| JobFailure::retry("it was not examined"))?;
        Ok(StudyHypothesis {
            id: hypothesis.id,
            text: hypothesis.text,
            score: examined.overall_score,
            verdict: examined.verdict,
            experiment: proposal.experiment.clone(),
            universe: None,
        })
    }

    /// Tests a hypothesis, and acts on the result. Returns whether the study goes on.
    async fn experiment(&self, author: &Actor, study: &mut Study, number: usize) -> Result<bool, JobFailure> {
        let hypothesis = study.hypotheses[number].clone();
        let Some(experiment) = &hypothesis.experiment else { return Ok(true) };
        let result = match study.results.iter().find(|result| result.hypothesis == hypothesis.id) {
            Some(saved) => saved.clone(),
            None => {
                let result = self.test(hypothesis.id, experiment).await?;
                study.lessons.push(lesson(experiment, &result));
                study.results.push(result.clone());
                // Saved before its effects: a second run may give another result.
                if !self.save(study).await? {
                    return Ok(false);
                }
                result
            }
        };
        if !result.supported {
            self.learn(author, &hypothesis, &result).await?;
        }
        self.conclude(study, number, &result, &lesson(experiment, &result)).await?;
        Ok(true)
    }

    /// Runs both algorithms of an experiment with the same seeds and budgets.
    async fn test(
        &self,
        hypothesis: RecordId<Hypothesis>,
        experiment: &Experiment,
    ) -> Result<StudyResult, JobFailure> {
        let instance = Arc::new(self.runs.instance(&self.records.view(), &experiment.instance)?);
        let algorithm = |id: &str| {
            algorithm_by_id(id).ok_or_else(|| JobFailure::permanent(format!("there is no algorithm {id}")))
        };
        let how = (1..SEEDS + 1, self.runs.standard_budget());
        let mine =
            objectives(&self.runs.places, algorithm(&experiment.algorithm)?, &instance, how.clone()).await?;
        let theirs = objectives(&self.runs.places, algorithm(&experiment.against)?, &instance, how).await?;
        let sign = if instance.kind().maximizes() { 1.0 } else { -1.0 };
        let differences = || mine.iter().zip(&theirs).map(|(one, other)| sign * (one - other));
        let wins = differences().filter(|difference| *difference > 1e-9).count();
        let losses = differences().filter(|difference| *difference < -1e-9).count();
        let p_value = sign_test(wins, losses);
        Ok(StudyResult {
            hypothesis,
            wins,
            losses,
            median: median(mine).unwrap_or(f64::NAN),
            median_against: median(theirs).unwrap_or(f64::NAN),
            p_value,
            supported: p_value < SIGNIFICANT,
        })
    }

    /// Records a hypothesis that was not supported, so that nobody tries it again unaware.
    async fn learn(
        &self,
        author: &Actor,
        hypothesis: &StudyHypothesis,
        result: &StudyResult,
    ) -> Result<(), JobFailure> {
        let failure = NewFailure {
            hypothesis: hypothesis.text.clone(),
            description: format!("{} wins and {} losses with the same seeds", result.wins, result.losses),
            lessons_learned: hypothesis.experiment.iter().map(|it| lesson(it, result)).collect(),
            ..NewFailure::default()
        };
        // It counts against the share of the user.
        let user = Actor { is_admin: false, ..author.clone() };
        match self.failures.record_once(hypothesis.id.of_step(0), &user, failure).await {
            // Too many recorded failures must not end the study.
            Ok(_) | Err(ResearchError::Full(_)) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Saves a study, unless it was cancelled or deleted. Returns whether it goes on.
    pub(crate) async fn save(&self, study: &Study) -> Result<bool, JobFailure> {
        // A cancellation reads and writes the study under this lock: no update is lost.
        let _lock = self.records.audit.write_lock().await;
        let goes_on = |before: &Study| before.status != StudyStatus::Cancelled;
        Ok(self.records.write_if(study.id, study.saved(&self.records), goes_on).await?)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::test_workspace::{keys, open, user};

    #[tokio::test]
    async fn steps_that_are_repeated_after_a_restart_create_nothing_twice() {
        let (_directory, research) = open();
        let (studies, ann) = (&research.studies, user("ann"));
        let new = json!({ "topic": "alloys", "domain": "materials", "numHypotheses": 2, "universe": true });
        let queued = studies.create(&ann, serde_json::from_value(new).unwrap()).await.unwrap();
        // Each attempt begins as if nothing of the study had been saved.
        let attempt = async || {
            let mut study = queued.clone();
            studies.advance(&mut study, None).await.unwrap();
            let [first, second] = &study.hypotheses[..] else { panic!("two hypotheses") };
            assert!(first.id < second.id);
            let refuted = StudyResult {
                hypothesis: first.id,
                wins: 0,
                losses: 8,
                median: 2.0,
                median_against: 1.0,
                p_value: 1.0,
                supported: false,
            };
            studies.learn(&ann, first, &refuted).await.unwrap();
            (keys(&research), studies.universes().unwrap().count())
        };
        assert_eq!(attempt().await, attempt().await);
    }
}
