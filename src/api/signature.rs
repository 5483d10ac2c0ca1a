//! The signature of a method, and the requests that are made from it.

use std::marker::PhantomData;

use serde::Serialize;
use serde_json::Value as Json;

use super::AnyParams;

/// The name of a method, with the types of its parameters and of its answer.
pub(crate) struct Signature<P, A> {
    pub(crate) name: &'static str,
    types: PhantomData<fn(P) -> A>,
}

/// A request to a built-in method whose answer is read as an `A`.
pub(crate) struct MethodRequest<A> {
    pub(crate) method: &'static str,
    pub(crate) payload: Json,
    answer: PhantomData<fn() -> A>,
}

/// Parameters that a caller may leave out.
pub(crate) trait OptionalParams {}

impl<P> OptionalParams for Option<P> {}
impl OptionalParams for AnyParams {}

impl<P, A> Signature<P, A> {
    pub(super) const fn new(name: &'static str) -> Self {
        Self { name, types: PhantomData }
    }

    /// Creates a request. For a method that takes an `Option`, `params` is what is inside.
    pub(crate) fn with<Q: Serialize + Into<P>>(&self, params: &Q) -> MethodRequest<A> {
        // Parameters are plain data, which JSON can always represent.
        self.with_json(serde_json::to_value(params).unwrap_or_default())
    }

    /// Creates a request without a payload.
    pub(crate) fn without_params(&self) -> MethodRequest<A>
    where
        P: OptionalParams,
    {
        self.with_json(Json::Null)
    }

    /// Creates a request from JSON that a user has written. The method validates it, and its error
    /// names the place.
    pub(crate) fn with_json(&self, payload: Json) -> MethodRequest<A> {
        MethodRequest { method: self.name, payload, answer: PhantomData }
    }
}

impl<P, A> Clone for Signature<P, A> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<P, A> Copy for Signature<P, A> {}

impl<A> MethodRequest<A> {
    /// Returns the answer as JSON, for a caller that only passes it on.
    pub(crate) fn untyped(self) -> MethodRequest<Json> {
        MethodRequest { method: self.method, payload: self.payload, answer: PhantomData }
    }
}

/// Declares constants of [`Signature`]: `CONSTANT = "name": Params => Answer;`.
macro_rules! signatures {
    ($($constant:ident = $name:literal: $params:ty => $answer:ty;)*) => {
        $(pub(crate) const $constant: Signature<$params, $answer> = Signature::new($name);)*
    };
}
