//! The reverse proxy of a server, and where its configuration comes from.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

use thiserror::Error;
use tracing::info;

use super::storage::Storage;
use crate::config::{Config, FileWatcher};
use crate::methods::ProxyRecords;
use proxy::{InvalidConfig, Proxy, ProxyConfig, ProxyOptions, ProxySockets, ProxyStartError};

/// Why the reverse proxy cannot start.
#[derive(Debug, Error)]
pub enum ProxyError {
    /// Its threads or metrics cannot be created.
    #[error(transparent)]
    Start(#[from] ProxyStartError),
    /// Its backends and routes cannot be used.
    #[error("the backends and routes of {source_name} cannot be used: {text}")]
    Source {
        /// Where they come from: a file, or an option.
        source_name: String,
        /// What is wrong with it.
        text: String,
    },
}

/// How often the file is looked at.
const INTERVAL: Duration = Duration::from_millis(250);

/// Starts the proxy with its configuration from the file or from the store.
pub(super) async fn start(
    sockets: Option<ProxySockets>,
    config: &Config,
    storage: &Storage,
) -> Result<Option<ProxyRecords>, ProxyError> {
    let Some(sockets) = sockets else { return Ok(None) };
    let proxy = Arc::new(Proxy::start(sockets, &config.proxy, storage.metrics.registry())?);
    let (to, file) = (&config.proxy.to, &config.proxy.file);
    let source = match (to.is_empty(), file.as_os_str().is_empty()) {
        (false, _) => Some("proxy.to".to_owned()),
        (true, false) => Some(file.display().to_string()),
        (true, true) => None,
    };
    let records = ProxyRecords::new(Arc::clone(&proxy), &storage.store, source.clone());
    match source {
        None => {
            records.apply_stored().await;
            actix_rt::spawn(records.clone().follow());
        }
        Some(source) => {
            // Before the file is read, so that no change is missed.
            let watcher = FileWatcher::new(file.clone());
            let first = if to.is_empty() { read(file) } else { Ok(ProxyConfig::to(to)) };
            let interval = config.proxy.health_interval;
            let first = first.map(|mut first| {
                let health = first.backends.values_mut().map(|backend| &mut backend.health);
                health.filter(|_| !to.is_empty()).for_each(|health| health.interval = interval);
                first
            });
            let applied = match first {
                Ok(config) => proxy.apply(config).await.map_err(|error| error.to_string()),
                Err(text) => Err(text),
            };
            applied.map_err(|text| ProxyError::Source { source_name: source, text })?;
            if to.is_empty() {
                actix_rt::spawn(follow_file(Arc::downgrade(&proxy), file.clone(), watcher));
            }
        }
    }
    for address in proxy.addresses() {
        info!(%address, "the reverse proxy is listening");
    }
    Ok(Some(records))
}

/// Applies the file whenever it has changed, until the proxy is gone.
async fn follow_file(proxy: Weak<Proxy>, file: PathBuf, mut watcher: FileWatcher) {
    loop {
        tokio::time::sleep(INTERVAL).await;
        let Some(proxy) = proxy.upgrade() else { return };
        if watcher.has_changed() {
            apply_again(&proxy, &file).await;
        }
    }
}

/// Applies a changed file. If it is wrong, the configuration from before stays in use.
async fn apply_again(proxy: &Proxy, file: &Path) {
    let applied = match read(file) {
        Ok(config) => proxy.apply(config).await.map_err(|error: InvalidConfig| error.to_string()),
        Err(text) => Err(text),
    };
    match applied {
        Ok(()) => info!(file = %file.display(), "the changed configuration of the proxy is in use"),
        Err(error) => tracing::error!(file = %file.display(), error, "the changed configuration is not used"),
    }
}

/// Reads and validates `proxy.file`, if it is in use.
pub(crate) fn check_proxy_file(options: &ProxyOptions) -> Result<(), ProxyError> {
    let file = &options.file;
    if !options.enabled() || file.as_os_str().is_empty() {
        return Ok(());
    }
    let valid = read(file).and_then(|config| config.validate_with_files().map_err(|error| error.to_string()));
    valid.map_err(|text| ProxyError::Source { source_name: file.display().to_string(), text })
}

fn read(file: &Path) -> Result<ProxyConfig, String> {
    let text = std::fs::read_to_string(file).map_err(|error| error.to_string())?;
    toml::from_str(&text).map_err(|error| error.to_string())
}
