//! `proxy:try`: sends a request through the proxy, as a client does.

use std::time::{Duration, Instant};

use super::ProxyDeps;
use crate::api::{ProxyAnswer, ProxyTryParams};
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError};

/// How long an answer may take, and how much of it is returned.
const TIMEOUT: Duration = Duration::from_secs(10);
const SHOWN_MAX: u64 = 4_096;

pub(super) async fn probe(
    _: Context,
    deps: ProxyDeps,
    it: ProxyTryParams,
) -> Result<ProxyAnswer, MethodError> {
    check(&it)?;
    let proxy = deps.records.proxy();
    let request =
        http::Request::builder().method(&*it.method).uri(&it.path).header("host", &it.host).body(());
    let request = request.map_err(|error| MethodError::invalid([format!("/path or /host: {error}")]))?;
    let route = proxy.route_of(&it.host, request);
    // The first address is that of HTTP, if there is one: the certificate would be for another
    // name.
    let Some(address) = proxy.addresses().first().filter(|_| proxy.accepts_http()) else {
        return Err(MethodError::of(ErrorCode::Conflict, "The proxy has no address for HTTP (proxy.listen)"));
    };
    let url = format!("http://{address}{}", it.path);
    let sent = tokio::task::spawn_blocking(move || send(&url, &it));
    let mut answer = sent.await.map_err(|_| ErrorCode::InternalError)??;
    answer.route = route;
    Ok(answer)
}

fn check(it: &ProxyTryParams) -> Result<(), MethodError> {
    if !matches!(&*it.method, "GET" | "HEAD") {
        return Err(MethodError::invalid(["/method: must be GET or HEAD"]));
    }
    // Otherwise it would change the host that is asked.
    if !it.path.starts_with('/') {
        return Err(MethodError::invalid(["/path: must begin with /"]));
    }
    Ok(())
}

fn send(url: &str, it: &ProxyTryParams) -> Result<ProxyAnswer, MethodError> {
    let failed = |error: ureq::Error| MethodError::of(ErrorCode::MethodError, format!("No answer: {error}"));
    let config = ureq::Agent::config_builder().http_status_as_error(false).timeout_global(Some(TIMEOUT));
    let agent: ureq::Agent =
        config.max_redirects(0).max_redirects_will_error(false).proxy(None).build().into();
    let request = http::Request::builder().method(&*it.method).uri(url).header("host", &it.host).body(());
    let request = request.map_err(|error| MethodError::invalid([format!("/path or /host: {error}")]))?;
    let began = Instant::now();
    let mut answer = agent.run(request).map_err(failed)?;
    let took_ms = began.elapsed().as_secs_f64() * 1_000.0;
    let text = |value: &http::HeaderValue| String::from_utf8_lossy(value.as_bytes()).into_owned();
    let headers = answer.headers().iter().map(|(name, value)| (name.to_string(), text(value))).collect();
    let mut body = Vec::new();
    // What has arrived is shown, even if the rest is missing.
    let _ = std::io::Read::read_to_end(
        &mut std::io::Read::take(answer.body_mut().as_reader(), SHOWN_MAX),
        &mut body,
    );
    let body = String::from_utf8_lossy(&body).into_owned();
    Ok(ProxyAnswer { route: None, status: answer.status().as_u16(), took_ms, headers, body })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_proxy_is_asked() {
        let with = |method: &str, path: &str| {
            check(&ProxyTryParams { host: "a".into(), path: path.into(), method: method.into() }).is_ok()
        };
        assert!(with("GET", "/users?x=1") && with("HEAD", "/"));
        assert!(!with("POST", "/") && !with("GET", "x@169.254.169.254") && !with("GET", ""));
    }
}
