//! The research workspace as its users meet it: over HTTP, by a socket, with several accounts.

use std::io::Read;

use helios::base::DurationOption;
use helios::client::{Client, Received};
use helios::config::Config;
use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::accounts::{admin, logged_in, peer_of, server_with, text};
use crate::http_hooks::application;
use crate::rest::{call, with};
use crate::wait::{found, until};

/// Waits for a notification on a topic whose data contain a text, and gives the data.
async fn reported(peer: &mut Client, topic: &str, part: &str) -> Value {
    let fits = |it: &Received| matches!(it, Received::Notification { topic: of, data, .. } if of == topic && data.to_string().contains(part));
    match peer.expect(fits).await.unwrap() {
        Received::Notification { data, .. } => data,
        other => panic!("no notification: {other:?}"),
    }
}

/// Runs take five milliseconds each.
fn quick(config: &mut Config) {
    config.research.budget = DurationOption::millis(5);
}

fn open() -> TestServer {
    TestServer::start_with(quick, |builder| builder)
}

#[tokio::test]
async fn a_hypothesis_is_stated_examined_and_mended() {
    let server = open();
    let http = with(&server, "");
    let claim = "The method always finds optimal tours";
    let (status, stated) =
        http.post("/api/v1/hypotheses", json!({ "text": claim, "domain": "Optimization" })).await;
    assert_eq!(
        (status, &stated["status"], &stated["meta"]["version"]),
        (201, &json!("success"), &json!("1.0"))
    );
    let stated = &stated["data"];
    assert_eq!((&stated["domain"], &stated["validation_result"]), (&json!("optimization"), &Value::Null));
    assert!(text(&stated["created_at"]).ends_with('Z'), "{stated}");
    let path = format!("/api/v1/hypotheses/{}", text(&stated["id"]));
    let (status, examined) = http.post(&format!("{path}/validate"), json!({ "validation_depth": 5 })).await;
    let examined = &examined["data"];
    assert_eq!(
        (status, &examined["refuted"], &examined["mode"]),
        (200, &json!(true), &json!("strict")),
        "{examined}"
    );
    // Each finding quotes what has caused it, and says what would answer it.
    let finding = &examined["strategies"][1]["findings"][0];
    assert_eq!((&finding["rule"], &finding["quotes"]), (&json!("absolute_claim"), &json!(["always"])));
    assert!(
        !text(&finding["remedy"]).is_empty() && examined["interrogation_results"]["missing"][0].is_string()
    );
    assert_eq!(&http.get(&path).await.1["data"]["validation_result"], examined, "the result is kept");
    let mended = json!({
        "hypothesis": "For grids of 100 cities, 2-opt finds tours within 6% of the optimum because it removes crossings",
        "domain": "optimization", "assumptions": ["Distances are in the range of whole numbers"],
    });
    let (status, mended) = http.post("/api/v1/hypotheses/validate", mended).await;
    let score = |result: &Value| result["overall_score"].as_f64().unwrap();
    assert_eq!((status, &mended["data"]["validation_result"]["refuted"]), (201, &json!(false)), "{mended}");
    assert!(score(&mended["data"]["validation_result"]) > score(examined));
    let (_, listed) = http.get("/api/v1/hypotheses?domain=optimization&limit=1").await;
    assert_eq!((&listed["meta"]["total"], listed["data"].as_array().unwrap().len()), (&json!(2), 1));
    assert_eq!(listed["data"][0]["id"], mended["data"]["id"], "the newest first");
}

#[tokio::test]
async fn existing_clients_get_the_results_that_they_know() {
    let server = open();
    let ask = json!({
        "text": "Method X is 20x faster than all baselines because of caching",
        "domain": "optimization", "science": "computer_science", "mode": "compat", "depth": 4,
    });
    let answer = server.peer().await.request("research:examine", &ask).await.unwrap();
    let result = &answer["validationResult"];
    assert_eq!(
        (&result["strengthScore"], &result["strategiesPassed"]),
        (&json!(12.75), &json!(2)),
        "{result}"
    );
    assert_eq!((&result["refuted"], &result["verdict"]), (&json!(true), &json!("reject")));
}

