//! Converts JSON to entries of the tree and back. An object becomes a path prefix and every other
//! value a leaf; an empty object is a leaf too, so that it is preserved.

use serde_json::{Map, Value as Json};

use super::draft::Draft;
use super::error::UniverseError;
use super::path::{JSON, PathError, escaped, json_key, unescaped};
use base::{JSON_DEPTH_MAX, PARSED_BYTES_MAX, parsed_size};
use store::{Key, StoreEntry, Value};
use trie::Tree;

/// Estimates the memory that an object takes in the queue, in bytes.
pub(super) fn estimated_bytes(object: &Map<String, Json>) -> usize {
    fn of(value: &Json) -> usize {
        32 + match value {
            Json::String(text) => text.len(),
            Json::Array(items) => items.iter().map(of).sum(),
            Json::Object(members) => estimated_bytes(members),
            Json::Null | Json::Bool(_) | Json::Number(_) => 0,
        }
    }
    object.iter().map(|(name, value)| name.len() + of(value)).sum()
}

impl Draft {
    /// Replaces the whole JSON state.
    pub(super) fn replace(&mut self, state: &Map<String, Json>) -> Result<(), UniverseError> {
        let mut wanted = Tree::new();
        let mut leaves = Vec::new();
        flatten("", state, (0, self.limits.path_bytes), &mut leaves)?;
        for (pointer, value) in leaves {
            wanted.insert(json_key(&pointer), value);
        }
        let gone: Vec<_> = self.tree.prefix(JSON).filter(|(key, _)| wanted.get(key).is_none()).collect();
        let gone: Vec<Vec<u8>> = gone.into_iter().map(|(key, _)| key.to_vec()).collect();
        gone.iter().for_each(|key| self.remove(key));
        wanted.iter().try_for_each(|(key, value)| self.put(key, value.clone(), 0))
    }

    /// Applies a JSON Merge Patch (RFC 7396): null deletes a member, objects are merged
    /// recursively, and any other value replaces the old one.
    pub(super) fn merge(&mut self, patch: &Map<String, Json>) -> Result<(), UniverseError> {
        self.merge_at("", patch, 0)
    }

    /// Writes a JSON value at a key where nothing exists.
    pub(super) fn put_json(&mut self, key: &Key, value: &Json) -> Result<(), UniverseError> {
        let pointer = String::from_utf8_lossy(key.strip_prefix(JSON).unwrap_or(key)).into_owned();
        let (mut leaves, depth) = (Vec::new(), pointer.matches('/').count());
        match value {
            Json::Object(members) if !members.is_empty() => {
                flatten(&pointer, members, (depth, self.limits.path_bytes), &mut leaves)?
            }
            value => leaves.push((pointer, leaf(value, depth.saturating_sub(1))?)),
        }
        leaves.into_iter().try_for_each(|(pointer, value)| self.put(&json_key(&pointer), value, 0))
    }

    fn merge_at(&mut self, at: &str, patch: &Map<String, Json>, depth: usize) -> Result<(), UniverseError> {
        check_depth(depth)?;
        for (name, value) in patch {
            let pointer = member_pointer(at, name, self.limits.path_bytes)?;
            let (key, below) = (json_key(&pointer), json_key(&format!("{pointer}/")));
            match value {
                Json::Null => {
                    self.remove(&key);
                    self.remove_prefix(&below);
                }
                Json::Object(members) => {
                    // An empty object is stored as a leaf; any leaf gives way to the members.
                    self.remove(&key);
                    self.merge_at(&pointer, members, depth + 1)?;
                    if !self.any(&below) {
                        self.put(&key, Value::json(*b"{}"), 0)?;
                    }
                }
                value => {
                    self.remove_prefix(&below);
                    self.put(&key, leaf(value, depth)?, 0)?;
                }
            }
        }
        Ok(())
    }
}

/// Encodes a leaf: a value that is no object, or an empty object. Rejects it if the state would be
/// too deep to be parsed; `depth` is that of the object that has it.
fn leaf(value: &Json, depth: usize) -> Result<Value, UniverseError> {
    check_value(value, depth)?;
    Ok(Value::json(value.to_string().into_bytes()))
}

