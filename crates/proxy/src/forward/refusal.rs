//! Responses of the proxy itself: short, and in the form that the client expects.

use std::sync::Arc;

use bytes::Bytes;
use http::header::{ACCEPT, CONTENT_TYPE, LOCATION, RETRY_AFTER};
use http::{HeaderMap, HeaderValue, Response, StatusCode};

use super::{RequestRecord, ResponseBody};
use crate::shared::ProxyShared;
use crate::upstream::UpstreamFailure;

/// Why a request is not answered by a backend.
#[derive(Clone, Debug)]
pub(crate) struct ProxyRefusal {
    status: u16,
    text: String,
    /// A header that belongs to the status.
    header: Option<(http::HeaderName, HeaderValue)>,
}

/// The form of a response.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum RefusalFormat {
    Html,
    Json,
    Text,
}

impl RefusalFormat {
    pub(super) fn of(headers: &HeaderMap) -> Self {
        let accept = headers.get(ACCEPT).and_then(|accept| accept.to_str().ok()).unwrap_or_default();
        if accept.contains("text/html") {
            Self::Html
        } else if accept.contains("json") {
            Self::Json
        } else {
            Self::Text
        }
    }
}

impl ProxyRefusal {
    pub(crate) fn new(status: u16, text: impl Into<String>) -> Self {
        Self { status, text: text.into(), header: None }
    }

    #[cfg(test)]
    pub(crate) fn status(&self) -> u16 {
        self.status
    }

    /// No backend is available.
    pub(super) fn unavailable(state: &str) -> Self {
        Self::new(503, format!("no backend is available: {state}"))
    }

    /// A backend has not answered. Its address is nobody's business.
    pub(super) fn failed(failure: &UpstreamFailure) -> Self {
        match failure {
            UpstreamFailure::Client(error) => Self::new(error.status(), error.to_string()),
            UpstreamFailure::Exhausted | UpstreamFailure::RouteTimeout(_) => {
                Self::new(failure.status(), failure.to_string())
            }
            _ => Self::new(failure.status(), format!("the backend has failed: {failure}")),
        }
    }

    /// The client must wait for this many seconds.
    pub(crate) fn limited(wait_s: u64) -> Self {
        let header = Some((RETRY_AFTER, wait_s.into()));
        Self { header, ..Self::new(429, format!("too many requests: try again in {wait_s} s")) }
    }

    /// The resource is somewhere else.
    pub(crate) fn redirect(to: &str) -> Self {
        let header = HeaderValue::from_str(to).ok().map(|to| (LOCATION, to));
        Self { header, ..Self::new(308, format!("continue at {to}")) }
    }

    pub(super) fn respond(self, headers: &HeaderMap, record: RequestRecord) -> Response<ResponseBody> {
        self.with_format(RefusalFormat::of(headers), record)
    }

    pub(super) fn with_format(
        self,
        format: RefusalFormat,
        mut record: RequestRecord,
    ) -> Response<ResponseBody> {
        record.refused(self.status);
        self.response(format, Some(record))
    }

    fn response(self, format: RefusalFormat, record: Option<RequestRecord>) -> Response<ResponseBody> {
        // 499 is only for the log: a client that is still there has sent half a request.
        let status =
            StatusCode::from_u16(self.status).ok().filter(|status| status.canonical_reason().is_some());
        let status = status.unwrap_or(StatusCode::BAD_REQUEST);
        let title = status.canonical_reason().unwrap_or_default();
        let (kind, text) = match format {
            RefusalFormat::Text => ("text/plain; charset=utf-8", format!("{}\n", self.text)),
            RefusalFormat::Json => {
                let code = title.to_ascii_uppercase().replace([' ', '-'], "_");
                let error = serde_json::json!({ "code": code, "message": self.text });
                ("application/json", serde_json::json!({ "status": "error", "error": error }).to_string())
            }
            RefusalFormat::Html => {
                let text = self.text.replace('&', "&amp;").replace('<', "&lt;");
                let page = format!(
                    "<!doctype html><meta charset=utf-8><meta name=viewport content=\"width=device-width\">\
                     <title>{title}</title><style>body{{font:1.1rem/1.5 system-ui;max-width:36rem;margin:20vh auto;\
                     padding:0 1rem;color-scheme:light dark}}</style><h1>{} {title}</h1><p>{text}</p>\n",
                    status.as_u16()
                );
                ("text/html; charset=utf-8", page)
            }
        };
        let mut response = Response::new(ResponseBody::text(Bytes::from(text), record));
        *response.status_mut() = status;
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(kind));
        response.headers_mut().extend(self.header);
        response
    }
}

/// Answers a request that could not be read.
pub(crate) fn refuse(shared: &Arc<ProxyShared>, status: u16, reason: &str) -> Response<ResponseBody> {
    shared.unrouted.count(status);
    tracing::debug!(status, reason, "a request was refused");
    ProxyRefusal::new(status, reason).response(RefusalFormat::Text, None)
}
