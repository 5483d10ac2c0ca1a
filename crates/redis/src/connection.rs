//! One client connection: reads requests, processes them in batches, and sends the responses.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};
use tokio_util::sync::CancellationToken;
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::batch::ResponseBatch;
use super::commands::COMMANDS;
use super::eviction::UNCOUNTED_BYTES;
use super::pending_logins::PendingLogin;
use super::port::PortState;
use super::prefetch::Prefetcher;
use super::request::{self, Args, ParseProgress, Parsed, RequestLimits};
use super::session::RedisSession;
use base::TimeSlice;

/// How long a client has to read its last responses when the port closes.
pub(super) const GRACE: Duration = Duration::from_secs(2);

/// How often it is checked that a subscriber may still be here: its login may have ended, and in a
/// cluster publishers go to the node that leads now.
const LOOK: Duration = Duration::from_secs(1);

/// Capacity that an empty buffer keeps; the memory of larger requests is released.
pub(super) const IDLE_BYTES: usize = 16 * 1024;

/// Requests of a pipeline between two checks of its time slice.
const REQUESTS_PER_CLOCK_READ: usize = 8;

/// Limits of a request before authentication, which needs no more.
pub(super) const UNAUTHENTICATED_LIMITS: RequestLimits =
    RequestLimits { args: 10, arg_bytes: 16 * 1024, bytes: 64 * 1024 };

/// Limits of a request after authentication. Values that are too long get an error; longer requests
/// close the connection.
pub(super) const AUTHENTICATED_LIMITS: RequestLimits =
    RequestLimits { args: 1 << 20, arg_bytes: 24 << 20, bytes: 64 << 20 };

/// The protocol that a client speaks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Protocol {
    Redis,
    Lines,
}

/// A client connection.
pub(super) struct RedisConnection<S> {
    pub(super) stream: S,
    pub(super) port: Arc<PortState>,
    began: Instant,
    pending_login: Option<PendingLogin>,
    /// The protocol of the client, once it is known.
    protocol: Option<Protocol>,
    pub(super) buffer: BytesMut,
    /// Whether the buffer has grown while responses were sent, and was not processed since.
    pub(super) has_read_ahead: bool,
    progress: ParseProgress,
    prefetcher: Prefetcher,
    /// Bytes of the buffer that are known to contain no line break.
    pub(super) searched: usize,
    pub(super) batch: ResponseBatch,
    /// Bytes that were sent since the last read before the port closed.
    pub(super) response_bytes: usize,
    /// Cancelled when the port closes.
    pub(super) closing: CancellationToken,
    /// `None` once it only waits for its client to read the last responses.
    pub(super) executing: Option<TaskTrackerToken>,
    pub(super) session: RedisSession,
}

impl<S: AsyncRead + AsyncWrite + Unpin> RedisConnection<S> {
    pub(super) fn new(
        stream: S,
        port: Arc<PortState>,
        id: u64,
        (address, pending_login): (SocketAddr, Option<PendingLogin>),
        closing: CancellationToken,
    ) -> Self {
        // CLIENT KILL closes it alone.
        let closing = closing.child_token();
        Self {
            stream,
            began: Instant::now(),
            pending_login,
            protocol: None,
            buffer: BytesMut::new(),
            has_read_ahead: false,
            progress: ParseProgress::default(),
            prefetcher: Prefetcher::default(),
            searched: 0,
            response_bytes: 0,
            batch: ResponseBatch::new(Arc::clone(&port)),
            session: RedisSession::new(&port, id, address, closing.clone()),
            closing,
            executing: Some(port.executing.token()),
            port,
        }
    }

    /// Serves until the client disconnects, the session ends, or the port closes.
    pub(super) async fn serve(mut self) -> io::Result<()> {
        while !self.session.closing && self.receive().await? {
            self.response_bytes = 0;
            self.answer_received().await?;
        }
        if self.receive_last_requests().await? {
            self.answer_received().await?;
        }
        self.executing = None;
        tokio::time::timeout(GRACE, self.close()).await?
    }

    /// Executes the requests that are complete, and sends their responses. It ends early once more
    /// were read ahead: those are newer than what the batch has confirmed.
    async fn answer_received(&mut self) -> io::Result<()> {
        self.batch.begin();
        let (mut slice, mut request) = (TimeSlice::begin(), 1);
        while self.work(&mut slice, &mut request).await {
            self.send().await?;
            if self.has_read_ahead {
                break;
            }
        }
        self.session.show_activity(self.batch.answers.resp3);
        self.send().await
    }

