//! A language model that may be asked for an opinion. Off by default: nothing else in the workspace
//! needs one, and its answers are never findings.

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use crate::actor::Actor;
use crate::error::ResearchError;
use crate::id::Time;
use base::BlockingPool;
use base::{DurationOption, Secret};

/// The longest answer that is read, in bytes.
const ANSWER_MAX: u64 = 1 << 20;

/// A language model that can be asked for an opinion on a hypothesis.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ModelOptions {
    /// The address of its chat completions, as OpenAI and compatible servers have them, such as
    /// "http://127.0.0.1:11434/v1/chat/completions". "" asks nobody. Hypotheses are sent there only
    /// when somebody asks for an opinion.
    pub url: String,
    /// The name of the model.
    pub name: String,
    /// The key for the server, if it needs one. Preferably set by HELIOS__RESEARCH__MODEL__KEY.
    pub key: Secret,
    /// How long an answer may take.
    pub timeout: DurationOption,
}

impl Default for ModelOptions {
    fn default() -> Self {
        let timeout = DurationOption::secs(25);
        Self { url: String::new(), name: String::new(), key: Secret::default(), timeout }
    }
}

/// What a model has answered, with who it was and when.
#[derive(Clone, PartialEq, Debug, Serialize, JsonSchema)]
pub struct Opinion {
    /// The name of the model.
    pub model: String,
    /// When it has answered.
    pub at: Time,
    /// Its answer. Nobody has checked it.
    pub text: String,
}

/// Something that answers questions in words.
pub trait LanguageModel: Debug + Send + Sync {
    /// Its name, which its answers are labelled with.
    fn name(&self) -> &str;

    /// Answers a question. Blocks.
    ///
    /// # Errors
    /// Why there is no answer.
    fn ask(&self, question: &str) -> Result<String, String>;
}

/// A model behind an HTTP server.
#[derive(Debug)]
struct HttpModel(ModelOptions);

impl LanguageModel for HttpModel {
    fn name(&self) -> &str {
        &self.0.name
    }

    fn ask(&self, question: &str) -> Result<String, String> {
        let ModelOptions { url, name, key, timeout } = &self.0;
        let config = ureq::Agent::config_builder()
            .tls_config(telemetry::system_tls())
            .timeout_global(Some(timeout.get()))
            .max_redirects(0)
            .build();
        let mut request = ureq::Agent::new_with_config(config).post(url);
        if !key.is_empty() {
            request = request.header("authorization", format!("Bearer {}", key.reveal()));
        }
        let question = json!({ "model": name, "messages": [{ "role": "user", "content": question }] });
        let request = request.header("content-type", "application/json");
        let mut answer = request.send(question.to_string()).map_err(|error| error.to_string())?;
        let text = answer.body_mut().with_config().limit(ANSWER_MAX).read_to_string();
        let read: Json = serde_json::from_str(&text.map_err(|error| error.to_string())?)
            .map_err(|error| format!("the answer is not JSON: {error}"))?;
        let text = read["choices"][0]["message"]["content"].as_str();
        text.map(str::to_owned).ok_or_else(|| "the answer has no choices[0].message.content".to_owned())
    }
}

/// The model that the options name.
pub(crate) fn model(options: &ModelOptions) -> Option<Arc<dyn LanguageModel>> {
    (!options.url.is_empty()).then(|| Arc::new(HttpModel(options.clone())) as Arc<dyn LanguageModel>)
}

/// Asks a model what speaks against a claim.
pub(crate) async fn opinion(
    model: Option<&Arc<dyn LanguageModel>>,
    (calls, actor): (&BlockingPool, &Actor),
    claim: &str,
    now: impl FnOnce() -> Time,
) -> Result<Opinion, ResearchError> {
    let none = "no model is configured: set research.model.url";
    let model = Arc::clone(model.ok_or_else(|| ResearchError::Conflict(none.to_owned()))?);
    let question = format!(
        "What speaks against this hypothesis? Name counter-examples, missing conditions and an experiment that could refute it. Be brief.\n\n{claim}"
    );
    let name = model.name().to_owned();
    let asked = calls.run(&actor.subject, move || model.ask(&question)).await;
    let answered = asked.unwrap_or_else(|error| Err(error.to_string()));
    let text =
        answered.map_err(|error| ResearchError::Conflict(format!("{name} has not answered: {error}")))?;
    Ok(Opinion { model: name, at: now(), text })
}

impl ModelOptions {
    pub(crate) fn problem(&self) -> Option<String> {
        let is_http = self.url.starts_with("http://") || self.url.starts_with("https://");
        match (self.url.is_empty(), is_http, self.name.is_empty()) {
            (true, ..) => None,
            (_, false, _) => Some(format!("url: \"{}\" must begin with http:// or https://", self.url)),
            (_, _, true) => Some("name: must say which model answers".to_owned()),
            _ if self.timeout.get() > Duration::from_secs(300) => {
                Some("timeout: must be at most 300s".to_owned())
            }
            _ => None,
        }
    }
}
