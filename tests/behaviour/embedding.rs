//! What programs that embed the server can do beyond methods: listeners, states, tokens,
//! broadcasts, and an actix-web application of their own.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::process::{Command, Stdio};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use actix_web::{App, HttpServer, web};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use helios::app::Helios;
use helios::config::Config;
use helios::dispatch::{Context, MethodError, NoParams, Starling, TokenRequest};
use helios::session::{InvalidNamespace, ServerEvent, SessionEvent, StateProvider};
use helios::testing::{MockFrame, MockStarling, MockWebSocket, TestServer};
use parking_lot::Mutex;
use serde_json::{Map, Value, json};

use crate::http::agent;
use crate::signals::send_signal;
use crate::wait::until;

/// A method that returns a token with a claim, for one minute.
async fn invite(ctx: Context, _: NoParams) -> Result<Value, MethodError> {
    let claims = Map::from_iter([("room".to_owned(), json!("lobby"))]);
    let request = TokenRequest { lifetime: Some(Duration::from_secs(60)), claims, client: None };
    let issued = ctx.starling().state_token_with(request).await?;
    Ok(json!({ "token": issued.token, "expiresIn": issued.expires_in_s }))
}

#[tokio::test]
async fn listeners_hear_sessions_and_foreign_frames_until_they_are_removed() {
    let heard: Arc<Mutex<Vec<String>>> = Arc::default();
    let (first, second) = (Arc::clone(&heard), Arc::clone(&heard));
    let server = TestServer::start_with(
        |_| {},
        move |builder| {
            builder
                .on_session(move |_, event| match event {
                    SessionEvent::Disconnected { code, reason } => {
                        first.lock().push(format!("{code} {reason}"));
                    }
                    SessionEvent::Recovered { claims, .. } => first.lock().push(format!("{claims:?}")),
                    _ => {}
                })
                .on_text(move |_, text| second.lock().push(text.to_owned()))
                .method("room:invite", invite)
        },
    );
    let mut socket = MockWebSocket::connect(server.ws_url()).await;
    socket.send_text("hi").await;
    socket.close(4000, "that is all").await;
    assert!(matches!(socket.receive().await, MockFrame::Close { code: 4000, .. }));
    until("the end is heard", || heard.lock().len() == 2).await;
    assert_eq!(heard.lock().drain(..).collect::<Vec<_>>(), ["hi", "4000 that is all"]);

    let mut ann = MockStarling::connect(server.ws_url()).await;
    let invitation = ann.request("room:invite", Value::Null).await.unwrap();
    assert_eq!(invitation["expiresIn"], 60);
    let claims = invitation["token"].as_str().unwrap().split('.').nth(1).unwrap();
    let claims: Value = serde_json::from_slice(&URL_SAFE_NO_PAD.decode(claims).unwrap()).unwrap();
    assert_eq!(claims["room"], "lobby", "{claims}");
    ann.cut();
    ann.set_token(invitation["token"].as_str().unwrap());
    assert!(ann.resume().await.recovered);
    until("the return is heard", || heard.lock().last().is_some_and(|it| it.contains("lobby"))).await;
}

#[tokio::test]
async fn a_listener_can_be_added_and_removed_while_the_server_runs() {
    let (sender, receiver) = mpsc::channel();
    std::thread::spawn(move || {
        actix_rt::System::new().block_on(async move {
            let mut config = Config::default();
            config.gateway.listen.set_port(0);
            let directory = tempfile::tempdir().unwrap();
            directory.path().clone_into(&mut config.store.data_dir);
            let server = Helios::builder().config(config).start().await.unwrap();
            let count = Arc::new(Mutex::new(0));
            let counted = Arc::clone(&count);
            let listener = server.listeners().add(move |_, event| {
                if let ServerEvent::Binary(bytes) = event {
                    *counted.lock() += bytes.len();
                }
            });
            let mut socket = MockWebSocket::connect(&server.ws_url()).await;
            socket.send_binary(vec![1, 2]).await;
            until("it is heard", || *count.lock() == 2).await;
            assert!(server.listeners().remove(&listener) && !server.listeners().remove(&listener));
            socket.send_binary(vec![3]).await;
            socket.close(1000, "").await;
            while !matches!(socket.receive().await, MockFrame::Close { .. }) {}
            sender.send(*count.lock()).unwrap();
            server.stop().await;
        });
    });
    assert_eq!(receiver.recv_timeout(crate::wait::PATIENCE).unwrap(), 2);
}

/// The shopping cart of a session, which greets its owner when it returns.
pub(crate) fn cart() -> StateProvider {
    let save = async |starling: Starling| Ok(json!(starling.get::<u64>("cart")));
    let restore = async |starling: Starling, cart: Value| {
        starling.set("cart", &cart).map_err(|error| MethodError::new("CART", error.to_string()))?;
        starling.notify("cart:back", &cart).map_err(Into::into)
    };
    StateProvider::new("cart", save, restore)
        .required()
        .default_state(json!(0))
        .validate(|cart| cart.is_u64().then_some(()).ok_or_else(|| "no number".to_owned()))
}

