//! Connection draining: before a server or a follower stops, responses say `Connection: close`.
//!
//! HTTP/1.1 has no other safe way to end a keep-alive connection. A close can cross the next
//! request, and its client cannot tell whether that has run.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use actix_web::body::{BodySize, MessageBody};
use actix_web::dev::ServiceResponse;
use parking_lot::RwLock;
use tokio::time::sleep;
use tokio_util::task::TaskTracker;
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::{Class, HttpConnection, HttpConnections};
use cluster::ForwardingNode;

/// How long an idle connection is kept, so that its next response can end it. Our reverse proxy
/// reuses one for a POST for a second.
const NEXT_REQUEST_WAIT: Duration = Duration::from_millis(1_250);

/// How long the notice of a follower counts. It repeats that while it stops, and may soon be back.
const DEPARTURE: Duration = Duration::from_secs(2);

/// Where Socket.IO and our own client poll.
const POLLING_PATHS: [&str; 2] = ["/socket.io/", "/ws"];

const STEP: Duration = Duration::from_millis(10);

#[derive(Debug, Default)]
pub(super) struct Draining {
    all: AtomicBool,
    /// When followers announced their stop.
    followers: RwLock<HashMap<u64, Instant>>,
    /// Connections that were accepted, and are not admitted yet.
    expected: TaskTracker,
}

/// What the last response on a connection was.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum LastResponse {
    None,
    KeepAlive,
    Close,
    /// That of a polling transport. Its session needs the connection for its last answers.
    Polling,
}

impl HttpConnections {
    /// Counts a connection on its way to its admission, until the result is dropped.
    pub(in crate::gateway) fn expect_connection(&self) -> TaskTrackerToken {
        self.0.draining.expected.token()
    }

    /// Ends each connection with its next response.
    pub(crate) fn disable_keep_alive(&self) {
        self.0.draining.all.store(true, Ordering::Relaxed);
    }

    /// Ends each connection that a follower forwards with its next response.
    pub(in crate::gateway) fn disable_keep_alive_via(&self, follower: u64) {
        self.0.draining.followers.write().insert(follower, Instant::now());
    }

    pub(super) fn is_draining(&self) -> bool {
        self.0.draining.all.load(Ordering::Relaxed)
    }

    /// Whether a follower has announced its stop.
    pub(in crate::gateway) fn is_stopping(&self, follower: u64) -> bool {
        self.0.draining.followers.read().get(&follower).is_some_and(|at| at.elapsed() < DEPARTURE)
    }

    /// Disables keep-alive, and closes the idle connections that get no request for a while.
    pub(crate) async fn end_keep_alive(&self) {
        self.disable_keep_alive();
        let started = Instant::now();
        while self.any(HttpConnection::is_reusable) && started.elapsed() < NEXT_REQUEST_WAIT {
            sleep(STEP).await;
        }
        self.close_quiet(HttpConnection::is_reusable);
    }

    /// Whether a connection is still to get the response that ends it. Long polls do not count,
    /// nor does one that has long been silent, such as the preconnect of a browser.
    pub(crate) fn owes_responses(&self) -> bool {
        let now_ms = self.now_ms();
        let is_new =
            |it: &HttpConnection| it.awaits_response_after(LastResponse::None) && !it.is_idle(now_ms);
        !self.0.draining.expected.is_empty() || self.any(|it| is_new(it) || it.is_reusable())
    }

    /// Closes connections on which no request runs, until none is left.
    pub(in crate::gateway) async fn close_idle(&self) {
        while self.close_quiet(|_| true) > 0 {
            sleep(STEP).await;
        }
    }

    /// Returns how many connections are left.
    fn close_quiet(&self, fits: impl Fn(&HttpConnection) -> bool) -> usize {
        let (now_ms, mut table) = (self.now_ms(), self.0.table.lock());
        let idle = table.sockets.iter().filter(|(_, it)| it.is_quiet(now_ms) && fits(it));
        for socket in idle.map(|(_, it)| Arc::clone(it)).collect::<Vec<_>>() {
            table.remove(&socket);
            socket.close();
        }
        table.sockets.len()
    }

    fn any(&self, fits: impl Fn(&HttpConnection) -> bool) -> bool {
        self.0.table.lock().sockets.iter().any(|(_, it)| fits(it))
    }
}

impl HttpConnection {
    /// Notes that a request is answered, and returns whether the connection is kept alive.
    pub(super) fn note_response(&self, response: &ServiceResponse) -> bool {
        let request = response.request();
        // It may end in a drain, long after its head was sent.
        let is_event_stream =
            response.response().body().size() == BodySize::Stream && *self.class.lock() == Class::Waiting;
        let is_draining = self.sockets.is_draining();
        let follower_stops =
            request.conn_data::<ForwardingNode>().is_some_and(|node| self.sockets.is_stopping(node.id));
        // A polling session outlives its follower, but not this server.
        let last = if POLLING_PATHS.contains(&request.path()) && (is_draining || !follower_stops) {
            LastResponse::Polling
        } else if is_event_stream || is_draining || follower_stops {
            LastResponse::Close
        } else {
            LastResponse::KeepAlive
        };
        *self.last_response.lock() = last;
        last != LastResponse::Close
    }

    fn is_reusable(&self) -> bool {
        self.awaits_response_after(LastResponse::KeepAlive)
    }

    fn awaits_response_after(&self, last: LastResponse) -> bool {
        *self.class.lock() != Class::Waiting && *self.last_response.lock() == last
    }
}
