//! Merges the configuration sources, from defaults to flags, and collects all problems.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::Deserialize;
use serde_json::{Map, Value as Json};
use toml::{Table, Value};

use super::file::read_file;
use super::problems::{ConfigProblem, ConfigProblems};
use super::{Config, environment, legacy_keys, listen_address, secret_files, user_sections};

/// A value from a command line flag.
#[derive(Clone, Debug)]
pub struct ConfigFlag {
    /// The flag as written, such as `--listen`.
    pub name: &'static str,
    /// The key of the option, such as `gateway.listen`.
    pub key: &'static str,
    /// The value.
    pub value: Value,
}

/// The sources of the configuration. Each one overrides those before it.
#[derive(Clone, Debug, Default)]
pub struct ConfigSources {
    /// The defaults; a profile of the command line can change them.
    pub base: Config,
    /// The configuration file: TOML, or YAML if its name ends in .yaml or .yml.
    pub file: Option<PathBuf>,
    /// A text that stands for the content of the file.
    pub text: Option<String>,
    /// The environment variables.
    pub environment: Vec<(String, String)>,
    /// The command line flags.
    pub flags: Vec<ConfigFlag>,
}

/// A value for one key, and where it comes from.
#[derive(Clone, Debug)]
pub(super) struct Assignment {
    pub(super) origin: String,
    pub(super) path: Vec<String>,
    pub(super) value: Value,
}

impl ConfigSources {
    /// Merges the sources into a configuration.
    ///
    /// # Errors
    /// If anything is wrong, with all problems of all sources.
    pub fn load(self) -> Result<Config, ConfigProblems> {
        self.load_with_notes().map(|(config, _)| config)
    }

    /// Like [`ConfigSources::load`], with a line for each option that the file calls as other
    /// servers do.
    ///
    /// # Errors
    /// If anything is wrong, with all problems of all sources.
    pub fn load_with_notes(self) -> Result<(Config, Vec<String>), ConfigProblems> {
        let (config, Merge { notes, .. }) = self.merge()?;
        Ok((config, notes))
    }

    /// Where each value comes from that one of the sources sets, by key.
    pub(super) fn origins(self) -> BTreeMap<String, String> {
        self.merge().map(|(_, merge)| merge.origins).unwrap_or_default()
    }

    fn merge(self) -> Result<(Config, Merge), ConfigProblems> {
        let mut merge = Merge::new(tree(&self.base)?);
        // Somebody else may have sent the text, and must not learn what is in the files of this
        // machine.
        merge.secret_files = self.text.is_some().then(|| self.secret_files());
        if let Some(text) = &self.text {
            merge.file("the new configuration", text);
        } else if let Some(path) = &self.file {
            let origin = path.display().to_string();
            match read_file(path) {
                Ok(text) => merge.file(&origin, &text),
                Err(problem) => merge.problem(&origin, "", problem),
            }
        }
        for path in environment::paths(&self.environment) {
            user_sections::make_entry(&mut merge.tree, &path);
        }
        let from_environment = environment::assignments(self.environment, &merge.tree.clone());
        let from_flags = self.flags.into_iter().map(|flag| Assignment {
            origin: flag.name.to_owned(),
            path: flag.key.split('.').map(str::to_owned).collect(),
            value: flag.value,
        });
        from_environment.into_iter().chain(from_flags).for_each(|assignment| merge.assign(assignment));
        merge.finish(&[]).map(|config| (config, merge))
    }
}

impl Config {
    /// Returns this configuration with other values of some options, by key.
    ///
    /// # Errors
    /// If anything is wrong, with all problems.
    pub fn with_values(&self, values: Map<String, Json>) -> Result<Self, ConfigProblems> {
        let mut merge = Merge::new(tree(self)?);
        merge.secret_files = Some(Vec::new());
        for (key, value) in values {
            let path = key.split('.').map(str::to_owned).collect();
            match toml_value(value) {
                Some(value) => merge.assign(Assignment { origin: "the new value".into(), path, value }),
                None => merge.problem("the new value", &key, "must not be null".into()),
            }
        }
        // Ignores existing problems, such as a directory that was deleted since the start.
        merge.finish(&self.problems())
    }
}

