//! Workers that go, hang up, or are refused; and what whoever looks after jobs reads.

use std::process::{Command, Stdio};

use helios::base::DurationOption;
use helios::testing::{MockStarling, TestProxy, TestServer};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::accounts::{admin, peer_of, server_with};
use crate::jobs::{ask, endless_call, enqueue, held, job, lease, refused, workers};
use crate::rest::with;
use crate::signals::send_signal;
use crate::wait::{found, until};

#[tokio::test]
async fn a_job_that_takes_its_workers_down_waits_between_its_attempts() {
    let hour = |config: &mut helios::config::Config| {
        (config.jobs.backoff, config.jobs.backoff_max) =
            (DurationOption::secs(3_600), DurationOption::secs(3_600));
    };
    let server = TestServer::start_with(hour, |builder| builder);
    let mut boss = server.peer().await;
    let mut worker = MockStarling::connect(server.ws_url()).await;
    worker.request("jobs:work", json!({ "worker": "w", "concurrency": 1 })).await.unwrap();
    let id = enqueue(&mut boss, "a", json!({ "maxAttempts": 3 })).await;
    worker.expect_notification("jobs:lease").await;
    worker.request("starling:end", Value::Null).await.unwrap();
    worker.cut();
    let waiting = async || {
        let job = job(&mut boss, &id).await;
        (job["status"] == "PENDING").then_some(job)
    };
    let lost = found("its worker is gone", waiting).await;
    assert_eq!(lost["error"], "its worker is gone", "{lost}");
    assert!(lost["runAt"].is_u64(), "it is not tried again at once: {lost}");
    until("it is counted", || server.metrics().group::<helios::jobs::JobMetrics>().failed.get() == 1).await;
}

#[tokio::test]
async fn nothing_is_leased_to_a_caller_that_has_closed_its_side() {
    let server = TestServer::start();
    let mut boss = server.peer().await;
    let mut socket = TcpStream::connect(server.address()).await.unwrap();
    let body = r#"{"worker_id":"gone","wait":30}"#;
    let head = "POST /api/v1/jobs/lease HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n";
    let request = format!("{head}Content-Length: {}\r\n\r\n{body}", body.len());
    socket.write_all(request.as_bytes()).await.unwrap();
    until("it waits", || server.connection_metrics().in_flight.get() > 0).await;
    socket.shutdown().await.unwrap();
    let mut answer = String::new();
    socket.read_to_string(&mut answer).await.unwrap();
    assert!(answer.starts_with("HTTP/1.1 408") && answer.contains("CANCELLED"), "{answer}");
    let id = enqueue(&mut boss, "a", json!({})).await;
    let taken = ask(&mut boss, "jobs:lease", json!({ "worker": "here", "waitMs": 5_000 })).await;
    assert_eq!((&taken["jobs"][0]["id"], &taken["jobs"][0]["attempts"]), (&json!(id), &json!(1)));
}

#[tokio::test]
async fn pages_of_jobs_fit_into_a_message_and_cursors_are_checked() {
    let server = TestServer::start();
    let mut boss = server.peer().await;
    // Each of these letters takes six in JSON.
    let reason = "\u{1}".repeat(4_000);
    for _ in 0..80 {
        let id = enqueue(&mut boss, "a", json!({})).await;
        let lease = ask(&mut boss, "jobs:lease", json!({ "worker": "w" })).await["jobs"][0].clone();
        let nack =
            json!({ "id": id, "leaseToken": lease["leaseToken"], "reason": reason, "permanent": true });
        ask(&mut boss, "jobs:nack", nack).await;
    }
    let (mut listed, mut pages, mut cursor) = (0, 0, Value::Null);
    loop {
        let params = json!({ "status": "FAILED", "limit": 500, "cursor": cursor });
        let page = ask(&mut boss, "jobs:list", params).await;
        assert!(page.to_string().len() < 1_048_576);
        (listed, pages) = (listed + page["jobs"].as_array().unwrap().len(), pages + 1);
        cursor = page["cursor"].clone();
        if cursor.is_null() {
            break;
        }
    }
    assert!(listed == 80 && pages > 1, "{listed} on {pages} pages");
    for (method, cursor) in [("jobs:list", "zzz"), ("jobs:list", "queue:done:a/1"), ("kv:scan", "zzzz")] {
        let params = json!({ "cursor": cursor, "prefix": "a" });
        let params = if method == "jobs:list" { json!({ "cursor": cursor }) } else { params };
        let (code, details) = refused(&mut boss, method, params).await;
        assert_eq!(code, "VALIDATION_ERROR", "{method} {cursor}");
        assert!(details.to_string().contains("/cursor"), "{details}");
    }
}

