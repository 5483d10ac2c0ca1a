//! A request on its way: route, rules, headers, backend, response.

mod attempt;
mod compress;
mod headers;
mod record;
mod refusal;
mod response;
mod retry_budget;
mod timeouts;

pub(crate) use headers::Edits;
pub(crate) use record::RequestRecord;
pub(crate) use refusal::{ProxyRefusal, refuse};
pub(crate) use response::ResponseBody;
pub(crate) use retry_budget::RetryBudget;

use std::sync::Arc;

use bytes::BytesMut;
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Method, Response};

use self::attempt::{Attempt, BackendReply};
use crate::balance::{Choice, hash};
use crate::body::RequestBody;
use crate::client::{ClientPeer, SharedClient};
use crate::config::HashKey;
use crate::http1::{BodyLength, ResponseHead};
use crate::io::{Deadline, ProxyTransport};
use crate::table::RouteEntry;
use crate::wait_times::WaitTimes;
use crate::worker::ProxyWorker;

/// The further backends that a request is tried on. At most two in all receive it.
const RETRIES_MAX: usize = 3;

/// A request of a client, in whichever version of HTTP it came.
#[derive(Debug)]
pub(crate) struct ClientRequest {
    pub(crate) parts: Parts,
    pub(crate) length: BodyLength,
    pub(crate) upgrade: bool,
    pub(crate) body: RequestBody,
    /// Where informational responses (1xx) are sent.
    pub(crate) early: Option<SharedClient>,
}

/// A backend has agreed to another protocol: its response, its connection, and what it has sent
/// already.
pub(crate) type Upgrade = (ResponseHead, ProxyTransport, BytesMut, RequestRecord);

#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "nearly all answers are responses")]
pub(crate) enum ForwardedAnswer {
    Response(Response<ResponseBody>),
    Upgrade(Box<Upgrade>),
}

