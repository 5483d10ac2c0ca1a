//! Instances: those that come with the server, and files that users have added.

use std::sync::LazyLock;

use accounts::AuditEntry;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::Runs;
use crate::actor::Actor;
use crate::domains::Domain;
use crate::error::ResearchError;
use crate::id::{Record, Time};
use crate::problems::{Instance, ProblemKind, generated, names, read_instance};
use crate::records::{self, RecordChange, RecordStore};
use store::{Command, Value, View};

/// A file that a user has added.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[allow(missing_docs, reason = "as in the request")]
pub struct StoredInstance {
    pub name: String,
    pub problem: ProblemKind,
    pub text: String,
    pub best_known: Option<f64>,
    pub at: Time,
    pub by: Option<String>,
    #[serde(default)]
    pub owner_id: Option<String>,
    pub summary: InstanceSummary,
}

impl Record for StoredInstance {
    const KIND: &'static str = "instance";
    const PREFIX: &'static str = "inst";
}

/// An instance that is to be added.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NewInstance {
    /// Its name: from 1 to 64 letters, digits, ".", "_" and "-".
    pub name: String,
    /// The type of problem; the format of the text follows from it.
    pub problem: ProblemKind,
    /// The file: of QAPLIB, TSPLIB, DIMACS or Matrix Market.
    pub text: String,
    /// The objective of the best known solution.
    pub best_known: Option<f64>,
}

/// An instance in a list.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct InstanceSummary {
    /// Its name.
    pub name: String,
    /// Its domain.
    pub domain: Domain,
    /// The type of problem.
    pub problem: ProblemKind,
    /// Facilities, cities, vertices or entries.
    pub size: usize,
    /// The objective of the best known solution.
    pub best_known: Option<f64>,
    /// A hash of its data.
    pub hash: String,
    /// Whether it comes with the server. The leaderboard uses these.
    pub is_standard: bool,
}

/// The most instances of all users, and of one.
const INSTANCES_MAX: usize = 1_000;
const OWN_MAX: usize = 50;

impl StoredInstance {
    /// The index of the instances of its owner.
    fn of_owner(&self) -> String {
        records::created_by::<Self>(self.owner_id.as_deref())
    }

    /// Its key in that index.
    fn index_key(&self) -> Vec<u8> {
        format!("{}{}", self.of_owner(), records::name(&self.name)).into_bytes()
    }
}

fn key(name: &str) -> String {
    format!("{}{}", records::all::<StoredInstance>(), records::name(name))
}

impl From<(&Instance, bool)> for InstanceSummary {
    fn from((instance, is_standard): (&Instance, bool)) -> Self {
        Self {
            name: instance.name.clone(),
            domain: instance.domain,
            problem: instance.kind(),
            size: instance.size(),
            best_known: instance.best_known,
            hash: instance.hash(),
            is_standard,
        }
    }
}

/// The instances that come with the server.
static STANDARD: LazyLock<Vec<InstanceSummary>> = LazyLock::new(|| {
    names().filter_map(|(name, _)| generated(name)).map(|instance| (&instance, true).into()).collect()
});

fn read(
    name: &str,
    problem: ProblemKind,
    text: &str,
    best_known: Option<f64>,
) -> Result<Instance, ResearchError> {
    Ok(Instance { best_known, ..read_instance(name, problem, text)? })
}

impl Runs {
    /// Makes or reads an instance.
    pub(crate) fn instance(&self, view: &View, name: &str) -> Result<Instance, ResearchError> {
        if let Some(instance) = generated(name) {
            return Ok(instance);
        }
        let stored: Option<StoredInstance> = self.records.read(key(name).as_bytes(), view)?;
        let it = stored.ok_or_else(|| ResearchError::NotFound("instance", name.to_owned()))?;
        read(&it.name, it.problem, &it.text, it.best_known)
    }

    /// The type of problem of an instance, without parsing its text.
    pub(crate) fn problem_of(&self, view: &View, name: &str) -> Result<ProblemKind, ResearchError> {
        if let Some(standard) = STANDARD.iter().find(|it| it.name == name) {
            return Ok(standard.problem);
        }
        let stored: Option<StoredInstance> = self.records.read(key(name).as_bytes(), view)?;
        stored.map(|it| it.problem).ok_or_else(|| ResearchError::NotFound("instance", name.to_owned()))
    }

