//! A method with its providers.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::waiting::WaitingCalls;
use crate::api::{ProvidedMethod, ProviderStatus};
use base::StarlingId;
use session::dispatch::Starling;

/// Larger calls are written to a provider one after the other: several threads would each find room
/// in its outbox, and overflow it together.
const SMALL_BYTES_MAX: usize = 16 << 10;

/// A method that clients provide.
#[derive(Default, Debug)]
pub(super) struct Service {
    method: Mutex<Arc<ProvidedMethod>>,
    /// In the order of their last registration.
    providers: Mutex<Vec<Arc<Provider>>>,
    pub(super) waiting: WaitingCalls,
    /// Set while none of the providers of the previous process is back: until when calls wait.
    expected_until: Mutex<Option<Instant>>,
    /// A provider has a free slot, has come or has gone.
    pub(super) changed: Notify,
}

/// A session that provides a method.
#[derive(Debug)]
pub(super) struct Provider {
    pub(super) starling: Starling,
    /// The description that this provider has registered.
    method: Arc<ProvidedMethod>,
    /// What its owner needs at each call: the identity of a session may change.
    permission: Option<String>,
    /// Whether its last call has timed out. Others are preferred then.
    pub(super) hung: AtomicBool,
    /// Whether a large call has a slot, and is not in its outbox yet.
    is_reserved: AtomicBool,
    concurrency: usize,
    /// Calls that it works on. Registrations of one session share the number.
    running: Arc<AtomicUsize>,
}

/// A slot of a provider, until it is dropped.
#[derive(Debug)]
pub(super) struct ProviderSlot {
    service: Arc<Service>,
    pub(super) provider: Arc<Provider>,
    has_reserved: bool,
}

/// Why a call gets no slot now.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Unavailable {
    /// All are taken.
    Busy,
    /// None of the providers is connected.
    Disconnected,
    /// The providers are expected back after a restart.
    Expected,
    /// No provider is left that has not been tried.
    Nobody,
}

impl Provider {
    fn may_provide(&self) -> bool {
        self.permission.as_ref().is_none_or(|it| self.starling.principal().has_permission(it))
    }

    fn has_room(&self, bytes: usize) -> bool {
        (bytes <= SMALL_BYTES_MAX || !self.is_reserved.load(Ordering::Acquire))
            && self.starling.has_spare_room(bytes)
    }

    fn running(&self) -> usize {
        self.running.load(Ordering::Relaxed)
    }
}

impl Service {
    /// A method of the previous process. For `wait`, its calls wait for a provider; then its
    /// providers count as disconnected.
    pub(super) fn restored(wait: Duration) -> Self {
        Self { expected_until: Mutex::new(Some(Instant::now() + wait)), ..Self::default() }
    }

    pub(super) fn is_expecting(&self) -> bool {
        self.expected_until.lock().is_some()
    }

    pub(super) fn stop_expecting(&self) {
        *self.expected_until.lock() = None;
    }

    /// What it does, as its last provider has said.
    pub(super) fn method(&self) -> Arc<ProvidedMethod> {
        Arc::clone(&self.method.lock())
    }

    /// Whether its permission, schema and idempotency are still those of this description.
    pub(super) fn has_rules_of(&self, then: &Arc<ProvidedMethod>) -> bool {
        let now = self.method();
        Arc::ptr_eq(&now, then)
            || (now.permission == then.permission
                && now.schema == then.schema
                && now.idempotent == then.idempotent)
    }

    pub(super) fn describe(&self, method: Arc<ProvidedMethod>) {
        *self.method.lock() = method;
    }

    /// Whether nobody has provided it so far.
    pub(super) fn is_new(&self) -> bool {
        self.method.lock().name.is_empty()
    }

    /// Adds a provider with the current description, or changes it.
    pub(super) fn add(&self, starling: &Starling, permission: Option<String>, concurrency: usize) {
        let mut providers = self.providers.lock();
        let before = providers.iter().position(|known| known.starling.id() == starling.id());
        let running = before.map(|index| Arc::clone(&providers.remove(index).running));
        let running = running.unwrap_or_default();
        let (starling, method, hung) = (starling.clone(), self.method(), AtomicBool::new(false));
        providers.push(Arc::new(Provider {
            starling,
            method,
            permission,
            hung,
            is_reserved: AtomicBool::new(false),
            concurrency,
            running,
        }));
        self.stop_expecting();
        drop(providers);
        self.changed.notify_waiters();
    }

