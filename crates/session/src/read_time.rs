//! The time at which a socket was read. All messages of one read have arrived together, so they
//! share one reading of each clock. The deadline and the duration of a call count from then, as
//! they do for its caller.

use std::cell::Cell;
use std::time::Instant;

use base::Clock;

thread_local! {
    /// `None` unless the thread handles the bytes of a read.
    static READ: Cell<Option<Readings>> = const { Cell::new(None) };
}

/// A clock is read when the first message needs it.
#[derive(Clone, Copy, Default)]
struct Readings {
    instant: Option<Instant>,
    wall_ms: Option<u64>,
}

/// While this guard exists, the thread handles the bytes of one read.
pub(crate) struct ReadScope(());

impl ReadScope {
    pub(crate) fn enter() -> Self {
        READ.set(Some(Readings::default()));
        Self(())
    }
}

impl Drop for ReadScope {
    fn drop(&mut self) {
        READ.set(None);
    }
}

/// When the current message has arrived. Outside of a read, it is now.
pub(crate) fn instant() -> Instant {
    reading(|readings| &mut readings.instant, Instant::now)
}

/// The same by the wall clock, in milliseconds since the Unix epoch.
pub(crate) fn wall_ms(clock: &Clock) -> u64 {
    reading(|readings| &mut readings.wall_ms, || clock.now_ms())
}

fn reading<T: Copy>(kept: impl FnOnce(&mut Readings) -> &mut Option<T>, now: impl FnOnce() -> T) -> T {
    let Some(mut readings) = READ.get() else { return now() };
    let time = *kept(&mut readings).get_or_insert_with(now);
    READ.set(Some(readings));
    time
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_stands_still_only_within_a_read() {
        let clock = Clock::manual(1);
        for now in [1, 2] {
            let read = ReadScope::enter();
            let arrived = instant();
            assert_eq!(wall_ms(&clock), now);
            clock.advance_ms(1);
            assert_eq!((wall_ms(&clock), instant()), (now, arrived));
            drop(read);
            assert_eq!(wall_ms(&clock), now + 1);
        }
    }
}
