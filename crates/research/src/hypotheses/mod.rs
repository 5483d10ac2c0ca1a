//! Hypotheses: what somebody claims, and what its examination has found.

mod failure_ranking;
mod failures;
mod generator;
mod hypothesis;
mod observed;
mod review;
mod similarity;
mod validation;

use std::sync::Arc;

use accounts::AuditEntry;
use serde_json::json;

pub use failures::{
    FailureKind, FailureRisk, FailureSeverity, Failures, NewFailure, RecordedFailure, SimilarFailure,
    SimilarFailures,
};
pub use generator::{Experiment, HypothesisProposal, generate};
pub use hypothesis::{ExaminationOptions, Hypothesis, NewHypothesis};
pub(crate) use validation::Validation;

use self::validation::validation_of;
use crate::actor::Actor;
use crate::domains::Domain;
use crate::error::ResearchError;
use crate::events::{ResearchEvent, ResearchEvents};
use crate::examination::Examination;
use crate::id::{Record, RecordId, Time};
use crate::metrics::ResearchMetrics;
use crate::model::{self, LanguageModel, Opinion};
use crate::projects::{Project, ProjectRole, Projects, noted};
use crate::records::{self, RecordChange, RecordStore};
use base::BlockingPool;
use base::Bulkhead;
use plugins::Plugins;
use store::{Command, View};

/// The hypotheses of the workspace. Clones share them.
#[derive(Clone, Debug)]
pub struct Hypotheses {
    pub(crate) records: RecordStore,
    pub(crate) projects: Projects,
    pub(crate) events: ResearchEvents,
    pub(crate) metrics: Arc<ResearchMetrics>,
    pub(crate) model: Option<Arc<dyn LanguageModel>>,
    pub(crate) model_calls: BlockingPool,
    /// Limits the validations of a user: each holds its hypothesis until that is written.
    pub(crate) validations: Bulkhead,
    pub(crate) plugins: Option<Plugins>,
}

/// The index of all hypotheses of a domain that belong to no project, or to one.
pub(crate) fn index_of(domain: Domain, project: Option<RecordId<Project>>) -> [String; 2] {
    match project {
        None => [records::index("hypotheses", "all"), records::index("hypotheses", domain.as_str())],
        Some(project) => {
            let project = project.digits();
            [
                records::index("hypotheses-of", &project),
                records::index(&format!("hypotheses-of-{project}"), domain.as_str()),
            ]
        }
    }
}

impl Hypotheses {
    fn now(&self) -> Time {
        Time(self.records.store.now_ms())
    }

    /// States a hypothesis.
    ///
    /// # Errors
    /// If it is invalid, or the caller may not add to its project.
    pub async fn create(&self, actor: &Actor, new: NewHypothesis) -> Result<Hypothesis, ResearchError> {
        let hypothesis = self.stated(actor, new)?;
        self.save(actor, hypothesis, true).await
    }

    /// States a hypothesis and examines it at once.
    ///
    /// # Errors
    /// If it is invalid, or the caller may not add to its project.
    pub async fn create_examined(
        &self,
        actor: &Actor,
        new: NewHypothesis,
        by: &ExaminationOptions,
    ) -> Result<Hypothesis, ResearchError> {
        self.create_examined_once(RecordId::generate(), actor, new, by).await
    }

    /// [`Self::create_examined`], or the hypothesis that has this id already.
    pub(crate) async fn create_examined_once(
        &self,
        id: RecordId<Hypothesis>,
        actor: &Actor,
        new: NewHypothesis,
        by: &ExaminationOptions,
    ) -> Result<Hypothesis, ResearchError> {
        if let Ok(created) = self.get(actor, id) {
            return Ok(created);
        }
        let mut hypothesis = Hypothesis { id, ..self.stated(actor, new)? };
        let examined = self.examined(actor, &hypothesis, by)?;
        hypothesis.validation_result = Some(self.reviewed(&hypothesis, examined).await);
        let hypothesis = self.save(actor, hypothesis, true).await?;
        self.completed(actor, &hypothesis);
        Ok(hypothesis)
    }

