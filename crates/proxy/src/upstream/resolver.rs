//! Names of backends, resolved again when their DNS records expire.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use hickory_resolver::config::{ConnectionConfig, NameServerConfig, ResolverConfig};
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::{ResolverBuilder, TokioResolver};

use crate::endpoint::BackendEndpoint;
use crate::options::resolver_address;
use crate::proxy::ProxyStartError;

pub(crate) type Resolver = TokioResolver;

/// Records that expire sooner or later than this are resolved again at these limits.
const AGES: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(3_600));

/// How long to wait after a failure. The addresses from before stay in use.
const RETRY: Duration = Duration::from_secs(2);

/// Keeps the addresses of a backend up to date until it is retired.
pub(crate) async fn follow_name(endpoint: Arc<BackendEndpoint>, resolver: Arc<Resolver>) {
    let Some((host, port)) = endpoint.server.host_and_port() else { return };
    if host.parse::<IpAddr>().is_ok() {
        return;
    }
    loop {
        let wait = match resolver.lookup_ip(host).await {
            Ok(found) => {
                let mut addresses: Vec<SocketAddr> =
                    found.iter().map(|ip| SocketAddr::new(ip, port)).collect();
                addresses.sort_unstable();
                if **endpoint.connector.addresses.load() != addresses {
                    tracing::info!(backend = &*endpoint.id, ?addresses, "the name of a backend was resolved");
                    endpoint.connector.addresses.store(Arc::new(addresses));
                    // They lead to where it was before.
                    endpoint.idle.close();
                }
                found.valid_until().saturating_duration_since(Instant::now()).clamp(AGES.0, AGES.1)
            }
            Err(error) => {
                tracing::warn!(backend = &*endpoint.id, %error, "the name of a backend cannot be resolved");
                RETRY
            }
        };
        tokio::select! {
            () = tokio::time::sleep(wait) => {}
            () = endpoint.retired.cancelled() => return,
        }
    }
}

/// Resolves names by these servers, or by those of the system.
pub(crate) fn resolver(servers: &[String]) -> Result<Resolver, ProxyStartError> {
    if servers.is_empty() {
        // Falls back to localhost, as libc does. IP addresses and /etc/hosts need no name server.
        return Resolver::builder_tokio().and_then(ResolverBuilder::build).or_else(|error| {
            tracing::warn!(%error, "the DNS settings of the system cannot be used: the name server is 127.0.0.1");
            resolver(&["127.0.0.1:53".to_owned()])
        });
    }
    let servers = servers.iter().filter_map(|text| resolver_address(text)).map(|address| {
        let mut server = NameServerConfig::udp_and_tcp(address.ip());
        server
            .connections
            .iter_mut()
            .for_each(|connection: &mut ConnectionConfig| connection.port = address.port());
        server
    });
    let config = ResolverConfig::from_name_servers(servers.collect());
    Resolver::builder_with_config(config, TokioRuntimeProvider::default())
        .build()
        .map_err(|error| ProxyStartError::Resolver(error.to_string()))
}