    /// Lists all instances. It blocks: see [`crate::Research::run_blocking`].
    pub fn instances(&self) -> Vec<InstanceSummary> {
        let view = self.records.view();
        let mut all = STANDARD.clone();
        for (key, _) in view.prefix(records::all::<StoredInstance>().as_bytes()) {
            let stored = self.records.read::<StoredInstance>(key, &view).ok().flatten();
            all.extend(stored.map(|it| it.summary));
        }
        all
    }

    /// Adds an instance, or replaces one.
    ///
    /// # Errors
    /// If the name is taken by the server, or the text cannot be read.
    pub async fn add_instance(
        &self,
        actor: &Actor,
        new: NewInstance,
    ) -> Result<InstanceSummary, ResearchError> {
        let fits = |it: char| it.is_ascii_alphanumeric() || ".-_".contains(it);
        if !(1..=64).contains(&new.name.len()) || !new.name.chars().all(fits) {
            let problem = "must have from 1 to 64 letters, digits, \".\", \"_\" and \"-\"";
            return Err(ResearchError::invalid("name", problem));
        }
        if generated(&new.name).is_some() {
            return Err(ResearchError::Conflict(format!(
                "{} comes with the server: choose another name",
                new.name
            )));
        }
        let best_known = new.best_known.filter(|best| best.is_finite());
        let parse = move || {
            let summary =
                InstanceSummary::from((&read(&new.name, new.problem, &new.text, best_known)?, false));
            Ok::<_, ResearchError>((new, summary))
        };
        let (new, summary) = self.readers.run(&actor.subject, parse).await??;
        let stored = StoredInstance {
            name: new.name,
            problem: new.problem,
            text: new.text,
            best_known,
            at: Time(self.records.store.now_ms()),
            by: actor.name.clone(),
            owner_id: actor.subject.clone(),
            summary: summary.clone(),
        };
        let who = actor.clone();
        let plan = move |records: &RecordStore, view: &View| {
            let (key, all) = (key(&stored.name), records::all::<StoredInstance>());
            let mut commands = Vec::new();
            match records.read::<StoredInstance>(key.as_bytes(), view)? {
                Some(known) if !who.owns(known.owner_id.as_ref()) => {
                    let text = format!("somebody else has added {}: choose another name", known.name);
                    return Err(ResearchError::Conflict(text));
                }
                None if view.count(all.as_bytes()) >= INSTANCES_MAX => {
                    let text = format!("there are {INSTANCES_MAX} instances: delete old ones");
                    return Err(ResearchError::Full(text));
                }
                None => records::check_share(view, &who, &stored.of_owner(), (OWN_MAX, "instances"))?,
                Some(known) => commands.push(Command::delete(known.index_key())),
            }
            let after = json!({ "problem": summary.problem, "size": summary.size, "hash": summary.hash });
            let entry = AuditEntry::done("instance.set", format!("instance:{}", stored.name));
            commands.extend([
                records.put_at(key, &stored),
                Command::set(stored.index_key(), Value::bytes(&b""[..])),
            ]);
            Ok(RecordChange { entry: entry.with_change(None, Some(after)), commands, result: summary })
        };
        self.records.change(&actor.caller, plan).await
    }

    /// Deletes an instance that was added. Its runs stay.
    ///
    /// # Errors
    /// If there is none.
    pub async fn remove_instance(&self, actor: &Actor, name: &str) -> Result<(), ResearchError> {
        let name = name.to_owned();
        let plan = move |records: &RecordStore, view: &View| {
            let key = key(&name);
            if view.get(key.as_bytes()).is_none() {
                return Err(ResearchError::NotFound("instance", name));
            }
            let entry = AuditEntry::done("instance.delete", format!("instance:{name}"));
            // One that is damaged can be deleted too.
            let known = records.read::<StoredInstance>(key.as_bytes(), view).ok().flatten();
            let keys = known.iter().map(StoredInstance::index_key).chain([key.into_bytes()]);
            Ok(RecordChange { entry, commands: keys.map(Command::delete).collect(), result: () })
        };
        self.records.change(&actor.caller, plan).await
    }
}
