//! Whose share of the HTTP limits a connection uses (fair share). One of a trusted proxy is lent to
//! the client of each request, or that client could take the slots and the memory of all others.

use std::net::IpAddr;

use actix_http::RequestHead;

use super::{HttpConnection, HttpConnections, Table};
use crate::gateway::client_address::{client_address, names_client};
use base::network;

/// Who has a share.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum ShareOwner {
    /// An IPv4 address or an IPv6 network.
    Client(IpAddr),
    /// A trusted proxy. It carries many clients, so its share is everything.
    Proxy(IpAddr),
}

impl ShareOwner {
    pub(super) fn is_proxy(self) -> bool {
        matches!(self, Self::Proxy(_))
    }
}

impl HttpConnections {
    pub(super) fn owner_of(&self, address: IpAddr) -> ShareOwner {
        match self.0.proxies.iter().any(|block| block.contains(address)) {
            true => ShareOwner::Proxy(address),
            false => ShareOwner::Client(network(address)),
        }
    }
}

impl HttpConnection {
    pub(super) fn owner(&self) -> ShareOwner {
        *self.owner.lock()
    }

    /// Counts the connection of a proxy for the client of a request, until no request runs on it.
    /// Returns `false` if that client has its share of the slots already.
    pub(in super::super) fn lend_to(&self, request: &RequestHead) -> bool {
        if !self.peer.is_proxy() || !names_client(&request.headers) {
            return true;
        }
        let address = client_address(request.peer_addr, &request.headers, &self.sockets.0.proxies);
        // Never the share of a proxy: a forged header is enough to get the proxy's address.
        let client = address.map_or(self.peer, |address| ShareOwner::Client(network(address)));
        let mut table = self.sockets.0.table.lock();
        let has_room =
            client == self.owner() || table.counts_of(client).admitted < self.sockets.share_of(client);
        if has_room {
            table.change_owner(self, client);
        }
        has_room
    }
}

impl Table {
    pub(super) fn change_owner(&mut self, socket: &HttpConnection, owner: ShareOwner) {
        let before = std::mem::replace(&mut *socket.owner.lock(), owner);
        if before != owner && socket.key.lock().is_some() {
            let class = *socket.class.lock();
            self.count(before, class, -1);
            self.count(owner, class, 1);
        }
    }
}
