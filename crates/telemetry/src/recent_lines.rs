//! The latest lines of the log, for those who look at a running server.

use std::collections::VecDeque;

use parking_lot::Mutex;

/// The most lines that are kept, and their most bytes.
const LINES_MAX: usize = 2_000;
const BYTES_MAX: usize = 1 << 20;

static RECENT: Mutex<RecentLines> = Mutex::new(RecentLines::new());

/// A line of the log, with its number since the start of the process.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoggedLine {
    /// Counted from 1.
    pub number: u64,
    /// The line, without colours: JSON, or text (`telemetry.log_format`).
    pub text: String,
}

#[derive(Debug)]
struct RecentLines {
    lines: VecDeque<String>,
    bytes: usize,
    /// How many lines there were.
    count: u64,
}

impl RecentLines {
    const fn new() -> Self {
        Self { lines: VecDeque::new(), bytes: 0, count: 0 }
    }

    fn push(&mut self, line: String) {
        self.count += 1;
        self.bytes += line.len();
        self.lines.push_back(line);
        while self.lines.len() > LINES_MAX || self.bytes > BYTES_MAX {
            self.bytes -= self.lines.pop_front().map_or(0, |line| line.len());
        }
    }

    /// The lines after a number that contain a text: the newest `limit`, in order.
    fn after(&self, number: u64, limit: usize, contains: &str) -> Vec<LoggedLine> {
        let newest = (1..=self.count).rev().zip(self.lines.iter().rev());
        let wanted = newest.take_while(|(own, _)| *own > number).filter(|(_, line)| line.contains(contains));
        let mut found: Vec<_> =
            wanted.take(limit).map(|(number, text)| LoggedLine { number, text: text.clone() }).collect();
        found.reverse();
        found
    }
}

/// Keeps a line that was written.
pub(super) fn keep(line: &[u8]) {
    let text = String::from_utf8_lossy(line);
    RECENT.lock().push(without_colours(text.trim_end()));
}

/// Returns the latest lines of this process's log: those after `number` that contain a text, at
/// most the newest `limit`. Empty if the log was not started by [`super::init`].
pub fn recent_log_lines(number: u64, limit: usize, contains: &str) -> Vec<LoggedLine> {
    RECENT.lock().after(number, limit, contains)
}

/// Removes the colours of a terminal: `ESC [ … m`.
fn without_colours(text: &str) -> String {
    let mut parts = text.split("\x1b[");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |plain, part| plain + part.split_once('m').map_or(part, |(_, rest)| rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_lines_are_kept_with_their_numbers() {
        let mut recent = RecentLines::new();
        (1..=LINES_MAX + 5).for_each(|number| recent.push(format!("line {number}")));
        let numbers = |found: Vec<LoggedLine>| found.iter().map(|line| line.number).collect::<Vec<_>>();
        assert_eq!(numbers(recent.after(0, 2, "")), [2_004, 2_005]);
        assert_eq!(numbers(recent.after(2_004, 100, "")), [2_005]);
        assert_eq!(
            numbers(recent.after(0, 100, "line 200")),
            [200].into_iter().chain(2_000..=2_005).collect::<Vec<_>>()
        );
        assert_eq!(recent.after(0, usize::MAX, "").len(), LINES_MAX);
        recent.push("x".repeat(BYTES_MAX - 10));
        assert!(recent.lines.len() < 3 && recent.bytes <= BYTES_MAX);
    }

    #[test]
    fn colours_are_removed() {
        assert_eq!(without_colours("\x1b[32mINFO\x1b[0m ready"), "INFO ready");
        assert_eq!(without_colours("plain"), "plain");
    }
}
