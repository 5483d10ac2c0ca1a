//! A real TLS handshake on the same actor.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use helios::app::Helios;
use helios::client::{Client, ClientOptions, ConnectError};
use helios::config::Config;
use helios::testing::TestServer;
use serde_json::json;

pub(crate) fn files(name: &str) -> (PathBuf, PathBuf) {
    let made =
        rcgen::generate_simple_self_signed(vec!["127.0.0.1".to_owned(), "localhost".to_owned()]).unwrap();
    let path = |kind: &str| {
        Path::new(env!("CARGO_TARGET_TMPDIR"))
            .join(format!("helios-tls-{name}-{}-{kind}.pem", std::process::id()))
    };
    let (cert, key) = (path("cert"), path("key"));
    fs::write(&cert, made.cert.pem()).unwrap();
    fs::write(&key, made.signing_key.serialize_pem()).unwrap();
    (cert, key)
}

#[tokio::test]
async fn sockets_work_over_tls_as_without() {
    let (cert, key) = files("works");
    let (for_server, for_peer) = ((cert.clone(), key.clone()), cert.clone());
    let server = TestServer::start_with(
        move |config| {
            config.gateway.tls.cert = for_server.0;
            config.gateway.tls.key = for_server.1;
        },
        |builder| builder,
    );
    assert!(server.ws_url().starts_with("wss://"));
    for msgpack in [false, true] {
        let options = ClientOptions { ca: Some(for_peer.clone()), msgpack, ..ClientOptions::default() };
        let mut peer = server.connect(&options).await;
        peer.receive().await.unwrap();
        // Larger than a TLS record and than any socket buffer.
        let data = json!("x".repeat(900_000));
        assert_eq!(peer.request("demo:echo", &data).await.unwrap(), data);
        for n in 0..100 {
            assert_eq!(peer.request("demo:echo", &json!(n)).await.unwrap(), json!(n));
        }
        peer.close().await.unwrap();
    }
    let stranger = Client::connect(server.ws_url(), &ClientOptions::default()).await;
    assert!(matches!(stranger, Err(ConnectError::Unreachable { .. })), "an unknown authority is not trusted");
    [cert, key].iter().for_each(|path| fs::remove_file(path).unwrap());
}

#[test]
fn wrong_files_are_named() {
    let (cert, key) = files("wrong");
    let (_, other) = files("other");
    let empty =
        Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("helios-tls-{}-empty.pem", std::process::id()));
    fs::write(&empty, "nothing").unwrap();
    let missing = PathBuf::from("no/such/file.pem");
    for (cert, key, text) in [
        (&missing, &key, "no/such/file.pem cannot be read as a PEM file with a certificate"),
        (&cert, &missing, "no/such/file.pem cannot be read as a PEM file with a private key"),
        (&empty, &key, "holds no certificate"),
        (&cert, &other, "the certificate and the key do not work together"),
    ] {
        let mut config = Config::default();
        config.gateway.listen.set_port(0);
        config.store.data_dir = std::env::temp_dir();
        (config.gateway.tls.cert, config.gateway.tls.key) = (cert.clone(), key.clone());
        let started = actix_rt::System::new().block_on(Helios::builder().config(config).start());
        let problem = started.map(drop).expect_err("it does not start").to_string();
        assert!(problem.contains(text), "{problem}");
    }
}

#[tokio::test]
async fn a_certificate_that_has_signed_itself_is_trusted_by_its_file() {
    // An authority too, as `openssl req -x509` makes them.
    let mut about = rcgen::CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap();
    about.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let pair = rcgen::KeyPair::generate().unwrap();
    let directory = tempfile::tempdir().unwrap();
    let (cert, key) = (directory.path().join("cert.pem"), directory.path().join("key.pem"));
    fs::write(&cert, about.self_signed(&pair).unwrap().pem()).unwrap();
    fs::write(&key, pair.serialize_pem()).unwrap();
    let files_of = (cert.clone(), key);
    let server = TestServer::start_with(
        move |config| (config.gateway.tls.cert, config.gateway.tls.key) = files_of,
        |builder| builder,
    );
    let trusting = |ca: PathBuf| ClientOptions { ca: Some(ca), ..ClientOptions::default() };
    server.connect(&trusting(cert.clone())).await.receive().await.unwrap();
    let other_name = server.ws_url().replace("127.0.0.1", "127.0.0.2");
    let other_file = files("another").0;
    for (url, ca) in [(other_name.as_str(), cert), (server.ws_url(), other_file)] {
        let refused = Client::connect(url, &trusting(ca)).await;
        assert!(matches!(refused, Err(ConnectError::Unreachable { .. })), "{url}");
    }
}

