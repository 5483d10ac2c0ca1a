//! The OpenAPI document as text: whole, and split by the namespaces of methods. Swagger UI parses
//! its document again for each operation that is opened, which takes ten seconds with the whole
//! one.

use std::collections::BTreeMap;

use serde_json::{Map, Value as Json, json};

/// The texts that are served.
#[derive(Debug)]
pub(super) struct OpenApiDocuments {
    pub(super) whole: String,
    /// For each namespace: its operations, and the schemas that they need.
    pub(super) by_namespace: BTreeMap<String, String>,
}

impl OpenApiDocuments {
    pub(super) fn new(mut document: Json) -> Self {
        let whole = document.to_string();
        let (paths, schemas) = (document["paths"].take(), document["components"]["schemas"].take());
        let part = |(namespace, paths): (&str, Json)| {
            let (mut part, mut needed) = (document.clone(), Map::new());
            add_referenced(&paths, &schemas, &mut needed);
            (part["paths"], part["components"]["schemas"]) = (paths, needed.into());
            (namespace.to_owned(), part.to_string())
        };
        Self { whole, by_namespace: split(&paths).into_iter().map(part).collect() }
    }
}

/// The paths of each namespace. An operation has that as its tag, after "rpc " if it is below
/// `/rpc`.
fn split(paths: &Json) -> BTreeMap<&str, Json> {
    let mut parts = BTreeMap::new();
    for (path, operations) in paths.as_object().into_iter().flatten() {
        for (verb, operation) in operations.as_object().into_iter().flatten() {
            let namespace = operation["tags"][0].as_str().unwrap_or_default().trim_start_matches("rpc ");
            parts.entry(namespace).or_insert_with(|| json!({}))[path][verb] = operation.clone();
        }
    }
    parts
}

/// Adds the schemas that a value refers to, also through other schemas.
fn add_referenced(value: &Json, schemas: &Json, needed: &mut Map<String, Json>) {
    let name = value["$ref"].as_str().and_then(|at| at.strip_prefix("#/components/schemas/"));
    if let Some(name) = name.filter(|name| !needed.contains_key(*name)) {
        needed.insert(name.to_owned(), schemas[name].clone());
        add_referenced(&schemas[name], schemas, needed);
    }
    let members = value.as_object().into_iter().flat_map(Map::values);
    for inner in members.chain(value.as_array().into_iter().flatten()) {
        add_referenced(inner, schemas, needed);
    }
}
