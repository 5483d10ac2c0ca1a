//! Keeps the connection of a long-running command authenticated by its login file.

use std::path::PathBuf;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use super::error_chain::with_causes;
use super::login_file;
use super::server::ServerArgs;
use client::{Client, ClientError, Received};

/// The shortest time between two renewals.
const SOONEST: Duration = Duration::from_secs(1);

/// The delay before a retry.
const AGAIN: Duration = Duration::from_secs(10);

/// The login file of one connection, if it has one, and the time of its next renewal.
pub(super) struct LoginRenewal(Option<(PathBuf, Instant)>);

impl LoginRenewal {
    /// For a connection that has just been opened.
    pub(super) async fn new(server: &ServerArgs) -> Self {
        let Some(file) = server.login_file() else { return Self(None) };
        let due_in = login_file::renewal_due_in(&file).await.unwrap_or(AGAIN);
        Self(Instant::now().checked_add(due_in).map(|at| (file, at)))
    }

    /// Waits until [`LoginRenewal::renew`] is to be called. Cancel safe.
    pub(super) async fn due(&self) {
        match self.0 {
            Some((_, at)) => sleep_until(at).await,
            None => std::future::pending().await,
        }
    }

    /// Renews the login. A failure is printed, and the renewal is due again soon.
    pub(super) async fn renew(&mut self, peer: &mut Client) {
        let Some((file, at)) = &mut self.0 else { return };
        let due_in = login_file::renew(file, peer).await.inspect_err(|error| err!("{}", with_causes(error)));
        *at = Instant::now() + due_in.unwrap_or(AGAIN).max(SOONEST);
    }

    /// Returns the next message, and renews the login meanwhile.
    pub(super) async fn receive(&mut self, peer: &mut Client) -> Result<Received, ClientError> {
        loop {
            tokio::select! {
                received = peer.receive() => return received,
                () = self.due() => self.renew(peer).await,
            }
        }
    }
}
