//! The connection pool of a backend: idle connections, kept for the next request.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::BytesMut;
use parking_lot::Mutex;

use super::Http2Connection;
use crate::io::ProxyTransport;

/// A connection for HTTP/1.1.
#[derive(Debug)]
pub(crate) struct BackendConnection {
    pub(crate) transport: ProxyTransport,
    pub(crate) input: BytesMut,
    opened: Instant,
    idle_since: Instant,
}

/// Idle connections, for each worker thread its own: nobody waits for a lock.
#[derive(Debug)]
pub(crate) struct IdleConnections {
    workers: Box<[WorkerConnections]>,
    created: Instant,
    /// When all were closed the last time, in nanoseconds after that. Those that were in use then
    /// are not kept.
    closed_at: AtomicU64,
}

#[derive(Default, Debug)]
struct WorkerConnections {
    idle: Mutex<Vec<BackendConnection>>,
    http2: Mutex<Vec<Http2Connection>>,
}

/// Most idle connections for each worker.
const IDLE_MAX: usize = 256;

/// How long a connection is kept. Most servers close them after 5 to 75 s.
const IDLE_LIMIT: Duration = Duration::from_secs(30);

/// A request that must not be sent twice only uses a connection that was in use just now: an older
/// one may be closed by the backend at the same moment.
const FRESH: Duration = Duration::from_secs(1);

impl BackendConnection {
    /// `opened` is from before its address was chosen.
    pub(crate) fn new(opened: Instant, transport: ProxyTransport) -> Self {
        Self { transport, input: BytesMut::new(), opened, idle_since: opened }
    }
}

impl IdleConnections {
    pub(crate) fn new(workers: usize) -> Self {
        let workers = (0..workers).map(|_| WorkerConnections::default()).collect();
        Self { workers, created: Instant::now(), closed_at: AtomicU64::new(0) }
    }

    /// Whether a connection is newer than the last [`Self::close`]. Ask under the lock of its list.
    fn is_current(&self, opened: Instant) -> bool {
        self.age_at(opened) >= self.closed_at.load(Ordering::Relaxed)
    }

    fn age_at(&self, time: Instant) -> u64 {
        time.saturating_duration_since(self.created).as_nanos() as u64
    }

    /// Takes the connection that was used last, if it still works.
    pub(crate) fn take(&self, worker: usize, repeatable: bool) -> Option<BackendConnection> {
        let mut idle = self.workers[worker].idle.lock();
        while let Some(connection) = idle.pop() {
            let age = connection.idle_since.elapsed();
            if !repeatable && age > FRESH {
                idle.push(connection);
                return None;
            }
            if age < IDLE_LIMIT && connection.transport.is_quiet() {
                return Some(connection);
            }
        }
        None
    }

    pub(crate) fn put(&self, worker: usize, mut connection: BackendConnection) {
        connection.idle_since = Instant::now();
        // The buffer may be shared with a body that is still being written.
        connection.input = BytesMut::new();
        let mut idle = self.workers[worker].idle.lock();
        if idle.len() < IDLE_MAX && self.is_current(connection.opened) {
            idle.push(connection);
        }
    }

    /// A connection for HTTP/2 that can carry one more request.
    pub(crate) fn http2(&self, worker: usize) -> Option<Http2Connection> {
        let mut shared = self.workers[worker].http2.lock();
        shared.retain(|connection| !connection.sender.is_closed());
        let connection = shared.iter_mut().find(|connection| connection.has_room())?;
        connection.last_used = Instant::now();
        Some(connection.clone())
    }

    pub(crate) fn put_http2(&self, worker: usize, opened: Instant, connection: Http2Connection) {
        let mut shared = self.workers[worker].http2.lock();
        if self.is_current(opened) {
            shared.push(connection);
        }
    }

    /// Uses a connection for HTTP/2 no longer. Requests on it are finished.
    pub(crate) fn retire_http2(&self, worker: usize, retired: &Http2Connection) {
        self.workers[worker].http2.lock().retain(|it| !Arc::ptr_eq(&it.stream, &retired.stream));
    }

    /// Closes connections that have been idle for too long, or that the backend has closed.
    pub(crate) fn close_old(&self) {
        self.close_old_at(Instant::now());
    }

    fn close_old_at(&self, now: Instant) {
        let is_recent = |time: Instant| now.saturating_duration_since(time) < IDLE_LIMIT;
        for worker in &self.workers {
            worker.idle.lock().retain(|it| is_recent(it.idle_since) && it.transport.is_quiet());
            worker.http2.lock().retain_mut(|it| {
                if it.is_in_use() {
                    it.last_used = now;
                }
                is_recent(it.last_used) && !it.sender.is_closed()
            });
        }
    }

    /// Closes all of them, and those in use once their request is complete.
    pub(crate) fn close(&self) {
        self.closed_at.store(self.age_at(Instant::now()), Ordering::Relaxed);
        for worker in &self.workers {
            worker.idle.lock().clear();
            worker.http2.lock().clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Weak;

    use hyper::client::conn::http2::{SendRequest, handshake};
    use hyper_util::rt::{TokioExecutor, TokioIo};

    use super::*;
    use crate::body::RequestBody;

    fn shared(sender: SendRequest<RequestBody>, last_used: Instant) -> Http2Connection {
        Http2Connection { sender, stream: Arc::default(), last_used, driver: Weak::new() }
    }

    #[tokio::test]
    async fn an_http2_connection_is_closed_once_it_has_carried_nothing_for_the_limit() {
        let (ours, _backend) = tokio::io::duplex(4_096);
        let (sender, _task) = handshake(TokioExecutor::new(), TokioIo::new(ours)).await.unwrap();
        let (pool, start) = (IdleConnections::new(1), Instant::now());
        pool.put_http2(0, start, shared(sender, start));
        let kept_after = |time| {
            pool.close_old_at(start + time);
            pool.workers[0].http2.lock().len()
        };
        let request = pool.http2(0);
        assert_eq!(kept_after(2 * IDLE_LIMIT), 1);
        drop(request);
        assert_eq!(kept_after(2 * IDLE_LIMIT + FRESH), 1);
        assert_eq!(kept_after(3 * IDLE_LIMIT), 0);
    }

    #[tokio::test]
    async fn a_connection_that_was_being_opened_when_the_addresses_changed_is_not_kept() {
        let (pool, opened) = (IdleConnections::new(1), Instant::now());
        let (ours, _backend) = tokio::io::duplex(4_096);
        let (sender, _task) = handshake(TokioExecutor::new(), TokioIo::new(ours)).await.unwrap();
        pool.close();
        pool.put_http2(0, opened, shared(sender, opened));
        assert!(pool.http2(0).is_none());
    }
}
