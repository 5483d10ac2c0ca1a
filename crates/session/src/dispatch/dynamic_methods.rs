//! Methods that are added and removed while the server runs. Those that were there at the start are
//! looked up first and cannot be replaced.

use std::collections::{HashMap, HashSet};
use std::future::Future;
use std::sync::Arc;

use foldhash::fast::RandomState;
use parking_lot::{Mutex, RwLock};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::context::Context;
use super::error::MethodError;
use super::handler;
use super::limits::RateLimiter;
use super::method::{Handler, Method, MethodDescription, check_untrusted};
use super::method_options::MethodOptions;
use super::options::MethodDefaults;
use super::registry::RegistryError;
use super::reply::{IntoReply, Reply};
use protocol::{MethodName, Payload};
use telemetry::Metrics;

type Table = HashMap<Box<str>, Arc<Method>, RandomState>;

/// Adds and removes methods of a running server. Clones refer to the same methods.
#[derive(Clone, Debug)]
pub struct DynamicMethods(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    /// Locked for writing only to insert or remove: calls do not wait while a schema is compiled.
    methods: RwLock<Table>,
    /// Held while methods are changed.
    names: Mutex<Names>,
    defaults: MethodDefaults,
    limits: RateLimiter,
    metrics: Arc<Metrics>,
}

#[derive(Default, Debug)]
struct Names {
    /// The methods that were there at the start.
    fixed: HashSet<Box<str>>,
    /// Those that give way to a new method of their name.
    provisional: HashSet<Box<str>>,
    /// Those that have metrics of their own.
    measured: HashSet<Box<str>>,
}

/// Methods that get metrics of their own, during the life of the server. The others are counted
/// together: metrics are kept for ever, and clients may invent names.
const MEASURED_MAX: usize = 1_000;

impl DynamicMethods {
    pub(super) fn new(defaults: MethodDefaults, limits: RateLimiter, metrics: Arc<Metrics>) -> Self {
        let (methods, names) = (RwLock::default(), Mutex::default());
        Self(Arc::new(Shared { methods, names, defaults, limits, metrics }))
    }

    /// Adds a method: `async fn(Context, Params) -> Result<Reply, MethodError>`.
    ///
    /// # Errors
    /// If the name is invalid or in use, or the schema is not a JSON Schema, has `$dynamicRef` or
    /// `unevaluated…`, or applies more than 10,000 subschemas to one value, or nests more than
    /// 16 through `$ref`, `allOf` and the like.
    pub fn method<P, R, F, Fut>(
        &self,
        name: &str,
        options: MethodOptions,
        handler: F,
    ) -> Result<(), RegistryError>
    where
        P: DeserializeOwned + Send + 'static,
        R: IntoReply + 'static,
        F: Fn(Context, P) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<R, MethodError>> + Send + 'static,
    {
        self.insert(name, options, handler::typed(handler), false)
    }

    /// Adds a method that takes and returns encoded payloads.
    ///
    /// # Errors
    /// As [`DynamicMethods::method`].
    pub fn payload_method<F, Fut>(
        &self,
        name: &str,
        options: MethodOptions,
        handler: F,
    ) -> Result<(), RegistryError>
    where
        F: Fn(Context, Option<Payload>) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<Reply, MethodError>> + Send + 'static,
    {
        self.insert(name, options, handler::passing(handler), false)
    }

    /// Replaces a method that was added here. Running calls are finished.
    ///
    /// # Errors
    /// As [`DynamicMethods::method`].
    pub fn replace_payload_method<F, Fut>(
        &self,
        name: &str,
        options: MethodOptions,
        handler: F,
    ) -> Result<(), RegistryError>
    where
        F: Fn(Context, Option<Payload>) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<Reply, MethodError>> + Send + 'static,
    {
        self.insert(name, options, handler::passing(handler), true)
    }

    /// Checks that a method with this schema could be added, or `replace` one, and changes nothing.
    ///
    /// # Errors
    /// As [`DynamicMethods::method`].
    pub fn check(&self, name: &str, schema: Option<&Value>, replace: bool) -> Result<(), RegistryError> {
        let method = MethodName::new(name)?;
        self.check_name(&self.0.names.lock(), &method, replace)?;
        let checked = schema.map_or(Ok(()), check_untrusted);
        checked.map_err(|problem| RegistryError::Schema { method, problem })
    }

    /// Removes a method that was added here. Running calls are finished. Returns whether it
    /// existed.
    pub fn remove(&self, name: &str) -> bool {
        let _changing = self.0.names.lock();
        // Its handler is dropped without the lock of the table.
        let removed = self.0.methods.write().remove(name);
        removed.is_some()
    }

    /// Lets a method that is added later replace this one, until [`DynamicMethods::confirm`].
    pub fn mark_provisional(&self, name: &str) {
        self.0.names.lock().provisional.insert(name.into());
    }

    /// Keeps a provisional method. Returns `false` if it was replaced already.
    pub fn confirm(&self, name: &str) -> bool {
        self.0.names.lock().provisional.remove(name)
    }

    /// Describes the public ones, sorted by name.
    pub fn describe(&self) -> Vec<MethodDescription> {
        let mut methods: Vec<Arc<Method>> = self.0.methods.read().values().cloned().collect();
        methods.retain(|method| !method.options().private);
        methods.sort_by(|one, other| one.name().cmp(other.name()));
        methods.iter().map(|method| method.describe()).collect()
    }

    pub(crate) fn get(&self, name: &str) -> Option<Arc<Method>> {
        self.0.methods.read().get(name).cloned()
    }

    /// Keeps the name of a method that is there from the start.
    pub(super) fn reserve(&self, name: &str) {
        self.0.names.lock().fixed.insert(name.into());
    }

    fn check_name(&self, names: &Names, name: &MethodName, replace: bool) -> Result<(), RegistryError> {
        let replace = replace || names.provisional.contains(name.as_str());
        match names.fixed.contains(name.as_str())
            || !replace && self.0.methods.read().contains_key(name.as_str())
        {
            true => Err(RegistryError::Twice(name.clone())),
            false => Ok(()),
        }
    }

    fn insert(
        &self,
        name: &str,
        options: MethodOptions,
        handler: Handler,
        replace: bool,
    ) -> Result<(), RegistryError> {
        let name = MethodName::new(name)?;
        let shared = &self.0;
        let mut names = shared.names.lock();
        self.check_name(&names, &name, replace)?;
        let measured = names.measured.contains(name.as_str()) || names.measured.len() < MEASURED_MAX;
        let label = if measured { name.as_str() } else { "other" };
        if measured {
            // Also if the schema is refused: the metrics stay.
            names.measured.insert(name.as_str().into());
        }
        let metrics = shared.metrics.call(label);
        let mut method = Method::new(name.clone(), options, &shared.defaults, handler, metrics);
        method.compile_untrusted()?;
        method.limits = shared.limits.rules(name.as_str());
        names.provisional.remove(name.as_str());
        let _replaced = shared.methods.write().insert(name.as_str().into(), Arc::new(method));
        Ok(())
    }
}