#[tokio::test]
async fn errors_say_what_is_wrong_and_where() {
    let server = open();
    let http = with(&server, "");
    let short = json!({ "text": "too short", "domain": "ml" });
    for (path, body, status, said) in [
        ("/api/v1/hypotheses", short, 400, "from 10 to 5000 characters"),
        (
            "/api/v1/hypotheses",
            json!({ "text": "long enough to be one", "domain": "alchemy" }),
            400,
            "is not a domain",
        ),
        ("/api/v1/hypotheses", json!({ "text": "long enough to be one" }), 400, "domain"),
        ("/api/v1/hypotheses/hyp_1/validate", json!({}), 400, "hyp_ and 32"),
        ("/api/v1/runs", json!({ "algorithm": "greedy", "instance": "nug30" }), 404, "no instance nug30"),
        (
            "/api/v1/runs",
            json!({ "algorithm": "louvain", "instance": "tsp-grid-100" }),
            400,
            "does not solve",
        ),
        ("/api/v1/webhooks", json!({ "url": "file:///etc/passwd" }), 400, "https://"),
        (
            "/api/v1/webhooks",
            json!({ "url": "https://a.example", "events": ["x"] }),
            400,
            "hypothesis.created",
        ),
        ("/api/v1/projects", json!({ "name": "mine" }), 401, "log in"),
    ] {
        let (answered, answer) = http.post(path, body).await;
        assert!(
            answered == status && answer["error"].to_string().contains(said),
            "{path}: {answered} {answer}"
        );
    }
    for path in ["/api/v1/domains/alchemy", "/api/v1/leaderboard/alchemy", "/api/v1/algorithms/none"] {
        assert_eq!(http.get(path).await.0, 404, "{path}");
    }
    assert_eq!(http.get("/api/v1/algorithms?limit=many").await.0, 400);
    assert_eq!(http.post("/api/v1/domains", Value::Null).await.0, 405);
}

#[tokio::test]
async fn the_leaderboard_has_what_was_measured_and_nothing_else() {
    let server = open();
    let http = with(&server, "");
    let (_, empty) = http.get("/api/v1/leaderboard?limit=100").await;
    let entries = empty["data"]["entries"].as_array().unwrap();
    assert!(entries.iter().all(|entry| entry["rank"].is_null()), "nothing was measured yet");
    let mut peer = server.peer().await;
    peer.request("topic:subscribe", &json!({ "topic": "research:events" })).await.unwrap();
    let (status, asked) = http.post("/api/v1/benchmarks/nas", Value::Null).await;
    let jobs = asked["data"]["jobs"].as_array().unwrap_or_else(|| panic!("{asked}")).len();
    assert_eq!((status, jobs), (202, 3), "each algorithm for tables, on one instance");
    let moved = reported(&mut peer, "research:events", "leaderboard.updated").await;
    assert_eq!(moved["data"]["domain"], "nas");
    let ranked = found("all are ranked", async || {
        let (_, board) = http.get("/api/v1/leaderboard/nas").await;
        let ranked = board["data"]["entries"].as_array().unwrap().clone();
        (ranked[2]["rank"] == 3).then_some(ranked)
    });
    let ranked = ranked.await;
    assert!(
        ranked[..3].iter().all(|it| it["measured"] == true && it["tests"] == 10 && it["missing_runs"] == 0)
    );
    assert!(ranked[3..].iter().all(|it| it["measured"] == false && it["provenance"].is_string()));
    // Every number follows from the runs, which anybody can read.
    let mut best = f64::MAX;
    for entry in &ranked[..3] {
        let (_, runs) = http.get(&format!("/api/v1/runs?algorithm={}", text(&entry["id"]))).await;
        let of =
            |run: &Value| 100.0 * run["objective"].as_f64().unwrap() / run["best_known"].as_f64().unwrap();
        let mut qualities: Vec<f64> = runs["data"].as_array().unwrap().iter().map(of).collect();
        qualities.sort_by(f64::total_cmp);
        let median = (qualities[4] + qualities[5]) / 2.0;
        assert!(
            (median - entry["quality"].as_f64().unwrap()).abs() < 0.01 && median <= best,
            "{median} {entry}"
        );
        best = median;
    }
    let entries = async |query: &str| {
        http.get(&format!("/api/v1/leaderboard?domain=nas&{query}")).await.1["data"]["entries"].clone()
    };
    assert_eq!(entries("offset=1&limit=2").await, json!(ranked[1..3]));
    for by in ["quality", "speedup"] {
        let sorted = entries(&format!("sort_by={by}&limit=3")).await;
        let sorted = sorted.as_array().unwrap();
        assert!(sorted.iter().all(|it| it["measured"] == true), "samples come last: {sorted:?}");
        assert!(sorted.is_sorted_by(|a, b| a[by].as_f64() >= b[by].as_f64()), "{by}: {sorted:?}");
    }
    assert_eq!(http.post("/api/v1/benchmarks/nas", Value::Null).await.1["data"]["jobs"], json!([]));
    let (_, statistics) = http.get("/api/v1/domains/nas/stats").await;
    assert_eq!(
        (&statistics["data"]["total_algorithms"], &statistics["data"]["algorithms_count"]),
        (&json!(3), &json!(ranked.len()))
    );
    let (_, none) = http.get("/api/v1/domains/quantum/stats").await;
    assert_eq!((&none["data"]["total_algorithms"], &none["data"]["avg_quality"]), (&json!(0), &Value::Null));
}

