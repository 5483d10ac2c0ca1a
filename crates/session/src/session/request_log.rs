//! The request log of a session, for deduplication: a duplicate request joins the running call or
//! gets the stored response, and does not run twice. Without I/O or a clock of its own.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use foldhash::fast::RandomState;

use protocol::RequestId;

/// A shorter response is not worth a write to remove it: it stays stored as long as its request.
const LONG_BYTES: usize = 1_024;

/// The limits of the request log.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RequestLogLimits {
    /// The number of answered requests.
    pub(crate) count: usize,
    /// The size of their responses in bytes.
    pub(crate) bytes: usize,
    /// How long a response is kept, in milliseconds.
    pub(crate) span_ms: u64,
}

/// The state of a request that has arrived.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum RequestStatus {
    /// The request is new. It may run, and is logged as running.
    New,
    /// The request is running, and its response will be sent.
    Running,
    /// The request has run. This was its response.
    Answered(Arc<[u8]>),
    /// The request has run, or was running when the server stopped. Its response is lost.
    Forgotten,
    /// Another request of this session has the same id.
    IdConflict,
}

/// The log of all requests of a session that must not run twice.
#[derive(Debug, Default)]
pub(crate) struct RequestLog {
    /// The requests by id, each with the checksum of its content, if it is known.
    known: HashMap<RequestId, (Option<u32>, Call), RandomState>,
    /// The answered requests, the oldest first.
    answered: VecDeque<RequestId>,
    /// How many of them, from the front, are from before a restart or a gap. The peer may lack any
    /// of their responses, so they do not count for the limit until as many new ones are known.
    exempt: usize,
    /// How many of them, from the front, have no stored response any more.
    bare: usize,
    bytes: usize,
    /// Requests that were removed since the last [`RequestLog::take_dropped`].
    dropped: Vec<RequestId>,
    /// Requests that have lost a long response since the last [`RequestLog::take_shortened`].
    shortened: Vec<(RequestId, u32)>,
    /// When the session was last resumed. The retention of earlier responses restarts then.
    back_ms: u64,
}

#[derive(Debug)]
enum Call {
    /// `orphaned`: the caller has logged out since, so that the response must not be stored.
    Running { orphaned: bool },
    Answered {
        answer: Option<Arc<[u8]>>,
        /// Whether the storage may have the response, also if it was dropped here.
        is_stored: bool,
        at_ms: u64,
    },
}

impl RequestLog {
    /// Looks up a request by its id and the checksum of its content, and logs it if it is new.
    pub(crate) fn begin(
        &mut self,
        (id, sum): (RequestId, u32),
        now_ms: u64,
        window: RequestLogLimits,
    ) -> RequestStatus {
        self.prune(now_ms, window);
        match self.known.get(&id) {
            Some((known, _)) if known.is_some_and(|known| known != sum) => RequestStatus::IdConflict,
            Some((_, Call::Running { .. })) => RequestStatus::Running,
            Some((_, Call::Answered { answer: Some(answer), .. })) => {
                RequestStatus::Answered(Arc::clone(answer))
            }
            Some((_, Call::Answered { answer: None, .. })) => RequestStatus::Forgotten,
            None => {
                self.known.insert(id, (Some(sum), Call::Running { orphaned: false }));
                RequestStatus::New
            }
        }
    }

    /// Logs the response of a request; `None` if it is not known.
    pub(crate) fn answered(&mut self, id: &RequestId, answer: Option<&[u8]>, now_ms: u64) {
        let sum = self.known.get(id).and_then(|(sum, _)| *sum);
        let answer = answer.filter(|_| !self.is_orphaned(id));
        self.insert(id, sum, answer, now_ms);
    }

    /// Whether the request is running for a caller that has logged out since.
    pub(crate) fn is_orphaned(&self, id: &RequestId) -> bool {
        matches!(self.known.get(id), Some((_, Call::Running { orphaned: true })))
    }

    /// Adds an answered request, with its checksum, as it was persisted.
    pub(crate) fn restore(&mut self, id: &RequestId, sum: Option<u32>, answer: Option<&[u8]>, at_ms: u64) {
        self.insert(id, sum, answer, at_ms);
        self.exempt = self.answered.len();
    }

