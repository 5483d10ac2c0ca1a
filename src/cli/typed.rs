//! Typed calls of built-in methods, and their values as arguments and as output.

use anyhow::Context;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::api::MethodRequest;
use client::{Client, ClientError};
use protocol::{PayloadError, decode_json};

/// Calls built-in methods over an open connection.
pub(super) trait TypedCalls {
    /// Sends a request and waits for its answer.
    async fn call<A: DeserializeOwned>(&mut self, request: MethodRequest<A>) -> Result<A, ClientError>;
}

impl TypedCalls for Client {
    async fn call<A: DeserializeOwned>(&mut self, request: MethodRequest<A>) -> Result<A, ClientError> {
        Ok(read(&self.request(request.method, &request.payload).await?)?)
    }
}

/// Reads an answer or a notification by way of its text: reading from the `Value` would rewrite
/// numbers.
pub(super) fn read<A: DeserializeOwned>(data: &Value) -> Result<A, PayloadError> {
    decode_json(&serde_json::to_vec(data)?)
}

/// Parses an argument as the type that a method takes, such as the name of a status. `what` names
/// it in the error.
pub(super) fn parse<T: DeserializeOwned>(what: &str, text: &str) -> anyhow::Result<T> {
    serde_json::from_value(text.into()).with_context(|| format!("the {what} \"{text}\" is invalid"))
}

/// The name that a variant of an enum has on the wire.
pub(super) fn wire_name(variant: impl Serialize) -> String {
    json!(variant).as_str().unwrap_or_default().to_owned()
}

/// Prints an answer as indented JSON.
pub(super) fn print_json(answer: &impl Serialize) -> anyhow::Result<()> {
    out!("{:#}", json!(answer));
    Ok(())
}

/// Prints each item as a line of JSON.
pub(super) fn print_json_lines(items: &[impl Serialize]) -> anyhow::Result<()> {
    for item in items {
        stream!("{}", json!(item));
    }
    Ok(())
}

/// Formats milliseconds since the Unix epoch for people.
pub(super) fn time(ms: u64) -> String {
    let time = i64::try_from(ms).ok().and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    time.map_or_else(|| ms.to_string(), |time| time.to_string())
}
