//! The calls of a session that wait for something, for administrators. Most calls are answered at
//! once, and never here.

use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;

use super::method::Method;
use super::peer::SessionPeer;
use super::starling::Starling;
use protocol::RequestId;

/// The waiting calls of a session.
#[derive(Debug, Default)]
pub struct RunningCalls(Mutex<Vec<RunningCall>>);

/// A call that is not answered yet.
#[derive(Clone, Debug)]
pub struct RunningCall {
    /// The id of the request.
    pub id: RequestId,
    /// Its method.
    pub method: Arc<Method>,
    /// When it began.
    pub started: Instant,
}

impl RunningCalls {
    /// Returns them, the oldest first.
    pub fn list(&self) -> Vec<RunningCall> {
        self.0.lock().clone()
    }
}

/// Keeps a call in the list of its session until this is dropped. A caller without a session has no
/// list.
pub(super) struct ListedCall<'a>(Option<(&'a dyn SessionPeer, RequestId)>);

impl<'a> ListedCall<'a> {
    pub(super) fn new(of: &'a Starling, call: RunningCall) -> Self {
        Self(of.session().map(|session| {
            let id = call.id;
            session.running_calls().0.lock().push(call);
            (session, id)
        }))
    }
}

impl Drop for ListedCall<'_> {
    fn drop(&mut self) {
        if let Some((session, id)) = self.0 {
            let mut calls = session.running_calls().0.lock();
            calls.retain(|call| call.id != id);
            // Frees the list, so that an idle session holds no memory for it.
            if calls.is_empty() {
                *calls = Vec::new();
            }
        }
    }
}