    /// Removes a provider. Returns the description of the last one that is left.
    pub(super) fn remove(&self, session: StarlingId) -> Option<Arc<ProvidedMethod>> {
        let mut providers = self.providers.lock();
        providers.retain(|provider| provider.starling.id() != session);
        let last = providers.last().map(|last| Arc::clone(&last.method));
        drop(providers);
        self.changed.notify_waiters();
        last
    }

    /// Takes a slot of the provider with the fewest calls. Those in `tried` are left out, and those
    /// whose node stops, unless they call themselves: their answer may depend on that. One whose
    /// outbox has no room for so many `bytes` is busy: it would be closed as a slow consumer.
    pub(super) fn take(
        self: &Arc<Self>,
        caller: StarlingId,
        tried: &[StarlingId],
        bytes: usize,
    ) -> Result<ProviderSlot, Unavailable> {
        let providers = self.providers.lock();
        let is_eligible = |it: &Provider| !tried.contains(&it.starling.id()) && it.may_provide();
        let is_on_stopping_node =
            |it: &Provider| it.starling.is_behind_stopping_node() && it.starling.id() != caller;
        let is_usable =
            |it: &Provider| is_eligible(it) && !is_on_stopping_node(it) && it.starling.is_connected();
        if let Some(best) = least_busy(&providers, |it| is_usable(it) && it.has_room(bytes)) {
            best.running.fetch_add(1, Ordering::Relaxed);
            let has_reserved = bytes > SMALL_BYTES_MAX;
            best.is_reserved.fetch_or(has_reserved, Ordering::Relaxed);
            return Ok(ProviderSlot { service: Arc::clone(self), provider: Arc::clone(best), has_reserved });
        }
        let any = |is: &dyn Fn(&Provider) -> bool| providers.iter().any(|it| is(it));
        let expected_until = *self.expected_until.lock();
        Err(match expected_until {
            _ if any(&is_usable) => Unavailable::Busy,
            _ if any(&|it| is_eligible(it) && is_on_stopping_node(it)) => Unavailable::Expected,
            _ if any(&is_eligible) => Unavailable::Disconnected,
            Some(until) if Instant::now() < until => Unavailable::Expected,
            Some(_) => Unavailable::Disconnected,
            None => Unavailable::Nobody,
        })
    }

    pub(super) fn providers(&self) -> Vec<ProviderStatus> {
        let status = |provider: &Arc<Provider>| ProviderStatus {
            session: provider.starling.id(),
            name: provider.starling.principal().name().map(str::to_owned),
            connected: provider.starling.is_connected(),
            running: provider.running(),
            concurrency: provider.concurrency,
        };
        self.providers.lock().iter().map(status).collect()
    }
}

/// The usable provider with a free slot and the fewest calls; one that has hung comes last. Each
/// waiting call asks often, and `is_usable` takes locks, so it is only called for the best so far.
fn least_busy(providers: &[Arc<Provider>], is_usable: impl Fn(&Provider) -> bool) -> Option<&Arc<Provider>> {
    let (mut best, mut best_rank) = (None, (true, usize::MAX));
    for provider in providers.iter().filter(|it| it.running() < it.concurrency) {
        let rank = (provider.hung.load(Ordering::Relaxed), provider.running());
        if rank < best_rank && is_usable(provider) {
            (best, best_rank) = (Some(provider), rank);
        }
        if best_rank == (false, 0) {
            break;
        }
    }
    best
}

impl ProviderSlot {
    /// Lets the next large call go, once this one is in the outbox.
    pub(super) fn end_reservation(&mut self) {
        if std::mem::take(&mut self.has_reserved) {
            self.provider.is_reserved.store(false, Ordering::Release);
            self.service.changed.notify_one();
        }
    }
}

impl Drop for ProviderSlot {
    fn drop(&mut self) {
        self.end_reservation();
        self.provider.running.fetch_sub(1, Ordering::Relaxed);
        self.service.changed.notify_one();
    }
}
