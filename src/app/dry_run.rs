//! A dry run of the start, which finds what no option shows by itself: a duplicate method, an
//! unknown namespace, a missing `topics.nats.ca`. It does not read the certificates of the ports.

use std::io;
use std::sync::Arc;

use tokio::sync::oneshot;
use tracing::subscriber::{NoSubscriber, with_default};

use super::builder::HeliosBuilder;
use super::domain::ServerDomain;
use super::registry;
use super::remote_topics::RemoteTopics;
use super::start::{StartError, check_jobs};
use super::storage::Storage;
use super::topic_channels::TopicChannels;
use crate::config::{Config, RunningConfig};
use crate::gateway::ThreadRuntime;
use crate::methods;
use listener::ListenError;
use store::{Store, StoreDeps, StoreOptions};

/// Assembles the server on an empty store in memory, and drops it. It opens no port, and calls no
/// handler or plugin.
pub(crate) async fn dry_run(
    config: &Config,
    make: impl FnOnce() -> HeliosBuilder + Send + 'static,
) -> Result<(), StartError> {
    RemoteTopics::check(&config.topics)?;
    let (config, (sender, result)) = (isolated(config), oneshot::channel());
    let run = move || {
        let assembled = ThreadRuntime::block_on(async { assemble(&config, make()).await });
        drop(sender.send(assembled));
    };
    // The log of the dry run would report a key rotation that the real store has not had.
    let silently = move || {
        with_default(NoSubscriber::new(), run);
        tracing::callsite::rebuild_interest_cache();
    };
    std::thread::Builder::new().name("helios-dry-run".into()).spawn(silently).map_err(ListenError::Start)?;
    result
        .await
        .unwrap_or_else(|_| Err(io::Error::other("the dry run has panicked")))
        .map_err(ListenError::Start)?
}

/// Leaves out NATS, plugins, and what needs the data. Only the host of `hooks.url` is looked up.
fn isolated(config: &Config) -> Config {
    let mut config = config.clone();
    config.topics.nats = hub::NatsOptions::default();
    config.plugins.dir.clear();
    (config.auth.admin_user, config.auth.admin_password) = Default::default();
    if config.cluster.raft {
        // A leader has this namespace even if the topics of the application are disabled.
        match config.topics.enabled {
            true => methods::add_cluster_topics(&mut config.topics),
            false => config.atlas.topics.retain(|topic| topic != "cluster:events"),
        }
    }
    config
}

async fn assemble(config: &Config, builder: HeliosBuilder) -> Result<(), StartError> {
    session::check_namespaces(&builder.providers)?;
    check_jobs(config, &builder.jobs)?;
    let store =
        Store::open(&StoreOptions { in_memory: true, ..StoreOptions::default() }, StoreDeps::default())?;
    let storage = Storage::on_store(config, store, Vec::new()).await?;
    let domain = ServerDomain::open(config, &storage, None).await?;
    let running = RunningConfig::new(config, None, (&storage.store, &storage.audit), |_| {});
    registry::build((config, &running), &storage, &domain, builder.methods, builder.hooks)?;
    if config.atlas.address().is_some() {
        TopicChannels::open(&domain.hub, &config.atlas.topics, &Arc::default())?;
    }
    domain.close().await;
    // The store is discarded, so an error does not matter.
    drop(storage.store.close().await);
    Ok(())
}
