//! The connection of a subcommand to a running server: address, credentials, and one-off requests.

use std::fmt;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context;
use clap::Args;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::call_errors::{RefusedCall, is_permanent};
use super::error_chain::with_causes;
use super::login_renewal::LoginRenewal;
use super::typed::{TypedCalls, print_json, read};
use super::{login_file, urls};
use crate::api::{MethodRequest, PageParams, Signature};
use crate::gateway::ThreadRuntime;
use client::{Client, ClientError, ClientOptions, Credential, Received};

/// How to reach a running server.
#[derive(Args, Debug)]
pub(super) struct ServerArgs {
    /// The WebSocket URL of the server, or those of several nodes of one cluster, separated by
    /// commas: they are tried in order.
    #[arg(
        long,
        value_name = "URL",
        default_value = "ws://127.0.0.1:8080/ws",
        env = "HELIOS_URL",
        global = true
    )]
    pub(super) url: String,
    #[command(flatten)]
    pub(super) access: AccessArgs,
}

/// Whom to trust, and how to authenticate.
#[derive(Args, Debug)]
pub(super) struct AccessArgs {
    /// PEM file with the certificate authority to trust, instead of those of the system.
    #[arg(long, value_name = "FILE", global = true)]
    ca: Option<PathBuf>,
    /// The API key or access token to authenticate with. Prefer the environment variable
    /// HELIOS_KEY.
    #[arg(long, value_name = "KEY", env = "HELIOS_KEY", hide_env_values = true, global = true)]
    credential: Option<SecretKey>,
    /// The login file to authenticate with, instead of the one that `helios auth login` has saved
    /// for this server. Its token is renewed before it expires.
    #[arg(long, value_name = "FILE", env = "HELIOS_LOGIN", global = true, conflicts_with = "credential")]
    login: Option<PathBuf>,
}

/// An API key or an access token. Its debug output does not contain the secret.
#[derive(Clone)]
pub(super) struct SecretKey(String);

impl From<&str> for SecretKey {
    fn from(text: &str) -> Self {
        Self(text.to_owned())
    }
}

impl fmt::Debug for SecretKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Key")
    }
}

impl ServerArgs {
    /// Returns the login file to authenticate with, if there is one and no other credential is
    /// given.
    pub(super) fn login_file(&self) -> Option<PathBuf> {
        let saved = || login_file::default_path(&self.url).filter(|path| path.exists());
        self.access.login.clone().or_else(|| self.credential().is_none().then(saved).flatten())
    }

    /// The given credential. An empty one counts as none: `export HELIOS_KEY=$(…)` leaves an empty
    /// variable if its command fails.
    fn credential(&self) -> Option<Credential> {
        self.access
            .credential
            .clone()
            .filter(|SecretKey(text)| !text.is_empty())
            .map(|SecretKey(text)| Credential(text))
    }

    /// Connects with the current credentials; `timeout` is the longest wait for an answer.
    pub(super) async fn connect(&self, timeout: Duration) -> anyhow::Result<Client> {
        self.connect_with(self.anonymous_options(timeout)).await
    }

    /// Adds the current credentials to `options`, and connects. A saved login is renewed once if
    /// its access token is refused: it may have expired early, or the signing keys have changed.
    pub(super) async fn connect_with(&self, options: ClientOptions) -> anyhow::Result<Client> {
        let connect = async |credential| {
            urls::connect(&self.url, &ClientOptions { credential, ..options.clone() }).await
        };
        let Some(file) = self.login_file() else { return Ok(connect(self.credential()).await?) };
        let anonymous = self.anonymous_options(ANSWER_TIMEOUT);
        let token = login_file::access_token(&file, &self.url, &anonymous, None).await?;
        match connect(Some(token.clone())).await {
            Err(error) if urls::is_unauthorized(&error) => {
                let renewed = login_file::access_token(&file, &self.url, &anonymous, Some(token)).await;
                // For a revoked login, the first refusal has the better advice.
                let renewed =
                    renewed.map_err(|other| if is_permanent(&other) { error.into() } else { other })?;
                Ok(connect(Some(renewed)).await?)
            }
            connected => Ok(connected?),
        }
    }

    /// Connects for a command that waits for any time, unless the server is silent for `silence`.
    pub(super) async fn connect_with_heartbeat(&self, silence: Duration) -> anyhow::Result<Client> {
        let mut peer = self.connect(ANSWER_TIMEOUT).await?;
        peer.start_heartbeat(silence);
        Ok(peer)
    }

