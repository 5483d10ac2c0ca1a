//! The lifecycle of a session: attached to a connection, detached, resumed or ended.

use std::borrow::Cow;
use std::sync::Arc;

use parking_lot::MutexGuard;
use serde_json::{Map, Value, json};
use tokio::sync::mpsc;

use super::Session;
use super::inbound_counter::ConnectionEpoch;
use super::outbound::opcode_of;
use super::state::SessionState;
use super::state_machine::{Effect, LifecycleEvent};
use crate::DrainPhase;
use crate::link::{Link, WatchedFrame};
use crate::recovery::{OpenedSession, ResumeOutcome, ResumeRefusal, SessionEndReason, SessionEvent};
use protocol::{CloseCode, Codec, Outgoing, Payload, TOPIC_HELLO, TOPIC_RECOVERED};

/// The result of a resume, as `hello` reports it to the peer.
#[derive(Clone, Copy, Debug, Default)]
struct Greeting {
    recovered: bool,
    replayed: usize,
    /// The message number from which the peer continues to count.
    position: u64,
    /// The number of messages received from the peer; unknown after a crash.
    received: Option<u64>,
    restarted: bool,
    refusal: Option<ResumeRefusal>,
}

impl Greeting {
    fn event(&self, claims: &Map<String, Value>) -> SessionEvent {
        let Self { replayed, restarted, .. } = *self;
        match self.refusal {
            Some(reason) => SessionEvent::RecoveryFailed { reason },
            None => SessionEvent::Recovered { replayed, restarted, claims: claims.clone() },
        }
    }
}

impl Session {
    /// Attaches the session to a connection. Missed messages are replayed before any other can be
    /// sent, and the previous connection is closed. `None` if the session has ended meanwhile, or
    /// a later attempt has reserved it.
    pub(crate) fn attach(
        self: &Arc<Self>,
        link: &Arc<Link>,
        opened: &OpenedSession,
    ) -> Option<ConnectionEpoch> {
        let mut state = self.state.lock();
        let reservation = state.resume.as_ref().zip(opened.attempt.as_ref());
        let is_overtaken = !state.inbound.is_of_current_client(opened.client)
            || reservation.is_some_and(|(resume, (name, attempt))| !resume.is_for(name, *attempt));
        if state.lifecycle.has_ended() || self.is_revoked() || is_overtaken {
            return None;
        }
        state.drop_written(self.dialect);
        link.set_owner(self.me.clone());
        let effects = self.step(&mut state, LifecycleEvent::Attach(Arc::clone(link)));
        let (epoch, received) = state.inbound.take_over();
        let was_recorded = state.disconnect_time().is_some();
        if state.resume.as_mut().is_some_and(|resume| resume.attached(self.shared.clock.now_ms())) {
            // Otherwise a crash after its first answer would give the session back to the former.
            self.note_effects();
        }
        let former_page = opened.positions.only.then(|| self.end_page(&mut state)).flatten();
        let greeting = self.catch_up(&mut state, link, opened, received);
        self.watch_socket(&mut state);
        state.events.push(SessionEvent::Connected);
        if let Some(greeting) = greeting {
            state.events.push(greeting.event(&opened.claims));
        }
        drop(state);
        opened.recovery.iter().for_each(|_| link.measure_soon());
        if !self.dialect.extensions {
            self.resume_subscriptions();
        }
        if !self.dialect.extensions && greeting.is_some_and(|greeting| greeting.restarted) {
            self.report_presence_reset();
        }
        self.complete(effects);
        if let Some(page) = former_page {
            page.cancel();
        }
        // Lost messages were reported to the peer. The next process must not report them again.
        if was_recorded || opened.positions.only || greeting.is_some_and(|greeting| !greeting.recovered) {
            self.schedule_write();
        }
        self.catch_up_on_credentials(opened);
        self.emit_events();
        Some(epoch)
    }

