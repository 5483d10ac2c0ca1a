//! All clients of Socket.IO that a server has.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::{Value, json};
use uuid::Uuid;

use super::connect::ResumedClient;
use super::engine::Engine;
use super::event_client::EventClient;
use super::events::EventMeaning;
use super::options::{EventAction, EventRule, SocketIoOptions};
use super::polling_client::PollingClient;
use super::transport::PAYLOAD_BYTES_MAX;
use base::Random;
use identity::Principal;
use session::{
    ConnectionSession, ConnectionSlot, Link, Mailbox, MessageSocket, ServerState, Starlings,
    VirtualConnection,
};

/// The connections of Engine.IO, and the clients that may come back. Clones refer to the same ones.
#[derive(Clone, Debug)]
pub struct SocketIo(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    options: SocketIoOptions,
    starlings: Starlings,
    shared: Arc<ServerState>,
    /// The events of topics that have a name of their own.
    events_of_topics: BTreeMap<String, String>,
    /// Greets new clients as the first servers did.
    greets: bool,
    /// Weak, because each engine refers to this table: a reference cycle would leak the server.
    /// The tasks of an engine keep it alive.
    engines: Mutex<HashMap<String, Weak<Engine>>>,
    /// Clients that can be reached by their private id.
    clients: Mutex<HashMap<String, Arc<Mailbox<ResumedClient>>>>,
}

/// A connection that was admitted.
#[derive(Debug)]
pub struct SocketIoHandshake {
    /// Who has opened it.
    pub principal: Principal,
    /// The address of the client.
    pub address: Option<IpAddr>,
    /// Its place among the connections of the server, unless its session has it.
    pub slot: Option<ConnectionSlot>,
}

impl SocketIo {
    /// Creates the table. With `greets`, new clients get the event `welcome`.
    pub fn new(
        options: SocketIoOptions,
        starlings: &Starlings,
        shared: &Arc<ServerState>,
        greets: bool,
    ) -> Self {
        let topic = |rule: &EventRule| match &rule.action {
            EventAction::Publish(topic) | EventAction::Notification(topic) => {
                Some((topic.clone(), rule.event.clone()))
            }
            EventAction::Method(_) => None,
        };
        let events_of_topics = options.events.iter().filter_map(topic).collect();
        Self(Arc::new(Inner {
            options,
            starlings: starlings.clone(),
            shared: Arc::clone(shared),
            events_of_topics,
            greets,
            engines: Mutex::default(),
            clients: Mutex::default(),
        }))
    }

    /// The options.
    pub fn options(&self) -> &SocketIoOptions {
        &self.0.options
    }

    /// Opens a connection, over a WebSocket or by long polling.
    pub fn open(&self, handshake: SocketIoHandshake, link: Option<Arc<Link>>) -> Arc<Engine> {
        self.keep(Engine::open(self, random_id(), handshake, link, None))
    }

    /// Opens a connection of one of our own clients that cannot use a WebSocket: it polls, and its
    /// messages are those of `session`.
    pub fn open_polling(&self, session: ConnectionSession, address: Option<IpAddr>) -> Arc<Engine> {
        let client = Arc::new(PollingClient::default());
        let handshake = SocketIoHandshake { principal: Principal::default(), address, slot: None };
        let engine = self.keep(Engine::open(self, random_id(), handshake, None, Some(Arc::clone(&client))));
        let connection = VirtualConnection::open(session, address, &self.0.shared);
        engine.set_owner(connection.owner());
        actix_rt::spawn(client.carry(Arc::clone(&engine), Box::new(connection)));
        engine
    }

    /// The most bytes of packets in the body of a request. One message of our own clients may be as
    /// long as in a WebSocket.
    pub fn body_bytes_max(&self, is_own: bool) -> usize {
        let frame = is_own.then(|| self.shared().options.get().frame_bytes_max.0 + 1);
        frame.unwrap_or_default().max(PAYLOAD_BYTES_MAX)
    }