/// The options as a tree. A program can set values that TOML does not have, such as `usize::MAX`.
fn tree(config: &Config) -> Result<Table, ConfigProblems> {
    Table::try_from(config).map_err(|error| {
        let text = format!("an option cannot be written as TOML: {error}");
        ConfigProblems(vec![ConfigProblem { origin: "configuration".to_owned(), key: String::new(), text }])
    })
}

struct Merge {
    /// Always a valid configuration: invalid values are reported and not inserted.
    tree: Table,
    problems: Vec<ConfigProblem>,
    /// Names of options that are others here.
    notes: Vec<String>,
    /// Where each value comes from, by key.
    origins: BTreeMap<String, String>,
    /// Whether a file of a compatible server says that there is TLS.
    wants_tls: bool,
    /// The files with secrets that may be read; `None` is any.
    secret_files: Option<Vec<Value>>,
}

impl Merge {
    fn new(tree: Table) -> Self {
        let (problems, notes, origins) = (Vec::new(), Vec::new(), BTreeMap::new());
        Self { tree, problems, notes, origins, wants_tls: false, secret_files: None }
    }

    fn problem(&mut self, origin: &str, key: &str, text: String) {
        self.problems.push(ConfigProblem { origin: origin.to_owned(), key: key.to_owned(), text });
    }

    fn file(&mut self, origin: &str, text: &str) {
        match text.parse::<Table>() {
            Ok(mut table) => {
                self.wants_tls |= legacy_keys::wants_tls(&table);
                let notes = legacy_keys::replace(&mut table);
                self.notes.extend(notes.into_iter().map(|note| format!("{origin}: {note}")));
                user_sections::make_entries(&mut self.tree, &table);
                let known = self.tree.clone();
                for assignment in leaves(origin, &table, &known) {
                    self.assign(assignment);
                }
            }
            Err(error) => self.problem(origin, "", malformed(text, &error)),
        }
    }

    fn assign(&mut self, assignment: Assignment) {
        let Assignment { mut origin, mut path, mut value } = assignment;
        if let Some(secret) = secret_files::secret_of(&path) {
            match secret_files::read_known(&value, self.secret_files.as_deref()) {
                Ok(text) => {
                    origin = format!("{}, named by {origin}", value.as_str().unwrap_or_default());
                    (path, value) = (secret, text);
                }
                Err(problem) => return self.problem(&origin, &path.join("."), problem),
            }
        }
        let key = path.join(".");
        if let Err(text) = self.check_known(&path) {
            return self.problem(&origin, &key, text);
        }
        let mut tree = self.tree.clone();
        let Some(slot) = slot(&mut tree, &path) else { return };
        if listen_address::OPTIONS.contains(&key.as_str()) {
            value = listen_address::completed(value, slot);
        }
        *slot = value;
        match Config::deserialize(Value::Table(tree.clone())) {
            Ok(_) => {
                self.tree = tree;
                self.origins.insert(key, origin);
            }
            Err(error) => {
                // The key is already part of the problem, so the message alone is enough.
                let text = error.message().to_owned();
                self.problem(&origin, &key, text);
            }
        }
    }

    /// Checks that a key exists. The error suggests the most similar key.
    fn check_known(&self, path: &[String]) -> Result<(), String> {
        let mut table = &self.tree;
        for (depth, part) in path.iter().enumerate() {
            let Some(value) = table.get(part) else {
                let nearest = table.keys().max_by(|a, b| similarity(a, part).total_cmp(&similarity(b, part)));
                let hint = nearest.filter(|nearest| similarity(nearest, part) > 0.6);
                let before = path[..depth].iter().map(|part| format!("{part}.")).collect::<String>();
                if let Some(ours) = legacy_keys::equivalent_of(&path.join(".")) {
                    return Err(format!("unknown key; the equivalent is {ours}"));
                }
                return Err(match hint {
                    Some(nearest) => format!("unknown key; did you mean {before}{nearest}?"),
                    None => "unknown key".to_owned(),
                });
            };
            match value {
                Value::Table(inner) => table = inner,
                _ if depth + 1 < path.len() => {
                    return Err("unknown key: the part before it is not a section".to_owned());
                }
                _ => return Ok(()),
            }
        }
        Err("is a section, not a value".to_owned())
    }

