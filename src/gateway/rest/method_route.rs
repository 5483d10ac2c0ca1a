//! Routes that are methods: path, query and body become its parameters, with names in snake_case. Their
//! description follows from the schemas of the method.

use actix_web::http::Method as Verb;
use actix_web::web::{self, Payload, ServiceConfig};
use actix_web::{HttpResponse, Route, guard};
use percent_encoding::percent_decode_str;
use serde_json::{Map, Value as Json, json};

use super::answer::RestError;
use super::method_answer::{envelope, fresh};
use super::openapi::{add_failures, embed};
use super::request::RestRequest;
use super::snake_case::{
    name_to_camel_case, name_to_snake_case, schema_to_snake_case, to_snake_case, value_to_camel_case,
};
use super::{at, body};
use crate::gateway::authentication::is_credential_member;
use session::dispatch::{Method, Registry};

/// A route below `/api/v1`.
#[derive(Debug)]
pub(super) struct MethodRoute {
    pub(super) verb: &'static str,
    pub(super) path: &'static str,
    pub(super) method: &'static str,
    /// The status of a success.
    pub(super) status: u16,
    /// The member of the answer that is the data; the others are metadata.
    pub(super) data: Option<&'static str>,
    /// A parameter that is always true.
    pub(super) set: Option<&'static str>,
    /// Whether the answer says in `cached` and `madeAt` how fresh it is: these become headers.
    pub(super) cached: bool,
    /// Members of the body that existing clients send, and that the path says already.
    pub(super) ignored: &'static [&'static str],
}

/// Creates a route whose data are the answer.
pub(super) const fn route(verb: &'static str, path: &'static str, method: &'static str) -> MethodRoute {
    MethodRoute { verb, path, method, status: 200, data: None, set: None, cached: false, ignored: &[] }
}

impl MethodRoute {
    /// With this member of the answer as the data.
    pub(super) const fn list(self, member: &'static str) -> Self {
        Self { data: Some(member), ..self }
    }

    /// With this status.
    pub(super) const fn status(self, status: u16) -> Self {
        Self { status, ..self }
    }

    /// With a parameter that is always true.
    pub(super) const fn with(self, parameter: &'static str) -> Self {
        Self { set: Some(parameter), ..self }
    }

    /// With headers that say how fresh the answer is.
    pub(super) const fn cached(self) -> Self {
        Self { cached: true, ..self }
    }

    /// Without these members of the body.
    pub(super) const fn ignoring(self, ignored: &'static [&'static str]) -> Self {
        Self { ignored, ..self }
    }

    fn has_body(&self) -> bool {
        !matches!(self.verb, "get" | "delete")
    }

    /// The names between braces.
    fn in_path(&self) -> impl Iterator<Item = &'static str> {
        self.path.split('{').skip(1).filter_map(|part| part.split('}').next())
    }
}

/// Names that existing clients use, and those of ours. A parameter of that name comes first.
const ALIASES: [(&str, &str); 5] = [
    ("cursor", "offset"),
    ("hypothesis", "text"),
    ("hypothesisText", "text"),
    ("validationDepth", "depth"),
    ("numHypotheses", "num"),
];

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

async fn answer(
    route: &'static MethodRoute,
    rest: RestRequest,
    payload: Payload,
) -> Result<HttpResponse, RestError> {
    rest.check(route.method)?;
    let (params, renamed) = params(route, &rest, payload).await?;
    let answer = rest.call_by_name(route.method, &params, None).await;
    // Errors name what the client has sent.
    let answer = answer.map_err(|error| {
        error.with_fields(|ours| {
            let theirs = renamed.iter().find(|(_, name)| name == ours);
            theirs.map_or_else(|| name_to_snake_case(ours), |(theirs, _)| theirs.clone())
        })
    })?;
    let answer = to_snake_case(answer);
    Ok(if route.cached { fresh(route, &rest, answer) } else { envelope(route, &rest, answer) })
}

