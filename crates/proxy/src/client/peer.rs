//! Who a request comes from, also behind other proxies.

use std::net::{IpAddr, SocketAddr};

use base::{Cidr, forwarded_address, list_elements};
use http::{HeaderMap, HeaderName, HeaderValue};

/// A client's connection. What it adds to requests is made once.
#[derive(Clone, Debug)]
pub(crate) struct ClientPeer {
    pub(crate) address: IpAddr,
    pub(crate) tls: bool,
    /// Whether it is a proxy whose headers are believed.
    pub(crate) trusted: bool,
    /// The address as text, for `X-Forwarded-For`.
    pub(crate) forwarded_for: HeaderValue,
    /// An element of `Forwarded` (RFC 7239).
    pub(crate) forwarded: HeaderValue,
}

const X_FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");

impl ClientPeer {
    pub(crate) fn new(address: SocketAddr, tls: bool, trusted: &[Cidr]) -> Self {
        let address = address.ip().to_canonical();
        let node = if address.is_ipv6() { format!("\"[{address}]\"") } else { address.to_string() };
        let proto = if tls { "https" } else { "http" };
        // Addresses have no characters that a header cannot have.
        let value = |text: String| HeaderValue::try_from(text).unwrap_or(HeaderValue::from_static("unknown"));
        Self {
            address,
            tls,
            trusted: trusted.iter().any(|block| block.contains(address)),
            forwarded_for: value(address.to_string()),
            forwarded: value(format!("for={node};proto={proto}")),
        }
    }

    /// The address of the client: that of the connection, or behind trusted proxies the nearest one
    /// that is not trusted.
    pub(crate) fn client(&self, headers: &HeaderMap, trusted: &[Cidr]) -> IpAddr {
        if !self.trusted {
            return self.address;
        }
        let lines = headers.get_all(X_FORWARDED_FOR).into_iter();
        let mut client = self.address;
        for node in lines.flat_map(|line| list_elements(line.as_bytes())).rev() {
            let Some(address) = forwarded_address(node) else { break };
            client = address;
            if !trusted.iter().any(|block| block.contains(client)) {
                break;
            }
        }
        client
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_trusted_proxies_may_name_the_client() {
        let trusted = ["10.0.0.0/8".parse().unwrap()];
        let mut headers = HeaderMap::new();
        headers.append(X_FORWARDED_FOR, HeaderValue::from_bytes(b"\xff, 6.6.6.6, 1.1.1.1:80").unwrap());
        headers.append(X_FORWARDED_FOR, HeaderValue::from_static("10.0.0.7"));
        let of = |peer: &str| {
            ClientPeer::new(peer.parse().unwrap(), false, &trusted).client(&headers, &trusted).to_string()
        };
        assert_eq!(of("10.0.0.1:5"), "1.1.1.1");
        assert_eq!(of("192.0.2.1:5"), "192.0.2.1");
    }
}
