//! Restores the terminal if a signal ends a command that has switched off its echo.

use std::fs::File;
use std::io::{self, Write};
use std::thread;
use std::time::Duration;

use rustix::termios::{OptionalActions, tcgetattr, tcsetattr};

use crate::app::Signals;

/// How often the terminal is checked: a process may lose it without getting SIGHUP.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The exit code of a command that has failed.
const FAILED: i32 = 1;

/// From now on, a signal to stop or the loss of the terminal ends the process. Before that, the
/// terminal gets its present settings back, and the escape sequences of `reset`.
pub(super) fn restore_terminal_on_signal(reset: &'static str) -> io::Result<()> {
    // Without a controlling terminal there is nothing to restore.
    let Ok(mut terminal) = File::options().write(true).open("/dev/tty") else { return Ok(()) };
    let settings = tcgetattr(&terminal)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut signals = runtime.block_on(async { Signals::new() })?;
    thread::spawn(move || {
        runtime.block_on(async {
            while tokio::time::timeout(CHECK_INTERVAL, signals.stop()).await.is_err()
                && tcgetattr(&terminal).is_ok()
            {}
        });
        // The terminal may be gone.
        let _ = tcsetattr(&terminal, OptionalActions::Now, &settings);
        let _ = terminal.write_all(reset.as_bytes());
        #[allow(
            clippy::disallowed_methods,
            reason = "the main thread waits for a key, and has no work to finish"
        )]
        std::process::exit(FAILED);
    });
    Ok(())
}
