//! The OpenAPI description of the rows of a table, made from the schemas of their methods.

use serde_json::{Map, Value as Json, json};

use super::method_answer::rename;
use super::method_route::{AnswerForm, MethodRoute, RouteAccess, RouteInput};
use super::openapi::{add_failures, embed, failure};
use super::rest_shape::{rename_schema, snake_case};
use session::dispatch::{Method, Registry};

/// Describes the routes below a path whose methods exist, and the schemas that they refer to.
pub(super) fn describe(
    (prefix, routes): (&str, &[MethodRoute]),
    registry: &Registry,
    paths: &mut Map<String, Json>,
    schemas: &mut Map<String, Json>,
) {
    for route in routes {
        if let Some(method) = registry.get(route.method) {
            let path = paths
                .entry(format!("{prefix}{}", route.path.replace(":.*", "")))
                .or_insert_with(|| json!({}));
            path[route.verb] = RouteDescription::new(route, &method, schemas).operation();
        }
    }
}

struct RouteDescription<'a> {
    route: &'a MethodRoute,
    method: &'a Method,
    /// Its `operationId`.
    name: String,
    /// The schemas of the document.
    schemas: &'a mut Map<String, Json>,
}

impl<'a> RouteDescription<'a> {
    fn new(route: &'a MethodRoute, method: &'a Method, schemas: &'a mut Map<String, Json>) -> Self {
        let path = route.path.replace(['/', '{', '}'], "_");
        let name = format!("{}_{}", route.verb, path.trim_matches('_').replace("__", "_"));
        Self { route, method, name: route.operation.map_or(name, str::to_owned), schemas }
    }

    fn operation(mut self) -> Json {
        let Self { route, method, .. } = self;
        let (parameters, body) = self.parameters();
        let summary = route.own.map_or_else(|| json!(method.options().description), |own| own.summary.into());
        let security = match route.access {
            RouteAccess::Required => json!([{ "bearer": [] }, { "key": [] }]),
            RouteAccess::Optional => json!([{}, { "bearer": [] }, { "key": [] }]),
            RouteAccess::Ignored => json!([]),
        };
        let mut operation = json!({
            "tags": [route.method.split(':').next()], "operationId": self.name, "summary": summary,
            "parameters": parameters, "responses": self.responses(), "security": security,
        });
        if route.has_body() {
            let is_needed = matches!(route.input, RouteInput::BodyAs(_))
                || body["required"].as_array().is_some_and(|required| !required.is_empty());
            let content = json!({ "application/json": { "schema": body } });
            operation["requestBody"] = json!({ "required": is_needed, "content": content });
        }
        operation
    }

    fn responses(&mut self) -> Json {
        let Self { route, method, .. } = *self;
        let own = route.own.and_then(|own| own.answer).map(|schema| schema());
        let answer = own.or_else(|| method.options().answer.clone()).unwrap_or_else(|| json!({}));
        let answer = self.embed(&answer, ".answer", route.keeps_names);
        let media_type = route.own.map_or("application/json", |own| own.media_type);
        let content = json!({ media_type: { "schema": response(route.form, answer) } });
        let mut responses =
            json!({ route.status.to_string(): { "description": "Success", "content": content } });
        if let AnswerForm::Created(_) = route.form {
            responses["200"] = json!({ "description": "It existed already", "content": content });
        }
        add_failures(&mut responses, false);
        for (status, about) in route.own.iter().flat_map(|own| own.statuses) {
            responses[status.to_string()] =
                if *status >= 400 { failure(about) } else { json!({ "description": about }) };
        }
        responses
    }

    /// The parameters in the path, the query and the headers, and the schema of the body.
    fn parameters(&mut self) -> (Vec<Json>, Json) {
        let (route, object) = (self.route, self.params_schema());
        let is_required = |name: &str| {
            object["required"].as_array().is_some_and(|required| required.contains(&name.into()))
        };
        let in_path = |name| {
            let schema =
                object["properties"].get(name).cloned().unwrap_or_else(|| json!({ "type": "string" }));
            parameter(name, "path", true, &schema)
        };
        let text = |(place, name, about): &(&str, &str, &str)| json!({ "name": name, "in": place, "description": about, "schema": { "type": "string" } });
        let mut parameters: Vec<_> = route.in_path().map(in_path).collect();
        parameters.extend(route.own.iter().flat_map(|own| own.reads).map(text));
        let (mut members, mut needed) = (Map::new(), Vec::new());
        let all = object["properties"].as_object().into_iter().flatten();
        for (member, schema) in all.filter(|(member, _)| route.in_path().all(|it| it != *member)) {
            if !route.has_body() {
                parameters.push(parameter(member, "query", is_required(member), schema));
                continue;
            }
            if is_required(member) && route.default.is_none_or(|(name, _)| name != member) {
                needed.push(member.clone());
            }
            members.insert(member.clone(), schema.clone());
        }
        let body = match route.input {
            RouteInput::BodyAs(name) => members.remove(name).unwrap_or_default(),
            _ => {
                json!({ "type": "object", "properties": members, "required": needed, "additionalProperties": false })
            }
        };
        (parameters, body)
    }

