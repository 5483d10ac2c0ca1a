//! The descriptions of provided methods in the store, at `session:service:<method>`. The next
//! process knows them before their providers are back, so early calls wait instead of failing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;

use crate::api::ProvidedMethod;
use store::{Command, Condition, Expiry, Store, StoreWork, Value, WorkResult};

const PREFIX: &str = "session:service:";

/// The bytes of one description, and of all. More are not stored: they would delay each start.
const BYTES_MAX: usize = 16 * 1024;
const TOTAL_BYTES_MAX: usize = 16 << 20;

/// The pause after a failed write.
const RETRY: Duration = Duration::from_secs(1);

/// How long an answer waits for a stalled disk. The method works without its stored description.
const SAVE_WAIT: Duration = Duration::from_secs(2);

/// The stored descriptions, written in the background (write-behind). Clones share them.
#[derive(Clone, Debug)]
pub(super) struct ServiceCatalog(Arc<Mutex<Catalog>>);

#[derive(Default, Debug)]
struct Catalog {
    /// `None` if nothing is to be written.
    store: Option<Store>,
    /// What the store is to have.
    descriptions: BTreeMap<String, Value>,
    /// The length of all descriptions.
    bytes: usize,
    /// Whether the log has said that a description was not stored.
    has_warned: bool,
    /// The methods of which it may have something else.
    unsaved: BTreeSet<String>,
    is_saving: bool,
    /// How many changes there were, and for how many of them a write has ended.
    changes: u64,
    attempted: watch::Sender<u64>,
}

impl ServiceCatalog {
    pub(super) fn new(store: Option<&Store>) -> Self {
        let mut catalog = Catalog { store: store.cloned(), ..Catalog::default() };
        for (key, entry) in store.map(Store::view).iter().flat_map(|view| view.prefix(PREFIX.as_bytes())) {
            let name = String::from_utf8_lossy(&key[PREFIX.len()..]).into_owned();
            catalog.bytes += entry.value.len();
            catalog.descriptions.insert(name, entry.value.clone());
        }
        Self(Arc::new(Mutex::new(catalog)))
    }

    pub(super) fn methods(&self) -> Vec<ProvidedMethod> {
        let parse = |value: &Value| serde_json::from_slice(value.as_bytes()).ok();
        self.0.lock().descriptions.values().filter_map(parse).collect()
    }

    /// Stores the description of a method, or deletes it.
    pub(super) fn set(&self, name: &str, method: Option<&ProvidedMethod>) {
        let json = method.and_then(|method| serde_json::to_vec(method).ok());
        let mut catalog = self.0.lock();
        let Some(store) = catalog.store.clone() else { return };
        let was_stored = catalog.remove(name);
        if !json.is_some_and(|json| catalog.insert(name, json)) && !was_stored {
            return;
        }
        catalog.unsaved.insert(name.to_owned());
        catalog.changes += 1;
        if !std::mem::replace(&mut catalog.is_saving, true) {
            actix_rt::spawn(self.clone().save(store));
        }
    }

    /// Completes when the changes so far are stored, or their write has failed or is late.
    pub(super) fn saved(&self) -> impl Future<Output = ()> + use<> {
        let catalog = self.0.lock();
        let (changes, mut attempted) = (catalog.changes, catalog.attempted.subscribe());
        async move { drop(tokio::time::timeout(SAVE_WAIT, attempted.wait_for(|it| *it >= changes)).await) }
    }

    /// Ignores all further changes.
    pub(super) fn close(&self) {
        self.0.lock().store = None;
    }

    async fn save(self, store: Store) {
        while let Some((names, work, changes)) = self.take_unsaved() {
            let done = store.run_all(work).await;
            self.0.lock().attempted.send_replace(changes);
            if !done.is_ok_and(|all| all.iter().all(|it| matches!(it, WorkResult::One(Ok(_))))) {
                tracing::debug!("the methods of services were not persisted yet");
                self.0.lock().unsaved.extend(names);
                tokio::time::sleep(RETRY).await;
            }
        }
    }

    fn take_unsaved(&self) -> Option<(BTreeSet<String>, Vec<StoreWork>, u64)> {
        let mut catalog = self.0.lock();
        let names = std::mem::take(&mut catalog.unsaved);
        let work = names.iter().map(|name| write(name, catalog.descriptions.get(name).cloned())).collect();
        catalog.is_saving = !names.is_empty();
        catalog.is_saving.then_some((names, work, catalog.changes))
    }
}

impl Catalog {
    fn remove(&mut self, name: &str) -> bool {
        self.descriptions.remove(name).inspect(|description| self.bytes -= description.len()).is_some()
    }

    /// Adds a description, if there is room for it.
    fn insert(&mut self, name: &str, json: Vec<u8>) -> bool {
        let fits = json.len() <= BYTES_MAX && self.bytes + json.len() <= TOTAL_BYTES_MAX;
        if fits {
            self.bytes += json.len();
            self.descriptions.insert(name.to_owned(), Value::json(json));
        } else if !std::mem::replace(&mut self.has_warned, true) {
            tracing::warn!(
                method = name,
                "the description of a provided method is over 16 KiB, or all are over 16 MiB: after a \
                restart, such methods are unknown until a provider is back"
            );
        }
        fits
    }
}

fn write(name: &str, description: Option<Value>) -> StoreWork {
    let (key, condition) = (format!("{PREFIX}{name}").into_bytes().into(), Condition::Always);
    StoreWork::One(match description {
        Some(value) => Command::Set { key, value, condition, expiry: Expiry::Never },
        None => Command::Delete { key, condition },
    })
}
