//! Options of backups.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use base::{DurationOption, Secret};

/// Backups on schedule. `helios backup` makes, verifies and restores them by hand.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct BackupOptions {
    /// Time between two backups, such as "1d"; "0s" makes none.
    pub every: DurationOption,
    /// Where they are kept: a directory, best on another disk, or "s3://bucket/prefix".
    pub to: String,
    /// How many are kept. Older ones are deleted, except those of another store, or from before a
    /// restore, a copy or a loss of data.
    pub keep: usize,
    /// A secret that encrypts them, of at least 16 characters; "" leaves them readable. Without it,
    /// they cannot be restored: keep it in another place. Preferably set by HELIOS__BACKUP__KEY.
    pub key: Secret,
    /// The service that keeps the bucket.
    pub s3: S3Options,
}

/// A service that speaks S3. The environment variables AWS_ENDPOINT_URL, AWS_REGION,
/// AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY set these options too.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct S3Options {
    /// Its URL, such as `https://s3.example.com`; "" is that of Amazon in the region.
    pub endpoint: String,
    /// The region.
    pub region: String,
    /// The id of the access key.
    pub access_key: String,
    /// The secret of the access key.
    pub secret_key: Secret,
}

impl Default for BackupOptions {
    fn default() -> Self {
        Self {
            every: DurationOption::secs(0),
            to: "backups".into(),
            keep: 7,
            key: Secret::default(),
            s3: S3Options::default(),
        }
    }
}

impl Default for S3Options {
    fn default() -> Self {
        Self {
            endpoint: String::new(),
            region: "us-east-1".into(),
            access_key: String::new(),
            secret_key: Secret::default(),
        }
    }
}

/// The shortest time between two backups, in milliseconds.
const EVERY_MIN_MS: u64 = 1_000;

impl BackupOptions {
    /// The name of the bucket and the prefix in it, if backups are kept in one.
    pub(crate) fn bucket(&self) -> Option<(&str, &str)> {
        let path = self.to.strip_prefix("s3://")?;
        Some(path.split_once('/').unwrap_or((path, "")))
    }

    /// The invalid options: the key of each and what is wrong with its value.
    pub fn problems(&self) -> Vec<(&'static str, String)> {
        let every = (1..EVERY_MIN_MS).contains(&self.every.as_ms());
        let key = self.key.reveal().len();
        let mut problems = Vec::new();
        let mut check = |wrong: bool, key, text: &str| {
            if wrong {
                problems.push((key, text.to_owned()));
            }
        };
        check(every, "every", "must be at least 1s");
        check(self.to.is_empty(), "to", "must be a directory or s3://bucket/prefix");
        check(self.keep == 0, "keep", "must be at least 1");
        check(key > 0 && key < 16, "key", "must have at least 16 characters");
        let bucket = self.bucket();
        check(bucket.is_some_and(|(name, _)| name.is_empty()), "to", "names no bucket");
        let keyless = self.s3.access_key.is_empty() || self.s3.secret_key.is_empty();
        check(bucket.is_some() && keyless, "s3.access_key", "and secret_key are needed for a bucket");
        problems
    }
}
