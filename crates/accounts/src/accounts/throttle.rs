//! The rate limit of failed logins, with token buckets: for a name from one network, for a name
//! from everywhere, and for a network with all names. It is the same for names that do not exist,
//! so it does not reveal which ones do.

use std::hash::{Hash, Hasher};
use std::net::IpAddr;

use foldhash::fast::FixedState;
use parking_lot::Mutex;

use super::hasher::PasswordHasher;
use base::{BoundedTable, Bulkhead, BulkheadPermit, TokenBucket, network};
use identity::AccountError;

/// The most buckets. Beyond that, full ones are removed, and newcomers share buckets.
const BUCKETS_MAX: usize = 100_000;

/// How many times more failures are allowed for a name from everywhere, and for a network with all
/// names.
const WIDER: u64 = 10;

/// Limits failed logins.
#[derive(Debug)]
pub(super) struct LoginThrottle {
    attempts: u64,
    interval_ms: u64,
    buckets: Mutex<BoundedTable<u64, TokenBucket>>,
    /// The attempts of a network begin one after the other, so that one can wait for the others.
    entering: Bulkhead,
    /// The attempts of each network that are being verified: counted, not limited.
    running: Bulkhead,
}

/// An allowed attempt. It counts as failed until it succeeds.
#[derive(Debug)]
pub(super) struct LoginAttempt {
    /// The keys of the buckets that it has taken a token from.
    taken: Vec<u64>,
}

/// Forgives an attempt that ends before its password is hashed: by a full queue, or a timeout in
/// it. Otherwise a storm of logins would lock out users with the right password.
pub(super) struct QueuedAttempt<'a> {
    pub(super) throttle: &'a LoginThrottle,
    pub(super) attempt: &'a LoginAttempt,
    pub(super) hasher: &'a PasswordHasher,
}

impl Drop for QueuedAttempt<'_> {
    fn drop(&mut self) {
        if !self.hasher.has_begun() {
            self.throttle.forgive(self.attempt);
        }
    }
}

impl LoginThrottle {
    pub(super) fn new(attempts: u64, interval_ms: u64) -> Self {
        let (entering, running) = (Bulkhead::new(1), Bulkhead::new(u16::MAX.into()));
        Self { attempts, interval_ms, buckets: Mutex::new(BoundedTable::new(BUCKETS_MAX)), entering, running }
    }

    /// Makes an `attempt`, which is running until the permit is dropped. Running attempts count as
    /// failed, so a refusal is final only once those of its network have ended.
    pub(super) async fn begin(
        &self,
        address: Option<IpAddr>,
        attempt: impl Fn() -> Result<LoginAttempt, AccountError>,
    ) -> Result<(LoginAttempt, BulkheadPermit), AccountError> {
        let network = address.map(network);
        let _entering = self.entering.acquire(network).await;
        let running = self.running.acquire(network).await;
        if let Ok(allowed) = attempt() {
            return Ok((allowed, running));
        }
        drop(running);
        self.running.wait_until_idle(network).await;
        let running = self.running.acquire(network).await;
        Ok((attempt()?, running))
    }

    /// Takes a token from each bucket, before the password is verified. If the user is `known` in
    /// this network, failures elsewhere do not count.
    pub(super) fn attempt(
        &self,
        name: &str,
        address: Option<IpAddr>,
        known: bool,
        now_ms: u64,
    ) -> Result<LoginAttempt, AccountError> {
        let network = address.map(network);
        let wide = self.attempts.saturating_mul(WIDER);
        let keys =
            [(key(&(0, name, network)), self.attempts), (key(&(1, name)), wide), (key(&(2, network)), wide)];
        if self.attempts == 0 {
            return Ok(LoginAttempt { taken: Vec::new() });
        }
        let mut buckets = self.buckets.lock();
        let mut taken = Vec::with_capacity(keys.len());
        for (key, capacity) in keys {
            if known && key == keys[1].0 {
                continue;
            }
            let refill = capacity / self.attempts;
            let fresh = || TokenBucket::with_interval(refill, self.interval_ms, capacity, now_ms);
            let bucket = buckets.entry(&key, fresh, |bucket| bucket.full_in_ms(now_ms) == 0);
            if let Err(retry_after_ms) = bucket.take(now_ms) {
                for key in taken {
                    if let Some(bucket) = buckets.find_mut(&key) {
                        bucket.give_back(1);
                    }
                }
                return Err(AccountError::Throttled { retry_after_ms, limit: capacity });
            }
            taken.push(key);
        }
        Ok(LoginAttempt { taken })
    }

