//! The files that are never served, even if `gateway.public_dir` contains them.

use std::path::PathBuf;

use listener::TlsOptions;

use super::{Config, ConfigSources};

impl Config {
    /// Returns the certificates of all ports, each with its private key.
    pub(crate) fn certificates(&self) -> impl Iterator<Item = TlsOptions> {
        let ports = [self.gateway.tls.clone(), self.atlas.tls.clone(), self.cluster.tls.identity()];
        ports.into_iter().chain(self.proxy.certificates.clone()).filter(TlsOptions::enabled)
    }

    /// Returns the paths of the data, the backups, the private keys, the logs, and the sources of
    /// the configuration with their secrets. Some may not exist yet.
    pub(crate) fn private_paths(&self, sources: Option<&ConfigSources>) -> Vec<PathBuf> {
        let mut paths = Vec::from_iter(self.certificates().map(|tls| tls.key));
        if self.cluster.tls.enabled() {
            paths.push(self.cluster.tls.ca.with_file_name(cluster::CA_KEY_FILE));
        }
        paths.extend([self.proxy.file.clone(), self.telemetry.log_file.clone()]);
        paths.extend(self.telemetry.traces.file().map(PathBuf::from));
        if !self.store.in_memory {
            paths.extend([self.store.data_dir.clone(), self.backup.to.clone().into()]);
        }
        if let Some(sources) = sources {
            paths.extend(sources.file.clone());
            paths.extend(sources.secret_files().iter().filter_map(|file| file.as_str()).map(PathBuf::from));
        }
        paths.retain(|path| !path.as_os_str().is_empty());
        paths
    }
}
