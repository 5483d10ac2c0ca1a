//! Restores the terminal if a signal ends a command that has switched off its echo.

use std::fs::File;
use std::io::{self, Write};
use std::thread;
use std::time::Duration;

use rustix::process::getpgrp;
use rustix::termios::{OptionalActions, tcgetattr, tcgetpgrp, tcsetattr};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::low_level::emulate_default_handler;

use crate::app::Signals;

/// How often the terminal is checked: a process may lose it without getting SIGHUP.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// From now on, a signal to stop or the loss of the terminal ends the process. Before that, the
/// terminal gets its present settings back, and the escape sequences of `reset`.
pub(super) fn restore_terminal_on_signal(reset: &'static str) -> io::Result<()> {
    // Without a controlling terminal there is nothing to restore.
    let Ok(mut terminal) = File::options().write(true).open("/dev/tty") else { return Ok(()) };
    // In the background, the terminal stops the process (SIGTTOU) before a handler could end it.
    if tcgetpgrp(&terminal) != Ok(getpgrp()) {
        return Ok(());
    }
    let settings = tcgetattr(&terminal)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut signals = runtime.block_on(async { Signals::new() })?;
    thread::spawn(move || {
        let signal = runtime.block_on(next_signal(&mut signals, &terminal));
        // The terminal may be gone.
        let _ = tcsetattr(&terminal, OptionalActions::Now, &settings);
        let _ = terminal.write_all(reset.as_bytes());
        die_of(signal)
    });
    Ok(())
}

/// Ends the process by the default action of the signal. After a mere exit code, a shell would
/// continue its loop.
#[allow(clippy::disallowed_methods, reason = "the main thread waits for a key, and has no work to finish")]
pub(super) fn die_of(signal: i32) -> ! {
    // The first process of a container cannot die of a signal.
    if std::process::id() != 1 {
        let _ = emulate_default_handler(signal);
    }
    std::process::exit(128 + signal)
}

/// Waits for a signal to stop. The loss of the terminal counts as SIGHUP.
async fn next_signal(signals: &mut Signals, terminal: &File) -> i32 {
    loop {
        match tokio::time::timeout(CHECK_INTERVAL, signals.stop()).await {
            Ok("SIGINT") => return SIGINT,
            Ok("SIGTERM") => return SIGTERM,
            Err(_) if tcgetattr(terminal).is_ok() => {}
            Ok(_) | Err(_) => return SIGHUP,
        }
    }
}
