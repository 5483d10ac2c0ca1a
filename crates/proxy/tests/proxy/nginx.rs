//! A real server behind the proxy.

use std::process::{Child, Command, Stdio};

use proxy::{Backend as Record, ProxyConfig, Route};

use super::setup::{Server, eventually, start};

struct Killed(Child);

impl Drop for Killed {
    fn drop(&mut self) {
        let _ = (self.0.kill(), self.0.wait());
    }
}

/// Starts nginx with a directory, and a proxy before it. None where there is no nginx.
fn start_nginx(directory: &std::path::Path, http2: bool) -> Option<(Killed, Server)> {
    let there = Command::new("nginx").arg("-v").stderr(Stdio::null()).status().is_ok_and(|it| it.success());
    if !there {
        println!("not run: there is no nginx");
        return None;
    }
    let port = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let (at, file) = (directory.display(), directory.join("nginx.conf"));
    let protocol = if http2 { " http2" } else { "" };
    let text = format!(
        "daemon off; master_process off; pid {at}/pid; error_log stderr; events {{ worker_connections 2000; }}\n\
         http {{ access_log off; client_body_temp_path {at}/b; proxy_temp_path {at}/p; fastcgi_temp_path {at}/f;\n\
         uwsgi_temp_path {at}/u; scgi_temp_path {at}/s; keepalive_requests 7;\n\
         server {{ listen 127.0.0.1:{port}{protocol}; root {at}; location /health {{ return 200; }} }} }}"
    );
    std::fs::write(&file, text).unwrap();
    let nginx = Killed(Command::new("nginx").arg("-c").arg(&file).stderr(Stdio::null()).spawn().unwrap());
    eventually("nginx listens", || std::net::TcpStream::connect(("127.0.0.1", port)).is_ok());
    let server = start(&[]);
    let route = Route { backend_pool: vec!["nginx".into()], ..Route::default() };
    server.apply(ProxyConfig {
        backends: [("nginx".to_owned(), Record { http2, ..Record::new(format!("127.0.0.1:{port}")) })].into(),
        routes: [("all".to_owned(), route)].into(),
    });
    Some((nginx, server))
}

#[test]
fn files_ranges_and_validators_of_nginx_pass() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("a.txt"), "0123456789".repeat(1_000)).unwrap();
    let Some((_nginx, server)) = start_nginx(directory.path(), false) else { return };
    let ask = |more: &str| {
        server.ask(&format!("GET /a.txt HTTP/1.1\r\nHost: a\r\n{more}Connection: close\r\n\r\n"))
    };
    let whole = ask("");
    assert_eq!((whole.status(), whole.body().len()), (200, 10_000));
    let part = ask("Range: bytes=5-14\r\n");
    assert_eq!(
        (part.status(), part.body(), part.header("content-range")),
        (206, "5678901234", Some("bytes 5-14/10000"))
    );
    let tag = whole.header("etag").unwrap();
    let same = ask(&format!("If-None-Match: {tag}\r\n"));
    assert_eq!((same.status(), same.body(), same.header("etag")), (304, "", Some(tag)));
    // nginx ends each connection after 7 requests: nobody notices.
    assert!((0..50).all(|_| ask("").status() == 200));
}

/// nginx ends each HTTP/2 connection after 7 requests, also while others wait for their answers.
#[test]
fn requests_go_on_while_a_backend_ends_its_http2_connections() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("a.txt"), "wiki").unwrap();
    let Some((_nginx, server)) = start_nginx(directory.path(), true) else { return };
    std::thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| {
                for _ in 0..200 {
                    let answer = server.get("/a.txt");
                    assert_eq!((answer.status(), answer.body()), (200, "wiki"), "{answer:?}");
                }
            });
        }
    });
}

/// Other people's clients for HTTP/2: many streams at once, each complete.
#[test]
fn h2load_and_nghttp_get_every_answer() {
    let there = |name: &str| Command::new(name).arg("--version").output().is_ok_and(|it| it.status.success());
    if !there("h2load") || !there("nghttp") {
        return println!("not run: there is no h2load or nghttp");
    }
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("a.txt"), "0123456789".repeat(1_000)).unwrap();
    let Some((_nginx, server)) = start_nginx(directory.path(), false) else { return };
    let url = format!("http://{}/a.txt", server.address);
    let load = Command::new("h2load").args(["-n", "3000", "-c", "10", "-m", "50", &url]).output().unwrap();
    let reported = String::from_utf8_lossy(&load.stdout).into_owned();
    assert!(reported.contains("3000 succeeded, 0 failed, 0 errored, 0 timeout"), "{reported}");
    let one = Command::new("nghttp").args(["--no-dep", &url]).output().unwrap();
    assert_eq!(one.stdout.len(), 10_000, "{}", String::from_utf8_lossy(&one.stderr));
}
