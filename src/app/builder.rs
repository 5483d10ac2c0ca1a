//! The builder for programs that embed Helios.

use std::fmt;
use std::future::Future;
use std::sync::Arc;

use futures_util::future::LocalBoxFuture;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use super::running::RunningServer;
use super::start::{self, StartError};
use super::workers::JobHandler;
use crate::config::{Config, ConfigSources};
use base::{Clock, StarlingId};
use identity::Principal;
use jobs::{JobContext, JobFailure, JobReply};
use plugins::Plugin;
use protocol::Payload;
use session::dispatch::{
    Context, IntoReply, MethodError, MethodOptions, RegistryBuilder, Reply, Responder, Starling, TopicEvent,
};
use session::{Handshake, Hooks, ProxyRequest, ServerEvent, SessionEvent, StateProvider};

/// The entry point: `Helios::builder().method("chat:send", handler).start().await`.
#[derive(Debug)]
pub struct Helios;

impl Helios {
    /// Creates a builder with default options and without methods of its own.
    pub fn builder() -> HeliosBuilder {
        HeliosBuilder {
            config: Config::default(),
            sources: None,
            clock: Clock::default(),
            hooks: Hooks::default(),
            methods: Vec::new(),
            providers: Vec::new(),
            jobs: Vec::new(),
            plugins: Vec::new(),
        }
    }
}

pub(super) type Addition = Box<dyn FnOnce(&mut RegistryBuilder)>;

/// Configures a server: options, methods, hooks and job handlers.
#[must_use]
pub struct HeliosBuilder {
    pub(super) config: Config,
    /// Where the configuration comes from, if it can be read again.
    pub(super) sources: Option<ConfigSources>,
    pub(super) clock: Clock,
    pub(super) hooks: Hooks,
    pub(super) methods: Vec<Addition>,
    pub(super) providers: Vec<StateProvider>,
    pub(super) jobs: Vec<JobHandler>,
    pub(super) plugins: Vec<Arc<dyn Plugin>>,
}

impl HeliosBuilder {
    /// Sets all options.
    pub fn config(mut self, config: Config) -> Self {
        self.config = config;
        self
    }

    /// Lets the server read its configuration again while it runs.
    pub(crate) fn sources(mut self, sources: ConfigSources) -> Self {
        self.sources = Some(sources);
        self
    }

    /// Replaces the clock, for tests.
    pub fn clock(mut self, clock: Clock) -> Self {
        self.clock = clock;
        self
    }

    /// Adds a method with default options. [`HeliosBuilder::start`] reports invalid names.
    pub fn method<P, R, F, Fut>(self, name: &str, handler: F) -> Self
    where
        P: DeserializeOwned + Send + 'static,
        R: IntoReply + 'static,
        F: Fn(Context, P) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<R, MethodError>> + Send + 'static,
    {
        self.method_with(name, MethodOptions::default(), handler)
    }

    /// Adds a method with its own options.
    pub fn method_with<P, R, F, Fut>(self, name: &str, options: MethodOptions, handler: F) -> Self
    where
        P: DeserializeOwned + Send + 'static,
        R: IntoReply + 'static,
        F: Fn(Context, P) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<R, MethodError>> + Send + 'static,
    {
        let name = name.to_owned();
        self.add(move |to| {
            to.method(&name, options, handler);
        })
    }

    /// Adds a method that receives and returns payloads as raw bytes, without parsing them.
    pub fn payload_method<F, Fut>(self, name: &str, options: MethodOptions, handler: F) -> Self
    where
        F: Fn(Context, Option<Payload>) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<Reply, MethodError>> + Send + 'static,
    {
        let name = name.to_owned();
        self.add(move |to| {
            to.payload_method(&name, options, handler);
        })
    }

    /// Adds a method that sends its own answer, which it may do before it has finished.
    pub fn responder_method<F, Fut>(self, name: &str, options: MethodOptions, handler: F) -> Self
    where
        F: Fn(Context, Option<Payload>, Responder) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = ()> + Send + 'static,
    {
        let name = name.to_owned();
        self.add(move |to| {
            to.responder_method(&name, options, handler);
        })
    }

