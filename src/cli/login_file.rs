//! Login files: `helios auth login` writes one for each server, and the other subcommands
//! authenticate with it and renew its access token.

use std::fs::{File, OpenOptions};
use std::io::{Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use serde::{Deserialize, Serialize};
use tokio_tungstenite::tungstenite::http::Uri;
use uuid::Uuid;

use super::typed::TypedCalls;
use super::urls;
use crate::api::{self, AuthRefreshParams, Tokens};
use base::Clock;
use client::{Client, ClientError, ClientOptions, Credential};
use protocol::ErrorCode;

/// How long before its expiry an access token is renewed; for short-lived tokens, after two thirds
/// of their lifetime.
const MARGIN_MS: u64 = 60_000;

/// The tokens of a login, as the file contains them.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Login {
    access_token: String,
    refresh_token: String,
    /// When to renew the access token, in milliseconds since the Unix epoch.
    renew_at: u64,
    /// The key of a refresh that has not been answered yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    idempotency_key: Option<String>,
}

impl Login {
    /// Reads the tokens from the answer of `auth:login` or `auth:refresh`.
    fn of(tokens: &Tokens) -> Self {
        // Tokens expire at a whole second, which can be up to one second earlier than `expiresIn`
        // says.
        let lasts_ms = tokens.expires_in.saturating_sub(1).saturating_mul(1_000);
        let renew_at = Clock::default().now_ms() + lasts_ms.saturating_sub(MARGIN_MS.min(lasts_ms / 3));
        Self {
            access_token: tokens.access_token.clone(),
            refresh_token: tokens.refresh_token.clone(),
            renew_at,
            idempotency_key: None,
        }
    }

    /// How long until the access token must be renewed.
    fn renewal_due_in(&self) -> Duration {
        Duration::from_millis(self.renew_at.saturating_sub(Clock::default().now_ms()))
    }
}

/// Returns where the login for a server is saved by default: in the user's configuration directory,
/// one file for each scheme, host and port, so that a token is only sent to that server, and to
/// those that follow it in a list. `None` if the URL is invalid or there is no home directory.
pub(super) fn default_path(url: &str) -> Option<PathBuf> {
    let url: Uri = urls::first(url).parse().ok()?;
    let server = format!("{}_{}.json", url.scheme_str()?, url.authority()?.as_str().to_ascii_lowercase());
    let name = server.replace(|it: char| !it.is_ascii_alphanumeric() && !".-".contains(it), "_");
    let own = |name: &str| std::env::var_os(name).filter(|path| !path.is_empty()).map(PathBuf::from);
    let config = own("XDG_CONFIG_HOME").or_else(|| Some(std::env::home_dir()?.join(".config")))?;
    Some(config.join("helios").join("logins").join(name))
}

/// The login file, locked against other processes: a refresh token can be used only once.
struct LockedLoginFile(File);

/// How long the server may take to renew a login.
const ANSWER_MAX: Duration = Duration::from_secs(10);

impl LockedLoginFile {
    /// Opens and locks the file. Waits on a blocking thread while another process holds the lock.
    async fn open(path: &Path) -> anyhow::Result<Self> {
        let path = path.to_owned();
        tokio::task::spawn_blocking(move || Self::lock(&path, false)).await?
    }

