//! Options that are an address and a port: `:port` alone keeps the address.

use std::net::SocketAddr;

use toml::Value;

/// The options that are an address and a port.
pub(super) const OPTIONS: [&str; 8] = [
    "gateway.listen",
    "atlas.listen",
    "proxy.listen",
    "proxy.listen_tls",
    "telemetry.listen",
    "console.listen",
    "cluster.listen",
    "cluster.read_listen",
];

/// Completes `:port` with the address that was configured before, or with the loopback address.
pub(super) fn completed(value: Value, known: &Value) -> Value {
    let port = value.as_str().and_then(|text| text.strip_prefix(':'));
    let address = known.as_str().map(|text| match text {
        "" => Some(SocketAddr::from(([127, 0, 0, 1], 0))),
        text => text.parse::<SocketAddr>().ok(),
    });
    let address = address.flatten();
    match (port.and_then(|port| port.parse().ok()), address) {
        (Some(port), Some(mut address)) => {
            address.set_port(port);
            Value::String(address.to_string())
        }
        _ => value,
    }
}
