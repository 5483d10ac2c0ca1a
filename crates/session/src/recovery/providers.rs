//! State providers: save the state of an application into tokens, and restore it in a new session.

use std::fmt;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use serde_json::{Map, Value};
use thiserror::Error;
use tokio::time::timeout;

use super::events::{SessionEvent, emit};
use crate::dispatch::{BoxFuture, MethodError, Starling};
use crate::shared::ServerState;
use protocol::ErrorCode;

type Save = Arc<dyn Fn(Starling) -> BoxFuture<Result<Value, MethodError>> + Send + Sync>;
type Restore = Arc<dyn Fn(Starling, Value) -> BoxFuture<Result<(), MethodError>> + Send + Sync>;
type Validate = Arc<dyn Fn(&Value) -> Result<(), String> + Send + Sync>;

/// Names of the server's own states in a token.
const RESERVED: [&str; 2] = ["connection", "info"];

/// The namespace of a state provider is empty or reserved, or the server has a provider with this
/// name.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("the namespace \"{0}\" of a state provider is empty, reserved or used twice")]
pub struct InvalidNamespace(pub String);

/// The providers of one session.
#[derive(Default)]
struct OwnProviders(Vec<StateProvider>);

impl Starling {
    /// Adds a part of the application's state to the tokens of this session alone; it replaces one
    /// with the same namespace. To get the state back when the session has ended or the server was
    /// restarted, register the provider at [`SessionEvent::New`] and [`SessionEvent::Loaded`].
    ///
    /// # Errors
    /// If the namespace is empty, reserved, or that of a provider for all sessions.
    pub fn register_state(&self, provider: StateProvider) -> Result<(), InvalidNamespace> {
        check_namespaces(self.server().providers.iter().chain([&provider]))?;
        self.extensions().with(|own: &mut OwnProviders| {
            own.0.retain(|other| other.namespace != provider.namespace);
            own.0.push(provider);
        });
        Ok(())
    }
}

/// Checks the namespaces of state providers: with equal ones, each would overwrite the other's
/// state in every token.
///
/// # Errors
/// If one is empty, reserved or used twice.
pub fn check_namespaces<'a>(
    providers: impl IntoIterator<Item = &'a StateProvider>,
) -> Result<(), InvalidNamespace> {
    let mut names = RESERVED.to_vec();
    for provider in providers {
        let name = provider.namespace();
        if name.is_empty() || names.contains(&name) {
            return Err(InvalidNamespace(name.to_owned()));
        }
        names.push(name);
    }
    Ok(())
}

/// The providers for all sessions, and those of this one.
fn providers_of(shared: &ServerState, starling: &Starling) -> Vec<StateProvider> {
    let own = starling.extensions().with(|own: &mut OwnProviders| own.0.clone());
    shared.providers.iter().cloned().chain(own).collect()
}

/// The result of saving one state, with its namespace.
type Saved = (String, Result<Value, MethodError>);

/// Saves and restores one part of the application state, under its own namespace.
///
/// The state is as old as the token. After a restart, the session still has the values of
/// [`Starling::set`], which may be newer: do not overwrite them.
#[derive(Clone)]
pub struct StateProvider {
    namespace: String,
    save: Save,
    restore: Restore,
    validate: Option<Validate>,
    default: Option<Value>,
    required: bool,
}

impl StateProvider {
    /// Creates a provider. `save` returns the state, `restore` gets it back in a new session.
    pub fn new<S, SF, R, RF>(namespace: impl Into<String>, save: S, restore: R) -> Self
    where
        S: Fn(Starling) -> SF + Send + Sync + 'static,
        SF: Future<Output = Result<Value, MethodError>> + Send + 'static,
        R: Fn(Starling, Value) -> RF + Send + Sync + 'static,
        RF: Future<Output = Result<(), MethodError>> + Send + 'static,
    {
        Self {
            namespace: namespace.into(),
            save: Arc::new(move |starling| Box::pin(save(starling))),
            restore: Arc::new(move |starling, value| Box::pin(restore(starling, value))),
            validate: None,
            default: None,
            required: false,
        }
    }

    /// Makes the state required: without it, no state is restored at all.
    #[must_use]
    pub fn required(mut self) -> Self {
        self.required = true;
        self
    }

    /// Sets the state that is restored if the token has no valid one.
    #[must_use]
    pub fn default_state(mut self, value: Value) -> Self {
        self.default = Some(value);
        self
    }