/// Names in a request, each with that of the parameter.
type Renamed = Vec<(String, String)>;

/// Collects the parameters of a method from the body, the query and the path.
async fn params(
    route: &MethodRoute,
    rest: &RestRequest,
    payload: Payload,
) -> Result<(Json, Renamed), RestError> {
    let registry = &rest.gateway.shared.registry;
    let method = registry.get(route.method);
    let known = method.as_ref().and_then(|method| properties(method)).cloned().unwrap_or_default();
    let mut renamed = Renamed::new();
    let mut named = |sent: &str| {
        let name = name_to_camel_case(sent);
        let alias = ALIASES.iter().find(|(theirs, ours)| *theirs == name && known.contains_key(*ours));
        let name = match (known.contains_key(&name), alias) {
            (false, Some((_, ours))) => (*ours).to_owned(),
            _ => name,
        };
        renamed.push((sent.to_owned(), name.clone()));
        name
    };
    let mut params = Map::new();
    if route.has_body() {
        match body::json(&rest.request, payload).await? {
            Json::Null => {}
            Json::Object(members) => {
                let members = members.into_iter().filter(|(name, _)| !route.ignored.contains(&name.as_str()));
                params.extend(members.map(|(name, value)| (named(&name), value_to_camel_case(&name, value))));
            }
            _ => return Err(RestError::plain(400, "VALIDATION_ERROR", "the body must be a JSON object")),
        }
    }
    let query = form_urlencoded::parse(rest.request.query_string().as_bytes());
    for (name, text) in query.filter(|(name, text)| !is_credential_member(name, text)) {
        let name = named(&name);
        let value = typed(known.get(&name), &text);
        match (params.get_mut(&name), value) {
            // The same name again adds to a list.
            (Some(Json::Array(all)), Json::Array(more)) => all.extend(more),
            (_, value) => drop(params.insert(name, value)),
        }
    }
    for name in route.in_path() {
        // The router has left some characters encoded.
        let text = percent_decode_str(rest.request.match_info().query(name)).decode_utf8_lossy();
        params.insert(name_to_camel_case(name), text.into());
    }
    params.extend(route.set.map(|name| (name.to_owned(), true.into())));
    Ok((if params.is_empty() { Json::Null } else { params.into() }, renamed))
}

/// The schema of a method's parameters as an object, also if these may be null.
fn object_of(schema: &Json) -> &Json {
    let inner = schema["anyOf"].as_array().and_then(|any| any.iter().find_map(|one| one["$ref"].as_str()));
    inner.and_then(|at| schema.pointer(at.trim_start_matches('#'))).unwrap_or(schema)
}

fn properties(method: &Method) -> Option<&Map<String, Json>> {
    object_of(method.options().schema.as_ref()?)["properties"].as_object()
}

/// The value of a text in a query, as the schema wants it. One that does not fit stays a text, which the
/// method refuses.
fn typed(schema: Option<&Json>, text: &str) -> Json {
    let is = |kind: &str| {
        let of = |schema: &Json| {
            schema["type"] == kind
                || schema["type"].as_array().is_some_and(|kinds| kinds.contains(&kind.into()))
        };
        schema.is_some_and(|schema| {
            of(schema) || schema["anyOf"].as_array().is_some_and(|any| any.iter().any(of))
        })
    };
    if is("array") {
        return text.split(',').filter(|item| !item.is_empty()).collect();
    }
    let is_plain = is("integer") || is("number") || is("boolean");
    let read = serde_json::from_str::<Json>(text).ok().filter(|read| is_plain && !read.is_null());
    read.unwrap_or_else(|| text.into())
}

/// Describes the routes whose methods exist, and the schemas that they refer to.
pub(super) fn describe(
    routes: &[MethodRoute],
    registry: &Registry,
    paths: &mut Map<String, Json>,
    schemas: &mut Map<String, Json>,
) {
    for route in routes {
        if let Some(method) = registry.get(route.method) {
            let path = paths.entry(format!("/api/v1{}", route.path)).or_insert_with(|| json!({}));
            path[route.verb] = operation(route, &method, schemas);
        }
    }
}

