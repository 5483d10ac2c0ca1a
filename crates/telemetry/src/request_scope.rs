//! The request that the current thread is working on, so that every log line can name it.
//!
//! A tracing span per request would cost more than the request itself, so its labels are in a
//! thread-local cell while a handler is polled. The log formats read them; a handler that moves its
//! work to another task takes the request id from its context.

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::pin;

use base::UserId;

use super::trace::TraceContext;

/// Length of a request id in bytes: the text form of a UUID.
const ID_LEN: usize = 36;

thread_local! {
    static CURRENT: Cell<Option<RequestLabels>> = const { Cell::new(None) };
}

/// What log lines say about a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RequestLabels {
    /// The id of the request.
    pub id: [u8; ID_LEN],
    /// The user who sent it, if it is known.
    pub user: Option<UserId>,
    /// Its span, if it has a trace.
    pub trace: Option<TraceContext>,
}

impl RequestLabels {
    /// The id as text.
    pub(super) fn id(&self) -> String {
        String::from_utf8_lossy(&self.id).into_owned()
    }
}

/// While this guard exists, log lines of the thread name the request.
#[derive(Debug)]
pub struct RequestScope {
    before: Option<RequestLabels>,
}

/// Enters the scope of a request. Scopes nest.
pub fn enter_request(labels: RequestLabels) -> RequestScope {
    RequestScope { before: CURRENT.replace(Some(labels)) }
}

/// Polls a future in the scope of a request: log lines name it, and what the future causes belongs
/// to its trace.
pub async fn in_request<F: Future>(labels: RequestLabels, future: F) -> F::Output {
    let mut future = pin!(future);
    poll_fn(|context| {
        let _scope = enter_request(labels);
        future.as_mut().poll(context)
    })
    .await
}

/// The request that the current thread is working on.
pub fn current_request() -> Option<RequestLabels> {
    CURRENT.get()
}

/// The user whose request the current thread is working on.
pub fn current_user() -> Option<UserId> {
    CURRENT.get()?.user
}

/// The id of the request that the current thread is working on.
pub fn current_request_id() -> Option<String> {
    CURRENT.get().map(|request| request.id())
}

/// The span of the request that the current thread is working on: the parent of what it causes.
pub fn current_trace() -> Option<TraceContext> {
    CURRENT.get().and_then(|request| request.trace)
}

impl Drop for RequestScope {
    fn drop(&mut self) {
        CURRENT.set(self.before);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scopes_nest_and_end() {
        let request = |digit: u8| RequestLabels { id: [digit; ID_LEN], user: None, trace: None };
        assert_eq!(current_request(), None);
        let outer = enter_request(request(b'a'));
        {
            let _inner = enter_request(request(b'b'));
            assert_eq!(current_request(), Some(request(b'b')));
        }
        assert_eq!(current_request(), Some(request(b'a')));
        drop(outer);
        assert_eq!(current_request(), None);
    }
}
