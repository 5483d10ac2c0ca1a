//! Long work of the research workspace: files in the background, studies with a universe of their
//! own, benchmarks; and what it does with many records.

use std::collections::HashSet;

use futures_util::future::join_all;
use helios::base::DurationOption;
use helios::client::{Client, ClientOptions};
use helios::config::Config;
use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::accounts::{admin, logged_in, refused, server_with, text};
use crate::cli::Process;
use crate::rest::{call, with};
use crate::wait::found;

fn quick(config: &mut Config) {
    config.research.budget = DurationOption::millis(5);
}

fn open() -> TestServer {
    TestServer::start_with(quick, |builder| builder)
}

#[tokio::test]
async fn a_large_export_is_written_in_the_background_and_its_link_needs_no_login() {
    let server = server_with(quick);
    let ann = text(&logged_in(&server, "ann").await["accessToken"]);
    let http = with(&server, &ann);
    let long = "x".repeat(4_900);
    for number in 0..100 {
        let claim = json!({ "text": format!("Number {number} holds: {long}"), "domain": "ml" });
        assert_eq!(http.post("/api/v1/hypotheses", claim).await.0, 201);
    }
    let ask = json!({ "kind": "hypotheses", "format": "csv" });
    let (status, started) = http.post("/api/v1/exports", ask).await;
    assert_eq!((status, &started["data"]["status"]), (202, &json!("pending")), "{started}");
    let link = text(&started["data"]["url"]);
    let file = found("the file is written", async || {
        let answer = call(&server, "GET", &link, "", None, &[]).await;
        assert!(answer.status == 200 || answer.status == 202, "{}", answer.status);
        (answer.status == 200).then_some(answer)
    });
    let file = file.await;
    let written = String::from_utf8(file.body).unwrap();
    assert_eq!((written.lines().count(), written.matches("Number 42 holds").count()), (101, 1));
    assert_eq!(file.headers["content-length"], written.len().to_string());
    assert!(file.headers["content-disposition"].contains("helios-hypotheses-"));
    assert_eq!(call(&server, "GET", &link[..link.len() - 1], "", None, &[]).await.status, 404, "another key");
    let until =
        text(&started["data"]["expires_at"]).parse::<jiff::Timestamp>().unwrap().as_millisecond() as u64;
    let view = server.store().view();
    assert!((86_300_000..=86_400_000).contains(&(until - view.now_ms())), "the link lasts a day");
    let digits = text(&started["data"]["id"]).split_once('_').unwrap().1.to_owned();
    let is_part = |(key, _): &(&[u8], _)| String::from_utf8_lossy(key).contains(&digits);
    let ends: Vec<_> = view.prefix(b"research:").filter(is_part).map(|(_, it)| it.expires_at).collect();
    assert!(ends.len() >= 3 && ends.iter().all(|end| *end == until), "its record and its bytes go: {ends:?}");
    let twenty = async || http.post("/api/v1/exports", json!({ "kind": "report", "format": "txt" })).await.0;
    for _ in 1..20 {
        assert_eq!(twenty().await, 202);
    }
    assert_eq!(twenty().await, 409, "so many files at a time");
}

#[tokio::test]
async fn a_file_that_no_message_carries_is_refused_on_a_socket_with_the_way_out() {
    let server = TestServer::start_with(quick, |builder| builder);
    let mut peer = server.peer().await;
    let long = "y".repeat(4_900);
    for number in 0..230 {
        let claim = json!({ "text": format!("Number {number}: {long}"), "domain": "ml" });
        peer.request("research:createHypothesis", &claim).await.unwrap();
    }
    let ask = json!({ "kind": "hypotheses", "format": "csv" });
    assert_eq!(refused(&mut peer, "research:export", ask.clone()).await.0, "RESPONSE_TOO_LARGE");
    let file = peer.request("research:startExport", &ask).await.unwrap();
    let key = json!({ "id": file["id"], "key": file["key"] });
    let done = found("the file is written", async || {
        let now = peer.request("research:exportStatus", &key).await.unwrap();
        (now["status"] != "pending").then_some(now)
    });
    let done = done.await;
    assert!(done["parts"].as_u64().unwrap() > 2, "{done}");
    let last = json!({ "id": file["id"], "key": file["key"], "part": done["parts"].as_u64().unwrap() - 1 });
    assert!(peer.request("research:exportPart", &last).await.unwrap()["base64"].is_string());
}

