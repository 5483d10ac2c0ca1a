//! A client for tests of applications: sends requests, waits for messages, cuts its connection.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::Value;

use super::connect::connect;
use client::{Client, ClientError, ClientOptions, Received, Resume};
use protocol::TOPIC_HELLO;

/// A client that holds a state token, counts the messages it receives, and can resume its session.
/// After a 503 with `Retry-After` it tries again, until [`ClientOptions::timeout`] has passed.
///
/// ```no_run
/// # async fn test() {
/// use helios::testing::{MockStarling, TestServer};
/// use serde_json::json;
///
/// let server = TestServer::start();
/// let mut ann = MockStarling::connect(server.ws_url()).await;
/// ann.request("demo:topic", json!({ "topic": "news", "data": 1 })).await.unwrap();
/// assert_eq!(ann.expect_notification("news").await, 1);
/// ann.refute_notification("news").await;
/// ann.cut();
/// assert!(ann.resume().await.recovered);
/// # }
/// ```
#[derive(Debug)]
pub struct MockStarling {
    url: String,
    options: ClientOptions,
    peer: Option<Client>,
    session: String,
    token: String,
    /// The message number at which this connection started counting.
    base: u64,
    /// The number of the last received message.
    position: u64,
    instance: String,
    attempt: u64,
    /// The position of the last received publication for each topic.
    topics: BTreeMap<String, String>,
    /// Messages that had arrived before the connection was cut.
    arrived: Vec<Received>,
}

/// The answer of the server to a session resumption.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Resumed {
    /// Whether no message was lost.
    pub recovered: bool,
    /// The number of messages that are sent again.
    pub replayed: u64,
    /// Why messages were lost.
    pub reason: Option<String>,
    /// Whether the session is the same as before, not a new one.
    pub same_session: bool,
    /// Whether the server has restarted meanwhile.
    pub restarted: bool,
    /// The number of this client's messages that the server has received, if it knows.
    pub received: Option<u64>,
    /// The result for each topic: recovered, replayed, position, reason.
    pub topics: BTreeMap<String, Value>,
}

/// How long to wait for a message that must not arrive.
const QUIET: Duration = Duration::from_millis(100);

impl MockStarling {
    /// Connects and requests a state token.
    ///
    /// # Panics
    /// If the server refuses the connection.
    pub async fn connect(url: &str) -> Self {
        Self::connect_with(url, ClientOptions::default()).await
    }

    /// Connects with its own options and requests a state token.
    ///
    /// # Panics
    /// If the server refuses the connection.
    pub async fn connect_with(url: &str, options: ClientOptions) -> Self {
        let mut peer = connect(url, &options).await;
        let session = match options.plain {
            true => String::new(),
            false => hello(&mut peer).await["session"].as_str().unwrap_or_default().to_owned(),
        };
        let instance = protocol::RequestId::generate().to_string();
        let (url, token, peer) = (url.to_owned(), String::new(), Some(peer));
        let mut starling = Self {
            url,
            options,
            peer,
            session,
            token,
            base: 0,
            position: 0,
            instance,
            attempt: 0,
            topics: BTreeMap::new(),
            arrived: Vec::new(),
        };
        starling.refresh().await;
        starling
    }

    /// Requests a new state token.
    ///
    /// # Panics
    /// If the server returns none.
    pub async fn refresh(&mut self) {
        let asked = serde_json::json!({ "instance": self.instance });
        let state = self.request("starling:state", asked).await.expect("there is a token");
        self.token = state["token"].as_str().unwrap_or_default().to_owned();
    }

    /// The id of the session.
    pub fn session(&self) -> &str {
        &self.session
    }

    /// The state token for the next resumption.
    pub fn token(&self) -> &str {
        &self.token
    }

    /// Uses another token of the session for the next resumption.
    pub fn set_token(&mut self, token: &str) {
        token.clone_into(&mut self.token);
    }

    /// The number of the last received message.
    pub fn position(&self) -> u64 {
        self.position
    }

    /// The underlying connection, for operations that this type does not have.
    ///
    /// # Panics
    /// If the connection was cut.
    pub fn peer(&mut self) -> &mut Client {
        self.peer.as_mut().expect("it is connected")
    }

    /// Calls a method and waits for the result.
    ///
    /// # Errors
    /// If the server answers with an error or does not answer in time.
    pub async fn request(&mut self, method: &str, payload: Value) -> Result<Value, ClientError> {
        let answer = self.peer().request(method, &payload).await;
        self.update_position();
        answer
    }

    /// Sends a notification.
    ///
    /// # Panics
    /// If the connection is lost.
    pub async fn notify(&mut self, topic: &str, data: Value) {
        self.peer().notify(topic, &data).await.expect("the connection works");
    }

    /// Waits for a notification on a topic and returns its data.
    ///
    /// # Panics
    /// If none arrives in time.
    pub async fn expect_notification(&mut self, wanted: &str) -> Value {
        let fits = |it: &Received| matches!(it, Received::Notification { topic, .. } if topic == wanted);
        let received = self.expect(fits).await;
        match received {
            Ok(Received::Notification { data, .. }) => data,
            other => panic!("no notification on {wanted}: {other:?}"),
        }
    }

