//! The reverse proxy inside a server: administration over HTTP and from the command line, files,
//! several proxies on one store, and sessions through it.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::sync::Arc;

use helios::methods::ProxyRecords;
use helios::proxy::{Backend, Proxy, ProxyConfig, ProxyOptions, ProxySockets, Route};
use helios::store;
use helios::testing::{MockStarling, TestServer};
use serde_json::{Value, json};

use crate::accounts::{admin, logged_in, server_with, text};
use crate::rest::with;
use crate::restarts::Server;
use crate::signals::send_signal;
use crate::wait::{found, until};

/// A server that answers every request with a text.
fn backend(answer: &'static str) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            std::thread::spawn(move || {
                let mut lines = BufReader::new(stream.try_clone().unwrap()).lines().map_while(Result::ok);
                while lines.any(|line| line.is_empty()) {
                    let _ =
                        write!(stream, "HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{answer}", answer.len());
                }
            });
        }
    });
    address
}

/// Gets / through a proxy: the status and the body.
async fn get(proxy: SocketAddr) -> (u16, String) {
    let ask = move || {
        let mut stream = TcpStream::connect(proxy).unwrap();
        stream.write_all(b"GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n").unwrap();
        let mut text = String::new();
        stream.read_to_string(&mut text).unwrap();
        let status = text.split(' ').nth(1).and_then(|status| status.parse().ok()).unwrap();
        (status, text.split_once("\r\n\r\n").unwrap().1.to_owned())
    };
    tokio::task::spawn_blocking(ask).await.unwrap()
}

fn server() -> TestServer {
    server_with(|config| config.proxy.listen = "127.0.0.1:0".into())
}

#[tokio::test]
async fn backends_and_routes_change_over_http() {
    let server = server();
    let (root, proxy) = (with(&server, &admin(&server).await), server.proxy_addresses()[0]);
    assert_eq!(get(proxy).await.0, 404);
    let (one, two) = (backend("one").to_string(), backend("two").to_string());
    let (status, made) = root.post("/admin/proxy/backends", json!({ "id": "app", "address": one })).await;
    assert_eq!((status, &made["id"], &made["weight"]), (200, &json!("app"), &json!(1)), "{made}");
    assert_eq!(root.post("/admin/proxy/backends", json!({ "id": "app", "address": one })).await.0, 409);
    let (status, route) =
        root.post("/admin/proxy/routes", json!({ "id": "all", "backend_pool": ["app"] })).await;
    assert_eq!((status, &route["algorithm"]), (200, &json!("round-robin")), "{route}");
    assert_eq!(get(proxy).await, (200, "one".into()), "the next request sees it");

    root.put("/admin/proxy/backends/app", json!({ "address": two })).await;
    assert_eq!(get(proxy).await.1, "two");
    let (_, about) = root.get("/admin/proxy/backends/app").await;
    assert_eq!(
        (&about["address"], &about["healthy"], &about["circuit_open"]),
        (&json!(two), &json!(true), &json!(false))
    );
    assert_eq!(root.get("/admin/proxy/backends").await.1["backends"][0]["id"], "app");
    assert_eq!(root.get("/admin/proxy/routes").await.1["routes"][0]["id"], "all");
    assert_eq!(root.get("/admin/proxy/status").await.1["routes"][0]["available"], json!(["app"]));

    root.post("/admin/proxy/backends/app/drain", Value::Null).await;
    assert_eq!(get(proxy).await, (503, "no backend is available: of 1 backends, 1 draining\n".into()));
    let (status, refused) = root.put("/admin/proxy/backends/app", json!({ "address": two })).await;
    assert_eq!(status, 200, "{refused}");
    assert_eq!(get(proxy).await.1, "two");

    let (_, audited) = root.get("/admin/audit?action=proxy").await;
    let records = audited["records"].as_array().unwrap();
    assert_eq!((records.len(), &records[0]["before"]["draining"]), (5, &json!(true)), "{audited}");
}

