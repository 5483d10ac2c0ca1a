//! Options of the research workspace.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use base::{Cidr, DurationOption, Secret};

use crate::cipher::Cipher;
use crate::model::ModelOptions;

/// The research workspace: hypotheses, measured algorithms, projects and reports.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ResearchOptions {
    /// Whether the methods research:* exist.
    pub enabled: bool,
    /// Whether everybody may use them. Otherwise a caller needs the permission research:read,
    /// research:write or research:admin.
    pub everyone: bool,
    /// Keys that encrypt hypotheses and what is derived from them: 32 bytes in URL-safe base64,
    /// separated by commas. The first one encrypts, all decrypt. Without any, they are stored as
    /// text.
    pub keys: Secret,
    /// How long one run of an algorithm takes, unless the request says otherwise. The leaderboard
    /// compares runs with this budget.
    pub budget: DurationOption,
    /// The longest run that a request may ask for.
    pub budget_max: DurationOption,
    /// Algorithms that run at the same time. More than one disturb each other's times.
    pub workers: usize,
    /// Hypotheses, studies, projects and comments that one user may have, of each. Administrators
    /// may have more.
    pub records_per_user: usize,
    /// Networks in which webhooks may call addresses that are not public, such as "127.0.0.0/8".
    pub webhook_networks: Vec<String>,
    /// A language model that may be asked for an opinion.
    pub model: ModelOptions,
}

impl Default for ResearchOptions {
    fn default() -> Self {
        Self {
            enabled: true,
            everyone: false,
            keys: Secret::default(),
            budget: DurationOption::millis(500),
            budget_max: DurationOption::secs(60),
            workers: 1,
            records_per_user: 10_000,
            webhook_networks: Vec::new(),
            model: ModelOptions::default(),
        }
    }
}

impl ResearchOptions {
    /// Validates the values. Returns the key and the description of each problem.
    pub fn problems(&self) -> Vec<(&'static str, String)> {
        let mut problems = Vec::new();
        if let Err(problem) = Cipher::new(self.keys.reveal()) {
            problems.push(("keys", problem));
        }
        if self.budget.as_ms() == 0 || self.budget > self.budget_max {
            problems.push(("budget", "must be more than 0s and at most research.budget_max".to_owned()));
        }
        if !(1..=64).contains(&self.workers) {
            problems.push(("workers", "must be from 1 to 64".to_owned()));
        }
        problems.extend(self.model.problem().map(|text| ("model", text)));
        for network in &self.webhook_networks {
            if let Err(error) = network.parse::<Cidr>() {
                problems.push(("webhook_networks", error.to_string()));
            }
        }
        problems
    }
}
