//! A data directory that an earlier version wrote opens with all that was in it.
//!
//! `golden_data/0.1.0` has its files, compressed: a snapshot, the log after it, and the objects of
//! universes. They are never written again. A new format gets another directory beside it.

use std::fs::{self, File};

use flate2::read::GzDecoder;
use helios::testing::TestServer;
use serde_json::json;

use crate::jobs::ask;

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/behaviour/golden_data/0.1.0");

#[tokio::test]
async fn keys_accounts_jobs_and_universes_of_the_first_version_are_read() {
    let directory = tempfile::tempdir().unwrap();
    for file in fs::read_dir(FOLDER).unwrap().map(|entry| entry.unwrap().path()) {
        let mut unpacked = File::create(directory.path().join(file.file_stem().unwrap())).unwrap();
        std::io::copy(&mut GzDecoder::new(File::open(file).unwrap()), &mut unpacked).unwrap();
    }
    let server = TestServer::start_with(|config| config.store.data_dir = directory.path().into(), |it| it);
    let peer = &mut server.peer().await;

    let keys = ask(peer, "kv:scan", json!({})).await;
    let values: Vec<_> =
        keys["entries"].as_array().unwrap().iter().map(|it| json!([it["key"], it["value"]])).collect();
    assert_eq!(
        json!(values),
        json!([["bytes", "AP8="], ["json", { "a": [1, null] }], ["late", 2], ["text", "Zoë"]])
    );

    let leased = ask(peer, "jobs:lease", json!({ "worker": "w", "max": 5 })).await;
    let payloads: Vec<_> = leased["jobs"].as_array().unwrap().iter().map(|job| &job["payload"]).collect();
    assert_eq!(json!(payloads), json!(["urgent", "usual"]));

    let universe = ask(peer, "universe:list", json!({})).await["universes"][0]["id"].take();
    let now = ask(peer, "universe:get", json!({ "universe": universe })).await;
    let tagged = ask(peer, "universe:get", json!({ "universe": universe, "at": "first" })).await;
    assert_eq!((&now["state"], &tagged["state"]), (&json!({ "n": 2 }), &json!({ "n": 1 })));

    let login = ask(peer, "auth:login", json!({ "username": "ann", "password": "an old password" })).await;
    assert_eq!(login["roles"], json!(["user"]));
}
