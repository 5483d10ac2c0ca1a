//! Opens the data directory of a server that is not running, for subcommands that work offline.

use std::path::PathBuf;

use super::serve::{ServeArgs, ServeProfile};
use crate::config::Config;
use store::{OpenError, Store, StoreDeps};

/// Opens the store that a server with this configuration file and data directory would open.
pub(super) fn open(file: Option<PathBuf>, data_dir: Option<String>) -> anyhow::Result<(Config, Store)> {
    let args = ServeArgs::with_file(file).and_data_dir(data_dir);
    let config = args.sources(ServeProfile::Production).load()?;
    anyhow::ensure!(!config.store.in_memory, "store.in_memory is set, so there is no data directory to open");
    let directory = config.store.data_dir.display().to_string();
    anyhow::ensure!(config.store.data_dir.exists(), "there is no data directory {directory}");
    let store = Store::open(&config.store, StoreDeps::default()).map_err(|error| match error {
        OpenError::Locked(_) => {
            anyhow::anyhow!("a running server uses {directory}: connect to it with --url")
        }
        other => other.into(),
    })?;
    Ok((config, store))
}
