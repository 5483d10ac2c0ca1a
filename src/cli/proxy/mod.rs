//! `helios proxy`: runs a reverse proxy, and changes that of a running server.

mod records;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use serde_json::{Value as Json, json};
use toml::Value;

use self::records::{BackendCommand, RouteCommand};
use super::serve;
use super::server::ServerArgs;
use crate::api::{self, ProxyTryParams};
use crate::app::RunningServer;
use crate::config::{Config, ConfigFlag, ConfigSources, environment_variables};

/// Runs a reverse proxy: HTTP in front of other servers, with load balancing and health checks.
///
/// Without a subcommand, starts one that only does that. `helios proxy --to 127.0.0.1:3000` sends
/// everything to one server. With --file, backends and routes come from a TOML file, which may
/// change while it runs. Otherwise they are kept in the data directory and changed by the
/// subcommands, which need an administrator's login. Within `helios serve`, the option proxy.listen
/// starts the same proxy.
#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true)]
pub(super) struct ProxyArgs {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    run: RunArgs,
}

#[derive(Args, Debug)]
struct RunArgs {
    /// Address and port to listen on [default: 127.0.0.1:8081].
    #[arg(long, value_name = "ADDRESS")]
    listen: Option<String>,
    /// Sends all requests to this server. Can be given several times.
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "file")]
    to: Vec<String>,
    /// TOML file with backends and routes. Changes are applied while the proxy runs.
    #[arg(long, value_name = "FILE")]
    file: Option<String>,
    /// Address and port for administration: metrics, /admin/proxy and the subcommands.
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:8082")]
    admin: String,
    /// Directory for backends, routes and accounts.
    #[arg(long, value_name = "DIR", default_value = "proxy-data")]
    data_dir: String,
    /// Configuration file (TOML) with timeouts, certificates and so on; `helios default-config`
    /// prints one.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Shows the state of all backends and routes.
    Status(StatusArgs),
    /// Lists and changes backends.
    #[command(visible_alias = "backend")]
    Backends {
        #[command(subcommand)]
        command: Option<BackendCommand>,
        #[command(flatten)]
        server: ServerArgs,
    },
    /// Lists and changes routes.
    #[command(visible_alias = "route")]
    Routes {
        #[command(subcommand)]
        command: Option<RouteCommand>,
        #[command(flatten)]
        server: ServerArgs,
    },
    /// Sends a request through the proxy, and prints the answer and the route that it took, as
    /// JSON.
    Try {
        /// The host that the client asks for, such as www.example.com.
        host: String,
        /// The path.
        #[arg(default_value = "/")]
        path: String,
        #[command(flatten)]
        server: ServerArgs,
    },
    /// Replaces all backends and routes by those of a TOML file.
    Apply {
        /// The file.
        file: PathBuf,
        #[command(flatten)]
        server: ServerArgs,
    },
}

#[derive(Args, Debug)]
struct StatusArgs {
    /// Prints the output as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    server: ServerArgs,
}

pub(super) fn run(args: ProxyArgs) -> anyhow::Result<ExitCode> {
    match args.command {
        None => start(args.run),
        Some(Command::Status(StatusArgs { json, server })) => {
            let request = api::PROXY_STATUS.without_params();
            if json { server.print(request) } else { records::show_status(&server.call(request)?) }
        }
        Some(Command::Backends { command, server }) => records::backends(command, &server),
        Some(Command::Routes { command, server }) => records::routes(command, &server),
        Some(Command::Try { host, path, server }) => {
            server.print(api::PROXY_TRY.with(&ProxyTryParams { host, path, method: "GET".to_owned() }))
        }
        Some(Command::Apply { file, server }) => {
            let text = std::fs::read_to_string(&file)?;
            let config: Json = toml::from_str(&text)?;
            let applied = server.call(api::PROXY_SET_CONFIG.with_json(json!({ "config": config })))?;
            out!("{} backends and {} routes are in use.", applied.backends.len(), applied.routes.len());
            Ok(ExitCode::SUCCESS)
        }
    }
}

/// Starts a server that is only a proxy and its administration.
fn start(args: RunArgs) -> anyhow::Result<ExitCode> {
    let mut base = Config::default();
    "127.0.0.1:8081".clone_into(&mut base.proxy.listen);
    base.kv.enabled = false;
    base.topics.enabled = false;
    base.jobs.enabled = false;
    base.universes.enabled = false;
    let flag = |name, key, value: String| ConfigFlag { name, key, value: Value::String(value) };
    let mut flags = vec![
        flag("--admin", "gateway.listen", args.admin),
        flag("--data-dir", "store.data_dir", args.data_dir),
    ];
    flags.extend(args.listen.map(|value| flag("--listen", "proxy.listen", value)));
    flags.extend(args.file.map(|value| flag("--file", "proxy.file", value)));
    if !args.to.is_empty() {
        let to = args.to.into_iter().map(Value::String).collect();
        flags.push(ConfigFlag { name: "--to", key: "proxy.to", value: Value::Array(to) });
    }
    let sources =
        ConfigSources { base, file: args.config, environment: environment_variables(), flags, text: None };
    serve::serve(sources, announce)
}

/// Prints what listens where, and what to do next.
fn announce(server: &RunningServer) {
    let admin = server.http_url();
    err!("Helios proxy {} is ready.", env!("CARGO_PKG_VERSION"));
    for (address, scheme) in server.proxy_addresses().iter().zip(["http", "https"]) {
        err!("  Proxy       {scheme}://{address}/");
    }
    err!("  Admin       {admin}/admin/proxy/status  {admin}/docs");
    err!("  WebSocket   {}  (for helios proxy status --url ...)", server.ws_url());
    err!("  Health      {admin}/health  {admin}/ready  {admin}/metrics");
}
