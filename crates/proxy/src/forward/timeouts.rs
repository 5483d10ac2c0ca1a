//! The timeouts of an attempt: for its connection and its response, within that of the route.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;

use super::attempt::Attempt;
use crate::body::RequestBodyError;
use crate::endpoint::BackendEndpoint;
use crate::io::ProxyTransport;
use crate::upstream::{Http2Connection, UpstreamFailure};

impl Attempt<'_> {
    pub(super) fn connect_timeout(&self) -> Duration {
        self.worker.shared.options.connect_timeout.get()
    }

    /// Whether the timeout of the route has not passed yet.
    pub(super) fn has_time_left(&self) -> bool {
        self.route.timeout.is_zero() || self.started.elapsed() < self.route.timeout
    }

    /// Gives the response its time anew, unless that of the whole request is over.
    pub(super) fn extend_deadline(&mut self) {
        if self.has_time_left() {
            let limit = self.response_timeout();
            self.deadline.set(limit);
        }
    }

    /// How long the response may take to begin.
    pub(super) fn response_timeout(&self) -> Duration {
        let limit = self.route.response_timeout.unwrap_or(self.worker.shared.options.response_timeout.get());
        self.within_route_timeout(limit)
    }

    /// Shortens a time limit to what is left for the whole request. Zero is no limit.
    pub(super) fn within_route_timeout(&self, limit: Duration) -> Duration {
        if self.route.timeout.is_zero() {
            return limit;
        }
        let left = self.route.timeout.saturating_sub(self.started.elapsed()).max(Duration::from_millis(1));
        if limit.is_zero() { left } else { limit.min(left) }
    }

    /// Attributes a timeout to the client, the backend or neither. A route's timeout is a failure
    /// of the backend only if the backend had half of it: an upload or a retry may use it up.
    pub(super) fn attribute_timeout(&self, failure: UpstreamFailure) -> UpstreamFailure {
        // Each trial of an open circuit needs a handshake, so a slow one would keep it open.
        let fair = if self.has_new_http2 { self.route.timeout / 10 * 9 } else { self.route.timeout / 2 };
        match (&failure, self.waits.for_backend()) {
            (UpstreamFailure::ResponseTimeout(_), None) => UpstreamFailure::Client(RequestBodyError::Timeout),
            (UpstreamFailure::ConnectTimeout(_) | UpstreamFailure::ResponseTimeout(_), had)
                if !self.has_time_left() && had < Some(fair) =>
            {
                UpstreamFailure::RouteTimeout(self.route.timeout)
            }
            _ => failure,
        }
    }

    /// Refuses an HTTP/1 connection that has come too late for this request.
    pub(super) fn in_time(&self, connection: ProxyTransport) -> Result<ProxyTransport, UpstreamFailure> {
        self.has_time_left().then_some(connection).ok_or(UpstreamFailure::ConnectTimeout(self.route.timeout))
    }

    /// Waits for an HTTP/2 connection until the timeout of the route. After that, a background task
    /// opens it for later requests: otherwise a backend with a slow handshake is never reached.
    pub(super) async fn detach_if_late(
        &self,
        endpoint: &Arc<BackendEndpoint>,
        opening: impl Future<Output = Result<Http2Connection, UpstreamFailure>> + Send + 'static,
    ) -> Result<Http2Connection, UpstreamFailure> {
        let mut opening = Box::pin(opening);
        if let Ok(opened) = timeout(self.within_route_timeout(Duration::MAX), &mut opening).await {
            return opened;
        }
        let endpoint = Arc::clone(endpoint);
        tokio::spawn(async move {
            let Ok(_place) = endpoint.detached.try_acquire() else { return };
            if opening.await.is_err_and(|failure| failure.is_of_backend()) {
                endpoint.count_failure();
            }
        });
        Err(UpstreamFailure::RouteTimeout(self.route.timeout))
    }
}
