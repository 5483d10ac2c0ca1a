//! Which clients provide which methods, and who has a free slot.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use thiserror::Error;
use tokio_util::sync::CancellationToken;

use super::call;
use super::permission_for;
use super::service::Service;
use crate::api::{ProvidedMethod, ServiceStatus};
use base::StarlingId;
use session::dispatch::{DynamicMethods, MethodOptions, RegistryError, Starling};

/// Methods that one session may provide.
const METHODS_MAX: usize = 100;

/// The services of a server. Clones refer to the same ones.
#[derive(Clone, Debug)]
pub(super) struct ServiceDirectory(Arc<Directory>);

#[derive(Debug)]
struct Directory {
    methods: DynamicMethods,
    /// Whether no permission is needed.
    everyone: bool,
    state: Mutex<State>,
}

#[derive(Default, Debug)]
struct State {
    services: BTreeMap<String, Arc<Service>>,
    pages: HashMap<StarlingId, Page>,
}

/// What a page provides. After a reload, its session belongs to a new one, which provides anew.
#[derive(Debug)]
struct Page {
    ended: CancellationToken,
    provides: BTreeSet<String>,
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
    pub(super) fn new(methods: &DynamicMethods, everyone: bool) -> Self {
        Self(Arc::new(Directory { methods: methods.clone(), everyone, state: Mutex::default() }))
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
        if state.pages.get(&id).is_some_and(|page| page.ended.is_cancelled()) {
            self.end(&mut state, id);
        }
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
            actix_rt::spawn(async move {
                ended.cancelled().await;
                let mut state = directory.0.state.lock();
                // The next page may have come first.
                if state.pages.get(&id).is_some_and(|page| page.ended.is_cancelled()) {
                    directory.end(&mut state, id);
                }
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
        let known = state.services.get(&method.name).cloned();
        // The last provider describes the method for all.
        let service = match known.filter(|service| *service.method() == *method) {
            Some(service) => service,
            None => {
                let service = state.services.get(&method.name).cloned().unwrap_or_default();
                self.describe(&service, method)?;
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
    pub(super) fn withdraw(&self, name: &str, session: StarlingId) -> bool {
        self.remove(&mut self.0.state.lock(), name, session)
    }

    fn remove(&self, state: &mut State, name: &str, session: StarlingId) -> bool {
        let provided = state.pages.get_mut(&session).is_some_and(|page| page.provides.remove(name));
        if provided
            && let Some(service) = state.services.get(name)
            && service.remove(session)
        {
            state.services.remove(name);
            self.0.methods.remove(name);
        }
        provided
    }

    fn end(&self, state: &mut State, session: StarlingId) {
        let provided = state.pages.get(&session).map(|page| page.provides.clone()).unwrap_or_default();
        for name in provided {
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