#[tokio::test]
async fn what_is_wrong_is_named_and_changes_nothing() {
    let server = server();
    let (root, proxy) = (with(&server, &admin(&server).await), server.proxy_addresses()[0]);
    let app = json!({ "address": backend("one").to_string() });
    assert_eq!(root.put("/admin/proxy/backends/app", app).await.0, 200);
    assert_eq!(root.put("/admin/proxy/routes/all", json!({ "backend_pool": ["app"] })).await.0, 200);
    for (path, body, expected) in [
        ("routes/x", json!({ "backend_pool": ["app", "gone"] }), "there is no backend \\\"gone\\\""),
        ("routes/x", json!({ "backend_pool": ["app"], "algorithm": "fastest" }), "algorithm"),
        ("routes/x", json!({ "backend_pool": ["app"], "path": "/x" }), "'path' was unexpected"),
        ("backends/x", json!({ "address": "nonsense" }), "is not a host and a port"),
        ("backends/x", json!({}), "address"),
        ("backends/x", json!({ "address": "a:1", "tls": { "ca": "/missing.pem" } }), "/missing.pem"),
        ("backends/a%20b", json!({ "address": "a:1" }), "must have 1 to 64 letters"),
    ] {
        let (status, answer) = root.put(&format!("/admin/proxy/{path}"), body.clone()).await;
        assert_eq!(status, 400, "{path} {body}: {answer}");
        assert!(answer.to_string().contains(expected), "{expected} is not in {answer}");
    }
    assert_eq!(root.put("/admin/proxy/routes/all", json!({ "backend_pool": ["app"] })).await.0, 200);
    let (status, used) = root.delete("/admin/proxy/backends/app").await;
    assert!(status == 400 && used.to_string().contains("routes.all.backend_pool"), "{status} {used}");
    assert_eq!(root.delete("/admin/proxy/backends/gone").await.0, 404);
    assert_eq!(get(proxy).await.1, "one");
    let ann = text(&logged_in(&server, "ann").await["accessToken"]);
    assert_eq!(with(&server, &ann).get("/admin/proxy/status").await.0, 403);
    assert_eq!(with(&server, "").get("/admin/proxy/status").await.0, 401);
}

#[tokio::test]
async fn a_missing_ca_file_fails_only_its_backend_and_only_until_it_is_there() {
    let (server, home, (cert, key)) = (server(), tempfile::tempdir().unwrap(), crate::tls::files("proxy"));
    let root = with(&server, &admin(&server).await);
    let (ca, moved) = (home.path().join("ca.pem"), home.path().join("moved.pem"));
    std::fs::copy(&cert, &ca).unwrap();
    let secure = server_with(|config| (config.gateway.tls.cert, config.gateway.tls.key) = (cert, key));
    let backends = json!({
        "secure": { "address": secure.address(), "tls": { "ca": ca }, "health": { "path": "" } },
        "plain": { "address": backend("one").to_string() },
    });
    let config =
        |pool: &str| json!({ "backends": backends, "routes": { "all": { "backend_pool": [pool] } } });
    assert_eq!(root.put("/admin/proxy/config", config("plain")).await.0, 200);
    std::fs::rename(&ca, &moved).unwrap();
    let second = follow(&server);
    assert_eq!(get(second.addresses()[0]).await, (200, "one".into()));
    assert_eq!(root.put("/admin/proxy/config", config("secure")).await.0, 200);
    found("its requests fail", async || (get(second.addresses()[0]).await.0 >= 502).then_some(())).await;
    std::fs::rename(&moved, &ca).unwrap();
    let (expected, _) = get(server.proxy_addresses()[0]).await;
    assert!(expected < 500, "{expected}");
    found("it answers", async || (get(second.addresses()[0]).await.0 == expected).then_some(())).await;
}

/// Another proxy on the store of a server.
fn follow(server: &TestServer) -> Arc<Proxy> {
    let options = ProxyOptions { listen: "127.0.0.1:0".into(), ..ProxyOptions::default() };
    let second = Proxy::start(ProxySockets::bind(&options).unwrap(), &options, &Default::default()).unwrap();
    let second = Arc::new(second);
    tokio::spawn(ProxyRecords::new(Arc::clone(&second), server.store(), None).follow());
    second
}

