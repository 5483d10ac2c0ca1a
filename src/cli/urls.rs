//! The value of `--url`: one URL, or those of several nodes of a cluster, separated by commas.

use std::time::Duration;

use client::{Client, ClientOptions, ConnectError};

/// How long a node may take for the handshake before the next one is tried.
const DIAL_TIMEOUT: Duration = Duration::from_secs(3);

/// The first URL of a list.
pub(super) fn first(urls: &str) -> &str {
    urls.split_once(',').map_or(urls, |(first, _)| first).trim()
}

/// Connects to the first node that accepts (fail-over).
///
/// # Errors
/// With the error of the last node, or of one that rejects the credentials.
pub(super) async fn connect(mut urls: &str, options: &ClientOptions) -> Result<Client, ConnectError> {
    while let Some((url, rest)) = urls.split_once(',') {
        let attempt = tokio::time::timeout(DIAL_TIMEOUT, Client::connect(url.trim(), options)).await;
        match attempt.unwrap_or(Err(ConnectError::Timeout(DIAL_TIMEOUT))) {
            Err(error) if !is_unauthorized(&error) => {
                err!("{:#}; trying {}", anyhow::Error::new(error), first(rest));
            }
            decided => return decided,
        }
        urls = rest;
    }
    Client::connect(urls.trim(), options).await
}

/// Whether the credentials were rejected, as they would be by every node.
pub(super) fn is_unauthorized(error: &ConnectError) -> bool {
    matches!(error, ConnectError::Refused { status, .. } if status.as_u16() == 401)
}
