//! What is known about a request: counted in the metrics and written to the access log when its
//! response has been sent.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use http::request::Parts;
use http::{HeaderValue, Method, StatusCode, Uri};

use super::headers::TRACEPARENT;
use crate::endpoint::Permit;
use crate::shared::{AccessLog, ProxyShared};
use crate::table::RouteEntry;
use telemetry::{EndedSpan, Span, SpanKind};

/// Dropped when the request is over, however it ends.
#[derive(Debug)]
pub(crate) struct RequestRecord {
    shared: Arc<ProxyShared>,
    pub(super) started: Instant,
    span: Span,
    method: Method,
    target: Uri,
    client: IpAddr,
    route: Option<Arc<RouteEntry>>,
    /// The backend, by its place in the pool.
    member: Option<usize>,
    /// Counts the request as running.
    permit: Option<Permit>,
    /// 0 until there is a response: the client has left.
    status: u16,
    responded: Option<Duration>,
    bytes: u64,
    complete: bool,
}

impl RequestRecord {
    pub(crate) fn new(shared: &Arc<ProxyShared>, parts: &Parts, client: IpAddr) -> Self {
        Self {
            shared: Arc::clone(shared),
            started: Instant::now(),
            span: Span::begin(
                parts.headers.get(TRACEPARENT).and_then(|text| text.to_str().ok()?.parse().ok()),
            ),
            method: parts.method.clone(),
            target: parts.uri.clone(),
            client,
            route: None,
            member: None,
            permit: None,
            status: 0,
            responded: None,
            bytes: 0,
            complete: false,
        }
    }

    /// The position in the trace, for the backend. `None` if it is not recorded.
    pub(super) fn traceparent(&self) -> Option<HeaderValue> {
        let trace = self.span.context().filter(|trace| trace.is_sampled())?;
        HeaderValue::try_from(trace.to_string()).ok()
    }

    fn end_span(&self) {
        let fault = (self.status >= 500).then(|| self.status.to_string());
        self.span.end(fault.as_deref(), || {
            let (route, backend) = (self.route.as_ref().map(|route| route.id.to_string()), self.backend());
            EndedSpan::new(SpanKind::Server, "proxy.forward", self.started.elapsed())
                .with("http.request.method", self.method.to_string())
                .with("url.path", self.target.path().to_owned())
                .with("http.response.status_code", i64::from(self.status))
                .with("client.address", self.client.to_string())
                .with("helios.proxy.route", route.unwrap_or_default())
                .with("helios.proxy.backend", backend.unwrap_or_default().to_owned())
        });
    }

    pub(super) fn routed(&mut self, route: &Arc<RouteEntry>) {
        self.route = Some(Arc::clone(route));
    }

    pub(super) fn sent_to(&mut self, member: usize) {
        self.member = Some(member);
    }

    pub(super) fn admitted(&mut self, permit: Permit) {
        self.permit = Some(permit);
    }

    pub(super) fn responded(&mut self, status: StatusCode) {
        self.status = status.as_u16();
        self.responded = Some(self.started.elapsed());
    }

    pub(super) fn refused(&mut self, status: u16) {
        self.status = status;
    }

    /// The id of the backend.
    pub(super) fn backend(&self) -> Option<&str> {
        let route = self.route.as_ref()?;
        Some(&*route.pool.members().get(self.member?)?.endpoint.id)
    }

    pub(super) fn sent(&mut self, bytes: usize) {
        self.bytes += bytes as u64;
    }

    pub(super) fn complete(&mut self) {
        self.complete = true;
    }

    fn log(&self) {
        let millis = |time: Duration| (time.as_secs_f64() * 1_000_000.0).round() / 1_000.0;
        tracing::info!(
            target: "access",
            method = %self.method,
            // Queries may hold secrets.
            path = self.target.path(),
            status = self.status,
            route = self.route.as_ref().map(|route| &*route.id),
            backend = self.backend(),
            client = %self.client,
            bytes = self.bytes,
            complete = self.complete,
            duration_ms = millis(self.started.elapsed()),
            upstream_ms = self.responded.map(millis),
            "request"
        );
    }
}

impl Drop for RequestRecord {
    fn drop(&mut self) {
        if self.status == 0 {
            // As nginx calls it: the client has closed the request.
            self.status = 499;
        }
        self.end_span();
        match &self.route {
            Some(route) => route.count(self.member, self.status),
            None => self.shared.unrouted.count(self.status),
        }
        let wanted = match self.shared.options.access_log {
            AccessLog::All => true,
            AccessLog::Errors => self.status >= 500 || !self.complete && self.status != 101,
            AccessLog::Off => false,
        };
        if wanted {
            self.log();
        }
    }
}
