//! A JSON Schema as a graph of its subschemas, for cost analysis before the validator runs.
//!
//! The validator recurses for each subschema, and collects the errors of every branch of a choice
//! (`anyOf`, `oneOf`). With a recursive type, such as a tree of expressions, a payload of 1 KB has
//! exponentially many.

use std::collections::HashMap;

use jsonschema::{Draft, ReferencingError, Registry, uri};
use serde_json::Value;

/// The most subschemas that may be nested on the same value. A payload has 128 levels,
/// and the stack needs room for that many on each.
const NESTING_MAX: usize = 16;

/// The most subschemas that apply to the same value, counting each way that leads to one.
const EXPANDED_MAX: usize = 10_000;

/// Keywords whose cost the graph does not show: their targets depend on the way to them, or they
/// apply the subschemas beside them once more.
const UNBOUNDED: [&str; 4] = ["$dynamicRef", "$recursiveRef", "unevaluatedProperties", "unevaluatedItems"];

/// The subschemas that are reachable from the root, which is the first.
#[derive(Debug)]
pub(super) struct SchemaGraph(pub(super) Vec<Subschema>);

#[derive(Debug)]
pub(super) struct Subschema {
    /// About how many errors its own keywords may report.
    pub(super) errors: usize,
    /// The first of its keywords that is `UNBOUNDED`.
    unbounded: Option<&'static str>,
    /// The indexes of its subschemas.
    pub(super) children: Vec<(AppliesTo, usize)>,
}

/// Which part of a value a subschema may be applied to.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum AppliesTo {
    Whole,
    /// The whole value, as one branch of a choice.
    Branch,
    Member(Box<str>),
    AnyMember,
    AnyItem,
}

impl SchemaGraph {
    /// Builds the graph, without recursion.
    pub(super) fn of(schema: &Value) -> Result<Self, ReferencingError> {
        const BASE: &str = "json-schema:///";
        let draft = Draft::default().detect(schema);
        let registry =
            Registry::new().draft(draft).add(BASE, draft.create_resource_ref(schema))?.prepare()?;
        let root =
            registry.resolver(uri::from_str(BASE)?).in_subresource(draft.create_resource_ref(schema))?;
        let (mut found, mut nodes) = (vec![(schema, root)], Vec::new());
        let mut indexes = HashMap::from([(std::ptr::from_ref(schema), 0)]);
        while let Some((schema, resolver)) = found.get(nodes.len()).cloned() {
            let mut children = Vec::new();
            for (applies_to, child) in subschemas(schema) {
                children.push((
                    applies_to,
                    child,
                    resolver.in_subresource(draft.create_resource_ref(child))?,
                ));
            }
            for reference in ["$ref", "$dynamicRef", "$recursiveRef"].map(|key| schema[key].as_str()) {
                let Some(reference) = reference else { continue };
                let (target, resolver, _) = resolver.lookup(reference)?.into_inner();
                children.push((AppliesTo::Whole, target, resolver));
            }
            let number = |(applies_to, child, resolver)| {
                let index = indexes.entry(std::ptr::from_ref(child)).or_insert_with(|| {
                    found.push((child, resolver));
                    found.len() - 1
                });
                (applies_to, *index)
            };
            nodes.push(Subschema::of(schema, children.into_iter().map(number).collect()));
        }
        Ok(Self(nodes))
    }

    /// Checks that validation cannot overflow the stack, or expand without bound on one value.
    ///
    /// # Errors
    /// With a text that says what is wrong.
    pub(super) fn check_limits(&self) -> Result<(), String> {
        if let Some(keyword) = self.0.iter().find_map(|node| node.unbounded) {
            return Err(format!("{keyword} is not supported, because its cost has no bound"));
        }
        let sizes = (1..NESTING_MAX).fold(vec![1; self.0.len()], |sizes, _| self.expand(&sizes));
        let problem = if sizes.iter().any(|size| *size > EXPANDED_MAX) {
            format!("more than {EXPANDED_MAX} subschemas apply to one value")
        } else if self.expand(&sizes) != sizes {
            format!("more than {NESTING_MAX} subschemas apply to one value within each other")
        } else {
            return Ok(());
        };
        Err(format!("{problem} ($ref, allOf, anyOf and the like), or they form a cycle"))
    }

