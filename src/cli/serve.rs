//! `helios serve` and `helios` without a subcommand: run the server until a signal stops it.

use std::net::IpAddr;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, bail};
use clap::Args;
use toml::Value;

use super::raft_args::RaftArgs;
use super::{server_signals, service_manager};
use crate::app::{Helios, RunningServer, serve_until_stopped};
use crate::config::{Config, ConfigFlag, ConfigSources, FileWatcher, environment_variables};
use crate::gateway::GatewayOptions;
use crate::gateway::ThreadRuntime;
use crate::telemetry;
use accounts::Accounts;
use base::SAME_ORIGIN;

/// Starts the server.
#[derive(Args, Debug, Clone, Default)]
pub(super) struct ServeArgs {
    /// Address and port to listen on; ":9000" changes only the port.
    #[arg(long, value_name = "ADDRESS")]
    listen: Option<String>,
    /// Directory for all persistent data.
    #[arg(long, value_name = "DIR")]
    data_dir: Option<String>,
    /// Keeps all data in memory only, as on an edge server: each start begins empty.
    #[arg(long, conflicts_with = "data_dir")]
    in_memory: bool,
    /// Directory with the static files of your application, served at /.
    #[arg(long, value_name = "DIR")]
    public: Option<String>,
    /// Configuration file (TOML or YAML); `helios default-config` prints one.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Applies changes of the configuration file when it is saved, as SIGHUP does.
    #[arg(long, requires = "config")]
    watch: bool,
    /// Also allows web pages of this origin, such as http://localhost:5173 (CORS), for development.
    /// Can be given several times.
    #[arg(long, value_name = "ORIGIN")]
    allow_origin: Vec<String>,
    /// Adds the demo methods (demo:*) and gives everybody access to universes, as the examples
    /// below /api expect.
    #[arg(long)]
    demo: bool,
    #[command(flatten)]
    raft: RaftArgs,
}

/// The defaults of the configuration.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ServeProfile {
    /// For trying things out: page and demo methods enabled, keys, jobs and universes open to
    /// everybody, loopback interface only.
    Playground,
    /// For deployment: everything that is not configured is closed.
    Production,
}

/// What everybody may do in the console of the playground. Accounts stay closed: who can make an
/// administrator can do everything.
const CONSOLE: [&str; 10] = [
    "admin:audit",
    "admin:backups",
    "admin:cluster",
    "admin:config",
    "admin:limits",
    "admin:logs",
    "admin:metrics",
    "admin:plugins",
    "admin:sessions",
    "admin:topics",
];

impl ServeArgs {
    /// The arguments if only `--config` was given.
    pub(super) fn with_file(config: Option<PathBuf>) -> Self {
        Self { config, ..Self::default() }
    }

    /// Sets the data directory.
    pub(super) fn and_data_dir(self, data_dir: Option<String>) -> Self {
        Self { data_dir, ..self }
    }

    /// The sources of the configuration: defaults of the profile, file, environment and flags.
    pub(super) fn sources(self, profile: ServeProfile) -> ConfigSources {
        let mut base = Config::default();
        if profile == ServeProfile::Playground {
            base.gateway.playground = true;
            base.demo.enabled = true;
            base.kv.everyone = true;
            base.services.everyone = true;
            base.universes.everyone = true;
            base.jobs.everyone = true;
            base.research.everyone = true;
            base.auth.anonymous = CONSOLE.map(str::to_owned).into();
        }
        base.universes.everyone |= self.demo;
        let mut flags = self.raft.flags();
        let mut flag = |name, key, value: Option<Value>| {
            flags.extend(value.map(|value| ConfigFlag { name, key, value }));
        };
        flag("--listen", "gateway.listen", self.listen.map(Value::String));
        flag("--data-dir", "store.data_dir", self.data_dir.map(Value::String));
        flag("--in-memory", "store.in_memory", self.in_memory.then_some(Value::Boolean(true)));
        flag("--public", "gateway.public_dir", self.public.map(Value::String));
        flag("--demo", "demo.enabled", self.demo.then_some(Value::Boolean(true)));
        if !self.allow_origin.is_empty() {
            let origins: Vec<String> =
                [SAME_ORIGIN.to_owned()].into_iter().chain(self.allow_origin).collect();
            flag("--allow-origin", "gateway.cors_origin", Some(Value::String(origins.join(","))));
            let origins = origins.into_iter().map(Value::String).collect();
            flag("--allow-origin", "connections.origins", Some(Value::Array(origins)));
        }
        ConfigSources { base, file: self.config, environment: environment_variables(), flags, text: None }
    }
}

