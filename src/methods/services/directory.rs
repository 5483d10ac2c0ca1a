//! Which clients provide which methods, and who has a free slot.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use thiserror::Error;
use tokio_util::sync::CancellationToken;

use super::call;
use super::catalog::ServiceCatalog;
use super::permission_for;
use super::service::Service;
use crate::api::{ProvidedMethod, ServiceStatus};
use base::StarlingId;
use session::DrainPhase;
use session::dispatch::{DynamicMethods, MethodOptions, RegistryError, Starling};

/// Methods that one session may provide.
const METHODS_MAX: usize = 100;

/// How long calls wait for the providers of the previous process, or of a node that has stopped.
const RETURN: Duration = Duration::from_secs(15);

/// The services of a server. Clones refer to the same ones.
#[derive(Clone, Debug)]
pub(super) struct ServiceDirectory(Arc<Directory>);

#[derive(Debug)]
struct Directory {
    methods: DynamicMethods,
    catalog: ServiceCatalog,
    /// Whether no permission is needed.
    everyone: bool,
    state: Mutex<State>,
}

#[derive(Default, Debug)]
struct State {
    services: BTreeMap<String, Arc<Service>>,
    pages: HashMap<StarlingId, Page>,
    /// Restored methods that were withdrawn, for as long as their other providers may return.
    withdrawn: Option<BTreeSet<String>>,
}

/// What a page provides. After a reload, its session belongs to a new one, which provides anew.
#[derive(Debug)]
struct Page {
    ended: CancellationToken,
    provides: BTreeSet<String>,
}

/// Withdraws all providers if the server ends before their sessions do, as in a handover. They
/// refer to the server, so it would never be freed.
struct ServerEndGuard<'a>(Option<&'a ServiceDirectory>);

impl Drop for ServerEndGuard<'_> {
    fn drop(&mut self) {
        let Some(directory) = self.0 else { return };
        directory.0.catalog.close();
        let mut state = directory.0.state.lock();
        for session in Vec::from_iter(state.pages.keys().copied()) {
            directory.remove_page(&mut state, session);
        }
    }
}

/// Why a client cannot provide methods.
#[derive(Debug, Error)]
pub(super) enum ProvideError {
    #[error("one client may provide {METHODS_MAX} methods")]
    TooMany,
    #[error(transparent)]
    Method(#[from] RegistryError),
}

impl ServiceDirectory {
    pub(super) fn new(methods: &DynamicMethods, catalog: ServiceCatalog, everyone: bool) -> Self {
        Self(Arc::new(Directory { methods: methods.clone(), catalog, everyone, state: Mutex::default() }))
    }

    /// Adds the methods of the previous process. They are removed unless a provider returns within
    /// `disconnection_ttl`, as if there had been no restart.
    pub(super) fn restore(&self, disconnection_ttl: Duration) {
        let stored = self.0.catalog.methods();
        if stored.is_empty() {
            return;
        }
        for method in stored {
            let service = Arc::new(Service::restored(RETURN));
            match self.describe(&service, &method) {
                Ok(()) => {
                    self.0.methods.mark_provisional(&method.name);
                    self.0.state.lock().services.insert(method.name, service);
                }
                // The server has a method of that name now.
                Err(_) => self.0.catalog.set(&method.name, None),
            }
        }
        self.0.state.lock().withdrawn = Some(BTreeSet::new());
        let directory = self.clone();
        actix_rt::spawn(async move {
            tokio::time::sleep(RETURN).await;
            directory.remove_restored(|state| state.withdrawn.take().unwrap_or_default());
            tokio::time::sleep(disconnection_ttl.saturating_sub(RETURN)).await;
            directory.remove_restored(|state| state.services.keys().cloned().collect());
        });
    }

    /// Removes those of the chosen methods that are restored, and without a provider so far.
    fn remove_restored(&self, choose: impl FnOnce(&mut State) -> BTreeSet<String>) {
        let mut state = self.0.state.lock();
        for name in choose(&mut state) {
            if self.claim_restored(&mut state, &name) {
                self.0.methods.remove(&name);
                self.forget(&mut state, &name);
            }
        }
    }

    /// Whether a method is restored and without a provider so far. One whose name the program has
    /// taken meanwhile is forgotten.
    fn claim_restored(&self, state: &mut State, name: &str) -> bool {
        let is_restored = state.services.get(name).is_some_and(|service| service.is_expecting());
        if is_restored && !self.0.methods.confirm(name) {
            self.forget(state, name);
            return false;
        }
        is_restored
    }

    /// Lets a session provide methods, all or none. What it has said about them before is replaced.
    ///
    /// # Errors
    /// If the server has a method with such a name, a schema is invalid, or there are too many.
    pub(super) fn provide(
        &self,
        methods: &[ProvidedMethod],
        starling: &Starling,
        concurrency: usize,
    ) -> Result<(), ProvideError> {
        let (id, mut state) = (starling.id(), self.0.state.lock());
        self.remove_ended_page(&mut state, id);
        let before = state.pages.get(&id).map(|page| page.provides.clone()).unwrap_or_default();
        let new: BTreeSet<&String> =
            methods.iter().map(|method| &method.name).filter(|name| !before.contains(*name)).collect();
        if before.len() + new.len() > METHODS_MAX {
            return Err(ProvideError::TooMany);
        }
        self.follow(&mut state, starling);
        for method in methods {
            if let Err(error) = self.provide_one(&mut state, method, starling, concurrency) {
                for name in new {
                    self.remove(&mut state, name, id);
                }
                return Err(error.into());
            }
        }
        Ok(())
    }

