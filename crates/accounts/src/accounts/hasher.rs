//! Hashes passwords with bcrypt on dedicated threads of low priority, so that a burst of logins
//! does not slow down sockets. Work whose caller has gone is skipped.

use std::net::IpAddr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use parking_lot::{Condvar, Mutex};
use thiserror::Error;
use tokio::sync::oneshot;

use super::hash_queue::{HashJob, HashQueue};
use super::validation::normalize_password;
use crate::audit::AuditCaller;

/// Why a password was not hashed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub(super) enum HashError {
    /// The queue is full.
    #[error("too many passwords are waiting to be hashed")]
    Busy,
    /// bcrypt has failed, or its thread has panicked.
    #[error("the password cannot be hashed")]
    Failed,
}

/// The pool of threads that hash passwords. Clones share it; the threads end with the last clone.
#[derive(Clone, Debug)]
pub(super) struct PasswordHasher {
    pool: Arc<Handle>,
    /// The network of the caller, which has a share of the queue.
    network: Option<IpAddr>,
    has_begun: Arc<AtomicBool>,
}

#[derive(Debug)]
struct Handle {
    shared: Arc<Shared>,
    cost: u32,
    /// A hash of no known password. It is verified if a user does not exist, so that the answer
    /// takes as long.
    decoy: String,
}

#[derive(Default)]
struct Shared {
    state: Mutex<State>,
    more: Condvar,
}

#[derive(Default)]
struct State {
    work: HashQueue,
    closed: bool,
}

impl std::fmt::Debug for Shared {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Hasher")
    }
}

/// The bytes of a password that bcrypt uses. It ignores the rest.
const PASSWORD_MAX: usize = 72;

/// The nice value of the threads: they get a tenth of a core that another thread keeps busy.
#[cfg(target_os = "linux")]
const NICE: i32 = 10;

/// The result of verifying a password.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum PasswordMatch {
    Wrong,
    Right,
    /// Right, but to be hashed again: with a higher cost, or in its normalized form.
    Outdated,
}

impl PasswordHasher {
    /// Starts the threads; 0 means half of the processors.
    pub(super) fn start(threads: usize, limit: usize, cost: u32) -> std::io::Result<Self> {
        let half = || thread::available_parallelism().map_or(1, |all| all.get().div_ceil(2));
        let threads = if threads == 0 { half() } else { threads };
        let shared = Arc::new(Shared::default());
        shared.state.lock().work.limit = limit;
        for number in 0..threads {
            let shared = Arc::clone(&shared);
            let builder = thread::Builder::new().name(format!("passwords-{number}"));
            builder.spawn(move || serve(&shared))?;
        }
        // Salt and digest are zeros. To compute a hash would delay each start and fail-over.
        let decoy = format!("$2b${cost:02}${}", ".".repeat(53));
        Ok(Self { pool: Arc::new(Handle { shared, cost, decoy }), network: None, has_begun: Arc::default() })
    }

    /// Returns a handle whose work counts against the share of a caller.
    pub(super) fn for_caller(&self, caller: &AuditCaller) -> Self {
        Self {
            pool: Arc::clone(&self.pool),
            network: caller.address.map(base::network),
            has_begun: Arc::default(),
        }
    }

    /// Whether a thread has begun any work of this caller's handle.
    pub(super) fn has_begun(&self) -> bool {
        self.has_begun.load(Ordering::Relaxed)
    }

    /// Hashes a password.
    pub(super) async fn hash(&self, password: String) -> Result<String, HashError> {
        let (cost, password) = (self.pool.cost, normalize_password(&password));
        if password.len() > PASSWORD_MAX {
            return Err(HashError::Failed);
        }
        self.run(move || bcrypt::hash(password, cost).ok()).await?.ok_or(HashError::Failed)
    }

