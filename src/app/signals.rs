//! The signals of the process: SIGTERM and SIGINT stop it. SIGHUP makes it read its configuration
//! again, or stops it if it has none to read.

use std::io;
use std::time::{Duration, Instant};

use tokio::signal::unix::{Signal, SignalKind, signal};

/// A listener for the signals of the process.
pub(crate) struct Signals {
    terminate: Signal,
    interrupt: Signal,
    /// Without it, SIGHUP does what the process has inherited.
    hangup: Option<Signal>,
    on_hangup: Signaled,
    last_stop: Option<Instant>,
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
    /// Signals to stop count as one within this time: GNU `timeout` sends each one twice, and a
    /// busy server reads the second one late.
    pub(crate) const REPETITION: Duration = Duration::from_millis(500);

    pub(crate) fn new() -> io::Result<Self> {
        let (terminate, interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
        let hangup = is_killed_by_hangup().then(|| signal(SignalKind::hangup())).transpose()?;
        Ok(Self { terminate, interrupt, hangup, on_hangup: Signaled::Stop("SIGHUP"), last_stop: None })
    }

    /// Takes SIGHUP for a request to read the configuration again.
    pub(crate) fn with_reload(self) -> io::Result<Self> {
        Ok(Self { hangup: Some(signal(SignalKind::hangup())?), on_hangup: Signaled::Reload, ..self })
    }

    /// Waits for a signal that is no [`Signals::REPETITION`].
    pub(crate) async fn next(&mut self) -> Signaled {
        loop {
            let signaled = self.receive().await;
            if signaled == Signaled::Reload {
                return signaled;
            }
            if self.last_stop.is_none_or(|last| last.elapsed() >= Self::REPETITION) {
                self.last_stop = Some(Instant::now());
                return signaled;
            }
        }
    }

    async fn receive(&mut self) -> Signaled {
        let hangup = async {
            match &mut self.hangup {
                Some(hangup) => hangup.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = self.terminate.recv() => Signaled::Stop("SIGTERM"),
            _ = self.interrupt.recv() => Signaled::Stop("SIGINT"),
            _ = hangup => self.on_hangup,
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

/// Whether SIGHUP is known to end the process. It does not under `nohup`, or as the first process
/// of a container, and a handler would undo that. Only Linux tells this without unsafe code.
fn is_killed_by_hangup() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let ignored =
        status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    // The lowest bit is that of signal 1.
    std::process::id() != 1 && ignored.is_some_and(|signals| signals & 1 == 0)
}