#[tokio::test]
async fn why_a_job_was_called_off_is_kept_and_bounded() {
    let server = TestServer::start();
    let mut boss = server.peer().await;
    let id = enqueue(&mut boss, "a", json!({})).await;
    ask(&mut boss, "jobs:cancel", json!({ "id": id, "reason": "é".repeat(5_000) })).await;
    let kept = job(&mut boss, &id).await["error"].as_str().unwrap().to_owned();
    assert_eq!(kept.chars().count(), 2_049, "2048 letters and a sign that there were more");
}

#[tokio::test]
async fn a_worker_with_a_login_works_on_when_its_token_ends() {
    let server = server_with(|config| {
        (config.auth.access_lifetime, config.auth.grace) =
            (DurationOption::secs(5), DurationOption::millis(0));
    });
    let file = tempfile::NamedTempFile::new().unwrap();
    let path = file.path().to_str().unwrap().to_owned();
    let helios = |args: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_helios"));
        command.args(args).env("HELIOS_URL", server.ws_url()).env_remove("HELIOS_KEY");
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command.spawn().unwrap()
    };
    let mut login = helios(&["auth", "login", "root", "--save", &path]);
    std::io::Write::write_all(&mut login.stdin.take().unwrap(), b"root password\n").unwrap();
    let said = tokio::task::spawn_blocking(move || login.wait_with_output()).await.unwrap().unwrap();
    assert!(said.status.success(), "{said:?}");
    #[cfg(unix)]
    let mode = std::os::unix::fs::PermissionsExt::mode(&std::fs::metadata(&path).unwrap().permissions());
    #[cfg(unix)]
    assert_eq!(mode & 0o777, 0o600);
    let first = std::fs::read_to_string(&path).unwrap();
    let mut worker = helios(&["worker", "--login", &path, "--poll-interval", "100ms"]);
    // Twice renewed, so the first token has ended.
    let mut before = first;
    for _ in 0..2 {
        before = found("the token is renewed", async || {
            let now = std::fs::read_to_string(&path).unwrap_or_default();
            (now != before && now.ends_with('}') && !now.contains("idempotencyKey")).then_some(now)
        })
        .await;
    }
    let mut boss = peer_of(&server, &admin(&server).await).await;
    let id = enqueue(&mut boss, "noop", json!({})).await;
    let done = async || (job(&mut boss, &id).await["status"] == "DONE").then_some(());
    found("it is worked on", done).await;
    send_signal(&worker, "-TERM");
    let ended = tokio::task::spawn_blocking(move || worker.wait()).await.unwrap().unwrap();
    assert!(ended.success());
}

#[tokio::test]
async fn of_two_workers_who_take_one_name_at_once_one_has_it() {
    let server = TestServer::start();
    let mut boss = server.peer().await;
    for round in 0..30 {
        let (mut one, mut other) = (server.peer().await, server.peer().await);
        let params = json!({ "worker": format!("w{round}"), "concurrency": 1 });
        let _ = tokio::join!(one.request("jobs:work", &params), other.request("jobs:work", &params));
        let reported = ask(&mut boss, "jobs:stats", json!({})).await["workers"].clone();
        let registered =
            reported.as_array().unwrap().iter().filter(|it| it["worker"] == params["worker"]).count();
        assert_eq!(registered, 1, "{reported}");
    }
}

#[tokio::test]
async fn a_worker_that_starts_anew_does_not_wait_for_what_was_killed_with_the_one_before() {
    let server =
        TestServer::start_with(|config| config.jobs.backoff = DurationOption::millis(1), |builder| builder);
    let mut boss = server.peer().await;
    let mut killed = MockStarling::connect(server.ws_url()).await;
    let work = json!({ "worker": "fixed", "concurrency": 1 });
    killed.request("jobs:work", work.clone()).await.unwrap();
    let id = enqueue(&mut boss, "a", json!({})).await;
    killed.expect_notification("jobs:lease").await;
    killed.cut();
    let away = async || {
        let stats = ask(&mut boss, "jobs:stats", json!({})).await;
        (workers(&stats)[0]["away"] == true).then_some(())
    };
    found("its session waits for it", away).await;
    let mut anew = server.peer().await;
    ask(&mut anew, "jobs:work", work).await;
    let again = lease(&mut anew).await;
    assert_eq!((&again["id"], &again["attempts"]), (&json!(id), &json!(2)));
}

#[tokio::test]
async fn jobs_that_come_one_by_one_go_round() {
    let server = TestServer::start();
    let mut boss = server.peer().await;
    let mut workers = [server.peer().await, server.peer().await];
    for (at, worker) in workers.iter_mut().enumerate() {
        ask(worker, "jobs:work", json!({ "worker": format!("w{at}"), "concurrency": 5 })).await;
    }
    let mut went = Vec::new();
    for _ in 0..4 {
        let id = enqueue(&mut boss, "a", json!({})).await;
        let leased = async || job(&mut boss, &id).await["workerId"].as_str().map(str::to_owned);
        went.push(found("it is leased", leased).await);
    }
    assert_eq!(went, ["w0", "w1", "w0", "w1"]);
}

