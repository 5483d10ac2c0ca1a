//! The watches that a session has, and how many a session and a user may have.

use std::collections::HashMap;

use serde_json::json;
use tokio_util::sync::CancellationToken;

use super::super::options::KvOptions;
use super::rules::ANY;
use base::{Bulkhead, BulkheadPermit, Random};
use identity::Principal;
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError, Starling};

/// The watches of a session.
#[derive(Default)]
struct Watches {
    next: u64,
    /// By number: the token that ends a watch, and its place in the quota of its user.
    ends: HashMap<u64, (CancellationToken, Option<BulkheadPermit>)>,
}

/// What all sessions of a server have in common.
#[derive(Clone)]
pub(super) struct WatchLimits {
    per_session: usize,
    /// 0 is no limit.
    per_user: usize,
    users: Bulkhead,
    /// The numbers of watches follow this one. A session outlives a restart, and its client may
    /// still end a watch from before. It is the same for all sessions, so that identical missed
    /// notifications are in memory once.
    start: u64,
}

impl WatchLimits {
    pub(super) fn new(options: &KvOptions) -> Self {
        let (per_session, per_user) = (options.watches_max, options.watches_per_user);
        Self {
            per_session,
            per_user,
            users: Bulkhead::new(per_user),
            start: Random::initial_sequence_number(),
        }
    }

    /// Adds a watch to the session of the caller, and returns its number.
    pub(super) fn register_watch(
        &self,
        ctx: &Context,
        ended: &CancellationToken,
    ) -> Result<u64, MethodError> {
        let place = self.take_place(&ctx.principal());
        ctx.starling().extensions().with(|watches: &mut Watches| {
            if watches.ends.len() >= self.per_session {
                let error = MethodError::from(ErrorCode::RequestLimitExceeded);
                return Err(error.with_details(&json!({ "limit": self.per_session })));
            }
            // The limit of the session comes first: a retry does not help there.
            let place = place?;
            watches.next = watches.next.max(self.start) + 1;
            watches.ends.insert(watches.next, (ended.clone(), place));
            Ok(watches.next)
        })
    }

    /// Takes a place in the quota of a user, if the caller has one.
    fn take_place(&self, caller: &Principal) -> Result<Option<BulkheadPermit>, MethodError> {
        let limit = self.per_user;
        let Some(user) = caller.subject().filter(|_| limit > 0 && !caller.has_permission(ANY)) else {
            return Ok(None);
        };
        self.users.try_acquire(user).map(Some).ok_or_else(|| {
            let text = format!("A user may have {limit} watches in all sessions (kv.watches_per_user)");
            // Retryable: the places of abandoned sessions become free.
            MethodError::of(ErrorCode::RateLimitExceeded, text).with_details(&json!({ "limit": limit }))
        })
    }
}

/// Ends a watch. Returns whether the session had it.
pub(super) fn unregister_watch(starling: &Starling, number: u64) -> bool {
    let watch = starling.extensions().with(|watches: &mut Watches| watches.ends.remove(&number));
    watch.inspect(|(ended, _)| ended.cancel()).is_some()
}