    /// Sets a validation that runs before a restore. An invalid state counts as missing.
    #[must_use]
    pub fn validate(mut self, check: impl Fn(&Value) -> Result<(), String> + Send + Sync + 'static) -> Self {
        self.validate = Some(Arc::new(check));
        self
    }

    /// The namespace of the state in the token.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    fn restoring(&self, starling: &Starling, value: Value) -> BoxFuture<Result<(), MethodError>> {
        let (restore, starling) = (Arc::clone(&self.restore), starling.clone());
        Box::pin(async move { restore(starling, value).await })
    }

    fn saving(&self, starling: &Starling, limit: Duration) -> BoxFuture<Saved> {
        let (save, namespace, starling) = (Arc::clone(&self.save), self.namespace.clone(), starling.clone());
        Box::pin(
            async move { (namespace, bounded(limit, Box::pin(async move { save(starling).await })).await) },
        )
    }

    /// Chooses the state to restore: the saved one if it is valid, or the default.
    fn chosen(&self, states: &Map<String, Value>) -> Result<Value, String> {
        let saved = states.get(&self.namespace).ok_or_else(|| "the token has no state for it".to_owned());
        let good = saved.and_then(|value| match &self.validate {
            Some(validate) => validate(value).map(|()| value.clone()),
            None => Ok(value.clone()),
        });
        good.or_else(|why| self.default.clone().ok_or(why))
    }
}

impl fmt::Debug for StateProvider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "StateProvider({})", self.namespace)
    }
}

/// At least one state could not be restored.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct NotRestored;

/// Saves the states of all providers. If one fails, the whole call fails.
pub(super) async fn save(
    shared: &ServerState,
    starling: &Starling,
) -> Result<Map<String, Value>, MethodError> {
    let options = &shared.session_options;
    let limit = options.provider_timeout.get();
    let providers = providers_of(shared, starling);
    let work: Vec<BoxFuture<Saved>> = providers.iter().map(|it| it.saving(starling, limit)).collect();
    let all: Vec<Saved> = stream::iter(work).buffered(options.provider_concurrency).collect().await;
    let mut states = Map::new();
    for (namespace, saved) in all {
        match saved {
            Ok(value) => {
                states.insert(namespace.clone(), value);
                emit(shared, starling, &SessionEvent::StateRegistered { namespace });
            }
            Err(error) => {
                tracing::warn!(namespace, %error, "a state provider could not save");
                let details = serde_json::json!({ "namespace": namespace });
                emit(shared, starling, &SessionEvent::StateFailed { namespace });
                return Err(MethodError::from(ErrorCode::StateSaveFailed).with_details(&details));
            }
        }
    }
    Ok(states)
}

/// Restores the states in a new session, after all of them were chosen and validated.
pub(super) async fn restore(
    shared: &ServerState,
    starling: &Starling,
    states: &Map<String, Value>,
) -> Result<(), NotRestored> {
    let (providers, mut chosen) = (providers_of(shared, starling), Vec::new());
    for provider in &providers {
        let namespace = &provider.namespace;
        match provider.chosen(states) {
            Ok(value) => chosen.push((provider, value)),
            Err(why) if provider.required => {
                tracing::warn!(namespace, why, "a required state cannot be restored");
                emit(shared, starling, &SessionEvent::StateFailed { namespace: namespace.clone() });
                return Err(NotRestored);
            }
            Err(why) => tracing::debug!(namespace, why, "an optional state is not restored"),
        }
    }
    let mut whole = Ok(());
    for (provider, value) in chosen {
        let limit = shared.session_options.provider_timeout.get();
        let namespace = provider.namespace.clone();
        let event = match bounded(limit, provider.restoring(starling, value)).await {
            Ok(()) => SessionEvent::StateRestored { namespace },
            Err(error) => {
                tracing::warn!(namespace, %error, "a state provider could not restore");
                whole = Err(NotRestored);
                SessionEvent::StateFailed { namespace }
            }
        };
        emit(shared, starling, &event);
    }
    whole
}

/// Runs a provider with a timeout, and catches its panic.
async fn bounded<T: Send + 'static>(
    limit: Duration,
    work: BoxFuture<Result<T, MethodError>>,
) -> Result<T, MethodError> {
    let guarded = futures_util::FutureExt::catch_unwind(std::panic::AssertUnwindSafe(work));
    match timeout(limit, guarded).await {
        Ok(Ok(done)) => done,
        Ok(Err(_)) => Err(MethodError::of(ErrorCode::MethodError, "the provider panicked")),
        Err(_) => Err(MethodError::of(ErrorCode::RequestTimeout, "the provider timed out")),
    }
}
