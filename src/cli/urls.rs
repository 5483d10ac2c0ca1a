//! The value of `--url`: one URL, or those of several nodes of a cluster, separated by commas.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::{Instant, timeout};

use client::{Client, ClientOptions, ConnectError};

/// How long a handshake may take before another node is tried.
const DIAL_TIMEOUT: Duration = Duration::from_secs(3);

/// How long the last handshake may take if there is only one URL.
const LAST_DIAL_TIMEOUT: Duration = Duration::from_secs(24);

/// How long a list is tried again, unless the command has a shorter timeout.
const ROUNDS_TIMEOUT: Duration = Duration::from_secs(24);

fn split(urls: &str) -> impl Iterator<Item = &str> {
    urls.split(',').map(str::trim).filter(|url| !url.is_empty())
}

/// Whether there are several URLs.
pub(super) fn is_list(urls: &str) -> bool {
    split(urls).count() > 1
}

/// The first URL of a list.
pub(super) fn first(urls: &str) -> &str {
    split(urls).next().unwrap_or(urls)
}

/// Connects to the first node that accepts (fail-over). If a node was silent, the list is tried
/// again: all nodes keep new clients waiting while the leader changes.
///
/// # Errors
/// With the error of the last node, or of one that rejects the credentials.
pub(super) async fn connect(urls: &str, options: &ClientOptions) -> Result<Client, ConnectError> {
    if !is_list(urls) {
        return connect_to_only(first(urls), options).await;
    }
    let (mut url, mut others) = (first(urls), split(urls).skip(1).collect::<VecDeque<_>>());
    let (began, mut any_silent) = (Instant::now(), false);
    loop {
        let error = match dial(url, options, DIAL_TIMEOUT).await {
            Err(error) if !is_unauthorized(&error) => error,
            decided => return decided,
        };
        any_silent |= matches!(error, ConnectError::Timeout(_));
        if others.is_empty() && any_silent && began.elapsed() < ROUNDS_TIMEOUT.min(options.timeout) {
            (others, any_silent) = (split(urls).collect(), false);
        }
        let Some(next) = others.pop_front() else { return Err(error) };
        err!("cannot connect to {url}: {}; trying {next}", anyhow::Error::new(error).root_cause());
        url = next;
    }
}

/// A single URL may be that of a balancer, which leads the next attempt to another node.
async fn connect_to_only(url: &str, options: &ClientOptions) -> Result<Client, ConnectError> {
    for _ in 0..2 {
        if let Ok(decided) = timeout(DIAL_TIMEOUT, Client::connect(url, options)).await {
            return decided;
        }
    }
    dial(url, options, LAST_DIAL_TIMEOUT).await
}

async fn dial(url: &str, options: &ClientOptions, limit: Duration) -> Result<Client, ConnectError> {
    timeout(limit, Client::connect(url, options)).await.unwrap_or(Err(ConnectError::Timeout(limit)))
}

/// Whether the credentials were rejected, as they would be by every node.
pub(super) fn is_unauthorized(error: &ConnectError) -> bool {
    matches!(error, ConnectError::Refused { status, .. } if status.as_u16() == 401)
}
