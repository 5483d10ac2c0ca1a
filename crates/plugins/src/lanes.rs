//! The calls of a plugin, divided so that failures of one kind leave the others alone (bulkheads).

use std::sync::Arc;

use tokio::sync::Semaphore;

use crate::breaker::Breaker;

/// Calls of a plugin that run at the same time, each on a thread of its own. As many again may be
/// about large commands.
const CALLS_MAX: usize = 4;

/// With larger commands, a client can make a sound plugin run out of time or memory.
const SMALL_BYTES_MAX: usize = 8 << 10;

/// Calls that fail together, and the threads that they run on.
#[derive(Debug)]
pub(crate) struct CallLane {
    pub(crate) breaker: Breaker,
    pub(crate) threads: Arc<Semaphore>,
}

/// The lanes for one size of commands.
#[derive(Debug)]
pub(crate) struct LanePair {
    /// Apart from events and reports, whose failures must not suspend decisions.
    pub(crate) decisions: CallLane,
    pub(crate) others: CallLane,
}

#[derive(Debug, Default)]
pub(crate) struct CallLanes {
    small: LanePair,
    large: LanePair,
}

impl Default for LanePair {
    fn default() -> Self {
        let threads = Arc::new(Semaphore::new(CALLS_MAX));
        let lane = || CallLane { breaker: Breaker::default(), threads: Arc::clone(&threads) };
        Self { decisions: lane(), others: lane() }
    }
}

impl CallLanes {
    /// The lanes for calls with a command of so many bytes, or with none.
    pub(crate) fn of(&self, bytes: usize) -> &LanePair {
        if bytes <= SMALL_BYTES_MAX { &self.small } else { &self.large }
    }

    pub(crate) fn breakers(&self) -> impl Iterator<Item = &Breaker> {
        [&self.small, &self.large]
            .into_iter()
            .flat_map(|pair| [&pair.decisions.breaker, &pair.others.breaker])
    }
}
