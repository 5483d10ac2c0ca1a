//! The files that are never served, even if `gateway.public_dir` contains them.

use std::path::PathBuf;

use super::{Config, ConfigSources};

impl Config {
    /// Returns the paths of the data, the backups, the private keys, and the sources of the
    /// configuration with their secrets. Some may not exist yet.
    pub(crate) fn private_paths(&self, sources: Option<&ConfigSources>) -> Vec<PathBuf> {
        let mut paths = Vec::from(
            [&self.gateway.tls.key, &self.atlas.tls.key, &self.cluster.tls.key].map(PathBuf::clone),
        );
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