    /// Whether a password matches a hash. Without a hash it does not, after the same time.
    pub(super) async fn verify(
        &self,
        password: String,
        hash: Option<String>,
    ) -> Result<PasswordMatch, HashError> {
        let there = hash.is_some();
        let hash = hash.unwrap_or_else(|| self.pool.decoy.clone());
        let (weak, missing) = (self.is_weak(&hash), self.missing_costs(&hash));
        let fits = self.run(move || {
            // A password that is too long for bcrypt never matches, even if its beginning does.
            let fits =
                |text: &str| bcrypt::verify(text, &hash).unwrap_or(false) && text.len() <= PASSWORD_MAX;
            let normal = normalize_password(&password);
            let right = fits(&normal);
            // Older versions have hashed passwords without normalizing them.
            let as_typed = !right && normal != password && fits(&password);
            // Each cost takes twice as long as the one before. So these and the hash together take
            // as long as one hash with the current cost.
            let times = if normal == password { 1 } else { 2 };
            for cost in std::iter::repeat_n(missing, times).flatten() {
                std::hint::black_box(bcrypt::hash(&password[..0], cost).is_ok());
            }
            (right, as_typed)
        });
        Ok(match fits.await? {
            (right, as_typed) if !there || !(right || as_typed) => PasswordMatch::Wrong,
            (_, as_typed) if as_typed || weak => PasswordMatch::Outdated,
            _ => PasswordMatch::Right,
        })
    }

    /// Whether a hash was made with a lower cost than the current one.
    fn is_weak(&self, hash: &str) -> bool {
        cost_of(hash).is_none_or(|cost| cost < self.pool.cost)
    }

    /// The costs from that of a hash up to the current one: the work that verifying the hash saves.
    fn missing_costs(&self, hash: &str) -> std::ops::Range<u32> {
        cost_of(hash).unwrap_or(self.pool.cost)..self.pool.cost
    }

    async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, HashError> {
        let (answer, answered) = oneshot::channel();
        let answer = Arc::new(Mutex::new(Some(answer)));
        let wanted = Arc::clone(&answer);
        let is_wanted = move || wanted.lock().as_ref().is_some_and(|answer| !answer.is_closed());
        let has_begun = Arc::clone(&self.has_begun);
        let run = move || {
            has_begun.store(true, Ordering::Relaxed);
            // A panic in the library fails one login, not all later ones.
            let given = catch_unwind(AssertUnwindSafe(work)).map_err(|_| {
                tracing::error!("bcrypt panicked while hashing a password");
                HashError::Failed
            });
            if let Some(answer) = answer.lock().take() {
                // The caller may have stopped waiting.
                let _ = answer.send(given);
            }
        };
        let network = self.network;
        self.pool.shared.push(HashJob { network, run: Box::new(run), is_wanted: Box::new(is_wanted) });
        // A full queue drops work.
        answered.await.unwrap_or(Err(HashError::Busy))
    }
}

/// The cost of a bcrypt hash.
fn cost_of(hash: &str) -> Option<u32> {
    hash.split('$').nth(2).and_then(|cost| cost.parse().ok())
}

impl Shared {
    fn push(&self, work: HashJob) {
        self.state.lock().work.push(work);
        self.more.notify_one();
    }

    /// Waits for the next work; `None` once the pool is closed.
    fn next(&self) -> Option<HashJob> {
        let mut state = self.state.lock();
        loop {
            if state.closed {
                return None;
            }
            if let Some(work) = state.work.pop() {
                return Some(work);
            }
            self.more.wait(&mut state);
        }
    }
}