/// Checks that a value is not nested too deeply to be written and parsed again.
pub(super) fn check_value(value: &Json, depth: usize) -> Result<(), UniverseError> {
    check_depth(depth)?;
    match value {
        Json::Array(items) => items.iter().try_for_each(|item| check_value(item, depth + 1)),
        Json::Object(members) => members.values().try_for_each(|member| check_value(member, depth + 1)),
        _ => Ok(()),
    }
}

fn check_depth(depth: usize) -> Result<(), UniverseError> {
    if depth < JSON_DEPTH_MAX {
        return Ok(());
    }
    Err(UniverseError::Invalid {
        place: "state",
        text: format!("is nested more than {JSON_DEPTH_MAX} levels deep"),
    })
}

/// The pointer of a member. Its length is checked at once, because each member below copies it.
fn member_pointer(parent: &str, name: &str, limit: usize) -> Result<String, PathError> {
    let pointer = format!("{parent}/{}", escaped(name));
    if pointer.len() <= limit { Ok(pointer) } else { Err(PathError::Length { bytes: pointer.len(), limit }) }
}

fn flatten(
    at: &str,
    object: &Map<String, Json>,
    (depth, path_bytes_max): (usize, usize),
    to: &mut Vec<(String, Value)>,
) -> Result<(), UniverseError> {
    check_depth(depth)?;
    for (name, value) in object {
        let pointer = member_pointer(at, name, path_bytes_max)?;
        match value {
            Json::Object(members) if !members.is_empty() => {
                flatten(&pointer, members, (depth + 1, path_bytes_max), to)?
            }
            value => to.push((pointer, leaf(value, depth)?)),
        }
    }
    Ok(())
}

/// Reads the JSON value at a pointer; `None` if there is none. The empty pointer is the whole
/// state.
pub(super) fn json_at(tree: &Tree<StoreEntry>, pointer: &str) -> Option<Json> {
    if let Some(entry) = tree.get(&json_key(pointer)) {
        return Some(parsed(entry));
    }
    let below = [JSON, pointer.as_bytes(), b"/"].concat();
    let mut object = Map::new();
    for (key, entry) in tree.prefix(&below) {
        let path = String::from_utf8_lossy(&key[below.len()..]);
        let steps: Vec<_> = path.split('/').map(unescaped).collect();
        put_member(&mut object, &steps, parsed(entry));
    }
    (pointer.is_empty() || !object.is_empty()).then_some(Json::Object(object))
}

/// Checks the memory that [`json_at`] would take beyond the text. The limits of a state count only
/// text, and tiny objects take a hundred times as much when they are parsed.
pub(super) fn check_parsed_size(tree: &Tree<StoreEntry>, pointer: &str) -> Result<(), UniverseError> {
    let (key, below) = (json_key(pointer), json_key(&format!("{pointer}/")));
    let (object, member) = (parsed_size(b"{"), parsed_size(b","));
    let (mut bytes, mut last) = (0, &*below);
    for (key, entry) in tree.get(&key).map(|entry| (&*key, entry)).into_iter().chain(tree.prefix(&below)) {
        let common = key.iter().zip(last).take_while(|(one, other)| one == other).count();
        let objects = key[common..].iter().filter(|byte| **byte == b'/').count();
        bytes += objects * object + member + parsed_size(entry.value.as_bytes()) - entry.value.len();
        if bytes > PARSED_BYTES_MAX {
            let text = "the value has too many objects and members to be read at once: read its parts";
            return Err(UniverseError::Invalid { place: "pointer", text: text.to_owned() });
        }
        last = key;
    }
    Ok(())
}

/// Inserts a value at a path of member names and creates the objects on the way.
fn put_member(object: &mut Map<String, Json>, steps: &[String], value: Json) {
    match steps {
        [] => {}
        [last] => drop(object.insert(last.clone(), value)),
        [first, rest @ ..] => {
            let member = object.entry(first.as_str()).or_insert_with(|| Json::Object(Map::new()));
            if let Json::Object(members) = member {
                put_member(members, rest, value);
            }
        }
    }
}

fn parsed(entry: &StoreEntry) -> Json {
    serde_json::from_slice(entry.value.as_bytes()).unwrap_or_default()
}

#[cfg(test)]
#[path = "state_tests.rs"]
mod tests;
