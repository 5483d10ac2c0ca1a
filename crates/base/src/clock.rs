//! The only source of wall-clock time, which tests can replace.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Instant, SystemTime, UNIX_EPOCH};

/// If the clock is set back by up to this many milliseconds, time stands still until it has caught
/// up; if by more, the new time counts. Time servers make small corrections often, and nothing that
/// has expired should begin again because of them.
pub const CLOCK_CORRECTION_MS: u64 = 10_000;

/// The milliseconds by which a [guarded](Clock::guarded) system clock may differ from its
/// reference.
pub const CLOCK_SKEW_MAX_MS: u64 = 2_000;

/// Wall-clock time in milliseconds, either the system's or one that a test moves by hand.
#[derive(Clone, Debug, Default)]
pub struct Clock(Option<Arc<TimeSource>>);

#[derive(Debug)]
enum TimeSource {
    Manual(AtomicU64),
    /// The reference said `origin_ms` at `origin`; 0 as long as there is none.
    Guarded {
        origin: Instant,
        origin_ms: AtomicU64,
    },
}

impl Clock {
    /// A clock that only moves when [`Clock::advance_ms`] is called. Its first reading is `now_ms`.
    pub fn manual(now_ms: u64) -> Self {
        Self(Some(Arc::new(TimeSource::Manual(AtomicU64::new(now_ms)))))
    }

    /// Guards the system's clock: while that is more than [`CLOCK_SKEW_MAX_MS`] from the
    /// [reference](Clock::set_reference_ms), the reference counts. Other clocks stay as they are.
    #[must_use]
    pub fn guarded(self) -> Self {
        let guarded = TimeSource::Guarded { origin: Instant::now(), origin_ms: AtomicU64::new(0) };
        Self(self.0.or_else(|| Some(Arc::new(guarded))))
    }

    /// Milliseconds since the Unix epoch.
    pub fn now_ms(&self) -> u64 {
        let Some(source) = &self.0 else { return system_ms() };
        match &**source {
            TimeSource::Manual(now) => now.load(Ordering::Acquire),
            TimeSource::Guarded { origin, origin_ms } => {
                let (own, origin_ms) = (system_ms(), origin_ms.load(Ordering::Acquire));
                let reference = origin_ms.saturating_add(origin.elapsed().as_millis() as u64);
                if origin_ms == 0 || own.abs_diff(reference) <= CLOCK_SKEW_MAX_MS { own } else { reference }
            }
        }
    }

    /// As [`Clock::now_ms`], whatever the reference says.
    pub fn unguarded_ms(&self) -> u64 {
        self.manual_ms().map_or_else(system_ms, |now| now.load(Ordering::Acquire))
    }

    /// Tells a guarded clock the right time, which then runs on by the monotonic clock. Does
    /// nothing to others.
    pub fn set_reference_ms(&self, now_ms: u64) {
        if let Some(TimeSource::Guarded { origin, origin_ms }) = self.0.as_deref() {
            origin_ms.store(now_ms.saturating_sub(origin.elapsed().as_millis() as u64), Ordering::Release);
        }
    }

    /// Sets a manual clock, also backwards. Does nothing to the system's clock.
    pub fn set_ms(&self, now_ms: u64) {
        if let Some(now) = self.manual_ms() {
            now.store(now_ms, Ordering::Release);
        }
    }

    /// Moves a manual clock forward. Does nothing to the system's clock.
    pub fn advance_ms(&self, by: u64) {
        if let Some(now) = self.manual_ms() {
            now.fetch_add(by, Ordering::AcqRel);
        }
    }

    fn manual_ms(&self) -> Option<&AtomicU64> {
        match self.0.as_deref()? {
            TimeSource::Manual(now) => Some(now),
            TimeSource::Guarded { .. } => None,
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "everything else reads the time through `Clock`")]
fn system_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_manual_clock_moves_only_when_told() {
        let clock = Clock::manual(1_000);
        let same = clock.clone();
        assert_eq!(clock.now_ms(), 1_000);
        clock.advance_ms(5);
        assert_eq!(same.now_ms(), 1_005, "clones share the hand");
    }

    #[test]
    fn a_guarded_clock_is_the_systems_unless_that_is_far_from_the_reference() {
        let clock = Clock::default().guarded();
        let is_systems = || [system_ms(), clock.now_ms(), system_ms()].is_sorted();
        assert!(is_systems(), "there is no reference yet");
        for reference in [system_ms() - 3_600_000, system_ms() + 3_600_000] {
            clock.set_reference_ms(reference);
            assert!(
                clock.now_ms() - reference < 60_000 && clock.unguarded_ms().abs_diff(system_ms()) < 60_000
            );
        }
        clock.set_reference_ms(system_ms() + 1_500);
        assert!(is_systems());
    }
}
