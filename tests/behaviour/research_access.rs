//! Who sees what of the research workspace when accounts, roles and organizations change.

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use futures_util::{SinkExt, StreamExt};
use helios::client::Received;
use serde_json::{Value, json};
use tokio_tungstenite::connect_async;
use tokio_tungstenite::tungstenite::Message;

use crate::accounts::{admin, logged_in, peer_of, server_with, text};
use crate::http_hooks::application;
use crate::rest::with;
use crate::wait::{PATIENCE, found, until};

#[tokio::test]
async fn a_webhook_ends_with_its_account_and_its_jobs_tell_nothing() {
    let (address, seen) = application(|_| (204, Value::Null));
    let server = server_with(|config| config.research.webhook_networks = vec!["127.0.0.0/8".into()]);
    let root = with(&server, &admin(&server).await);
    let ann = with(&server, &text(&logged_in(&server, "ann").await["accessToken"]));
    for (owner, path) in [(&ann, "ann"), (&root, "root")] {
        let hook = json!({ "url": format!("http://{address}/{path}"), "events": ["hypothesis.created"] });
        assert_eq!(owner.post("/api/v1/webhooks", hook).await.0, 201);
    }
    let calls = |path: &str| seen.lock().iter().filter(|(request, _)| request.contains(path)).count();
    let claim = |text: &str| json!({ "text": text, "domain": "ml" });
    root.post("/api/v1/hypotheses", claim("Very private words")).await;
    until("both are called", || calls("/ann") == 1 && calls("/root") == 1).await;
    let (_, jobs) = root.post("/api/v1/rpc/jobs:list", Value::Null).await;
    assert!(jobs.to_string().contains("research.webhook") && !jobs.to_string().contains("private"), "{jobs}");
    assert_eq!(root.post("/api/v1/rpc/users:disable", json!({ "user": "ann" })).await.0, 200);
    root.post("/api/v1/hypotheses", claim("More private words")).await;
    until("the other one is called", || calls("/root") == 2).await;
    assert_eq!(calls("/ann"), 1);
}

#[tokio::test]
async fn a_webhook_ends_with_its_api_key() {
    let (address, seen) = application(|_| (204, Value::Null));
    let server = server_with(|config| config.research.webhook_networks = vec!["127.0.0.0/8".into()]);
    let root = with(&server, &admin(&server).await);
    let key = root.post("/api/v1/auth/keys", json!({ "name": "stolen", "scopes": ["*"] })).await.1;
    let mut ids = Vec::new();
    for (owner, path) in [(&with(&server, &text(&key["key"])), "thief"), (&root, "root")] {
        let hook = json!({ "url": format!("http://{address}/{path}"), "events": ["hypothesis.created"] });
        ids.push(owner.post("/api/v1/webhooks", hook).await.1["data"]["id"].take());
    }
    let calls = |path: &str| seen.lock().iter().filter(|(request, _)| request.contains(path)).count();
    root.post("/api/v1/hypotheses", json!({ "text": "The first words", "domain": "ml" })).await;
    until("both are called", || calls("/thief") == 1 && calls("/root") == 1).await;
    assert_eq!(root.post("/api/v1/rpc/auth:revokeKey", json!({ "id": key["id"] })).await.0, 200);
    root.post("/api/v1/hypotheses", json!({ "text": "The next words", "domain": "ml" })).await;
    until("the other one is called", || calls("/root") == 2).await;
    assert_eq!(calls("/thief"), 1);
    let listed = root.get("/api/v1/webhooks").await.1["data"].take();
    let of_key = listed.as_array().unwrap().iter().find(|it| it["id"] == ids[0]).unwrap();
    assert_eq!((&of_key["enabled"], &of_key["key_id"]), (&json!(false), &key["id"]));
    assert_eq!(root.post(&format!("/api/v1/webhooks/{}/test", text(&ids[0])), json!({})).await.0, 409);
}

