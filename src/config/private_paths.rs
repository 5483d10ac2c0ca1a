//! The files that `gateway.public_dir` must not contain: data, backups and private keys.

use std::path::{Path, PathBuf};

use super::Config;

impl Config {
    /// Returns them with the keys of their options, and with links resolved.
    pub(crate) fn private_paths(&self) -> Vec<(&'static str, PathBuf)> {
        let (on_disk, backups) = (!self.store.in_memory, Path::new(&self.backup.to));
        // `backup.to` has a default, which many servers never use.
        let has_backups =
            self.backup.bucket().is_none() && (!self.backup.every.is_zero() || backups.exists());
        let paths = [
            ("store.data_dir", &*self.store.data_dir, on_disk),
            ("backup.to", backups, on_disk && has_backups),
            ("gateway.tls.key", &self.gateway.tls.key, true),
            ("atlas.tls.key", &self.atlas.tls.key, true),
            ("cluster.tls.key", &self.cluster.tls.key, true),
        ];
        let used = paths.into_iter().filter(|(_, _, is_used)| *is_used);
        used.filter_map(|(key, path, _)| Some((key, nearest_existing(path)?))).collect()
    }

    /// Returns the options whose files everybody could read.
    pub(super) fn exposure_problems(&self) -> Vec<(String, String)> {
        let public = &self.gateway.public_dir;
        let Ok(root) = public.canonicalize() else { return Vec::new() };
        let text = format!("lies in gateway.public_dir ({}), which everybody can read", public.display());
        let exposed = self.private_paths().into_iter().filter(|(_, path)| path.starts_with(&root));
        exposed.map(|(key, _)| (key.to_owned(), text.clone())).collect()
    }
}

/// Resolves a path, or as much of it as exists. `None` if it is empty.
fn nearest_existing(path: &Path) -> Option<PathBuf> {
    std::path::absolute(path).ok()?.ancestors().find_map(|part| part.canonicalize().ok())
}
