//! The OpenAPI description of routes that are methods, made from the schemas of their methods.

use serde_json::{Map, Value as Json, json};

use super::method_route::{AnswerForm, MethodRoute};
use super::openapi::{add_failures, embed};
use super::rest_shape::{rename_schema, snake_case};
use session::dispatch::{Method, Registry};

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
    rename_schema(&mut schema);
    parts.values_mut().for_each(rename_schema);
    schemas.extend(parts);
    schema
}

/// The schema of a response, from that of the answer.
fn response(form: AnswerForm, mut answer: Json) -> Json {
    match form {
        AnswerForm::Bare => return answer,
        AnswerForm::Created(id) => {
            rename_member(&mut answer, "id", Some(id));
            return answer;
        }
        AnswerForm::Envelope => {}
        AnswerForm::List(member) => answer = answer["properties"][member].take(),
        AnswerForm::Cached => {
            ["cached", "made_at"].iter().for_each(|it| rename_member(&mut answer, it, None))
        }
    }
    json!({ "allOf": [{ "$ref": "#/components/schemas/Envelope" }, { "properties": { "data": answer } }] })
}

/// Gives a member of an object another name, or removes it.
fn rename_member(object: &mut Json, name: &str, to: Option<&str>) {
    if let Some(members) = object.get_mut("properties").and_then(Json::as_object_mut) {
        let member = members.remove(name);
        members.extend(to.map(str::to_owned).zip(member));
    }
    if let Some(required) = object.get_mut("required").and_then(Json::as_array_mut)
        && let Some(at) = required.iter().position(|it| it == name)
    {
        required.splice(at..=at, to.map(Json::from));
    }
}

fn operation(route: &MethodRoute, method: &Method, schemas: &mut Map<String, Json>) -> Json {
    let path = route.path.replace(['/', '{', '}'], "_");
    let name = format!("{}_{}", route.verb, path.trim_matches('_').replace("__", "_"));
    let name = route.operation.map_or(name, str::to_owned);
    let answer = method
        .options()
        .answer
        .as_ref()
        .map_or_else(|| json!({}), |answer| in_document(answer, &format!("{name}.answer"), schemas));
    let content = json!({ "application/json": { "schema": response(route.form, answer) } });
    let mut responses = json!({ route.status.to_string(): { "description": "Success", "content": content } });
    if let AnswerForm::Created(_) = route.form {
        responses["200"] = json!({ "description": "It existed already", "content": content });
    }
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
    let mut object = in_document(&object, name, schemas);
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
    let (mut parameters, mut members, mut needed) = (Vec::new(), Map::new(), Vec::new());
    let is_required =
        |name: &str| object["required"].as_array().is_some_and(|required| required.contains(&name.into()));
    for (member, schema) in object["properties"].as_object().into_iter().flatten() {
        let in_path = route.in_path().any(|it| it == member);
        if in_path || !route.has_body() {
            parameters.push(json!({
                "name": member, "in": if in_path { "path" } else { "query" },
                "required": in_path || is_required(member), "schema": schema,
            }));
            continue;
        }
        if is_required(member) && route.default.is_none_or(|(name, _)| name != member) {
            needed.push(member.clone());
        }
        members.insert(member.clone(), schema.clone());
    }
    let body =
        json!({ "type": "object", "properties": members, "required": needed, "additionalProperties": false });
    (parameters, body)
}

/// The schema of a method's parameters as an object, also if these may be null.
fn object_of(schema: &Json) -> &Json {
    let inner = schema["anyOf"].as_array().and_then(|any| any.iter().find_map(|one| one["$ref"].as_str()));
    inner.and_then(|at| schema.pointer(at.trim_start_matches('#'))).unwrap_or(schema)
}
