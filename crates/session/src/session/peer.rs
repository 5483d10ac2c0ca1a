//! What methods can do with a session.

use std::cell::RefCell;
use std::net::IpAddr;
use std::sync::Arc;

use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::outbound::MessageScope;
use super::{ConnectionEpoch, Session};
use crate::dispatch::{
    BoxFuture, CallError, Extensions, MethodError, Peer, PeerCall, RunningCalls, SendError, SessionData,
    SessionPeer, TokenRequest, Transport,
};
use crate::recovery::Awaited;
use crate::shared::ServerState;
use crate::{pending, read_time, recovery};
use base::StarlingId;
use identity::{IssuedToken, Principal};
use protocol::{CloseCode, Dialect, ErrorCode, Outgoing, Payload};

thread_local! {
    /// Messages that are not encoded in the outbox are encoded here, so that queues hold exact
    /// lengths.
    static SCRATCH: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// A scratch buffer that grew beyond this is freed.
const SCRATCH_KEEP: usize = 64 * 1024;

impl Peer for Session {
    fn id(&self) -> StarlingId {
        self.id
    }

    fn dialect(&self) -> Dialect {
        self.dialect
    }

    fn principal(&self) -> Arc<Principal> {
        self.principal.load_full()
    }

    fn replace_principal(&self, from: &Arc<Principal>, to: Principal) -> bool {
        self.me().is_some_and(|me| me.exchange_principal(None, from, to))
    }

    fn address(&self) -> Option<IpAddr> {
        let state = self.state.lock();
        state.lifecycle.link().map_or(state.last_address, |link| link.address())
    }

    fn transport(&self) -> Transport {
        Transport::Socket
    }

    fn send(&self, message: &Outgoing<'_>) -> Result<(), SendError> {
        self.send_at(message, read_time::wall_ms(&self.shared.clock))
    }

    fn server(&self) -> &ServerState {
        &self.shared
    }

    fn extensions(&self) -> &Extensions {
        &self.extensions
    }

    fn data(&self) -> &SessionData {
        self.load_data();
        &self.data
    }

    fn ended(&self) -> CancellationToken {
        let token = self.ended_token.get_or_init(CancellationToken::new);
        if self.has_ended() {
            token.cancel();
        }
        token.clone()
    }

    fn is_behind_stopping_node(&self) -> bool {
        self.link().map_or_else(|| self.is_sent_away(), |link| link.is_refusing())
    }

    fn session(&self) -> Option<&dyn SessionPeer> {
        Some(self)
    }
}

impl SessionPeer for Session {
    fn replace_principal_for(
        &self,
        client: ConnectionEpoch,
        from: &Arc<Principal>,
        to: Principal,
    ) -> Option<bool> {
        let is_replaced = self.me()?.exchange_principal(Some(client), from, to);
        (is_replaced || self.state.lock().inbound.is_of_current_client(client)).then_some(is_replaced)
    }

    fn send_at(&self, message: &Outgoing<'_>, at_ms: u64) -> Result<(), SendError> {
        let scope = MessageScope::of(message);
        let encode = |buffer: &mut Vec<u8>| self.dialect.codec.encode(message, at_ms, buffer);
        let in_place = |buffer: &mut Vec<u8>| encode(buffer).is_ok();
        if scope == MessageScope::ANSWER
            && self.state.lock().answer_in_place(in_place, self.dialect, &self.shared)
        {
            return Ok(());
        }
        let mut payload = SCRATCH.take();
        payload.clear();
        let sent =
            encode(&mut payload).map_err(SendError::from).and_then(|()| self.send_written(&payload, scope));
        if payload.capacity() <= SCRATCH_KEEP {
            SCRATCH.set(payload);
        }
        sent
    }

    fn request(&self, call: PeerCall) -> BoxFuture<Result<Option<Payload>, CallError>> {
        let me = self.me();
        Box::pin(async move { pending::request(me.ok_or(CallError::Lost)?, call).await })
    }

    fn close(&self, code: CloseCode, reason: &'static str) {
        self.revoke_and_close(code, reason);
    }

    fn revoke(&self) {
        self.revoke_tokens();
        self.end_if_disconnected();
    }

    fn admits_queued(&self) -> bool {
        self.me().is_some_and(|me| Session::admits_queued(&me))
    }

    fn state_token(
        &self,
        asker: Option<ConnectionEpoch>,
        request: TokenRequest,
    ) -> BoxFuture<Result<IssuedToken, MethodError>> {
        let me = self.me();
        Box::pin(async move { recovery::issue(&me.ok_or(ErrorCode::InternalError)?, asker, request).await })
    }

    fn is_connected(&self) -> bool {
        self.state.lock().is_connected()
    }

    fn has_spare_room(&self, bytes: usize) -> bool {
        self.link().is_none_or(|link| link.has_spare_room(bytes))
    }

    fn presence(&self) -> watch::Receiver<bool> {
        // Every change of the connection is made under this lock.
        let state = self.state.lock();
        self.presence.get_or_init(|| watch::Sender::new(state.lifecycle.link().is_some())).subscribe()
    }

    fn confirm_alive(&self) -> BoxFuture<()> {
        Box::pin(Self::wait_until_alive(self.me.clone()))
    }

    fn page_ended(&self) -> CancellationToken {
        let ended = self.ended();
        self.state.lock().page_token.get_or_insert_with(|| ended.child_token()).clone()
    }

    fn running_calls(&self) -> &RunningCalls {
        &self.running_calls
    }

    fn data_changed(&self) {
        self.schedule_write();
    }

    fn is_persisted(&self) -> bool {
        Session::is_persisted(self)
    }

    fn is_journaled(&self) -> bool {
        Session::is_journaled(self)
    }

    // Values that the storage refuses stay in memory, so they are refused before they are set.
    // Those of a session without a token end with its connection.
    fn is_within_quota(&self, data_bytes: usize) -> bool {
        let storage = self.shared.journal.storage().filter(|_| Session::is_journaled(self));
        storage.is_none_or(|storage| storage.is_within_quota(self.id(), &self.principal(), data_bytes))
    }

    fn saved(&self) -> BoxFuture<bool> {
        let me = self.me().filter(|me| me.is_persisted());
        Box::pin(async move {
            let Some(me) = me else { return false };
            let is_saved = me.shared.journal.flush(&me, Awaited::Changes(me.id())).await.is_ok();
            if !is_saved {
                me.close_if_tenure_over();
            }
            is_saved
        })
    }
}
