//! What pages of other sites may do: nothing, unless the options say so.

use helios::client::{Client, ClientOptions, ConnectError};
use helios::testing::TestServer;
use serde_json::json;

use crate::rest::call;

async fn socket(server: &TestServer, origin: &str) -> Option<u16> {
    let options = ClientOptions { origin: Some(origin.to_owned()), ..ClientOptions::default() };
    match Client::connect(server.ws_url(), &options).await {
        Ok(_) => None,
        Err(ConnectError::Refused { status, .. }) => Some(status.as_u16()),
        Err(other) => panic!("{origin}: {other}"),
    }
}

#[tokio::test]
async fn pages_of_the_server_itself_may_and_others_may_not() {
    let server = TestServer::start();
    let own = server.http_url().to_owned();
    let change = async |origin: &str| {
        let headers = [("origin", origin)];
        call(&server, "POST", "/api/v1/rpc/demo:echo", "", Some(&json!(1)), &headers).await.status
    };
    assert_eq!(socket(&server, &own).await, None);
    assert_eq!(change(&own).await, 200);
    for other in ["https://evil.example", "http://127.0.0.1:1", "http://localhost", "null"] {
        assert_eq!(socket(&server, other).await, Some(403), "{other}");
        assert_eq!(change(other).await, 403, "{other}");
        let read = call(&server, "GET", "/health", "", None, &[("origin", other)]).await;
        assert!(!read.headers.contains_key("access-control-allow-origin"), "{other}");
    }
    assert_eq!(
        call(&server, "POST", "/api/v1/rpc/demo:echo", "", Some(&json!(1)), &[]).await.status,
        200,
        "no browser"
    );
}

#[tokio::test]
async fn a_page_that_may_use_http_may_open_and_resume_every_stream() {
    let server =
        TestServer::start_with(|config| config.gateway.cors_origin = "https://app.example".into(), |it| it);
    let url = format!("{}/api/v1/topics/demo:*/stream", server.http_url());
    let open = |origin| crate::http::agent().get(&url).header("origin", origin).call().unwrap().status();
    assert_eq!([open("https://app.example"), open("https://evil.example")], [200, 403]);
    assert_eq!(socket(&server, "https://app.example").await, Some(403));
    let headers = [("origin", "https://app.example"), ("access-control-request-method", "GET")];
    let preflight = call(&server, "OPTIONS", "/api/v1/topics/demo:a/stream", "", None, &headers).await;
    assert!(preflight.headers["access-control-allow-headers"].contains("last-event-id"));
}

#[tokio::test]
async fn a_wildcard_for_http_gives_no_page_a_session() {
    let server = TestServer::start_with(|config| config.gateway.cors_origin = "*".into(), |it| it);
    let url = format!("{}/api/v1/topics/demo:*/stream", server.http_url());
    assert_eq!(
        crate::http::agent().get(url).header("origin", "https://evil.example").call().unwrap().status(),
        403
    );
}

#[tokio::test]
async fn pages_of_others_cannot_make_the_server_work() {
    let server = TestServer::start();
    let own = server.http_url().to_owned();
    let run = async |headers: &[(&str, &str)]| {
        call(&server, "GET", "/api/benchmarks", "", None, headers).await.status
    };
    for other in [
        [("origin", "https://evil.example")],
        [("sec-fetch-site", "cross-site")],
        [("sec-fetch-site", "same-site")],
        [("referer", "https://evil.example/a?b")],
        [("referer", "https://evil.example")],
    ] {
        assert_eq!(run(&other).await, 403, "{other:?}");
    }
    let page = format!("{own}/console");
    for own in [[("sec-fetch-site", "same-origin")], [("sec-fetch-site", "none")], [("referer", &page)]] {
        assert_ne!(run(&own).await, 403, "{own:?}");
    }
    assert_ne!(run(&[]).await, 403, "no browser");
}

