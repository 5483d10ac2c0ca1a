//! Headers that are lists, such as `X-Forwarded-For`. A client may have written their beginning, so
//! a byte that is not ASCII must spoil only its own element.

use std::net::{IpAddr, SocketAddr};

/// The elements of a line of a header, without the spaces around them.
pub fn list_elements(line: &[u8]) -> impl DoubleEndedIterator<Item = &[u8]> {
    line.split(|byte| *byte == b',').map(<[u8]>::trim_ascii)
}

/// Parses an address as proxies write it: with or without a port; IPv6 with a port has brackets.
pub fn forwarded_address(element: &[u8]) -> Option<IpAddr> {
    let text = str::from_utf8(element).ok()?;
    let bare = text.strip_prefix('[').and_then(|rest| rest.split(']').next()).unwrap_or(text);
    let address = bare.parse().ok().or_else(|| text.parse::<SocketAddr>().ok().map(|address| address.ip()));
    address.map(|address: IpAddr| address.to_canonical())
}
