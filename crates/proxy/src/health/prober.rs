//! Active health checks. Each backend has a task of its own, so a dead one never delays the checks
//! of others.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use http::header::{HOST, USER_AGENT};
use http::{HeaderValue, Request, StatusCode, Version};
use http_body::Body;

use base::{Clock, Random};

use super::HealthEvent;
use crate::body::RequestBody;
use crate::config::HealthCheck;
use crate::endpoint::{BackendEndpoint, CheckResult};
use crate::http1::{BodyLength, write_request};
use crate::upstream::{BackendConnection, Exchange, OutgoingRequest, UpstreamFailure, open_http2};

/// How much of a body is searched for the expected text.
const BODY_MAX: usize = 64 * 1024;

/// The time between checks while the state of a backend is changing.
const IN_DOUBT: Duration = Duration::from_secs(1);

/// Requests that fail ask for a check; more than this often would be a load of its own.
const PAUSE: Duration = Duration::from_millis(100);

/// Checks a backend until it is retired.
pub(crate) async fn probe(endpoint: Arc<BackendEndpoint>) {
    let clock = Clock::default();
    let mut random = Random::from_system();
    let check = endpoint.server.health.clone();
    let mut doubted = false;
    loop {
        let result = match tokio::time::timeout(check.timeout.get(), run(&endpoint, &check)).await {
            Ok(result) => result,
            Err(_) => Err(format!("no response within {}", check.timeout)),
        };
        if endpoint.retired.is_cancelled() {
            return;
        }
        if let Err(failure) = &result {
            tracing::debug!(backend = &*endpoint.id, failure, "a health check has failed");
        }
        let failed = result.is_err();
        // Without a descriptor for the check, nothing was learned.
        if result != Ok(Checked::Nothing) {
            *endpoint.last_check.lock() = Some(CheckResult { at_ms: clock.now_ms(), failure: result.err() });
            endpoint.apply(if failed { HealthEvent::CheckFailed } else { HealthEvent::CheckPassed });
        }
        // Jitter, so that several proxies do not check at the same moment.
        let interval = check.interval.get();
        doubted = endpoint.condition().is_in_doubt() || doubted && failed;
        let wait = if doubted { interval.min(IN_DOUBT) } else { interval };
        let wait = wait - wait / 10 + random.up_to(wait / 5);
        tokio::time::sleep(PAUSE.min(wait)).await;
        tokio::select! {
            () = tokio::time::sleep(wait.saturating_sub(PAUSE)) => {}
            () = endpoint.check_now.notified() => {}
            () = endpoint.retired.cancelled() => return,
        }
    }
}

#[derive(PartialEq, Eq, Debug)]
enum Checked {
    Well,
    Nothing,
}

/// One check.
///
/// # Errors
/// With what has failed.
async fn run(endpoint: &Arc<BackendEndpoint>, check: &HealthCheck) -> Result<Checked, String> {
    let transport = match endpoint.connector.connect(check.timeout.get(), endpoint.server.http2).await {
        Ok(transport) => transport,
        Err(UpstreamFailure::Exhausted) => return Ok(Checked::Nothing),
        Err(failure) => return Err(text(failure)),
    };
    if check.path.is_empty() {
        return Ok(Checked::Well);
    }
    let host = if check.host.is_empty() { &endpoint.server.address } else { &check.host };
    let request = Request::get(&*check.path).header(HOST, host).header(USER_AGENT, "helios-proxy/health");
    let request = request.body(()).map_err(|error| error.to_string())?;
    let (mut parts, ()) = request.into_parts();
    if endpoint.server.http2 {
        let scheme = if endpoint.server.tls.is_some() { "https" } else { "http" };
        parts.uri = format!("{scheme}://{host}{}", check.path).parse().map_err(|_| "the host is invalid")?;
        parts.headers.remove(HOST);
        parts.version = Version::HTTP_2;
        let mut connection = open_http2(transport).await.map_err(text)?;
        let sent = connection.sender.send_request(Request::from_parts(parts, RequestBody::EMPTY)).await;
        let response = sent.map_err(|error| text(UpstreamFailure::Http2(error)))?;
        return judge(check, response.status(), response.into_body()).await;
    }
    parts.headers.insert(http::header::CONNECTION, HeaderValue::from_static("close"));
    let mut head = BytesMut::new();
    write_request(&mut head, &parts, BodyLength::Empty, host);
    let request =
        OutgoingRequest { method: parts.method, head, length: BodyLength::Empty, body: RequestBody::EMPTY };
    // The backend will close the connection, also if its response does not say so.
    let mut exchange = Exchange::new(BackendConnection::new(Instant::now(), transport), None, request);
    let head = poll_fn(|cx| exchange.poll_head(cx, &mut |_| {})).await.map_err(text)?;
    judge(check, head.parts.status, exchange).await
}

/// Compares a response with what is expected.
async fn judge<B>(check: &HealthCheck, status: StatusCode, mut response: B) -> Result<Checked, String>
where
    B: Body<Data = Bytes, Error: std::error::Error> + Unpin,
{
    if !check.status.contains(&status.as_u16()) {
        return Err(format!("GET {} was answered with {}", check.path, status.as_u16()));
    }
    if check.body.is_empty() {
        return Ok(Checked::Well);
    }
    let mut body = Vec::new();
    while body.len() < BODY_MAX {
        match poll_fn(|cx| Pin::new(&mut response).poll_frame(cx)).await {
            Some(Ok(frame)) => body.extend_from_slice(frame.data_ref().map_or(&[], |data| &data[..])),
            Some(Err(error)) => return Err(error.to_string()),
            None => break,
        }
    }
    let found = String::from_utf8_lossy(&body).contains(&check.body);
    if found {
        Ok(Checked::Well)
    } else {
        Err(format!("the response of {} has not the expected text", check.path))
    }
}

fn text(failure: UpstreamFailure) -> String {
    failure.to_string()
}
