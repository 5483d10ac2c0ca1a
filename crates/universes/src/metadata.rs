//! What the application notes about a universe.

use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Map, Value as Json};

/// The metadata of a universe: a JSON object. It is kept as text, because every universe has it in
/// memory, and a map takes 650 bytes for its first member.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(from = "Map<String, Json>")]
pub struct UniverseMetadata(Box<RawValue>);

impl UniverseMetadata {
    /// Returns its members.
    pub fn to_map(&self) -> Map<String, Json> {
        // It was written from a map of limited depth.
        serde_json::from_str(self.0.get()).unwrap_or_default()
    }
}

impl From<Map<String, Json>> for UniverseMetadata {
    fn from(members: Map<String, Json>) -> Self {
        // Every map of JSON values can be written.
        Self(to_raw_value(&members).unwrap_or_default())
    }
}

impl PartialEq for UniverseMetadata {
    fn eq(&self, other: &Self) -> bool {
        self.0.get() == other.0.get()
    }
}