    fn keep(&self, engine: Arc<Engine>) -> Arc<Engine> {
        self.0.engines.lock().insert(engine.id().to_owned(), Arc::downgrade(&engine));
        engine
    }

    /// The connection with this id.
    pub fn find(&self, id: &str) -> Option<Arc<Engine>> {
        self.0.engines.lock().get(id)?.upgrade()
    }

    /// Whether any client uses long polling.
    pub fn has_polling_clients(&self) -> bool {
        self.engines().iter().any(|engine| engine.is_polling())
    }

    /// Makes the clients that a follower forwards leave it, each at a random time within `window`.
    pub fn announce_move(&self, node: u64, window: Duration) {
        let mut random = Random::from_system();
        for engine in self.engines() {
            engine.announce_move(node, random.up_to(window));
        }
    }

    fn engines(&self) -> Vec<Arc<Engine>> {
        self.0.engines.lock().values().filter_map(Weak::upgrade).collect()
    }

    /// Forgets a connection.
    pub(super) fn forget(&self, id: &str) {
        self.0.engines.lock().remove(id);
    }

    pub(super) fn starlings(&self) -> &Starlings {
        &self.0.starlings
    }

    pub(super) fn shared(&self) -> &Arc<ServerState> {
        &self.0.shared
    }

    /// Whether new clients get the event `welcome`.
    pub(super) fn greets(&self) -> bool {
        self.0.greets
    }

    /// The most bytes that may wait for a client that polls.
    pub(super) fn queue_bytes_max(&self) -> usize {
        self.0.shared.options.get().outbox_bytes_max.0
    }

    /// The topics that every client is subscribed to.
    pub(super) fn topics(&self) -> impl Iterator<Item = &String> {
        self.0.options.events.iter().filter_map(|rule| match &rule.action {
            EventAction::Publish(topic) => Some(topic),
            EventAction::Method(_) | EventAction::Notification(_) => None,
        })
    }

    /// What an event of a client means: by the rules, or because it has the name of a method.
    pub(super) fn meaning_of(&self, event: String, data: Option<Value>) -> EventMeaning {
        let rule = self.0.options.events.iter().find(|rule| rule.event == event);
        match rule.map(|rule| &rule.action) {
            Some(EventAction::Method(method)) => EventMeaning::Call(method.clone(), data),
            Some(EventAction::Publish(topic)) => {
                let publication = json!({ "topic": topic, "data": data });
                EventMeaning::Call("topic:publish".to_owned(), Some(publication))
            }
            None | Some(EventAction::Notification(_)) => {
                let method = self.0.shared.registry.get(&event);
                match method.is_some_and(|method| !method.options().private) {
                    true => EventMeaning::Call(event, data),
                    false => EventMeaning::Notify(event, data),
                }
            }
        }
    }

    /// Serves a client that sends and gets `{event, data}` over a WebSocket.
    pub fn event_socket(&self, connection: VirtualConnection) -> MessageSocket {
        let io = self.clone();
        MessageSocket::new(move |link, messages| {
            EventClient::start(io, link, messages, connection);
        })
    }

    /// The event of the publications on a topic.
    pub(super) fn event_of<'a>(&'a self, topic: &'a str) -> &'a str {
        self.0.events_of_topics.get(topic).map_or(topic, String::as_str)
    }

    /// Lets a client come back by its private id, which is returned.
    pub(super) fn register_resumable(&self, client: Arc<Mailbox<ResumedClient>>) -> String {
        let id = random_id();
        self.0.clients.lock().insert(id.clone(), client);
        id
    }

    /// The client with this private id, if it can come back.
    pub(super) fn client(&self, id: &str) -> Option<Arc<Mailbox<ResumedClient>>> {
        self.0.clients.lock().get(id).cloned()
    }

    /// A client that cannot come back any more.
    pub(super) fn forget_resumable(&self, id: &str) {
        self.0.clients.lock().remove(id);
    }
}

/// An id that cannot be guessed: it identifies the client.
fn random_id() -> String {
    Uuid::new_v4().simple().to_string()
}
