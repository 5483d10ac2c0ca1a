//! The methods of the previous process, until their providers return.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::{RETURN, Service, ServiceDirectory, State};

impl ServiceDirectory {
    /// Adds the methods of the previous process. They are removed unless a provider returns within
    /// `disconnection_ttl`, as if there had been no restart.
    pub(in crate::methods::services) fn restore(&self, disconnection_ttl: Duration) {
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
    pub(super) fn claim_restored(&self, state: &mut State, name: &str) -> bool {
        let is_restored = state.services.get(name).is_some_and(|service| service.is_expecting());
        if is_restored && !self.0.methods.confirm(name) {
            self.forget(state, name);
            return false;
        }
        is_restored
    }

    /// Removes a restored method, but not before [`RETURN`] has passed since the start: its former
    /// providers are unknown, and another one may come back.
    pub(super) fn withdraw_restored(&self, name: &str) {
        self.remove_restored(|state| {
            let mut names = BTreeSet::from_iter(state.services.contains_key(name).then(|| name.to_owned()));
            state.withdrawn.iter_mut().for_each(|later| later.append(&mut names));
            names
        });
    }
}