#[tokio::test]
async fn a_result_cannot_be_forged() {
    let server = open();
    let mut peer = server.peer().await;
    let payload = json!({
        "request": { "algorithm": "greedy", "instance": "qap-grid-25" },
        "budget": { "timeMs": 1 }, "objective": 1,
    });
    for kind in ["research.run", "research.study", "research.export", "research.webhook"] {
        let job = json!({ "type": kind, "payload": payload, "priority": 100 });
        let schedule = json!({ "name": "forged", "cron": "* * * * *", "type": kind });
        for (method, forged) in [("jobs:enqueue", job), ("jobs:schedule", schedule)] {
            let error = peer.request(method, &forged).await.unwrap_err();
            assert!(format!("{error:?}").contains("is reserved"), "{error:?}");
        }
    }
    assert_eq!(peer.request("research:runs", &Value::Null).await.unwrap()["total"], 0);
}

#[tokio::test]
async fn a_study_goes_from_a_topic_to_a_report() {
    let server = open();
    let http = with(&server, "");
    let ask = json!({ "topic": "better tables", "domain": "nas", "num_hypotheses": 2 });
    let (status, study) = http.post("/api/v1/research", ask).await;
    assert_eq!((status, &study["data"]["status"]), (202, &json!("queued")));
    let place = format!("/api/v1/research/{}/stream", text(&study["data"]["id"]));
    let path = format!("{}{place}", server.http_url());
    let stream = tokio::task::spawn_blocking(move || {
        let mut text = String::new();
        crate::http::agent()
            .get(&path)
            .call()
            .unwrap()
            .body_mut()
            .as_reader()
            .read_to_string(&mut text)
            .unwrap();
        text
    });
    let stream = stream.await.unwrap();
    let (_, last) = stream.split_once("event: done\ndata: ").expect("the stream ends by itself");
    // A browser connects again, and learns that it has seen everything.
    let (url, end) = (format!("{}{place}", server.http_url()), "completed-100.0");
    assert!(stream.contains(&format!("id: {end}\n")), "{stream}");
    let again = move || crate::http::agent().get(&url).header("last-event-id", end).call().unwrap().status();
    assert_eq!(tokio::task::spawn_blocking(again).await.unwrap(), 204);
    let done: Value = serde_json::from_str(last.trim()).unwrap();
    assert_eq!((&done["status"], &done["progress"]), (&json!("completed"), &json!(100.0)), "{done}");
    assert_eq!(
        (done["hypotheses"].as_array().unwrap().len(), done["results"].as_array().unwrap().len()),
        (2, 2)
    );
    assert!(text(&done["report"]).starts_with("# better tables\n"), "{done}");
    let result = &done["results"][0];
    assert_eq!(result["supported"].as_bool().unwrap(), result["p_value"].as_f64().unwrap() < 0.05);
    // What was not supported is found before somebody tries it again.
    let refuted = done["results"].as_array().unwrap().iter().position(|result| result["supported"] == false);
    if let Some(at) = refuted {
        let again = json!({ "hypothesis": done["hypotheses"][at]["text"] });
        let (_, similar) = http.post("/api/v1/failures/similar", again).await;
        assert_eq!(
            (&similar["data"]["risk"], &similar["data"]["failures"][0]["similarity"]),
            (&json!("high"), &json!(1.0))
        );
    }
}

