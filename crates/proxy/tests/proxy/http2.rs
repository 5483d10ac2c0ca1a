//! HTTP/2 to clients and to backends, with and without TLS.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use base::DurationOption;
use listener::TlsOptions;
use parking_lot::Mutex;
use proxy::{Backend as Record, ProxyConfig, ProxyOptions, Route, UpstreamTls};

use super::backend::Backend;
use super::setup::{Answer, Server, eventually, options, start, start_with};

pub(super) fn curl(arguments: &[&str]) -> String {
    let output =
        Command::new("curl").args(["-s", "--max-time", "20", "--noproxy", "*"]).args(arguments).output();
    let output = output.unwrap();
    assert!(output.status.success(), "curl {arguments:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// A certificate for a name, in files.
pub(super) fn certificate(directory: &std::path::Path, name: &str) -> TlsOptions {
    let made = rcgen::generate_simple_self_signed([name.to_owned()]).unwrap();
    let (cert, key) = (directory.join(format!("{name}.pem")), directory.join(format!("{name}.key")));
    std::fs::write(&cert, made.cert.pem()).unwrap();
    std::fs::write(&key, made.signing_key.serialize_pem()).unwrap();
    TlsOptions { cert, key }
}

#[test]
fn clients_may_speak_http2_without_tls() {
    let backend = Backend::start("one");
    let server = start(&[&backend]);
    let url = |path: &str| format!("http://{}{path}", server.address);
    let reported = "%{http_version} %{http_code}";
    assert_eq!(curl(&["--http2-prior-knowledge", "-w", reported, &url("/")]), "one2 200");
    assert_eq!(curl(&["--http2-prior-knowledge", "-d", "wiki", &url("/echo")]), "wiki");
    assert_eq!(
        curl(&["--http2-prior-knowledge", "-d", "wiki", "-H", "content-length:", &url("/echo")]),
        "wiki"
    );
    assert_eq!(
        curl(&["--http2-prior-knowledge", "-I", "-w", reported, "-o", "/dev/null", &url("/big/50")]),
        "2 200"
    );
    assert_eq!(curl(&["--http2-prior-knowledge", &url("/drip/2")]), "data: 0\ndata: 1\n");
    // The proxy's own answers to HEAD, and empty ones of the backend, which leave its connection
    // usable.
    let own = ["--http2-prior-knowledge", "-I", "--path-as-is", "-w", "%{http_code}", "-o", "/dev/null"];
    assert_eq!(curl(&[&own[..], &[&url("/a/..")]].concat()), "400");
    let before = backend.connections();
    for _ in 0..5 {
        assert_eq!(curl(&["--http2-prior-knowledge", "-w", "%{http_code}", &url("/empty")]), "304");
    }
    assert!(backend.connections() <= before + 2, "at most one for each thread");
    let head = curl(&["--http2-prior-knowledge", "-b", "a=b; c=d", &url("/head")]);
    assert!(
        head.contains(&format!("host: {}", server.address)) && head.contains("cookie: a=b; c=d"),
        "{head}"
    );
    assert_eq!(
        curl(&[
            "--http2-prior-knowledge",
            "--path-as-is",
            "-w",
            "%{http_code}",
            "-o",
            "/dev/null",
            &url("/../a")
        ]),
        "400"
    );
}

#[test]
fn certificates_are_chosen_by_name_and_loaded_again() {
    let directory = tempfile::tempdir().unwrap();
    let (a, b) = (certificate(directory.path(), "a.test"), certificate(directory.path(), "b.test"));
    let backend = Backend::start("one");
    let tls = ProxyOptions {
        listen: String::new(),
        listen_tls: "127.0.0.1:0".into(),
        certificates: vec![a.clone(), b.clone()],
        ..ProxyOptions::default()
    };
    let server = start_with(&tls, &[&backend], Route::default());
    let port = server.address.port();
    let ask = |name: &str, ca: &TlsOptions, more: &[&str]| {
        let (resolve, url) = (format!("{name}:{port}:127.0.0.1"), format!("https://{name}:{port}/head"));
        let ca = ca.cert.to_string_lossy().into_owned();
        curl(&[&["--resolve", &resolve, "--cacert", &ca, "-w", "%{http_version}"], more, &[&url]].concat())
    };
    let answer = ask("a.test", &a, &[]);
    assert!(answer.contains("x-forwarded-proto: https") && answer.ends_with("2"), "{answer}");
    assert!(ask("b.test", &b, &["--http1.1"]).ends_with("1.1"));
    // A new certificate for b.test in the same files.
    certificate(directory.path(), "b.test");
    eventually("it is used", || {
        let url = format!("https://b.test:{port}/");
        let ca = b.cert.to_string_lossy().into_owned();
        let resolve = format!("b.test:{port}:127.0.0.1");
        let mut tried = Command::new("curl");
        tried.args(["-s", "--noproxy", "*", "--resolve", &resolve, "--cacert", &ca, &url]);
        tried.output().unwrap().status.success()
    });
}

/// One proxy behind another: the second is the backend that speaks HTTP/2 and TLS.
#[test]
fn backends_may_speak_http2_with_and_without_tls() {
    let directory = tempfile::tempdir().unwrap();
    let certificate = certificate(directory.path(), "inner.test");
    let backend = Backend::start("one");
    let both = ProxyOptions {
        listen_tls: "127.0.0.1:0".into(),
        certificates: vec![certificate.clone()],
        trusted_proxies: vec!["127.0.0.1".into()],
        ..options()
    };
    let inner = start_with(&both, &[&backend], Route::default());
    let outer = start(&[]);
    let tls = Some(UpstreamTls { ca: certificate.cert, name: "inner.test".into() });
    for (http2, tls) in [(true, None), (false, tls.clone()), (true, tls)] {
        let address = inner.proxy.addresses()[usize::from(tls.is_some())];
        let record = Record { http2, tls, ..Record::new(address.to_string()) };
        let route = Route { backend_pool: vec!["inner".into()], ..Route::default() };
        outer.apply(ProxyConfig {
            backends: [("inner".to_owned(), record)].into(),
            routes: [("all".to_owned(), route)].into(),
        });
        let head = outer.get("/head");
        assert_eq!(head.status(), 200, "{head:?}");
        assert!(
            head.body().contains("x-forwarded-for: 127.0.0.1\r\nx-forwarded-for: 127.0.0.1\r\n"),
            "{head:?}"
        );
        let echo =
            outer.ask("POST /echo HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: 4\r\n\r\nwiki");
        assert_eq!(echo.body(), "wiki", "{echo:?}");
        let expecting = "POST /echo HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 4\r\nConnection: close\r\n\r\n";
        let mut stream = outer.connect();
        stream.write_all(expecting.as_bytes()).unwrap();
        let mut interim = [0; 25];
        stream.read_exact(&mut interim).unwrap();
        assert_eq!(&interim, b"HTTP/1.1 100 Continue\r\n\r\n");
        stream.write_all(b"wiki").unwrap();
        assert_eq!(Answer::read(&mut stream).body(), "wiki");
        let mut limited = outer.proxy.config();
        limited.routes.get_mut("all").unwrap().body_bytes_max = Some(base::ByteSize(8));
        outer.apply(limited.clone());
        for _ in 0..6 {
            let large = "POST /echo HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n9\r\n123456789\r\n0\r\n\r\n";
            assert_eq!(outer.ask(large).status(), 413, "the client's fault, not the backend's");
        }
        let mut hasty = outer.proxy.config();
        hasty.routes.get_mut("all").unwrap().response_timeout = Some(DurationOption::millis(100));
        outer.apply(hasty);
        let half = outer.ask("POST /echo HTTP/1.1\r\nHost: a\r\nContent-Length: 8\r\n\r\nhalf");
        assert_eq!(half.status(), 408, "{half:?}");
        outer.apply(limited);
        let mut upgraded = outer.connect();
        let head = "GET /upgrade HTTP/1.1\r\nHost: a\r\nConnection: upgrade\r\nUpgrade: shout\r\n\r\n";
        upgraded.write_all(head.as_bytes()).unwrap();
        let mut first = [0; 12];
        upgraded.read_exact(&mut first).unwrap();
        assert_eq!(&first, b"HTTP/1.1 101", "also where other requests use HTTP/2");
        let events = outer.get("/drip/2");
        assert!(events.text.ends_with("0\r\ndigest: abc\r\n\r\n"), "{events:?}");
        eventually("health checks pass", || outer.backend("inner").last_checked.is_some());
        assert!(outer.backend("inner").last_failure.is_none(), "{:?}", outer.backend("inner"));
    }
}

#[test]
fn a_client_that_does_not_read_stalls_no_other_on_a_shared_connection() {
    let backend = Backend::start("one");
    let (inner, outer) =
        (start(&[&backend]), start_with(&ProxyOptions { workers: 1, ..options() }, &[], Route::default()));
    let record = Record { http2: true, ..Record::new(inner.address.to_string()) };
    let route = Route { backend_pool: vec!["inner".into()], ..Route::default() };
    outer.apply(ProxyConfig {
        backends: [("inner".to_owned(), record)].into(),
        routes: [("all".to_owned(), route)].into(),
    });
    let (mut nameless, mut status) = (outer.connect(), [0; 12]);
    nameless.write_all(b"GET / HTTP/1.1\r\nHost:\r\n\r\n").unwrap();
    nameless.read_exact(&mut status).unwrap();
    assert_eq!(&status, b"HTTP/1.1 200", "an empty host is no failure of the backend");
    let mut deaf = outer.connect();
    deaf.write_all(b"GET /big/100000000 HTTP/1.1\r\nHost: a\r\n\r\n").unwrap();
    deaf.read_exact(&mut [0; 12]).unwrap();
    // Together far more than the buffers of the first client hold.
    for _ in 0..20 {
        assert_eq!(outer.get("/big/2000000").body().len(), 2_000_000);
    }
}

/// A proxy with one thread, and the HTTP/2 backend `own` whose connections `serve` handles.
fn in_front_of<F>(serve: impl Fn(tokio::net::TcpStream) -> F + Send + 'static) -> Server
where
    F: Future<Output = ()> + Send + 'static,
{
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let record = Record { http2: true, ..Record::new(listener.local_addr().unwrap().to_string()) };
    thread::spawn(move || {
        listener.set_nonblocking(true).unwrap();
        tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
            let listener = tokio::net::TcpListener::from_std(listener).unwrap();
            while let Ok((socket, _)) = listener.accept().await {
                tokio::spawn(serve(socket));
            }
        });
    });
    let outer = start_with(&ProxyOptions { workers: 1, ..options() }, &[], Route::default());
    let route = Route { backend_pool: vec!["own".into()], ..Route::default() };
    outer.apply(ProxyConfig {
        backends: [("own".to_owned(), record)].into(),
        routes: [("all".to_owned(), route)].into(),
    });
    outer
}

#[test]
fn stalled_uploads_that_take_all_streams_of_a_connection_delay_nobody() {
    for streams_max in [1, 3] {
        let seen = Arc::new(Mutex::new(Vec::new()));
        let of_backend = Arc::clone(&seen);
        let outer =
            in_front_of(move |socket| answer_after_reading(socket, streams_max, Arc::clone(&of_backend)));
        assert_eq!(outer.get("/").status(), 200);
        let uploads = Vec::from_iter((1..=6).map(|number| {
            let mut upload = outer.connect();
            upload
                .write_all(b"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\nConnection: close\r\n\r\n1")
                .unwrap();
            eventually("the backend has the upload", || seen.lock().len() == number);
            assert_eq!(outer.get("/").status(), 200);
            upload
        }));
        let connections = BTreeSet::from_iter(seen.lock().iter()).len();
        assert_eq!(connections, 6 / streams_max as usize);
        for mut upload in uploads {
            upload.write_all(b"2").unwrap();
            assert_eq!(Answer::read(&mut upload).status(), 200);
        }
    }
}

/// Answers each request once it has its body. `uploads` gets the connection of each upload.
async fn answer_after_reading(
    socket: tokio::net::TcpStream,
    streams_max: u32,
    uploads: Arc<Mutex<Vec<SocketAddr>>>,
) {
    let Ok(peer) = socket.peer_addr() else { return };
    let handshake =
        h2::server::Builder::new().max_concurrent_streams(streams_max).handshake::<_, &[u8]>(socket);
    let Ok(mut connection) = handshake.await else { return };
    while let Some(Ok((mut request, mut respond))) = connection.accept().await {
        if request.method() == http::Method::POST {
            uploads.lock().push(peer);
        }
        tokio::spawn(async move {
            while request.body_mut().data().await.is_some() {}
            respond.send_response(http::Response::new(()), true).unwrap();
        });
    }
}

#[test]
fn an_upload_that_stalls_ends_with_its_response() {
    let is_reset = Arc::new(AtomicBool::new(false));
    let of_backend = Arc::clone(&is_reset);
    let outer = in_front_of(move |socket| answer_before_reading(socket, Arc::clone(&of_backend)));
    let (mut stalled, mut status) = (outer.connect(), [0; 12]);
    stalled.write_all(b"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 8\r\n\r\nhalf").unwrap();
    stalled.read_exact(&mut status).unwrap();
    assert_eq!(&status, b"HTTP/1.1 200");
    eventually("the backend's stream is reset", || is_reset.load(Ordering::SeqCst));
}

/// Answers each request at once, and then reads its body.
async fn answer_before_reading(socket: tokio::net::TcpStream, is_reset: Arc<AtomicBool>) {
    let Ok(mut connection) = h2::server::handshake(socket).await else { return };
    while let Some(Ok((request, mut respond))) = connection.accept().await {
        respond.send_response(http::Response::new(()), true).unwrap();
        let (mut body, is_reset) = (request.into_body(), Arc::clone(&is_reset));
        tokio::spawn(async move {
            while let Some(piece) = body.data().await {
                if piece.is_err() {
                    return is_reset.store(true, Ordering::SeqCst);
                }
            }
        });
    }
}
