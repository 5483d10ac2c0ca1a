//! The supported signatures of method handlers, and adapters to a common one.

use std::any::TypeId;
use std::future::Future;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use futures_util::FutureExt;
use parking_lot::Mutex;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::Value;
use thiserror::Error;
use tokio::sync::oneshot;

use super::context::Context;
use super::error::MethodError;
use super::events;
use super::method::Handler;
use super::reply::{IntoReply, Reply};
use super::{BoxFuture, MethodResult};
use protocol::{Codec, ErrorCode, Payload, PayloadError, Raw, decode_json, decode_value};

/// Stands for a missing payload.
const NULL: Raw<'_> = Raw { codec: Codec::Json, bytes: b"null" };

/// Parameters of a method that takes none. Any payload is accepted and ignored.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoParams;

impl<'de> Deserialize<'de> for NoParams {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        IgnoredAny::deserialize(deserializer).map(|_| Self)
    }
}

/// Wraps `async fn(Context, Params) -> Result<Reply, MethodError>`.
pub(super) fn typed<P, R, F, Fut>(handler: F) -> Handler
where
    P: DeserializeOwned + Send + 'static,
    R: IntoReply + 'static,
    F: Fn(Context, P) -> Fut + Send + Sync + 'static,
    Fut: Future<Output = Result<R, MethodError>> + Send + 'static,
{
    Box::new(move |context, payload, _| call(&handler, context, payload.unwrap_or(NULL).read()))
}

/// Like [`typed`], for parameters that JSON can represent. MessagePack is decoded by way of the
/// value that was validated: a decoder for each of their types would be megabytes of code.
pub(super) fn built_in<P, R, F, Fut>(handler: F) -> Handler
where
    P: DeserializeOwned + Send + 'static,
    R: IntoReply + 'static,
    F: Fn(Context, P) -> Fut + Send + Sync + 'static,
    Fut: Future<Output = Result<R, MethodError>> + Send + 'static,
{
    Box::new(move |context, payload, validated| {
        let payload = payload.unwrap_or(NULL);
        let params = match payload.codec {
            Codec::Json => decode_json(payload.bytes),
            Codec::MsgPack if TypeId::of::<P>() == TypeId::of::<NoParams>() => decode_value(Value::Null),
            Codec::MsgPack => decode_value(value_of(payload, validated)),
        };
        call(&handler, context, params)
    })
}

/// A method without a schema takes any payload: what JSON cannot represent counts as none.
fn value_of(payload: Raw<'_>, validated: &mut Option<Value>) -> Value {
    validated.take().or_else(|| payload.read().ok()).unwrap_or_default()
}

fn call<P, R: IntoReply, Fut: Future<Output = Result<R, MethodError>> + Send + 'static>(
    handler: &impl Fn(Context, P) -> Fut,
    context: Context,
    params: Result<P, PayloadError>,
) -> BoxFuture<MethodResult> {
    match params {
        Ok(params) => {
            let codec = context.starling().dialect().codec;
            let answer = handler(context, params);
            Box::pin(async move { answer.await?.into_reply(codec) })
        }
        Err(error) => refuse(error),
    }
}

fn refuse(error: PayloadError) -> BoxFuture<MethodResult> {
    Box::pin(std::future::ready(Err(MethodError::invalid([error]))))
}

/// Wraps a handler that takes and returns encoded payloads, without decoding them.
pub(super) fn passing<F, Fut>(handler: F) -> Handler
where
    F: Fn(Context, Option<Payload>) -> Fut + Send + Sync + 'static,
    Fut: Future<Output = Result<Reply, MethodError>> + Send + 'static,
{
    Box::new(move |context, payload, _| Box::pin(handler(context, payload.map(Raw::to_owned))))
}

/// Sends the answer of a raw handler: once, at any time before the handler returns.
#[derive(Clone, Debug)]
pub struct Responder {
    context: Context,
    slot: Slot,
}

type Slot = Arc<Mutex<Option<oneshot::Sender<Result<Reply, MethodError>>>>>;

/// The request was answered before; only the first answer is sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[error("Request already processed")]
pub struct AlreadyAnswered;

impl Responder {
    /// Answers with data.
    ///
    /// # Errors
    /// If the request was answered before, which is also logged.
    pub fn succeed(&self, data: impl IntoReply) -> Result<(), AlreadyAnswered> {
        self.answer(data.into_reply(self.context.starling().dialect().codec))
    }

    /// Answers with an error.
    ///
    /// # Errors
    /// If the request was answered before, which is also logged.
    pub fn fail(&self, error: MethodError) -> Result<(), AlreadyAnswered> {
        self.answer(Err(error))
    }

    fn answer(&self, answer: Result<Reply, MethodError>) -> Result<(), AlreadyAnswered> {
        let sender = self.slot.lock().take();
        match sender.map(|sender| sender.send(answer)) {
            Some(Ok(())) => Ok(()),
            _ => {
                events::late_answer(&self.context);
                Err(AlreadyAnswered)
            }
        }
    }
}

/// Wraps `async fn(Context, Option<Payload>, Responder)`.
pub(super) fn raw<F, Fut>(handler: F) -> Handler
where
    F: Fn(Context, Option<Payload>, Responder) -> Fut + Send + Sync + 'static,
    Fut: Future<Output = ()> + Send + 'static,
{
    Box::new(move |context, payload, _| {
        let (sender, mut answer) = oneshot::channel();
        let slot = Arc::new(Mutex::new(Some(sender)));
        let responder = Responder { context: context.clone(), slot: Arc::clone(&slot) };
        let work = handler(context.clone(), payload.map(Raw::to_owned), responder);
        Box::pin(async move {
            let mut work = Box::pin(work);
            tokio::select! {
                biased;
                answered = &mut answer => {
                    // The caller gets the answer immediately; the handler finishes in the
                    // background.
                    actix_rt::spawn(async move {
                        if AssertUnwindSafe(work).catch_unwind().await.is_err() {
                            events::panicked(&context);
                        }
                    });
                    answered.unwrap_or_else(|_| Err(no_answer()))
                }
                () = &mut work => {
                    slot.lock().take();
                    answer.try_recv().unwrap_or_else(|_| Err(no_answer()))
                }
            }
        })
    })
}

fn no_answer() -> MethodError {
    MethodError::of(ErrorCode::MethodError, "Method handler did not provide a response")
}