#[tokio::test]
async fn team_projects_follow_the_organization_of_their_owner() {
    let server = server_with(|_| {});
    let root = with(&server, &admin(&server).await);
    let mut users = Vec::new();
    for name in ["ann", "bob"] {
        let login = logged_in(&server, name).await;
        users.push((text(&login["userId"]), with(&server, &text(&login["accessToken"]))));
    }
    let [(ann_id, ann), (bob_id, bob)] = &users[..] else { panic!("two users") };
    let belongs = async |user: &str, organization: &str| {
        let profile = json!({ "user_id": user, "organization": organization });
        assert_eq!(root.patch("/api/v1/users/me/profile", profile).await.0, 200);
    };
    // The project is older than the organization.
    let (_, project) = ann.post("/api/v1/projects", json!({ "name": "Tours", "visibility": "team" })).await;
    let path = format!("/api/v1/projects/{}", text(&project["data"]["id"]));
    belongs(bob_id, "Lab").await;
    assert_eq!(bob.get(&path).await.0, 404);
    belongs(ann_id, "Lab").await;
    assert_eq!(
        (bob.get(&path).await.0, &bob.get("/api/v1/projects").await.1["meta"]["total"]),
        (200, &json!(1))
    );
    belongs(ann_id, "Elsewhere").await;
    assert_eq!(
        (bob.get(&path).await.0, &bob.get("/api/v1/projects").await.1["meta"]["total"]),
        (404, &json!(0))
    );
    // A profile that was never written has the name of the account, and there is none without one.
    assert_eq!(bob.get(&format!("/api/v1/users/{ann_id}")).await.1["data"]["name"], "ann");
    assert_eq!(bob.get("/api/v1/users/nobody").await.0, 404);
    // Editors write what a project says, and nothing about who may see it.
    let member = json!({ "user_id": "bob", "role": "editor" });
    assert_eq!(ann.post(&format!("{path}/collaborators"), member).await.0, 200);
    assert_eq!(bob.patch(&path, json!({ "internal_notes": "seen" })).await.0, 200);
    assert_eq!(bob.patch(&path, json!({ "visibility": "public" })).await.0, 403);
    let claim =
        json!({ "text": "Projects name their claims", "domain": "ml", "project": project["data"]["id"] });
    let (_, stated) = bob.post("/api/v1/hypotheses", claim).await;
    assert_eq!(bob.get(&path).await.1["data"]["hypotheses"], json!([stated["data"]["id"]]));
}

#[tokio::test]
async fn what_belongs_to_an_account_does_not_go_to_the_next_one_with_its_name() {
    let server = server_with(|_| {});
    let root = with(&server, &admin(&server).await);
    let ann = with(&server, &text(&logged_in(&server, "ann").await["accessToken"]));
    let claim = json!({ "text": "Names are used again", "domain": "ml" });
    let (_, stated) = ann.post("/api/v1/hypotheses", claim).await;
    let path = format!("/api/v1/hypotheses/{}", text(&stated["data"]["id"]));
    let file = |text: &str| json!({ "name": "mine", "problem": "coloring", "text": text });
    assert_eq!(ann.post("/api/v1/instances", file("p edge 3 1\ne 1 2")).await.0, 201);
    assert_eq!(root.delete("/admin/users/ann").await.0, 200);
    let next = with(&server, &text(&logged_in(&server, "ann").await["accessToken"]));
    assert_eq!(next.delete(&path).await.0, 403);
    assert_eq!(next.post("/api/v1/instances", file("p edge 9 1\ne 1 2")).await.0, 409);
    assert_eq!(root.delete(&path).await.0, 200);
}

#[tokio::test]
async fn existing_clients_may_send_what_the_path_says_already() {
    let server = server_with(|config| config.research.everyone = true);
    let http = with(&server, "");
    let (_, stated) =
        http.post("/api/v1/hypotheses", json!({ "text": "Old clients work", "domain": "ml" })).await;
    let path = format!("/api/v1/hypotheses/{}/validate", text(&stated["data"]["id"]));
    let body = json!({ "hypothesis_text": "Old clients work", "domain": "ml", "validation_depth": 2 });
    assert_eq!(http.post(&path, body).await.0, 200);
    let (status, compared) = http.get("/api/v1/analytics/compare?ids=memetic&ids=genetic").await;
    assert_eq!(
        (status, compared["data"]["algorithms"].as_array().map(Vec::len)),
        (200, Some(2)),
        "{compared}"
    );
    // Errors name what was sent.
    let (_, refused) =
        http.post("/api/v1/hypotheses", json!({ "hypothesis": "short", "domain": "ml" })).await;
    assert_eq!(refused["error"]["details"][0]["field"], "hypothesis", "{refused}");
    let root = with(&server, &admin(&server).await);
    let created = found("it is in the audit log", async || {
        let (_, audit) = root.get("/api/v1/audit?action=create&resource_type=hypothesis").await;
        audit["data"].get(0).cloned()
    });
    assert_eq!(created.await["action"], "create");
}

