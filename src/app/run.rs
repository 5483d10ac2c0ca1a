//! Runs a server as the whole work of a process.

use std::io::{self, Write};

use thiserror::Error;

use super::builder::HeliosBuilder;
use super::running::RunningServer;
use super::shutdown::DrainOutcome;
use super::signals::{Signaled, Signals};
use super::start::StartError;
use crate::config::{ConfigProblems, ConfigSources, environment_variables};
use crate::gateway::ThreadRuntime;
use telemetry::LoggingError;

/// Why a server did not run, or did not end in order.
#[derive(Debug, Error)]
pub enum RunError {
    /// An environment variable has an invalid value.
    #[error(transparent)]
    Config(#[from] ConfigProblems),
    /// The log cannot be started.
    #[error(transparent)]
    Logging(#[from] LoggingError),
    /// The process cannot listen for signals.
    #[error("cannot listen for signals")]
    Signals(#[source] io::Error),
    /// The server cannot start.
    #[error("cannot start the server")]
    Start(#[from] StartError),
    /// The connection manager, the store or the universes have failed.
    #[error("the server has failed; its log says why")]
    Failed,
    /// The server stopped before all requests were answered.
    #[error("the server stopped before all requests were answered")]
    Unfinished,
}

impl HeliosBuilder {
    /// Runs the server until Ctrl-C or SIGTERM, then finishes the running requests; a second signal
    /// stops it at once. Environment variables such as `HELIOS__GATEWAY__LISTEN` override the
    /// options of the builder. Logs to standard output, and prints the address of the server to
    /// standard error.
    ///
    /// For a program with a runtime, logs or signals of its own, there is [`HeliosBuilder::start`].
    ///
    /// # Errors
    /// If an option is invalid, the server cannot start or fails, or requests are left unanswered.
    pub fn run(mut self) -> Result<(), RunError> {
        let (base, environment) = (self.config, environment_variables());
        self.config = ConfigSources { base, environment, ..ConfigSources::default() }.load()?;
        let _telemetry = telemetry::init(&self.config.telemetry)?;
        ThreadRuntime::block_on(async move {
            let mut signals = Signals::new().map_err(RunError::Signals)?;
            let server = self.start().await?;
            // The standard error of the program may be closed.
            let line = format!("Listening on {}  {}\n", server.http_url(), server.ws_url());
            let _ = io::stderr().write_all(line.as_bytes());
            serve_until_stopped(server, &mut signals).await
        })
        .map_err(|error| StartError::Serve(listener::ListenError::Start(error)))?
    }
}

/// Serves until the first signal, then shuts down gracefully. A second signal ends the waiting.
pub(crate) async fn serve_until_stopped(
    server: RunningServer,
    signals: &mut Signals,
) -> Result<(), RunError> {
    let reloading = async {
        loop {
            match signals.next().await {
                Signaled::Stop(name) => break tracing::info!(signal = name, "stopping"),
                Signaled::Reload => server.config().reload("signal").await,
            }
        }
    };
    tokio::select! {
        () = reloading => {}
        () = server.broken() => {
            tracing::error!("the connection manager, the store or the universes have failed; stopping");
            server.stop().await;
            return Err(RunError::Failed);
        }
    }
    tokio::select! {
        drained = server.drain() => match drained {
            DrainOutcome::Completely => Ok(()),
            DrainOutcome::Partly { .. } => Err(RunError::Unfinished),
        },
        name = signals.stop() => {
            tracing::warn!(signal = name, "stopping without waiting for requests");
            Err(RunError::Unfinished)
        }
    }
}
