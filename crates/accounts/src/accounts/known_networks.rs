//! The networks from which a user has logged in. Failed attempts from elsewhere do not lock the
//! user out there.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::records::{networks_key, put_until, read};
use base::network;
use identity::AccountError;
use store::{Command, Expiry, View};

/// How long a network is remembered, and how many are for each user.
const KNOWN_MS: u64 = 30 * 86_400_000;
const NETWORKS_MAX: usize = 32;

/// The networks of one user, the latest first.
pub(super) struct KnownNetworks {
    key: Vec<u8>,
    now_ms: u64,
    networks: Vec<KnownNetwork>,
}

#[derive(Serialize, Deserialize)]
struct KnownNetwork {
    network: Option<IpAddr>,
    until_ms: u64,
}

impl KnownNetworks {
    pub(super) fn read(view: &View, name: &str, now_ms: u64) -> Result<Self, AccountError> {
        let key = networks_key(name);
        let mut networks: Vec<KnownNetwork> = read(view, &key)?.0.unwrap_or_default();
        networks.retain(|known| now_ms < known.until_ms);
        Ok(Self { key, now_ms, networks })
    }

    pub(super) fn contains(&self, address: Option<IpAddr>) -> bool {
        self.networks.iter().any(|known| known.network == address.map(network))
    }

    /// The command that adds the network of an address.
    pub(super) fn remember(mut self, address: Option<IpAddr>) -> Command {
        let (network, until_ms) = (address.map(network), self.now_ms + KNOWN_MS);
        self.networks.retain(|known| known.network != network);
        self.networks.insert(0, KnownNetwork { network, until_ms });
        self.networks.truncate(NETWORKS_MAX);
        put_until(self.key, &self.networks, Expiry::At(until_ms))
    }
}
