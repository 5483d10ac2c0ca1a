//! Conversions between JSON and the values of GraphQL. The library converts through serde, where
//! `serde_json` represents an arbitrary-precision number (`19.90`, `1e-05`) as an object.

use async_graphql::{Name, Value};
use serde_json::Value as Json;

use base::RESERVED_JSON_KEYS;

/// Converts JSON, with its numbers as they are.
pub(crate) fn from_json(json: Json) -> Value {
    match json {
        Json::Null => Value::Null,
        Json::Bool(it) => Value::Boolean(it),
        Json::Number(it) => Value::Number(it),
        Json::String(it) => Value::String(it),
        Json::Array(items) => Value::List(items.into_iter().map(from_json).collect()),
        Json::Object(members) => {
            Value::Object(members.into_iter().map(|(name, it)| (Name::new(name), from_json(it))).collect())
        }
    }
}

/// Replaces the objects that stand for numbers in a variable by these numbers.
pub(crate) fn restore_numbers(value: &mut Value) {
    let [_, number_key] = RESERVED_JSON_KEYS;
    match value {
        Value::List(items) => items.iter_mut().for_each(restore_numbers),
        Value::Object(members) => match members.get(number_key) {
            Some(Value::String(text)) if let Ok(number) = text.parse() => *value = Value::Number(number),
            _ => members.values_mut().for_each(restore_numbers),
        },
        _ => {}
    }
}
