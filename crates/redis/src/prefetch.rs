//! Looks ahead in a pipeline of reads, so that their keys are fetched from memory together.

use super::commands::{self, COMMANDS, CommandKind};
use super::connection::UNAUTHENTICATED_LIMITS;
use super::request::{self, Args, ParseProgress, Parsed};
use store::Store;

/// How far to look ahead: the requests in these bytes are parsed twice.
const AHEAD_BYTES: usize = 2_048;

/// In a small store, so many requests pass before its size is checked again.
const SKIPPED: usize = 1_000;

/// The prefetching of one connection.
#[derive(Debug, Default)]
pub(super) struct Prefetcher {
    /// The next requests that need no look.
    seen: usize,
    progress: ParseProgress,
}

impl Prefetcher {
    /// Counts a request. If it was not seen yet, prefetches the keys of the reads at the start of
    /// `pipeline`, which begins with it.
    pub(super) fn before_request(&mut self, pipeline: Option<&[u8]>, store: &Store) {
        if let (0, Some(bytes)) = (self.seen, pipeline) {
            let view = store.view();
            match view.outgrows_cache() {
                true => view.prefetch(self.keys_of_reads(&bytes[..bytes.len().min(AHEAD_BYTES)])),
                false => self.seen = SKIPPED,
            }
        }
        self.seen = self.seen.saturating_sub(1);
    }

    /// Stops at a request that is no read, or incomplete, or invalid.
    fn keys_of_reads<'a>(&mut self, mut bytes: &'a [u8]) -> Vec<&'a [u8]> {
        let mut keys = Vec::new();
        loop {
            self.progress.restart();
            let parsed = request::parse(bytes, &mut self.progress, UNAUTHENTICATED_LIMITS);
            let Ok(Parsed::Whole(length)) = parsed else { return keys };
            let ranges = self.progress.ranges();
            let spec = commands::find(Args::new(bytes, ranges).get(0)).map(|command| &COMMANDS[command]);
            if !spec.is_some_and(|spec| matches!(spec.kind, CommandKind::Read(_))) {
                return keys;
            }
            // Most reads have one key, which comes first. MGET prefetches its others.
            keys.extend(ranges.get(1).map(|range| &bytes[range.clone()]));
            (bytes, self.seen) = (&bytes[length..], self.seen + 1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_looks_as_far_as_there_are_whole_reads() {
        let keys = |bytes: &str| {
            let mut prefetcher = Prefetcher::default();
            let keys = prefetcher.keys_of_reads(bytes.as_bytes()).join(&b' ');
            (String::from_utf8(keys).unwrap(), prefetcher.seen)
        };
        let reads = "*2\r\n$3\r\nGET\r\n$1\r\na\r\nDBSIZE\r\nttl b\r\n";
        for end in ["", "SET c 1\r\nGET d\r\n", "*2\r\n$3\r\nGET\r\n$1\r\n", "*x\r\n", "\r\nGET e\r\n"] {
            assert_eq!(keys(&format!("{reads}{end}")), ("a b".into(), 3), "{end:?}");
        }
    }
}