    fn finish(&mut self, ignored: &[(String, String)]) -> Result<Config, ConfigProblems> {
        match Config::deserialize(Value::Table(self.tree.clone())) {
            Ok(config) => {
                for (key, text) in config.problems().into_iter().filter(|it| !ignored.contains(it)) {
                    self.problem("configuration", &key, text);
                }
                if self.wants_tls && !config.gateway.tls.enabled() {
                    let text =
                        "is true, and there is no certificate: TLS is on if gateway.tls.cert and key are set";
                    self.problem("configuration", "gateway.tls_enabled", text.to_owned());
                }
                if self.problems.is_empty() { Ok(config) } else { Err(self.refused()) }
            }
            Err(error) => {
                self.problem("configuration", "", error.to_string());
                Err(self.refused())
            }
        }
    }

    fn refused(&mut self) -> ConfigProblems {
        ConfigProblems(std::mem::take(&mut self.problems))
    }
}

/// The same value in TOML, which has no null.
pub(super) fn toml_value(value: Json) -> Option<Value> {
    Some(match value {
        Json::Null => return None,
        Json::Bool(value) => value.into(),
        Json::Number(number) => match number.as_i64() {
            Some(number) => number.into(),
            None => number.as_f64()?.into(),
        },
        Json::String(text) => text.into(),
        Json::Array(items) => Value::Array(items.into_iter().map(toml_value).collect::<Option<_>>()?),
        Json::Object(members) => {
            let members = members.into_iter().map(|(name, value)| Some((name, toml_value(value)?)));
            Value::Table(members.collect::<Option<_>>()?)
        }
    })
}

fn similarity(a: &str, b: &str) -> f64 {
    strsim::normalized_damerau_levenshtein(a, b)
}

/// Lists the values of a table in order. An unknown section counts as one value, so that it is
/// reported once.
pub(super) fn leaves(origin: &str, table: &Table, known: &Table) -> Vec<Assignment> {
    let mut found = Vec::new();
    for (key, value) in table {
        match (value, known.get(key)) {
            (Value::Table(inner), Some(Value::Table(known))) => {
                found.extend(leaves(origin, inner, known).into_iter().map(|mut leaf| {
                    leaf.path.insert(0, key.clone());
                    leaf
                }));
            }
            _ => found.push(Assignment {
                origin: origin.to_owned(),
                path: vec![key.clone()],
                value: value.clone(),
            }),
        }
    }
    found
}

fn slot<'a>(table: &'a mut Table, path: &[String]) -> Option<&'a mut Value> {
    let (last, parents) = path.split_last()?;
    let parent = parents.iter().try_fold(table, |table, key| table.get_mut(key)?.as_table_mut())?;
    parent.get_mut(last)
}

/// The default configuration as a TOML tree with all its keys.
pub(super) fn default_tree() -> Table {
    Table::try_from(Config::default()).expect("the defaults are plain values with string keys")
}

#[cfg(test)]
#[path = "load_tests.rs"]
mod tests;

/// Describes a TOML syntax error and its line number. Does not quote the line, which may contain a
/// password.
fn malformed(text: &str, error: &toml::de::Error) -> String {
    let start = error.span().map_or(0, |span| span.start.min(text.len()));
    let line = text.as_bytes()[..start].iter().filter(|byte| **byte == b'\n').count() + 1;
    format!("line {line}: {}", error.message())
}
