//! Routes that are rows of a table: each calls a method, in the [REST shape](super::rest_shape) of
//! its types. A row says where existing clients expect something else. The same row describes the
//! route in OpenAPI.

use actix_web::http::Method as Verb;
use actix_web::web::{self, Payload, ServiceConfig};
use actix_web::{Route, guard};
use serde_json::{Map, Value as Json};

use super::answer::RestResult;
use super::own_handler::OwnHandler;
use super::request::RestRequest;
use super::{at, method_answer, method_params};

/// A route below `/api/v1` or `/admin`.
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
    /// Where its parameters are, beside the path.
    pub(super) input: RouteInput,
    pub(super) access: RouteAccess,
    /// Whether the members of the answer keep the names that the method has for them.
    pub(super) keeps_names: bool,
    /// Its handler, if it does more than call its method.
    pub(super) own: Option<OwnHandler>,
}

/// Where the parameters of a route are.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum RouteInput {
    Query,
    Body,
    /// In a body that must be short, because anybody may send one.
    ShortBody,
    /// The whole body is this parameter.
    BodyAs(&'static str),
}

/// What a route does with the credentials of a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum RouteAccess {
    Required,
    Optional,
    /// An expired token must not prevent a client from getting a new one.
    Ignored,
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
    /// It is the body, with `token` for its `access_token`, and a `token_type`.
    Login,
    /// These members are the body: each with its name here, and that in the answer.
    Part(&'static [(&'static str, &'static str)]),
    /// It is the body, without these members.
    Without(&'static [&'static str]),
}

/// A parameter with another name in a route than in its method.
#[derive(Debug)]
pub(super) struct RenamedParam {
    pub(super) theirs: &'static str,
    pub(super) ours: &'static str,
    /// Its description, if it is in seconds here and in milliseconds there.
    pub(super) seconds: Option<&'static str>,
}

/// A parameter that has another name in the route.
pub(super) const fn renamed(theirs: &'static str, ours: &'static str) -> RenamedParam {
    RenamedParam { theirs, ours, seconds: None }
}

/// A parameter that is in seconds in the route, and in milliseconds in its method.
pub(super) const fn seconds(theirs: &'static str, ours: &'static str, about: &'static str) -> RenamedParam {
    RenamedParam { theirs, ours, seconds: Some(about) }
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
        input: if matches!(verb.as_bytes(), b"get" | b"delete") {
            RouteInput::Query
        } else {
            RouteInput::Body
        },
        access: RouteAccess::Required,
        keeps_names: false,
        own: None,
    }
}

/// Creates a route whose responses have no envelope.
pub(super) const fn bare(
    operation: &'static str,
    verb: &'static str,
    path: &'static str,
    method: &'static str,
) -> MethodRoute {
    MethodRoute { form: AnswerForm::Bare, operation: Some(operation), ..route(verb, path, method) }
}

/// Creates a route whose body is the answer as the method has written it.
pub(super) const fn verbatim(
    operation: &'static str,
    verb: &'static str,
    path: &'static str,
    method: &'static str,
) -> MethodRoute {
    MethodRoute { keeps_names: true, ..bare(operation, verb, path, method) }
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

    /// With this form of the response.
    pub(super) const fn form(self, form: AnswerForm) -> Self {
        Self { form, ..self }
    }

    /// With its parameters in another place than its verb suggests.
    pub(super) const fn input(self, input: RouteInput) -> Self {
        Self { input, ..self }
    }

    /// Without a need for credentials.
    pub(super) const fn access(self, access: RouteAccess) -> Self {
        Self { access, ..self }
    }

    /// With a handler of its own. It is described if its method exists.
    pub(super) const fn handled_by(self, own: OwnHandler) -> Self {
        Self { own: Some(own), ..self }
    }

    pub(super) fn has_body(&self) -> bool {
        self.input != RouteInput::Query
    }

    /// Whether its responses have no envelope.
    pub(super) fn is_bare(&self) -> bool {
        !matches!(self.form, AnswerForm::Envelope | AnswerForm::List(_) | AnswerForm::Cached)
    }

    /// The names between braces.
    pub(super) fn in_path(&self) -> impl Iterator<Item = &'static str> {
        self.path.split('{').skip(1).filter_map(|part| part.split(['}', ':']).next())
    }
}

/// Adds routes. Those of one path stand next to each other.
pub(super) fn add(config: &mut ServiceConfig, routes: &'static [MethodRoute]) {
    for group in routes.chunk_by(|one, next| one.path == next.path) {
        let allowed = group.iter().map(|route| route.verb.to_uppercase()).collect::<Vec<_>>().join(", ");
        config.service(at(group[0].path, &allowed, group.iter().map(handler)));
    }
}

fn handler(route: &'static MethodRoute) -> Route {
    let verb = Verb::from_bytes(route.verb.to_uppercase().as_bytes()).unwrap_or(Verb::GET);
    let reads_too = route.verb == "get" && !route.own.as_ref().is_some_and(|own| own.waits);
    let guarded = web::route().guard(guard::fn_guard(move |request| {
        let method = &request.head().method;
        *method == verb || (reads_too && *method == Verb::HEAD)
    }));
    match &route.own {
        Some(own) => (own.to)(guarded),
        None => guarded.to(move |rest: RestRequest, payload: Payload| answer(route, rest, payload)),
    }
}

async fn answer(route: &'static MethodRoute, rest: RestRequest, payload: Payload) -> RestResult {
    let is_anonymous = route.access == RouteAccess::Ignored;
    if !is_anonymous {
        rest.check(route.method)?;
    }
    let (params, names) = method_params::collect(route, &rest, payload).await?;
    let answer = match is_anonymous {
        true => rest.call_anonymously(route.method, params).await,
        false => rest.call_waiting(route.method, params).await,
    };
    let answer = answer.map_err(|error| error.with_fields(|ours| names.sent_for(ours)))?;
    let answer = if route.keeps_names { answer } else { rest.in_rest_shape(route.method, answer) };
    Ok(method_answer::respond(route, &rest, answer))
}
