//! Connects the clients of tests, with retries after load shedding.

use std::time::{Duration, Instant};

use base::Random;
use client::{Client, ClientOptions, ConnectError};

/// Connects, and tries again if the server asks for that, until `options.timeout` has passed. All
/// clients of a test have one address, so a reconnect storm exceeds its share of handshakes.
///
/// # Panics
/// After any other failure, or when the time is over.
pub(super) async fn connect(url: &str, options: &ClientOptions) -> Client {
    let started = Instant::now();
    loop {
        let error = match Client::connect(url, options).await {
            Ok(client) => return client,
            Err(error) => error,
        };
        let left = options.timeout.saturating_sub(started.elapsed());
        let Some(delay) = retry_after(&error).filter(|delay| *delay < left) else {
            panic!("the server does not accept the connection: {error:?}");
        };
        // Without jitter, all that were refused together would be so again.
        tokio::time::sleep((delay + Random::from_system().up_to(delay)).min(left)).await;
    }
}

/// The `Retry-After` of a 503.
fn retry_after(error: &ConnectError) -> Option<Duration> {
    let ConnectError::Refused { status, headers, .. } = error else { return None };
    let seconds: u32 = headers.get("retry-after")?.to_str().ok()?.parse().ok()?;
    (*status == 503).then(|| Duration::from_secs(seconds.into()))
}
