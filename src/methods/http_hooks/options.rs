//! Options of the HTTP hooks.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use base::{DurationOption, Secret};

/// HTTP hooks: an endpoint of the application that answers methods and decides who may do what.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct HookOptions {
    /// The URL that events are posted to, such as "http://127.0.0.1:3000/helios"; "" disables
    /// hooks. The access rules "method hooks:subscribe" and "method hooks:publish" of topic
    /// namespaces ask it, too.
    pub url: String,
    /// Signs each request, so that the application can tell that it comes from this server.
    /// Preferably set by HELIOS__HOOKS__SECRET.
    pub secret: Secret,
    /// How long the endpoint may take to answer.
    pub timeout: DurationOption,
    /// Methods that the endpoint answers, such as ["chat:send"].
    pub methods: Vec<String>,
    /// Whether the endpoint decides who may connect, and as whom. Clients with an account or an API
    /// key of this server are not asked about.
    pub connect: bool,
    /// Whether the endpoint learns of each session that has ended.
    pub closed: bool,
}

impl Default for HookOptions {
    fn default() -> Self {
        Self {
            url: String::new(),
            secret: Secret::default(),
            timeout: DurationOption::secs(3),
            methods: Vec::new(),
            connect: false,
            closed: false,
        }
    }
}

impl HookOptions {
    /// Validates the options. Returns each problem with the key of its option.
    pub fn problems(&self) -> Vec<(&'static str, String)> {
        let used = self.connect || self.closed || !self.methods.is_empty();
        let missing =
            (self.url.is_empty() && used).then(|| ("url", "is needed by the other hooks".to_owned()));
        let endless = self.timeout.is_zero().then(|| ("timeout", "must be more than 0s".to_owned()));
        let url: Option<http::Uri> = self.url.parse().ok();
        let has_password = url.is_some_and(|url| url.authority().is_some_and(|it| it.as_str().contains('@')));
        let unsent =
            has_password.then(|| ("url", "must have no user or password: use hooks.secret".to_owned()));
        [missing, unsent, endless].into_iter().flatten().collect()
    }
}
