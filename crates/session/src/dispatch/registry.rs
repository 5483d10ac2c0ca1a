//! The registry of methods and topic handlers. Those that are there from the start are looked up
//! without a lock; [`DynamicMethods`] come and go.

use std::collections::HashMap;
use std::future::Future;
use std::sync::Arc;

use foldhash::fast::RandomState;
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use thiserror::Error;

use super::context::Context;
use super::dynamic_methods::DynamicMethods;
use super::error::MethodError;
use super::handler::{self, Responder};
use super::limits::RateLimiter;
use super::method::{Handler, Method, MethodDescription};
use super::method_options::MethodOptions;
use super::options::MethodDefaults;
use super::reply::{IntoReply, Reply};
use super::topic_handlers::{TopicEvent, TopicHandlers};
use protocol::{InvalidName, InvalidPattern, MethodName, Payload};
use telemetry::Metrics;

/// Why the registry could not be built.
#[derive(Debug, Error)]
pub enum RegistryError {
    /// The name of a method is invalid.
    #[error(transparent)]
    Name(#[from] InvalidName),
    /// Two methods have the same name.
    #[error("the method {0} is registered twice")]
    Twice(MethodName),
    /// The schema of a method is not a valid JSON Schema, or is beyond the limits.
    #[error("the schema of {method} is invalid: {problem}")]
    Schema {
        /// The method.
        method: MethodName,
        /// What is wrong with it.
        problem: String,
    },
    /// A topic pattern is malformed.
    #[error(transparent)]
    Pattern(#[from] InvalidPattern),
}

/// All methods by name, and the handlers of notifications.
#[derive(Debug)]
pub struct Registry {
    limits: RateLimiter,
    dynamic: DynamicMethods,
    /// The methods that are there from the start, and their interned names: indexes into that list.
    fixed: Vec<Arc<Method>>,
    ids: HashMap<Box<str>, usize, RandomState>,
    topics: TopicHandlers,
}

/// The method of a call, for [`Registry::method`]. Most are an interned id: a reference count would
/// be written by every call on every thread.
#[derive(Debug)]
pub(crate) enum MethodId {
    Fixed(usize),
    /// It may be removed while the call runs.
    Dynamic(Arc<Method>),
}

impl Registry {
    /// Returns the method with this name, private or not.
    pub fn get(&self, name: &str) -> Option<Arc<Method>> {
        self.id_of(name).map(|id| Arc::clone(self.method(&id)))
    }

    /// Looks up a name.
    pub(crate) fn id_of(&self, name: &str) -> Option<MethodId> {
        match self.ids.get(name) {
            Some(id) => Some(MethodId::Fixed(*id)),
            None => self.dynamic.get(name).map(MethodId::Dynamic),
        }
    }

    /// Returns the method of an id that this registry has given.
    pub(crate) fn method<'a>(&'a self, id: &'a MethodId) -> &'a Arc<Method> {
        match id {
            MethodId::Fixed(id) => &self.fixed[*id],
            MethodId::Dynamic(method) => method,
        }
    }

    /// Returns the methods that can be added and removed while the server runs.
    pub fn dynamic(&self) -> &DynamicMethods {
        &self.dynamic
    }

    /// Returns the rate limits of the methods.
    pub fn limits(&self) -> &RateLimiter {
        &self.limits
    }

    /// Returns all public methods, sorted by name.
    pub fn public(&self) -> Vec<&Arc<Method>> {
        let mut public: Vec<_> = self.fixed.iter().filter(|method| !method.options().private).collect();
        public.sort_by_key(|method| method.name());
        public
    }

    /// Describes all public methods, sorted by name.
    pub fn describe(&self) -> Vec<MethodDescription> {
        self.public().into_iter().map(|method| method.describe()).collect()
    }

    /// Returns the handlers of notifications.
    pub fn topics(&self) -> &TopicHandlers {
        &self.topics
    }
}

/// Builds a registry. [`RegistryBuilder::finish`] reports the first mistake.
#[derive(Debug)]
pub struct RegistryBuilder {
    registry: Registry,
    defaults: MethodDefaults,
    metrics: Arc<Metrics>,
    mistake: Option<RegistryError>,
}

impl RegistryBuilder {
    /// Creates an empty registry.
    pub fn new(defaults: MethodDefaults, metrics: Arc<Metrics>) -> Self {
        let limits = RateLimiter::default();
        let dynamic = DynamicMethods::new(defaults.clone(), limits.clone(), Arc::clone(&metrics));
        let (fixed, ids, topics) = Default::default();
        let registry = Registry { limits, dynamic, fixed, ids, topics };
        Self { registry, defaults, metrics, mistake: None }
    }

    /// Applies these rate limits to methods that are added afterwards.
    #[must_use]
    pub fn with_limits(mut self, limits: &RateLimiter) -> Self {
        self.registry.limits = limits.clone();
        let metrics = Arc::clone(&self.metrics);
        self.registry.dynamic = DynamicMethods::new(self.defaults.clone(), limits.clone(), metrics);
        self
    }

    /// Returns the methods that can be added and removed while the server runs.
    pub fn dynamic(&self) -> &DynamicMethods {
        &self.registry.dynamic
    }

    /// Adds an application method: `async fn(Context, Params) -> Result<Reply, MethodError>`.
    pub fn method<P, R, F, Fut>(&mut self, name: &str, options: MethodOptions, handler: F) -> &mut Self
    where
        P: DeserializeOwned + Send + 'static,
        R: IntoReply + 'static,
        F: Fn(Context, P) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<R, MethodError>> + Send + 'static,
    {
        self.insert(name, options, handler::typed(handler))
    }

    /// Adds a method that takes and returns encoded payloads: `async fn(Context, Option<Payload>)
    /// -> Result<Reply, _>`.
    pub fn payload_method<F, Fut>(&mut self, name: &str, options: MethodOptions, handler: F) -> &mut Self
    where
        F: Fn(Context, Option<Payload>) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<Reply, MethodError>> + Send + 'static,
    {
        self.insert(name, options, handler::passing(handler))
    }

    /// Adds a method that answers through a [`Responder`]: `async fn(Context, Option<Payload>,
    /// Responder)`.
    pub fn responder_method<F, Fut>(&mut self, name: &str, options: MethodOptions, handler: F) -> &mut Self
    where
        F: Fn(Context, Option<Payload>, Responder) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = ()> + Send + 'static,
    {
        self.insert(name, options, handler::raw(handler))
    }

    /// Adds a method that comes with the server; it may use a reserved namespace. The type of its
    /// answer describes it for clients. Its parameters cannot have binary data.
    pub fn built_in<P, R, F, Fut>(&mut self, name: &str, options: MethodOptions, handler: F) -> &mut Self
    where
        P: DeserializeOwned + Send + 'static,
        R: IntoReply + JsonSchema + 'static,
        F: Fn(Context, P) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<R, MethodError>> + Send + 'static,
    {
        // Tests have checked its schema.
        self.add(MethodName::built_in(name), options.with_answer_of::<R>(), handler::built_in(handler))
    }

    /// Calls `handler` for each notification from a peer whose topic matches `pattern`.
    pub fn topic<F>(&mut self, pattern: &str, handler: F) -> &mut Self
    where
        F: Fn(TopicEvent<'_>) + Send + Sync + 'static,
    {
        if let Err(mistake) = self.registry.topics.add(pattern, handler) {
            self.mistake.get_or_insert(mistake.into());
        }
        self
    }

    /// Returns the finished registry.
    ///
    /// # Errors
    /// If a method or handler was invalid; returns the first such error.
    pub fn finish(self) -> Result<Registry, RegistryError> {
        match self.mistake {
            Some(mistake) => Err(mistake),
            None => Ok(self.registry),
        }
    }

    /// Adds a method of the application, and checks its schema.
    fn insert(&mut self, name: &str, options: MethodOptions, handler: Handler) -> &mut Self {
        self.add(MethodName::new(name), options, handler);
        if let Some(Err(mistake)) = self.registry.get(name).map(|method| method.compile()) {
            self.mistake.get_or_insert(mistake);
        }
        self
    }

    fn add(
        &mut self,
        name: Result<MethodName, InvalidName>,
        options: MethodOptions,
        handler: Handler,
    ) -> &mut Self {
        if let Err(mistake) = self.try_add(name, options, handler) {
            self.mistake.get_or_insert(mistake);
        }
        self
    }

    fn try_add(
        &mut self,
        name: Result<MethodName, InvalidName>,
        options: MethodOptions,
        handler: Handler,
    ) -> Result<(), RegistryError> {
        let name = name?;
        let metrics = self.metrics.call(name.as_str());
        let mut method = Method::new(name.clone(), options, &self.defaults, handler, metrics);
        method.limits = self.registry.limits.rules(name.as_str());
        self.registry.dynamic.reserve(name.as_str());
        let Registry { fixed, ids, .. } = &mut self.registry;
        if ids.contains_key(name.as_str()) {
            return Err(RegistryError::Twice(name));
        }
        ids.insert(name.as_str().into(), fixed.len());
        fixed.push(Arc::new(method));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::handler::NoParams;
    use super::*;

    fn builder() -> RegistryBuilder {
        RegistryBuilder::new(MethodDefaults::default(), Arc::default())
    }

    async fn nothing(_: Context, _: NoParams) -> Result<(), MethodError> {
        Ok(())
    }

    #[test]
    fn mistakes_are_reported_by_name() {
        let mistake = |name: &str| {
            let mut builder = builder();
            builder.method(name, MethodOptions::default(), nothing);
            builder.method("a:b", MethodOptions::default(), nothing);
            builder.finish().unwrap_err().to_string()
        };
        assert!(mistake("echo").contains("\"echo\""));
        assert!(mistake("system:mine").contains("reserved"));
        assert_eq!(mistake("a:b"), "the method a:b is registered twice");
        let mut schema = builder();
        let options = MethodOptions { schema: Some(serde_json::json!({"type": 7})), ..Default::default() };
        schema.method("a:b", options, nothing);
        assert!(schema.finish().unwrap_err().to_string().contains("the schema of a:b"));
    }

    #[test]
    fn private_methods_are_not_listed() {
        let mut builder = builder();
        builder.method("b:b", MethodOptions::default(), nothing);
        builder.method("a:a", MethodOptions { private: true, ..Default::default() }, nothing);
        builder.built_in("system:x", MethodOptions::default(), nothing);
        let registry = builder.finish().unwrap();
        let names: Vec<_> = registry.public().iter().map(|method| method.name().to_owned()).collect();
        assert_eq!(names, ["b:b", "system:x"]);
        assert!(registry.get("a:a").is_some());
    }
}
