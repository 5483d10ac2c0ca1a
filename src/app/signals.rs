//! The signals of the process: SIGTERM and SIGINT stop it, SIGHUP makes it read its configuration
//! again.

use std::io;

use tokio::signal::unix::{Signal, SignalKind, signal};

/// A listener for the signals of the process.
pub(crate) struct Signals {
    terminate: Signal,
    interrupt: Signal,
    /// Without it, SIGHUP ends the process, as when its terminal is closed.
    hangup: Option<Signal>,
}

/// What a signal asks for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Signaled {
    /// The process is to stop. The name of the signal.
    Stop(&'static str),
    /// The configuration is to be read again.
    Reload,
}

impl Signals {
    pub(crate) fn new() -> io::Result<Self> {
        let (terminate, interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
        Ok(Self { terminate, interrupt, hangup: None })
    }

    /// Also listens for SIGHUP.
    pub(crate) fn with_reload(self) -> io::Result<Self> {
        Ok(Self { hangup: Some(signal(SignalKind::hangup())?), ..self })
    }

    pub(crate) async fn next(&mut self) -> Signaled {
        let hangup = async {
            match &mut self.hangup {
                Some(hangup) => hangup.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = self.terminate.recv() => Signaled::Stop("SIGTERM"),
            _ = self.interrupt.recv() => Signaled::Stop("SIGINT"),
            _ = hangup => Signaled::Reload,
        }
    }

    /// Waits for a signal that stops the process. Returns its name.
    pub(crate) async fn stop(&mut self) -> &'static str {
        loop {
            if let Signaled::Stop(name) = self.next().await {
                return name;
            }
        }
    }
}
