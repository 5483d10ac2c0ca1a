//! The universe of a study: each hypothesis is a branch, and what an experiment supports is merged.

use std::collections::BTreeMap;

use serde_json::{Map, Value as Json, json};

use super::{Studies, Study, StudyHypothesis, StudyResult};
use crate::error::ResearchError;
use jobs::JobFailure;
use universes::{
    CommitNote, CreateRequest, MergeRequest, MergeStrategy, UniverseError, UniverseId, Universes,
};

/// The kind of these universes.
const KIND: &str = "study";

/// Characters of a claim in the name of its branch.
const NAME_CHARS: usize = 60;

fn object(value: Json) -> Map<String, Json> {
    if let Json::Object(object) = value { object } else { Map::new() }
}

fn failed(error: &UniverseError) -> JobFailure {
    JobFailure::retry(format!("the universe of the study: {error}"))
}

/// The member of the state that a hypothesis has for itself, so that branches never conflict.
fn member(number: usize) -> String {
    format!("hypothesis{}", number + 1)
}

impl Studies {
    /// The universes, for a study that wants one.
    ///
    /// # Errors
    /// If they are disabled.
    pub(super) fn universes(&self) -> Result<&Universes, ResearchError> {
        let disabled = || ResearchError::invalid("universe", "universes are disabled (universes.enabled)");
        self.universes.as_ref().ok_or_else(disabled)
    }

    /// Creates the universe of a record, unless an interrupted attempt has done so.
    async fn create_once(&self, record: String, request: CreateRequest) -> Result<UniverseId, JobFailure> {
        let (universes, metadata) = (self.universes()?, object(json!({ "record": record })));
        // Forks come after their parent.
        let from = request.parent.and_then(|id| universes.get(id).ok()).map_or(0, |it| it.head.index);
        let earlier = universes.list(from, usize::MAX).into_iter().find(|it| {
            it.head.parent == request.parent && it.head.kind == KIND && it.head.metadata.to_map() == metadata
        });
        if let Some(earlier) = earlier {
            return Ok(earlier.head.id);
        }
        let created = universes.create(CreateRequest { count: 1, metadata, ..request }).await;
        let none = || JobFailure::retry("no universe was created");
        created.map_err(|error| failed(&error))?.first().copied().ok_or_else(none)
    }

    /// Creates the universe of a study, once. Returns whether the study goes on.
    pub(super) async fn begin_universe(&self, study: &mut Study) -> Result<bool, JobFailure> {
        if !study.owns_universe || study.universe.is_some() {
            return Ok(true);
        }
        // Universes are not encrypted, and others may read them.
        let topic = Some(&study.topic).filter(|_| self.records.cipher.is_none()).cloned();
        let state = object(json!({ "study": study.id, "topic": topic, "accepted": {} }));
        let (name, kind) = (topic.or_else(|| Some(study.id.to_string())), Some(KIND.to_owned()));
        let request = CreateRequest { state, name, kind, ..CreateRequest::default() };
        study.universe = Some(self.create_once(study.id.to_string(), request).await?);
        self.save(study).await
    }

    /// Forks the universe for a hypothesis.
    pub(super) async fn branch(
        &self,
        study: &Study,
        hypothesis: &mut StudyHypothesis,
    ) -> Result<(), JobFailure> {
        let Some(parent) = study.universe else { return Ok(()) };
        let text = Some(&hypothesis.text).filter(|_| self.records.cipher.is_none());
        let stated = json!({ "id": hypothesis.id, "text": text, "score": hypothesis.score, "verdict": hypothesis.verdict });
        let state = object(json!({ "accepted": { member(study.hypotheses.len()): stated } }));
        let name = text.map(|text| text.chars().take(NAME_CHARS).collect());
        let name = name.or_else(|| Some(hypothesis.id.to_string()));
        let request = CreateRequest { parent: Some(parent), state, name, ..CreateRequest::default() };
        hypothesis.universe = Some(self.create_once(hypothesis.id.to_string(), request).await?);
        Ok(())
    }

    /// Adds the result of an experiment to the branch of its hypothesis, and merges the branch if
    /// the experiment supports it.
    pub(super) async fn conclude(
        &self,
        study: &Study,
        number: usize,
        result: &StudyResult,
        lesson: &str,
    ) -> Result<(), JobFailure> {
        let (Some(target), Some(branch)) = (study.universe, study.hypotheses[number].universe) else {
            return Ok(());
        };
        let universes = self.universes()?;
        let found = object(json!({ "accepted": { member(number): { "result": result } } }));
        universes.update(branch, found, true).await.map_err(|error| failed(&error))?;
        universes.commit(branch, CommitNote::message(lesson)).await.map_err(|error| failed(&error))?;
        if result.supported {
            let request = MergeRequest {
                target,
                sources: vec![branch],
                strategy: MergeStrategy::ThreeWay,
                on_conflict: None,
                resolutions: BTreeMap::new(),
                note: CommitNote::message(format!("Accepted: {lesson}")),
            };
            universes.merge(request).await.map_err(|error| failed(&error))?;
        }
        Ok(())
    }
}
