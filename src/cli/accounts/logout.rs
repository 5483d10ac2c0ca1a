//! `helios auth logout`. It retries during a fail-over, because it deletes the only copy of the
//! tokens: the user could not try again.

use std::io::ErrorKind;
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use tokio_tungstenite::tungstenite::Error as SocketError;

use crate::api::{self, AuthRevokeParams};
use crate::cli::call_errors::{is_permanent, is_unauthorized};
use crate::cli::error_chain::with_causes;
use crate::cli::server::ServerArgs;
use crate::cli::typed::TypedCalls;
use crate::cli::{login_file, urls};
use crate::gateway::ThreadRuntime;
use client::ConnectError;

/// How long a revocation is retried. That is enough for a fail-over.
const RETRY_TIMEOUT: Duration = Duration::from_secs(20);

/// The longest wait for an answer, after which another node may serve.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Revokes the login and deletes its file. The file is deleted even if the server does not answer.
pub(super) fn logout(server: &ServerArgs) -> anyhow::Result<ExitCode> {
    let Some(file) = server.login_file() else { bail!("not logged in at {}", server.url) };
    let revoked = match server.call(api::AUTH_LOGOUT.without_params().untyped()) {
        Ok(_) => Ok(()),
        // A login that the server rejects needs no revocation.
        Err(error) if is_unauthorized(&error) => Ok(()),
        // With a list of URLs, the error is only that of the last node.
        Err(error) if is_not_running(&error) && !urls::is_list(&server.url) => Err(error),
        Err(_) => ThreadRuntime::block_on(revoke(server, &file))?,
    };
    std::fs::remove_file(&file).with_context(|| format!("{} cannot be deleted", file.display()))?;
    if let Err(error) = revoked {
        bail!("the login was deleted here, but not revoked: {}", with_causes(&error));
    }
    out!("Logged out of {}.", server.url);
    Ok(ExitCode::SUCCESS)
}

/// Revokes the login by its refresh token, with retries. That needs no valid access token.
async fn revoke(server: &ServerArgs, file: &Path) -> anyhow::Result<()> {
    let params = AuthRevokeParams { token: login_file::refresh_token(file).await? };
    let attempt = async || {
        let mut peer = urls::connect(&server.url, &server.anonymous_options(ANSWER_TIMEOUT)).await?;
        anyhow::Ok(peer.call(api::AUTH_REVOKE.with(&params).untyped()).await?)
    };
    let deadline = Instant::now() + RETRY_TIMEOUT;
    while let Err(error) = attempt().await {
        if is_permanent(&error) || Instant::now() >= deadline {
            return Err(error);
        }
        err!("{}; trying again", with_causes(&error));
        tokio::time::sleep(RETRY_PAUSE).await;
    }
    Ok(())
}

fn is_not_running(error: &anyhow::Error) -> bool {
    let Some(ConnectError::Unreachable { source, .. }) = error.downcast_ref() else { return false };
    matches!(&**source, SocketError::Io(error) if error.kind() == ErrorKind::ConnectionRefused)
}