#[tokio::test]
async fn a_model_is_asked_only_if_there_is_one_and_its_answer_says_whose_it_is() {
    let none = server_with(|config| config.research.everyone = true);
    let claim = json!({ "text": "Caches always help", "domain": "ml" });
    let ask = async |server: &helios::testing::TestServer| {
        let http = with(server, "");
        let (_, stated) = http.post("/api/v1/hypotheses", claim.clone()).await;
        http.post(&format!("/api/v1/hypotheses/{}/opinion", text(&stated["data"]["id"])), Value::Null).await
    };
    let (status, refused) = ask(&none).await;
    assert!(status == 409 && refused.to_string().contains("research.model.url"), "{refused}");
    let answer = json!({ "choices": [{ "message": { "content": "Not for writes." } }] });
    let (address, seen) = application(move |_| (200, answer.clone()));
    let server = server_with(|config| {
        config.research.everyone = true;
        config.research.model.url = format!("http://{address}/v1/chat/completions");
        config.research.model.name = "small".into();
        config.research.model.key = "a key of ours".into();
    });
    let (status, opinion) = ask(&server).await;
    assert_eq!((status, &opinion["data"]["model"]), (200, &json!("small")), "{opinion}");
    assert!(opinion["data"]["text"] == "Not for writes." && opinion["data"]["at"].is_string());
    let (request, body) = seen.lock()[0].clone();
    assert!(request.contains("Bearer a key of ours") && body.to_string().contains("Caches always help"));
}

#[tokio::test]
async fn a_caller_that_is_invited_to_a_project_decides() {
    let server = server_with(|_| {});
    let (ann, bob) = (
        with(&server, &text(&logged_in(&server, "ann").await["accessToken"])),
        text(&logged_in(&server, "bob").await["accessToken"]),
    );
    let bob = with(&server, &bob);
    let mut paths = Vec::new();
    for name in ["Tours", "Cliques"] {
        let (_, project) = ann.post("/api/v1/projects", json!({ "name": name })).await;
        let path = format!("/api/v1/projects/{}", text(&project["data"]["id"]));
        let invited =
            ann.post(&format!("{path}/invitations"), json!({ "user_id": "bob", "role": "editor" })).await;
        assert_eq!((invited.0, bob.get(&path).await.0), (201, 404), "{}", invited.1);
        paths.push(path);
    }
    let (_, invitations) = bob.get("/api/v1/users/me/invitations").await;
    let of = |name: &str| {
        let all = invitations["data"].as_array().unwrap();
        let found = all.iter().find(|it| it["name"] == name).unwrap();
        format!("/api/v1/users/me/invitations/{}", text(&found["project"]))
    };
    assert_eq!(bob.post(&of("Tours"), json!({ "accept": true })).await.0, 200);
    assert_eq!(bob.post(&of("Cliques"), json!({ "accept": false })).await.0, 200);
    assert_eq!((bob.get(&paths[0]).await.0, bob.get(&paths[1]).await.0), (200, 404));
    assert_eq!(bob.patch(&paths[0], json!({ "description": "mine too" })).await.0, 200);
    assert_eq!(bob.post(&of("Cliques"), json!({ "accept": true })).await.0, 404, "it was declined");
    let again = ann.post(&format!("{}/invitations", paths[0]), json!({ "user_id": "bob" })).await;
    assert_eq!((again.0, ann.get("/api/v1/users/me/invitations").await.1["data"].clone()), (409, json!([])));
}

