//! The third stage of a start: the methods of the server and of the application.

use std::sync::Arc;

use super::builder::Addition;
use super::domain::ServerDomain;
use super::start::StartError;
use super::storage::Storage;
use crate::config::{Config, RunningConfig};
use crate::methods;
use base::StarlingId;
use protocol::ErrorCode;
use session::dispatch::{MethodError, Registry, RegistryBuilder};
use session::{Hooks, ProxyHook, ProxyMode, ProxyRequest};

/// Registers the methods that the configuration enables, and those of the application.
pub(super) fn build(
    (config, running): (&Config, &RunningConfig),
    storage: &Storage,
    domain: &ServerDomain,
    additions: Vec<Addition>,
    mut hooks: Hooks,
) -> Result<(Registry, Hooks), StartError> {
    let Storage { clock, metrics, store, tokens, .. } = storage;
    let ServerDomain { topics, limits, .. } = domain;
    let (accounts, universes) = (storage.accounts.as_ref(), domain.universes.as_ref());
    let registry = RegistryBuilder::new(config.methods.clone(), Arc::clone(metrics));
    let mut registry = registry.with_limits(limits);
    methods::add_system(&mut registry, clock, metrics);
    methods::add_overview(&mut registry, metrics, store, &config.backup);
    methods::add_sessions(&mut registry);
    methods::add_token(&mut registry, tokens, accounts);
    methods::add_limits(&mut registry, limits, accounts);
    methods::add_custom_metrics(&mut registry, metrics, store, accounts);
    if let Some(accounts) = accounts {
        methods::add_accounts(&mut registry, accounts, domain.research.as_ref());
    }
    methods::add_sessions_admin(&mut registry, accounts);
    methods::add_config(&mut registry, Arc::new(running.clone()), accounts);
    if config.topics.enabled {
        methods::add_topics(&mut registry, topics);
    }
    if config.demo.enabled {
        methods::add_demo(&mut registry);
    }
    let jobs = domain.queue.as_ref().map(|queue| (queue, &domain.job_audit));
    if config.kv.enabled {
        methods::add_kv(&mut registry, (store, universes, &storage.plugins), &config.kv, topics, jobs);
    }
    if let Some(jobs) = jobs {
        methods::add_jobs(&mut registry, jobs, topics, &config.kv, &storage.plugins);
    }
    if let Some(universes) = universes {
        methods::add_universes(&mut registry, universes, &config.kv, topics, &storage.plugins);
    }
    if let Some(research) = &domain.research {
        methods::add_research(&mut registry, research, config.research.everyone, topics);
    }
    if let Some(proxy) = &domain.proxy {
        methods::add_proxy(&mut registry, proxy, accounts);
    }
    methods::add_backups(&mut registry, &config.backup, store, accounts);
    methods::add_plugins(&mut registry, &storage.plugins, accounts);
    methods::add_cluster(&mut registry, storage.administrator.as_ref(), accounts);
    methods::add_http_hooks(&mut registry, &mut hooks, &config.hooks, clock)?;
    additions.into_iter().for_each(|addition| addition(&mut registry));
    methods::add_services(&mut registry, &config.services, (store, &config.sessions));
    if hooks.proxy.is_none() && config.connections.proxy == ProxyMode::ById {
        hooks.proxy = Some(forward_by_id());
    }
    hooks.on_identity = Some(topics.identity_hook());
    Ok((registry.finish()?, hooks))
}

/// Forwards a message to the session named in `{"starling": "<id>"}`.
fn forward_by_id() -> ProxyHook {
    Arc::new(|request: ProxyRequest| {
        let id = request.peer.get("starling").and_then(|id| id.as_str()).map(str::parse::<StarlingId>);
        Box::pin(async move {
            match id {
                Some(Ok(id)) => Ok(Some(id)),
                _ => {
                    let text = "peer must be {\"starling\": \"<id of a session>\"}";
                    Err(MethodError::of(ErrorCode::ProxyForbidden, text))
                }
            }
        })
    })
}