    /// The schema of all parameters as one object, with the names and units of the route.
    fn params_schema(&mut self) -> Json {
        let Self { route, method, .. } = *self;
        let own = route.own.and_then(|own| own.params).map(|schema| schema());
        let whole = own.or_else(|| method.options().schema.clone()).unwrap_or_default();
        let mut object = object_of(&whole).clone();
        object["$defs"] = whole["$defs"].clone();
        let mut object = self.embed(&object, "", false);
        for renamed in route.renamed {
            rename_member(&mut object, &snake_case(renamed.ours), Some(renamed.theirs));
            if let Some(about) = renamed.seconds {
                object["properties"][renamed.theirs] =
                    json!({ "type": ["number", "null"], "minimum": 0, "description": about });
            }
        }
        if let Some((fixed, _)) = route.fixed {
            rename_member(&mut object, fixed, None);
        }
        object
    }

    /// A schema as a part of the document.
    fn embed(&mut self, schema: &Json, suffix: &str, keeps_names: bool) -> Json {
        let mut parts = Map::new();
        let mut schema = embed(schema, &format!("{}{suffix}", self.name), &mut parts);
        if !keeps_names {
            parts.values_mut().chain([&mut schema]).for_each(rename_schema);
        }
        self.schemas.extend(parts);
        schema
    }
}

/// A parameter in the path or the query. Swagger UI does not show the description in its schema.
fn parameter(name: &str, place: &str, required: bool, schema: &Json) -> Json {
    let about = schema["description"].as_str().unwrap_or_default();
    json!({ "name": name, "in": place, "required": required, "description": about, "schema": schema })
}

/// The schema of a response, from that of the answer.
fn response(form: AnswerForm, mut answer: Json) -> Json {
    let enveloped = |data| json!({ "allOf": [{ "$ref": "#/components/schemas/Envelope" }, { "properties": { "data": data } }] });
    match form {
        AnswerForm::Envelope => return enveloped(answer),
        AnswerForm::List(member) => return enveloped(answer["properties"][member].take()),
        AnswerForm::Cached => {
            return enveloped(response(AnswerForm::Without(&["cached", "made_at"]), answer));
        }
        AnswerForm::Bare => {}
        AnswerForm::Created(id) => rename_member(&mut answer, "id", Some(id)),
        AnswerForm::Login => {
            rename_member(&mut answer, "access_token", Some("token"));
            answer["properties"]["token_type"] = json!({ "const": "Bearer" });
        }
        AnswerForm::Part(members) => {
            let part: Json =
                members.iter().map(|(theirs, ours)| (*theirs, answer["properties"][*ours].take())).collect();
            let names: Vec<_> = members.iter().map(|(theirs, _)| theirs).collect();
            return json!({ "type": "object", "properties": part, "required": names });
        }
        AnswerForm::Without(members) => {
            members.iter().for_each(|name| rename_member(&mut answer, name, None))
        }
    }
    answer
}

/// Gives a member in the schema of an object another name, or removes it.
fn rename_member(object: &mut Json, name: &str, to: Option<&str>) {
    if let Some(members) = object.get_mut("properties") {
        rename(members, name, to);
    }
    if let Some(required) = object.get_mut("required").and_then(Json::as_array_mut)
        && let Some(at) = required.iter().position(|it| it == name)
    {
        required.splice(at..=at, to.map(Json::from));
    }
}

/// The schema of a method's parameters as an object, also if these may be null.
fn object_of(schema: &Json) -> &Json {
    let inner = schema["anyOf"].as_array().and_then(|any| any.iter().find_map(|one| one["$ref"].as_str()));
    inner.and_then(|at| schema.pointer(at.trim_start_matches('#'))).unwrap_or(schema)
}