    /// Calls `handler` for notifications from clients whose topic matches the pattern: `*` matches
    /// one segment, `**` any number.
    pub fn topic<F>(self, pattern: &str, handler: F) -> Self
    where
        F: Fn(TopicEvent<'_>) + Send + Sync + 'static,
    {
        let pattern = pattern.to_owned();
        self.add(move |to| {
            to.topic(&pattern, handler);
        })
    }

    /// Calls `hook` with text frames that are not JSON, after the hooks added before.
    pub fn on_text(self, hook: impl Fn(&Starling, &str) + Send + Sync + 'static) -> Self {
        self.hooks.listeners.add(move |starling, event| {
            if let ServerEvent::Text(text) = event {
                hook(starling, text);
            }
        });
        self
    }

    /// Calls `hook` with JSON frames that do not name the protocol, after the hooks added before.
    pub fn on_json(self, hook: impl Fn(&Starling, &str) + Send + Sync + 'static) -> Self {
        self.hooks.listeners.add(move |starling, event| {
            if let ServerEvent::Json(text) = event {
                hook(starling, text);
            }
        });
        self
    }

    /// Calls `hook` with binary frames, after the hooks added before.
    pub fn on_binary(self, hook: impl Fn(&Starling, &[u8]) + Send + Sync + 'static) -> Self {
        self.hooks.listeners.add(move |starling, event| {
            if let ServerEvent::Binary(bytes) = event {
                hook(starling, bytes);
            }
        });
        self
    }

    /// Authenticates connections by the query and headers of the handshake. Without it, connections
    /// are anonymous.
    pub fn identify(mut self, hook: impl Fn(&Handshake<'_>) -> Principal + Send + Sync + 'static) -> Self {
        self.hooks.identify = Some(Box::new(hook));
        self
    }

    /// Lets `hook` choose the session that receives a message with the field `peer`. `None` refuses
    /// the message.
    pub fn proxy<F, Fut>(mut self, hook: F) -> Self
    where
        F: Fn(ProxyRequest) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<Option<StarlingId>, MethodError>> + Send + 'static,
    {
        self.hooks.proxy = Some(Arc::new(move |request| Box::pin(hook(request))));
        self
    }

    /// Adds application state that is stored in state tokens and restored from them when the
    /// session has expired. Each provider needs its own namespace; [`HeliosBuilder::start`] reports
    /// conflicts.
    pub fn state(mut self, provider: StateProvider) -> Self {
        self.providers.push(provider);
        self
    }

    /// Calls `hook` for session events, after the hooks added before. It runs synchronously where
    /// the event happens, so it must return quickly.
    pub fn on_session(self, hook: impl Fn(&Starling, &SessionEvent) + Send + Sync + 'static) -> Self {
        self.hooks.listeners.add(move |starling, event| {
            if let ServerEvent::Session(event) = event {
                hook(starling, event);
            }
        });
        self
    }

    /// Adds claims to the state tokens of a session. Tokens are signed but not encrypted: everybody
    /// who has one can read them.
    pub fn token_claims(
        mut self,
        hook: impl Fn(&Starling) -> Map<String, Value> + Send + Sync + 'static,
    ) -> Self {
        self.hooks.token_claims = Some(Box::new(hook));
        self
    }

    /// Runs `handler` in this process for jobs of a type, one at a time: `async fn(JobContext,
    /// Payload) -> Result<Result, JobFailure>`. If it fails or panics, the job is retried according
    /// to its options. Each running job has a thread of its own, so it may compute or block.
    pub fn job<P, R, F, Fut>(self, kind: &str, handler: F) -> Self
    where
        P: DeserializeOwned + Send + 'static,
        R: Serialize + 'static,
        F: Fn(JobContext, P) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<R, JobFailure>> + Send + 'static,
    {
        let handler = Arc::new(handler);
        self.job_with(kind, 1, move |context: JobContext| {
            let handler = Arc::clone(&handler);
            async move {
                let payload = context.payload()?;
                JobReply::of(&handler(context, payload).await?)
            }
        })
    }

    /// Runs `handler` for up to `concurrency` jobs of a type at a time. Its [`JobReply`] can
    /// contain store commands, which are committed atomically with the acknowledgement of the job.
    pub fn job_with<F, Fut>(mut self, kind: &str, concurrency: usize, handler: F) -> Self
    where
        F: Fn(JobContext) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<JobReply, JobFailure>> + Send + 'static,
    {
        self.jobs.push(JobHandler::new(kind, concurrency, handler));
        self
    }

    /// Adds a plugin: it may decide about commands of the store, follow events, examine hypotheses
    /// and write reports. It is enabled unless an administrator has disabled it.
    pub fn plugin(mut self, plugin: impl Plugin + 'static) -> Self {
        self.plugins.push(Arc::new(plugin));
        self
    }

    /// Starts the server. Needs a running `actix_rt::System`.
    ///
    /// # Errors
    /// If a method has an invalid name, the address is in use, TLS cannot be configured, or the
    /// stored data cannot be opened.
    pub fn start(self) -> LocalBoxFuture<'static, Result<RunningServer, StartError>> {
        // An `async fn` would be compiled again by each program that awaits it, with all that it
        // calls.
        Box::pin(start::start(self))
    }

    fn add(mut self, addition: impl FnOnce(&mut RegistryBuilder) + 'static) -> Self {
        self.methods.push(Box::new(addition));
        self
    }
}

impl fmt::Debug for HeliosBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HeliosBuilder").field("methods", &self.methods.len()).finish_non_exhaustive()
    }
}