#[tokio::test]
async fn a_study_may_own_a_universe_in_which_accepted_results_are_merged() {
    let server = open();
    let mut peer = server.peer().await;
    let ask = json!({ "topic": "better tables", "domain": "nas", "numHypotheses": 4, "universe": true });
    let study = peer.request("research:startStudy", &ask).await.unwrap();
    let done = found("the study ends", async || {
        let now = peer.request("research:study", &json!({ "id": study["id"] })).await.unwrap();
        (now["status"] == "completed").then_some(now)
    });
    let done = done.await;
    let root = done["universe"].as_str().expect("it has a universe").to_owned();
    let state = peer.request("universe:get", &json!({ "universe": root })).await.unwrap();
    assert_eq!(state["state"]["topic"], "better tables", "{state}");
    let accepted = &state["state"]["accepted"];
    for (number, result) in done["results"].as_array().unwrap().iter().enumerate() {
        let branch = &done["hypotheses"][number]["universe"];
        let of_branch = peer.request("universe:get", &json!({ "universe": branch })).await.unwrap();
        let member = format!("hypothesis{}", number + 1);
        assert_eq!(of_branch["state"]["accepted"][&member]["result"]["wins"], result["wins"], "{of_branch}");
        assert_eq!(!accepted[&member].is_null(), result["supported"] == true, "{accepted}");
    }
    peer.request("research:deleteStudy", &json!({ "id": study["id"] })).await.unwrap();
    assert_eq!(refused(&mut peer, "research:study", json!({ "id": study["id"] })).await.0, "NOT_FOUND");
}

#[tokio::test]
async fn a_benchmark_that_is_asked_for_twice_runs_once() {
    let server = server_with(quick);
    let (ann, root) = (text(&logged_in(&server, "ann").await["accessToken"]), admin(&server).await);
    let asked = async |token: &str| {
        let (status, answer) = with(&server, token).post("/api/v1/benchmarks/nas", Value::Null).await;
        assert_eq!(status, 202, "{answer}");
        answer["data"]["jobs"].clone()
    };
    let mut jobs = HashSet::new();
    // Also while its jobs finish.
    found("nothing is missing", async || {
        let answers = join_all([&ann, &root].repeat(4).into_iter().map(|token| asked(token))).await;
        jobs.extend(answers.iter().flat_map(|ids| ids.as_array().unwrap()).map(text));
        answers.contains(&json!([])).then_some(())
    })
    .await;
    assert_eq!(jobs.len(), 3);
    // It runs every algorithm, which says nothing of what Ann works with.
    let http = with(&server, &ann);
    assert_eq!(http.patch("/api/v1/users/me/profile", json!({ "domains": ["nas"] })).await.0, 200);
    found("an algorithm is recommended to her", async || {
        http.get("/api/v1/users/me/recommendations").await.1["data"].as_array()?.first().cloned()
    })
    .await;
}

#[tokio::test]
async fn the_leaderboard_says_how_fresh_it_is_and_changes_with_the_next_run() {
    let server = open();
    let get = async |tag: &str| {
        let headers = [("if-none-match", tag)];
        call(
            &server,
            "GET",
            "/api/v1/leaderboard/graph",
            "",
            None,
            if tag.is_empty() { &[] } else { &headers },
        )
        .await
    };
    let first = get("").await;
    assert_eq!((first.status, first.headers["x-cache"].as_str()), (200, "MISS"));
    assert!(
        first.headers["age"].parse::<u64>().is_ok() && first.headers["cache-control"].contains("private")
    );
    let tag = first.headers["etag"].clone();
    let again = get(&tag).await;
    assert_eq!((again.status, again.headers["x-cache"].as_str(), again.body.len()), (304, "HIT", 0));
    let ask = json!({ "algorithm": "pagerank", "instance": "ranking-500" });
    assert_eq!(with(&server, "").post("/api/v1/runs", ask).await.0, 202);
    found("the run counts", async || (get(&tag).await.status == 200).then_some(())).await;
}

