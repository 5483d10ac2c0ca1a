//! The OpenAPI document of the REST API, and Swagger UI at `/docs`. It has the rows of the
//! tables; each method adds a route, with the schema that also validates its parameters.

use std::sync::Arc;

use actix_web::http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG, LOCATION};
use actix_web::web::{Data, Path, ServiceConfig};
use actix_web::{HttpRequest, HttpResponse};
use serde_json::{Map, Value as Json, json};
use utoipa_swagger_ui::{Config, Url};

use super::answer::RestError;
use super::request::RestRequest;
use super::{at, envelope_schemas, get_or_head, route_description, tables};
use crate::gateway::openapi_documents::OpenApiDocuments;
use crate::gateway::state::GatewayState;
use crate::gateway::validators;
use session::dispatch::{Method, Registry};

/// Error responses that any request may get.
const FAILURES: [(&str, &str); 14] = [
    ("400", "The request is invalid"),
    ("401", "The credentials are missing or invalid"),
    ("403", "Permission denied; a missing permission is named"),
    ("404", "Not found"),
    ("408", "The body did not arrive in time"),
    ("409", "The request conflicts with the current state, or its outcome is unknown"),
    ("410", "The history does not go back that far"),
    ("413", "The body or a value is too long"),
    ("421", "The host name is unknown: see gateway.hosts"),
    ("429", "Rate limit exceeded: Retry-After says when to retry"),
    ("500", "The method failed"),
    ("503", "Temporarily unavailable"),
    ("504", "The method took too long"),
    ("507", "The storage quota is used up"),
];

pub(super) fn routes(config: &mut ServiceConfig) {
    config.service(at("/openapi.json", "GET", [get_or_head().to(document)]));
}

/// Adds the documentation page and its files.
pub(super) fn page(config: &mut ServiceConfig) {
    config.service(at("/docs", "GET", [get_or_head().to(redirect_to_docs)]));
    config.service(at("/docs/{file:.*}", "GET", [get_or_head().to(file)]));
}

fn documents(gateway: &GatewayState) -> &OpenApiDocuments {
    gateway.openapi.get_or_init(|| OpenApiDocuments::new(described(&gateway.shared.registry)))
}

/// The whole document, or with `?namespace=` a part of it.
async fn document(rest: RestRequest) -> Result<HttpResponse, RestError> {
    let all = documents(&rest.gateway);
    let mut query = form_urlencoded::parse(rest.request.query_string().as_bytes());
    let text = match query.find(|(name, _)| name == "namespace") {
        None => &all.whole,
        Some((_, name)) => all.by_namespace.get(&*name).ok_or_else(|| {
            RestError::plain(404, "NOT_FOUND", format!("no method has the namespace \"{name}\""))
        })?,
    };
    let tag = format!("\"{}\"", &blake3::hash(text.as_bytes()).to_hex()[..16]);
    let known = validators::etag_matches(&rest.request, &tag);
    let mut answer = if known { HttpResponse::NotModified() } else { HttpResponse::Ok() };
    answer.insert_header((ETAG, tag)).insert_header((CACHE_CONTROL, "no-cache"));
    Ok(match known {
        true => answer.finish(),
        false => answer.insert_header((CONTENT_TYPE, "application/json")).body(text.clone()),
    })
}

/// Builds the whole document.
fn described(registry: &Registry) -> Json {
    let (mut paths, mut schemas) = (Map::new(), envelope_schemas::all());
    for prefix in [tables::API, tables::ADMIN] {
        for routes in tables::below(prefix, registry) {
            route_description::describe((prefix, routes), registry, &mut paths, &mut schemas);
        }
    }
    for method in registry.public().into_iter().filter(|method| !method.options().needs_session) {
        let (operation, parts) = describe_method(method);
        paths.insert(format!("/api/v1/rpc/{}", method.name()), json!({ "post": operation }));
        schemas.extend(parts);
    }
    let security = json!({
        "bearer": { "type": "http", "scheme": "bearer", "bearerFormat": "JWT", "description": "An access token" },
        "key": { "type": "apiKey", "in": "header", "name": "X-API-Key", "description": "An API key" },
    });
    let about = "Accounts, keys, topics and every method of this server over HTTP.";
    let license = json!({ "name": env!("CARGO_PKG_LICENSE"), "identifier": env!("CARGO_PKG_LICENSE") });
    let mut document = json!({
        "openapi": "3.1.0",
        "info": { "title": "Helios", "description": about, "license": license, "version": env!("CARGO_PKG_VERSION") },
        "components": { "securitySchemes": security },
    });
    (document["paths"], document["components"]["schemas"]) = (paths.into(), schemas.into());
    document
}

/// The description of an error response.
pub(super) fn failure(about: &str) -> Json {
    let schema = json!({ "$ref": "#/components/schemas/ErrorAnswer" });
    json!({ "description": about, "content": { "application/json": { "schema": schema } } })
}

/// Adds the error responses. Only methods with a history can fail with 410.
pub(super) fn add_failures(responses: &mut Json, has_history: bool) {
    for (status, about) in FAILURES.into_iter().filter(|(status, _)| *status != "410" || has_history) {
        responses[status] = failure(about);
    }
}