#[tokio::test]
async fn a_stored_route_that_cannot_be_used_denies_its_requests_and_no_others() {
    let server = server();
    let (root, proxy) = (with(&server, &admin(&server).await), server.proxy_addresses()[0]);
    root.put("/admin/proxy/backends/app", json!({ "address": backend("one").to_string() })).await;
    for (name, value) in [("of_a_newer_version", json!(1)), ("headers", json!({ "x-token": "secret\n" }))] {
        for (path, status) in [("/other", 200), ("/", 403)] {
            let route =
                json!({ "backend_pool": ["unreadable"], "path_match": path, name: value }).to_string();
            let set =
                store::Command::set(&b"proxy:route:guarded"[..], store::Value::json(route.into_bytes()));
            server.store().run(set).await.unwrap().unwrap();
            assert_eq!(root.put("/admin/proxy/routes/all", json!({ "backend_pool": ["app"] })).await.0, 200);
            assert_eq!(get(proxy).await.0, status, "{name} at {path}");
        }
        let mut shown =
            root.post("/api/v1/rpc/proxy:getRoute", json!({ "id": "guarded" })).await.1["data"].take();
        shown.as_object_mut().unwrap().remove("id");
        let edit = json!({ "id": "guarded", "route": { "backend_pool": ["app"] }, "expected": shown });
        let (status, answer) = root.post("/api/v1/rpc/proxy:setRoute", edit).await;
        assert!(status == 409 && answer.to_string().contains("replace it"), "{answer}");
        root.delete("/admin/proxy/routes/guarded").await;
        assert_eq!(get(proxy).await.0, 200);
    }
}

#[tokio::test]
async fn several_proxies_on_one_store_follow_each_other() {
    let server = server();
    let (root, second) = (with(&server, &admin(&server).await), follow(&server));
    let config = json!({
        "backends": { "app": { "address": backend("one").to_string() } },
        "routes": { "all": { "backend_pool": ["app"] } },
    });
    let (status, set) = root.put("/admin/proxy/config", config).await;
    assert_eq!(status, 200, "{set}");
    until("the other proxy has it", || second.config().routes.len() == 1).await;
    assert_eq!(get(second.addresses()[0]).await.1, "one");
    assert_eq!(get(server.proxy_addresses()[0]).await.1, "one");
}

#[tokio::test]
async fn the_configuration_outlives_the_process_and_may_be_a_file() {
    let sample: ProxyConfig = toml::from_str(include_str!("../../configs/proxy.toml")).unwrap();
    sample.validate().unwrap();
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("proxy.toml");
    let write = |address: SocketAddr| {
        let text =
            format!("[backends.app]\naddress = \"{address}\"\n[routes.all]\nbackend_pool = [\"app\"]\n");
        std::fs::write(&file, text).unwrap();
    };
    write(backend("one"));
    let path = file.clone();
    let server = server_with(|config| {
        config.proxy.listen = "127.0.0.1:0".into();
        config.proxy.file = path;
    });
    let proxy = server.proxy_addresses()[0];
    assert_eq!(get(proxy).await.1, "one");
    write(backend("two"));
    found("the change is used", async || (get(proxy).await.1 == "two").then_some(())).await;
    std::fs::write(&file, "[routes.all]\nbackend_pool = [\"gone\"]\n").unwrap();
    let root = with(&server, &admin(&server).await);
    let (status, refused) = root.put("/admin/proxy/backends/x", json!({ "address": "a:1" })).await;
    assert!(status == 409 && refused.to_string().contains("proxy.toml"), "{refused}");
    assert_eq!(get(proxy).await.1, "two", "a wrong file changes nothing");
}

/// The server behind the proxy is killed and comes back on another port: the client goes on where
/// it was, without knowing of either.
#[tokio::test]
async fn a_session_through_the_proxy_survives_the_death_of_its_server() {
    let directory = tempfile::tempdir().unwrap();
    let first = Server::start(directory.path());
    let options = ProxyOptions { listen: "127.0.0.1:0".into(), ..ProxyOptions::default() };
    let proxy = Proxy::start(ProxySockets::bind(&options).unwrap(), &options, &Default::default()).unwrap();
    let lead = async |server: &Server| {
        let address = server.url.trim_start_matches("ws://").trim_end_matches("/ws");
        let route = Route { backend_pool: vec!["helios".into()], ..Route::default() };
        let config = ProxyConfig {
            backends: [("helios".to_owned(), Backend::new(address))].into(),
            routes: [("all".to_owned(), route)].into(),
        };
        proxy.apply(config).await.unwrap();
    };
    lead(&first).await;
    let mut ann = MockStarling::connect(&format!("ws://{}/ws", proxy.addresses()[0])).await;
    let session = ann.session().to_owned();
    ann.request("starling:set", json!({ "name": "cart", "value": [1] })).await.unwrap();
    first.kill();
    let lost = ann.peer().expect(|_| false).await;
    assert!(lost.is_err());
    ann.cut();
    let second = Server::start(directory.path());
    lead(&second).await;
    assert!(ann.resume().await.recovered);
    assert_eq!(ann.session(), session);
    let kept = ann.request("starling:get", json!({ "name": "cart" })).await.unwrap();
    assert_eq!(kept, json!({ "value": [1] }));
}

