//! Hot reload of TLS configurations, for certificates that are renewed on disk.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use arc_swap::ArcSwap;
use parking_lot::Mutex;

use super::tls::TlsError;

/// How often the files are looked at, at most.
const INTERVAL: Duration = Duration::from_secs(2);

/// A TLS configuration that is loaded again when one of its files has changed.
pub struct ReloadingTls<T, E = TlsError> {
    files: Vec<PathBuf>,
    load: Box<dyn Fn() -> Result<T, E> + Send + Sync>,
    current: ArcSwap<T>,
    checked: Mutex<CheckedFiles>,
}

/// What was known of the files when they were looked at.
struct CheckedFiles {
    at: Instant,
    modified: Vec<Option<SystemTime>>,
    are_loaded: bool,
}

impl<T, E: fmt::Display> ReloadingTls<T, E> {
    /// Calls `load` now, and after each change of `files`.
    ///
    /// # Errors
    /// Those of the first call.
    pub fn open(
        files: Vec<PathBuf>,
        load: impl Fn() -> Result<T, E> + Send + Sync + 'static,
    ) -> Result<Self, E> {
        let checked =
            Mutex::new(CheckedFiles { at: Instant::now(), modified: modified(&files), are_loaded: true });
        Ok(Self { files, current: ArcSwap::from_pointee(load()?), load: Box::new(load), checked })
    }

    /// The configuration for the next handshake: the last one that could be loaded.
    pub fn current(&self) -> Arc<T> {
        // If it is locked, another handshake is looking already.
        if let Some(mut checked) = self.checked.try_lock().filter(|it| it.at.elapsed() >= INTERVAL) {
            self.follow_files(&mut checked);
        }
        self.current.load_full()
    }

    fn follow_files(&self, checked: &mut CheckedFiles) {
        let modified = modified(&self.files);
        let have_changed = modified != checked.modified;
        (checked.at, checked.modified) = (Instant::now(), modified);
        // A failure can end without a change: by `chmod`, or when file descriptors are free again.
        if !have_changed && checked.are_loaded {
            return;
        }
        let loaded = (self.load)().map(|config| self.current.store(Arc::new(config)));
        checked.are_loaded = loaded.is_ok();
        match loaded {
            Ok(()) => tracing::info!("certificates were loaded again"),
            Err(error) if have_changed => tracing::error!(%error, "changed certificates cannot be used"),
            Err(_) => {}
        }
    }
}

fn modified(files: &[PathBuf]) -> Vec<Option<SystemTime>> {
    files.iter().map(|path| path.metadata().and_then(|about| about.modified()).ok()).collect()
}

impl<T, E> fmt::Debug for ReloadingTls<T, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(&self.files).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_reload_is_repeated_until_it_succeeds() {
        let loads = Mutex::new(vec![Ok(2), Err(TlsError::Empty(PathBuf::new())), Ok(1)]);
        let tls = ReloadingTls::open(Vec::new(), move || loads.lock().pop().unwrap()).unwrap();
        tls.checked.lock().modified.push(None);
        for expected in [1, 2, 2] {
            tls.checked.lock().at -= INTERVAL;
            assert_eq!(*tls.current(), expected);
        }
    }
}