/// Loads the configuration, and tells which options of the file have another name here.
pub(super) fn load(sources: ConfigSources) -> anyhow::Result<Config> {
    let (config, notes) = sources.load_with_notes()?;
    notes.iter().for_each(|note| err!("{note}"));
    Ok(config)
}

pub(super) fn run(args: ServeArgs, profile: ServeProfile) -> anyhow::Result<ExitCode> {
    let watch = args.watch;
    let sources = args.sources(profile);
    let config = load(sources.clone())?;
    let address = config.gateway.listen;
    if profile == ServeProfile::Playground && !is_loopback(address.ip()) {
        bail!(
            "the playground listens on loopback only, not on {address}: use `helios serve` to accept connections from other machines"
        );
    }
    if config.cluster.raft {
        return super::cluster_node::run(sources, watch);
    }
    // Before the file is read for the server, so that a change during its start is not missed.
    let watcher = sources.file.clone().filter(|_| watch).map(FileWatcher::new);
    serve(sources, move |server| {
        if let Some(watcher) = watcher {
            actix_rt::spawn(server.config().clone().follow(watcher));
        }
        announce(server, &config);
    })
}

/// Runs a server until a signal stops it. `announce` is called when it is ready.
pub(super) fn serve(
    sources: ConfigSources,
    announce: impl FnOnce(&RunningServer),
) -> anyhow::Result<ExitCode> {
    let config = sources.clone().load()?;
    let _telemetry = telemetry::init(&config.telemetry)?;
    ThreadRuntime::block_on(async move {
        let mut signals = server_signals::listen(&sources)?;
        let builder = Helios::builder().config(config).sources(sources);
        let server = builder.start().await.context("cannot start the server")?;
        announce(&server);
        service_manager::ready();
        // The log says more than the error would.
        let ended = serve_until_stopped(server, &mut signals).await;
        Ok(if ended.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    })?
}

/// Prints the addresses of the server for the user at the terminal. Logs have them in structured
/// form.
fn announce(server: &RunningServer, config: &Config) {
    let http = server.http_url();
    err!("Helios {} is ready.", env!("CARGO_PKG_VERSION"));
    match Pages::of(&config.gateway) {
        Pages::Public => err!("  Pages       {http}/"),
        Pages::Playground => {}
        Pages::None => err!("  Pages       none: --public DIR serves those of your application"),
    }
    if config.console.enabled {
        let own = server
            .console_address()
            .map(|address| http.replace(&server.address().to_string(), &address.to_string()));
        let console = own.unwrap_or_else(|| http.clone()) + "/console";
        err!("  Console     {console}");
        if let Some(code) = server.accounts().and_then(Accounts::setup_code) {
            err!("  First admin {console}#/setup/{code}  (this link works once)");
        }
    }
    if server.store().options().in_memory {
        err!("  Data        in memory only: it is lost when the server stops");
    }
    err!("  HTTP API    {http}/docs");
    err!("  WebSocket   {}", server.ws_url());
    err!("  Client      {http}/helios.js");
    if let Some(address) = server.atlas_address() {
        err!("  Store       {}://{address}", redis_scheme(config));
    }
    for (address, scheme) in server.proxy_addresses().iter().zip(["http", "https"]) {
        err!("  Proxy       {scheme}://{address}/");
    }
    if let Some(address) = server.metrics_address() {
        err!("  Metrics     http://{address}/metrics");
    }
    err!("  Health      {http}/health  {http}/ready  {http}/metrics");
    if config.demo.enabled {
        err!("  Try         helios call demo:echo '{{\"hello\":\"world\"}}' --url {}", server.ws_url());
    }
}

pub(super) fn redis_scheme(config: &Config) -> &'static str {
    if config.atlas.tls.enabled() { "rediss" } else { "redis" }
}

/// What a browser finds at `/`.
#[derive(Clone, Copy)]
enum Pages {
    Public,
    Playground,
    None,
}

impl Pages {
    fn of(options: &GatewayOptions) -> Self {
        match options.serves_files() {
            true => Self::Public,
            false if options.playground => Self::Playground,
            false => Self::None,
        }
    }
}

fn is_loopback(address: IpAddr) -> bool {
    address.to_canonical().is_loopback()
}