    fn insert(&mut self, id: &RequestId, sum: Option<u32>, answer: Option<&[u8]>, at_ms: u64) {
        let call = Call::Answered { answer: answer.map(Arc::from), is_stored: answer.is_some(), at_ms };
        if let Some((_, Call::Answered { .. })) = self.known.insert(*id, (sum, call)) {
            // Only a running request is answered, and only once.
            return;
        }
        self.bytes += answer.map_or(0, <[u8]>::len);
        self.answered.push_back(*id);
    }

    /// Removes a running request that did not start after all, so that a repeat may run.
    pub(crate) fn remove_unstarted(&mut self, id: &RequestId) {
        if matches!(self.known.get(id), Some((_, Call::Running { .. }))) {
            self.known.remove(id);
        }
    }

    /// Removes requests that are too old or too many. Running ones stay, and so does an answered
    /// one whose response was dropped for its size.
    pub(crate) fn prune(&mut self, now_ms: u64, window: RequestLogLimits) {
        while let Some(first) = self.answered.front() {
            let over = match self.known.get(first) {
                Some((_, Call::Answered { at_ms, .. })) => {
                    now_ms >= self.back_ms.max(*at_ms).saturating_add(window.span_ms)
                }
                _ => true,
            };
            if !over && self.answered.len() - self.exempt <= window.count {
                break;
            }
            let Some(first) = self.answered.pop_front() else { break };
            (self.bare, self.exempt) = (self.bare.saturating_sub(1), self.exempt.saturating_sub(1));
            if let Some((_, Call::Answered { answer: Some(answer), .. })) = self.known.remove(&first) {
                self.bytes -= answer.len();
            }
            self.dropped.push(first);
        }
        while self.bytes > window.bytes {
            let Some(id) = self.answered.get(self.bare) else { break };
            if let Some((sum, Call::Answered { answer, is_stored, .. })) = self.known.get_mut(id) {
                let bytes = answer.take().map_or(0, |answer| answer.len());
                self.bytes -= bytes;
                if bytes >= LONG_BYTES {
                    *is_stored = false;
                    self.shortened.extend(sum.map(|sum| (*id, sum)));
                }
            }
            self.bare += 1;
        }
        if self.known.is_empty() && self.dropped.is_empty() {
            *self = Self::default();
        } else if self.known.capacity() / 8 > self.known.len().max(window.count) {
            self.known.shrink_to_fit();
            self.answered.shrink_to_fit();
        }
    }

    /// About the memory of the log, in bytes.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.bytes + self.known.capacity() * size_of::<(RequestId, Option<u32>, Call)>()
    }

    /// The size of the responses, in bytes.
    pub(crate) fn response_bytes(&self) -> usize {
        self.bytes
    }

    /// Records that the peer has resumed the session.
    pub(crate) fn mark_resumed(&mut self, now_ms: u64) {
        self.back_ms = now_ms;
    }

    /// Keeps the newest `count` answered requests, and exempts them from the limit.
    pub(crate) fn exempt_newest(&mut self, count: usize) {
        self.exempt = 0;
        self.prune(0, RequestLogLimits { count, bytes: usize::MAX, span_ms: u64::MAX });
        self.exempt = self.answered.len();
    }

    /// Drops all responses, but still knows that the requests have run. Returns those whose
    /// responses may be stored.
    pub(crate) fn forget_answers(&mut self) -> Vec<(RequestId, u32)> {
        let mut gone = Vec::new();
        for (id, (sum, call)) in &mut self.known {
            match call {
                Call::Running { orphaned } => *orphaned = true,
                Call::Answered { answer, is_stored, .. } => {
                    *answer = None;
                    gone.extend(sum.filter(|_| std::mem::take(is_stored)).map(|sum| (*id, sum)));
                }
            }
        }
        (self.bytes, self.bare) = (0, self.answered.len());
        gone
    }

    pub(crate) fn has_answered(&self) -> bool {
        !self.answered.is_empty()
    }

    pub(crate) fn has_dropped(&self) -> bool {
        !self.dropped.is_empty()
    }

    /// Takes the requests that were removed since the last call.
    pub(crate) fn take_dropped(&mut self) -> Vec<RequestId> {
        if self.known.is_empty() {
            // An idle session gives back the memory of its tables.
            (self.known, self.answered) = Default::default();
        }
        std::mem::take(&mut self.dropped)
    }

    /// Takes the requests whose long responses were dropped since the last call.
    pub(crate) fn take_shortened(&mut self) -> Vec<(RequestId, u32)> {
        std::mem::take(&mut self.shortened)
    }
}

#[cfg(test)]
#[path = "request_log_tests.rs"]
mod tests;
