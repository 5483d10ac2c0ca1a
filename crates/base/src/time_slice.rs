//! Cooperative scheduling by time. Handlers run on the thread of their connection, and a few bytes
//! can ask for much work: a pipeline of such requests would stall all other clients of that thread.

use std::pin::pin;
use std::task::Context;
use std::time::{Duration, Instant};

use tokio::task::yield_now;

/// How long one client may keep its thread, unless a single message takes longer.
const SLICE: Duration = Duration::from_millis(10);

/// The time since a task has last yielded for fairness. It includes time that the task was idle.
#[derive(Debug)]
pub struct TimeSlice(Instant);

impl TimeSlice {
    /// Begins a slice now.
    pub fn begin() -> Self {
        Self(Instant::now())
    }

    /// Lets the thread serve its other sockets if the slice is used up, and begins the next one.
    pub async fn yield_if_used(&mut self) {
        if self.is_used() {
            yield_now().await;
            *self = Self::begin();
        }
    }

    /// Whether the slice is used up.
    pub fn is_used(&self) -> bool {
        self.0.elapsed() >= SLICE
    }
}

/// Wakes a task once its thread has looked at all sockets. One that wakes itself at once would run
/// many times before that.
pub fn wake_after_others(cx: &mut Context<'_>) {
    let _pending = pin!(yield_now()).poll(cx);
}