    fn stated(&self, actor: &Actor, new: NewHypothesis) -> Result<Hypothesis, ResearchError> {
        new.check()?;
        let domain = new.domain.parse()?;
        if let Some(project) = new.project {
            self.projects.needs(&self.records.view(), actor, project, ProjectRole::Editor)?;
        }
        Ok(Hypothesis {
            id: RecordId::generate(),
            text: new.text.trim().to_owned(),
            domain,
            keywords: new.keywords,
            context: new.context,
            evidence: new.evidence,
            assumptions: new.assumptions,
            predictions: new.predictions,
            created_at: self.now(),
            created_by: actor.name.clone(),
            owner_id: actor.subject.clone(),
            project: new.project,
            validation_result: None,
        })
    }

    /// Writes a hypothesis with what was found, and tells those who follow.
    async fn save(
        &self,
        actor: &Actor,
        hypothesis: Hypothesis,
        is_new: bool,
    ) -> Result<Hypothesis, ResearchError> {
        let created =
            is_new.then(|| ResearchEvent::new("hypothesis.created", json!(hypothesis), hypothesis.project));
        let events = created.into_iter().chain(observed::validation_event(&hypothesis)).collect();
        let (kept, author, projects) = (hypothesis.clone(), actor.clone(), self.projects.clone());
        let saved = self.events.commit(&self.records, actor, move |records, view| {
            let action = if is_new { "hypothesis.create" } else { "hypothesis.validate" };
            let mut commands = vec![records.put(kept.id, &kept)];
            if is_new {
                commands.push(records.counted(view, &author, kept.id)?);
                commands.extend(index_of(kept.domain, kept.project).iter().map(|it| records::indexed(it, kept.id)));
            } else {
                // It may have been deleted while it was examined.
                records.get::<Hypothesis>(view, kept.id)?;
            }
            commands.extend(validation_of(records, &kept));
            if let Some(project) = kept.project {
                projects.needs(view, &author, project, ProjectRole::Editor)?;
                commands.extend(noted(records, view, &author, (project, action, kept.id.to_string())));
            }
            // Not the text: it may be encrypted where it is stored.
            let result = kept.validation_result.as_ref();
            let after = json!({ "domain": kept.domain, "project": kept.project, "score": result.map(|it| it.overall_score) });
            let entry = AuditEntry::done(action, format!("hypothesis:{}", kept.id)).with_change(None, Some(after));
            Ok((RecordChange { entry, commands, result: () }, events))
        });
        saved.await.inspect_err(|error| Self::not_kept(actor, &hypothesis, error))?;
        Ok(hypothesis)
    }

    /// Examines a hypothesis and keeps the result.
    ///
    /// # Errors
    /// If there is none, the options are invalid, or the caller may not change it.
    pub async fn validate(
        &self,
        actor: &Actor,
        id: RecordId<Hypothesis>,
        by: &ExaminationOptions,
    ) -> Result<Examination, ResearchError> {
        let _share = self.validations.acquire(&actor.subject).await;
        let mut hypothesis = self.get(actor, id)?;
        match hypothesis.project {
            Some(id) => drop(self.projects.needs(&self.records.view(), actor, id, ProjectRole::Editor)?),
            None => check_owner(actor, &hypothesis, "examine it again")?,
        }
        let examined = self.examined(actor, &hypothesis, by)?;
        let examined = self.reviewed(&hypothesis, examined).await;
        hypothesis.validation_result = Some(examined.clone());
        let hypothesis = self.save(actor, hypothesis, false).await?;
        self.completed(actor, &hypothesis);
        Ok(examined)
    }

    /// Asks the configured language model what speaks against a hypothesis. Its answer is not kept.
    ///
    /// # Errors
    /// If there is no such hypothesis or no model, or it does not answer.
    pub async fn opinion(&self, actor: &Actor, id: RecordId<Hypothesis>) -> Result<Opinion, ResearchError> {
        let hypothesis = self.get(actor, id)?;
        model::opinion(self.model.as_ref(), (&self.model_calls, actor), &hypothesis.text, || self.now()).await
    }

