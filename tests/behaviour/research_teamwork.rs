//! What members of a project do together: comments, shared results, failures, and a new owner.

use helios::client::Received;
use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::accounts::{logged_in, peer_of, server_with, text};
use crate::rest::{Somebody, call, with};
use crate::wait::found;

/// Ann's project with Bob as a member, and both of them.
async fn team<'a>(server: &'a TestServer, role: &str) -> (Somebody<'a>, Somebody<'a>, String) {
    let ann = with(server, &text(&logged_in(server, "ann").await["accessToken"]));
    let bob = with(server, &text(&logged_in(server, "bob").await["accessToken"]));
    let (_, project) = ann.post("/api/v1/projects", json!({ "name": "Tours" })).await;
    let path = format!("/api/v1/projects/{}", text(&project["data"]["id"]));
    let member = json!({ "user_id": "bob", "role": role });
    assert_eq!(ann.post(&format!("{path}/collaborators"), member).await.0, 200);
    (ann, bob, path)
}

/// Answers the invitation to own the project at a path. Returns the status.
async fn answer(user: &Somebody<'_>, path: &str, accept: bool) -> u16 {
    let path = path.replace("/projects/", "/users/me/invitations/");
    user.post(&path, json!({ "accept": accept, "role": "owner" })).await.0
}

#[tokio::test]
async fn comments_have_answers_that_outlive_what_they_answer() {
    let server = server_with(|_| {});
    let (ann, bob, path) = team(&server, "viewer").await;
    let comments = format!("{path}/comments");
    let (_, first) = bob.post(&comments, json!({ "content": "Is it proven?" })).await;
    let one = format!("/api/v1/comments/{}", text(&first["data"]["id"]));
    let mut parent = first["data"]["id"].clone();
    let mut levels = 1;
    let refused = loop {
        let answer = json!({ "content": "Not yet", "parent_id": parent });
        let (status, written) = ann.post(&comments, answer).await;
        if status != 201 {
            break written;
        }
        (parent, levels) = (written["data"]["id"].clone(), levels + 1);
        assert!(levels < 100);
    };
    assert_eq!((levels, &refused["error"]["code"]), (8, &json!("VALIDATION_ERROR")), "{refused}");
    assert_eq!(ann.patch(&one, json!({ "content": "Mine" })).await.0, 403, "only who has written it");
    assert_eq!(
        bob.patch(&one, json!({ "content": "Is it true?" })).await.1["data"]["content"],
        "Is it true?"
    );
    assert_eq!(bob.delete(&one).await.0, 200);
    let (_, all) = ann.get(&format!("{comments}?limit=100")).await;
    let all = all["data"].as_array().unwrap();
    let gone = all.iter().find(|it| it["id"] == first["data"]["id"]).unwrap();
    assert_eq!((all.len(), &gone["deleted"], &gone["content"]), (8, &json!(true), &json!("")));
}

#[tokio::test]
async fn a_shared_result_is_reported_to_the_members_and_a_project_gets_another_owner() {
    let server = server_with(|_| {});
    let (ann, bob, path) = team(&server, "editor").await;
    let claim = json!({ "text": "Tours get shorter", "domain": "optimization" });
    let result = ann.post("/api/v1/hypotheses", claim).await.1["data"]["id"].clone();
    let unknown = ann.post(&format!("{path}/share"), json!({ "result_id": "run_1" })).await;
    assert_eq!((unknown.0, &unknown.1["error"]["code"]), (404, &json!("NOT_FOUND")));
    let shared = ann.post(&format!("{path}/share"), json!({ "result_id": result })).await;
    assert_eq!(shared.1["data"]["results"][0]["result_id"], result, "{}", shared.1);
    let (_, notes) = bob.get("/api/v1/users/me/notifications").await;
    let reported = notes["data"].as_array().unwrap().iter().find(|it| it["kind"] == "result").unwrap();
    assert_eq!(
        (&reported["about"], &reported["text"]),
        (&result, &json!("ann has shared a result in Tours"))
    );
    assert_eq!(bob.patch(&path, json!({ "owner_id": "bob" })).await.0, 403, "only its owner gives it away");
    assert_eq!(ann.patch(&path, json!({ "owner_id": "bob" })).await.0, 200);
    assert_eq!(answer(&bob, &path, true).await, 200);
    assert_eq!(ann.get(&path).await.1["data"]["collaborators"][0]["name"], "bob");
    assert_eq!((ann.delete(&path).await.0, bob.delete(&path).await.0), (403, 200));
}

#[tokio::test]
async fn members_see_who_else_is_in_the_project_now() {
    let server = server_with(|_| {});
    let (ann, bob, path) = team(&server, "viewer").await;
    let topic = format!("research:{}", path.rsplit('/').next().unwrap().replace('_', ""));
    let mut ann_there = peer_of(&server, &ann.credential).await;
    let subscribed = json!({ "topic": topic, "presence": true });
    ann_there.request("topic:subscribe", &subscribed).await.unwrap();
    let mut bob_there = peer_of(&server, &bob.credential).await;
    let there = bob_there.request("topic:subscribe", &subscribed).await.unwrap();
    assert_eq!(there["presence"]["users"], 2, "{there}");
    let joined = |it: &Received| matches!(it, Received::Notification { topic, data, .. } if topic == "topic:presence" && data.to_string().contains("bob"));
    ann_there.expect(joined).await.unwrap();
    let carl = text(&logged_in(&server, "carl").await["accessToken"]);
    let mut carl = peer_of(&server, &carl).await;
    assert!(carl.request("topic:subscribe", &subscribed).await.is_err(), "no member, and it is private");
}