    /// Sends what must precede every new message: the greeting, missed messages, and missed
    /// publications.
    fn catch_up(
        &self,
        state: &mut SessionState,
        link: &Arc<Link>,
        opened: &OpenedSession,
        received: u64,
    ) -> Option<Greeting> {
        let recovery = opened.recovery.as_ref();
        if let (Some(replay_buffer), false) = (&state.replay_buffer, self.dialect.extensions) {
            state.marked_from = replay_buffer.first() - 1;
            link.mark_from_now();
        }
        let plan = recovery.map(|recovery| (recovery, self.plan_replay(state, recovery, received)));
        let mut greeting = plan.map(|(_, (_, greeting))| greeting);
        if self.dialect.extensions {
            let resumed = recovery.is_some_and(|recovery| recovery.resumed);
            let topics = resumed.then(|| self.resubscribe(link, &opened.positions));
            self.send_hello(link, greeting.as_ref(), topics);
        }
        match plan {
            Some((recovery, (from, planned))) if recovery.resumed => {
                let replayed = self.replay(state, from);
                greeting = Some(Greeting { replayed, ..planned });
                let data =
                    json!({ "timestamp": self.shared.clock.now_ms(), "recoveredFrom": recovery.from_ms });
                self.notify_directly(link, TOPIC_RECOVERED, &data);
            }
            // Messages that were sent before the connection was attached, while states were
            // restored.
            Some(_) => drop(self.replay(state, 0)),
            None => {}
        }
        if self.dialect.extensions {
            self.confirm_all();
        }
        greeting
    }

    /// Decides from which number on messages are replayed, and what the peer is told about it.
    fn plan_replay(
        &self,
        state: &mut SessionState,
        recovery: &ResumeOutcome,
        received: u64,
    ) -> (u64, Greeting) {
        let mut greeting = Greeting { refusal: recovery.refusal, ..Greeting::default() };
        let Some(replay_buffer) = state.replay_buffer.as_mut().filter(|_| recovery.resumed) else {
            return (0, greeting);
        };
        let first = replay_buffer.first() - 1;
        // A peer that does not count has no position.
        let from = recovery.position.filter(|_| self.dialect.extensions).unwrap_or(first);
        // Nor can it be notified of a gap. The senders of rejected messages got an error.
        let whole = !self.dialect.extensions || replay_buffer.is_complete_after(from);
        let whole = whole && recovery.refusal.is_none();
        if !whole {
            // Only a peer that counts gets a new position.
            if self.dialect.extensions {
                replay_buffer.drop_all_with_gap()
            } else {
                replay_buffer.drop_all()
            }
            greeting.refusal = Some(recovery.refusal.unwrap_or(ResumeRefusal::MessagesLost));
            state.resume.iter_mut().for_each(|resume| self.note_gap(resume));
            self.pending.fail_after(replay_buffer.ordinal_of(from));
        }
        let from = if whole { from } else { replay_buffer.sent() };
        greeting.recovered = whole;
        greeting.position = from;
        greeting.replayed = (replay_buffer.sent() - from) as usize;
        greeting.restarted = recovery.restarted;
        greeting.received = (!recovery.restarted || recovery.exact).then_some(received);
        (from, greeting)
    }

    fn send_hello(&self, link: &Link, greeting: Option<&Greeting>, topics: Option<Map<String, Value>>) {
        let mut hello = self.shared.hello(self.id, self.dialect.codec);
        if let Some(greeting) = greeting {
            let Greeting { recovered, replayed, position, received, restarted, refusal } = *greeting;
            hello["recovery"] = json!({
                "recovered": recovered,
                "replayed": replayed,
                "position": position,
                "received": received,
                "restarted": restarted,
            });
            if let Some(refusal) = refusal {
                hello["recovery"]["reason"] = refusal.as_str().into();
            }
            if let Some(topics) = topics.filter(|topics| !topics.is_empty()) {
                hello["recovery"]["topics"] = topics.into();
            }
        }
        self.notify_directly(link, TOPIC_HELLO, &hello);
    }

    /// Sends a notification about the connection. It is neither counted nor buffered.
    fn notify_directly(&self, link: &Link, topic: &str, data: &Value) {
        let codec: Codec = self.dialect.codec;
        let Ok(data) = Payload::write(codec, data) else { return };
        let data = Some(data.as_raw());
        let message = Outgoing::Notification { request_id: None, topic, progress: false, data, peer: None };
        if let Ok(payload) = self.written(&message) {
            link.announce(opcode_of(codec), &payload);
        }
    }