#[tokio::test]
async fn a_name_of_somebody_else_is_no_name_of_the_server() {
    let server = TestServer::start_with(
        |config| {
            config.gateway.hosts = vec!["chat.example".into()];
            config.connections.origins = vec!["https://app.example".into()];
        },
        |builder| builder,
    );
    let asked = async |host: &str| call(&server, "GET", "/health", "", None, &[("host", host)]).await;
    for known in
        ["127.0.0.1:8080", "[::1]:80", "localhost", "a.localhost:1", "CHAT.example", "app.example:443"]
    {
        assert_eq!(asked(known).await.status, 200, "{known}");
    }
    for other in
        ["evil.example", "evil.example:8080", "127.0.0.1.evil.example", "chat.example.evil.example", "box"]
    {
        let refused = asked(other).await;
        assert_eq!(refused.status, 421, "{other}");
        assert!(refused.json()["error"]["message"].as_str().unwrap().contains("gateway.hosts"), "{other}");
        let head = crate::raw::handshake("/ws", "").replace("Host: localhost", &format!("Host: {other}"));
        let answer = crate::raw::RawSocket::refused(server.address(), &head).await;
        assert!(answer.starts_with("HTTP/1.1 421"), "{other}: {answer}");
    }
}

#[tokio::test]
async fn what_can_never_match_is_a_problem_of_the_configuration() {
    let problems = |change: fn(&mut helios::config::Config)| {
        let mut config = helios::config::Config::default();
        change(&mut config);
        config.problems().into_iter().map(|(key, text)| format!("{key}: {text}")).collect::<Vec<_>>()
    };
    assert!(problems(|_| {}).is_empty());
    let fine = problems(|config| {
        config.gateway.cors_origin = "https://x/, https://y:443,same-origin".into();
        config.connections.origins = vec!["HTTPS://X:443/".into()];
        config.gateway.trusted_proxies = vec!["10.0.0.0/8".into(), "::1".into()];
    });
    assert!(fine.is_empty(), "{fine:?}");
    for origin in ["https://a,https://b", "https://*.x", "https://x/path", "x.example", ""] {
        let mut config = helios::config::Config::default();
        config.connections.origins = vec![origin.into()];
        assert_eq!(config.problems().len(), 1, "{origin}");
    }
    for host in ["x.example:8080", "*.example", "https://x", ""] {
        let mut config = helios::config::Config::default();
        config.gateway.hosts = vec![host.into()];
        assert_eq!(config.problems().len(), 1, "{host}");
    }
    assert!(
        problems(|config| config.gateway.trusted_proxies = vec!["10.0.0.0/33".into()])[0]
            .contains("trusted_proxies")
    );
    assert!(problems(|config| config.telemetry.log_level = "inof".into())[0].contains("telemetry.log_level"));
}

#[tokio::test]
async fn behind_a_trusted_proxy_the_client_counts() {
    let server = TestServer::start_with(
        |config| {
            config.gateway.api_requests_max = 2;
            config.gateway.trusted_proxies = vec!["127.0.0.0/8".into()];
        },
        |builder| builder,
    );
    let from = async |client: &str| {
        call(&server, "GET", "/api/universes", "", None, &[("x-forwarded-for", client)]).await.status
    };
    assert_eq!(
        (from("1.1.1.1").await, from("1.1.1.1").await, from("6.6.6.6, 1.1.1.1").await),
        (200, 200, 429)
    );
    assert_eq!(from("2.2.2.2").await, 200, "another client of the same proxy");
}

#[tokio::test]
async fn noise_of_an_address_keeps_nobody_from_logging_in() {
    let server = crate::accounts::server_with(|config| {
        config.limits.enabled = true;
        let address = config.limits.policies.get_mut("address").unwrap();
        (address.capacity, address.refill, address.per) = (100, 1, helios::base::DurationOption::secs(600));
    });
    for _ in 0..150 {
        call(&server, "GET", "/api/v1/kv/x", "", None, &[]).await;
    }
    assert_eq!(call(&server, "GET", "/api/v1/kv/x", "", None, &[]).await.status, 429);
    let root = json!({ "username": "root", "password": "root password" });
    assert_eq!(call(&server, "POST", "/api/v1/auth/login", "", Some(&root), &[]).await.status, 200);
    assert_eq!(call(&server, "POST", "/api/v1/rpc/auth:login", "", Some(&root), &[]).await.status, 200);
    let refresh = json!({ "refresh_token": "none" });
    assert_eq!(call(&server, "POST", "/api/v1/auth/refresh", "", Some(&refresh), &[]).await.status, 401);
    let ann = json!({ "username": "ann", "password": "correct horse" });
    assert_eq!(call(&server, "POST", "/api/v1/auth/register", "", Some(&ann), &[]).await.status, 201);
}
