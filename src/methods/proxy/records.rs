//! Keeps backends and routes in the store, and the proxy up to date with them. Several proxies may
//! share a store: each follows the changes of the others.

use std::collections::BTreeMap;
use std::sync::Arc;

use ::proxy::{Backend, Proxy, ProxyConfig, Route};
use serde::Serialize;
use tokio::sync::{Mutex, oneshot};

use super::super::errors;
use super::invalid;
use protocol::ErrorCode;
use session::dispatch::MethodError;
use store::{Command, Store, Transaction, Value, View, WatchError};

const BACKENDS: &str = "proxy:backend:";
const ROUTES: &str = "proxy:route:";
const ALL: &[u8] = b"proxy:";

/// A proxy and the records that it works by.
#[derive(Clone, Debug)]
pub struct ProxyRecords {
    proxy: Arc<Proxy>,
    store: Store,
    /// What the configuration comes from if not from the store, such as a file.
    source: Option<String>,
    /// Held while the proxy is brought up to date, so that an older state never replaces a newer
    /// one.
    applying: Arc<Mutex<()>>,
}

impl ProxyRecords {
    /// Connects a proxy with a store. If its configuration has another source, methods cannot
    /// change it.
    pub fn new(proxy: Arc<Proxy>, store: &Store, source: Option<String>) -> Self {
        Self { proxy, store: store.clone(), source, applying: Arc::default() }
    }

    /// The proxy.
    pub fn proxy(&self) -> &Arc<Proxy> {
        &self.proxy
    }

    /// A backend as a change would find it: the proxy may lag behind the store.
    pub(super) fn backend(&self, id: &str) -> Option<Backend> {
        let stored = || serde_json::from_slice(self.record(BACKENDS, id)?.as_bytes()).ok();
        if self.source.is_some() { self.proxy.backend(id) } else { stored() }
    }

    /// A route as a change would find it.
    pub(super) fn route(&self, id: &str) -> Option<Route> {
        let stored = || Route::from_stored(id, self.record(ROUTES, id)?.as_bytes()).ok();
        if self.source.is_some() { self.proxy.route(id) } else { stored() }
    }

    /// Refuses the edit of a route that [`Route::from_stored`] cannot use. Callers see only a part
    /// of its settings, so an edit would lose the others.
    pub(super) fn check_editable(&self, id: &str) -> Result<(), MethodError> {
        let stored = self.record(ROUTES, id).filter(|_| self.source.is_none());
        let is_whole =
            |record: &[u8]| serde_json::from_slice(record).ok() == Route::from_stored(id, record).ok();
        if stored.is_none_or(|record| is_whole(record.as_bytes())) {
            return Ok(());
        }
        let text =
            format!("The stored route \"{id}\" cannot be used or edited: delete it, or replace it by PUT");
        Err(MethodError::of(ErrorCode::Conflict, text))
    }

    fn record(&self, prefix: &str, id: &str) -> Option<Value> {
        self.store.view().value(format!("{prefix}{id}").as_bytes()).cloned()
    }

    /// The configuration in the store.
    pub(super) fn stored(&self) -> Result<ProxyConfig, MethodError> {
        match &self.source {
            None => Ok(read(&self.store.view())),
            Some(source) => {
                let text = format!("The proxy is configured by {source}, not by methods");
                Err(MethodError::of(ErrorCode::Conflict, text))
            }
        }
    }

    /// Changes the configuration in the store and applies it.
    pub(super) async fn change(
        &self,
        edit: impl FnOnce(&mut ProxyConfig) -> Result<(), MethodError> + Send + 'static,
    ) -> Result<(), MethodError> {
        let (sender, refused) = oneshot::channel();
        let decide = Transaction::new(move |view| {
            let before = read(view);
            let mut after = before.clone();
            let edited = edit(&mut after).and_then(|()| after.validate().map_err(|error| invalid(&error)));
            if let Err(error) = edited {
                // Another change came in between.
                let _ = sender.send(error);
                return None;
            }
            let mut commands = Vec::new();
            difference(BACKENDS, &before.backends, &after.backends, &mut commands);
            difference(ROUTES, &before.routes, &after.routes, &mut commands);
            Some(commands)
        });
        let done = self.store.run(Command::Transact(decide)).await.map_err(|error| errors::store(&error))?;
        if let Err(error) = done {
            return Err(refused.await.unwrap_or_else(|_| errors::refusal("/", &error)));
        }
        self.apply().await
    }

    /// Brings the proxy up to date with the store.
    async fn apply(&self) -> Result<(), MethodError> {
        let _applying = self.applying.lock().await;
        self.proxy.apply_accepted(read(&self.store.view())).await.map_err(|error| invalid(&error))
    }

    /// Applies the configuration in the store. A damaged one is reported and changes nothing.
    pub async fn apply_stored(&self) {
        if let Err(error) = self.apply().await {
            tracing::error!(%error, "the configuration of the proxy cannot be used");
        }
    }

    /// Applies every change of the configuration in the store until the store is closed.
    pub async fn follow(self) {
        loop {
            let mut watch = match self.store.watch(ALL, None) {
                Ok(watch) => watch,
                Err(error) => return tracing::error!(%error, "the proxy cannot follow its configuration"),
            };
            loop {
                self.apply_stored().await;
                match watch.next().await {
                    Ok(_) => {}
                    Err(WatchError::Closed) => return,
                    Err(_) => break,
                }
            }
        }
    }
}

/// Reads all records. Those that cannot be read are left out.
fn read(view: &View) -> ProxyConfig {
    let backends = records(view, BACKENDS, |_, record| serde_json::from_slice(record));
    ProxyConfig { backends, routes: records(view, ROUTES, Route::from_stored) }
}

fn records<T>(
    view: &View,
    prefix: &str,
    parse: impl Fn(&str, &[u8]) -> serde_json::Result<T>,
) -> BTreeMap<String, T> {
    let read = view.prefix(prefix.as_bytes()).filter_map(|(key, entry)| {
        let id = String::from_utf8_lossy(&key[prefix.len()..]).into_owned();
        match parse(&id, entry.value.as_bytes()) {
            Ok(record) => Some((id, record)),
            Err(error) => {
                tracing::error!(key = format!("{prefix}{id}"), %error, "a record of the proxy cannot be read");
                None
            }
        }
    });
    read.collect()
}

/// The commands that turn the records before into those after.
fn difference<T: PartialEq + Serialize>(
    prefix: &str,
    before: &BTreeMap<String, T>,
    after: &BTreeMap<String, T>,
    commands: &mut Vec<Command>,
) {
    let key = |id: &str| format!("{prefix}{id}").into_bytes();
    let gone = before.keys().filter(|id| !after.contains_key(*id));
    commands.extend(gone.map(|id| Command::delete(key(id))));
    for (id, record) in after.iter().filter(|(id, record)| before.get(*id) != Some(record)) {
        let text = serde_json::to_vec(record).expect("records are plain values with string keys");
        commands.push(Command::set(key(id), Value::json(text)));
    }
}