#[tokio::test]
async fn a_user_has_room_for_so_many_records_and_gets_it_back() {
    let server = server_with(|config| config.research.records_per_user = 2);
    let (ann, bob) = (logged_in(&server, "ann").await, logged_in(&server, "bob").await);
    let [ann, bob] = [ann, bob].map(|login| text(&login["accessToken"]));
    let state = async |token: &str| {
        let claim = json!({ "text": "Something holds here", "domain": "ml" });
        with(&server, token).post("/api/v1/hypotheses", claim).await
    };
    let (_, first) = state(&ann).await;
    assert_eq!((state(&ann).await.0, state(&ann).await.0, state(&bob).await.0), (201, 507, 201));
    let path = format!("/api/v1/hypotheses/{}", text(&first["data"]["id"]));
    assert_eq!(call(&server, "DELETE", &path, &ann, None, &[]).await.status, 200);
    assert_eq!(state(&ann).await.0, 201);
    let project =
        async |token: &str| with(&server, token).post("/api/v1/projects", json!({ "name": "p" })).await.0;
    assert_eq!((project(&bob).await, project(&bob).await, project(&bob).await), (201, 201, 507));
    // What belongs to a project goes with it, and gives its place back.
    let eve = text(&logged_in(&server, "eve").await["accessToken"]);
    let http = with(&server, &eve);
    for _ in 0..3 {
        let (_, project) = http.post("/api/v1/projects", json!({ "name": "p" })).await;
        let claim =
            json!({ "text": "Something holds here", "domain": "ml", "project": project["data"]["id"] });
        assert_eq!(http.post("/api/v1/hypotheses", claim).await.0, 201);
        assert_eq!(http.delete(&format!("/api/v1/projects/{}", text(&project["data"]["id"]))).await.0, 200);
    }
}

#[tokio::test]
async fn a_study_that_is_deleted_while_it_runs_does_not_come_back() {
    // Its experiments take eight seconds.
    let server =
        TestServer::start_with(|it| it.research.budget = DurationOption::millis(100), |builder| builder);
    let mut peer = server.peer().await;
    let ask = json!({ "topic": "better tables", "domain": "nas", "numHypotheses": 20 });
    let study = peer.request("research:startStudy", &ask).await.unwrap();
    found("it runs", async || {
        let now = peer.request("research:study", &json!({ "id": study["id"] })).await.unwrap();
        (now["progress"].as_f64() > Some(0.0)).then_some(())
    })
    .await;
    for method in ["research:cancelStudy", "research:deleteStudy"] {
        peer.request(method, &json!({ "id": study["id"] })).await.unwrap();
    }
    found("its job ends", async || {
        let all = peer.request("jobs:stats", &json!({})).await.unwrap();
        (all["counts"]["inProgress"] == 0).then_some(())
    })
    .await;
    let left = peer.request("research:studies", &json!({})).await.unwrap();
    assert_eq!(left["studies"], json!([]));
}

#[tokio::test]
async fn every_metric_of_research_moves() {
    let server = open();
    let mut peer = server.peer().await;
    let claim = json!({ "text": "Sorted lists are searched faster", "domain": "ml" });
    peer.request("research:examine", &claim).await.unwrap();
    peer.request("research:benchmark", &json!({ "domain": "nas" })).await.unwrap();
    for name in [
        "helios_validations_total",
        "helios_validation_duration_seconds_count",
        "helios_validation_score_count",
        "helios_algorithm_executions_total",
        "helios_algorithm_execution_duration_seconds_count",
        "helios_algorithm_quality_score_count",
        "helios_algorithm_speedup_factor_count",
    ] {
        found(name, async || {
            let page = server.metrics().render();
            page.lines().any(|line| line.starts_with(name) && !line.ends_with(" 0")).then_some(())
        })
        .await;
    }
}

#[tokio::test]
async fn algorithms_are_compared_in_a_domain_where_all_were_measured() {
    let server = open();
    let http = with(&server, "");
    for instance in ["clique-200", "ranking-500"] {
        let (_, known) = http.get("/api/v1/instances").await;
        assert!(known.to_string().contains(instance), "{known}");
    }
    let compare = |more: &str| {
        let path = format!("/api/v1/analytics/compare?ids=random_search,simulated_annealing{more}");
        let http = http.clone();
        async move { http.get(&path).await }
    };
    let (status, somewhere) = compare("").await;
    assert_eq!(status, 200, "{somewhere}");
    let (status, there) = compare("&domain=optimization").await;
    let domains: Vec<&Value> =
        there["data"]["algorithms"].as_array().unwrap().iter().map(|it| &it["domain"]).collect();
    assert_eq!((status, domains), (200, vec![&json!("optimization"); 2]));
    assert_eq!(compare("&domain=quantum").await.0, 404);
}

