//! A WebSocket client in Rust, used by `helios call` and the tests.
//!
//! Its framing is from `tungstenite`, not from the server's code, so that the two check each other.
//! It does not reconnect automatically; the JavaScript client does.

mod authority;
mod connect;
mod error;
mod heartbeat;
mod received;

use std::collections::VecDeque;
use std::future::poll_fn;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::{SinkExt, StreamExt};
use serde_json::{Value, json};
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::Message;

pub use connect::{ClientOptions, ConnectError, Credential, Resume, TokenPlacement};
pub use error::ClientError;
pub use received::{CallFailure, PublicationDetails, Received};

use self::connect::Socket;
use self::heartbeat::Heartbeat;
use base::Clock;
use protocol::{
    Codec, Dialect, Failure, Outgoing, Payload, RequestId, TOPIC_ACK, TOPIC_RESUME, is_about_connection,
};

/// A connection to a server.
#[derive(Debug)]
pub struct Client {
    socket: Socket,
    dialect: Dialect,
    clock: Clock,
    /// Messages that arrived while a specific one was awaited.
    waiting: VecDeque<Received>,
    limit: Duration,
    heartbeat: Option<Heartbeat>,
    /// Application messages received over this connection.
    received: u64,
    /// Application messages sent over this connection.
    sent: u64,
}

impl Client {
    /// Connects to a `ws:` or `wss:` URL.
    ///
    /// # Errors
    /// If the server cannot be reached or rejects the handshake.
    pub async fn connect(url: &str, options: &ClientOptions) -> Result<Self, ConnectError> {
        let (socket, dialect) = connect::connect(url, options).await?;
        let (clock, limit, waiting) = (Clock::default(), options.timeout, VecDeque::new());
        let mut peer = Self { socket, dialect, clock, waiting, limit, heartbeat: None, received: 0, sent: 0 };
        if let Some(resume) = options.resume.as_ref().filter(|resume| resume.way == TokenPlacement::Message) {
            let Resume { token, position, instance, attempt, topics, access_token, .. } = resume;
            let data = json!({
                "token": token, "position": position, "instance": instance, "attempt": attempt,
                "topics": topics, "accessToken": access_token,
            });
            let sent = peer.notify(TOPIC_RESUME, &data).await;
            sent.map_err(|error| ConnectError::Resume(Box::new(error)))?;
        }
        Ok(peer)
    }

    /// Replaces [`ClientOptions::timeout`] with a heartbeat: a wait may take any time while the
    /// server answers pings, and ends with [`ClientError::Timeout`] if it is silent for `timeout`.
    pub fn start_heartbeat(&mut self, timeout: Duration) {
        (self.limit, self.heartbeat) = (Duration::MAX, Some(Heartbeat::new(timeout)));
    }

    /// Calls a method and waits for the answer. Other messages stay queued for [`Client::receive`].
    ///
    /// # Errors
    /// If the server answers with an error or not in time.
    pub async fn request(&mut self, method: &str, payload: &Value) -> Result<Value, ClientError> {
        let id = self.send_request(method, Some(payload)).await?;
        self.answer(&id).await
    }

    /// Sends a request without waiting for the answer.
    ///
    /// # Errors
    /// If it cannot be sent.
    pub async fn send_request(
        &mut self,
        method: &str,
        payload: Option<&Value>,
    ) -> Result<RequestId, ClientError> {
        let id = RequestId::generate();
        let payload = payload.map(|value| Payload::write(self.dialect.codec, value)).transpose()?;
        let payload = payload.as_ref().map(Payload::as_raw);
        self.send(&Outgoing::Request { id: &id, method, payload, peer: None, trace: None }).await?;
        Ok(id)
    }

    /// Waits for the answer to a request. Other messages stay queued for [`Client::receive`].
    ///
    /// # Errors
    /// If the server answers with an error or not in time.
    pub async fn answer(&mut self, wanted: &RequestId) -> Result<Value, ClientError> {
        let wanted = wanted.to_string();
        let fits = |received: &Received| matches!(received, Received::Response { id, .. } if *id == wanted);
        match self.expect(fits).await? {
            Received::Response { result, .. } => result.map_err(ClientError::Failed),
            _ => Err(ClientError::Closed(None)),
        }
    }

    /// Waits for a message that matches `fits`; others stay queued.
    ///
    /// # Errors
    /// If none arrives in time or the connection is closed.
    pub async fn expect(&mut self, fits: impl Fn(&Received) -> bool) -> Result<Received, ClientError> {
        if let Some(at) = self.waiting.iter().position(&fits) {
            return self.waiting.remove(at).ok_or(ClientError::Closed(None));
        }
        loop {
            let received = self.next().await?;
            if fits(&received) {
                return Ok(received);
            }
            self.waiting.push_back(received);
        }
    }

    /// Returns the next message of any kind.
    ///
    /// # Errors
    /// If none arrives in time or the connection is closed.
    pub async fn receive(&mut self) -> Result<Received, ClientError> {
        match self.waiting.pop_front() {
            Some(received) => Ok(received),
            None => self.next().await,
        }
    }

    /// Sends a notification.
    ///
    /// # Errors
    /// If it cannot be sent.
    pub async fn notify(&mut self, topic: &str, data: &Value) -> Result<(), ClientError> {
        let data = Payload::write(self.dialect.codec, data)?;
        let data = Some(data.as_raw());
        self.send(&Outgoing::Notification { request_id: None, topic, progress: false, data, peer: None })
            .await
    }

