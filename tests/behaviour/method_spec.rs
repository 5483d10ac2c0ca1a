//! `protocol-spec/methods/`: the built-in methods with the schemas that the server has for them.
//! `UPDATE=1 cargo test --features testing --test behaviour method_spec` writes them. Errors, notes
//! and the first version stay as they are.

use std::collections::BTreeMap;

use helios::testing::TestServer;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/protocol-spec/methods");

/// One file.
#[derive(Default, Serialize, Deserialize)]
struct Namespace {
    namespace: String,
    about: String,
    methods: Vec<Method>,
    /// The types that the answers refer to. Those of parameters differ: members may be left out.
    #[serde(rename = "$defs", default, skip_serializing_if = "BTreeMap::is_empty")]
    definitions: BTreeMap<String, Value>,
}

/// A method. `params` and `answer` are JSON Schemas; without one, any JSON is meant.
#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Method {
    name: String,
    description: String,
    idempotent: bool,
    timeout_ms: u64,
    #[serde(skip_serializing_if = "Value::is_null")]
    params: Value,
    #[serde(skip_serializing_if = "Value::is_null")]
    answer: Value,
    /// What the schemas do not say.
    #[serde(skip_serializing_if = "String::is_empty")]
    notes: String,
    errors: Vec<String>,
    since: String,
}

/// Reads a file; a new namespace has none. What people have written in it must not be lost.
fn read(path: &str) -> Namespace {
    let Ok(text) = std::fs::read_to_string(path) else { return Namespace::default() };
    serde_json::from_str(&text).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// Moves the definitions of an answer to those of the file.
fn answer(mut schema: Value, definitions: &mut BTreeMap<String, Value>) -> Value {
    let Some(members) = schema.as_object_mut() else { return schema };
    members.remove("$schema");
    if let Some(Value::Object(own)) = members.remove("$defs") {
        for (name, definition) in own {
            let known = definitions.entry(name.clone()).or_insert_with(|| definition.clone());
            assert_eq!(*known, definition, "two types are named {name}");
        }
    }
    schema
}

fn described(listed: &Value, written: Option<Method>, definitions: &mut BTreeMap<String, Value>) -> Method {
    let Method { notes, errors, since, .. } = written.unwrap_or_default();
    Method {
        name: listed["name"].as_str().unwrap().to_owned(),
        description: listed["description"].as_str().unwrap().to_owned(),
        idempotent: listed["idempotent"] == true,
        timeout_ms: listed["timeoutMs"].as_u64().unwrap(),
        params: listed["schema"].clone(),
        answer: answer(listed["answer"].clone(), definitions),
        notes,
        errors,
        since: if since.is_empty() { env!("CARGO_PKG_VERSION").to_owned() } else { since },
    }
}

#[tokio::test]
async fn the_described_methods_are_those_that_the_server_has() {
    let server =
        TestServer::start_with(|config| config.proxy.listen = "127.0.0.1:0".into(), |builder| builder);
    let listed = server.peer().await.request("system:methods", &json!(null)).await.unwrap();
    let mut namespaces: BTreeMap<&str, Vec<&Value>> = BTreeMap::new();
    for method in listed["methods"].as_array().unwrap() {
        for schema in ["schema", "answer"].iter().filter_map(|part| method.get(part)) {
            jsonschema::validator_for(schema).unwrap_or_else(|error| panic!("{}: {error}", method["name"]));
        }
        let namespace = method["name"].as_str().unwrap().split(':').next().unwrap();
        namespaces.entry(namespace).or_default().push(method);
    }
    let files = std::fs::read_dir(FOLDER).unwrap().count();
    assert!(files <= namespaces.len(), "a file in {FOLDER} describes methods that do not exist");
    for (name, methods) in namespaces {
        let path = format!("{FOLDER}/{name}.json");
        let Namespace { about, methods: written, .. } = read(&path);
        let mut written: BTreeMap<_, _> = written.into_iter().map(|it| (it.name.clone(), it)).collect();
        let mut definitions = BTreeMap::new();
        let methods = methods.iter().map(|method| {
            let written = written.remove(method["name"].as_str().unwrap());
            described(method, written, &mut definitions)
        });
        let (namespace, methods) = (name.to_owned(), methods.collect());
        let fresh = Namespace { namespace, about, methods, definitions };
        let fresh = serde_json::to_string_pretty(&fresh).unwrap() + "\n";
        if std::env::var_os("UPDATE").is_some() {
            std::fs::write(&path, &fresh).unwrap();
        }
        let found = std::fs::read_to_string(&path).unwrap_or_default();
        assert!(found == fresh, "{path} is not fresh: run this test with UPDATE=1");
    }
}