#[tokio::test]
async fn algorithms_are_found_sorted_and_described() {
    let server = server_with(|_| {});
    let http = with(&server, &text(&logged_in(&server, "ann").await["accessToken"]));
    let names = async |path: &str| -> Vec<String> {
        let (status, answer) = http.get(path).await;
        assert_eq!(status, 200, "{path}: {answer}");
        answer["data"].as_array().unwrap().iter().map(|it| text(&it["name"]).to_lowercase()).collect()
    };
    let all = names("/api/v1/algorithms?limit=1000").await;
    let by_name = names("/api/v1/algorithms?limit=1000&sort_by=name").await;
    assert!(all.len() > 80 && by_name.is_sorted() && all.len() == by_name.len());
    let found = names("/api/v1/algorithms/search/ANNEALING").await;
    assert!(!found.is_empty() && found.iter().all(|name| name.contains("annealing")), "{found:?}");
    assert_eq!(names("/api/v1/algorithms?sort_by=name&limit=2&offset=1").await, by_name[1..3]);
    let (_, novel) = http.get("/api/v1/algorithms?domain=graph&type=novel").await;
    let novel = novel["data"].as_array().unwrap();
    assert!(!novel.is_empty() && novel.iter().all(|it| it["domain"] == "graph" && it["type"] == "novel"));
    let (_, good) = http.get("/api/v1/algorithms?min_quality=90&sort_by=quality").await;
    let quality = |it: &Value| it["quality"].as_f64().unwrap();
    let good = good["data"].as_array().unwrap();
    assert!(!good.is_empty() && good.iter().all(|it| quality(it) >= 90.0));
    assert!(good.iter().map(quality).is_sorted_by(|a, b| a >= b));
    let (_, louvain) = http.get("/api/v1/algorithms/louvain").await;
    let louvain = &louvain["data"];
    assert!(
        louvain["authors"].to_string().contains("Blondel") && louvain["papers"][0].is_string(),
        "{louvain}"
    );
    assert_eq!((&louvain["solves"], louvain["complexity"].is_string()), (&json!(["communities"]), true));
}

#[tokio::test]
async fn an_export_has_the_parts_and_rows_that_were_asked_for() {
    let server = server_with(|config| config.research.budget = helios::base::DurationOption::millis(5));
    let token = text(&logged_in(&server, "ann").await["accessToken"]);
    let http = with(&server, &token);
    assert_eq!(http.post("/api/v1/benchmarks/nas", Value::Null).await.0, 202);
    found("all are ranked", async || {
        let (_, board) = http.get("/api/v1/leaderboard/nas").await;
        (board["data"]["entries"][2]["rank"] == 3).then_some(())
    })
    .await;
    let export = async |body: Value| {
        let answer = call(&server, "POST", "/api/v1/export/report", &token, Some(&body), &[]).await;
        (answer.status, String::from_utf8(answer.body).unwrap())
    };
    let filters = json!({ "domain": "nas", "type": "novel" });
    let some = json!({ "format": "html", "include": ["algorithms"], "filters": filters, "options": { "include_charts": true } });
    let (status, page) = export(some.clone()).await;
    assert!(status == 200 && page.contains("<svg") && page.contains("<h2>Algorithms</h2>"), "{page}");
    assert!(!page.contains("Leaderboard") && !page.contains("Statistics"), "{page}");
    assert!(page.contains("<td>novel</td>") && !page.contains("<td>baseline</td>"), "{page}");
    let all = export(json!({ "format": "html" })).await.1;
    assert!(["Leaderboard", "Statistics", "Algorithms"].iter().all(|part| all.contains(part)));
    let (status, refused) = export(json!({ "format": "html", "include": ["secrets"] })).await;
    assert!(status == 400 && refused.contains("is no part"), "{refused}");
}

#[tokio::test]
async fn a_recorded_failure_warns_a_caller_that_tries_the_same() {
    let server = server_with(|_| {});
    let (ann, ..) = team(&server, "viewer").await;
    let failure = json!({
        "hypothesis": "Larger steps always reach the goal sooner", "description": "It oscillates",
        "severity": "critical", "lessons_learned": ["Measure first"],
    });
    let (status, recorded) = ann.post("/api/v1/failures", failure).await;
    assert_eq!((status, &recorded["data"]["severity"]), (201, &json!("critical")), "{recorded}");
    let again = json!({ "hypothesis": "larger steps always reach the goal sooner!" });
    let (_, similar) = ann.post("/api/v1/failures/similar", again).await;
    assert!(similar.to_string().contains(&text(&recorded["data"]["id"])), "{similar}");
    let one = format!("/api/v1/failures/{}", text(&recorded["data"]["id"]));
    assert_eq!(ann.delete(&one).await.0, 200);
    assert_eq!(ann.get("/api/v1/failures").await.1["data"], json!([]));
}