#[tokio::test]
async fn a_project_shows_each_member_what_its_role_may_see() {
    let server = server_with(quick);
    let token = async |name: &str| text(&logged_in(&server, name).await["accessToken"]);
    let (ann, bob, eve) = (token("ann").await, token("bob").await, token("eve").await);
    let (ann_http, bob_http, eve_http) = (with(&server, &ann), with(&server, &bob), with(&server, &eve));
    let new = json!({ "name": "Tours", "internal_notes": "not for guests" });
    let (status, project) = ann_http.post("/api/v1/projects", new).await;
    assert_eq!((status, &project["data"]["visibility"]), (201, &json!("private")));
    let id = text(&project["data"]["id"]);
    let path = format!("/api/v1/projects/{id}");
    assert_eq!(bob_http.get(&path).await.0, 404, "whoever may not see it does not learn that it exists");
    let topic = json!({ "topic": format!("research:{}", id.replace('_', "")) });
    let mut bob_socket = peer_of(&server, &bob).await;
    assert!(bob_socket.request("topic:subscribe", &topic).await.is_err());
    let member = json!({ "user_id": "bob", "role": "viewer" });
    assert_eq!(ann_http.post(&format!("{path}/collaborators"), member).await.0, 200);
    let (status, seen) = bob_http.get(&path).await;
    assert_eq!((status, &seen["data"]["internal_notes"]), (200, &Value::Null));
    assert_eq!(ann_http.get(&path).await.1["data"]["internal_notes"], "not for guests");
    assert_eq!(
        bob_http.get("/api/v1/projects").await.1["data"][0]["internal_notes"],
        Value::Null,
        "in lists too"
    );
    let claim = json!({ "text": "Short tours have no crossings", "domain": "optimization", "project": id });
    assert_eq!(bob_http.post("/api/v1/hypotheses", claim.clone()).await.0, 403, "viewers do not add");
    let (_, stated) = ann_http.post("/api/v1/hypotheses", claim).await;
    let hypothesis = format!("/api/v1/hypotheses/{}", text(&stated["data"]["id"]));
    assert_eq!((bob_http.get(&hypothesis).await.0, eve_http.get(&hypothesis).await.0), (200, 404));
    assert_eq!(eve_http.get("/api/v1/hypotheses").await.1["meta"]["total"], 0);
    // Members follow the project live; others learn only that something has happened.
    bob_socket.request("topic:subscribe", &topic).await.unwrap();
    let comment = json!({ "content": "Is this so, @bob?" });
    let (status, comment) = ann_http.post(&format!("{path}/comments"), comment).await;
    assert_eq!(status, 201);
    reported(&mut bob_socket, &text(&topic["topic"]), "Is this so").await;
    let (_, notes) = bob_http.get("/api/v1/users/me/notifications").await;
    let own = json!({ "topic": notes["meta"]["topic"] });
    bob_socket.request("topic:subscribe", &own).await.unwrap();
    let again = json!({ "content": "And this, @bob?" });
    ann_http.post(&format!("{path}/comments"), again).await;
    reported(&mut bob_socket, &text(&own["topic"]), "has commented").await;
    assert_eq!((&notes["meta"]["total"], &notes["data"][0]["about"]), (&json!(2), &comment["data"]["id"]));
    let reaction = format!("/api/v1/comments/{}/reactions/%F0%9F%91%8D", text(&comment["data"]["id"]));
    for _ in 0..2 {
        let (_, reacted) = bob_http.put(&reaction, json!({})).await;
        assert_eq!(reacted["data"]["reactions"]["👍"].as_array().unwrap().len(), 1, "{reacted}");
    }
    assert_eq!(bob_http.delete(&reaction).await.1["data"]["reactions"], json!({}));
    assert_eq!(bob_http.patch(&path, json!({ "name": "Mine" })).await.0, 403);
    // Whoever leaves hears nothing more.
    assert_eq!(ann_http.delete(&format!("{path}/collaborators/bob")).await.0, 200);
    reported(&mut bob_socket, "topic:ended", "permission").await;
    let (_, activity) = ann_http.get(&format!("{path}/activity?limit=2")).await;
    let actions: Vec<_> = activity["data"].as_array().unwrap().iter().map(|it| &it["action"]).collect();
    assert_eq!(actions, ["project.member.remove", "comment.react"], "{activity}");
    assert_eq!(activity["meta"]["page"]["next_cursor"], "2");
    let (_, older) = ann_http.get(&format!("{path}/activity?limit=50&cursor=2")).await;
    assert_eq!(older["data"].as_array().unwrap().last().unwrap()["action"], "project.create");
    assert_eq!(
        (eve_http.get(&format!("{path}/activity")).await.0, &older["meta"]["page"]["next_cursor"]),
        (404, &Value::Null)
    );
    assert_eq!((bob_http.get(&path).await.0, ann_http.delete(&path).await.0), (404, 200));
    assert_eq!(ann_http.get(&hypothesis).await.0, 404, "its hypotheses go with it");
    let root = admin(&server).await;
    let audit = async |query: &str| {
        let (_, found) =
            with(&server, &root).get(&format!("/api/v1/audit?resource_type=project&{query}")).await;
        found["data"].as_array().unwrap_or_else(|| panic!("{found}")).clone()
    };
    let all = audit("").await;
    let last = &all[0];
    assert_eq!((&last["action"], &last["user_name"]), (&json!("delete"), &json!("ann")));
    assert!(last["ip_address"] == "127.0.0.1" && text(&last["prev_hash"]).len() == 64, "{last}");
    assert!(all.iter().any(|it| it["changes"]["after"].is_object()), "{all:?}");
    let by_ann = audit(&format!("user_id={}", text(&last["user_id"]))).await;
    assert!(by_ann.contains(last) && by_ann.iter().all(|it| it["user_name"] == "ann"));
    assert!(audit("user_id=eve").await.is_empty());
    let at = text(&last["timestamp"]);
    let (since, until) = (audit(&format!("since={at}")).await, audit(&format!("until={at}")).await);
    assert!(since.contains(last) && !until.is_empty() && [since, until].concat() == all);
}

