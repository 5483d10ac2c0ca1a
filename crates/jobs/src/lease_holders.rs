//! Which worker holds which leases, according to the store.
//!
//! No index says that, because it would cost each lease a write. It takes a scan of all leased
//! jobs, and after a restart or a fail-over all workers ask at once, so they share their scans.

use std::collections::HashMap;

use tokio::sync::Mutex;

use super::error::QueueError;
use super::ids::{JobId, LeaseToken};
use super::keys;
use super::step::read;
use store::{Store, View};

/// The name of a worker, and that of its caller.
type Holder = (String, Option<String>);

/// The last scan. Whoever has the lock makes the next one.
#[derive(Debug, Default)]
pub(super) struct LeaseHolders(Mutex<Scan>);

#[derive(Debug, Default)]
struct Scan {
    revision: u64,
    leases: HashMap<Holder, Vec<(JobId, LeaseToken)>>,
}

impl LeaseHolders {
    /// The leases of a worker, as of this call or later.
    pub(super) async fn leases_of(
        &self,
        store: &Store,
        holder: &Holder,
    ) -> Result<Vec<(JobId, LeaseToken)>, QueueError> {
        let needed = store.view().revision();
        let mut last = self.0.lock().await;
        if last.revision < needed {
            let view = store.view();
            *last = match view.count(keys::LEASED.as_bytes()) {
                0 => Scan::default(),
                _ => {
                    tokio::task::spawn_blocking(move || scan(&view)).await.map_err(|_| QueueError::Closed)?
                }
            };
        }
        Ok(last.leases.get(holder).cloned().unwrap_or_default())
    }
}

fn scan(view: &View) -> Scan {
    let mut leases = HashMap::<_, Vec<_>>::new();
    for job in view.prefix(keys::LEASED.as_bytes()).filter_map(|(key, _)| read(view, keys::id_of(key)?)) {
        if let (Some(worker), Some(lease)) = (job.worker_id, job.lease) {
            leases.entry((worker, lease.by)).or_default().push((job.id, lease.token));
        }
    }
    Scan { revision: view.revision(), leases }
}
