//! Who has changed what: every change of accounts is recorded, and no secret with it.

use helios::store::{Command, Value as Stored};
use serde_json::{Value, json};

use crate::accounts::{PASSWORD, admin, logged_in, server, text};
use crate::rest::with;

#[tokio::test]
async fn every_change_is_recorded_with_who_what_and_from_where() {
    let server = server();
    let root = with(&server, &admin(&server).await);
    let given = logged_in(&server, "ann").await;
    let ann = with(&server, &text(&given["accessToken"]));
    let key = ann.post("/api/v1/auth/keys", json!({ "name": "k", "scopes": ["*"] })).await.1;
    ann.delete(&format!("/api/v1/auth/keys/{}", text(&key["id"]))).await;
    with(&server, "")
        .post("/api/v1/auth/login", json!({ "username": "ann", "password": "not hers!!" }))
        .await;
    root.put("/admin/roles/reader", json!({ "permissions": ["kv:get"] })).await;
    root.put("/admin/roles/reader", json!({ "permissions": ["kv:*"] })).await;
    root.post("/admin/users/ann/roles", json!({ "role": "reader" })).await;
    root.delete("/admin/users/ann/roles/reader").await;
    root.delete("/admin/roles/reader").await;
    root.patch("/admin/users/ann", json!({ "disabled": true })).await;
    root.patch("/admin/users/ann", json!({ "disabled": false, "password": "a new password" })).await;
    root.post("/admin/users/ann/logout", Value::Null).await;
    root.delete("/admin/users/ann").await;
    let (_, all) = root.get("/admin/audit?limit=1000").await;
    let records = all["records"].as_array().unwrap();
    let actions: Vec<&str> = records.iter().rev().map(|record| record["action"].as_str().unwrap()).collect();
    let wanted = [
        "role.set",
        "role.set",
        "role.set",
        "config.change",
        "user.create",
        "auth.login",
        "auth.register",
        "auth.login",
        "key.create",
        "key.revoke",
        "auth.login",
        "role.set",
        "role.set",
        "role.assign",
        "role.unassign",
        "role.delete",
        "user.disable",
        "user.password",
        "auth.logout_everywhere",
        "user.delete",
    ];
    assert_eq!(actions, wanted);
    let of = |action: &str| records.iter().find(|record| record["action"] == action).unwrap();
    let assigned = of("role.assign");
    assert_eq!((&assigned["caller"]["name"], &assigned["target"]), (&json!("root"), &json!("user:ann")));
    assert_eq!(
        (&assigned["caller"]["address"], &assigned["caller"]["face"]),
        (&json!("127.0.0.1"), &json!("rest"))
    );
    assert_eq!(assigned["before"], json!({ "roles": ["user"] }));
    assert_eq!(assigned["after"], json!({ "roles": ["user", "reader"] }));
    assert_eq!(of("role.set")["before"]["permissions"], json!(["kv:get"]));
    assert_eq!(of("user.delete")["before"]["username"], "ann");
    let failed = records.iter().find(|record| record["done"] == false).unwrap();
    assert_eq!(
        (&failed["action"], &failed["target"], &failed["caller"]["name"]),
        (&json!("auth.login"), &json!("user:ann"), &Value::Null)
    );
    // Found again by who, what and to what.
    for query in ["action=key.", "user=ann&action=key.", "target=user:ann%20key:"] {
        let found = root.get(&format!("/admin/audit?{query}")).await.1;
        assert_eq!(found["records"].as_array().unwrap().len(), 2, "{query}");
    }
    let page = root.get("/admin/audit?limit=5").await.1;
    let next = root.get(&format!("/admin/audit?limit=5&before={}", page["before"])).await.1;
    assert_eq!(next["records"][0], records[5]);
    // And no secret.
    let text_of_all = all.to_string();
    for secret in [
        PASSWORD,
        "not hers!!",
        "a new password",
        "root password",
        "$2b$",
        &text(&key["key"])[40..],
        &text(&given["accessToken"])[60..],
    ] {
        assert!(!text_of_all.contains(secret), "{secret}");
    }
    assert_eq!(root.get("/admin/audit/verify").await.1["intact"], true);
}