#[tokio::test]
async fn organizations_share_projects_and_only_administrators_say_who_belongs_to_them() {
    let server = server_with(quick);
    let root = with(&server, &admin(&server).await);
    let mut tokens = Vec::new();
    for name in ["ann", "bob"] {
        let login = logged_in(&server, name).await;
        tokens.push(text(&login["accessToken"]));
        let mine = json!({ "organization": "Lab" });
        assert_eq!(
            with(&server, &tokens[tokens.len() - 1]).patch("/api/v1/users/me/profile", mine).await.0,
            403
        );
        let theirs = json!({ "user_id": login["userId"], "organization": "Lab", "email": "x@example.com" });
        assert_eq!(root.patch("/api/v1/users/me/profile", theirs).await.0, 200);
    }
    let (ann, bob) = (with(&server, &tokens[0]), with(&server, &tokens[1]));
    let new = json!({ "name": "Shared", "visibility": "team" });
    let (_, project) = ann.post("/api/v1/projects", new).await;
    assert_eq!(project["data"]["author_email"], "x@example.com");
    let (status, seen) = bob.get(&format!("/api/v1/projects/{}", text(&project["data"]["id"]))).await;
    assert_eq!((status, &seen["data"]["author_email"]), (200, &Value::Null));
    let (_, profile) = bob.get(&format!("/api/v1/users/{}", text(&project["data"]["owner_id"]))).await;
    assert_eq!((&profile["data"]["organization"], &profile["data"]["email"]), (&json!("Lab"), &Value::Null));
}

