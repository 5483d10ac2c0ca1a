//! Determines the client address of a request, also behind trusted proxies.
//!
//! This is the address of the socket, unless that is a trusted proxy (`gateway.trusted_proxies`).
//! Then the headers that proxies add are read from the right: the first address that is not a
//! trusted proxy is the client's. Everything further left may be forged by the client.

use std::net::{IpAddr, SocketAddr};

use actix_http::header::{HeaderMap, HeaderName};

use base::{Cidr, forwarded_address, list_elements};

const FORWARDED: HeaderName = HeaderName::from_static("forwarded");
const X_FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");

/// The client's address by `Forwarded` (RFC 7239) or `X-Forwarded-For`. If both exist and disagree,
/// the client has forged one of them, and the proxy's address counts.
pub(super) fn client_address(
    peer: Option<SocketAddr>,
    headers: &HeaderMap,
    trusted: &[Cidr],
) -> Option<IpAddr> {
    let peer = peer?.ip();
    let is_trusted = |address: IpAddr| trusted.iter().any(|block| block.contains(address));
    if !is_trusted(peer) {
        return Some(peer);
    }
    let values = |name: &HeaderName| {
        Vec::from_iter(headers.get_all(name).flat_map(|line| list_elements(line.as_bytes())))
    };
    let nearest = |nodes: Vec<&[u8]>, read: fn(&[u8]) -> Option<IpAddr>| {
        let mut client = peer;
        for node in nodes.iter().rev() {
            // A trusted proxy would not have written an unreadable entry.
            let Some(address) = read(node) else { break };
            client = address;
            if !is_trusted(address) {
                break;
            }
        }
        client
    };
    let (forwarded, listed) = (values(&FORWARDED), values(&X_FORWARDED_FOR));
    Some(match (forwarded.is_empty(), listed.is_empty()) {
        (true, _) => nearest(listed, forwarded_address),
        (false, true) => nearest(forwarded, forwarded_for),
        (false, false) => {
            let (one, other) = (nearest(forwarded, forwarded_for), nearest(listed, forwarded_address));
            if one == other { one } else { peer }
        }
    })
}

/// Whether a request says for whom it was forwarded.
pub(super) fn names_client(headers: &HeaderMap) -> bool {
    headers.contains_key(FORWARDED) || headers.contains_key(X_FORWARDED_FOR)
}

/// Parses the address in one element of `Forwarded`.
fn forwarded_for(element: &[u8]) -> Option<IpAddr> {
    str::from_utf8(element).ok()?.split(';').find_map(|pair| {
        let (name, value) = pair.split_once('=')?;
        name.trim()
            .eq_ignore_ascii_case("for")
            .then(|| forwarded_address(value.trim().trim_matches('"').as_bytes()))?
    })
}

#[cfg(test)]
mod tests {
    use actix_http::header::HeaderValue;

    use super::*;

    fn client(peer: &str, headers: &[(&'static str, &'static str)]) -> String {
        let trusted = ["10.0.0.0/8".parse().unwrap(), "::1".parse().unwrap()];
        let mut map = HeaderMap::new();
        for (name, value) in headers {
            map.append(HeaderName::from_static(name), HeaderValue::from_bytes(value.as_bytes()).unwrap());
        }
        let peer = SocketAddr::new(peer.parse().unwrap(), 1);
        client_address(Some(peer), &map, &trusted).unwrap().to_string()
    }

    #[test]
    fn the_nearest_address_that_is_no_trusted_proxy_counts() {
        let listed = "x-forwarded-for";
        assert_eq!(client("192.0.2.1", &[(listed, "1.1.1.1")]), "192.0.2.1", "nobody trusts this peer");
        assert_eq!(client("10.0.0.1", &[]), "10.0.0.1");
        assert_eq!(client("10.0.0.1", &[(listed, "6.6.6.6, 1.1.1.1")]), "1.1.1.1", "from the right");
        assert_eq!(client("10.0.0.1", &[(listed, "6.6.6.6, 1.1.1.1, 10.0.0.9")]), "1.1.1.1", "past proxies");
        assert_eq!(
            client("10.0.0.1", &[(listed, "1.1.1.1"), (listed, "2.2.2.2")]),
            "2.2.2.2",
            "several lines"
        );
        assert_eq!(client("10.0.0.1", &[(listed, "1.1.1.1, nonsense")]), "10.0.0.1");
        assert_eq!(client("::1", &[(listed, "[2001:db8::1]:443")]), "2001:db8::1");
        assert_eq!(client("10.0.0.1", &[(listed, "1.1.1.1:5000")]), "1.1.1.1");
        assert_eq!(
            client("10.0.0.1", &[("forwarded", "for=6.6.6.6, For=\"1.1.1.1:80\";proto=https")]),
            "1.1.1.1"
        );
        assert_eq!(client("10.0.0.1", &[("forwarded", "for=\"[2001:db8::1]\"")]), "2001:db8::1");
        assert_eq!(client("10.0.0.1", &[("forwarded", "for=6.6.6.6"), (listed, "1.1.1.1")]), "10.0.0.1");
        assert_eq!(client("10.0.0.1", &[(listed, "é, 1.1.1.1")]), "1.1.1.1");
        assert_eq!(client("10.0.0.1", &[("forwarded", "for=6.6.6.6"), (listed, "é, 1.1.1.1")]), "10.0.0.1");
        assert_eq!(client("10.0.0.1", &[("forwarded", "for=1.1.1.1"), (listed, "1.1.1.1")]), "1.1.1.1");
    }
}