    /// Reads more bytes. Returns `false` if there are none, or the connection has to close.
    async fn receive(&mut self) -> io::Result<bool> {
        if self.buffer.is_empty() {
            self.session.request_bytes = 0;
            // `capacity` would count only what lies behind the last request.
            if self.buffer.try_reclaim(IDLE_BYTES + 1) {
                self.buffer = BytesMut::new();
            }
        }
        self.buffer.reserve(IDLE_BYTES / 2);
        let limit = self.read_timeout();
        let mut timeout = std::pin::pin!(async {
            match limit {
                Some(limit) => tokio::time::sleep(limit).await,
                None => std::future::pending().await,
            }
        });
        while !self.has_read_ahead && !self.closing.is_cancelled() {
            self.measure_requests();
            let messages = async {
                match &self.session.subscriptions {
                    Some(all) => drop(tokio::time::timeout(LOOK, all.inbox.has_more_than(0)).await),
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                () = self.closing.cancelled() => {}
                read = self.stream.read_buf(&mut self.buffer) => return Ok(read? > 0),
                () = messages => {
                    self.port.memory.wait_for_evictions().await;
                    self.add_messages();
                    if !self.session.authenticated || self.port.has_moved() {
                        return Ok(false);
                    }
                    self.send().await?;
                }
                error = self.session.evicted(0) => return Err(error),
                () = &mut timeout => {
                    self.refused("idle");
                    return Ok(false);
                }
            }
        }
        Ok(self.has_read_ahead)
    }

    /// How long to wait for the next bytes. A subscriber may be silent for ever.
    fn read_timeout(&self) -> Option<Duration> {
        self.session.subscriptions.is_none().then(|| self.timeout()).flatten()
    }

    /// How long to wait for the client, which must not hold its connection without a login.
    pub(super) fn timeout(&self) -> Option<Duration> {
        let options = &self.port.options;
        if self.session.authenticated || options.login_timeout.is_zero() {
            return Some(options.idle_timeout.get()).filter(|idle| !idle.is_zero());
        }
        Some(options.login_timeout.get().saturating_sub(self.began.elapsed()))
    }

    /// Processes the received requests. Returns `true` if more are left once the responses are
    /// sent. `request` is the number of the next one.
    async fn work(&mut self, slice: &mut TimeSlice, request: &mut usize) -> bool {
        let mut more = true;
        self.has_read_ahead = false;
        self.port.memory.wait_for_evictions().await;
        while more && !self.session.closing && !self.batch.is_full() {
            if self.session.unsubscribe.is_some() && !self.session.finish_unsubscribe(&mut self.batch) {
                break;
            }
            if request.is_multiple_of(REQUESTS_PER_CLOCK_READ) && slice.is_used() {
                // A port that closes does not wait long for the rest of an expensive pipeline.
                self.session.closing = self.closing.is_cancelled() && !self.port.drain.is_running();
                // Responses count for the memory limit only once they are being sent.
                let sends_first = self.batch.is_idle() && self.batch.answers.bytes.len() > UNCOUNTED_BYTES;
                if self.session.closing || sends_first {
                    break;
                }
                slice.yield_if_used().await;
            }
            let was_authenticated = self.session.authenticated;
            more = match self.protocol() {
                Some(Protocol::Redis) => self.request().await,
                Some(Protocol::Lines) => self.line().await,
                None => {
                    // Only white space, which need not be kept.
                    if self.buffer.len() > IDLE_BYTES {
                        self.buffer.clear();
                    }
                    false
                }
            };
            if self.session.authenticated {
                self.pending_login = None;
            } else if was_authenticated {
                // After RESET, the client has the whole time for its next login.
                self.began = Instant::now();
            }
            *request += 1;
        }
        self.batch.finish().await;
        // The client has the error of what was not executed. Its next connection leads to the
        // leader.
        self.session.closing |= self.port.has_moved();
        if self.session.subscriptions.is_some() && !self.session.closing {
            self.add_messages();
        }
        more && !self.session.closing
    }

    /// Adds the messages that wait to the responses: a subscriber's pipeline may never pause.
    fn add_messages(&mut self) {
        self.session.recheck_permission();
        if let Some(all) = &mut self.session.subscriptions {
            all.write_messages(&mut self.batch.answers);
        }
    }

    /// Detects the protocol. Blank lines and lines with no Redis command are no evidence: a client
    /// of JSON lines may begin with either, and is recognized by the first `{` or `[` at the
    /// beginning of a line.
    fn protocol(&mut self) -> Option<Protocol> {
        let begins = |byte: &u8| matches!(byte, b'{' | b'[');
        match self.protocol {
            Some(Protocol::Redis) if self.session.speaks_redis => {}
            Some(Protocol::Lines) => {}
            _ => {
                let first = self.buffer.iter().position(|byte| !byte.is_ascii_whitespace());
                self.protocol =
                    first.map(|at| if begins(&self.buffer[at]) { Protocol::Lines } else { Protocol::Redis });
                // Otherwise each blank line would have those behind it searched again.
                if let (Some(Protocol::Redis), Some(at)) = (self.protocol, first)
                    && let Some(end) = memchr::memrchr(b'\n', &self.buffer[..at])
                {
                    request::consume(&mut self.buffer, end + 1);
                    self.progress.restart();
                }
            }
        }
        self.protocol
    }

    /// Processes one request of the Redis protocol. Returns `false` if none is complete.
    async fn request(&mut self) -> bool {
        if self.buffer.is_empty() {
            return false;
        }
        let limits = if self.session.authenticated { AUTHENTICATED_LIMITS } else { UNAUTHENTICATED_LIMITS };
        match request::parse(&self.buffer, &mut self.progress, limits) {
            Ok(Parsed::More(bytes)) => {
                self.buffer.reserve(bytes.saturating_sub(self.buffer.len()));
                false
            }
            Ok(Parsed::Whole(bytes)) => {
                // Reads behind writes are executed with those.
                let looks = self.buffer.len() > bytes && self.batch.is_idle() && self.session.authenticated;
                self.prefetcher.before_request(looks.then_some(&self.buffer), &self.port.store);
                let args = Args::new(&self.buffer, self.progress.ranges());
                if args.len() > 0 {
                    self.session.command(args, &mut self.batch).await;
                }
                request::consume(&mut self.buffer, bytes);
                self.progress.restart();
                true
            }
            Err(error) => {
                self.refused("protocol");
                self.batch.answer(COMMANDS.len(), |to| to.error(&format!("ERR Protocol error: {error}")));
                self.session.closing = true;
                false
            }
        }
    }

    /// Updates [`RedisSession::request_bytes`].
    pub(super) fn measure_requests(&mut self) {
        let bytes = self.buffer.capacity() + self.progress.memory_bytes();
        self.session.request_bytes = self.session.request_bytes.max(bytes);
    }

    pub(super) fn refused(&self, reason: &str) {
        self.port.store.atlas_metrics().connections_refused.with_label_values(&[reason]).inc();
    }
}