    /// Given the expanded size of each subschema at some depth, returns it at the next depth.
    fn expand(&self, sizes: &[usize]) -> Vec<usize> {
        let size = |node: &Subschema| {
            let whole =
                node.children.iter().filter(|it| matches!(it.0, AppliesTo::Whole | AppliesTo::Branch));
            whole.fold(1_usize, |sum, (_, child)| sum.saturating_add(sizes[*child]))
        };
        self.0.iter().map(size).collect()
    }
}

impl Subschema {
    fn of(schema: &Value, children: Vec<(AppliesTo, usize)>) -> Self {
        let unbounded = UNBOUNDED.into_iter().find(|keyword| schema.get(keyword).is_some());
        Self { errors: 1 + schema["required"].as_array().map_or(0, Vec::len), unbounded, children }
    }
}

/// The subschemas that are written inside a schema, by the keywords of all drafts. A subschema that
/// applies to some members or items counts for all of them.
fn subschemas(schema: &Value) -> Vec<(AppliesTo, &Value)> {
    let mut found = Vec::new();
    for (keyword, value) in schema.as_object().into_iter().flatten() {
        let named = value.as_object().into_iter().flatten();
        let listed = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice).iter();
        match keyword.as_str() {
            "allOf" | "not" | "if" | "then" | "else" => found.extend(listed.map(|it| (AppliesTo::Whole, it))),
            "dependentSchemas" | "dependencies" => found.extend(named.map(|(_, it)| (AppliesTo::Whole, it))),
            "anyOf" | "oneOf" => found.extend(listed.map(|it| (AppliesTo::Branch, it))),
            "properties" => found.extend(named.map(|(name, it)| (AppliesTo::Member(name[..].into()), it))),
            "patternProperties" => found.extend(named.map(|(_, it)| (AppliesTo::AnyMember, it))),
            "additionalProperties" | "unevaluatedProperties" | "propertyNames" => {
                found.push((AppliesTo::AnyMember, value));
            }
            "items" | "prefixItems" | "additionalItems" | "unevaluatedItems" | "contains" => {
                found.extend(listed.map(|it| (AppliesTo::AnyItem, it)));
            }
            _ => {}
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn check(schema: &Value) -> Result<(), String> {
        SchemaGraph::of(schema).unwrap().check_limits()
    }

    #[test]
    fn recursion_through_members_and_items_is_allowed_however_it_is_written() {
        for schema in [
            json!({ "items": { "$ref": "#" } }),
            json!({ "$id": "Node", "properties": { "next": { "$ref": "Node" } } }),
            json!({ "items": { "$id": "https://example.com/a", "items": { "$ref": "a" } } }),
            json!({ "$defs": { "a": { "$anchor": "a", "items": { "$ref": "#a" } } }, "$ref": "#a" }),
            json!({
                "$schema": "http://json-schema.org/draft-07/schema#",
                "definitions": { "a b": { "additionalProperties": { "$ref": "#/definitions/a%20b" } } },
                "$ref": "#/definitions/a%20b",
            }),
            json!({ "const": { "$ref": "#" }, "properties": { "$ref": true } }),
        ] {
            assert_eq!(check(&schema), Ok(()), "{schema}");
        }
    }

    #[test]
    fn long_chains_and_cycles_on_one_value_are_refused() {
        let chain = |length| (1..length).fold(json!(true), |inner, _| json!({ "not": inner }));
        assert_eq!(check(&chain(NESTING_MAX)), Ok(()));
        for schema in [
            json!({ "items": chain(NESTING_MAX + 1) }),
            json!({ "anyOf": [{ "$ref": "#" }] }),
            json!({ "$ref": "#/const", "const": chain(NESTING_MAX) }),
        ] {
            assert!(check(&schema).unwrap_err().contains("within each other"), "{schema}");
        }
        let fan = |to: &str| json!({ "allOf": vec![json!({ "$ref": format!("#/$defs/{to}") }); 100] });
        let bomb = json!({ "$ref": "#/$defs/a", "$defs": { "a": fan("b"), "b": fan("c"), "c": true } });
        assert!(check(&bomb).unwrap_err().contains("more than 10000"));
        assert!(check(&json!({ "items": { "$dynamicRef": "#" } })).unwrap_err().contains("$dynamicRef"));
    }
}
