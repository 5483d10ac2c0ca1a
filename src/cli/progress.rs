//! Shows on a terminal how far a long command is, and how much it has read and written.

use std::io::Write;
use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// Time between two lines. Shorter commands show nothing.
const INTERVAL: Duration = Duration::from_millis(500);

/// Does some work that reads the files at a path once, and shows its progress if standard error is
/// a terminal.
pub(super) fn during<T>(path: &Path, work: impl FnOnce() -> T) -> T {
    let (ended, end) = mpsc::channel::<()>();
    let total = size_of(path);
    let show = move || {
        while end.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
            let counted = std::fs::read_to_string("/proc/self/io").ok();
            print(&counted.and_then(|text| line(&text, total)).unwrap_or_else(|| "working".to_owned()));
        }
        print("");
    };
    let shown = base::shows_progress().then(|| thread::spawn(show));
    let done = work();
    drop(ended);
    // Otherwise the line would be there beside the result.
    shown.map(JoinHandle::join);
    done
}

/// Shows how many of some things are done, if standard error is a terminal. The line is gone with
/// the last one.
pub(super) fn count(done: usize, of: usize) {
    if base::shows_progress() && (done == of || done.is_multiple_of(100)) {
        print(&if done == of { String::new() } else { format!("{done} of {of}") });
    }
}

/// Replaces the current line.
fn print(text: &str) {
    let _ = write!(std::io::stderr(), "{}", base::replaced_line(text));
}

/// What the system has counted for the process.
fn line(counted: &str, total: u64) -> Option<String> {
    let bytes = |name: &str| -> Option<u64> {
        counted.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok())
    };
    let (read, written) = (bytes("rchar:")?, bytes("wchar:")?);
    let text = format!("{} MiB read, {} MiB written", read >> 20, written >> 20);
    // What was written may be read again to verify it.
    Some(match total {
        0 => text,
        total => format!("{} %, {text}", (read.saturating_mul(100) / total).min(99)),
    })
}

/// The bytes of a file, or of all files below a directory; 0 if there is nothing.
fn size_of(path: &Path) -> u64 {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.filter_map(|entry| Some(size_of(&entry.ok()?.path()))).sum(),
        Err(_) => path.metadata().map_or(0, |about| about.len()),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn it_says_how_much_was_read_and_written() {
        let counted = "rchar: 10485760\nwchar: 1048577\nsyscr: 9\n";
        assert_eq!(super::line(counted, 0).unwrap(), "10 MiB read, 1 MiB written");
        assert_eq!(super::line(counted, 40 << 20).unwrap(), "25 %, 10 MiB read, 1 MiB written");
        assert_eq!(super::line(counted, 1).unwrap(), "99 %, 10 MiB read, 1 MiB written");
        assert_eq!(super::line("nothing", 9), None);
    }
}
