//! A bulkhead for work that blocks a thread: a limit for all callers, and a smaller one for each,
//! so that a flood of requests neither exhausts the memory nor delays others.

use std::hash::Hash;
use std::sync::Arc;

use tokio::sync::Semaphore;
use tokio::task::JoinError;

use crate::Bulkhead;

/// Limits on the blocking threads of one kind of work. Clones share them.
#[derive(Clone, Debug)]
pub struct BlockingPool {
    threads: Arc<Semaphore>,
    shares: Bulkhead,
}

impl BlockingPool {
    /// Creates a pool that uses so many threads at most, and `per_caller` of them for one caller.
    pub fn new(threads: usize, per_caller: usize) -> Self {
        Self { threads: Arc::new(Semaphore::new(threads)), shares: Bulkhead::new(per_caller) }
    }

    /// Runs `work` on a blocking thread when it is its turn.
    ///
    /// # Errors
    /// If it panics.
    pub async fn run<T: Send + 'static>(
        &self,
        caller: impl Hash,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        let share = self.shares.acquire(caller).await;
        let thread = Arc::clone(&self.threads).acquire_owned().await;
        let work = move || {
            // Held until the work has ended, even if the caller is gone.
            let _permits = (share, thread);
            work()
        };
        tokio::task::spawn_blocking(work).await
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use futures_util::FutureExt;
    use futures_util::future::join_all;
    use tokio::sync::RwLock;

    use super::*;

    #[tokio::test]
    async fn a_flood_takes_only_the_share_of_its_user() {
        let pool = BlockingPool::new(2, 1);
        let (gate, begun) = (Arc::new(RwLock::new(())), Arc::new(AtomicUsize::new(0)));
        let closed = gate.write().await;
        let slow = |_| {
            let (gate, begun) = (Arc::clone(&gate), Arc::clone(&begun));
            pool.run("ann", move || {
                begun.fetch_add(1, Ordering::Relaxed);
                drop(gate.blocking_read());
            })
        };
        let mut flood = join_all((0..20).map(slow));
        assert!((&mut flood).now_or_never().is_none());
        pool.run("bob", || ()).await.unwrap();
        assert!(begun.load(Ordering::Relaxed) <= 1);
        drop(closed);
        flood.await;
        assert_eq!(begun.load(Ordering::Relaxed), 20);
    }
}
