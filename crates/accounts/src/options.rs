//! Options of state tokens.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use base::{ByteSize, DurationOption, Secret};

/// State tokens: clients resume their sessions with them.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct TokenOptions {
    /// Lifetime of a token. Clients request a new one before it expires.
    pub lifetime: DurationOption,
    /// Maximum length of a token. Existing clients send it in a URL, so every proxy on the way must
    /// accept URLs of that length.
    pub bytes_max: ByteSize,
    /// Age at which the signing key is rotated; the previous key stays valid for the tokens that it
    /// has signed. "0s" disables the rotation.
    pub key_rotation: DurationOption,
    /// A secret that several servers share, of at least 32 characters: each accepts the tokens of
    /// the others, and restores the state in them. "" for keys of its own. Preferably set by
    /// HELIOS__TOKENS__KEY.
    pub key: Secret,
    /// The secret before it, whose tokens are still accepted.
    pub previous_key: Secret,
}

impl Default for TokenOptions {
    fn default() -> Self {
        Self {
            lifetime: DurationOption::secs(3_600),
            bytes_max: ByteSize::kib(16),
            key_rotation: DurationOption::secs(30 * 86_400),
            key: Secret::default(),
            previous_key: Secret::default(),
        }
    }
}

impl TokenOptions {
    /// The invalid options: the key of each and what is wrong with its value.
    pub fn problems(&self) -> Vec<(&'static str, String)> {
        let mut problems = Vec::new();
        let mut check = |key, fine: bool, text: &str| {
            if !fine {
                problems.push((key, text.to_owned()));
            }
        };
        check("lifetime", self.lifetime >= DurationOption::secs(1), "must be at least 1s");
        check("lifetime", self.lifetime <= DurationOption::secs(30 * 86_400), "must be at most 720h");
        check("bytes_max", self.bytes_max.0 >= 512, "must be at least 512B");
        check("bytes_max", self.bytes_max <= ByteSize::kib(64), "must be at most 64KiB: it is sent in a URL");
        for (name, key) in [("key", &self.key), ("previous_key", &self.previous_key)] {
            let characters = key.reveal().chars().count();
            check(name, characters == 0 || characters >= 32, "must have at least 32 characters");
        }
        let alone = self.key.is_empty() && !self.previous_key.is_empty();
        check("previous_key", !alone, "needs tokens.key, which signs new tokens");
        problems
    }
}