#[tokio::test]
async fn a_proxy_starts_with_one_command() {
    let directory = tempfile::tempdir().unwrap();
    let to = backend("one").to_string();
    let mut command = Command::new(env!("CARGO_BIN_EXE_helios"));
    command.args(["proxy", "--to", &to, "--listen", ":0", "--admin", ":0"]).current_dir(directory.path());
    let mut child = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines().map_while(Result::ok);
    let reported =
        lines.find_map(|line| line.split_once("Proxy  ").map(|(_, url)| url.trim().to_owned())).unwrap();
    let proxy = reported.trim_start_matches("http://").trim_end_matches('/').parse().unwrap();
    assert_eq!(get(proxy).await, (200, "one".into()));
    send_signal(&child, "-TERM");
    assert!(tokio::task::spawn_blocking(move || child.wait()).await.unwrap().unwrap().success());
}

#[tokio::test]
async fn backends_and_routes_change_from_the_command_line() {
    let server = server();
    let (token, url) = (admin(&server).await, server.ws_url().to_owned());
    let run = async |arguments: &'static [&'static str], last: &str| {
        let (token, url, last) = (token.clone(), url.clone(), last.to_owned());
        let run = move || {
            let mut command = Command::new(env!("CARGO_BIN_EXE_helios"));
            command.arg("proxy").args(arguments).args((!last.is_empty()).then_some(last));
            let output = command.env("HELIOS_URL", url).env("HELIOS_KEY", token).output().unwrap();
            assert!(output.status.success(), "{output:?}");
            String::from_utf8(output.stdout).unwrap()
        };
        tokio::task::spawn_blocking(run).await.unwrap()
    };
    run(&["backends", "set", "app", "--weight", "3"], &backend("one").to_string()).await;
    run(&["routes", "set", "site", "--to", "app", "--path", "/*"], "").await;
    assert_eq!(get(server.proxy_addresses()[0]).await.1, "one");
    run(&["backends", "set", "app", "--zone", "a"], "").await;
    let listed = run(&["backends"], "").await;
    assert!(listed.lines().nth(1).unwrap().starts_with("app  ") && listed.contains("ready"), "{listed}");
    assert!(run(&["routes"], "").await.contains("round-robin"));
    let config = run(&["apply"], concat!(env!("CARGO_MANIFEST_DIR"), "/configs/proxy.toml")).await;
    assert_eq!(config, "2 backends and 2 routes are in use.\n");
    assert!(run(&["status"], "").await.contains("route api  ->  app-1"));
}

#[tokio::test]
async fn concurrent_commands_keep_the_changes_of_each_other() {
    let server = server();
    let token = admin(&server).await;
    let root = with(&server, &token);
    for id in ["a", "b", "c", "d"] {
        root.post("/admin/proxy/backends", json!({ "id": id, "address": "127.0.0.1:9" })).await;
        let lines = [
            format!("backends set {id} --weight 5"),
            format!("backends set {id} --health /up"),
            format!("backends drain {id}"),
            format!("routes set {id} --to {id} --host {id}.test"),
            format!("routes set {id} --to {id} --path /{id}"),
        ];
        let children = lines.map(|line| {
            let mut command = crate::cli::helios(&["proxy"]);
            command.args(line.split(' ')).env("HELIOS_URL", server.ws_url()).env("HELIOS_KEY", &token);
            command.spawn().unwrap()
        });
        assert_eq!(children.map(|mut child| child.wait().unwrap().success()), [true; 5]);
        let (_, config) = root.get("/admin/proxy/config").await;
        let (backend, route) = (&config["backends"][id], &config["routes"][id]);
        assert_eq!(
            json!([backend["weight"], backend["health"]["path"], backend["draining"]]),
            json!([5, "/up", true])
        );
        assert_eq!(route["host_match"], format!("{id}.test"));
        assert_eq!(route["path_match"], format!("/{id}"));
    }
}

#[tokio::test]
async fn one_of_two_concurrent_posts_creates_a_record() {
    let server = server();
    let root = with(&server, &admin(&server).await);
    for (path, record) in [
        ("/admin/proxy/backends", json!({ "id": "app", "address": "127.0.0.1:9" })),
        ("/admin/proxy/routes", json!({ "id": "all", "backend_pool": ["app"] })),
    ] {
        let ((one, _), (other, _)) = tokio::join!(root.post(path, record.clone()), root.post(path, record));
        assert_eq!((one.min(other), one.max(other)), (200, 409), "{path}");
    }
}
