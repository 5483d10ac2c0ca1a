//! The path of every call: look up the method, check permissions and limits, run the handler with a
//! deadline, answer once, record metrics.

use std::any::Any;
use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::task::{Context as TaskContext, Poll, Waker};
use std::time::Instant;

use futures_util::FutureExt;
use tokio::sync::Semaphore;

use super::context::Context;
use super::error::MethodError;
use super::events;
use super::handler_future::{CatchPanic, InScope, Outcome};
use super::limits::{RateLimiter, Transport};
use super::registry::MethodId;
use super::reply::Reply;
use super::running_calls::ListedCall;
use super::starling::Starling;
use crate::read_time;
use crate::session::ConnectionEpoch;
use protocol::{ErrorCode, Raw, RequestId, TraceFields};
use telemetry::{EndedSpan, Metrics, RequestLabels, Span, SpanKind, enter_request};

/// The answer to a call.
pub type MethodResult = Result<Reply, MethodError>;

/// Places for handlers that go on after their deadline. They no longer count against the limits of
/// their callers, so a stalled disk would pile them up.
static OVERDUE: Semaphore = Semaphore::const_new(1_024);

/// A call that was admitted and can run.
#[derive(Debug)]
pub struct Call {
    context: Context,
    /// Whether the call came over a socket. Calls over HTTP are counted by route, in the gateway.
    is_over_socket: bool,
    started: Instant,
    span: Span,
}

/// A call that was rejected, with the error for the caller.
#[derive(Debug)]
pub struct CallRejected(pub MethodError);

impl Call {
    /// Looks up the method and admits the call: checks rate limits, permissions and concurrency.
    ///
    /// # Errors
    /// If the call is rejected; the error is for the caller.
    pub fn admit(starling: &Starling, request_id: RequestId, name: &str) -> Result<Self, CallRejected> {
        Self::admit_on(None, starling, request_id, name)
    }

    /// [`Call::admit`] for a request that may have arrived on a connection of a session.
    pub(crate) fn admit_on(
        connection: Option<ConnectionEpoch>,
        starling: &Starling,
        request_id: RequestId,
        name: &str,
    ) -> Result<Self, CallRejected> {
        let registry = &starling.server().registry;
        let known = registry.id_of(name).filter(|id| !registry.method(id).options().private);
        Self::admit_known(known, Some(registry.limits()), (starling, connection), request_id, name)
    }

    /// Admits a call that the server makes on behalf of a caller, to which private methods are open
    /// and rate limits do not apply.
    ///
    /// # Errors
    /// If the call is rejected; the error is for the caller.
    pub fn admit_private(
        starling: &Starling,
        request_id: RequestId,
        name: &str,
    ) -> Result<Self, CallRejected> {
        Self::admit_known(starling.server().registry.id_of(name), None, (starling, None), request_id, name)
    }

    fn admit_known(
        known: Option<MethodId>,
        limits: Option<&RateLimiter>,
        (starling, connection): (&Starling, Option<ConnectionEpoch>),
        request_id: RequestId,
        name: &str,
    ) -> Result<Self, CallRejected> {
        let (started, is_over_socket) = (read_time::instant(), starling.transport() == Transport::Socket);
        let refused = |endpoint: &str, error: MethodError| {
            match is_over_socket {
                true => starling.server().metrics.observe_failure(endpoint, error.label()),
                false => starling.server().metrics.observe_error(error.label()),
            }
            CallRejected(error)
        };
        let Some(id) = known else {
            let text = format!("Method {name} not found");
            return Err(refused("unknown", MethodError::of(ErrorCode::MethodNotFound, text)));
        };
        let method = starling.server().registry.method(&id);
        let refused = |error| refused(method.metrics.endpoint(), error);
        let principal = starling.principal();
        if let Some(limits) = limits {
            limits.take(&method.limits, starling, &principal).map_err(|exceeded| refused(exceeded.into()))?;
        }
        method.admits(&principal).map_err(refused)?;
        if method.options().needs_session && !is_over_socket {
            return Err(refused(MethodError::needs_session()));
        }
        method.enter().map_err(refused)?;
        if let Some(user) = principal.user() {
            starling.server().session_metrics.active_users.called(user, started);
        }
        let deadline = started + method.timeout();
        let context = Context::new((starling.clone(), principal), connection, request_id, id, deadline);
        // A request over HTTP has a span already.
        let span = Span::begin(telemetry::current_trace());
        Ok(Self { context, is_over_socket, started, span })
    }

    /// Continues the trace of the caller, if it has sent a valid position in one.
    pub fn continue_trace(&mut self, TraceFields { traceparent, tracestate }: &TraceFields<'_>) {
        if let Ok(parent) = traceparent.parse() {
            if let Some(state) = tracestate {
                telemetry::remember_trace_state(parent, state);
            }
            self.span = Span::begin(Some(parent));
        }
    }

