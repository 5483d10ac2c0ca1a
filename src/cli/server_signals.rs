//! The signals of a server process. A second SIGTERM or SIGINT ends it, whatever it waits for.

use std::thread;
use std::time::Duration;

use anyhow::Context;
use signal_hook::consts::{SIGINT, SIGTERM};

use crate::app::Signals;
use crate::config::ConfigSources;

/// What fails if the process cannot listen for signals.
pub(super) const SIGNALS: &str = "cannot listen for signals";

/// The time until the forced exit, in which the main thread can return and the log is written.
const GRACE: Duration = Duration::from_millis(500);

/// Listens for the signals. Call it before the start, so that none is missed.
pub(super) fn listen(sources: &ConfigSources) -> anyhow::Result<Signals> {
    let mut signals = Signals::new().context(SIGNALS)?;
    if sources.file.is_some() {
        signals = signals.with_reload().context(SIGNALS)?;
    }
    let stops = signal_hook::iterator::Signals::new([SIGTERM, SIGINT]).context(SIGNALS)?;
    thread::Builder::new().name("helios-signals".into()).spawn(|| force_exit(stops)).context(SIGNALS)?;
    Ok(signals)
}

/// Forces an exit after the second signal. The main thread reads no signals while it loads the
/// store or waits for a disk. The store recovers as after a crash.
#[expect(
    clippy::disallowed_methods,
    reason = "it has a thread of its own, and the main thread may be blocked"
)]
fn force_exit(mut stops: signal_hook::iterator::Signals) {
    stops.forever().next();
    thread::sleep(Signals::REPETITION);
    stops.pending().for_each(drop);
    stops.forever().next();
    tracing::warn!("a second signal has arrived: the process exits without a graceful shutdown");
    thread::sleep(GRACE);
    std::process::exit(1);
}