#[tokio::test]
async fn a_webhook_is_called_signed_and_tried_again() {
    let (address, seen) = application(|_| (204, Value::Null));
    let server = TestServer::start_with(
        |config| config.research.webhook_networks = vec!["127.0.0.0/8".into()],
        |builder| builder,
    );
    let http = with(&server, "");
    let hook = json!({ "url": format!("http://{address}/hook"), "events": ["hypothesis.created"] });
    let (status, hook) = http.post("/api/v1/webhooks", hook).await;
    assert!(status == 201 && text(&hook["data"]["secret"]).starts_with("whsec_"));
    let path = format!("/api/v1/webhooks/{}", text(&hook["data"]["id"]));
    assert_eq!(http.get("/api/v1/webhooks").await.1["data"][0]["secret"], Value::Null, "shown once");
    http.post("/api/v1/hypotheses", json!({ "text": "Webhooks arrive", "domain": "ml" })).await;
    until("the webhook is called", || !seen.lock().is_empty()).await;
    let (request, event) = seen.lock()[0].clone();
    assert_eq!(
        (&event["type"], &event["data"]["text"]),
        (&json!("hypothesis.created"), &json!("Webhooks arrive"))
    );
    for header in ["webhook-id: msg_", "webhook-signature: v1,", "x-helios-signature: sha256="] {
        assert!(request.to_lowercase().contains(header), "{header} in {request}");
    }
    let delivered = found("it is recorded", async || {
        let (_, all) = http.get(&format!("{path}/deliveries")).await;
        all["data"].get(0).filter(|it| it["delivered"] == true).cloned()
    });
    let delivered = delivered.await;
    assert_eq!((&delivered["delivered"], &delivered["status"]), (&json!(true), &json!(204)));
    let again = format!("{path}/deliveries/{}", text(&delivered["id"]));
    assert_eq!(http.post(&again, Value::Null).await.0, 202);
    until("it is called once more", || seen.lock().len() == 2).await;
    assert_eq!(seen.lock()[1].1, event);
}

#[tokio::test]
async fn a_webhook_never_calls_an_address_inside() {
    let (address, seen) = application(|_| (204, Value::Null));
    let server = open();
    let http = with(&server, "");
    let hook = json!({ "url": format!("http://localhost:{}/", address.port()) });
    let (_, hook) = http.post("/api/v1/webhooks", hook).await;
    let path = format!("/api/v1/webhooks/{}", text(&hook["data"]["id"]));
    http.post(&format!("{path}/test"), Value::Null).await;
    let delivery = found("the failure is recorded", async || {
        let (_, all) = http.get(&format!("{path}/deliveries")).await;
        all["data"].get(0).filter(|it| it["error"].is_string()).cloned()
    });
    assert!(text(&delivery.await["error"]).contains("not public"));
    assert!(seen.lock().is_empty());
}

