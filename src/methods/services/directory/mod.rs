//! Which clients provide which methods, and who has a free slot.

mod restored;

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
        for method in methods {
            let known = state.services.get(&method.name);
            if known.is_none_or(|service| *service.method() != *method) {
                self.0.methods.check(&method.name, method.schema.as_ref(), known.is_some())?;
            }
        }
        self.follow(&mut state, starling);
        for method in methods {
            // It fails only if the program has taken the name meanwhile.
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

    fn remove(&self, state: &mut State, name: &str, session: StarlingId) -> bool {
        let provided = state.pages.get_mut(&session).is_some_and(|page| page.provides.remove(name));
        let Some(service) = state.services.get(name).filter(|_| provided) else { return provided };
        match service.remove(session) {
            None => {
                self.0.methods.remove(name);
                self.forget(state, name);
            }
            // The permission and the schema of one that has left must not apply to the others.
            Some(last) if last != service.method() && self.describe(service, &last).is_ok() => {
                self.0.catalog.set(name, Some(&last));
            }
            Some(_) => {}
        }
        true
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
            waiting: service.waiting.count(),
            providers: service.providers(),
        };
        state.services.values().map(status).collect()
    }
}
