//! The actor that admits connections and ends sessions whose peers do not reconnect. It handles one
//! admission at a time, so the limits are exact.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

use actix::{Actor, ActorContext, AsyncContext, Context, Handler, MessageResult};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::AdmissionError;
use super::messages::Admit;
use super::slots::{ConnectionSlot, ConnectionSlots};
use crate::ConnectionOptions;
use crate::resume_timeouts::TICK;
use crate::shared::{DrainPhase, ServerState};
use base::TokenBucket;

/// The capacity of the mailbox. Senders wait while it is full.
const MAILBOX: usize = 1024;

/// The last part of `connections.max` is reserved for addresses that have less than a small part.
const RESERVE_DIVISOR: usize = 16;
const FEW_DIVISOR: usize = 1_000;

/// Admits connections, and ends sessions whose peers do not reconnect in time.
#[derive(Debug)]
pub struct StarlingsManager {
    /// The rate limit of new connections, and its bucket.
    rate: Option<(u64, TokenBucket)>,
    shared: Arc<ServerState>,
    slots: Arc<ConnectionSlots>,
    /// Cancels its token when the actor ends, even by a panic.
    _alive: DropGuard,
}

impl StarlingsManager {
    pub(super) fn new(
        shared: Arc<ServerState>,
        slots: Arc<ConnectionSlots>,
        gone: CancellationToken,
    ) -> Self {
        Self { rate: None, shared, slots, _alive: gone.drop_guard() }
    }

    fn admit(&mut self, order: &Admit) -> Result<ConnectionSlot, AdmissionError> {
        let (slots, options) = (&self.slots, self.shared.options.get());
        if slots.count() >= options.max {
            return Err(AdmissionError::Full);
        }
        let has_too_many =
            |address| slots.count_of_address(address) >= address_limit(address, slots.count(), &options);
        if order.address.is_some_and(has_too_many) {
            return Err(AdmissionError::Address);
        }
        let per_second = options.per_second;
        if per_second > 0 {
            let now_ms = self.shared.clock.now_ms();
            self.rate.take_if(|(rate, _)| *rate != per_second);
            let new = || (per_second, TokenBucket::new(per_second, per_second, now_ms));
            let (_, bucket) = self.rate.get_or_insert_with(new);
            bucket.take(now_ms).map_err(|retry_after_ms| AdmissionError::Rate { retry_after_ms })?;
        }
        Ok(slots.take(order.address))
    }

    /// Ends the sessions whose peers have not reconnected in time.
    fn end_expired_sessions(&self) {
        // The next leader may have resumed them, or reported their end. In a drain nobody can
        // resume.
        if self.shared.is_deposed() || self.shared.drain_phase() != DrainPhase::Running {
            return;
        }
        for (id, disconnect) in self.shared.resume_timeouts.expired() {
            let session = self.shared.table.read().get(id);
            if let Some(session) = session {
                session.end_if_not_resumed(disconnect);
            }
        }
    }
}

impl Actor for StarlingsManager {
    type Context = Context<Self>;

    fn started(&mut self, ctx: &mut Context<Self>) {
        ctx.set_mailbox_capacity(MAILBOX);
        ctx.run_interval(TICK, |manager, ctx| {
            // This timer would keep the actor, and so the server, for as long as the runtime.
            if !ctx.connected() {
                return ctx.stop();
            }
            manager.end_expired_sessions();
            manager.shared.missed_messages.expire(Instant::now());
        });
    }
}

impl Handler<Admit> for StarlingsManager {
    type Result = MessageResult<Admit>;

    fn handle(&mut self, order: Admit, _: &mut Context<Self>) -> Self::Result {
        MessageResult(self.admit(&order))
    }
}

/// How many connections an address may have while the server has `count`.
fn address_limit(address: IpAddr, count: usize, options: &ConnectionOptions) -> usize {
    let limit = Some(options.max_per_address).filter(|limit| *limit > 0).unwrap_or(usize::MAX);
    // A local proxy has the connections of all clients. The network of `::1` is `::`.
    let is_local = address.is_loopback() || address.is_unspecified();
    match is_local || count < options.max - options.max / RESERVE_DIVISOR {
        true => limit,
        false => limit.min(options.max.div_ceil(FEW_DIVISOR)),
    }
}