    /// Detaches a closed connection. The session waits for a resume if its peer has a token, or
    /// ends.
    pub(crate) fn detach(self: &Arc<Self>, link: &Arc<Link>, code: u16) {
        let (retained_bytes, is_moving) = (self.retained_bytes(), self.is_forwarder_stopping(link));
        let mut state = self.state.lock();
        if !state.lifecycle.link().is_some_and(|mine| Arc::ptr_eq(mine, link)) {
            // Another connection has the session.
            return;
        }
        state.drop_written(self.dialect);
        state.last_address = link.address().or(state.last_address);
        let is_restart = self.shared.drain_phase() != DrainPhase::Running || link.has_lost_forwarder();
        let full = !self.may_wait(&mut state, retained_bytes, is_restart || is_moving);
        let closed = LifecycleEvent::Closed { tokens: self.tokens.get(), full };
        let effects = self.step(&mut state, closed);
        state.events.push(SessionEvent::Disconnected { code, reason: link.close_reason() });
        self.pause_and_unlock(state);
        self.emit_events();
        self.complete(effects);
    }

    /// Pauses the subscriptions of a session that is disconnected, and releases its lock.
    pub(super) fn pause_and_unlock(&self, state: MutexGuard<'_, SessionState>) {
        if self.dialect.extensions {
            // The next connection must find them paused.
            return self.pause_subscriptions();
        }
        // Publications to this peer are delivered under the lock, so it must be free. If the peer
        // has reconnected already, they are resumed again.
        drop(state);
        self.pause_subscriptions();
        if !self.is_disconnected() {
            self.resume_subscriptions();
        }
    }

    /// Starts to wait for a resume, for `sessions.disconnection_ttl`, unless there was a connection
    /// in this process. The session ends if too many wait.
    pub(crate) fn wait_for_resume(self: &Arc<Self>) {
        let wait = LifecycleEvent::Wait { full: !self.may_wait_for_restart() };
        let effects = self.step(&mut self.state.lock(), wait);
        self.complete(effects);
    }

    /// Ends the session if it was not resumed since the disconnect with this number.
    pub(crate) fn end_if_not_resumed(self: &Arc<Self>, disconnect: u32) {
        let effects = self.step(&mut self.state.lock(), LifecycleEvent::TimedOut { disconnect });
        self.complete(effects);
    }

    /// Makes a transition, and performs those of its effects that need the lock. The others are for
    /// [`Session::complete`], once the lock is free.
    pub(super) fn step(
        &self,
        state: &mut SessionState,
        event: LifecycleEvent<Arc<Link>>,
    ) -> Vec<Effect<Arc<Link>>> {
        let effects = state.lifecycle.step(event);
        for effect in &effects {
            match effect {
                Effect::ReportPresence(here) => {
                    if let Some(presence) = self.presence.get() {
                        presence.send_replace(*here);
                    }
                }
                Effect::StartWaiting { disconnect } => {
                    self.begin_waiting(&mut state.share);
                    let since_ms = state.disconnect_time().map(|time| time.uptime_ms);
                    self.shared.resume_timeouts.begin(self.id, *disconnect, since_ms);
                }
                Effect::StopWaiting => self.end_waiting(&mut state.share),
                Effect::Release(_) => (state.replay_buffer, state.resume) = (None, None),
                Effect::CloseReplaced(_) | Effect::CloseLast(..) => {}
            }
        }
        state.count_waiting(&self.shared);
        effects
    }

    /// Performs the effects of a transition that need no lock.
    pub(super) fn complete(self: &Arc<Self>, effects: Vec<Effect<Arc<Link>>>) {
        for effect in effects {
            match effect {
                Effect::CloseReplaced(link) => {
                    link.close(CloseCode::TakenOver, "another connection has resumed the session");
                }
                // After code 1000 a client does not reconnect.
                Effect::CloseLast(link, SessionEndReason::Moved | SessionEndReason::Stopped) => {
                    link.close(CloseCode::Restart, "the server restarts");
                }
                Effect::CloseLast(link, _) => link.close(CloseCode::Normal, "the session is over"),
                Effect::Release(reason) => self.release(reason),
                Effect::ReportPresence(_) | Effect::StartWaiting { .. } | Effect::StopWaiting => {}
            }
        }
    }

    /// Whether the session has no connection.
    pub(crate) fn is_disconnected(&self) -> bool {
        self.state.lock().lifecycle.link().is_none()
    }

    /// Shows all frames of the connection from now on; `None` if there is none.
    pub fn watch_frames(&self) -> Option<mpsc::Receiver<WatchedFrame>> {
        self.link().map(|link| link.watch_frames())
    }

    /// Closes the connection. The session waits for a resume.
    pub fn close_link(&self, code: CloseCode, reason: impl Into<Cow<'static, str>>) {
        if let Some(link) = self.link() {
            link.close(code, reason);
        }
    }
}
