//! A change of accounts that was admitted, and waits while its caller loses the right to it.

use helios::store::{self, AtomicCommit, Command};
use serde_json::{Value, json};

use crate::accounts::{admin, logged_in, peer_of, refused, server, text};
use crate::jobs::ask;
use crate::wait::slow_disk;

/// Ann manages users. Her call waits for the disk behind that of the administrator, and must fail.
/// Returns the error, and her API keys.
async fn race(of_root: (&str, Value), of_ann: (&str, Value)) -> (String, Value) {
    let server = server();
    let mut root = peer_of(&server, &admin(&server).await).await;
    let token = text(&logged_in(&server, "ann").await["accessToken"]);
    logged_in(&server, "bob").await;
    ask(&mut root, "roles:set", json!({ "name": "support", "permissions": ["admin:users"] })).await;
    ask(&mut root, "users:assignRole", json!({ "user": "ann", "role": "support" })).await;
    let mut ann = peer_of(&server, &token).await;
    let disk = slow_disk(&server).await;
    let first = root.send_request(of_root.0, Some(&of_root.1)).await.unwrap();
    ask(&mut root, "auth:me", json!({})).await;
    let second = ann.send_request(of_ann.0, Some(&of_ann.1)).await.unwrap();
    ask(&mut ann, "auth:me", json!({})).await;
    drop(disk);
    root.answer(&first).await.unwrap();
    let error = ann.answer(&second).await.unwrap_err().to_string();
    // Her socket may be closed before her call has had its turn. A login has its turn after it.
    admin(&server).await;
    (error, ask(&mut root, "users:keys", json!({ "user": "ann" })).await["keys"].take())
}

#[tokio::test]
async fn a_revoked_login_creates_no_api_key() {
    let key = json!({ "name": "lasting", "scopes": ["*"] });
    assert_eq!(race(("users:logout", json!({ "user": "ann" })), ("auth:createKey", key)).await.1, json!([]));
}

#[tokio::test]
async fn a_role_that_was_taken_cannot_be_used_to_get_it_back() {
    let role = json!({ "user": "ann", "role": "support" });
    let (error, _) = race(("users:unassignRole", role.clone()), ("users:assignRole", role)).await;
    assert!(error.contains("PERMISSION_DENIED"), "{error}");
}

#[tokio::test]
async fn the_password_of_a_new_administrator_cannot_be_set_with_fewer_permissions() {
    let password = json!({ "user": "bob", "password": "known to another" });
    let (error, _) = race(
        ("users:assignRole", json!({ "user": "bob", "role": "admin" })),
        ("users:setPassword", password),
    )
    .await;
    assert!(error.contains("PERMISSION_DENIED"), "{error}");
}

#[tokio::test]
async fn the_deletion_of_a_role_goes_on_after_its_caller_has_lost_it() {
    let server = server();
    let mut root = peer_of(&server, &admin(&server).await).await;
    let token = text(&logged_in(&server, "ann").await["accessToken"]);
    ask(&mut root, "roles:set", json!({ "name": "staff", "permissions": ["admin:roles"] })).await;
    ask(&mut root, "users:assignRole", json!({ "user": "ann", "role": "staff" })).await;
    // More holders than one commit takes, all after Ann.
    let keys = (0..600).map(|number| format!("rbac:user_roles:{:x}", u128::MAX - number).into_bytes());
    let commands = keys.map(|key| Command::set(key, store::Value::json(&br#"["staff"]"#[..]))).collect();
    server.store().commit(AtomicCommit { commands, ..AtomicCommit::default() }).await.unwrap();
    ask(&mut peer_of(&server, &token).await, "roles:delete", json!({ "name": "staff" })).await;
    assert_eq!(refused(&mut root, "roles:get", json!({ "name": "staff" })).await.0, "NOT_FOUND");
}