    /// Answers a request from the server.
    ///
    /// # Errors
    /// If it cannot be sent.
    pub async fn respond(&mut self, id: &str, data: &Value) -> Result<(), ClientError> {
        let data = Payload::write(self.dialect.codec, data)?;
        let Some(id) = RequestId::parse(id) else { return Err(ClientError::Closed(None)) };
        self.send(&Outgoing::Response { id: &id, result: Ok(Some(data.as_raw())), peer: None }).await
    }

    /// Answers a call with an error.
    ///
    /// # Errors
    /// If it cannot be sent.
    pub async fn refuse(&mut self, id: &str, code: &str, message: &str) -> Result<(), ClientError> {
        let Some(id) = RequestId::parse(id) else { return Err(ClientError::Closed(None)) };
        let failure = Failure { code: code.into(), message: message.into(), details: None };
        self.send(&Outgoing::Response { id: &id, result: Err(failure), peer: None }).await
    }

    /// Sends any message.
    ///
    /// # Errors
    /// If it cannot be sent.
    pub async fn send(&mut self, message: &Outgoing<'_>) -> Result<(), ClientError> {
        let mut bytes = Vec::new();
        self.dialect.codec.encode(message, self.clock.now_ms(), &mut bytes)?;
        if !matches!(message, Outgoing::Notification { topic, .. } if is_about_connection(topic)) {
            self.sent += 1;
        }
        match (self.dialect.codec, String::from_utf8(bytes)) {
            (Codec::Json, Ok(text)) => self.send_text(text).await,
            (_, Ok(text)) => self.send_binary(text.into_bytes()).await,
            (_, Err(error)) => self.send_binary(error.into_bytes()).await,
        }
    }

    /// Acknowledges all messages up to a number.
    ///
    /// # Errors
    /// If it cannot be sent.
    pub async fn acknowledge(&mut self, number: u64) -> Result<(), ClientError> {
        self.notify(TOPIC_ACK, &json!(number)).await
    }

    /// Takes the messages that have arrived and were not returned yet.
    pub fn take_waiting(&mut self) -> Vec<Received> {
        self.waiting.drain(..).collect()
    }

    /// Puts messages of an earlier connection before all others.
    pub fn put_back(&mut self, messages: Vec<Received>) {
        messages.into_iter().rev().for_each(|message| self.waiting.push_front(message));
    }

    /// Returns the number of application messages received over this connection. Added to the
    /// position at its start, it is the current position.
    pub fn received(&self) -> u64 {
        self.received
    }

    /// Returns the number of application messages sent over this connection.
    pub fn sent(&self) -> u64 {
        self.sent
    }

    /// Sends a text frame unchanged.
    ///
    /// # Errors
    /// If the connection is closed.
    pub async fn send_text(&mut self, text: impl Into<String>) -> Result<(), ClientError> {
        self.send_frame(Message::text(text.into())).await
    }

    /// Sends a binary frame unchanged.
    ///
    /// # Errors
    /// If the connection is closed.
    pub async fn send_binary(&mut self, bytes: Vec<u8>) -> Result<(), ClientError> {
        self.send_frame(Message::binary(bytes)).await
    }

    /// Closes the connection and waits for the closing handshake.
    ///
    /// # Errors
    /// If the server does not answer in time.
    pub async fn close(mut self) -> Result<(), ClientError> {
        self.send_frame(Message::Close(None)).await?;
        loop {
            match self.next().await {
                Ok(_) => {}
                Err(ClientError::Closed(_)) => return Ok(()),
                Err(error) => return Err(error),
            }
        }
    }

    async fn send_frame(&mut self, frame: Message) -> Result<(), ClientError> {
        self.watched(Socket::poll_ready_unpin).await??;
        self.socket.start_send_unpin(frame)?;
        Ok(self.watched(Socket::poll_flush_unpin).await??)
    }

    /// Polls the socket until it is ready, or the time limit or the heartbeat ends that.
    async fn watched<T>(
        &mut self,
        poll: fn(&mut Socket, &mut Context<'_>) -> Poll<T>,
    ) -> Result<T, ClientError> {
        let polled = poll_fn(|cx| match (poll(&mut self.socket, cx), &mut self.heartbeat) {
            (Poll::Pending, Some(heartbeat)) => heartbeat.poll_timeout(&mut self.socket, cx).map(Err),
            (polled, _) => polled.map(Ok),
        });
        timeout(self.limit, polled).await.map_err(|_| ClientError::Timeout(self.limit))?
    }

    fn counted(&mut self, received: Received) -> Received {
        let about = match &received {
            Received::Notification { topic, published, .. } => {
                published.is_some() || is_about_connection(topic)
            }
            Received::Other(_) => true,
            _ => false,
        };
        self.received += u64::from(!about);
        received
    }

    async fn next(&mut self) -> Result<Received, ClientError> {
        loop {
            let message = self.watched(Socket::poll_next_unpin).await?.ok_or(ClientError::Closed(None))??;
            match message {
                Message::Text(text) => {
                    let received = Received::of(self.dialect.decode_text(&text), text.as_bytes());
                    return Ok(self.counted(received));
                }
                Message::Binary(bytes) => {
                    let received = Received::of(self.dialect.decode_binary(&bytes), &bytes);
                    return Ok(self.counted(received));
                }
                Message::Close(frame) => {
                    // Flushes the close frame, so that the server sees the closing handshake.
                    let _ = self.socket.flush().await;
                    return Err(ClientError::Closed(frame.map(|frame| frame.code.into())));
                }
                Message::Ping(_) | Message::Pong(_) | Message::Frame(_) => {}
            }
        }
    }
}