    /// Returns the tokens of an attempt that does not count as failed.
    pub(super) fn forgive(&self, attempt: &LoginAttempt) {
        let mut buckets = self.buckets.lock();
        for key in &attempt.taken {
            if let Some(bucket) = buckets.find_mut(key) {
                bucket.give_back(1);
            }
        }
    }
}

/// The hash of a name or an address as the key of a bucket: names come from clients and may be
/// long. Those with the same hash share a bucket.
fn key<T: Hash>(what: &T) -> u64 {
    static STATE: std::sync::LazyLock<FixedState> =
        std::sync::LazyLock::new(|| FixedState::with_seed(getrandom::u64().unwrap_or(7)));
    let mut hasher = std::hash::BuildHasher::build_hasher(&*STATE);
    what.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    const HERE: Option<IpAddr> = Some(IpAddr::V4(std::net::Ipv4Addr::LOCALHOST));
    const THERE: Option<IpAddr> = Some(IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 1)));

    #[test]
    fn failures_are_counted_for_name_and_address() {
        let throttle = LoginThrottle::new(3, 1_000);
        for _ in 0..3 {
            throttle.attempt("ann", HERE, false, 0).unwrap();
        }
        let refused = throttle.attempt("ann", HERE, false, 0).unwrap_err();
        assert!(matches!(refused, AccountError::Throttled { retry_after_ms: 1_000, limit: 3 }));
        assert!(throttle.attempt("bob", HERE, false, 0).is_ok(), "another name");
        assert!(
            throttle.attempt("ann", THERE, false, 0).is_ok(),
            "whose name it is can still come from elsewhere"
        );
        assert!(throttle.attempt("ann", HERE, false, 1_000).is_ok(), "one more after a while");
    }

    #[test]
    fn what_has_succeeded_does_not_count() {
        let throttle = LoginThrottle::new(2, 1_000);
        for _ in 0..50 {
            let attempt = throttle.attempt("ann", HERE, false, 0).unwrap();
            throttle.forgive(&attempt);
        }
        assert!(throttle.attempt("ann", HERE, false, 0).is_ok());
    }

    #[test]
    fn an_address_with_many_names_and_a_name_from_many_addresses_are_stopped_too() {
        let throttle = LoginThrottle::new(3, 1_000);
        let stopped =
            (0..100).filter(|number| throttle.attempt(&format!("u{number}"), HERE, false, 0).is_err());
        assert_eq!(stopped.count(), 70);
        let addresses = (0..100u8).map(|last| Some(IpAddr::from([10, 1, 1, last])));
        assert_eq!(
            addresses.filter(|address| throttle.attempt("eve", *address, false, 0).is_err()).count(),
            70
        );
    }

    #[test]
    fn nobody_locks_a_name_for_those_who_have_logged_in_before() {
        let throttle = LoginThrottle::new(3, 1_000);
        for last in 0..100u8 {
            let _ = throttle.attempt("ann", Some(IpAddr::from([10, 1, 1, last])), false, 0);
        }
        assert!(throttle.attempt("ann", HERE, false, 0).is_err(), "the name is locked");
        assert!(throttle.attempt("ann", THERE, true, 0).is_ok(), "and not from where its owner is");
    }

    #[test]
    fn who_comes_from_a_known_network_gives_nothing_back_that_was_not_taken() {
        let throttle = LoginThrottle::new(1, 1_000_000);
        let comes = |throttle: &LoginThrottle| {
            let attempt = throttle.attempt("ann", THERE, true, 0).unwrap();
            throttle.forgive(&attempt);
        };
        comes(&throttle);
        let guess =
            |last: u8| throttle.attempt("ann", Some(IpAddr::from([10, 1, 1, last])), false, 0).is_ok();
        assert_eq!((0..30).filter(|last| guess(*last)).count(), 10);
        for last in 30..60 {
            comes(&throttle);
            assert!(!guess(last), "its owner opens it to nobody");
        }
    }

    #[test]
    fn without_a_limit_nothing_is_counted() {
        let throttle = LoginThrottle::new(0, 1_000);
        assert!((0..1_000).all(|_| throttle.attempt("ann", HERE, false, 0).is_ok()));
        assert!(throttle.buckets.lock().is_empty());
    }

    #[test]
    fn what_is_remembered_is_bounded() {
        let throttle = LoginThrottle::new(1, 1_000);
        for number in 0..60_000u32 {
            let _ = throttle.attempt(&number.to_string(), Some(IpAddr::from(number.to_be_bytes())), false, 0);
        }
        assert!(throttle.buckets.lock().len() <= BUCKETS_MAX + 1_024);
    }
}