    /// Runs the handler and passes its answer to `answer`, exactly once; `answer` sends it and
    /// marks it as sent. A handler that completes without waiting has done so when this returns;
    /// any other continues in a task on this thread.
    pub fn run(self, payload: Option<Raw<'_>>, answer: impl FnOnce(MethodResult, &Context) + 'static) {
        let method = self.context.method_entry();
        let span = tracing::debug_span!(
            "request",
            request_id = %self.context.request_id(),
            method = method.name(),
            starling = %self.context.starling().id(),
        );
        let entered = span.enter();
        let labels = self.labels();
        let scope = enter_request(labels);
        // The validation and the handler may also panic before they return a future.
        let called = catch_unwind(AssertUnwindSafe(|| method.call(&self.context, payload)));
        let mut work = match called {
            Ok(Ok(work)) => CatchPanic(work),
            Ok(Err(error)) => return answer(self.finish(Err(error)), &self.context),
            Err(panic) => {
                let outcome = self.catch_panic(Err(panic));
                return answer(self.finish(outcome), &self.context);
            }
        };
        // Most handlers never wait, so they need no task, timer or waker.
        let first = work.poll_unpin(&mut TaskContext::from_waker(Waker::noop()));
        drop((entered, scope));
        match first {
            Poll::Ready(outcome) => {
                let outcome = self.catch_panic(outcome);
                answer(self.finish(outcome), &self.context);
            }
            Poll::Pending => {
                let mut work = InScope { labels, work, span };
                actix_rt::spawn(async move {
                    let listed = ListedCall::new(self.context.starling(), self.context.running(self.started));
                    let result = self.wait(&mut work).await;
                    let goes_on =
                        result.is_none() && self.context.method_entry().options().runs_to_completion;
                    let overdue = goes_on.then_some(work);
                    drop(listed);
                    answer(self.finish(result.unwrap_or_else(|| Err(self.timeout_error()))), &self.context);
                    if let Some(work) = overdue
                        && let Ok(_place) = OVERDUE.try_acquire()
                    {
                        drop(self.catch_panic(work.await));
                    }
                });
            }
        }
    }

    /// [`Call::run`] for a call that has waited since it was admitted: the caller may have logged
    /// out or lost a permission meanwhile.
    pub(crate) fn run_delayed(
        self,
        payload: Option<Raw<'_>>,
        answer: impl FnOnce(MethodResult, &Context) + 'static,
    ) {
        match self.context.recheck_permission() {
            Ok(()) => self.run(payload, answer),
            Err(error) => answer(self.finish(Err(error)), &self.context),
        }
    }

    fn metrics(&self) -> &Metrics {
        &self.context.starling().server().metrics
    }

    /// What log lines say about the call.
    fn labels(&self) -> RequestLabels {
        let (id, user) = (self.context.request_id().as_ascii(), self.context.first_principal().user());
        RequestLabels { id, user, trace: self.span.context() }
    }

    /// Waits for the handler; `None` at the deadline. Cancels the context when nobody waits for the
    /// answer any more, and gives a read up then: it would no longer count for any limit.
    async fn wait(&self, work: impl Future<Output = Outcome>) -> Option<MethodResult> {
        let (ended, is_read) =
            (self.context.starling().ended(), self.context.method_entry().options().read_only);
        let deadline = tokio::time::sleep_until(self.context.deadline().into());
        tokio::pin!(work, deadline);
        let mut gone = false;
        loop {
            tokio::select! {
                biased;
                outcome = &mut work => {
                    let result = self.catch_panic(outcome);
                    // It may have read what was written after the caller has lost its access.
                    let denial = is_read.then(|| self.context.recheck_rights().err());
                    return Some(denial.flatten().map_or(result, Err));
                }
                () = std::future::ready(()), if gone && is_read => {
                    return Some(Err(ErrorCode::ConnectionLost.into()));
                }
                () = &mut deadline => {
                    self.context.cancel();
                    return None;
                }
                () = ended.cancelled(), if !gone => {
                    gone = true;
                    self.context.cancel();
                }
            }
        }
    }

    fn timeout_error(&self) -> MethodError {
        let ms = self.context.method_entry().timeout().as_millis();
        MethodError::of(ErrorCode::RequestTimeout, format!("Method execution timed out after {ms}ms"))
    }

    #[inline]
    fn catch_panic(&self, outcome: Outcome) -> MethodResult {
        outcome.unwrap_or_else(|panic| Err(self.report_panic(panic)))
    }

    #[cold]
    fn report_panic(&self, _: Box<dyn Any + Send>) -> MethodError {
        let _scope = enter_request(self.labels());
        events::panicked(&self.context);
        ErrorCode::MethodError.into()
    }

    /// Records metrics, and closes the request for notifications.
    fn finish(&self, answer: MethodResult) -> MethodResult {
        self.context.mark_answered();
        let method = self.context.method_entry();
        #[cfg(feature = "testing")]
        let answer = method.check_answer(answer);
        let fault = answer.as_ref().err().filter(|error| error.is_fault());
        self.span.end(fault.map(MethodError::label), || {
            // A call over HTTP is part of its request.
            let kind = if self.is_over_socket { SpanKind::Server } else { SpanKind::Internal };
            EndedSpan::new(kind, method.name().to_owned(), self.started.elapsed())
                .with("rpc.system", "helios-starling")
                .with("rpc.method", method.name().to_owned())
                .with("helios.request_id", self.context.request_id().to_string())
        });
        if self.is_over_socket {
            method.metrics.observe(answer.is_ok(), self.started.elapsed(), self.span.context());
        }
        if let Err(error) = &answer {
            match self.is_over_socket {
                true => self.metrics().observe_failure(method.metrics.endpoint(), error.label()),
                false => self.metrics().observe_error(error.label()),
            }
            let _scope = enter_request(self.labels());
            events::failed(&self.context, error);
        }
        answer
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        self.context.method_entry().leave();
    }
}
