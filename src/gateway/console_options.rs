//! The options of the console.

use std::net::SocketAddr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The console: pages at /console to look at the server and to change it. It calls the methods that
/// everybody may call who has the permission.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ConsoleOptions {
    /// Whether there is a console.
    pub enabled: bool,
    /// An address and port of its own, such as "127.0.0.1:8081", which has the whole API too: the
    /// console is then only there. "" serves it with everything else.
    pub listen: String,
}

impl Default for ConsoleOptions {
    fn default() -> Self {
        Self { enabled: true, listen: String::new() }
    }
}

impl ConsoleOptions {
    /// The address of its own, if it has one.
    pub fn address(&self) -> Option<SocketAddr> {
        self.listen.parse().ok().filter(|_| self.enabled)
    }

    /// The invalid options: the key of each and what is wrong with its value.
    pub fn problems(&self) -> Vec<(&'static str, String)> {
        let wrong = !self.listen.is_empty() && self.listen.parse::<SocketAddr>().is_err();
        let text = || format!("\"{}\" is not an address and a port, such as 127.0.0.1:8081", self.listen);
        wrong.then(|| ("listen", text())).into_iter().collect()
    }
}
