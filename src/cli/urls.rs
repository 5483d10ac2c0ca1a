//! The value of `--url`: one URL, or those of several nodes of a cluster, separated by commas.

use std::time::Duration;

use client::{Client, ClientOptions, ConnectError};

/// How long each of several nodes may take for the handshake.
const DIAL_TIMEOUT: Duration = Duration::from_secs(3);

/// How long the handshake may take if there is only one URL.
const SINGLE_DIAL_TIMEOUT: Duration = Duration::from_secs(30);

fn split(urls: &str) -> impl Iterator<Item = &str> {
    urls.split(',').map(str::trim).filter(|url| !url.is_empty())
}

/// The first URL of a list.
pub(super) fn first(urls: &str) -> &str {
    split(urls).next().unwrap_or(urls)
}

/// Connects to the first node that accepts (fail-over).
///
/// # Errors
/// With the error of the last node, or of one that rejects the credentials.
pub(super) async fn connect(urls: &str, options: &ClientOptions) -> Result<Client, ConnectError> {
    let timeout = if split(urls).count() > 1 { DIAL_TIMEOUT } else { SINGLE_DIAL_TIMEOUT };
    let (mut url, mut others) = (first(urls), split(urls).skip(1));
    loop {
        let attempt = tokio::time::timeout(timeout, Client::connect(url, options)).await;
        match (attempt.unwrap_or(Err(ConnectError::Timeout(timeout))), others.next()) {
            (Err(error), Some(next)) if !is_unauthorized(&error) => {
                err!("cannot connect to {url}: {}; trying {next}", anyhow::Error::new(error).root_cause());
                url = next;
            }
            (decided, _) => return decided,
        }
    }
}

/// Whether the credentials were rejected, as they would be by every node.
pub(super) fn is_unauthorized(error: &ConnectError) -> bool {
    matches!(error, ConnectError::Refused { status, .. } if status.as_u16() == 401)
}
