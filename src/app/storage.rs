//! The first stage of a start: the store, the keys of tokens and the accounts in it.

use std::sync::Arc;

use tracing::info;

use super::background::BackgroundTasks;
use super::start::StartError;
use crate::config::Config;
use crate::gateway::{MetricsPort, StartingServer};
use ::cluster::Administrator;
use accounts::{Accounts, AuditLog, KeyRing, OpenAccountsError};
use base::Clock;
use hub::TopicMetrics;
use identity::AccountError;
use jobs::JobMetrics;
use listener::ListeningSocket;
use plugins::{Plugin, Plugins};
use session::SessionMetrics;
use store::{Store, StoreDeps};
use telemetry::Metrics;
use universes::UniverseMetrics;

/// What everything else is built on.
#[derive(Debug)]
pub(super) struct Storage {
    pub(super) clock: Clock,
    pub(super) metrics: Arc<Metrics>,
    pub(super) store: Store,
    /// The keys that sign tokens.
    pub(super) tokens: KeyRing,
    /// The accounts, if they are enabled.
    pub(super) accounts: Option<Accounts>,
    /// The audit log: that of the accounts, or one of its own without them.
    pub(super) audit: AuditLog,
    /// On a node of a cluster: its administration. The store belongs to the node, and outlives the
    /// server.
    pub(super) administrator: Option<Administrator>,
    /// The port for metrics. In a cluster it belongs to the node, too.
    pub(super) metrics_port: Option<MetricsPort>,
    pub(super) plugins: Plugins,
    /// The tasks of all stages that use the store.
    pub(super) tasks: BackgroundTasks,
}

impl Storage {
    pub(super) async fn open(
        config: &Config,
        clock: Clock,
        cluster: Option<(Store, Administrator)>,
        listener: &ListeningSocket,
        plugins: Vec<Arc<dyn Plugin>>,
    ) -> Result<Self, StartError> {
        let (store, administrator, metrics_port) = match cluster {
            Some((store, administrator)) => (store, Some(administrator), None),
            None => {
                let deps = StoreDeps { clock, ..StoreDeps::default() };
                let metrics_port = MetricsPort::bind(&config.telemetry)?;
                let gateway = Some((listener, &config.gateway));
                let starting = StartingServer::start(deps.metrics.group(), gateway, metrics_port.as_ref())?;
                let store = Store::open(&config.store, deps)?;
                drop(starting);
                let open = |listener| MetricsPort::open(listener, &config.gateway, &store, None);
                let port = metrics_port.map(open).transpose()?;
                (store, None, port)
            }
        };
        let opened = Self::on_store(config, store.clone(), plugins).await;
        if opened.is_err() && administrator.is_none() {
            // The tasks that were started end with it.
            close_store(&store).await;
        }
        Ok(Self { administrator, metrics_port, ..opened? })
    }

    /// Ends the tasks of all stages, and frees the data directory and the port for metrics, unless
    /// they belong to a node.
    pub(super) async fn close(self) {
        self.tasks.cancel();
        if self.administrator.is_none() {
            close_store(&self.store).await;
        }
    }

    /// Opens what is in a store.
    pub(super) async fn on_store(
        config: &Config,
        store: Store,
        plugins: Vec<Arc<dyn Plugin>>,
    ) -> Result<Self, StartError> {
        let (clock, metrics) = (store.clock().clone(), Arc::clone(store.metrics()));
        // With zeros from the start, whatever is enabled: alerts need them.
        drop((metrics.group::<SessionMetrics>(), metrics.group::<TopicMetrics>()));
        drop((metrics.group::<JobMetrics>(), metrics.group::<UniverseMetrics>()));
        let tasks = BackgroundTasks::default();
        let tokens = KeyRing::open(&store, &config.tokens).await?;
        tasks.spawn(tokens.clone().run_maintenance());
        let accounts = open_accounts(config, &store, &tokens, &tasks).await?;
        let audit = match &accounts {
            Some(accounts) => accounts.audit().clone(),
            None => {
                let audit = AuditLog::new(&store, config.auth.audit_max, config.auth.audit_keep.as_ms());
                tasks.spawn(audit.clone().run_maintenance());
                audit
            }
        };
        let plugins = Plugins::open(&store, &config.plugins, plugins);
        tasks.spawn(plugins.clone().follow());
        Ok(Self {
            clock,
            metrics,
            store,
            tokens,
            accounts,
            audit,
            administrator: None,
            metrics_port: None,
            plugins,
            tasks,
        })
    }
}

async fn close_store(store: &Store) {
    if let Err(error) = store.close().await {
        tracing::error!(%error, "the store was not closed cleanly");
    }
}

/// Opens the accounts, if they are enabled, and creates the administrator that the configuration
/// names.
async fn open_accounts(
    config: &Config,
    store: &Store,
    ring: &KeyRing,
    tasks: &BackgroundTasks,
) -> Result<Option<Accounts>, StartError> {
    if !config.auth.enabled {
        return Ok(None);
    }
    let mut options = config.auth.clone();
    // An account would get past the hook, and could have the name of a user of the application.
    options.registration &= !config.hooks.connect;
    let accounts = Accounts::open(store, ring, &options).await?;
    tasks.spawn(accounts.audit().clone().run_maintenance());
    if let Err(error) = accounts.audit().record_new_history().await {
        tracing::error!(%error, "the history of the store was not recorded in the audit log");
    }
    if let Err(error) = accounts.audit().record_config_change(config.audited()).await {
        tracing::error!(%error, "the configuration was not recorded in the audit log");
    }
    if !config.auth.admin_user.is_empty() {
        let (name, password) = (&config.auth.admin_user, config.auth.admin_password.reveal());
        match accounts.bootstrap_admin(name, password).await {
            Ok(true) => info!(user = name, "created an administrator"),
            Ok(false) => {}
            Err(AccountError::Damaged(key)) => {
                tracing::error!(
                    key,
                    "cannot look up the administrator: continuing with the existing accounts"
                );
            }
            Err(error @ (AccountError::Limit(_) | AccountError::DiskNearlyFull(_))) => {
                tracing::error!(%error, "cannot create the administrator: continuing with the existing accounts");
            }
            Err(error) => return Err(OpenAccountsError::Admin(error).into()),
        }
    } else if !config.auth.admin_password.is_empty() {
        tracing::warn!("auth.admin_password is ignored: set auth.admin_user (HELIOS_ADMIN_USER) too");
    }
    Ok(Some(accounts))
}
