//! A server with more connected sessions than a process has file descriptors: their sockets are
//! simulated, and everything above the socket is real. It is configured by the environment, and has
//! two more methods:
//!
//! - `simulate:connect {count, topic}` opens connections, each of which takes a token and
//!   subscribes.
//! - `simulate:counts` tells how many have subscribed, and how many publications they have
//!   received.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a measurement ends where something is not as it must be"
)]

use std::io;
use std::pin::Pin;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context as TaskContext, Poll};

use bytes::BytesMut;
use helios::app::Helios;
use helios::config::{ConfigSources, environment_variables};
use helios::dispatch::{Context, MethodError, NoParams};
use helios::identity::Principal;
use helios::protocol::{Codec, Dialect};
use helios::session::{Connection, ConnectionSession, Starlings};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

#[cfg(feature = "jemalloc")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

static STARLINGS: OnceLock<Starlings> = OnceLock::new();
static SUBSCRIBED: AtomicU64 = AtomicU64::new(0);
static DELIVERED: AtomicU64 = AtomicU64::new(0);

/// The requests of each client. It acknowledges their answers; all that follows is publications.
const REQUESTS: u64 = 2;

/// A socket and the client behind it. It has no task and no buffer, so what is measured is the
/// server.
struct SimulatedSocket {
    unread: Vec<u8>,
    answers: u64,
}

impl SimulatedSocket {
    fn subscribing_to(topic: &str) -> Self {
        let request = |number: u64, method: &str, payload: Value| {
            let id = format!("00000000-0000-4000-8000-{number:012x}");
            frame(json!({ "type": "request", "requestId": id, "method": method, "payload": payload }))
        };
        let token = request(1, "starling:state", json!({ "instance": "simulated" }));
        Self {
            unread: [token, request(2, "topic:subscribe", json!({ "topic": topic }))].concat(),
            answers: 0,
        }
    }

    /// Handles a message that comes before the publications.
    fn receive_answer(&mut self, payload: &[u8]) {
        let message: Value = serde_json::from_slice(payload).unwrap();
        if message["type"] == "notification" {
            return;
        }
        assert_eq!(message["success"], true, "{message}");
        self.answers += 1;
        if self.answers == REQUESTS {
            let ack = json!({ "topic": "starling:ack", "data": REQUESTS });
            self.unread = frame(json!({ "type": "notification", "notification": ack }));
            SUBSCRIBED.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// A text frame of a client, with a mask of zeros.
fn frame(mut message: Value) -> Vec<u8> {
    message["protocol"] = "helios-starling".into();
    message["version"] = "1.0.0".into();
    message["timestamp"] = 1_800_000_000_000_u64.into();
    let text = message.to_string();
    assert!(text.len() > 125);
    [&[0x81, 0x80 | 126], &(text.len() as u16).to_be_bytes()[..], &[0; 4], text.as_bytes()].concat()
}

/// Splits off the payload of the first frame of the server.
fn split_frame(bytes: &[u8]) -> (&[u8], &[u8]) {
    match bytes {
        [0x81, 126, high, low, rest @ ..] => rest.split_at(u16::from_be_bytes([*high, *low]).into()),
        [0x81, length @ ..126, rest @ ..] => rest.split_at((*length).into()),
        _ => panic!("not a short text frame: {bytes:?}"),
    }
}

impl AsyncRead for SimulatedSocket {
    /// Needs no waker: the client only sends in answer to a write, and the connection reads after
    /// each write.
    fn poll_read(
        mut self: Pin<&mut Self>,
        _: &mut TaskContext<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.unread.is_empty() {
            return Poll::Pending;
        }
        buffer.put_slice(&std::mem::take(&mut self.unread));
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for SimulatedSocket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        _: &mut TaskContext<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let mut rest = bytes;
        while !rest.is_empty() {
            let payload;
            (payload, rest) = split_frame(rest);
            if self.answers < REQUESTS {
                self.receive_answer(payload);
            } else if payload.windows(PUBLISHED.len()).rev().any(|part| part == PUBLISHED) {
                DELIVERED.fetch_add(1, Ordering::Relaxed);
            }
        }
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut TaskContext<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut TaskContext<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

/// The data of the publications that are counted.
const PUBLISHED: &[u8] = b"\"counted\"";

#[derive(Deserialize)]
struct ConnectParams {
    count: usize,
    topic: String,
}

async fn connect(context: Context, ConnectParams { count, topic }: ConnectParams) -> Result<(), MethodError> {
    let (starlings, server) = (STARLINGS.get().unwrap(), context.starling().server());
    for _ in 0..count {
        let slot = starlings.admit(None).await.unwrap().unwrap();
        let dialect = Dialect { codec: Codec::Json, extensions: true };
        let opened = starlings.new_session(dialect, Principal::anonymous());
        let session = ConnectionSession::new(opened, starlings.clone(), slot);
        let socket = (SimulatedSocket::subscribing_to(&topic), None);
        Connection::start_on(
            socket,
            BytesMut::new(),
            session,
            &server.options.get(),
            &server.connection_metrics,
        );
    }
    Ok(())
}

async fn counts(_: Context, _: NoParams) -> Result<Value, MethodError> {
    let [subscribed, delivered] = [&SUBSCRIBED, &DELIVERED].map(|count| count.load(Ordering::Relaxed));
    Ok(json!({ "subscribed": subscribed, "delivered": delivered }))
}

fn main() {
    let config = ConfigSources { environment: environment_variables(), ..Default::default() }.load().unwrap();
    let builder = Helios::builder().config(config);
    let builder = builder.method("simulate:connect", connect).method("simulate:counts", counts);
    actix_rt::System::new().block_on(async {
        let server = builder.start().await.unwrap();
        STARLINGS.get_or_init(|| server.starlings().clone());
        server.broken().await;
    });
}