    fn lock(path: &Path, make: bool) -> anyhow::Result<Self> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(make);
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        let file = options.open(path).with_context(|| format!("{} cannot be opened", path.display()))?;
        file.lock().with_context(|| format!("{} cannot be locked", path.display()))?;
        Ok(Self(file))
    }

    fn read(&mut self, path: &Path) -> anyhow::Result<Login> {
        let mut text = String::new();
        self.0.read_to_string(&mut text)?;
        serde_json::from_str(&text).with_context(|| {
            format!("{} is not a login file: create one with helios auth login NAME", path.display())
        })
    }

    /// Overwrites the file in place, because the lock belongs to it. Truncating it first would give
    /// its room away on a full disk.
    fn write(&mut self, login: &Login) -> std::io::Result<()> {
        #[cfg(unix)]
        self.0.set_permissions(std::os::unix::fs::PermissionsExt::from_mode(0o600))?;
        let text = serde_json::to_vec_pretty(login)?;
        self.0.seek(SeekFrom::Start(0))?;
        self.0.write_all(&text)?;
        self.0.set_len(text.len() as u64)?;
        self.0.sync_all()
    }

    /// Replaces the tokens. If the answer is lost, the next process repeats the refresh.
    async fn refresh(&mut self, path: &Path, mut login: Login, peer: &mut Client) -> anyhow::Result<Login> {
        let unwritable = || format!("{} cannot be written", path.display());
        login.idempotency_key.get_or_insert_with(|| Uuid::new_v4().to_string());
        self.write(&login).with_context(unwritable)?;
        // Other processes wait for the file lock meanwhile.
        let answer = tokio::time::timeout(ANSWER_MAX, request_tokens(peer, login)).await;
        let answer = answer.context("the server did not answer in time")?;
        let problem = match has_code(&answer, ErrorCode::Unauthenticated) {
            true => "the login has expired: log in again with helios auth login NAME",
            false => "the login cannot be renewed",
        };
        let login = Login::of(&answer.context(problem)?);
        self.write(&login).with_context(unwritable)?;
        Ok(login)
    }
}

/// Saves the tokens of a login to a file that only its owner can read.
pub(super) fn save(path: &Path, tokens: &Tokens) -> anyhow::Result<()> {
    let login = Login::of(tokens);
    if let Some(directory) = path.parent() {
        std::fs::create_dir_all(directory)
            .with_context(|| format!("{} cannot be created", directory.display()))?;
    }
    let written = LockedLoginFile::lock(path, true)?.write(&login);
    written.with_context(|| format!("{} cannot be written", path.display()))
}

/// Returns the access token of a login file, renewed first if it is about to expire, or is the one
/// that the server has `refused`.
pub(super) async fn access_token(
    path: &Path,
    url: &str,
    options: &ClientOptions,
    refused: Option<Credential>,
) -> anyhow::Result<Credential> {
    let mut file = LockedLoginFile::open(path).await?;
    let mut login = file.read(path)?;
    if login.renewal_due_in().is_zero() || refused.is_some_and(|token| token.0 == login.access_token) {
        let mut peer = urls::connect(url, &ClientOptions { credential: None, ..options.clone() }).await?;
        login = file.refresh(path, login, &mut peer).await?;
    }
    Ok(Credential(login.access_token))
}

/// Returns the refresh token of a login file.
pub(super) async fn refresh_token(path: &Path) -> anyhow::Result<String> {
    Ok(LockedLoginFile::open(path).await?.read(path)?.refresh_token)
}

/// Renews the login over an existing connection, which continues with the new token. Returns how
/// long until the next renewal.
pub(super) async fn renew(path: &Path, peer: &mut Client) -> anyhow::Result<Duration> {
    let mut file = LockedLoginFile::open(path).await?;
    let login = file.read(path)?;
    Ok(file.refresh(path, login, peer).await?.renewal_due_in())
}

/// How long until the access token in a login file must be renewed.
pub(super) async fn renewal_due_in(path: &Path) -> anyhow::Result<Duration> {
    Ok(LockedLoginFile::open(path).await?.read(path)?.renewal_due_in())
}

async fn request_tokens(peer: &mut Client, login: Login) -> Result<Tokens, ClientError> {
    let Login { refresh_token, idempotency_key, .. } = login;
    let params = AuthRefreshParams { refresh_token, idempotency_key };
    let answer = peer.call(api::AUTH_REFRESH.with(&params)).await;
    if !has_code(&answer, ErrorCode::ValidationError) {
        return answer;
    }
    // Servers up to 0.2.0 refuse the key.
    peer.call(api::AUTH_REFRESH.with(&AuthRefreshParams { idempotency_key: None, ..params })).await
}

fn has_code(answer: &Result<Tokens, ClientError>, code: ErrorCode) -> bool {
    matches!(answer, Err(ClientError::Failed(failure)) if failure.code == code.as_str())
}