/// Sends a request to a backend, and again to another one if that is safe.
pub(crate) async fn forward(
    worker: &Arc<ProxyWorker>,
    peer: &ClientPeer,
    request: ClientRequest,
    deadline: &mut Deadline,
) -> ForwardedAnswer {
    let shared = &worker.shared;
    let ClientRequest { mut parts, length, upgrade, mut body, early } = request;
    let client = peer.client(&parts.headers, &shared.trusted);
    let mut record = RequestRecord::new(shared, &parts, client);
    let host = parts.headers.get(http::header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let route = match shared.table.load().find(host, &parts) {
        Ok(route) => route,
        Err(refusal) => return ForwardedAnswer::Response(refusal.respond(&parts.headers, record)),
    };
    record.routed(&route);
    if let Err(refusal) = route.rules.check(peer, client, host, &parts) {
        return ForwardedAnswer::Response(refusal.respond(&parts.headers, record));
    }
    let bytes_max = route.body_bytes_max.unwrap_or(shared.options.body_bytes_max.0 as u64);
    let bytes_max = if bytes_max == 0 { u64::MAX } else { bytes_max };
    if matches!(length, BodyLength::Known(length) if length > bytes_max) {
        let refusal = ProxyRefusal::new(413, "the request body is too large");
        return ForwardedAnswer::Response(refusal.respond(&parts.headers, record));
    }
    let repeatable = !upgrade && is_idempotent(&parts.method);
    body.prepare(bytes_max, repeatable);
    let hash = route.hash_by.as_ref().map_or(0, |key| hash_of(key, client, &parts));
    let sticky =
        route.sticky_cookie.as_deref().and_then(|name| cookie(&parts.headers, name)).map(str::to_owned);
    let accepts = refusal::RefusalFormat::of(&parts.headers);
    let gzip = route.compress && compress::accepted(&parts.headers);
    if let Some(trace) = record.traceparent() {
        parts.headers.insert(headers::TRACEPARENT, trace);
    }
    headers::prepare_request(&mut parts, peer, upgrade);
    if route.edits.request(&mut parts).is_err() {
        let refusal = ProxyRefusal::new(414, "the target is too long");
        return ForwardedAnswer::Response(refusal.respond(&parts.headers, record));
    }

    route.budget.deposit();
    let mut attempt = Attempt {
        worker,
        route: &route,
        parts: &parts,
        length,
        upgrade,
        repeatable,
        was_sent: false,
        waits: WaitTimes::begin(record.started, false),
        has_new_http2: false,
        early,
        started: record.started,
        deadline,
    };
    let (mut failed, mut is_repeated) = (Vec::new(), false);
    let mut last: Option<ProxyRefusal> = None;
    loop {
        let choice = Choice { hash, sticky: sticky.as_deref(), failed: &failed };
        let Some((member, mut permit)) = route.pool.choose(choice) else {
            let refusal = last.unwrap_or_else(|| ProxyRefusal::unavailable(&route.pool.explain()));
            return ForwardedAnswer::Response(refusal.with_format(accepts, record));
        };
        record.sent_to(member);
        match attempt.run(&mut permit, body).await {
            Ok(reply) => {
                let set_cookie = route
                    .sticky_cookie
                    .as_deref()
                    .filter(|_| sticky.as_deref() != Some(&crate::balance::sticky_tag(&permit.id)));
                record.admitted(permit);
                return finish(reply, record, &route, set_cookie, gzip);
            }
            Err((failure, rest)) => {
                tracing::debug!(backend = &*permit.id, error = %failure, "a backend has not answered");
                let refusal = ProxyRefusal::failed(&failure);
                // What has reached nobody adds no load, so it needs no budget.
                let is_unsent = failure.reached_nobody() && !attempt.was_sent;
                let is_safe = is_unsent || (repeatable && !std::mem::replace(&mut is_repeated, true));
                let again = failure.is_of_backend()
                    && is_safe
                    && failed.len() < RETRIES_MAX
                    && attempt.has_time_left();
                let rest = rest.filter(|_| again).and_then(|mut rest| rest.rewind().then_some(rest));
                let Some(rest) = rest.filter(|_| is_unsent || route.budget.withdraw()) else {
                    return ForwardedAnswer::Response(refusal.with_format(accepts, record));
                };
                shared.metrics.retries.inc();
                failed.push(Arc::clone(&permit));
                (body, last) = (rest, Some(refusal));
            }
        }
    }
}

/// Makes the client's response out of the backend's.
fn finish(
    reply: BackendReply,
    mut record: RequestRecord,
    route: &RouteEntry,
    cookie: Option<&str>,
    gzip: bool,
) -> ForwardedAnswer {
    let edit = |headers: &mut HeaderMap, record: &RequestRecord| {
        if let (Some(name), Some(id)) = (cookie, record.backend()) {
            headers::set_sticky_cookie(headers, name, id);
        }
        route.edits.response(headers);
    };
    match reply {
        BackendReply::Upgrade(mut head, transport, early) => {
            record.responded(head.parts.status);
            headers::prepare_upgrade(&mut head.parts.headers);
            edit(&mut head.parts.headers, &record);
            ForwardedAnswer::Upgrade(Box::new((head, transport, early, record)))
        }
        BackendReply::Response(mut head, source) => {
            record.responded(head.parts.status);
            headers::prepare_response(&mut head.parts.headers, head.length);
            edit(&mut head.parts.headers, &record);
            let body = ResponseBody::new(source, head.length, record, route.timeout);
            let body = if gzip { compress::compress(&mut head.parts, body) } else { body };
            ForwardedAnswer::Response(Response::from_parts(head.parts, body))
        }
    }
}

/// Whether sending it twice does the same as once (RFC 9110, 9.2.2).
fn is_idempotent(method: &Method) -> bool {
    matches!(
        *method,
        Method::GET | Method::HEAD | Method::OPTIONS | Method::TRACE | Method::PUT | Method::DELETE
    )
}

fn hash_of(key: &HashKey, client: std::net::IpAddr, parts: &Parts) -> u64 {
    match key {
        HashKey::Address => hash([client.to_string().as_bytes()]),
        HashKey::Path => hash([parts.uri.path().as_bytes()]),
        HashKey::Header(name) => hash(parts.headers.get(name).map(HeaderValue::as_bytes)),
        HashKey::Cookie(name) => hash(cookie(&parts.headers, name).map(str::as_bytes)),
    }
}

/// The value of a cookie.
fn cookie<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    let lines = headers.get_all(http::header::COOKIE).into_iter().filter_map(|line| line.to_str().ok());
    let mut pairs = lines.flat_map(|line| line.split(';')).filter_map(|pair| pair.trim().split_once('='));
    pairs.find(|(found, _)| *found == name).map(|(_, value)| value)
}