#[tokio::test]
async fn states_of_one_session_return_on_another_server_with_the_same_key() {
    let start = || {
        TestServer::start_with(
            |config| config.tokens.key = "a secret that both servers have been given".into(),
            |builder| {
                builder.on_session(|starling, event| {
                    if matches!(event, SessionEvent::New | SessionEvent::Loaded) {
                        starling.register_state(cart()).unwrap();
                        let reserved =
                            StateProvider::new("info", async |_| Ok(json!(1)), async |_, _| Ok(()));
                        let refused = starling.register_state(reserved);
                        assert_eq!(refused, Err(InvalidNamespace("info".into())));
                    }
                })
            },
        )
    };
    let (one, other) = (start(), start());
    let mut ann = MockStarling::connect(one.ws_url()).await;
    ann.request("starling:set", json!({ "name": "cart", "value": 3 })).await.unwrap();
    ann.refresh().await;
    ann.cut();
    ann.set_url(other.ws_url());
    let resumed = ann.resume().await;
    assert!(
        !resumed.same_session && !resumed.recovered,
        "its messages were on the other server: {resumed:?}"
    );
    assert_eq!(ann.expect_notification("cart:back").await, 3);
    let cart = ann.request("starling:get", json!({ "name": "cart" })).await.unwrap();
    assert_eq!(cart["value"], 3);
}

#[tokio::test]
async fn a_method_broadcasts_to_those_it_chooses() {
    let server = TestServer::start_with(
        |_| {},
        |builder| {
            builder.method("game:start", async |ctx: Context, team: String| {
                let in_team = |starling: &Starling| starling.get::<String>("team").as_ref() == Some(&team);
                Ok(ctx.broadcast("game:begins", &team, in_team)?)
            })
        },
    );
    let mut players = Vec::new();
    for team in ["red", "blue", "red"] {
        let mut player = MockStarling::connect(server.ws_url()).await;
        player.request("starling:set", json!({ "name": "team", "value": team })).await.unwrap();
        players.push(player);
    }
    assert_eq!(players[1].request("game:start", json!("red")).await.unwrap(), 2);
    assert_eq!(players[0].expect_notification("game:begins").await, "red");
    assert_eq!(players[2].expect_notification("game:begins").await, "red");
    players[1].refute_notification("game:begins").await;
}

#[tokio::test]
async fn the_routes_work_in_an_application_of_the_program() {
    let (sender, receiver) = mpsc::channel();
    let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
    let thread = std::thread::spawn(move || {
        actix_rt::System::new().block_on(async move {
            let mut config = Config::default();
            config.gateway.listen.set_port(0);
            config.demo.enabled = true;
            let directory = tempfile::tempdir().unwrap();
            directory.path().clone_into(&mut config.store.data_dir);
            let helios = Helios::builder().config(config).start().await.unwrap();
            let routes = helios.routes();
            let app = move || App::new().route("/", web::get().to(async || "mine")).service(routes.clone());
            let server = HttpServer::new(app)
                .workers(2)
                .disable_signals()
                .shutdown_timeout(1)
                .bind(("127.0.0.1", 0))
                .unwrap();
            let address = server.addrs()[0];
            let server = server.run();
            let handle = server.handle();
            actix_rt::spawn(server);
            sender.send(address).unwrap();
            let _ = stopped.await;
            helios.drain().await;
            handle.stop(true).await;
        });
    });
    let address = receiver.recv_timeout(crate::wait::PATIENCE).unwrap();
    let get = |path: &str| {
        let mut answer = agent().get(format!("http://{address}{path}")).call().unwrap();
        (answer.status().as_u16(), answer.body_mut().read_to_string().unwrap())
    };
    assert_eq!(get("/"), (200, "mine".to_owned()));
    assert_eq!(get("/health").0, 200);
    assert_eq!(get("/nothing").0, 404);
    assert!(get("/helios.js").1.contains("Helios client"));
    let mut ann = MockStarling::connect(&format!("ws://{address}/ws")).await;
    let long = "x".repeat(500_000);
    assert_eq!(ann.request("demo:echo", json!(long)).await.unwrap(), long);
    ann.cut();
    assert!(ann.resume().await.recovered);
    // A client that only stops sending has no place in the application any longer.
    let mut silent = TcpStream::connect(address).unwrap();
    silent.set_read_timeout(Some(crate::wait::PATIENCE)).unwrap();
    let key = "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==";
    write!(
        silent,
        "GET /ws HTTP/1.1\r\nHost: {address}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n{key}\r\n\r\n"
    )
    .unwrap();
    let mut begin = [0; 12];
    silent.read_exact(&mut begin).unwrap();
    assert_eq!(&begin, b"HTTP/1.1 101");
    silent.shutdown(Shutdown::Write).unwrap();
    silent.read_to_end(&mut Vec::new()).expect("the application closes the connection");
    // Its end is that of any client of a server that stops.
    let begin = Instant::now();
    stop.send(()).unwrap();
    while ann.peer().receive().await.is_ok() {}
    assert!(begin.elapsed() < Duration::from_secs(5), "{:?}", begin.elapsed());
    thread.join().unwrap();
}

#[tokio::test]
async fn a_program_runs_a_server_until_it_is_told_to_stop() {
    // Examples are built beside the binary.
    let program = std::path::Path::new(env!("CARGO_BIN_EXE_helios")).with_file_name("examples/chat_server");
    assert!(program.exists(), "built by: cargo build --example chat_server");
    let directory = tempfile::tempdir().unwrap();
    let mut child = Command::new(program)
        .env("HELIOS__GATEWAY__LISTEN", ":0")
        .env("HELIOS__STORE__DATA_DIR", directory.path())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
    let line = lines.next().unwrap().unwrap();
    let url = line.split_whitespace().last().unwrap().to_owned();
    let mut ann = MockStarling::connect(&url).await;
    let message = json!({ "room": "lobby", "text": "hello" });
    assert_eq!(ann.request("chat:send", message).await.unwrap()["reached"], 1);
    assert_eq!(ann.expect_notification("chat:lobby").await["text"], "hello");
    send_signal(&child, "-INT");
    assert!(child.wait().unwrap().success(), "it ends in order");
}
