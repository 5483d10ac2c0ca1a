//! Routes that are rows of a table: each calls a method, in the [REST shape](super::rest_shape) of its
//! types. A row says where existing clients expect something else.

use actix_web::http::Method as Verb;
use actix_web::web::{self, Payload, ServiceConfig};
use actix_web::{Route, guard};
use serde_json::{Map, Value as Json};

use super::answer::RestResult;
use super::request::RestRequest;
use super::{at, method_answer, method_params};

/// A route below `/api/v1`.
#[derive(Debug)]
pub(super) struct MethodRoute {
    pub(super) verb: &'static str,
    pub(super) path: &'static str,
    pub(super) method: &'static str,
    /// The status of a success.
    pub(super) status: u16,
    pub(super) form: AnswerForm,
    /// Its `operationId` in OpenAPI, if that is not made from verb and path.
    pub(super) operation: Option<&'static str>,
    /// A parameter that always has this value, written as in a query.
    pub(super) fixed: Option<(&'static str, &'static str)>,
    /// A parameter that may be left out here, and its value then, made from the others.
    pub(super) default: Option<(&'static str, MakeDefault)>,
    /// Parameters that have another name here.
    pub(super) renamed: &'static [RenamedParam],
    /// Members of the body that existing clients send, and that the path says already.
    pub(super) ignored: &'static [&'static str],
}

type MakeDefault = fn(&Map<String, Json>) -> Json;

/// How the answer of a method becomes a response.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum AnswerForm {
    /// It is the data in an envelope.
    Envelope,
    /// This member is the data in an envelope; the others are metadata.
    List(&'static str),
    /// It says in `cached` and `madeAt` how fresh it is: these become headers.
    Cached,
    /// It is the body.
    Bare,
    /// It is the body, with this name for its `id`. The status is 200 if it says `duplicate`.
    Created(&'static str),
}

/// A parameter with another name in a route than in its method.
#[derive(Debug)]
pub(super) struct RenamedParam {
    pub(super) theirs: &'static str,
    pub(super) ours: &'static str,
    /// Its description, if it is in seconds here and in milliseconds there.
    pub(super) seconds: Option<&'static str>,
}

/// Creates a route whose data are the answer.
pub(super) const fn route(verb: &'static str, path: &'static str, method: &'static str) -> MethodRoute {
    let form = AnswerForm::Envelope;
    MethodRoute {
        verb,
        path,
        method,
        status: 200,
        form,
        operation: None,
        fixed: None,
        default: None,
        renamed: &[],
        ignored: &[],
    }
}

impl MethodRoute {
    /// With this member of the answer as the data.
    pub(super) const fn list(self, member: &'static str) -> Self {
        Self { form: AnswerForm::List(member), ..self }
    }

    /// With headers that say how fresh the answer is.
    pub(super) const fn cached(self) -> Self {
        Self { form: AnswerForm::Cached, ..self }
    }

    /// With this status.
    pub(super) const fn status(self, status: u16) -> Self {
        Self { status, ..self }
    }

    /// With a parameter that always has this value.
    pub(super) const fn with(self, parameter: &'static str, value: &'static str) -> Self {
        Self { fixed: Some((parameter, value)), ..self }
    }

    /// With other names for these parameters.
    pub(super) const fn renaming(self, renamed: &'static [RenamedParam]) -> Self {
        Self { renamed, ..self }
    }

    /// Without these members of the body.
    pub(super) const fn ignoring(self, ignored: &'static [&'static str]) -> Self {
        Self { ignored, ..self }
    }

    pub(super) fn has_body(&self) -> bool {
        !matches!(self.verb, "get" | "delete")
    }

    /// Whether its responses have no envelope.
    pub(super) fn is_bare(&self) -> bool {
        matches!(self.form, AnswerForm::Bare | AnswerForm::Created(_))
    }

    /// The names between braces.
    pub(super) fn in_path(&self) -> impl Iterator<Item = &'static str> {
        self.path.split('{').skip(1).filter_map(|part| part.split('}').next())
    }
}

/// Adds routes. Those of one path stand next to each other.
pub(super) fn add(config: &mut ServiceConfig, routes: &'static [MethodRoute]) {
    for group in routes.chunk_by(|one, next| one.path == next.path) {
        let allowed = group.iter().map(|route| route.verb.to_uppercase()).collect::<Vec<_>>().join(", ");
        // The table lives as long as the program, and so do its few texts.
        config.service(at(group[0].path, allowed.leak(), group.iter().map(handler)));
    }
}

fn handler(route: &'static MethodRoute) -> Route {
    let verb = Verb::from_bytes(route.verb.to_uppercase().as_bytes()).unwrap_or(Verb::GET);
    let reads_too = route.verb == "get";
    web::route()
        .guard(guard::fn_guard(move |request| {
            let method = &request.head().method;
            *method == verb || (reads_too && *method == Verb::HEAD)
        }))
        .to(move |rest: RestRequest, payload: Payload| answer(route, rest, payload))
}

async fn answer(route: &'static MethodRoute, rest: RestRequest, payload: Payload) -> RestResult {
    rest.check(route.method)?;
    let (params, names) = method_params::collect(route, &rest, payload).await?;
    let answer = rest.call_waiting(route.method, &params).await;
    let answer = answer.map_err(|error| error.with_fields(|ours| names.sent_for(ours)))?;
    Ok(method_answer::respond(route, &rest, rest.in_rest_shape(route.method, answer)))
}