#[tokio::test]
async fn a_caller_that_touches_a_record_is_found_out() {
    let server = server();
    let root = with(&server, &admin(&server).await);
    for name in ["ann", "bob"] {
        logged_in(&server, name).await;
    }
    assert_eq!(root.get("/admin/audit/verify").await.1["intact"], true);
    let key = b"audit:log:00000000000000000007".to_vec();
    let record = server.store().view().value(&key).unwrap().as_bytes().to_vec();
    let record = String::from_utf8(record).unwrap().replace("user:ann", "user:eve");
    server.store().run(Command::set(key, Stored::json(record.into_bytes()))).await.unwrap().unwrap();
    let verified = root.get("/admin/audit/verify").await.1;
    assert_eq!(verified["intact"], false);
    assert!(verified["problem"].as_str().unwrap().contains("record 7"), "{verified}");
}

#[tokio::test]
async fn what_is_done_with_jobs_is_recorded() {
    let server = crate::accounts::server_with(|config| config.jobs.everyone = false);
    let token = admin(&server).await;
    let (root, ann) = (with(&server, &token), text(&logged_in(&server, "ann").await["accessToken"]));
    let ann = with(&server, &ann);
    let made = ann.post("/api/v1/jobs", json!({ "type": "a" })).await.1;
    for _ in 0..4 {
        assert_eq!(ann.post("/api/v1/jobs", json!({ "type": "a" })).await.0, 201);
    }
    let path = format!("/api/v1/jobs/{}", text(&made["job_id"]));
    ann.post(&format!("{path}/cancel"), json!({ "reason": "no" })).await;
    ann.post(&format!("{path}/retry"), Value::Null).await;
    root.post("/api/v1/jobs/dlq/replay", json!({ "limit": 1 })).await;
    root.post("/api/v1/jobs/dlq/purge", Value::Null).await;
    let nightly = json!({ "cron": "0 3 * * *", "type": "a", "payload": "x".repeat(10_000) });
    root.put("/api/v1/jobs/schedules/nightly", nightly).await;
    root.put("/api/v1/jobs/schedules/wrong", json!({ "cron": "0 0 30 2 *", "type": "a" })).await;
    root.delete("/api/v1/jobs/schedules/nightly").await;
    let recorded = async || {
        let (_, all) = root.get("/admin/audit?limit=1000&action=job.").await;
        let records = all["records"].as_array().unwrap().clone();
        let found = records.iter().any(|record| record["action"] == "job.enqueue");
        found.then_some(records)
    };
    let records = crate::wait::found("who enqueues is recorded", recorded).await;
    let mut actions: Vec<&str> = records.iter().map(|record| record["action"].as_str().unwrap()).collect();
    actions.sort_unstable();
    let wanted = [
        "job.cancel",
        "job.enqueue",
        "job.purge",
        "job.replay",
        "job.retry",
        "job.schedule",
        "job.unschedule",
    ];
    assert_eq!(actions, wanted, "one record for the first of a minute, none for what is refused");
    let of = |action: &str| records.iter().find(|record| record["action"] == action).unwrap();
    assert_eq!(
        (&of("job.cancel")["caller"]["name"], &of("job.purge")["caller"]["name"]),
        (&json!("ann"), &json!("root"))
    );
    assert_eq!(of("job.enqueue")["after"]["first"], made["job_id"]);
    assert_eq!(of("job.schedule")["after"]["payload"]["bytes"], 10_002, "not the payload itself");
    assert_eq!(of("job.unschedule")["before"]["payload"], of("job.schedule")["after"]["payload"]);
    // The others of the minute are written down when it is over, or the server stops.
    let mut server = server;
    server.drain().recv().unwrap();
    let view = server.store().view();
    let last = view.prefix(b"audit:log:").last().map(|(_, entry)| entry.value.as_bytes().to_vec()).unwrap();
    let last: Value = serde_json::from_slice(&last).unwrap();
    assert_eq!((&last["action"], &last["after"]["jobs"]), (&json!("job.enqueue"), &json!(4)));
}

#[tokio::test]
async fn noise_does_not_wash_out_who_became_an_administrator() {
    let server = crate::accounts::server_with(|config| config.auth.audit_max = 1_000);
    let root = with(&server, &admin(&server).await);
    let noise = helios::accounts::AuditLog::new(server.store(), 1_000, 0);
    for number in 0..2_200 {
        // The server may be writing at the same time.
        let entry = || helios::accounts::AuditEntry::done("key.create", format!("key:{number}"));
        while noise.record(&helios::accounts::AuditCaller::cli(), entry()).await.is_err() {}
    }
    let ring = || server.store().view().count(b"audit:log:");
    crate::wait::until("records are sealed", || ring() < 2_000).await;
    let (_, found) = root.get("/admin/audit?action=user.create").await;
    assert_eq!(found["records"][0]["target"], "user:root", "{found}");
    assert_eq!(root.get("/admin/audit/verify").await.1["intact"], true);
}
