//! How many errors of an invalid payload can be afforded. The validator has no limit of its own, so
//! their cost is estimated first, as if every subschema failed.

use serde_json::Value;

use super::schema_graph::{AppliesTo, SchemaGraph};

/// The cost that errors may have, in values of JSON: about as much as parsing the largest message.
const COST_MAX: usize = 1_000_000;

/// The estimate itself takes time, and gives up here.
const ESTIMATE_MAX: usize = 100 * COST_MAX;

/// What an error costs, beside the values that it copies.
const ERROR_COST: usize = 4;

/// The bytes of text that cost as much as a value.
const VALUE_BYTES: usize = 64;

/// The most nested subschemas. Errors are collected with larger stack frames than
/// validation needs.
const DEPTH_MAX: usize = 256;

/// The errors that can be afforded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum AffordableErrors {
    All,
    First,
    /// Even the first may be that of a choice, which has all errors of all its branches.
    Nothing,
}

struct Estimate<'a> {
    graph: &'a SchemaGraph,
    total: usize,
    /// The total at the beginning of the outermost choice, while inside one.
    choice_began: Option<usize>,
}

impl AffordableErrors {
    pub(super) fn of(graph: &SchemaGraph, payload: &Value) -> Self {
        let mut estimate = Estimate { graph, total: 0, choice_began: None };
        match estimate.visit(0, payload, (0, 0)) {
            Some(()) if estimate.total <= COST_MAX => Self::All,
            Some(()) => Self::First,
            None => Self::Nothing,
        }
    }
}

impl Estimate<'_> {
    /// Adds the cost of a subschema on a value, whose path has about `path_bytes`. `None` if it is
    /// too high.
    fn visit(&mut self, index: usize, value: &Value, (depth, path_bytes): (usize, usize)) -> Option<()> {
        let node = self.graph.0.get(index).filter(|_| depth < DEPTH_MAX)?;
        let outer_choice = self.choice_began;
        if node.children.iter().any(|(applies_to, _)| *applies_to == AppliesTo::Branch) {
            self.choice_began.get_or_insert(self.total);
        }
        // Each error has a copy of its path, and one inside a choice also of its value.
        let copied = path_bytes / VALUE_BYTES + if outer_choice.is_some() { size(value) } else { 0 };
        self.add(node.errors.saturating_mul(ERROR_COST + copied) + node.children.len())?;
        for (applies_to, child) in &node.children {
            let mut visit = |name: &str, part| self.visit(*child, part, (depth + 1, path_bytes + name.len()));
            match applies_to {
                AppliesTo::Whole | AppliesTo::Branch => visit("", value),
                AppliesTo::Member(name) => value.get(&**name).map_or(Some(()), |part| visit(name, part)),
                AppliesTo::AnyMember => {
                    value.as_object().into_iter().flatten().try_for_each(|(name, part)| visit(name, part))
                }
                AppliesTo::AnyItem => {
                    value.as_array().into_iter().flatten().try_for_each(|part| visit("/0", part))
                }
            }?;
        }
        self.choice_began = outer_choice;
        Some(())
    }

    fn add(&mut self, cost: usize) -> Option<()> {
        self.total = self.total.checked_add(cost)?;
        let of_choice = self.choice_began.map_or(0, |began| self.total - began);
        (self.total <= ESTIMATE_MAX && of_choice <= COST_MAX).then_some(())
    }
}

fn size(value: &Value) -> usize {
    1 + match value {
        Value::String(text) => text.len() / VALUE_BYTES,
        Value::Array(items) => items.iter().map(size).sum(),
        // A map allocates room for several members at once.
        Value::Object(members) => {
            ERROR_COST + members.iter().map(|(name, it)| name.len() / VALUE_BYTES + size(it)).sum::<usize>()
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => 0,
    }
}