#[tokio::test]
async fn a_long_job_that_failed_often_is_still_leased_and_reported() {
    let server =
        TestServer::start_with(|config| config.jobs.backoff = DurationOption::millis(0), |builder| builder);
    let mut peer = server.peer().await;
    let id = enqueue(&mut peer, "a", json!({ "payload": "x".repeat(1_000_000), "maxAttempts": 9 })).await;
    for attempt in 1..=8 {
        let one =
            async || ask(&mut peer, "jobs:lease", json!({ "worker": "w" })).await["jobs"].get(0).cloned();
        let lease = found("it is leased", one).await;
        assert_eq!(lease["id"], json!(id), "attempt {attempt}");
        let reason = "\u{1}".repeat(2_000);
        let nack = json!({ "id": id, "leaseToken": lease["leaseToken"], "reason": reason, "delayMs": 0 });
        ask(&mut peer, "jobs:nack", nack).await;
    }
    assert_eq!(ask(&mut peer, "jobs:get", json!({ "id": id })).await["history"].as_array().unwrap().len(), 8);
}

#[tokio::test]
async fn a_paused_type_waits_and_holds_up_no_other() {
    let server = TestServer::start();
    let mut peer = server.peer().await;
    for (kind, priority) in [("first", 100), ("second", 0)] {
        let job = json!({ "type": kind, "payload": 1, "priority": priority });
        peer.request("jobs:enqueue", &job).await.unwrap();
    }
    peer.request("jobs:pause", &json!({ "type": "first" })).await.unwrap();
    assert_eq!(peer.request("jobs:stats", &Value::Null).await.unwrap()["paused"], json!(["first"]));
    let mut lease = async || {
        let leased = peer.request("jobs:lease", &json!({ "worker": "w", "max": 10 })).await.unwrap();
        let jobs = leased["jobs"].as_array().unwrap().iter().map(|job| job["type"].clone());
        jobs.collect::<Vec<Value>>()
    };
    assert_eq!(lease().await, ["second"]);
    assert_eq!(lease().await, [Value::Null; 0]);
    let resumed =
        server.peer().await.request("jobs:pause", &json!({ "type": "first", "paused": false })).await;
    assert_eq!(resumed.unwrap()["paused"], false);
    assert_eq!(lease().await, ["first"]);
}

#[tokio::test]
async fn large_leases_go_at_the_speed_of_the_workers_connection() {
    let server = TestServer::start();
    let (mut boss, cable) = (server.peer().await, TestProxy::to(server.address()).await);
    for _ in 0..100 {
        enqueue(&mut boss, "a", json!({ "payload": "x".repeat(200_000) })).await;
    }
    cable.delay(std::time::Duration::from_millis(2));
    let mut worker = MockStarling::connect(&cable.ws_url()).await;
    worker.request("jobs:work", json!({ "worker": "w", "concurrency": 100 })).await.unwrap();
    for _ in 0..100 {
        assert_eq!(lease(worker.peer()).await["attempts"], 1);
    }
}

#[tokio::test]
async fn a_worker_that_reads_slowly_but_steadily_is_no_slow_consumer() {
    let server = TestServer::start();
    let (mut boss, mut worker) = (server.peer().await, server.peer().await);
    for _ in 0..100 {
        enqueue(&mut boss, "a", json!({ "payload": "x".repeat(400_000) })).await;
    }
    ask(&mut worker, "jobs:work", json!({ "worker": "w", "concurrency": 100 })).await;
    for number in 0..100 {
        assert_eq!(lease(&mut worker).await["attempts"], 1);
        // For longer than leases wait for it.
        if number < 48 {
            tokio::time::sleep(std::time::Duration::from_millis(250)).await;
        }
    }
    assert_eq!(server.connection_metrics().slow_consumers.get(), 0);
}

#[tokio::test]
async fn in_a_drain_a_job_is_acknowledged_over_http() {
    let mut server = TestServer::start();
    let (mut peer, _busy) = (server.peer().await, endless_call(&server).await);
    let id = enqueue(&mut peer, "a", json!({})).await;
    let lease = held(&ask(&mut peer, "jobs:lease", json!({ "worker": "w" })).await["jobs"][0]);
    let _drained = server.drain();
    found("it refuses requests", async || peer.request("demo:echo", &json!(1)).await.err()).await;
    let http = with(&server, "");
    assert_eq!(http.post("/api/v1/rpc/jobs:enqueue", json!({ "type": "a" })).await.0, 503);
    assert_eq!(http.post("/api/v1/rpc/jobs:extend", lease.clone()).await.0, 200);
    let ack = json!({ "lease_token": lease["leaseToken"] });
    assert_eq!(http.post(&format!("/api/v1/jobs/{id}/ack"), ack).await.0, 200);
}
