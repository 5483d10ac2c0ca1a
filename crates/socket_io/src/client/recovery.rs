//! Connection state recovery: a client comes back to its session with its private id.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::NamespaceClient;
use crate::connect::ResumedClient;
use crate::packet::{Packet, PacketKind};
use identity::Principal;
use session::{Session, VirtualConnection};

impl NamespaceClient {
    /// Handles the end of the connection. Returns whether the session waits for its client.
    pub(super) fn lose_connection(&mut self, connection: &VirtualConnection) -> bool {
        let (Some(engine), Some(session)) = (&self.to.engine, connection.owner().upgrade()) else {
            return false;
        };
        if engine.has_lost_forwarder.load(Ordering::Relaxed) {
            session.mark_sent_away();
        }
        // Also after a close packet: a client sends that by itself when a poll has failed.
        if self.to.private_id.is_none() || !self.to.connected {
            return false;
        }
        self.slot = self.to.engine.take().and_then(|engine| engine.slot.lock().take());
        session.set_absent(true);
        true
    }

    /// Resumes the connection of a client, and sends the events that it has missed. Returns `false`
    /// if too much is gone, or it is not the owner: then it begins anew.
    pub(super) fn accept(&mut self, back: ResumedClient, connection: &VirtualConnection) -> bool {
        // The previous connection loses the session either way, and may be alive.
        if self.to.engine.as_ref().is_some_and(|before| !Arc::ptr_eq(before, &back.engine)) {
            self.to.send(Packet::new(PacketKind::Disconnect, &self.namespace, None, None));
        }
        let session = connection.session_id().and_then(|id| self.io.shared().session(id));
        let session =
            session.filter(|it| back.namespace == self.namespace && self.is_owner(it, &back.claimant));
        let missed = self.to.missed.events.lock().after(back.seen);
        let Some((session, missed)) = session.zip(missed) else {
            drop(back.accepted.send(Err(back.events)));
            return false;
        };
        self.had_credentials |= back.claimant.name().is_some();
        adopt_newer_token(&session, back.claimant);
        session.set_absent(false);
        drop(back.accepted.send(Ok(())));
        (self.slot, self.drain) = (None, None);
        let events = std::mem::replace(&mut self.events, back.events);
        events.abandon();
        back.engine.set_owner(connection.owner());
        if let Some(before) = self.to.engine.replace(back.engine) {
            before.leave(&self.namespace, &events);
        }
        self.to.send_connected(&self.session);
        missed.into_iter().for_each(|packet| self.to.transmit(packet));
        true
    }

    /// Clients send their private id unasked, also after the application has changed its user.
    fn is_owner(&self, session: &Arc<Session>, claimant: &Principal) -> bool {
        let owner = session.starling().principal();
        let is_owner = match claimant.name() {
            Some(_) if claimant.account().is_some() => owner.is_same_login(claimant),
            // A hook may have given it other permissions this time.
            Some(_) => *owner == *claimant,
            None => !self.had_credentials,
        };
        // A former owner knows the id, and may have events among the missed ones.
        is_owner && !session.has_former_owner()
    }
}

/// Lets the session last as long as the access token that its client has come back with.
fn adopt_newer_token(session: &Arc<Session>, claimant: Principal) {
    let expiry = |principal: &Principal| principal.account()?.proof.expires_at();
    let owner = session.starling().principal();
    if owner.is_same_login(&claimant) && expiry(&claimant) > expiry(&owner) {
        session.starling().replace_principal(&owner, claimant);
    }
}
