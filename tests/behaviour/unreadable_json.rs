//! What one client stores must not make the answers of others too deep or too odd to be parsed.

use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::jobs::{ask, enqueue, held, refused, with};

fn arrays(levels: usize) -> Value {
    (0..levels).fold(json!(0), |inner, _| json!([inner]))
}

fn objects(levels: usize, innermost: Value) -> Value {
    (0..levels).fold(innermost, |inner, _| json!({ "a": inner }))
}

#[tokio::test]
async fn nothing_in_a_job_has_more_than_a_hundred_levels() {
    let server = TestServer::start();
    let mut peer = server.peer().await;
    enqueue(&mut peer, "a", json!({ "payload": arrays(100) })).await;
    let (status, leased) =
        crate::rest::with(&server, "").post("/api/v1/jobs/lease", json!({ "worker": "w" })).await;
    assert_eq!((status, &leased["jobs"][0]["payload"]), (200, &arrays(100)));
    enqueue(&mut peer, "a", json!({})).await;
    let lease = held(&ask(&mut peer, "jobs:lease", json!({ "worker": "w" })).await["jobs"][0]);
    let deep = arrays(101);
    for (method, params) in [
        ("jobs:enqueue", json!({ "type": "a", "payload": deep })),
        ("jobs:schedule", json!({ "name": "a", "cron": "* * * * *", "type": "a", "payload": deep })),
        ("jobs:progress", with(lease.clone(), json!({ "progress": 1, "data": deep }))),
        ("jobs:ack", with(lease, json!({ "result": deep }))),
    ] {
        let (_, details) = refused(&mut peer, method, params).await;
        assert!(details.to_string().contains("more than 100 levels"), "{method}: {details}");
    }
}

#[tokio::test]
async fn a_universe_does_not_grow_deeper_than_its_limit() {
    let server = TestServer::start();
    let mut peer = server.peer().await;
    refused(&mut peer, "universe:create", json!({ "state": objects(60, arrays(60)) })).await;
    let mut made = async |method, params| ask(&mut peer, method, params).await["universes"][0]["id"].take();
    let ours = made("universe:create", json!({})).await;
    let theirs = made("universe:fork", json!({ "universe": ours })).await;
    for (universe, value) in [(&ours, 1), (&theirs, 2)] {
        let update = json!({ "universe": universe, "updates": objects(60, json!(value)) });
        ask(&mut peer, "universe:update", update).await;
    }
    let merge = |levels| {
        let resolutions = json!({ "/a".repeat(60): { "value": objects(levels, json!(3)) } });
        json!({ "target": ours, "sources": [theirs], "resolutions": resolutions })
    };
    refused(&mut peer, "universe:merge", merge(41)).await;
    ask(&mut peer, "universe:merge", merge(40)).await;
}

#[tokio::test]
async fn no_name_that_becomes_a_key_is_a_reserved_one() {
    let server = crate::accounts::server();
    let mut peer = crate::accounts::peer_of(&server, &crate::accounts::admin(&server).await).await;
    let project = ask(&mut peer, "research:createProject", json!({ "name": "Caches" })).await;
    let comment = ask(&mut peer, "research:comment", json!({ "id": project["id"], "content": "Hm" })).await;
    let name = "$serde_json::private::Number";
    for (method, params) in [
        ("research:react", json!({ "id": comment["id"], "emoji": name })),
        ("universe:create", json!({ "type": name })),
        ("starling:set", json!({ "name": name, "value": "1" })),
    ] {
        let refusal = format!("{:?}", peer.request(method, &params).await);
        assert!(refusal.contains("is reserved"), "{method}: {refusal}");
    }
}

#[tokio::test]
async fn a_result_that_is_too_deep_for_graphql_is_an_error() {
    let deep = async |_, _: Value| Ok(arrays(128));
    let server = TestServer::start_with(|_| {}, move |builder| builder.method("app:deep", deep));
    let query = json!({ "query": r#"mutation { call(method: "app:deep") }"# });
    let (_, answer) = crate::rest::with(&server, "").post("/graphql", query).await;
    assert!(answer["errors"].to_string().contains("cannot be parsed"), "{answer}");
}