#[tokio::test]
async fn hypotheses_are_encrypted_where_they_are_stored() {
    const KEY: &str = "cw_0x689RpI-jtRR7oE8h_eQsKImvJapLeSbXpwF4e4=";
    let server = TestServer::start_with(|config| config.research.keys = KEY.into(), |builder| builder);
    let (http, mut peer) = (with(&server, ""), server.peer().await);
    peer.request("topic:subscribe", &json!({ "topic": "research:events" })).await.unwrap();
    let (_, stated) = http
        .post("/api/v1/hypotheses/validate", json!({ "text": "Nobody reads this", "domain": "ml" }))
        .await;
    let study = json!({ "topic": "Nobody reads this either", "domain": "nas", "num_hypotheses": 1, "universe": true });
    let (_, study) = http.post("/api/v1/research", study).await;
    let path = format!("/api/v1/research/{}", text(&study["data"]["id"]));
    let universe = found("it has a universe", async || {
        let (_, study) = http.get(&path).await;
        study["data"]["universe"].as_str().map(str::to_owned)
    });
    let universe = json!({ "universe": universe.await });
    // What waits for a client that is away may be stored too: events have only ids.
    for kind in ["validation.completed", "study.updated"] {
        let event = reported(&mut peer, "research:events", kind).await;
        let members: Vec<_> = event["data"].as_object().unwrap().keys().cloned().collect();
        assert_eq!(members, ["id", "project"], "{event}");
    }
    let state = peer.request("universe:get", &universe).await.unwrap();
    assert!(!state.to_string().contains("Nobody"), "others read universes: {state}");
    let view = server.store().view();
    let readable = view
        .prefix(b"")
        .filter(|(_, entry)| String::from_utf8_lossy(entry.value.as_bytes()).contains("Nobody reads"));
    assert_eq!(
        readable.map(|(key, _)| String::from_utf8_lossy(key).into_owned()).collect::<Vec<_>>(),
        [""; 0]
    );
    let (_, read) = http.get(&format!("/api/v1/hypotheses/{}", text(&stated["data"]["id"]))).await;
    assert_eq!(read["data"]["text"], "Nobody reads this");
}

#[tokio::test]
async fn an_api_key_may_stand_in_the_query() {
    let server = server_with(|_| {});
    let ann = text(&logged_in(&server, "ann").await["accessToken"]);
    let key = with(&server, &ann)
        .post("/api/v1/auth/keys", json!({ "name": "old client", "scopes": ["research:*"] }))
        .await
        .1;
    let path = format!("/api/v1/hypotheses?limit=1&api_key={}", text(&key["key"]));
    assert_eq!(call(&server, "GET", &path, "", None, &[]).await.status, 200);
    assert_eq!(call(&server, "GET", "/api/v1/hypotheses?api_key=hk_wrong", "", None, &[]).await.status, 401);
}

#[tokio::test]
async fn examinations_are_counted_by_day_and_month() {
    let server = open();
    let http = with(&server, "");
    let (_, none) = http.get("/api/v1/analytics/monthly").await;
    assert_eq!((&none["data"]["total_validations"], &none["data"]["avg_quality"]), (&json!(0), &Value::Null));
    for text in ["It always works for all", "Caches help when pages repeat, because disks are slow"] {
        http.post("/api/v1/hypotheses/validate", json!({ "text": text, "domain": "ml" })).await;
    }
    let (_, month) = http.get("/api/v1/analytics/monthly").await;
    assert_eq!(month["data"]["total_validations"], 2);
    assert!(month["data"]["peak_time"].as_u64().unwrap() < 24);
    let (_, trends) = http.get("/api/v1/analytics/trends?days=7").await;
    let days = trends["data"]["days"].as_array().unwrap();
    assert_eq!((days.len(), &days[6]["validations"]), (7, &json!(2)));
    assert_eq!(http.get("/api/v1/analytics/monthly?month=2026-13").await.0, 400);
    let (_, domain) = http.get("/api/v1/domains/ML").await;
    assert!(domain["data"]["learning_curve"][6].is_f64() && domain["data"]["learning_curve"][0].is_null());
}