/// Runs one thread of the pool.
fn serve(shared: &Shared) {
    // On Linux this affects the thread alone; elsewhere it would affect the whole process.
    #[cfg(target_os = "linux")]
    if let Err(error) = rustix::process::nice(NICE) {
        tracing::debug!(%error, "the priority of a thread that hashes passwords cannot be lowered");
    }
    while let Some(work) = shared.next() {
        if (work.is_wanted)() {
            (work.run)();
        }
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.shared.state.lock().closed = true;
        self.shared.more.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_decoy_is_verified_like_any_hash_of_its_cost() {
        let hasher = PasswordHasher::start(1, 1, 5).unwrap();
        assert!(!bcrypt::verify("any password", &hasher.pool.decoy).unwrap());
        assert_eq!(cost_of(&hasher.pool.decoy), Some(5));
    }

    #[tokio::test]
    async fn a_password_fits_its_own_hash_only() {
        let hasher = PasswordHasher::start(1, 4, 4).unwrap();
        let hash = hasher.hash("correct horse".into()).await.unwrap();
        let verified = async |password: &str, hash: Option<&String>| {
            hasher.verify(password.to_owned(), hash.cloned()).await.unwrap()
        };
        assert_eq!(verified("correct horse", Some(&hash)).await, PasswordMatch::Right);
        for (password, hash) in
            [("correct Horse", Some(&hash)), ("correct horse", None), (&"x".repeat(100), Some(&hash))]
        {
            assert_eq!(verified(password, hash).await, PasswordMatch::Wrong, "{password}");
        }
        assert!(!hasher.is_weak(&hash) && PasswordHasher::start(1, 4, 5).unwrap().is_weak(&hash));
        let longest = hasher.hash("x".repeat(72)).await.unwrap();
        assert_eq!(verified(&"x".repeat(72), Some(&longest)).await, PasswordMatch::Right);
        assert_eq!(verified(&"x".repeat(73), Some(&longest)).await, PasswordMatch::Wrong);
        assert_eq!(
            hasher.hash("x".repeat(73)).await,
            Err(HashError::Failed),
            "nothing is cut off in silence"
        );
    }

    #[tokio::test]
    async fn a_hash_of_less_cost_takes_as_long_to_verify_as_none() {
        let old = PasswordHasher::start(1, 4, 6).unwrap().hash("correct horse".into()).await.unwrap();
        let hasher = PasswordHasher::start(1, 4, 10).unwrap();
        assert_eq!(hasher.missing_costs(&old).map(|cost| 1 << cost).sum::<u32>() + (1 << 6), 1 << 10);
        let hashed = async |hash: Option<&String>| {
            let began = std::time::Instant::now();
            let verified = hasher.verify("a wrong one".into(), hash.cloned()).await;
            assert_eq!(verified, Ok(PasswordMatch::Wrong));
            began.elapsed().as_secs_f64()
        };
        // By turns, and the shortest ones: other processes disturb both alike.
        let (mut known, mut unknown) = (f64::MAX, f64::MAX);
        for _ in 0..6 {
            known = known.min(hashed(Some(&old)).await);
            unknown = unknown.min(hashed(None).await);
        }
        // Without the missing costs, it would be a sixteenth.
        assert!((0.4..2.5).contains(&(known / unknown)), "{known} s and {unknown} s");
        assert_eq!(hasher.verify("correct horse".into(), Some(old)).await, Ok(PasswordMatch::Outdated));
    }

    #[tokio::test]
    async fn a_hash_of_what_was_typed_fits_once_more_and_is_outdated() {
        let hasher = PasswordHasher::start(1, 4, 4).unwrap();
        let typed = "cafe\u{301} noir";
        let old = Some(bcrypt::hash(typed, 4).unwrap());
        assert_eq!(hasher.verify(typed.into(), old).await, Ok(PasswordMatch::Outdated));
        let new = Some(hasher.hash(typed.into()).await.unwrap());
        assert_eq!(hasher.verify("caf\u{e9}\u{a0}noir".into(), new).await, Ok(PasswordMatch::Right));
    }

    #[tokio::test]
    async fn what_waits_is_bounded_and_who_has_hung_up_makes_room() {
        let hasher = PasswordHasher::start(1, 2, 8).unwrap();
        let mut waiting: Vec<_> = (0..12).map(|_| Box::pin(hasher.hash("12345678".into()))).collect();
        let mut busy = 0;
        for request in &mut waiting {
            if let Some(answer) = futures_util::FutureExt::now_or_never(request) {
                assert_eq!(answer, Err(HashError::Busy));
                busy += 1;
            }
        }
        assert!(busy >= 9, "one at work, two wait; {busy} were refused");
        drop(waiting);
        assert!(hasher.hash("12345678".into()).await.is_ok());
    }
}