#[tokio::test]
async fn six_hundred_idle_followers_do_not_stop_the_next_one() {
    use futures_util::StreamExt;

    let server = open();
    let mut idle = Vec::new();
    for number in 0..600 {
        let path = if number % 2 == 0 { "/stream" } else { "/ws/leaderboard" };
        let url = format!("ws://{}{path}", server.address());
        idle.push(tokio_tungstenite::connect_async(url).await.unwrap().0);
    }
    let (mut next, _) =
        tokio_tungstenite::connect_async(format!("ws://{}/ws/leaderboard", server.address())).await.unwrap();
    let first = tokio::time::timeout(crate::wait::PATIENCE, next.next()).await.unwrap().unwrap().unwrap();
    assert!(first.to_text().unwrap().contains("leaderboard_update"));
    let claim = json!({ "text": "Nobody listens to this", "domain": "ml" });
    assert_eq!(with(&server, "").post("/api/v1/hypotheses", claim).await.0, 201);
    drop(idle);
}

#[tokio::test]
async fn a_follower_whose_events_each_need_a_call_gets_through_a_burst() {
    use futures_util::StreamExt;

    let server = open();
    let url = format!("ws://{}/stream", server.address());
    let (mut follower, _) = tokio_tungstenite::connect_async(url).await.unwrap();
    let follow = json!({ "action": "subscribe", "channels": ["hypotheses"] });
    futures_util::SinkExt::send(&mut follower, follow.to_string().into()).await.unwrap();
    follower.next().await.unwrap().unwrap();
    let publish = async |data: Value| {
        let event = helios::protocol::Payload::json(&json!({ "type": "hypothesis.created", "data": data }));
        server
            .hub()
            .publish(helios::hub::PublishRequest::new("research:events", event.unwrap()))
            .await
            .unwrap();
    };
    // Events with only an id make the server ask for the hypothesis.
    futures_util::future::join_all((0..500).map(|_| publish(json!({ "id": "hyp_0" })))).await;
    publish(json!({ "domain": "ml", "text": "The last one" })).await;
    let last = tokio::time::timeout(crate::wait::PATIENCE, follower.next()).await.unwrap().unwrap().unwrap();
    assert!(last.to_text().unwrap().contains("The last one"), "{last}");
}

#[tokio::test]
async fn the_log_has_the_beginning_and_the_end_of_each_examination() {
    let server = Process::with_variables("examinations", &[("HELIOS__AUTH__ANONYMOUS", "admin:logs")]);
    let mut peer = Client::connect(&server.url, &ClientOptions::default()).await.unwrap();
    let claim = json!({ "text": "Our cache always answers faster", "domain": "ml" });
    peer.request("research:examine", &claim).await.unwrap();
    let mut invalid = claim;
    invalid["strategies"] = json!([]);
    peer.request("research:examine", &invalid).await.unwrap_err();
    // The log has a thread of its own.
    found("the last line is written", async || {
        let last = peer.request("logs:list", &json!({ "contains": "validation failed" })).await.unwrap();
        last["lines"].get(0).cloned()
    })
    .await;
    for (message, count) in [("validation started", 2), ("validation completed", 1), ("validation failed", 1)]
    {
        let lines = peer.request("logs:list", &json!({ "contains": message })).await.unwrap();
        assert_eq!(lines["lines"].as_array().unwrap().len(), count, "{message}: {lines}");
        assert!(lines.to_string().contains("hypothesis_id"), "{lines}");
    }
}

#[tokio::test]
async fn a_full_queue_is_named_as_the_reason() {
    let server = TestServer::start_with(|config| config.jobs.waiting_max = 1, |builder| builder);
    let mut peer = server.peer().await;
    peer.request("jobs:enqueue", &json!({ "type": "waits" })).await.unwrap();
    for (method, params) in [
        ("research:run", json!({ "algorithm": "pagerank", "instance": "ranking-500" })),
        ("research:startStudy", json!({ "topic": "better tables", "domain": "nas" })),
        ("research:startExport", json!({ "kind": "hypotheses", "format": "csv" })),
    ] {
        assert_eq!(refused(&mut peer, method, params).await.0, "QUEUE_FULL", "{method}");
    }
}
