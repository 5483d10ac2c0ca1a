//! Recorded failures: what did not work and why, found again before somebody tries the same.

use accounts::AuditEntry;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::failure_ranking::most_similar;
use super::similarity::words;
use crate::actor::Actor;
use crate::error::ResearchError;
use crate::events::{ResearchEvent, ResearchEvents};
use crate::id::{Record, RecordId, Time};
use crate::records::{self, RecordChange, RecordStore};
use base::BlockingPool;
use store::View;

/// What has failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs, reason = "the names say it")]
pub enum FailureKind {
    #[default]
    Hypothesis,
    Experimental,
    Computational,
    Integration,
    Theoretical,
}

/// The severity of the failure.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs, reason = "the names say it")]
#[schemars(rename = "Severity")]
pub enum FailureSeverity {
    Critical,
    #[default]
    Major,
    Minor,
}

/// A failure that is to be recorded.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NewFailure {
    /// What was claimed or tried: from 10 to 5000 characters.
    pub hypothesis: String,
    /// What has failed.
    #[serde(default)]
    pub failure_type: FailureKind,
    /// The severity of the failure.
    #[serde(default)]
    pub severity: FailureSeverity,
    /// What has happened.
    #[serde(default)]
    pub description: String,
    /// Where and with what.
    #[serde(default)]
    pub context: String,
    /// What was learned.
    #[serde(default)]
    pub lessons_learned: Vec<String>,
    /// How to avoid it.
    #[serde(default)]
    pub prevention_strategies: Vec<String>,
    /// Why it has failed.
    #[serde(default)]
    pub root_causes: Vec<String>,
}

impl NewFailure {
    fn check(&self) -> Result<(), ResearchError> {
        let texts = [
            ("hypothesis", &self.hypothesis, 10..=5_000),
            ("description", &self.description, 0..=20_000),
            ("context", &self.context, 0..=20_000),
        ];
        for (field, text, allowed) in texts {
            // White space counts against the maximum too, because it is stored.
            let whole = text.chars().count();
            let length = if whole > *allowed.end() { whole } else { text.trim().chars().count() };
            if !allowed.contains(&length) {
                let (least, most) = allowed.into_inner();
                let problem = format!("must have from {least} to {most} characters, not {length}");
                return Err(ResearchError::invalid(field, problem));
            }
        }
        let lists = [
            ("lessonsLearned", &self.lessons_learned),
            ("preventionStrategies", &self.prevention_strategies),
            ("rootCauses", &self.root_causes),
        ];
        let is_long = |list: &[String]| list.len() > 50 || list.iter().any(|it| it.chars().count() > 2_000);
        match lists.iter().find(|(_, list)| is_long(list)) {
            Some((field, _)) => Err(ResearchError::invalid(
                field,
                "has more than 50 items, or one with more than 2000 characters",
            )),
            None => Ok(()),
        }
    }
}

/// A recorded failure.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[allow(missing_docs, reason = "as in the failure that was recorded")]
#[schemars(rename = "Failure")]
pub struct RecordedFailure {
    pub id: RecordId<Self>,
    pub hypothesis: String,
    pub failure_type: FailureKind,
    pub severity: FailureSeverity,
    pub description: String,
    pub context: String,
    pub lessons_learned: Vec<String>,
    pub prevention_strategies: Vec<String>,
    pub root_causes: Vec<String>,
    /// Equal for texts with the same words.
    pub similarity_hash: String,
    pub created_at: Time,
    pub created_by: Option<String>,
    /// The account that has created it; null if that was anonymous.
    #[serde(default)]
    pub owner_id: Option<String>,
}

impl Record for RecordedFailure {
    const KIND: &'static str = "failure";
    const PREFIX: &'static str = "fail";
    const SEALED: bool = true;
}

/// How likely a hypothesis is to fail as others did.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs, reason = "the names say it")]
pub enum FailureRisk {
    Low,
    Medium,
    High,
}

/// A failure that resembles a hypothesis.
#[derive(Clone, PartialEq, Debug, Serialize, JsonSchema)]
pub struct SimilarFailure {
    /// From 0.3 to 1.
    pub similarity: f64,
    /// The failure.
    pub failure: RecordedFailure,
}

/// Failures that resemble a hypothesis, the most similar one first.
#[derive(Clone, PartialEq, Debug, Serialize, JsonSchema)]
pub struct SimilarFailures {
    /// How likely it is to fail in the same way.
    pub risk: FailureRisk,
    /// At most five.
    pub failures: Vec<SimilarFailure>,
    /// What was learned from them.
    pub lessons: Vec<String>,
}

/// Similarities from which on the risk is medium and high.
const MEDIUM: f64 = 0.4;
const HIGH: f64 = 0.7;

/// The most failures that are kept; each search compares them all.
const FAILURES_MAX: usize = 10_000;

/// How many of them one user may have.
const OWN_MAX: usize = 500;

/// The recorded failures. Clones share them.
#[derive(Clone, Debug)]
pub struct Failures {
    pub(crate) records: RecordStore,
    pub(crate) events: ResearchEvents,
    pub(crate) readers: BlockingPool,
}

