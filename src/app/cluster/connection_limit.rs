//! The limit of connections on a port of a follower. It only protects that node: admission control
//! is the leader's.

use std::sync::Arc;
use std::time::{Duration, Instant};

/// How often a full port looks whether its limit was raised, and warns.
const RECHECK: Duration = Duration::from_secs(1);

pub(super) struct ConnectionLimit {
    /// Each connection holds a clone.
    connections: Arc<()>,
    pub(super) max: usize,
    read_max: Box<dyn Fn() -> usize + Send>,
    checked: Option<Instant>,
}

impl ConnectionLimit {
    /// `read_max` returns the limit of the current configuration.
    pub(super) fn new(read_max: impl Fn() -> usize + Send + 'static) -> Self {
        Self { connections: Arc::default(), max: read_max(), read_max: Box::new(read_max), checked: None }
    }

    /// Counts a connection until the result is dropped. `None` if there are too many.
    pub(super) fn admit(&mut self) -> Option<Arc<()>> {
        if self.is_full() && self.checked.is_none_or(|at| at.elapsed() >= RECHECK) {
            (self.max, self.checked) = ((self.read_max)(), Some(Instant::now()));
            if self.is_full() {
                tracing::warn!(max = self.max, "a port of this follower is full: connections are refused");
            }
        }
        (!self.is_full()).then(|| Arc::clone(&self.connections))
    }

    fn is_full(&self) -> bool {
        Arc::strong_count(&self.connections) > self.max
    }
}