#[tokio::test]
async fn an_invitation_ends_with_the_rights_of_a_caller_that_made_it() {
    let server = server_with(|_| {});
    let mut users = Vec::new();
    for name in ["ann", "bob", "eve"] {
        users.push(with(&server, &text(&logged_in(&server, name).await["accessToken"])));
    }
    let [ann, bob, eve] = &users[..] else { panic!("three users") };
    let (_, project) = ann.post("/api/v1/projects", json!({ "name": "Tours" })).await;
    let id = text(&project["data"]["id"]);
    let (path, answer) = (format!("/api/v1/projects/{id}"), format!("/api/v1/users/me/invitations/{id}"));
    let member = |name: &str, role: &str| json!({ "user_id": name, "role": role });
    let accepts = json!({ "accept": true });
    assert_eq!(ann.post(&format!("{path}/collaborators"), member("bob", "admin")).await.0, 200);
    assert_eq!(bob.post(&format!("{path}/invitations"), member("eve", "admin")).await.0, 201);
    assert_eq!(ann.get(&path).await.1["data"]["invitations"][0]["name"], "eve", "administrators see them");
    assert_eq!(ann.delete(&format!("{path}/collaborators/bob")).await.0, 200);
    assert_eq!(eve.post(&answer, accepts.clone()).await.0, 404);
    // One that is withdrawn, and one of somebody who has become a member in another way.
    assert_eq!(ann.post(&format!("{path}/invitations"), member("eve", "admin")).await.0, 201);
    assert_eq!(ann.delete(&format!("{path}/collaborators/eve")).await.0, 200);
    assert_eq!(eve.get("/api/v1/users/me/invitations").await.1["data"], json!([]));
    assert_eq!(ann.post(&format!("{path}/invitations"), member("eve", "admin")).await.0, 201);
    assert_eq!(ann.post(&format!("{path}/collaborators"), member("eve", "viewer")).await.0, 200);
    assert_eq!(eve.post(&answer, accepts).await.0, 404);
    assert_eq!(eve.patch(&path, json!({ "name": "Mine" })).await.0, 403);
}

#[tokio::test]
async fn a_private_project_is_private_on_every_face() {
    const SECRET: &str = "Turbines sing at night";
    let (address, seen) = application(|_| (204, Value::Null));
    let server = server_with(|config| config.research.webhook_networks = vec!["127.0.0.0/8".into()]);
    let ann = with(&server, &text(&logged_in(&server, "ann").await["accessToken"]));
    let eve_token = text(&logged_in(&server, "eve").await["accessToken"]);
    let (eve, mut socket) = (with(&server, &eve_token), peer_of(&server, &eve_token).await);
    let hook = json!({ "url": format!("http://{address}/"), "events": ["hypothesis.created"] });
    assert_eq!(eve.post("/api/v1/webhooks", hook).await.0, 201);
    socket.request("topic:subscribe", &json!({ "topic": "research:events" })).await.unwrap();
    let (_, project) = ann.post("/api/v1/projects", json!({ "name": "Turbines" })).await;
    let project = &project["data"]["id"];
    let claim = json!({ "text": SECRET, "domain": "ml", "project": project });
    let (status, stated) = ann.post("/api/v1/hypotheses", claim).await;
    assert_eq!(status, 201, "{stated}");
    let reported = socket.expect(
        |it| matches!(it, Received::Notification { data, .. } if data["type"] == "hypothesis.created"),
    );
    let reported = format!("{:?}", reported.await.unwrap());
    assert!(reported.contains(&text(&stated["data"]["id"])) && !reported.contains("Turbines"), "{reported}");
    let filter = json!({ "kind": "hypotheses", "format": "csv", "filters": { "project": project } });
    for (path, body) in [
        ("/api/v1/rpc/research:export", filter.clone()),
        ("/api/v1/rpc/research:hypotheses", json!({ "project": project })),
        ("/api/v1/rpc/research:hypothesis", json!({ "id": stated["data"]["id"] })),
        (
            "/api/v1/rpc/topic:subscribe",
            json!({ "topic": format!("research:{}", text(project).replace('_', "")) }),
        ),
        ("/api/v1/rpc/research:comments", json!({ "id": project })),
        ("/api/v1/rpc/research:activity", json!({ "id": project })),
    ] {
        let (status, answer) = eve.post(path, body).await;
        assert!(!answer.to_string().contains("sing at night"), "{path}: {answer}");
        assert!(status >= 400 || answer["data"]["total"] == 0 || path.contains("export"), "{path}: {answer}");
    }
    assert_eq!(eve.get("/api/v1/audit").await.0, 403);
    // Her webhook is called for what everybody may read, and for nothing else.
    let open = json!({ "text": "Engines hum by day", "domain": "ml" });
    assert_eq!(eve.post("/api/v1/hypotheses", open).await.0, 201);
    until("her webhook is called", || !seen.lock().is_empty()).await;
    let calls = format!("{:?}", seen.lock());
    assert!(calls.contains("Engines hum") && !calls.contains("sing at night"), "{calls}");
}

