//! The schemas of what all routes have in common: the envelopes of errors and of answers, and
//! events.

#![expect(dead_code, reason = "the types describe responses for OpenAPI")]

use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value as Json};

use super::stream::ServerSentEvent;

/// The schemas by their names in the OpenAPI document.
pub(super) fn all() -> Map<String, Json> {
    let settings = SchemaSettings::default().with(|it| it.definitions_path = "/components/schemas".into());
    let mut generator = settings.into_generator();
    generator.subschema_for::<(ErrorAnswer, Envelope, ServerSentEvent)>();
    generator.take_definitions(true)
}

/// An error response, the same for all routes.
#[derive(JsonSchema)]
struct ErrorAnswer {
    /// Always "error".
    status: String,
    error: ErrorBody,
    /// Missing if the request was refused before it reached a route, as while the server starts.
    meta: Option<Meta>,
}

/// The error.
#[derive(JsonSchema)]
struct ErrorBody {
    /// A code such as PERMISSION_DENIED or TOO_MANY_CONNECTIONS.
    code: String,
    /// A message for people.
    message: String,
    /// Details for programs: an object, or for VALIDATION_ERROR a list of `{field, message}`.
    details: Option<Json>,
}

/// Metadata of a response.
#[derive(JsonSchema)]
struct Meta {
    /// When the response was written.
    #[schemars(extend("format" = "date-time"))]
    timestamp: String,
    /// The id of the request, as in X-Request-Id.
    request_id: String,
    /// The version of the envelope.
    version: String,
    /// Where a page of a list ends.
    page: Option<PageInfo>,
}

/// A page of a list.
#[derive(JsonSchema)]
struct PageInfo {
    /// The most items that were asked for; null for the default.
    limit: Option<u64>,
    /// The parameter `cursor` for the next page; null after the last one.
    next_cursor: Option<String>,
    /// How many items there are in all.
    total: u64,
}

/// A successful response in an envelope.
#[derive(JsonSchema)]
struct Envelope {
    /// Always "success".
    status: String,
    /// The result of the method.
    data: Json,
    meta: Meta,
}
