//! Listeners of the embedding program: for the events of sessions, and for frames outside the
//! protocol.

use std::fmt;
use std::sync::Arc;

use arc_swap::ArcSwap;

use super::hooks::catch_panic;
use super::recovery::SessionEvent;
use crate::dispatch::Starling;

/// What happens at a session, besides messages of the protocol.
#[derive(Clone, Copy, Debug)]
pub enum ServerEvent<'a> {
    /// An event in the life of the session.
    Session(&'a SessionEvent),
    /// A text frame that is not JSON.
    Text(&'a str),
    /// A text frame with JSON that does not name the protocol.
    Json(&'a str),
    /// A binary frame that is not a message.
    Binary(&'a [u8]),
}

type Callback = dyn Fn(&Starling, ServerEvent<'_>) + Send + Sync;

/// A registered listener. Needed to remove it.
#[derive(Clone)]
pub struct ServerListener(Arc<Callback>);

/// All listeners, called in the order of registration, on the thread of the connection, or that of
/// the one before it if the client was back at once: they must be short, or hand their work on.
/// The end of a persisted session is reported by the task that writes all sessions.
/// Listeners may be added and removed at any time.
#[derive(Default)]
pub struct Listeners(ArcSwap<Vec<ServerListener>>);

impl Listeners {
    /// Calls `listener` for every event from now on.
    pub fn add(
        &self,
        listener: impl Fn(&Starling, ServerEvent<'_>) + Send + Sync + 'static,
    ) -> ServerListener {
        let new = ServerListener(Arc::new(listener));
        self.0.rcu(|all| all.iter().chain([&new]).cloned().collect::<Vec<_>>());
        new
    }

    /// Removes a listener. Returns whether it was there.
    pub fn remove(&self, listener: &ServerListener) -> bool {
        let is_other = |it: &&ServerListener| !Arc::ptr_eq(&it.0, &listener.0);
        let before = self.0.rcu(|all| all.iter().filter(is_other).cloned().collect::<Vec<_>>());
        !before.iter().all(|it| is_other(&it))
    }

    /// Calls all listeners. A panic of one does not affect the others, nor the connection.
    pub(crate) fn call(&self, starling: &Starling, event: ServerEvent<'_>) {
        for listener in self.0.load().iter() {
            catch_panic("listener", || (listener.0)(starling, event));
        }
    }
}

impl fmt::Debug for ServerListener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Listener")
    }
}

impl fmt::Debug for Listeners {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Listeners({})", self.0.load().len())
    }
}