    /// Reads a hypothesis.
    ///
    /// # Errors
    /// If there is none, or the caller may not see its project.
    pub fn get(&self, actor: &Actor, id: RecordId<Hypothesis>) -> Result<Hypothesis, ResearchError> {
        let view = self.records.view();
        let hypothesis: Hypothesis = self.records.get(&view, id)?;
        if let Some(project) = hypothesis.project {
            let hidden = |_| ResearchError::NotFound(Hypothesis::KIND, id.to_string());
            self.projects.access(&view, actor, project).map_err(hidden)?;
        }
        Ok(hypothesis)
    }

    /// Lists hypotheses, newest first: those of a project, or those that belong to none. Returns
    /// how many there are altogether.
    ///
    /// # Errors
    /// If the caller may not see the project, or the page is too large.
    pub fn list(
        &self,
        actor: &Actor,
        domain: Option<Domain>,
        project: Option<RecordId<Project>>,
        (offset, limit): (usize, usize),
    ) -> Result<(Vec<Hypothesis>, usize), ResearchError> {
        let view = self.records.view();
        let page =
            records::newest(&view, &self.readable_index(&view, actor, domain, project)?, offset, limit);
        Ok((self.records.get_page(&view, &page.ids)?, page.total))
    }

    /// The index of a list, if the caller may see it.
    pub(crate) fn readable_index(
        &self,
        view: &View,
        actor: &Actor,
        domain: Option<Domain>,
        project: Option<RecordId<Project>>,
    ) -> Result<String, ResearchError> {
        if let Some(project) = project {
            self.projects.access(view, actor, project)?;
        }
        let [all, of_domain] = index_of(domain.unwrap_or(Domain::Quantum), project);
        Ok(if domain.is_some() { of_domain } else { all })
    }

    /// The number of hypotheses of a domain that belong to no project.
    pub(crate) fn count(&self, view: &View, domain: Domain) -> usize {
        view.count(index_of(domain, None)[1].as_bytes())
    }

    /// Deletes a hypothesis.
    ///
    /// # Errors
    /// If there is none, or it belongs to somebody else.
    pub async fn delete(&self, actor: &Actor, id: RecordId<Hypothesis>) -> Result<(), ResearchError> {
        let (me, who) = (self.clone(), actor.clone());
        let plan = move |records: &RecordStore, view: &View| {
            let Hypothesis { domain, project, owner_id, .. } = me.deletable(&who, id)?;
            let mut commands = vec![Command::delete(records::key(id).into_bytes())];
            commands.extend(index_of(domain, project).iter().map(|index| records::unindexed(index, id)));
            commands.push(records::uncounted(owner_id.as_deref(), id));
            if let Some(project) = project {
                let action = (project, "hypothesis.delete", id.to_string());
                commands.extend(noted(records, view, &who, action));
            }
            let entry = AuditEntry::done("hypothesis.delete", format!("hypothesis:{id}"));
            let event = ResearchEvent::new("hypothesis.deleted", json!({ "id": id }), project);
            Ok((RecordChange { entry, commands, result: () }, vec![event]))
        };
        self.events.commit(&self.records, actor, plan).await
    }

    /// Reads a hypothesis that the caller may delete.
    fn deletable(&self, actor: &Actor, id: RecordId<Hypothesis>) -> Result<Hypothesis, ResearchError> {
        let hypothesis = self.get(actor, id)?;
        match hypothesis.project {
            Some(project) if !actor.owns(hypothesis.owner_id.as_ref()) => {
                self.projects.needs(&self.records.view(), actor, project, ProjectRole::Admin)?;
            }
            _ => check_owner(actor, &hypothesis, "delete it")?,
        }
        Ok(hypothesis)
    }
}

/// Checks that a hypothesis is the caller's own. The error names the `action`.
fn check_owner(actor: &Actor, hypothesis: &Hypothesis, action: &str) -> Result<(), ResearchError> {
    let who = hypothesis.created_by.as_deref().unwrap_or("an anonymous caller");
    match actor.owns(hypothesis.owner_id.as_ref()) {
        true => Ok(()),
        false => Err(ResearchError::Denied(format!("only {who} or an administrator may {action}"))),
    }
}
