//! Registers a group of methods that share their dependencies and access rule.

use std::future::Future;

use schemars::JsonSchema;
use serde::de::DeserializeOwned;

use crate::api::Signature;
use session::dispatch::{Context, IntoReply, MethodError, MethodOptions, RegistryBuilder};

/// Registers the handlers of built-in methods.
pub(super) trait Register {
    /// Registers a handler, which must take and return what the signature says.
    fn handle<P, R, F, Fut>(&mut self, signature: Signature<P, R>, options: MethodOptions, handler: F)
    where
        P: DeserializeOwned + Send + 'static,
        R: IntoReply + JsonSchema + 'static,
        F: Fn(Context, P) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<R, MethodError>> + Send + 'static;
}

impl Register for RegistryBuilder {
    fn handle<P, R, F, Fut>(&mut self, signature: Signature<P, R>, options: MethodOptions, handler: F)
    where
        P: DeserializeOwned + Send + 'static,
        R: IntoReply + JsonSchema + 'static,
        F: Fn(Context, P) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<R, MethodError>> + Send + 'static,
    {
        self.built_in(signature.name, options, handler);
    }
}

/// Registers methods that receive a clone of the same dependencies with each call.
pub(super) struct MethodNamespace<'a, D> {
    pub(super) to: &'a mut RegistryBuilder,
    pub(super) deps: &'a D,
    /// Whether the methods can be called without a permission.
    pub(super) everyone: bool,
}

impl<D: Clone + Send + Sync + 'static> MethodNamespace<'_, D> {
    pub(super) fn method<P, R, F, Fut>(
        &mut self,
        signature: Signature<P, R>,
        permission: &str,
        options: MethodOptions,
        run: F,
    ) where
        P: DeserializeOwned + JsonSchema + Send + 'static,
        R: IntoReply + JsonSchema + 'static,
        F: Fn(Context, D, P) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<R, MethodError>> + Send + 'static,
    {
        let mut options = options.with_schema_of::<P>();
        match self.everyone {
            true => options.own_permission = None,
            false => options.permission = Some(permission.to_owned()),
        }
        let deps = self.deps.clone();
        self.to.handle(signature, options, move |ctx: Context, params: P| run(ctx, deps.clone(), params));
    }
}

/// Options of a method that changes the subscriptions of the caller's session.
pub(super) fn changes_session(about: &str) -> MethodOptions {
    MethodOptions { needs_session: true, ..MethodOptions::described(about).idempotent() }
}