/// Its streams would be outside the limits of connections and of memory.
#[test]
fn http2_is_not_offered() {
    let (cert, key) = files("alpn");
    let configure =
        move |config: &mut Config| (config.gateway.tls.cert, config.gateway.tls.key) = (cert, key);
    let server = TestServer::start_with(configure, |builder| builder);
    let mut curl = Command::new("curl");
    curl.args([
        "--noproxy",
        "*",
        "--insecure",
        "--http2",
        "-o",
        "/dev/null",
        "-w",
        "%{http_version} %{http_code}",
    ]);
    let output = curl.arg(format!("https://{}/health", server.address())).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stdout), "1.1 200");
}

#[test]
fn commands_trust_a_private_authority() {
    let (cert, key) = files("private");
    let server = crate::accounts::server_with(|config| {
        (config.gateway.tls.cert, config.gateway.tls.key) = (cert.clone(), key);
    });
    for arguments in [&["health"][..], &["top", "--count", "1"]] {
        let mut command = crate::cli::helios(arguments);
        assert!(!command.args(["--url", server.ws_url()]).output().unwrap().status.success());
        let output = command.env("SSL_CERT_FILE", &cert).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }
    let mut keys = crate::cli::helios(&["token", "key", "list", "--url", server.ws_url(), "--ca"]);
    let refusal = keys.arg(&cert).output().unwrap().stderr;
    assert!(String::from_utf8_lossy(&refusal).contains("token:keys"), "it has reached the server");
}

#[test]
fn the_doctor_tells_when_a_certificate_expires() {
    let home = tempfile::tempdir().unwrap();
    let [config, cert, key] = ["helios.toml", "cert.pem", "key.pem"].map(|name| home.path().join(name));
    let tls = format!("store.in_memory = true\ngateway.tls = {{ cert = {cert:?}, key = {key:?} }}");
    fs::write(&config, tls).unwrap();
    let (now, hours) = (fs::metadata(&config).unwrap().modified().unwrap(), std::time::Duration::from_hours);
    for (not_after, result, text) in [
        (now + hours(90 * 24 + 1), "ok", "expires in 90 days"),
        (now + hours(3 * 24 + 1), "warning", "expires in 3 days"),
        (now - hours(1), "error", "has expired"),
    ] {
        let (mut params, pair) = (rcgen::CertificateParams::default(), rcgen::KeyPair::generate().unwrap());
        params.not_after = not_after.into();
        fs::write(&cert, params.self_signed(&pair).unwrap().pem()).unwrap();
        fs::write(&key, pair.serialize_pem()).unwrap();
        let doctor = ["doctor", "--config", config.to_str().unwrap(), "--url", "http://127.0.0.1:1"];
        let (_, said) = crate::backups::run(&doctor, "");
        assert!(said.lines().any(|line| line.starts_with(result) && line.contains(text)), "{said}");
    }
}

#[test]
fn check_config_reads_the_files_that_the_options_name() {
    let home = tempfile::tempdir().unwrap();
    let run = |line: &str| {
        let output =
            crate::cli::helios(&Vec::from_iter(line.split(' '))).current_dir(&home).output().unwrap();
        (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    };
    assert!(run("cluster certs --nodes node-1 --out a").0 && run("cluster certs --nodes node-1 --out b").0);
    fs::write(home.path().join("proxy.toml"), "backends.a = { address = '127.0.0.1:1', tls.ca = 'typo' }")
        .unwrap();
    let node =
        |ca| format!("cluster.tls = {{ ca = '{ca}', cert = 'a/node-1.pem', key = 'a/node-1-key.pem' }}");
    const UNTRUSTED: &str = "a/node-1.pem fails verification against b/ca.pem";
    for (config, text) in [
        ("gateway.tls = { cert = 'a/node-1.pem', key = 'b/node-1-key.pem' }", "do not work together"),
        ("atlas.tls = { cert = 'a/node-1.pem', key = 'missing.pem' }", "is fine"),
        ("atlas = { listen = '127.0.0.1:0', tls = { cert = 'no.pem', key = 'no.pem' } }", "no.pem"),
        ("proxy = { listen = '127.0.0.1:0', file = 'proxy.toml' }", "typo"),
        (&node("a/ca.pem"), "is fine"),
        (&node("b/ca.pem"), UNTRUSTED),
    ] {
        fs::write(home.path().join("helios.toml"), config).unwrap();
        let (is_fine, said) = run("check-config --config helios.toml");
        assert!(said.contains(text) && is_fine == (text == "is fine"), "{config}: {said}");
    }
    assert!(run("doctor --config helios.toml --url http://127.0.0.1:1").1.contains(UNTRUSTED));
}