#[tokio::test]
async fn tables_and_reports_are_files() {
    let server = open();
    for (format, media_type, begins) in [
        ("csv", "text/csv; charset=utf-8", "name,domain,type,quality,speedup,tests\r\n"),
        ("json", "application/json", "[\n  {\n    \"domain\""),
        ("html", "text/html; charset=utf-8", "<!doctype html>"),
        ("markdown", "text/markdown; charset=utf-8", "# Algorithms: All domains"),
        ("txt", "text/plain; charset=utf-8", "Algorithms: All domains"),
        ("pdf", "application/pdf", "%PDF-"),
        ("xlsx", "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet", "PK"),
    ] {
        let body = json!({ "format": format });
        let answer = call(&server, "POST", "/api/v1/export/algorithms", "", Some(&body), &[]).await;
        assert_eq!((answer.status, answer.headers["content-type"].as_str()), (200, media_type));
        assert!(
            answer.headers["content-disposition"].starts_with("attachment; filename=\"helios-algorithms-")
        );
        assert!(
            answer.body.starts_with(begins.as_bytes()),
            "{}",
            String::from_utf8_lossy(&answer.body[..60])
        );
    }
    let sorted = json!({ "format": "json", "options": { "sort_by": "quality", "sort_order": "desc" } });
    let answer = call(&server, "POST", "/api/v1/export/algorithms", "", Some(&sorted), &[]).await;
    let rows: Vec<Value> = serde_json::from_slice(&answer.body).unwrap();
    let measured: Vec<bool> = rows.iter().map(|row| row["measured"] == true).collect();
    assert!(measured.contains(&true) && measured.contains(&false) && measured.is_sorted_by(|a, b| a >= b));
    let http = with(&server, "");
    assert_eq!(http.post("/api/v1/export/algorithms?format=docx", Value::Null).await.0, 400);
    assert_eq!(http.post("/api/v1/export/secrets?format=csv", Value::Null).await.0, 400);
    assert_eq!(http.get("/api/v1/export/status").await.1["data"]["max_records"], 100_000);
}

#[tokio::test]
async fn existing_dashboards_follow_the_leaderboard_and_cannot_forge_it() {
    use futures_util::{SinkExt, StreamExt};
    use tokio_tungstenite::connect_async;
    use tokio_tungstenite::tungstenite::Message;

    let server = open();
    let url = |path: &str| format!("ws://{}{path}", server.address());
    let (mut board, _) = connect_async(url("/ws/leaderboard")).await.unwrap();
    let (mut forger, _) = connect_async(url("/ws/leaderboard")).await.unwrap();
    let read = async |socket: &mut tokio_tungstenite::WebSocketStream<_>| -> Value {
        let message = tokio::time::timeout(crate::wait::PATIENCE, socket.next()).await.unwrap();
        serde_json::from_str(message.unwrap().unwrap().to_text().unwrap()).unwrap()
    };
    assert_eq!(read(&mut board).await["type"], "leaderboard_update", "the current one");
    assert_eq!(read(&mut forger).await["type"], "leaderboard_update");
    let forged = json!({ "type": "leaderboard_update", "data": { "entries": [] } });
    forger.send(Message::text(forged.to_string())).await.unwrap();
    assert_eq!(read(&mut forger).await["type"], "error");
    let (mut stream, _) = connect_async(url("/stream")).await.unwrap();
    let follow = json!({ "action": "subscribe", "channels": ["hypotheses", "hypotheses"] });
    stream.send(Message::text(follow.to_string())).await.unwrap();
    assert_eq!(read(&mut stream).await, json!({ "type": "subscribed", "channels": ["hypotheses"] }));
    let http = with(&server, "");
    http.post("/api/v1/hypotheses/validate", json!({ "text": "Somebody follows", "domain": "ml" })).await;
    assert_eq!(read(&mut stream).await["hypothesis"]["text"], "Somebody follows");
    let examined = read(&mut stream).await;
    assert_eq!(examined["type"], "validation_complete");
    assert!(examined["result"]["overall_score"].is_number(), "{examined}");
    let ask = json!({ "algorithm": "pagerank", "instance": "ranking-500" });
    assert_eq!(http.post("/api/v1/runs", ask).await.0, 202);
    let moved = read(&mut board).await;
    assert_eq!(moved["type"], "leaderboard_update", "{moved}");
    let entries = moved["data"]["entries"].as_array().unwrap();
    assert!(entries.iter().any(|it| it["id"] == "pagerank" && it["latest_score"].is_number()), "{moved}");
}
