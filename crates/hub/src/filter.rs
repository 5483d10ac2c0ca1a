//! Subscription filters: they select publications by tags, on the server.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Tags of a publication: names with text values.
pub type Tags = BTreeMap<String, String>;

/// Tags that a publication must have: for each name, one of several values. Clones share them.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(try_from = "Value", into = "Value")]
pub struct Filter(Option<Arc<WantedTags>>);

type WantedTags = BTreeMap<Box<str>, Vec<Box<str>>>;

/// The most names in a filter, and the most values of one name.
const NAMES_MAX: usize = 16;
const TEXTS_MAX: usize = 100;

/// The longest tag in bytes; publications have the same limit.
const BYTES_MAX: usize = 256;

fn short(name: &str) -> String {
    name.chars().take(32).collect()
}

impl Filter {
    /// Whether a publication with these tags passes the filter.
    pub fn admits(&self, tags: Option<&Tags>) -> bool {
        self.wanted().iter().all(|(name, wanted)| {
            let tag = tags.and_then(|tags| tags.get(&**name));
            tag.is_some_and(|tag| wanted.iter().any(|text| **text == **tag))
        })
    }

    /// Whether the filter is empty, so that everything passes.
    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// About how many bytes the filter takes in memory or as JSON, with its escapes.
    pub fn bytes(&self) -> usize {
        let texts = self.wanted().keys().chain(self.wanted().values().flatten());
        texts.map(|text| base::escaped_len(text) + 2 * size_of::<Box<str>>()).sum()
    }

    /// The address of its memory, which clones have in common.
    pub fn address(&self) -> usize {
        self.0.as_ref().map_or(0, |wanted| Arc::as_ptr(wanted).addr())
    }

    fn wanted(&self) -> &WantedTags {
        self.0.as_deref().unwrap_or(const { &BTreeMap::new() })
    }
}

impl TryFrom<Value> for Filter {
    /// What is wrong, after its place in the filter: a JSON Pointer and a colon.
    type Error = String;

    fn try_from(value: Value) -> Result<Self, String> {
        let Value::Object(members) = value else {
            return Err(": must be an object: {\"tag\": \"text\"} or {\"tag\": [\"text\", ...]}".to_owned());
        };
        if let Some(name) = members.keys().find(|name| name.len() > BYTES_MAX) {
            return Err(format!("/{}…: a tag may have at most {BYTES_MAX} bytes", short(name)));
        }
        if members.len() > NAMES_MAX {
            return Err(format!(": may have at most {NAMES_MAX} names"));
        }
        let text = |name: &str, value: Value| match value {
            Value::String(text) if text.len() <= BYTES_MAX => Ok(text.into_boxed_str()),
            Value::String(_) => Err(format!("/{}: a tag may have at most {BYTES_MAX} bytes", short(name))),
            other => Err(format!("/{name}: a tag must be a string, not {other}")),
        };
        let one = |(name, value): (String, Value)| {
            let texts = match value {
                Value::Array(texts) if texts.len() <= TEXTS_MAX => {
                    texts.into_iter().map(|value| text(&name, value)).collect::<Result<Vec<_>, _>>()?
                }
                Value::Array(_) => return Err(format!("/{name}: a tag may have at most {TEXTS_MAX} values")),
                other => vec![text(&name, other)?],
            };
            Ok((name.into_boxed_str(), texts))
        };
        let wanted: WantedTags = members.into_iter().map(one).collect::<Result<_, _>>()?;
        Ok(Self((!wanted.is_empty()).then(|| Arc::new(wanted))))
    }
}

impl From<Filter> for Value {
    fn from(filter: Filter) -> Self {
        serde_json::json!(filter.wanted())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn tags(of: &[(&str, &str)]) -> Tags {
        of.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect()
    }

    #[test]
    fn every_name_must_have_one_of_its_texts() {
        let filter = Filter::try_from(json!({ "room": "a", "level": ["warn", "error"] })).unwrap();
        assert!(filter.admits(Some(&tags(&[("room", "a"), ("level", "warn"), ("more", "x")]))));
        assert!(!filter.admits(Some(&tags(&[("room", "b"), ("level", "warn")]))));
        assert!(!filter.admits(Some(&tags(&[("room", "a")]))));
        assert!(!filter.admits(None));
        assert!(Filter::default().admits(None));
        let written: Value = filter.clone().into();
        assert_eq!(Filter::try_from(written).unwrap(), filter);
    }

    #[test]
    fn what_is_no_filter_is_refused_with_its_place() {
        assert!(Filter::try_from(json!([1])).is_err());
        assert_eq!(Filter::try_from(json!({ "a": 1 })).unwrap_err(), "/a: a tag must be a string, not 1");
        assert!(Filter::try_from(json!({ "a": vec!["x"; 101] })).is_err());
    }
}