#[tokio::test]
async fn failures_are_found_by_their_words_and_their_circumstances() {
    let server = server_with(|_| {});
    let (ann, ..) = team(&server, "viewer").await;
    for number in 0..7 {
        let failure = json!({ "hypothesis": format!("Larger steps reach summit number{number}") });
        assert_eq!(ann.post("/api/v1/failures", failure).await.0, 201);
    }
    let similar = async |to: Value| ann.post("/api/v1/failures/similar", to).await.1["data"].clone();
    // The same words in another order: all of cosine and Jaccard, and 0.7 of the context without
    // causes.
    let turned = similar(json!({ "hypothesis": "number3 summit reach steps larger" })).await;
    let found = turned["failures"].as_array().unwrap();
    assert_eq!((found.len(), &turned["risk"]), (5, &json!("high")), "{turned}");
    assert!(found[0].to_string().contains("number3") && found[0]["similarity"] == 0.94, "{turned}");
    let other_kind =
        json!({ "hypothesis": "number3 summit reach steps larger", "failure_type": "theoretical" });
    assert_eq!(similar(other_kind).await["failures"][0]["similarity"], 0.84);
    let some_words = similar(json!({ "hypothesis": "Larger steps exhaust number3" })).await;
    assert_eq!(some_words["risk"], "medium", "{some_words}");
    let unrelated = similar(json!({ "hypothesis": "Copper conducts heat well" })).await;
    assert_eq!((&unrelated["failures"], &unrelated["risk"]), (&json!([]), &json!("low")));
}

#[tokio::test]
async fn a_name_means_the_account_that_has_it_now() {
    let server = server_with(|_| {});
    let (ann, _, path) = team(&server, "viewer").await;
    let mut root = peer_of(&server, &crate::accounts::admin(&server).await).await;
    root.request("users:delete", &json!({ "user": "bob" })).await.unwrap();
    let bob = with(&server, &text(&logged_in(&server, "bob").await["accessToken"]));
    let member = json!({ "user_id": "bob", "role": "editor" });
    assert_eq!(ann.post(&format!("{path}/collaborators"), member.clone()).await.0, 200);
    assert_eq!(ann.delete(&format!("{path}/collaborators/bob")).await.0, 200);
    assert_eq!(bob.get(&path).await.0, 404, "he is the one who was removed");
    ann.post(&format!("{path}/collaborators"), member).await;
    assert_eq!(ann.patch(&path, json!({ "owner_id": "bob" })).await.0, 200);
    assert_eq!(answer(&bob, &path, true).await, 200);
    assert_eq!(bob.delete(&path).await.0, 200, "and the one who owns it");
}

#[tokio::test]
async fn a_member_owns_a_project_and_shows_an_address_only_by_consent() {
    let server = server_with(|_| {});
    let (ann, bob, path) = team(&server, "viewer").await;
    assert_eq!(bob.patch("/api/v1/users/me/profile", json!({ "email": "bob@secret.example" })).await.0, 200);
    let offer = async |to: &str| ann.patch(&path, json!({ "owner_id": to })).await.1["data"].take();
    let offered = offer("bob").await;
    assert_eq!(offered["invitations"][0]["role"], "owner");
    assert!(!offered.to_string().contains("secret"), "{offered}");
    for unaware in [json!({ "accept": true }), json!({ "accept": true, "role": "viewer" })] {
        assert_eq!(bob.post(&path.replace("/projects/", "/users/me/invitations/"), unaware).await.0, 409);
    }
    assert_eq!((answer(&bob, &path, false).await, answer(&bob, &path, true).await), (200, 404));
    offer("bob").await;
    offer("ann").await;
    assert_eq!(answer(&bob, &path, true).await, 404, "it was withdrawn");
    offer("bob").await;
    assert_eq!(answer(&bob, &path, true).await, 200);
    assert_eq!(ann.get(&path).await.1["data"]["author_email"], "bob@secret.example");
    let root = with(&server, &crate::accounts::admin(&server).await);
    let taken = root.patch(&path, json!({ "owner_id": "ann" })).await.1;
    assert_eq!(taken["data"]["collaborators"][0]["name"], "ann", "administrators need no consent");
}

#[tokio::test]
async fn a_stranger_cannot_replace_the_verdict_on_a_hypothesis() {
    let server = server_with(|_| {});
    let (ann, bob, _) = team(&server, "editor").await;
    let claim = json!({ "text": "Caches always help", "domain": "ml" });
    let id = text(&ann.post("/api/v1/hypotheses", claim).await.1["data"]["id"]);
    let (path, shallow) = (format!("/api/v1/hypotheses/{id}/validate"), json!({ "depth": 1 }));
    assert_eq!((bob.post(&path, shallow.clone()).await.0, ann.post(&path, shallow).await.0), (403, 200));
}
