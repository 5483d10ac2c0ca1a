//! Validation of a payload against its JSON Schema. Each error names the place that is wrong.

use std::fmt;

use jsonschema::error::ValidationErrorKind;
use jsonschema::{ValidationError, Validator};
use serde_json::Value;

use super::error_cost::AffordableErrors;
use super::schema_graph::SchemaGraph;

/// The errors of a payload that are reported.
const ERRORS_MAX: usize = 16;

/// The characters of an error, which may quote the whole payload.
const ERROR_CHARS_MAX: usize = 256;

const UNLOCATED: &str =
    "does not match the schema, and is too large or too deeply nested to say where: try a part of it";

/// A compiled schema.
pub(super) struct PayloadSchema {
    validator: Validator,
    graph: SchemaGraph,
}

impl PayloadSchema {
    /// Compiles a schema, or says why it is invalid.
    pub(super) fn new(schema: &Value) -> Result<Self, String> {
        let validator = jsonschema::validator_for(schema).map_err(|error| error.to_string())?;
        Ok(Self { validator, graph: SchemaGraph::of(schema).map_err(|error| error.to_string())? })
    }

    /// Validates a payload, or says what is wrong with it. If it is `secret`, no value is quoted.
    pub(super) fn check(&self, payload: &Value, secret: bool) -> Result<(), Vec<String>> {
        if self.validator.is_valid(payload) {
            return Ok(());
        }
        let errors: Vec<_> = match AffordableErrors::of(&self.graph, payload) {
            AffordableErrors::All => self.validator.iter_errors(payload).take(ERRORS_MAX).collect(),
            AffordableErrors::First => self.validator.validate(payload).err().into_iter().collect(),
            AffordableErrors::Nothing => return Err(vec![located("", UNLOCATED)]),
        };
        let mut texts = Vec::new();
        errors.iter().for_each(|error| add(&mut texts, error, secret));
        texts.truncate(ERRORS_MAX);
        Err(texts)
    }
}

/// An optional value or an enum is a choice of schemas, and "none of them fits" helps nobody. So
/// the errors of the one that was meant are reported, or else the constants to choose from.
fn add(texts: &mut Vec<String>, error: &ValidationError<'_>, secret: bool) {
    let place = error.instance_path().as_str();
    let choices = match error.kind() {
        ValidationErrorKind::AnyOf { context } | ValidationErrorKind::OneOfNotValid { context } => {
            &context[..]
        }
        _ => &[],
    };
    let mut meant = choices.iter().filter(|errors| !errors.iter().any(|error| rules_out(error, place)));
    let text = match (meant.next(), meant.next()) {
        (Some(errors), None) => {
            return errors.iter().take(ERRORS_MAX).for_each(|error| add(texts, error, secret));
        }
        (None, _) if let Some(text) = constants(choices) => text,
        _ if secret => located(place, error.masked()),
        _ => located(place, error),
    };
    texts.push(text);
}

/// Whether an error shows that the value at `place` is of another kind than its schema: it has
/// another type, or it or its tag is another constant.
fn rules_out(error: &ValidationError<'_>, place: &str) -> bool {
    let depth = error.instance_path().as_str().strip_prefix(place).map(|below| below.matches('/').count());
    match error.kind() {
        ValidationErrorKind::Type { .. } => depth == Some(0),
        ValidationErrorKind::Constant { .. } => depth.is_some_and(|depth| depth <= 1),
        _ => false,
    }
}

/// Lists the constants of choices, if each has one.
fn constants(choices: &[Vec<ValidationError<'_>>]) -> Option<String> {
    let constant = |error: &ValidationError<'_>| match error.kind() {
        ValidationErrorKind::Constant { expected_value } => {
            Some((error.instance_path().to_string(), expected_value.to_string()))
        }
        _ => None,
    };
    let all: Option<(Vec<_>, Vec<_>)> =
        choices.iter().map(|errors| errors.iter().find_map(constant)).collect();
    let (places, values) = all?;
    Some(located(places.first()?, format!("must be one of {}", values.join(", "))))
}

fn located(place: &str, error: impl fmt::Display) -> String {
    let (place, text) = (if place.is_empty() { "payload" } else { place }, error.to_string());
    match text.char_indices().nth(ERROR_CHARS_MAX) {
        Some((end, _)) => format!("{place}: {}…", &text[..end]),
        None => format!("{place}: {text}"),
    }
}

#[cfg(test)]
#[allow(dead_code, reason = "only the schemas of the types are used")]
mod tests {
    use schemars::{JsonSchema, schema_for};
    use serde_json::json;

    use super::*;

    #[derive(JsonSchema)]
    struct Listing {
        limit: Option<u8>,
        order: Option<SortOrder>,
        then: Option<NextStep>,
    }

    #[derive(JsonSchema)]
    enum SortOrder {
        /// Up.
        Up,
        /// Down.
        Down,
    }

    #[derive(JsonSchema)]
    #[serde(tag = "op")]
    enum NextStep {
        Skip { count: u8 },
        Stop,
    }

    #[derive(JsonSchema)]
    #[serde(tag = "op")]
    enum Formula {
        Not { of: Box<Formula> },
        Always { of: Box<Formula> },
        True,
    }

    fn schema_of<T: JsonSchema>() -> PayloadSchema {
        PayloadSchema::new(&schema_for!(T).to_value()).unwrap()
    }

    #[test]
    fn a_recursive_payload_is_validated_at_any_depth_and_its_error_located_if_that_is_cheap() {
        let check = |depth, innermost: &str| {
            let formula =
                (0..depth).fold(json!({ "op": innermost }), |of, _| json!({ "op": "Not", "of": of }));
            schema_of::<Formula>().check(&formula, false)
        };
        assert_eq!(check(120, "True"), Ok(()));
        assert!(check(1, "False").unwrap_err()[0].starts_with("/of/op: must be one of"));
        assert_eq!(check(120, "False").unwrap_err(), [format!("payload: {UNLOCATED}")]);
    }

    #[test]
    fn a_long_name_is_not_copied_into_many_errors() {
        let payload = json!({ "k".repeat(100_000): vec![0; 1_000] });
        let errors = schema_of::<std::collections::BTreeMap<String, Vec<String>>>().check(&payload, false);
        assert_eq!(errors.unwrap_err().len(), 1);
    }

    #[test]
    fn a_long_list_gets_its_first_error() {
        let errors = |length| {
            let mut steps = vec![json!({ "op": "Stop" }); length];
            steps.extend([json!({ "op": "Skip" }), json!({ "op": "Skip" })]);
            schema_of::<Vec<NextStep>>().check(&steps.into(), false).unwrap_err()
        };
        assert_eq!(errors(1_000).len(), 2);
        assert_eq!(errors(100_000), [r#"/100000: "count" is a required property"#]);
    }

    #[test]
    fn an_error_inside_a_choice_names_its_place() {
        let schema = schema_of::<Option<Listing>>();
        for (payload, secret, expected) in [
            (json!({ "limit": 300 }), false, "/limit: 300 is greater than the maximum of 255"),
            (json!({ "limit": 300 }), true, "/limit: value is greater than the maximum of 255"),
            (json!({ "order": "Left" }), false, r#"/order: must be one of "Up", "Down""#),
            (json!({ "then": { "op": "Go" } }), false, r#"/then/op: must be one of "Skip", "Stop""#),
            (json!({ "then": { "op": "Skip" } }), false, r#"/then: "count" is a required property"#),
        ] {
            assert_eq!(schema.check(&payload, secret).unwrap_err(), [expected]);
        }
    }
}
