//! Timeouts that apply to the same request.

use std::io::{Read, Write};
use std::process::{Command, Stdio};
use std::time::Duration;

use base::DurationOption;
use proxy::{ProxyOptions, Route};

use super::backend::Backend;
use super::http2::curl;
use super::setup::{Server, block_on, eventually, options, start_with};

#[test]
fn without_a_response_timeout_that_of_the_route_applies() {
    let (response_timeout, timeout) = (Some(DurationOption::secs(0)), DurationOption::secs(3));
    let backend = Backend::start("one");
    let server = start_with(&options(), &[&backend], Route { response_timeout, timeout, ..Route::default() });
    assert_eq!(["/slow/50", "/slow/15000"].map(|path| server.get(path).status()), [200, 504]);
}

#[test]
fn an_http2_request_that_waits_for_its_response_is_not_idle() {
    let backend = Backend::start("one");
    let hasty = ProxyOptions { idle_timeout: DurationOption::secs(1), ..options() };
    let server = start_with(&hasty, &[&backend], Route::default());
    assert_eq!(curl(&["--http2-prior-knowledge", &format!("http://{}/slow/3500", server.address)]), "one");
}

#[test]
fn the_timeout_of_a_route_ends_a_download_that_is_read_slowly_or_not_at_all() {
    let backend = Backend::start("one");
    let route = Route { timeout: DurationOption::secs(1), ..Route::default() };
    let server = start_with(&options(), &[&backend], route);
    for bytes in [0, 16 * 1_024] {
        let mut client = server.connect();
        client.write_all(b"GET /big/100000000 HTTP/1.1\r\nHost: a\r\n\r\n").unwrap();
        client.peek(&mut [0]).unwrap();
        client.set_read_timeout(Some(Duration::from_millis(1))).unwrap();
        eventually("its backend is free", || {
            drop(client.read(&mut vec![0; bytes]));
            server.backend("b0").active_connections == 0
        });
    }
}

#[test]
fn the_timeout_of_a_route_ends_a_slow_download_over_http2() {
    let backend = Backend::start("one");
    let route = Route { timeout: DurationOption::secs(2), ..Route::default() };
    let server = start_with(&options(), &[&backend], route);
    let mut curl = Command::new("curl");
    curl.args(["-s", "--noproxy", "*", "--http2-prior-knowledge", "--limit-rate", "2M", "--max-time", "40"]);
    let url = format!("http://{}/big/100000000", server.address);
    let mut curl = curl.arg(url).stdout(Stdio::null()).spawn().unwrap();
    eventually("it has begun", || backend.requests() > 0);
    eventually("its backend is free", || server.backend("b0").active_connections == 0);
    curl.kill().and_then(|()| curl.wait()).unwrap();
}

type Http2Client = h2::client::SendRequest<&'static [u8]>;

async fn connect(server: &Server) -> Http2Client {
    let socket = tokio::net::TcpStream::connect(server.address).await.unwrap();
    let mut builder = h2::client::Builder::new();
    let (client, connection) =
        builder.initial_connection_window_size(1 << 20).handshake(socket).await.unwrap();
    tokio::spawn(connection);
    client
}

async fn get(client: &Http2Client, path: &str) -> h2::RecvStream {
    let request = http::Request::get(format!("http://a{path}")).body(()).unwrap();
    let (response, _) = client.clone().ready().await.unwrap().send_request(request, true).unwrap();
    response.await.unwrap().into_body()
}

/// Leaves one response unread while others of its connection go on. Returns how it has ended.
async fn leave_unread(server: &Server) -> Option<h2::Reason> {
    let client = connect(server).await;
    let mut unread = get(&client, "/big/10000000").await;
    // Its window stays closed: the capacity of what has arrived is not released.
    let ended = async {
        loop {
            if let Err(error) = unread.data().await? {
                return error.reason();
            }
        }
    };
    let others = async {
        loop {
            get(&client, "/slow/100").await.data().await;
        }
    };
    tokio::select! {
        reason = ended => reason,
        () = others => None,
        () = tokio::time::sleep(Duration::from_secs(20)) => None,
    }
}

#[test]
fn an_unread_http2_response_is_reset_while_others_go_on() {
    let (backend, limit) = (Backend::start("one"), DurationOption::secs(3));
    for (options, route) in [
        (ProxyOptions { idle_timeout: limit, ..options() }, Route::default()),
        (options(), Route { timeout: limit, ..Route::default() }),
    ] {
        let server = start_with(&options, &[&backend], route);
        assert_eq!(block_on(leave_unread(&server)), Some(h2::Reason::CANCEL));
        eventually("its backend is free", || server.backend("b0").active_connections == 0);
    }
}

#[test]
fn an_http2_response_that_is_read_steadily_outlasts_the_idle_timeout() {
    let backend = Backend::start("one");
    let hasty = ProxyOptions { idle_timeout: DurationOption::secs(3), ..options() };
    let server = start_with(&hasty, &[&backend], Route::default());
    block_on(async {
        let mut body = get(&connect(&server).await, "/big/10000000").await;
        for _ in 0..250 {
            let bytes = body.data().await.unwrap().unwrap().len();
            tokio::time::sleep(Duration::from_millis(20)).await;
            body.flow_control().release_capacity(bytes).unwrap();
        }
    });
}
