//! The REST shape of a method's parameters or answer: the same type with its members in snake case.
//! The schema of the type says which names are members. All others, such as the keys of a map or
//! of a job's payload, are data and stay as they are.

use serde_json::Value as Json;

/// A type, or a part of it, as REST routes show it.
#[derive(Clone, Copy, Debug)]
pub(in crate::gateway) struct RestShape<'a> {
    /// The schema of the whole type, to which references point.
    root: &'a Json,
    part: &'a Json,
}

impl<'a> RestShape<'a> {
    /// The shape of the type with this JSON Schema.
    pub(in crate::gateway) fn of(schema: &'a Json) -> Self {
        Self { root: schema, part: schema }
    }

    /// Converts the answer of a method.
    pub(in crate::gateway) fn write(self, value: Json) -> Json {
        self.renamed(value, &|shape, name| Some((snake_case(name), shape.member(name)?)))
    }

    /// Converts what a client has sent to the parameters of a method.
    pub(super) fn read(self, value: Json) -> Json {
        self.renamed(value, &|shape, name| {
            let name = camel_case(name);
            shape.member(&name).map(|member| (name, member))
        })
    }

    /// The shape of a member, by the name that the method has for it.
    pub(super) fn member(self, name: &str) -> Option<Self> {
        self.find(&|schema| schema["properties"].get(name))
    }

    /// The number of its members.
    pub(super) fn members(self) -> usize {
        self.find(&|schema| schema.get("properties"))
            .and_then(|all| all.part.as_object())
            .map_or(0, serde_json::Map::len)
    }

    /// Whether it accepts this JSON type, such as "array".
    pub(super) fn accepts(self, kind: &str) -> bool {
        let names =
            |types: &&Json| *types == kind || types.as_array().is_some_and(|all| all.contains(&kind.into()));
        self.find(&|schema| schema.get("type").filter(names)).is_some()
    }

    /// `member` returns the new name of a member and its shape, or `None` for any other name.
    fn renamed(self, value: Json, member: &impl Fn(Self, &str) -> Option<(String, Self)>) -> Json {
        let inside = |shape: Option<Self>, value| match shape {
            Some(shape) => shape.renamed(value, member),
            None => value,
        };
        match value {
            Json::Array(all) => {
                let item = self.find(&|schema| schema.get("items"));
                all.into_iter().map(|value| inside(item, value)).collect()
            }
            Json::Object(all) => {
                let entry = |(name, value): (String, Json)| match member(self, &name) {
                    Some((name, shape)) => (name, shape.renamed(value, member)),
                    None => (name, inside(self.find(&|schema| schema.get("additionalProperties")), value)),
                };
                all.into_iter().map(entry).collect()
            }
            other => other,
        }
    }

    /// The first part that `pick` finds in this schema, in one that it refers to, or in an
    /// alternative.
    fn find(self, pick: &impl Fn(&'a Json) -> Option<&'a Json>) -> Option<Self> {
        if let Some(part) = pick(self.part) {
            return Some(Self { part, ..self });
        }
        let referred = self.part["$ref"].as_str().and_then(|to| match to.strip_prefix("#/$defs/") {
            Some(name) => self.root["$defs"].get(name),
            None => Some(self.root),
        });
        let alternatives =
            ["anyOf", "oneOf", "allOf"].into_iter().filter_map(|kind| self.part[kind].as_array());
        referred.into_iter().chain(alternatives.flatten()).find_map(|part| Self { part, ..self }.find(pick))
    }
}

/// Renames the members in a schema, so that it describes the REST shape.
pub(super) fn rename_schema(schema: &mut Json) {
    match schema {
        Json::Object(members) => {
            if let Some(Json::Object(properties)) = members.get_mut("properties") {
                let named = std::mem::take(properties).into_iter();
                *properties = named.map(|(name, about)| (snake_case(&name), about)).collect();
            }
            if let Some(Json::Array(required)) = members.get_mut("required") {
                let renamed = |name: &mut Json| *name = snake_case(name.as_str().unwrap_or_default()).into();
                required.iter_mut().for_each(renamed);
            }
            members.values_mut().for_each(rename_schema);
        }
        Json::Array(all) => all.iter_mut().for_each(rename_schema),
        _ => {}
    }
}

/// The name that a method has for a member.
pub(super) fn camel_case(name: &str) -> String {
    let mut parts = name.split('_');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |mut written, part| {
        let mut letters = part.chars();
        written.extend(letters.next().map(|letter| letter.to_ascii_uppercase()));
        written.extend(letters);
        written
    })
}

/// The name that a route has for a member.
pub(super) fn snake_case(name: &str) -> String {
    let mut written = String::with_capacity(name.len() + 2);
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !written.is_empty() {
            written.push('_');
        }
        written.push(letter.to_ascii_lowercase());
    }
    written
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use schemars::{JsonSchema, schema_for};
    use serde_json::json;

    use super::*;

    #[derive(JsonSchema)]
    #[serde(rename_all = "camelCase")]
    #[allow(dead_code, reason = "only its schema is used")]
    struct Tree {
        own_data: Json,
        by_name: BTreeMap<String, Tree>,
        next_ones: Option<Vec<Tree>>,
    }

    #[test]
    fn members_are_renamed_and_data_is_not() {
        let schema = schema_for!(Tree).to_value();
        let data = json!({ "ownData": 1, "own_data": [{ "byName": 2 }] });
        let ours = json!({ "byName": { "myKey": { "ownData": data }, "my_key": {} }, "nextOnes": [{ "ownData": 3 }] });
        let theirs = json!({ "by_name": { "myKey": { "own_data": data }, "my_key": {} }, "next_ones": [{ "own_data": 3 }] });
        assert_eq!(RestShape::of(&schema).write(ours.clone()), theirs);
        assert_eq!(RestShape::of(&schema).read(theirs), ours);
    }
}
