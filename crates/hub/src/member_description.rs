//! The metadata of a member in presence (`about`). Among the sessions of a user, the last writer
//! wins.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// What a session says about itself to other members. Of those of one user, the latest is shown.
#[derive(PartialEq, Debug, Serialize, Deserialize)]
pub struct MemberDescription {
    /// Any JSON.
    pub about: Arc<Value>,
    /// When it was said, in milliseconds since the Unix epoch. Older versions did not store it.
    #[serde(default)]
    pub described_ms: u64,
}

impl MemberDescription {
    /// Whether it is no older than another. One from the future was made before the clock was set
    /// back.
    pub(super) fn supersedes(&self, other: Option<&Self>, now_ms: u64) -> bool {
        other.is_none_or(|other| other.described_ms <= self.described_ms || other.described_ms > now_ms)
    }
}

/// What other members see of a description.
pub(super) fn shown(description: &Option<Arc<MemberDescription>>) -> Option<&Arc<Value>> {
    description.as_ref().map(|description| &description.about)
}