    /// The timeout of the client alone would begin anew with each ping of the server.
    async fn expect(&mut self, fits: impl Fn(&Received) -> bool) -> Result<Received, ClientError> {
        let limit = self.options.timeout;
        let received = tokio::time::timeout(limit, self.peer().expect(fits)).await;
        self.update_position();
        received.unwrap_or(Err(ClientError::Timeout(limit)))
    }

    /// Asserts that no notification on a topic has arrived or arrives within 100 milliseconds.
    ///
    /// # Panics
    /// If one does.
    pub async fn refute_notification(&mut self, unwanted: &str) {
        let fits = |it: &Received| matches!(it, Received::Notification { topic, .. } if topic == unwanted);
        let found = tokio::time::timeout(QUIET, self.peer().expect(fits)).await;
        self.update_position();
        assert!(!matches!(found, Ok(Ok(_))), "there is a notification on {unwanted}: {found:?}");
    }

    /// Subscribes to a topic, from now on.
    ///
    /// # Panics
    /// If the server refuses the subscription.
    pub async fn subscribe(&mut self, topic: &str) {
        let reported = self.request("topic:subscribe", serde_json::json!({ "topic": topic })).await;
        let position =
            reported.expect("the topic is open")["position"].as_str().unwrap_or_default().to_owned();
        self.topics.insert(topic.to_owned(), position);
    }

    /// Waits for the next publication on a topic and returns its data. Advances the position in
    /// this topic.
    ///
    /// # Panics
    /// If none arrives in time.
    pub async fn expect_publication(&mut self, wanted: &str) -> Value {
        let fits = |it: &Received| matches!(it, Received::Notification { topic, published: Some(_), .. } if topic == wanted);
        let received = self.expect(fits).await;
        match received {
            Ok(Received::Notification { data, published: Some(place), .. }) => {
                self.topics.insert(wanted.to_owned(), place.position);
                data
            }
            other => panic!("no publication on {wanted}: {other:?}"),
        }
    }

    /// Waits up to `limit` for the next publication on any topic. Returns the topic and the data,
    /// and advances the position in this topic.
    ///
    /// # Errors
    /// If the connection is lost.
    pub async fn publication_within(
        &mut self,
        limit: Duration,
    ) -> Result<Option<(String, Value)>, ClientError> {
        let fits = |it: &Received| matches!(it, Received::Notification { published: Some(_), .. });
        let Ok(received) = tokio::time::timeout(limit, self.peer().expect(fits)).await else {
            return Ok(None);
        };
        self.update_position();
        match received? {
            Received::Notification { topic, data, published: Some(place), .. } => {
                self.topics.insert(topic.clone(), place.position);
                Ok(Some((topic, data)))
            }
            _ => Ok(None),
        }
    }

    /// The position of the last received publication on a topic.
    pub fn topic_position(&self, topic: &str) -> Option<&str> {
        self.topics.get(topic).map(String::as_str)
    }

    /// Acknowledges all messages received so far.
    ///
    /// # Panics
    /// If the connection is lost.
    pub async fn acknowledge(&mut self) {
        self.update_position();
        let position = self.position;
        self.peer().acknowledge(position).await.expect("the connection works");
    }

    /// Drops the connection without a close handshake, as a network failure does.
    pub fn cut(&mut self) {
        if let Some(mut peer) = self.peer.take() {
            self.position = self.base + peer.received();
            self.arrived = peer.take_waiting();
        }
    }

    /// Reconnects and resumes the session with the state token and the current position.
    ///
    /// # Panics
    /// If the server refuses the connection, or the client is [`ClientOptions::plain`].
    pub async fn resume(&mut self) -> Resumed {
        assert!(!self.options.plain, "a plain client resumes by `?recover=` and its token in the URL");
        let position = Some(self.position);
        let instance = Some(self.instance.clone());
        self.attempt += 1;
        let attempt = self.attempt;
        let (token, topics) = (self.token.clone(), Some(self.topics.clone()));
        let resume = Resume { token, position, instance, attempt, topics, ..Resume::default() };
        let options = ClientOptions { resume: Some(resume), ..self.options.clone() };
        let mut peer = connect(&self.url, &options).await;
        let hello = hello(&mut peer).await;
        let reported = &hello["recovery"];
        let session = hello["session"].as_str().unwrap_or_default().to_owned();
        let resumed = Resumed {
            recovered: reported["recovered"] == true,
            replayed: reported["replayed"].as_u64().unwrap_or_default(),
            reason: reported["reason"].as_str().map(str::to_owned),
            same_session: session == self.session,
            restarted: reported["restarted"] == true,
            received: reported["received"].as_u64(),
            topics: serde_json::from_value(reported["topics"].clone()).unwrap_or_default(),
        };
        peer.put_back(std::mem::take(&mut self.arrived));
        self.base = reported["position"].as_u64().unwrap_or_default();
        (self.position, self.session, self.peer) = (self.base, session, Some(peer));
        resumed
    }

    /// Changes the URL for the next connection.
    pub fn set_url(&mut self, url: &str) {
        url.clone_into(&mut self.url);
    }

    /// Updates the position. Counts all messages that have arrived, including those that no call
    /// has returned yet.
    fn update_position(&mut self) {
        let received = self.peer().received();
        self.position = self.base + received;
    }
}

async fn hello(peer: &mut Client) -> Value {
    match peer.receive().await {
        Ok(Received::Notification { topic, data, .. }) if topic == TOPIC_HELLO => data,
        other => panic!("the server does not say hello: {other:?}"),
    }
}
