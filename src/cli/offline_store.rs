//! Opens the data directory of a server that is not running, for subcommands that work offline.

use std::path::PathBuf;

use super::file_owner::warn_of_foreign_files;
use super::serve::{ServeArgs, ServeProfile};
use crate::config::Config;
use store::{OpenError, Store, StoreDeps, tools};

/// An open store. When it is dropped, the user is warned of files that the server cannot read.
pub(super) struct OfflineStore {
    pub(super) config: Config,
    pub(super) store: Store,
}

impl Drop for OfflineStore {
    fn drop(&mut self) {
        warn_of_foreign_files(&self.config.store.data_dir);
    }
}

/// Opens the store that a server with this configuration file and data directory would open. It
/// must exist: in a new one, each command would succeed and mean nothing.
pub(super) fn open(file: Option<PathBuf>, data_dir: Option<String>) -> anyhow::Result<OfflineStore> {
    let config = load_config(file, data_dir)?;
    tools::require_store(&config.store.data_dir)?;
    open_store(config)
}

/// As [`open`], but creates the store if its directory has none.
pub(super) fn open_or_create(
    file: Option<PathBuf>,
    data_dir: Option<String>,
) -> anyhow::Result<OfflineStore> {
    open_store(load_config(file, data_dir)?)
}

fn load_config(file: Option<PathBuf>, data_dir: Option<String>) -> anyhow::Result<Config> {
    let args = ServeArgs::with_file(file).and_data_dir(data_dir);
    let config = args.sources(ServeProfile::Production).load()?;
    anyhow::ensure!(!config.store.in_memory, "store.in_memory is set, so there is no data directory to open");
    let directory = &config.store.data_dir;
    anyhow::ensure!(directory.exists(), "there is no data directory {}", directory.display());
    Ok(config)
}

fn open_store(config: Config) -> anyhow::Result<OfflineStore> {
    let store = Store::open(&config.store, StoreDeps::default()).map_err(|error| match error {
        OpenError::Locked(_) => {
            let directory = config.store.data_dir.display();
            anyhow::anyhow!("a running server uses {directory}: connect to it with --url")
        }
        other => other.into(),
    })?;
    Ok(OfflineStore { config, store })
}
