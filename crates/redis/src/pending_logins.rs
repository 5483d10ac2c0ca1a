//! Load shedding for connections that have not logged in. On a full port they make room for those
//! of other addresses, so that a stranger without the password cannot lock everybody out.

use std::future::pending;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::FutureExt;
use listener::PendingConnections;
use tokio::sync::oneshot;

use super::options::AtlasOptions;

/// The connections of a port that have not logged in.
#[derive(Debug)]
pub(super) struct PendingLogins {
    requires_auth: bool,
    all: PendingConnections,
    /// Those of them that followers have forwarded. A follower does not see logins, and cannot make
    /// room by itself, so they may only take half of its places.
    forwarded: PendingConnections,
}

/// Counts a connection as pending, until it is dropped.
pub(super) type PendingLogin = oneshot::Sender<()>;

/// Where the socket of a client is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ClientRoute {
    Direct,
    Forwarded,
}

impl PendingLogins {
    pub(super) fn new(options: &AtlasOptions) -> Self {
        let forwarded = PendingConnections::new(options.connections_max / 2);
        Self { requires_auth: options.requires_auth(), all: PendingConnections::unbounded(), forwarded }
    }

    /// Evicts a connection for a new one of `client`. Returns `false` if the new one has to yield.
    pub(super) fn make_room(&self, client: SocketAddr) -> bool {
        self.all.make_room(client.ip())
    }

    /// Adds a connection. The future completes if it is evicted: close it then.
    pub(super) fn add(
        &self,
        client: SocketAddr,
        route: ClientRoute,
    ) -> (PendingLogin, impl Future<Output = ()> + use<>) {
        let (login, dropped) = oneshot::channel();
        let dropped = dropped.shared();
        let counted = self.requires_auth.then(|| {
            let mut logged_in = dropped.clone().map(|_| Ok(())).boxed();
            if route == ClientRoute::Forwarded {
                logged_in = self.forwarded.run(client.ip(), Duration::MAX, logged_in).boxed();
            }
            self.all.run(client.ip(), Duration::MAX, logged_in)
        });
        let evicted = async move {
            let Some(counted) = counted else { return pending().await };
            // It still counts for a moment after its login, and must not be closed then.
            if counted.await.is_ok() || dropped.now_or_never().is_some() {
                pending().await
            }
        };
        (login, evicted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_connection_that_has_just_logged_in_is_not_evicted() {
        let logins =
            PendingLogins::new(&AtlasOptions { password: "secret".into(), ..AtlasOptions::default() });
        let add = || logins.add(([10, 0, 0, 1], 1).into(), ClientRoute::Direct);
        let (_oldest, (_pending, evicted), (login, kept)) = (add(), add(), add());
        drop(login);
        assert!((0..2).all(|_| logins.make_room(([10, 0, 0, 2], 1).into())));
        assert_eq!([evicted.now_or_never(), kept.now_or_never()], [Some(()), None]);
    }
}