/// A schema as a part of the document, with the names of these routes.
fn in_document(schema: &Json, name: &str, schemas: &mut Map<String, Json>) -> Json {
    let mut parts = Map::new();
    let mut schema = embed(schema, name, &mut parts);
    schema_to_snake_case(&mut schema);
    parts.values_mut().for_each(schema_to_snake_case);
    schemas.extend(parts);
    schema
}

/// Removes the members that become headers.
fn without_freshness(answer: &mut Json) {
    let are_headers = |name: &str| matches!(name, "cached" | "made_at");
    if let Some(members) = answer["properties"].as_object_mut() {
        members.retain(|name, _| !are_headers(name));
    }
    if let Some(required) = answer["required"].as_array_mut() {
        required.retain(|name| !name.as_str().is_some_and(are_headers));
    }
}

fn operation(route: &MethodRoute, method: &Method, schemas: &mut Map<String, Json>) -> Json {
    let path = route.path.replace(['/', '{', '}'], "_");
    let name = format!("{}_{}", route.verb, path.trim_matches('_').replace("__", "_"));
    let answer = method.options().answer.as_ref();
    let mut data = answer.map(|answer| in_document(answer, &format!("{name}.answer"), schemas));
    if let (Some(member), Some(answer)) = (route.data, &mut data) {
        *answer = answer["properties"][member].take();
    }
    if let (true, Some(answer)) = (route.cached, &mut data) {
        without_freshness(answer);
    }
    let mut envelope = json!({ "$ref": "#/components/schemas/Envelope" });
    if let Some(data) = data {
        envelope = json!({ "allOf": [envelope, { "properties": { "data": data } }] });
    }
    let content = json!({ "application/json": { "schema": envelope } });
    let mut responses = json!({ route.status.to_string(): { "description": "Success", "content": content } });
    add_failures(&mut responses, |status| status != "410" && status != "412");
    let (parameters, body) = parameters(route, method, &name, schemas);
    let mut operation = json!({
        "tags": [route.method.split(':').next()], "operationId": name, "summary": method.options().description,
        "parameters": parameters, "responses": responses, "security": [{ "bearer": [] }, { "key": [] }],
    });
    if route.has_body() {
        let is_needed = body["required"].as_array().is_some_and(|required| !required.is_empty());
        let content = json!({ "application/json": { "schema": body } });
        operation["requestBody"] = json!({ "required": is_needed, "content": content });
    }
    operation
}

/// The parameters in the path and the query, and the schema of the body.
fn parameters(
    route: &MethodRoute,
    method: &Method,
    name: &str,
    schemas: &mut Map<String, Json>,
) -> (Vec<Json>, Json) {
    let whole = method.options().schema.clone().unwrap_or_default();
    let mut object = object_of(&whole).clone();
    object["$defs"] = whole["$defs"].clone();
    let object = in_document(&object, name, schemas);
    let (mut parameters, mut members, mut needed) = (Vec::new(), Map::new(), Vec::new());
    let is_required =
        |name: &str| object["required"].as_array().is_some_and(|required| required.contains(&name.into()));
    for (member, schema) in object["properties"].as_object().into_iter().flatten() {
        let in_path = route.in_path().any(|it| it == member);
        if route.set == Some(member.as_str()) {
            continue;
        }
        if in_path || !route.has_body() {
            parameters.push(json!({
                "name": member, "in": if in_path { "path" } else { "query" },
                "required": in_path || is_required(member), "schema": schema,
            }));
            continue;
        }
        if is_required(member) {
            needed.push(member.clone());
        }
        members.insert(member.clone(), schema.clone());
    }
    let body =
        json!({ "type": "object", "properties": members, "required": needed, "additionalProperties": false });
    (parameters, body)
}