#[tokio::test]
async fn a_webhook_is_tried_again_and_never_leads_elsewhere() {
    let times = AtomicUsize::new(0);
    let (address, seen) =
        application(move |_| (if times.fetch_add(1, Relaxed) == 0 { 302 } else { 204 }, Value::Null));
    let server = server_with(|config| config.research.webhook_networks = vec!["127.0.0.0/8".into()]);
    let ann = with(&server, &text(&logged_in(&server, "ann").await["accessToken"]));
    let (_, hook) = ann.post("/api/v1/webhooks", json!({ "url": format!("http://{address}/hook") })).await;
    let path = format!("/api/v1/webhooks/{}", text(&hook["data"]["id"]));
    // Receivers have a day to learn a new secret.
    let renewed = ann.patch(&path, json!({ "new_secret": true })).await.1;
    assert_ne!(renewed["data"]["secret"], hook["data"]["secret"]);
    ann.post(&format!("{path}/test"), Value::Null).await;
    let delivered = found("the second attempt succeeds", async || {
        let (_, all) = ann.get(&format!("{path}/deliveries")).await;
        all["data"].get(0).filter(|it| it["delivered"] == true).cloned()
    });
    assert_eq!(delivered.await["attempts"], 2);
    let calls = seen.lock().clone();
    assert_eq!(
        calls.iter().filter(|(request, _)| request.starts_with("POST /hook ")).count(),
        2,
        "{calls:?}"
    );
    let signature = calls[1].0.lines().find_map(|line| line.strip_prefix("webhook-signature: ")).unwrap();
    assert_eq!(signature.split(' ').count(), 2, "with the old secret too: {signature}");
}

#[tokio::test]
async fn sockets_of_existing_clients_need_a_login_and_get_what_it_may_read() {
    let server = server_with(|config| {
        config.research.everyone = false;
        // Events have only ids then.
        let key = "cw_0x689RpI-jtRR7oE8h_eQsKImvJapLeSbXpwF4e4=";
        config.research.keys = serde_json::from_value(key.into()).unwrap();
    });
    let token = text(&logged_in(&server, "ann").await["accessToken"]);
    let url = |query: &str| format!("ws://{}/stream{query}", server.address());
    let read = async |socket: &mut tokio_tungstenite::WebSocketStream<_>| -> Value {
        let message = tokio::time::timeout(PATIENCE, socket.next()).await.unwrap();
        serde_json::from_str(message.unwrap().unwrap().to_text().unwrap()).unwrap()
    };
    let (mut nobody, _) = connect_async(url("")).await.unwrap();
    assert_eq!(read(&mut nobody).await["type"], "error");
    // Browsers can send no headers with a socket.
    let (mut ann, _) = connect_async(url(&format!("?token={token}"))).await.unwrap();
    let channels = json!({ "type": "channels", "channels": ["leaderboard", "hypotheses", "validations"] });
    let follow = json!({ "type": "subscribe", "channel": "validation.complete" });
    for (say, wanted) in [
        (json!({ "type": "ping" }), json!({ "type": "pong" })),
        (json!({ "type": "list_channels" }), channels),
        (follow, json!({ "type": "subscribed", "channels": ["validations"] })),
    ] {
        ann.send(Message::text(say.to_string())).await.unwrap();
        assert_eq!(read(&mut ann).await, wanted);
    }
    let other = text(&logged_in(&server, "bob").await["accessToken"]);
    let (ann_http, bob_http) = (with(&server, &token), with(&server, &other));
    let (_, project) = bob_http.post("/api/v1/projects", json!({ "name": "Secret" })).await;
    let hidden =
        json!({ "text": "Nobody else reads this", "domain": "ml", "project": project["data"]["id"] });
    assert_eq!(bob_http.post("/api/v1/hypotheses/validate", hidden).await.0, 201);
    let open = json!({ "text": "Everybody may read this", "domain": "ml" });
    let (_, stated) = ann_http.post("/api/v1/hypotheses/validate", open).await;
    let event = read(&mut ann).await;
    assert_eq!(
        (&event["type"], &event["hypothesis_id"]),
        (&json!("validation_complete"), &stated["data"]["id"])
    );
    assert!(event["result"]["overall_score"].is_number() && event["score"].is_number(), "{event}");
}
