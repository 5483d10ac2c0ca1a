//! Wrappers around the future of a handler.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::task::{Context as TaskContext, Poll};

use futures_util::FutureExt;

use super::BoxFuture;
use super::call::MethodResult;
use telemetry::{RequestLabels, enter_request};

/// The result of a handler, or its panic.
pub(super) type Outcome = Result<MethodResult, Box<dyn Any + Send>>;

/// Catches panics of a handler and returns them as outcomes.
pub(super) struct CatchPanic(pub(super) BoxFuture<MethodResult>);

impl Future for CatchPanic {
    type Output = Outcome;

    fn poll(mut self: Pin<&mut Self>, cx: &mut TaskContext<'_>) -> Poll<Outcome> {
        match catch_unwind(AssertUnwindSafe(|| self.0.as_mut().poll(cx))) {
            Ok(Poll::Ready(answer)) => Poll::Ready(Ok(answer)),
            Ok(Poll::Pending) => Poll::Pending,
            Err(panic) => Poll::Ready(Err(panic)),
        }
    }
}

/// Polls a handler inside the scope of its request, so that its log lines name it.
pub(super) struct InScope<F> {
    pub(super) labels: RequestLabels,
    pub(super) work: F,
    pub(super) span: tracing::Span,
}

impl<F: Future + Unpin> Future for InScope<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, cx: &mut TaskContext<'_>) -> Poll<F::Output> {
        let this = &mut *self;
        let _entered = this.span.enter();
        let _scope = enter_request(this.labels);
        this.work.poll_unpin(cx)
    }
}
