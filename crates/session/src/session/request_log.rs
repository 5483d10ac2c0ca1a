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
    /// How many of them, from the front, are of the previous process. Any of these may have been
    /// running until it ended, so they do not count for the limit until as many new ones are known.
    restored: usize,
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
        self.restored = self.answered.len();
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
            if !over && self.answered.len() - self.restored <= window.count {
                break;
            }
            let Some(first) = self.answered.pop_front() else { break };
            (self.bare, self.restored) = (self.bare.saturating_sub(1), self.restored.saturating_sub(1));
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
mod tests {
    use super::*;

    const WINDOW: RequestLogLimits = RequestLogLimits { count: 3, bytes: 10, span_ms: 100 };

    #[test]
    fn a_repeat_joins_what_runs_and_replays_what_was_answered() {
        let (mut log, id) = (RequestLog::default(), RequestId::generate());
        assert_eq!(log.begin((id, 7), 0, WINDOW), RequestStatus::New);
        assert_eq!(log.begin((id, 7), 0, WINDOW), RequestStatus::Running);
        assert_eq!(
            log.begin((id, 8), 0, WINDOW),
            RequestStatus::IdConflict,
            "another request with the same id"
        );
        log.answered(&id, Some(b"four"), 5);
        assert_eq!(log.begin((id, 8), 6, WINDOW), RequestStatus::IdConflict);
        assert_eq!(log.begin((id, 7), 104, WINDOW), RequestStatus::Answered(b"four"[..].into()));
        assert_eq!(log.begin((id, 7), 105, WINDOW), RequestStatus::New, "after the time it is new again");
    }

    #[test]
    fn who_comes_back_late_can_still_repeat_what_it_has_asked() {
        let (mut log, id) = (RequestLog::default(), RequestId::generate());
        log.begin((id, 7), 0, WINDOW);
        log.answered(&id, Some(b"four"), 0);
        log.mark_resumed(1_000);
        assert_eq!(log.begin((id, 7), 1_099, WINDOW), RequestStatus::Answered(b"four"[..].into()));
        assert_eq!(log.begin((id, 7), 1_100, WINDOW), RequestStatus::New);
    }

    #[test]
    fn who_comes_after_a_logout_gets_no_answer_of_before_it() {
        let mut log = RequestLog::default();
        let (done, running) = (RequestId::generate(), RequestId::generate());
        log.begin((done, 7), 0, WINDOW);
        log.answered(&done, Some(b"four"), 0);
        log.begin((running, 7), 0, WINDOW);
        assert_eq!(log.forget_answers(), [(done, 7)]);
        log.answered(&running, Some(b"five"), 1);
        assert_eq!(log.begin((done, 7), 2, WINDOW), RequestStatus::Forgotten);
        assert_eq!(
            log.begin((running, 7), 2, WINDOW),
            RequestStatus::Forgotten,
            "it was answered after the logout"
        );
    }

    #[test]
    fn what_never_ran_may_run() {
        let (mut log, id) = (RequestLog::default(), RequestId::generate());
        log.begin((id, 7), 0, WINDOW);
        log.remove_unstarted(&id);
        assert_eq!(log.begin((id, 7), 0, WINDOW), RequestStatus::New);
        log.answered(&id, None, 0);
        log.remove_unstarted(&id);
        assert_eq!(log.begin((id, 7), 0, WINDOW), RequestStatus::Forgotten, "what has run stays known");
    }

    #[test]
    fn the_window_is_bounded_and_long_answers_go_first() {
        let mut log = RequestLog::default();
        let ids: Vec<RequestId> = (0..4).map(|_| RequestId::generate()).collect();
        for id in &ids[..3] {
            log.begin((*id, 7), 0, WINDOW);
            log.answered(id, Some(b"sixsix"), 0);
        }
        assert_eq!(
            log.begin((ids[0], 7), 1, WINDOW),
            RequestStatus::Forgotten,
            "its response was dropped for size"
        );
        assert_eq!(log.begin((ids[1], 7), 1, WINDOW), RequestStatus::Forgotten, "so was the next one");
        assert_eq!(log.begin((ids[2], 7), 1, WINDOW), RequestStatus::Answered(b"sixsix"[..].into()));
        log.begin((ids[3], 7), 1, WINDOW);
        log.answered(&ids[3], None, 1);
        log.prune(1, WINDOW);
        assert_eq!(
            log.begin((ids[0], 7), 1, WINDOW),
            RequestStatus::New,
            "one too many: the oldest was removed"
        );
        assert_eq!(log.take_dropped(), [ids[0]]);
        log.prune(1_000, WINDOW);
        assert_eq!(log.begin((ids[0], 7), 1_000, WINDOW), RequestStatus::Running, "running requests stay");
    }
}