    /// Withdraws everything when the page of a session has ended.
    fn follow(&self, state: &mut State, starling: &Starling) {
        let (directory, id, ended) = (self.clone(), starling.id(), starling.page_ended());
        state.pages.entry(id).or_insert_with(|| {
            let page = Page { ended: ended.clone(), provides: BTreeSet::new() };
            let starling = starling.clone();
            actix_rt::spawn(async move {
                let mut guard = ServerEndGuard(Some(&directory));
                ended.cancelled().await;
                if starling.server().drain_phase() != DrainPhase::Running {
                    // Those that a stopping server disconnects return to the next one.
                    directory.0.catalog.close();
                } else if !starling.is_connected() && starling.is_behind_stopping_node() {
                    // Its methods stay, for the session with which it returns.
                    tokio::time::sleep(RETURN).await;
                }
                guard.0 = None;
                directory.remove_ended_page(&mut directory.0.state.lock(), id);
            });
            page
        });
    }

    fn provide_one(
        &self,
        state: &mut State,
        method: &ProvidedMethod,
        starling: &Starling,
        concurrency: usize,
    ) -> Result<(), RegistryError> {
        let is_restored = self.claim_restored(state, &method.name);
        let known = state.services.get(&method.name).cloned();
        // The last provider describes the method for all.
        let service = match known.filter(|service| *service.method() == *method) {
            Some(service) => service,
            None => {
                let service = state.services.get(&method.name).cloned().unwrap_or_default();
                self.describe(&service, method).inspect_err(|_| {
                    if is_restored {
                        self.0.methods.mark_provisional(&method.name);
                    }
                })?;
                self.0.catalog.set(&method.name, Some(method));
                state.services.insert(method.name.clone(), Arc::clone(&service));
                service
            }
        };
        let permission = (!self.0.everyone).then(|| permission_for(&method.name));
        service.add(starling, permission, concurrency);
        if let Some(page) = state.pages.get_mut(&starling.id()) {
            page.provides.insert(method.name.clone());
        }
        Ok(())
    }

    fn describe(&self, service: &Arc<Service>, method: &ProvidedMethod) -> Result<(), RegistryError> {
        let options = MethodOptions {
            timeout: method.timeout_ms.map(Duration::from_millis),
            schema: method.schema.clone(),
            permission: method.permission.clone(),
            idempotent: method.idempotent,
            ..MethodOptions::described(&method.description)
        };
        let (called, method) = (Arc::clone(service), Arc::new(method.clone()));
        let about = Arc::clone(&method);
        let handler = move |ctx, payload| call::run(Arc::clone(&called), Arc::clone(&about), ctx, payload);
        match service.is_new() {
            true => self.0.methods.payload_method(&method.name, options, handler)?,
            false => self.0.methods.replace_payload_method(&method.name, options, handler)?,
        }
        service.describe(method);
        Ok(())
    }

    /// Removes a provider of a method, and the method with the last one. Returns whether it was
    /// one.
    pub(super) fn withdraw(&self, name: &str, starling: &Starling) -> bool {
        if self.0.everyone || starling.principal().has_permission(&permission_for(name)) {
            self.withdraw_restored(name);
        }
        self.remove(&mut self.0.state.lock(), name, starling.id())
    }

    /// Removes a restored method, but not before [`RETURN`] has passed since the start: its former
    /// providers are unknown, and another one may come back.
    fn withdraw_restored(&self, name: &str) {
        self.remove_restored(|state| {
            let mut names = BTreeSet::from_iter(state.services.contains_key(name).then(|| name.to_owned()));
            state.withdrawn.iter_mut().for_each(|later| later.append(&mut names));
            names
        });
    }

    fn remove(&self, state: &mut State, name: &str, session: StarlingId) -> bool {
        let provided = state.pages.get_mut(&session).is_some_and(|page| page.provides.remove(name));
        if provided
            && let Some(service) = state.services.get(name)
            && service.remove(session)
        {
            self.0.methods.remove(name);
            self.forget(state, name);
        }
        provided
    }

    fn forget(&self, state: &mut State, name: &str) {
        if let Some(service) = state.services.remove(name) {
            service.stop_expecting();
        }
        self.0.catalog.set(name, None);
    }

    /// Withdraws what the page of a session provides, if it has ended: it may be the next one.
    fn remove_ended_page(&self, state: &mut State, session: StarlingId) {
        if state.pages.get(&session).is_some_and(|page| page.ended.is_cancelled()) {
            self.remove_page(state, session);
        }
    }

    fn remove_page(&self, state: &mut State, session: StarlingId) {
        let Some(page) = state.pages.get(&session) else { return };
        for name in page.provides.clone() {
            self.remove(state, &name, session);
        }
        state.pages.remove(&session);
    }

    pub(super) fn list(&self) -> Vec<ServiceStatus> {
        let state = self.0.state.lock();
        let status = |service: &Arc<Service>| ServiceStatus {
            method: (*service.method()).clone(),
            waiting: service.waiting(),
            providers: service.providers(),
        };
        state.services.values().map(status).collect()
    }
}
