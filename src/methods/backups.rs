//! `backups:*`: the backups of the configured place, for administrators.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use accounts::{Accounts, AuditEntry};
use backup::{BackupError, BackupOptions, BackupSource, Backups, made_at};
use parking_lot::Mutex;

use super::accounts::audit;
use super::namespace::MethodNamespace;
use super::page::PageFilter;
use crate::api::{
    self, BackupEntry, BackupList, BackupMade, BackupVerified, BackupsVerifyParams, EmptyParams, PageParams,
};
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError, MethodOptions, RegistryBuilder};
use store::Store;

const PERMISSION: &str = "admin:backups";

/// How long a backup or its verification may take before its caller is answered. It goes on
/// afterwards.
const TIMEOUT: Duration = Duration::from_secs(3_600);

#[derive(Clone, Debug)]
struct BackupDeps {
    options: Arc<BackupOptions>,
    store: Store,
    accounts: Option<Accounts>,
}

/// The data directories with a backup in progress, for the whole process: on a cluster, the backup
/// of a former leader goes on after its server has ended.
static BUSY: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

/// The right to stage a backup in a data directory. One at a time: each copies the whole store.
struct StagingPermit(PathBuf);

impl StagingPermit {
    fn take(store: &Store) -> Result<Self, MethodError> {
        let conflict = |text| MethodError::of(ErrorCode::Conflict, text);
        if store.options().in_memory {
            return Err(conflict("Backups need a data directory, and store.in_memory is set"));
        }
        let path = store.options().data_dir.clone();
        let is_free = BUSY.lock().insert(path.clone());
        is_free.then(|| Self(path)).ok_or_else(|| conflict("Another backup is being made or verified"))
    }

    fn data_dir(&self) -> &Path {
        &self.0
    }
}

impl Drop for StagingPermit {
    fn drop(&mut self) {
        BUSY.lock().remove(&self.0);
    }
}

pub(super) fn add(
    to: &mut RegistryBuilder,
    options: &BackupOptions,
    store: &Store,
    accounts: Option<&Accounts>,
) {
    let deps =
        BackupDeps { options: Arc::new(options.clone()), store: store.clone(), accounts: accounts.cloned() };
    let mut space = MethodNamespace { to, deps: &deps, everyone: false };
    let text = "Lists the backups in the place of backup.to, newest first, in pages.";
    space.method(api::BACKUPS_LIST, PERMISSION, MethodOptions::described(text).read_only(), list);
    let text = "Makes a backup now, besides those on schedule.";
    space.method(
        api::BACKUPS_CREATE,
        PERMISSION,
        MethodOptions::described(text).with_timeout(TIMEOUT),
        create,
    );
    let text = "Verifies every byte of a backup.";
    let options = MethodOptions::described(text).idempotent().with_timeout(TIMEOUT);
    space.method(api::BACKUPS_VERIFY, PERMISSION, options, verify);
}

/// Works on a thread that may block.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, BackupError> + Send + 'static,
) -> Result<T, MethodError> {
    let failed = |text: String| MethodError::of(ErrorCode::StoreUnavailable, text);
    let done = actix_rt::task::spawn_blocking(work).await.map_err(|error| failed(error.to_string()))?;
    done.map_err(|error| {
        let error: &dyn std::error::Error = &error;
        tracing::error!(error, "a request for backups has failed");
        failed(error.to_string())
    })
}

async fn list(_: Context, deps: BackupDeps, params: Option<PageParams>) -> Result<BackupList, MethodError> {
    let options = Arc::clone(&deps.options);
    let names = blocking(move || Backups::open(&options)?.list()).await?;
    let source = BackupSource::Store(deps.store.clone());
    let entry =
        |name: String| BackupEntry { created_at: made_at(&name), unmanaged: !source.manages(&name), name };
    let mut page = PageFilter::new(params);
    Ok(BackupList {
        to: deps.options.to.clone(),
        every: deps.options.every.get().as_secs(),
        keep: deps.options.keep as u64,
        encrypted: !deps.options.key.reveal().is_empty(),
        backups: names.into_iter().rev().filter(|name| page.takes(name)).map(entry).collect(),
        total: page.total,
    })
}

async fn create(ctx: Context, deps: BackupDeps, _: Option<EmptyParams>) -> Result<BackupMade, MethodError> {
    let permit = StagingPermit::take(&deps.store)?;
    audit(deps.accounts.as_ref(), &ctx, AuditEntry::done("backup.create", "backups")).await?;
    let made = blocking(move || {
        let (backups, source) = (Backups::open(&deps.options)?, BackupSource::Store(deps.store.clone()));
        backups
            .with_staging(permit.data_dir(), |staging| backups.create(&source, staging, deps.store.clock()))
    });
    let made = made.await?;
    Ok(BackupMade { name: made.name, problem: made.problem.map(|problem| problem.to_string()) })
}

async fn verify(
    _: Context,
    deps: BackupDeps,
    params: BackupsVerifyParams,
) -> Result<BackupVerified, MethodError> {
    if made_at(&params.name).is_none() {
        // A name of ours leads to no other directory.
        return Err(MethodError::invalid(["/name: is not the name of a backup"]));
    }
    let permit = StagingPermit::take(&deps.store)?;
    let verified = blocking(move || {
        let backups = Backups::open(&deps.options)?;
        backups.with_staging(permit.data_dir(), |staging| backups.verify(&params.name, staging))
    });
    let found = verified.await?;
    let bytes = found.files.iter().map(|file| file.bytes).sum();
    Ok(BackupVerified { revision: found.revision, keys: found.keys as u64, bytes })
}