    /// Connects with a heartbeat. Retries each second unless the error is permanent.
    pub(super) async fn reconnect(&self) -> anyhow::Result<Client> {
        loop {
            tokio::time::sleep(Duration::from_secs(1)).await;
            match self.connect_with_heartbeat(RECONNECT_AFTER).await {
                Err(error) if !is_permanent(&error) => err!("{}", with_causes(&error)),
                connected => return connected,
            }
        }
    }

    /// The options without credentials; `timeout` is the longest wait for an answer.
    pub(super) fn anonymous_options(&self, timeout: Duration) -> ClientOptions {
        ClientOptions { ca: self.access.ca.clone(), timeout, ..ClientOptions::default() }
    }

    /// Connects, calls a method once and disconnects. An error includes the details of the server.
    pub(super) fn call<A: DeserializeOwned>(&self, request: MethodRequest<A>) -> anyhow::Result<A> {
        read(&self.call_once(request.untyped(), false)?).context(UNREADABLE)
    }

    /// Like [`ServerArgs::call`], but without credentials, as a login needs none.
    pub(super) fn call_anonymously<A: DeserializeOwned>(
        &self,
        request: MethodRequest<A>,
    ) -> anyhow::Result<A> {
        read(&self.call_once(request.untyped(), true)?).context(UNREADABLE)
    }

    /// Calls a method, and prints its answer as indented JSON.
    pub(super) fn print<A>(&self, request: MethodRequest<A>) -> anyhow::Result<ExitCode> {
        print_json(&self.call(request.untyped())?)?;
        Ok(ExitCode::SUCCESS)
    }

    /// Calls a method that lists in pages. Returns its last answer, with the items of all pages.
    /// `parts` picks the items and their total number.
    pub(super) fn list<A: DeserializeOwned, T>(
        &self,
        method: Signature<Option<PageParams>, A>,
        parts: fn(&mut A) -> (&mut Vec<T>, usize),
    ) -> anyhow::Result<A> {
        let mut all = Vec::new();
        loop {
            let params = PageParams { search: String::new(), offset: all.len(), limit: Some(1_000) };
            let mut page = self.call(method.with(&params))?;
            let (items, total) = parts(&mut page);
            let is_last = items.is_empty() || all.len() + items.len() >= total;
            all.append(items);
            if is_last {
                *items = all;
                return Ok(page);
            }
        }
    }

    /// Like [`ServerArgs::call`], but `None` if the server has not found what was asked for.
    pub(super) fn find<A: DeserializeOwned>(&self, request: MethodRequest<A>) -> anyhow::Result<Option<A>> {
        match self.call(request) {
            Err(error) if error.downcast_ref().is_some_and(|RefusedCall(it)| it.code == "NOT_FOUND") => {
                Ok(None)
            }
            answer => answer.map(Some),
        }
    }

    /// Calls a method that notifies its caller, and prints the data of the notifications of a
    /// topic, one per line, until one says that it has ended.
    pub(super) fn follow(&self, request: MethodRequest<Value>, topic: &str) -> anyhow::Result<ExitCode> {
        block_on(async {
            let mut peer = self.connect_with_heartbeat(GIVE_UP_AFTER).await?;
            let mut renewal = LoginRenewal::new(self).await;
            peer.call(request).await?;
            loop {
                let Received::Notification { topic: of, data, .. } = renewal.receive(&mut peer).await? else {
                    continue;
                };
                if of == topic {
                    stream!("{data}");
                    if data["ended"] == true {
                        return Ok(ExitCode::SUCCESS);
                    }
                }
            }
        })
    }

    fn call_once(&self, request: MethodRequest<Value>, anonymously: bool) -> anyhow::Result<Value> {
        block_on(async {
            let mut peer = match anonymously {
                true => urls::connect(&self.url, &self.anonymous_options(ANSWER_TIMEOUT)).await?,
                false => self.connect(ANSWER_TIMEOUT).await?,
            };
            // Wait as long as the server is alive: it times each call out, a backup after an hour.
            peer.start_heartbeat(ANSWER_TIMEOUT);
            let answer = peer.call(request).await;
            let _ = tokio::time::timeout(Duration::from_secs(1), peer.close()).await;
            match answer {
                Err(ClientError::Failed(failure)) => Err(RefusedCall(failure).into()),
                answer => Ok(answer?),
            }
        })
    }
}

fn block_on<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    ThreadRuntime::block_on(work)?
}

const UNREADABLE: &str = "the answer cannot be read; is the server of another version?";

/// The longest wait for a silent server. Hashing a password alone takes a noticeable time.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);

/// The silence after which a command reconnects. The leases of a worker wait 20 s if its follower
/// goes silent.
pub(super) const RECONNECT_AFTER: Duration = Duration::from_secs(10);

/// The silence after which a command that does not reconnect fails.
pub(super) const GIVE_UP_AFTER: Duration = Duration::from_secs(60);