impl Failures {
    /// Records a failure.
    ///
    /// # Errors
    /// If it is invalid, or there are too many.
    pub async fn record(&self, actor: &Actor, new: NewFailure) -> Result<RecordedFailure, ResearchError> {
        self.record_once(RecordId::generate(), actor, new).await
    }

    /// [`Self::record`], or the failure that has this id already.
    pub(crate) async fn record_once(
        &self,
        id: RecordId<RecordedFailure>,
        actor: &Actor,
        new: NewFailure,
    ) -> Result<RecordedFailure, ResearchError> {
        if let Ok(recorded) = self.records.get(&self.records.view(), id) {
            return Ok(recorded);
        }
        new.check()?;
        let failure = RecordedFailure {
            id,
            similarity_hash: hash(&new.hypothesis),
            hypothesis: new.hypothesis,
            failure_type: new.failure_type,
            severity: new.severity,
            description: new.description,
            context: new.context,
            lessons_learned: new.lessons_learned,
            prevention_strategies: new.prevention_strategies,
            root_causes: new.root_causes,
            created_at: Time(self.records.store.now_ms()),
            created_by: actor.name.clone(),
            owner_id: actor.subject.clone(),
        };
        let (author, own) = (actor.clone(), records::created_by::<RecordedFailure>(actor.subject.as_deref()));
        let plan = move |records: &RecordStore, view: &View| {
            records::check_share(view, &author, &own, (OWN_MAX, "recorded failures"))?;
            if view.count(records::all::<RecordedFailure>().as_bytes()) >= FAILURES_MAX {
                return Err(ResearchError::Full(format!(
                    "there are {FAILURES_MAX} failures: delete old ones"
                )));
            }
            let entry = AuditEntry::done("failure.create", format!("failure:{}", failure.id));
            let commands = vec![records.put(failure.id, &failure), records::indexed(&own, failure.id)];
            let event = ResearchEvent::new("failure.recorded", json!({ "id": failure.id }), None);
            Ok((RecordChange { entry, commands, result: failure }, vec![event]))
        };
        self.events.commit(&self.records, actor, plan).await
    }

    /// Lists failures, newest first, and returns how many there are.
    ///
    /// # Errors
    /// If the page is too large.
    pub fn list(
        &self,
        (offset, limit): (usize, usize),
    ) -> Result<(Vec<RecordedFailure>, usize), ResearchError> {
        let view = self.records.view();
        let page =
            records::newest::<RecordedFailure>(&view, &records::all::<RecordedFailure>(), offset, limit);
        Ok((self.records.get_page(&view, &page.ids)?, page.total))
    }

    /// Deletes a failure.
    ///
    /// # Errors
    /// If there is none, or somebody else has recorded it.
    pub async fn delete(&self, actor: &Actor, id: RecordId<RecordedFailure>) -> Result<(), ResearchError> {
        let failure = self.records.get::<RecordedFailure>(&self.records.view(), id)?;
        if !actor.owns(failure.owner_id.as_ref()) {
            return Err(ResearchError::Denied("only who has recorded a failure may delete it".to_owned()));
        }
        let plan = move |_: &RecordStore, _: &View| {
            let entry = AuditEntry::done("failure.delete", format!("failure:{id}"));
            let gone = store::Command::delete(records::key(id).into_bytes());
            let commands = vec![gone, records::uncounted(failure.owner_id.as_deref(), id)];
            Ok(RecordChange { entry, commands, result: () })
        };
        self.records.change(&actor.caller, plan).await
    }

    /// Finds failures that resemble a hypothesis.
    ///
    /// # Errors
    /// If the hypothesis is invalid.
    pub async fn similar(&self, actor: &Actor, to: NewFailure) -> Result<SimilarFailures, ResearchError> {
        to.check()?;
        let me = self.clone();
        Ok(self.readers.run(&actor.subject, move || me.compare(&to)).await?)
    }

    fn compare(&self, to: &NewFailure) -> SimilarFailures {
        let view = self.records.view();
        let all = records::newest(&view, &records::all::<RecordedFailure>(), 0, FAILURES_MAX).ids;
        let read = |(id, similarity): (_, f64)| {
            Some(SimilarFailure { similarity, failure: self.records.get(&view, id).ok()? })
        };
        let found = Vec::from_iter(most_similar(to, self.records.each(&view, &all)).filter_map(read));
        let risk = match found.first().map_or(0.0, |it| it.similarity) {
            HIGH.. => FailureRisk::High,
            MEDIUM.. => FailureRisk::Medium,
            _ => FailureRisk::Low,
        };
        let mut lessons: Vec<String> = Vec::new();
        for lesson in found.iter().flat_map(|it| &it.failure.lessons_learned) {
            if !lessons.contains(lesson) {
                lessons.push(lesson.clone());
            }
        }
        SimilarFailures { risk, failures: found, lessons }
    }
}

pub(super) fn hash(text: &str) -> String {
    blake3::hash(words(text).join(" ").as_bytes()).to_hex()[..16].to_owned()
}
