//! Short requests that would take all memory, or the one writer of universes for minutes.

use helios::base::ByteSize;
use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::universes::{ask, create, fork, refused};

#[tokio::test]
async fn a_merge_has_few_sources_and_its_steps_have_two_parents() {
    let server = TestServer::start_with(|config| config.universes.create_max = 5, |builder| builder);
    let mut peer = server.peer().await;
    let (target, mut sources) = (create(&mut peer, json!({})).await, Vec::new());
    for name in ["a", "b", "c", "d", "e", "f"] {
        sources.push(fork(&mut peer, &target).await);
        ask(&mut peer, "universe:update", json!({ "universe": sources.last(), "updates": { name: 1 } }))
            .await;
    }
    let refusal = refused(&mut peer, "universe:merge", json!({ "target": target, "sources": sources })).await;
    assert!(format!("{refusal:?}").contains("at most 5 universes"), "{refusal:?}");
    let merge = json!({ "target": target, "sources": sources[..5] });
    assert_eq!(ask(&mut peer, "universe:merge", merge.clone()).await["changes"], 5);
    let log = ask(&mut peer, "universe:log", json!({ "universe": target })).await;
    let parents = log["commits"].as_array().unwrap().iter().map(|it| it["parents"].as_array().unwrap().len());
    assert_eq!(Vec::from_iter(parents.filter(|count| *count > 1)), [6, 2, 2, 2, 2]);
    // All of them are ancestors: otherwise their values would come back.
    ask(&mut peer, "universe:update", json!({ "universe": target, "updates": {}, "merge": false })).await;
    assert_eq!(ask(&mut peer, "universe:merge", merge).await["changes"], 0);
}

#[tokio::test]
async fn the_appends_of_one_request_write_their_file_once() {
    let server = TestServer::start();
    let mut peer = server.peer().await;
    let universe = create(&mut peer, json!({})).await;
    let append = |path, text| json!({ "path": path, "text": text, "append": true });
    let (replace, delete) = (json!({ "path": "b", "text": "3" }), json!({ "path": "c", "delete": true }));
    let first = json!(["a", "b", "c"].map(|path| append(path, "1")));
    let then = json!([
        append("a", "2"),
        append("b", "2"),
        append("c", "2"),
        replace,
        delete,
        append("b", "4"),
        append("c", "4"),
        append("a", "4")
    ]);
    let many = json!(vec![append("d", "x"); 1_000]);
    for (files, changes) in [(first, 3), (then, 5), (many, 2)] {
        let written = ask(&mut peer, "universe:write", json!({ "universe": universe, "files": files })).await;
        assert_eq!(written["changes"], changes);
    }
    for (path, text) in [("a", "124"), ("b", "34"), ("c", "4"), ("d", &"x".repeat(1_000))] {
        assert_eq!(
            ask(&mut peer, "universe:read", json!({ "universe": universe, "path": path })).await["text"],
            text
        );
    }
}

#[tokio::test]
async fn the_paths_of_values_and_of_empty_files_are_limited() {
    let server =
        TestServer::start_with(|config| config.universes.state_bytes_max = ByteSize::kib(64), |it| it);
    let mut peer = server.peer().await;
    let (universe, long) = (create(&mut peer, json!({})).await, "p".repeat(1_000));
    let values = |count| {
        let members = Value::from_iter((0..count).map(|at| (format!("{at}"), 0)));
        json!({ "universe": universe, "updates": { &long: members } })
    };
    let files = Vec::from_iter((0..40).map(|at| json!({ "path": format!("{long}{at}"), "text": "" })));
    let files = json!({ "universe": universe, "files": files });
    assert_eq!(refused(&mut peer, "universe:update", values(80)).await.0, "VALUE_TOO_LARGE");
    ask(&mut peer, "universe:update", values(40)).await;
    assert_eq!(refused(&mut peer, "universe:write", files.clone()).await.0, "VALUE_TOO_LARGE");
    ask(&mut peer, "universe:update", json!({ "universe": universe, "updates": { &long: null } })).await;
    ask(&mut peer, "universe:write", files).await;
}

#[tokio::test]
async fn a_state_of_tiny_objects_is_read_in_parts() {
    let server = TestServer::start();
    let mut peer = server.peer().await;
    let nested = (0..90).fold(json!(0), |inner, _| json!({ "": inner }));
    // Objects in lists are text, and the others are paths.
    let members = Value::from_iter((0..1_000).map(|at| (format!("{at}"), nested.clone())));
    for part in [json!(vec![nested; 1_000]), members] {
        let universe = create(&mut peer, json!({})).await;
        for name in ["a", "b", "c", "d", "e"] {
            ask(&mut peer, "universe:update", json!({ "universe": universe, "updates": { name: part } }))
                .await;
        }
        let refusal = refused(&mut peer, "universe:get", json!({ "universe": universe })).await;
        assert!(format!("{refusal:?}").contains("read its parts"), "{refusal:?}");
        let read = ask(&mut peer, "universe:get", json!({ "universe": universe, "pointer": "/a" })).await;
        assert!(read["state"] == part);
    }
}
