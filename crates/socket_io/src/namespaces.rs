//! The namespaces that a client is connected to.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use serde_json::json;

use super::connect::{self, ClientEvent, ClientEvents};
use super::engine::Engine;
use super::engine_packet::EnginePacket;
use super::packet::{Packet, PacketKind};

/// The longest packet that connects to a namespace. Its `auth` is kept parsed during the checks.
const CONNECT_BYTES_MAX: usize = 16 * 1024;

impl Engine {
    /// Handles the packets of a request, and waits until more may come. Returns whether a client
    /// may send them all.
    pub async fn receive_all(self: &Arc<Self>, packets: Vec<EnginePacket>) -> bool {
        for packet in packets {
            if !self.receive(packet) {
                return false;
            }
            // Our own clients repeat a request that is cut off, and none of it is read again.
            if self.own.is_none() {
                self.backlog.has_room().await;
            }
        }
        self.backlog.has_room().await;
        true
    }

    /// Passes a packet on to the client of its namespace.
    pub(super) fn handle(self: &Arc<Self>, packet: Packet, bytes: usize) {
        let mut namespaces = self.namespaces.lock();
        // What comes together with the end is too late.
        if self.has_ended() {
            return;
        }
        let Packet { kind, namespace, .. } = &packet;
        let event = match kind {
            PacketKind::Connect if !self.io.options().namespaces.contains(namespace) => {
                drop(namespaces);
                return self.refuse_connect(namespace, "Invalid namespace");
            }
            PacketKind::Connect if bytes > CONNECT_BYTES_MAX => {
                drop(namespaces);
                return self
                    .refuse_connect(namespace, &format!("auth has more than {CONNECT_BYTES_MAX} bytes"));
            }
            // The client asks again on its next connection.
            PacketKind::Connect if self.is_draining.load(Ordering::Relaxed) => return,
            PacketKind::Connect => {
                if !namespaces.contains_key(namespace) {
                    self.connected.store(true, Ordering::Relaxed);
                    let events = ClientEvents::default();
                    let is_first = self.lend_slot(&events);
                    namespaces.insert(namespace.clone(), Arc::clone(&events));
                    let auth = self.backlog.count(packet.data, bytes);
                    actix_rt::spawn(connect::connect(
                        (Arc::clone(self), is_first),
                        packet.namespace,
                        auth,
                        events,
                    ));
                }
                return;
            }
            // It may connect again at once.
            PacketKind::Disconnect => (namespaces.remove(namespace), ClientEvent::Disconnect),
            _ => (namespaces.get(namespace).cloned(), ClientEvent::Packet(packet.into())),
        };
        if let (Some(client), event) = event {
            // A client that has ended is about to be removed.
            let _ = client.send(self.backlog.count(event, bytes));
        }
    }

    fn refuse_connect(self: &Arc<Self>, namespace: &str, message: &str) {
        let refusal =
            Packet::new(PacketKind::ConnectError, namespace, None, Some(json!({ "message": message })));
        self.send(EnginePacket::Text(refusal.to_text()));
    }

    /// Lets the client of a namespace use the place of the connection, unless another one does. One
    /// that was told to disconnect has it until it has left.
    fn lend_slot(&self, events: &ClientEvents) -> bool {
        Arc::ptr_eq(self.slot_user.lock().get_or_insert_with(|| Arc::clone(events)), events)
    }

    /// The client has received all that was sent before this time.
    pub(super) fn has_seen_until(&self, time: Instant) {
        for client in self.namespaces.lock().values() {
            let _ = client.send(self.backlog.count(ClientEvent::Seen(time), 0));
        }
    }

    /// Whether the client with these events has neither left its namespace nor lost its connection.
    pub(super) fn has_client(&self, namespace: &str, events: &ClientEvents) -> bool {
        self.namespaces.lock().get(namespace).is_some_and(|now| Arc::ptr_eq(now, events))
    }

    /// Forgets a namespace that the client is no longer connected to, unless it has connected
    /// again.
    pub(super) fn leave(&self, namespace: &str, events: &ClientEvents) {
        let mut namespaces = self.namespaces.lock();
        if namespaces.get(namespace).is_some_and(|now| Arc::ptr_eq(now, events)) {
            namespaces.remove(namespace);
        }
        self.dismissed.fetch_or(namespaces.is_empty(), Ordering::Relaxed);
        drop(namespaces);
        self.slot_user.lock().take_if(|user| Arc::ptr_eq(user, events));
        if self.has_ended() {
            self.release_slot();
        }
    }
}
