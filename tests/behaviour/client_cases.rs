//! The cases of `protocol-spec/conformance.json`, which the clients in JavaScript and Python pass
//! too.

use helios::client::{Client, ClientError, ClientOptions, Received};
use helios::protocol::RequestId;
use helios::testing::{MockStarling, TestServer};
use serde_json::{Value, json};

/// An expected object may have fewer members.
fn check(actual: &Value, expected: &Value, step: &Value) {
    match expected.as_object() {
        Some(members) => members.iter().for_each(|(name, value)| check(&actual[name], value, step)),
        None => assert_eq!(actual, expected, "{step}"),
    }
}

/// One client in one case.
struct Player<'a> {
    starling: MockStarling,
    other: &'a mut Client,
    /// The methods that it provides, and what they do.
    methods: Vec<(String, String)>,
    started: Option<RequestId>,
}

impl Player<'_> {
    /// Waits for an answer, and answers the calls of the server meanwhile. Returns the progress
    /// too.
    async fn answer(&mut self, id: &RequestId) -> (Result<Value, ClientError>, Vec<Value>) {
        let (id, mut progress) = (id.to_string(), Vec::new());
        loop {
            let ours = |it: &Received| match it {
                Received::Response { id: its, .. } => *its == id,
                Received::Notification { request_id, .. } => request_id.as_ref() == Some(&id),
                Received::Request { .. } => true,
                _ => false,
            };
            match self.starling.peer().expect(ours).await.unwrap() {
                Received::Response { result, .. } => return (result.map_err(ClientError::Failed), progress),
                Received::Notification { data, .. } => progress.push(data["progress"].clone()),
                Received::Request { id, method, payload, .. } => {
                    let does = self.methods.iter().find(|(name, _)| *name == method).map(|(_, does)| does);
                    let peer = self.starling.peer();
                    let answered = match does.map(String::as_str) {
                        Some("double") => peer.respond(&id, &json!(payload.as_u64().unwrap() * 2)).await,
                        Some(_) => peer.refuse(&id, "APP_NO", "no").await,
                        None => peer.refuse(&id, "METHOD_NOT_FOUND", "there is no such method").await,
                    };
                    answered.unwrap();
                }
                other => panic!("{other:?}"),
            }
        }
    }

    async fn request(&mut self, step: &Value) -> (Result<Value, ClientError>, Vec<Value>) {
        let id = self.send(step).await;
        self.answer(&id).await
    }

    async fn send(&mut self, step: &Value) -> RequestId {
        self.starling.peer().send_request(step[1].as_str().unwrap(), Some(&step[2])).await.unwrap()
    }

    async fn play(&mut self, step: &Value) {
        let text = |at: usize| step[at].as_str().unwrap();
        match text(0) {
            "request" => check(&self.request(step).await.0.unwrap(), &step[3], step),
            "refused" => match self.request(step).await.0 {
                Err(ClientError::Failed(failure)) => {
                    assert_eq!(failure.code, text(3), "{step}");
                    if !step[4].is_null() {
                        check(&failure.details, &step[4], step);
                    }
                }
                other => panic!("{step}: {other:?}"),
            },
            "progress" => {
                let seen = self.request(step).await.1.iter().map(Value::as_f64).collect::<Vec<_>>();
                assert_eq!(seen, step[3].as_array().unwrap().iter().map(Value::as_f64).collect::<Vec<_>>());
            }
            "method" => self.methods.push((text(1).to_owned(), text(2).to_owned())),
            "notify" => self.starling.notify(text(1), step[2].clone()).await,
            "notified" => {
                for expected in step[2].as_array().unwrap() {
                    assert_eq!(self.starling.expect_notification(text(1)).await, *expected, "{step}");
                }
            }
            "subscribe" => self.starling.subscribe(text(1)).await,
            "publish" => {
                let publication = json!({ "topic": step[1], "data": step[2] });
                self.other.request("topic:publish", &publication).await.unwrap();
            }
            "publications" => {
                for expected in step[2].as_array().unwrap() {
                    assert_eq!(self.starling.expect_publication(text(1)).await, *expected, "{step}");
                }
            }
            "start" => self.started = Some(self.send(step).await),
            "answer" => {
                let id = self.started.take().unwrap();
                check(&self.answer(&id).await.0.unwrap(), &step[1], step);
            }
            "cut" => {
                // The Rust client does not repeat requests itself: this one has arrived.
                if self.started.is_some() {
                    self.starling.request("demo:echo", Value::Null).await.unwrap();
                }
                self.starling.cut();
                assert!(self.starling.resume().await.recovered, "{step}");
            }
            other => panic!("unknown step {other}"),
        }
    }
}

#[tokio::test]
async fn the_client_passes_every_case_in_both_codecs() {
    let table = include_str!("../../protocol-spec/conformance.json");
    let server = TestServer::start();
    let mut other = server.peer().await;
    for msgpack in [false, true] {
        let table = table.replace("CODEC", if msgpack { "msgpack:rust" } else { "json:rust" });
        let table: Value = serde_json::from_str(&table).unwrap();
        for case in table["cases"].as_array().unwrap() {
            let options = ClientOptions { msgpack, ..ClientOptions::default() };
            let starling = MockStarling::connect_with(server.ws_url(), options).await;
            let mut player = Player { starling, other: &mut other, methods: Vec::new(), started: None };
            for step in case["steps"].as_array().unwrap() {
                player.play(step).await;
            }
        }
    }
}
