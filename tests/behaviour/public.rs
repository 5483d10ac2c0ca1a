//! `helios serve --public DIR`: the files of an application.

use std::fs;

use helios::config::{Config, ConfigSources};
use helios::testing::TestServer;
use tempfile::TempDir;

use crate::cli::Process;
use crate::http::{Answer, agent, ask, get};

const PAGE: (&str, &str) = ("accept", "text/html,application/xhtml+xml");

fn application() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str, text: &str| fs::write(folder.path().join(name), text).unwrap();
    file("index.html", "<!doctype html><title>chat</title>");
    file("app.js", &"console.log('hello');\n".repeat(100));
    file("app.js.br", "compressed ahead of time");
    file(".env", "SECRET=1");
    fs::create_dir(folder.path().join("help")).unwrap();
    file("help/index.html", "the documents");
    std::os::unix::fs::symlink("/etc/passwd", folder.path().join("link.txt")).unwrap();
    folder
}

fn serve(folder: &TempDir) -> TestServer {
    let directory = folder.path().to_owned();
    TestServer::start_with(move |config| config.gateway.public_dir = directory, |builder| builder)
}

#[tokio::test]
async fn files_have_types_tags_and_ranges() {
    let folder = application();
    let server = serve(&folder);
    let (status, headers, body) = get(&server, "/").await;
    assert_eq!((status, headers["content-type"].as_str()), (200, "text/html; charset=utf-8"));
    assert!(body.contains("<title>chat"));
    // An application may have scripts in its pages.
    assert!(!headers["content-security-policy"].contains("script-src"), "{headers:?}");
    assert!(!headers["content-security-policy"].contains("default-src"), "{headers:?}");
    let (status, headers, body) = get(&server, "/app.js").await;
    assert_eq!((status, body.len(), headers["cache-control"].as_str()), (200, 2_200, "no-cache"));
    let tag = headers["etag"].clone();
    assert_eq!(ask(&server, "GET", "/app.js", &[("if-none-match", &tag)]).await.0, 304);
    let (status, headers, body) = ask(&server, "GET", "/app.js", &[("range", "bytes=0-10")]).await;
    assert_eq!((status, body.as_str()), (206, "console.log"));
    assert_eq!(headers["content-range"], "bytes 0-10/2200");
    assert_eq!(get(&server, "/help/").await.2, "the documents");
}

#[tokio::test]
async fn what_lies_compressed_beside_a_file_is_sent() {
    let folder = application();
    let server = serve(&folder);
    let request = ureq::http::Request::get(format!("{}/app.js", server.http_url()));
    let request = request.header("accept-encoding", "br").body(()).unwrap();
    let answer =
        tokio::task::spawn_blocking(move || crate::http::agent().run(request).unwrap()).await.unwrap();
    assert_eq!(answer.headers()["content-encoding"], "br");
    assert_eq!(answer.headers()["content-length"], "24");
}

#[tokio::test]
async fn a_page_that_does_not_exist_is_the_applications_and_nothing_else_is() {
    let folder = application();
    let server = serve(&folder);
    let (status, _, body) = ask(&server, "GET", "/rooms/lobby", &[PAGE]).await;
    assert_eq!(status, 200);
    assert!(body.contains("<title>chat"), "{body}");
    let missing =
        |(status, _, body): Answer| assert!(status == 404 && body.contains("NOT_FOUND"), "{status} {body}");
    missing(get(&server, "/rooms/lobby").await);
    missing(ask(&server, "GET", "/nothing.js", &[PAGE]).await);
    missing(ask(&server, "GET", "/api/v1/nothing", &[PAGE]).await);
    missing(ask(&server, "POST", "/rooms/lobby", &[PAGE]).await);
    for hidden in ["/.env", "/link.txt", "/../../etc/passwd", "/%2e%2e/%2e%2e/etc/passwd"] {
        let (status, _, body) = get(&server, hidden).await;
        assert!(
            matches!(status, 400 | 403 | 404) && !body.contains("SECRET") && !body.contains("root:"),
            "{hidden}"
        );
    }
    assert_eq!(get(&server, "/health").await.0, 200, "the server's own paths stay");
}

#[test]
fn a_directory_that_cannot_be_served_is_named() {
    let problem = |public: &str, data: &str| {
        let mut base = Config::default();
        (base.gateway.public_dir, base.store.data_dir) = (public.into(), data.into());
        ConfigSources { base, ..ConfigSources::default() }.load().map(drop).unwrap_err().to_string()
    };
    let text = problem("/no/such/place", "data");
    assert!(text.contains("gateway.public_dir: there is no directory /no/such/place"), "{text}");
    let folder = application();
    let public = folder.path().to_str().unwrap();
    let text = problem(public, &format!("{public}/data"));
    assert!(text.contains("store.data_dir") && text.contains("public"), "{text}");
}

