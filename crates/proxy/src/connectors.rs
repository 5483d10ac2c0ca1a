//! The connectors that a new configuration needs, and what unreadable TLS files mean for it.

use crate::config::{InvalidConfig, ProxyConfig, ProxyConfigProblem};
use crate::table::RoutingTable;
use crate::upstream::Connector;

/// What unusable TLS settings of a backend mean for its configuration.
#[derive(Clone, Copy, Debug)]
pub(crate) enum BadTls {
    Refuse,
    /// Its routes stay: their requests must not fall through to other routes.
    FailBackend,
}

impl ProxyConfig {
    /// Validates the configuration, and loads the TLS files of its backends.
    ///
    /// # Errors
    /// With all problems, if it is not valid.
    pub fn validate_with_files(&self) -> Result<(), InvalidConfig> {
        self.validate()?;
        connectors(self, &RoutingTable::default(), BadTls::Refuse).map(drop)
    }
}

/// Connectors for the backends that have no endpoint yet, by their ids.
pub(crate) fn connectors<'a>(
    of: &'a ProxyConfig,
    table: &RoutingTable,
    bad_tls: BadTls,
) -> Result<Vec<(&'a str, Connector)>, InvalidConfig> {
    let (mut made, mut problems) = (Vec::new(), Vec::new());
    let is_new = |id, backend| table.endpoints.get(id).is_none_or(|it| !it.server.same_server(backend));
    let problem = |id, text| ProxyConfigProblem { record: format!("backends.{id}"), field: "tls", text };
    for (id, backend) in of.backends.iter().filter(|(id, backend)| is_new(*id, *backend)) {
        let load = |connector: Connector| match (connector.load_tls(), bad_tls) {
            (Ok(()), _) => Ok(connector),
            (Err(text), BadTls::Refuse) => Err(text),
            (Err(error), BadTls::FailBackend) => {
                tracing::error!(backend = id, error, "a backend fails until its TLS settings can be used");
                Ok(connector)
            }
        };
        match Connector::new(backend).and_then(load) {
            Ok(connector) => {
                // The name may not be resolvable at the moment.
                if let Some(former) =
                    table.endpoints.get(id).filter(|it| it.server.address == backend.address)
                {
                    connector.addresses.store(former.connector.addresses.load_full());
                }
                made.push((id.as_str(), connector));
            }
            Err(text) => problems.push(problem(id, text)),
        }
    }
    if problems.is_empty() { Ok(made) } else { Err(InvalidConfig(problems)) }
}
