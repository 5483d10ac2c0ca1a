//! The host names and origins that requests may have, against DNS rebinding and cross-site
//! requests.

use std::net::IpAddr;

use actix_web::http::Uri;
use actix_web::http::header::{HOST, HeaderMap};
use actix_web::http::uri::Authority;

use super::options::GatewayOptions;
use base::{AllowedOrigins, split_port};

/// Allowed host names and origins of requests.
#[derive(Clone, Debug)]
pub(super) struct OriginPolicy {
    /// Origins whose pages may read HTTP responses and change data.
    pub(super) http: AllowedOrigins,
    /// Origins whose pages may open WebSockets.
    pub(super) sockets: AllowedOrigins,
    hosts: Hosts,
}

/// Host names under which the server may be addressed.
#[derive(Clone, Debug)]
enum Hosts {
    Any,
    /// These names, IP addresses and loopback names; also names without a dot, if other machines
    /// can reach the server.
    Named {
        names: Vec<String>,
        single_label: bool,
    },
}

impl OriginPolicy {
    pub(super) fn new(options: &GatewayOptions, sockets: &[String]) -> Self {
        let http = options.cors_origins();
        // Invalid values were rejected when the options were validated.
        let sockets = AllowedOrigins::parse(sockets.iter().map(String::as_str)).unwrap_or_default();
        // With TLS, a request under a foreign host name fails at the certificate.
        let any = options.tls.enabled() || options.hosts.iter().any(|host| host == "*");
        let listed = http.listed().iter().chain(sockets.listed()).map(|origin| origin.host().to_owned());
        let named = options.hosts.iter().map(|host| host.to_ascii_lowercase());
        let names = named.chain(listed).map(|name| name.trim_end_matches('.').to_owned()).collect();
        let single_label = !options.listen.ip().to_canonical().is_loopback();
        let hosts = Hosts::Named { names, single_label };
        Self { http, sockets, hosts: if any { Hosts::Any } else { hosts } }
    }

    /// Whether the server may be addressed under this host name.
    pub(super) fn allows_host(&self, authority: Option<&str>) -> bool {
        let Hosts::Named { names, single_label } = &self.hosts else { return true };
        // Only HTTP/1.0 requests have no host, and no browser sends them.
        let Some(authority) = authority else { return true };
        let Some((host, _)) = split_port(authority) else { return false };
        let host = host.trim_end_matches('.').to_ascii_lowercase();
        let bare = host.trim_start_matches('[').trim_end_matches(']');
        bare.parse::<IpAddr>().is_ok()
            || host == "localhost"
            || host.ends_with(".localhost")
            || names.contains(&host)
            // Containers address each other by such names. On loopback, a foreign network could use
            // one for this machine.
            || (*single_label && !host.contains('.'))
    }
}

/// The host and port that a request was sent to.
pub(super) fn authority<'a>(uri: &'a Uri, headers: &'a HeaderMap) -> Option<&'a str> {
    headers.get(HOST).and_then(|host| host.to_str().ok()).or_else(|| uri.authority().map(Authority::as_str))
}

/// The error text for a request with an unknown host name.
pub(super) fn unknown_host(authority: Option<&str>) -> String {
    let host = authority.unwrap_or_default();
    format!("the host name \"{host}\" is unknown: use the server's address, or add the name to gateway.hosts")
}