#[tokio::test]
async fn a_deployment_may_swap_a_link_to_the_directory() {
    let (home, old, new) = (tempfile::tempdir().unwrap(), application(), application());
    fs::write(new.path().join("app.js"), "new").unwrap();
    let current = home.path().join("current");
    std::os::unix::fs::symlink(&old, &current).unwrap();
    let server =
        TestServer::start_with(|config| config.gateway.public_dir = current.clone(), |builder| builder);
    assert_eq!(get(&server, "/app.js").await.0, 200);
    fs::remove_file(&current).unwrap();
    assert_eq!(get(&server, "/Cargo.toml").await.0, 404, "the working directory is not served instead");
    std::os::unix::fs::symlink(&new, &current).unwrap();
    assert_eq!(get(&server, "/app.js").await.2, "new");
}

#[tokio::test]
async fn the_data_is_not_served_after_a_link_is_swapped_to_its_parent() {
    let (home, release) = (tempfile::tempdir().unwrap(), application());
    let (current, data) = (home.path().join("current"), home.path().join("data"));
    std::os::unix::fs::symlink(&release, &current).unwrap();
    let configure =
        |config: &mut Config| (config.gateway.public_dir, config.store.data_dir) = (current.clone(), data);
    let server = TestServer::start_with(configure, |builder| builder);
    fs::remove_file(&current).and_then(|()| std::os::unix::fs::symlink(&home, &current)).unwrap();
    assert!(current.join("data/manifest.json").exists());
    assert_eq!(get(&server, "/data/manifest.json").await.0, 404);
}

#[test]
fn neither_a_later_backup_nor_the_configuration_nor_its_secrets_are_served() {
    let folder = application();
    let at = |name: &str| folder.path().join(name).display().to_string();
    fs::write(at("secret"), "a password").unwrap();
    let config = format!("atlas.password_file = {:?}\nbackup.to = {:?}", at("secret"), at("backups"));
    fs::write(at("helios.toml"), config).unwrap();
    let server =
        Process::with("private-files", &["serve", "--config", &at("helios.toml"), "--public", &at("")], &[]);
    fs::create_dir(at("backups")).and_then(|()| fs::write(at("backups/log"), "keys")).unwrap();
    for (path, status) in [("/app.js", 200), ("/backups/log", 404), ("/helios.toml", 404), ("/%73ecret", 404)]
    {
        let url = server.url.replace("ws:", "http:").replace("/ws", path);
        assert_eq!(agent().get(url).call().unwrap().status(), status, "{path}");
    }
}

#[tokio::test]
async fn neither_logs_nor_private_keys_are_served() {
    let folder = application();
    let at = |name: &str| folder.path().join(name);
    let private = ["server.log", "spans", "ca-key.pem", "node-key.pem", "proxy.key"];
    let siblings = ["server.log.2.gz", "server.log-20270101", "proxy.key~", "other-key.pem"];
    let public = ["ca.pem", "app.js.2", "spans.html", "help/public-key.pem"];
    for name in private.into_iter().chain(siblings).chain(public) {
        fs::write(at(name), "text").unwrap();
    }
    fs::hard_link(at("node-key.pem"), at("help/link.pem")).unwrap();
    let configure = |config: &mut Config| {
        config.gateway.public_dir = at("");
        config.telemetry.log_file = at("server.log");
        config.telemetry.traces.endpoint = format!("file:{}", at("spans").display());
        let tls = &mut config.cluster.tls;
        (tls.ca, tls.cert, tls.key) = (at("ca.pem"), at("node.pem"), at("node-key.pem"));
        let mut tls = config.gateway.tls.clone();
        (tls.cert, tls.key) = (at("proxy.pem"), at("proxy.key"));
        config.proxy.certificates.push(tls);
    };
    let server = TestServer::start_with(configure, |builder| builder);
    for (names, status) in [(&private[..], 404), (&["help/link.pem"], 404), (&siblings, 404), (&public, 200)]
    {
        for name in names {
            assert_eq!(ask(&server, "GET", &format!("/{name}"), &[]).await.0, status, "{name}");
        }
    }
}

#[tokio::test]
async fn neither_a_redirect_nor_the_fallback_page_leads_outside() {
    let folder = application();
    fs::rename(folder.path().join("link.txt"), folder.path().join("index.html")).unwrap();
    let server = serve(&folder);
    assert_eq!(ask(&server, "GET", "/rooms/1", &[PAGE]).await.0, 404);
    let index = folder.path().join("index.html");
    fs::remove_file(&index).and_then(|()| std::os::unix::fs::symlink("help/index.html", &index)).unwrap();
    assert_eq!(ask(&server, "GET", "/", &[PAGE]).await.2, "the documents");
    let request = agent().get(format!("{}//help?page=2", server.http_url()));
    assert_eq!(
        request.config().max_redirects(0).build().call().unwrap().headers()["location"],
        "/help/?page=2"
    );
}
