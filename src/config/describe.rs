//! Describes the options of a running server: what each is for, its value, and whether it may
//! change now.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use schemars::schema_for;
use serde_json::{Map, Value as Json};

use super::Config;
use super::changes::{is_live, leaves};
use super::sample::property;
use crate::methods::OptionDescription;

/// The doc comment of each option, by key. Options below names of the user have those of their
/// section.
static ABOUT: LazyLock<BTreeMap<String, String>> = LazyLock::new(|| {
    let schema = schema_for!(Config).to_value();
    let defaults = serde_json::to_value(Config::default()).unwrap_or_default();
    let mut about = BTreeMap::new();
    describe(&mut about, "", &defaults, &schema, &schema);
    about
});

fn describe(to: &mut BTreeMap<String, String>, path: &str, value: &Json, about: &Json, root: &Json) {
    let text = about["description"].as_str().unwrap_or_default();
    to.insert(path.to_owned(), text.split_whitespace().collect::<Vec<_>>().join(" "));
    for (name, value) in value.as_object().into_iter().flatten() {
        let path = if path.is_empty() { name.clone() } else { format!("{path}.{name}") };
        describe(to, &path, value, &property(about, name, root), root);
    }
}

/// The description of an option, or of the section that it stands in.
fn about(key: &str) -> &'static str {
    let mut path = key;
    loop {
        match (ABOUT.get(path).filter(|text| !text.is_empty()), path.rsplit_once('.')) {
            (Some(text), _) => return text,
            (None, Some((section, _))) => path = section,
            (None, None) => return "",
        }
    }
}

impl Config {
    /// Describes all options, ordered by key. Secrets are shown as "***". `sources` says where
    /// values come from that are not defaults.
    pub(crate) fn described(&self, sources: &BTreeMap<String, String>) -> Vec<OptionDescription> {
        let defaults: Map<String, Json> = leaves(&serde_json::to_value(Self::default()).unwrap_or_default());
        let values = leaves(&self.redacted()).into_iter();
        let described = values.map(|(key, value)| OptionDescription {
            about: about(&key).into(),
            source: sources.get(&key).cloned().unwrap_or_else(|| "default".to_owned()),
            default: defaults.get(&key).cloned(),
            live: is_live(&key),
            key,
            value,
        });
        described.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_option_has_its_manual() {
        let all = Config::default().described(&BTreeMap::new());
        let of = |key: &str| all.iter().find(|it| it.key == key).unwrap();
        assert!(of("telemetry.log_level").about.starts_with("Log level") && of("telemetry.log_level").live);
        assert!(!of("store.data_dir").live && of("gateway.listen").value == "127.0.0.1:8080");
        let bare: Vec<_> = all.iter().filter(|it| it.about.is_empty()).map(|it| &it.key).collect();
        assert!(bare.is_empty(), "{bare:?}");
    }
}
