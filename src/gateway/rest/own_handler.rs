//! The handler of a route that does more than call a method, with what OpenAPI must know about it.

use actix_web::Route;
use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, schema_for};
use serde_json::Value as Json;

/// A handler. Unless it says otherwise, its parameters and its answer are those of the route's
/// method.
#[derive(Clone, Copy, Debug)]
pub(super) struct OwnHandler {
    /// Gives a route the handler.
    pub(super) to: fn(Route) -> Route,
    pub(super) summary: &'static str,
    /// The schemas of its query or body, and of its answer.
    pub(super) params: Option<fn() -> Json>,
    pub(super) answer: Option<fn() -> Json>,
    pub(super) media_type: &'static str,
    /// Optional texts that it also reads: the place ("header" or "query"), the name and a
    /// description.
    pub(super) reads: &'static [(&'static str, &'static str, &'static str)],
    /// Its other statuses, with their meaning.
    pub(super) statuses: &'static [(u16, &'static str)],
    /// Whether it waits for events, so that HEAD is not allowed.
    pub(super) waits: bool,
}

/// Creates one, as in `own(|route| route.to(list), "Lists the keys.")`.
pub(super) const fn own(to: fn(Route) -> Route, summary: &'static str) -> OwnHandler {
    let media_type = "application/json";
    OwnHandler {
        to,
        summary,
        params: None,
        answer: None,
        media_type,
        reads: &[],
        statuses: &[],
        waits: false,
    }
}

impl OwnHandler {
    /// With this type of query or body.
    pub(super) const fn taking<T: JsonSchema>(self) -> Self {
        Self { params: Some(|| schema_for!(T).to_value()), ..self }
    }

    /// With this type of answer.
    pub(super) const fn answering<T: JsonSchema>(self) -> Self {
        Self { answer: Some(answer_schema::<T>), ..self }
    }

    /// With an answer that is not JSON.
    pub(super) const fn media_type(self, media_type: &'static str) -> Self {
        Self { media_type, ..self }
    }

    /// With more headers or members of the query.
    pub(super) const fn reading(self, reads: &'static [(&'static str, &'static str, &'static str)]) -> Self {
        Self { reads, ..self }
    }

    /// With more statuses.
    pub(super) const fn statuses(self, statuses: &'static [(u16, &'static str)]) -> Self {
        Self { statuses, ..self }
    }

    /// As a stream or a long poll.
    pub(super) const fn waiting(self) -> Self {
        Self { waits: true, ..self }
    }
}

/// The schema of a type as it is written.
fn answer_schema<T: JsonSchema>() -> Json {
    SchemaSettings::default().for_serialize().into_generator().into_root_schema_for::<T>().to_value()
}
