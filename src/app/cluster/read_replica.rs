//! The read replica of a node: a small server beside that of the leader, which authenticates
//! callers and reads universes from the store of this node. It writes nothing, and has no sessions.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use ::cluster::{ClusterNode, LeaderChannel, ReadIndex, Relay};
use accounts::{Accounts, KeyRing};
use actix_rt::task::spawn_blocking;
use base::Live;
use hub::{Hub, HubDeps, TopicOptions};
use parking_lot::Mutex;
use session::dispatch::{LimitOptions, PolicyOptions, RateLimiter, RegistryBuilder};
use session::{Hooks, ServerState, SessionDeps, Starlings, write_message_frame};
use store::Store;
use telemetry::Metrics;
use universes::UniverseReplica;

use super::node_config::{ConfigInputs, NodeConfig};
use crate::adapters::take_on_leader;
use crate::app::start::StartError;
use crate::config::Config;
use crate::gateway::{GatewayOptions, GatewayState, LeaderRounds, LiveGateway, ReadBarrier};
use crate::methods;

/// How often an idle replica frees memory and applies changed options.
const MAINTENANCE: Duration = Duration::from_secs(1);

/// What a read replica keeps current.
#[derive(Clone)]
pub(super) struct ReadReplica {
    config: NodeConfig,
    store: Store,
    relay: Relay,
    universes: UniverseReplica,
    tokens: KeyRing,
    limits: RateLimiter,
    options: LiveGateway,
    /// The configuration behind `limits` and `options`.
    configured: Arc<Mutex<Option<ConfigInputs>>>,
}

impl ReadReplica {
    pub(super) fn new(node_config: &NodeConfig, node: &ClusterNode) -> Self {
        let (store, config) = (node.store(), node_config.own());
        Self {
            config: node_config.clone(),
            relay: node.relay(),
            universes: UniverseReplica::new(&store, &config.universes),
            tokens: KeyRing::read_only(&store, &config.tokens),
            limits: RateLimiter::new(&flood_limits(&config), store.clock(), store.metrics()),
            options: LiveGateway::new(&config.gateway, &config.connections.origins),
            configured: Arc::default(),
            store,
        }
    }

    /// Starts its tasks on this thread, and returns the state for its HTTP workers. `hooks` are
    /// those of the application.
    pub(super) fn start(self, hooks: Hooks) -> Result<GatewayState, StartError> {
        let shared = Arc::new(self.server_state(hooks)?);
        let (starlings, config) = (Starlings::start(&shared), self.config.own());
        let faces = (&config.socket_io, &config.graphql, &config.console);
        let mut gateway =
            GatewayState::new(shared, starlings, self.store.clone(), &self.options, false, None, faces);
        gateway.read_barrier = Some(self.clone().start_barrier());
        actix_rt::spawn(self.run_maintenance());
        Ok(gateway)
    }

    fn start_barrier(mut self) -> ReadBarrier {
        let (mut index, mut leader) =
            (ReadIndex::new(self.relay.clone()), LeaderChannel::new(self.relay.clone()));
        ReadBarrier::new(
            LeaderRounds::start(async move |reads| self.catch_up(&mut index).await.map(|()| reads.to_vec())),
            LeaderRounds::start(async move |charges| take_on_leader(&mut leader, charges).await),
        )
    }

    fn server_state(&self, mut hooks: Hooks) -> Result<ServerState, StartError> {
        let (config, Self { store, tokens, .. }) = (self.config.own(), self);
        let (clock, metrics) = (store.clock().clone(), Arc::clone(store.metrics()));
        let mut registry =
            RegistryBuilder::new(config.methods.clone(), Arc::clone(&metrics)).with_limits(&self.limits);
        methods::add_universe_reads(&mut registry, self.universes.universes(), &config.kv);
        // Only for `hooks.connect`, which keeps anonymous callers out.
        let mut unserved = RegistryBuilder::new(config.methods.clone(), Arc::default());
        methods::add_http_hooks(&mut unserved, &mut hooks, &config.hooks, &clock)?;
        let accounts = config.auth.enabled.then(|| Accounts::read_only(store, tokens, &config.auth));
        // The gauges of the node belong to the leader's server.
        let gauges = Metrics::new();
        let hub = HubDeps {
            clock: clock.clone(),
            metrics: gauges.group(),
            frame: write_message_frame,
            burst_bytes: 0,
            histories: None,
            outlet: None,
        };
        let mut state = ServerState::new(SessionDeps {
            registry: registry.finish()?,
            hooks,
            hub: Hub::new(&TopicOptions::default(), hub),
            metrics,
            clock,
            options: Live::new(config.connections.clone()),
            session_options: config.sessions.clone(),
            tokens: Arc::new(tokens.clone()),
            providers: Vec::new(),
            storage: None,
            accounts: accounts.transpose()?.map(|accounts| Arc::new(accounts) as _),
            leadership: None,
        });
        (state.connection_metrics, state.session_metrics) = (gauges.group(), gauges.group());
        state.in_flight = Arc::default();
        Ok(state)
    }

    /// Waits until the replica has every write that was answered before the call.
    async fn catch_up(&mut self, index: &mut ReadIndex) -> io::Result<()> {
        index.catch_up().await?;
        self.tokens.catch_up();
        self.reconfigure();
        if !self.universes.is_current() {
            let universes = self.universes.clone();
            spawn_blocking(move || universes.catch_up()).await?;
        }
        Ok(())
    }

    async fn run_maintenance(self) {
        loop {
            // Requests of an origin that is not allowed yet do not get as far as the barrier.
            self.reconfigure();
            let (universes, limits) = (self.universes.clone(), self.limits.clone());
            let free_memory = move || {
                universes.catch_up();
                universes.evict();
                // Evicts full buckets. The others are not persisted.
                drop(limits.changed());
            };
            // A panic was logged.
            drop(spawn_blocking(free_memory).await);
            tokio::time::sleep(MAINTENANCE).await;
        }
    }

    /// Applies the options with which this node would lead.
    fn reconfigure(&self) {
        let (mut configured, now) = (self.configured.lock(), Some(self.config.inputs()));
        if *configured == now {
            return;
        }
        *configured = now;
        let config = self.config.effective();
        self.limits.reconfigure(&flood_limits(&config));
        let listen = config.cluster.read_address().unwrap_or(config.gateway.listen);
        self.options.set(&GatewayOptions { listen, ..config.gateway }, &config.connections.origins);
    }
}

/// The rate limits by which a replica keeps a flood away from the leader. A fixed window of its own
/// can overlap two of the leader's, so it admits twice as much.
fn flood_limits(config: &Config) -> LimitOptions {
    let mut limits = config.rate_limits();
    let twice = |tokens: u64| tokens.saturating_mul(2).min(PolicyOptions::CAPACITY_MAX);
    for policy in limits.policies.values_mut().filter(|policy| policy.window) {
        (policy.capacity, policy.refill) = (twice(policy.capacity), twice(policy.refill));
    }
    limits
}