/// The route of a method, and the schemas that it refers to.
fn describe_method(method: &Method) -> (Json, Map<String, Json>) {
    let (name, options) = (method.name(), method.options());
    let mut schemas = Map::new();
    let mut envelope = json!({ "$ref": "#/components/schemas/Envelope" });
    if let Some(answer) = &options.answer {
        let data = embed(answer, &format!("{name}.answer"), &mut schemas);
        envelope = json!({ "allOf": [envelope, { "properties": { "data": data } }] });
    }
    let mut responses = json!({
        "200": {
            "description": "The result of the method; as text/event-stream, also its notifications while it runs",
            "content": {
                "application/json": { "schema": envelope },
                "text/event-stream": { "schema": { "$ref": "#/components/schemas/ServerSentEvent" } },
            },
        },
    });
    // Histories discard old entries.
    let has_history = ["topic:", "kv:", "universe"].iter().any(|start| name.starts_with(start));
    add_failures(&mut responses, has_history);
    let mut operation = json!({
        "tags": [format!("rpc {}", name.split(':').next().unwrap_or_default())],
        "operationId": name.replace(':', "_"),
        "summary": options.description,
        "responses": responses,
    });
    if let Some(schema) = &options.schema {
        let schema = embed(schema, name, &mut schemas);
        // A method whose parameters may be null needs no body.
        let required = !takes_null(&schema);
        let content = json!({ "application/json": { "schema": schema } });
        operation["requestBody"] = json!({ "required": required, "content": content });
    }
    // Anonymous calls are allowed; credentials may give more rights.
    operation["security"] = json!([{}, { "bearer": [] }, { "key": [] }]);
    if let Some(permission) = &options.permission {
        let own = options.own_permission.as_ref();
        let own = own.map_or_else(String::new, |own| format!(", or {own} for the caller's own data"));
        operation["description"] = format!("Needs the permission {permission}{own}.").into();
        operation["security"] = json!([{ "bearer": [] }, { "key": [] }]);
    }
    (operation, schemas)
}

/// A schema as a part of the document: the schemas that it refers to are moved into `schemas`.
pub(super) fn embed(schema: &Json, name: &str, schemas: &mut Map<String, Json>) -> Json {
    let mut schema = schema.clone();
    if let Some(object) = schema.as_object_mut() {
        object.remove("$schema");
        let parts = object.remove("$defs").and_then(|it| it.as_object().cloned()).unwrap_or_default();
        for (part, mut inner) in parts {
            move_refs(&mut inner, name);
            schemas.insert(schema_name(name, &part), inner);
        }
    }
    move_refs(&mut schema, name);
    schema
}

/// Whether a schema accepts null.
fn takes_null(schema: &Json) -> bool {
    let null = |one: &Json| {
        one["type"] == "null" || one["type"].as_array().is_some_and(|all| all.contains(&"null".into()))
    };
    schema == &json!(true)
        || null(schema)
        || schema["anyOf"].as_array().is_some_and(|any| any.iter().any(null))
}

/// The name of a method's nested schema in the document.
fn schema_name(method: &str, part: &str) -> String {
    format!("{}.{part}", method.replace(':', "."))
}

/// Redirects references to nested schemas to their place in the document.
fn move_refs(schema: &mut Json, method: &str) {
    match schema {
        Json::Object(object) => {
            let part = object.get("$ref").and_then(Json::as_str).and_then(|at| at.strip_prefix("#/$defs/"));
            if let Some(part) = part.map(|part| schema_name(method, part)) {
                object.insert("$ref".to_owned(), format!("#/components/schemas/{part}").into());
            }
            // Anything: many tools expect an object here.
            if object.get("items") == Some(&json!(true)) {
                object.insert("items".to_owned(), json!({}));
            }
            object.values_mut().for_each(|inner| move_refs(inner, method));
        }
        Json::Array(all) => all.iter_mut().for_each(|inner| move_refs(inner, method)),
        _ => {}
    }
}

async fn redirect_to_docs() -> HttpResponse {
    HttpResponse::MovedPermanently().insert_header((LOCATION, "/docs/")).finish()
}

/// A file of the Swagger UI. Its scripts set styles, which the security policy of other pages
/// forbids.
async fn file(request: HttpRequest, file: Path<String>, gateway: Data<GatewayState>) -> HttpResponse {
    const RULES: &str = "default-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; \
                         object-src 'none'; base-uri 'self'; form-action 'self'; frame-ancestors 'self'";
    let names = documents(&gateway).by_namespace.keys();
    let urls: Vec<_> = names.map(|name| (name, format!("/api/v1/openapi.json?namespace={name}"))).collect();
    let urls = urls.iter().map(|(name, url)| Url::with_primary(name, url, *name == "auth"));
    let config = Config::new(urls).persist_authorization(false).deep_linking(true);
    match utoipa_swagger_ui::serve(&file, Arc::new(config)) {
        Ok(Some(found)) => HttpResponse::Ok()
            .insert_header((CONTENT_TYPE, found.content_type))
            .insert_header((CACHE_CONTROL, "no-cache"))
            .insert_header((CONTENT_SECURITY_POLICY, RULES))
            .body(found.bytes.into_owned()),
        Ok(None) => crate::gateway::problems::not_found(&request),
        Err(error) => {
            tracing::error!(%error, "the API documentation cannot be served");
            crate::gateway::problems::not_found(&request)
        }
    }
}
