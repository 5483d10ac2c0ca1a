//! `helios worker`: a worker process with built-in handlers.

mod handlers;
mod shell;
mod socket_worker;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;

use self::handlers::Handlers;
use self::socket_worker::SocketWorker;
use super::server::ServerArgs;
use base::DurationOption;

/// Runs jobs of a server with built-in handlers, until it is stopped.
///
/// The types are noop, echo, sleep {ms}, kv.set {key, value, ttlMs}, topic.publish {topic, data}
/// (durable topics), benchmark.run {experiment}; with --http-host also http.post and
/// webhook.deliver {url, headers, body}; with --backup-dir backup.create; with --shell also shell
/// {command}. SIGTERM shuts down gracefully: running jobs may finish for --grace, and the rest is
/// released.
#[derive(Args, Debug)]
pub(super) struct WorkerArgs {
    /// The name of the worker. A later worker with the same name takes over its leases.
    #[arg(long, value_name = "NAME")]
    worker_id: Option<String>,
    /// How many jobs run at the same time.
    #[arg(long, value_name = "NUMBER", default_value_t = 4)]
    concurrency: usize,
    /// Accepts only jobs of this type; may be repeated.
    #[arg(long = "type", value_name = "TYPE")]
    types: Vec<String>,
    /// How long to wait after a failed attempt to connect, unless jobs are running. Jobs are
    /// pushed, so nothing is polled.
    #[arg(long, value_name = "SPAN", default_value = "5s")]
    poll_interval: DurationOption,
    /// Graceful shutdown: how long running jobs may take to finish.
    #[arg(long, value_name = "SPAN", default_value = "30s")]
    grace: DurationOption,
    /// A host, or a host and port, that http.post and webhook.deliver may send to. Without a port
    /// it means the default port of http or https; "*" allows every address. Callers that may
    /// enqueue jobs choose the address.
    #[arg(long = "http-host", value_name = "HOST[:PORT]")]
    http_hosts: Vec<String>,
    /// The secret that signs webhooks: the header X-Helios-Signature is "sha256=" and the
    /// HMAC-SHA256 of the body in hexadecimal digits.
    #[arg(long, value_name = "SECRET", env = "HELIOS_WEBHOOK_SECRET", hide_env_values = true)]
    webhook_secret: Option<String>,
    /// The directory for the backups of backup.create.
    #[arg(long, value_name = "DIR")]
    backup_dir: Option<PathBuf>,
    /// The data directory that backup.create copies: that of the server, on the same machine.
    #[arg(long, value_name = "DIR", default_value = "data")]
    data_dir: PathBuf,
    /// Enables jobs of the type shell. Callers that may enqueue jobs can then run any command as
    /// the user of this process.
    #[arg(long)]
    shell: bool,
    #[command(flatten)]
    server: ServerArgs,
}

pub(super) fn run(args: WorkerArgs) -> anyhow::Result<ExitCode> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let handlers = Handlers {
        http_hosts: args.http_hosts,
        webhook_secret: args.webhook_secret,
        backup_dir: args.backup_dir,
        data_dir: args.data_dir,
        shell: args.shell,
    };
    let known = handlers.types();
    let types: Vec<String> = match args.types.is_empty() {
        true => known.iter().map(|kind| (*kind).to_owned()).collect(),
        false => args.types,
    };
    if let Some(unknown) = types.iter().find(|kind| !known.contains(&kind.as_str())) {
        anyhow::bail!("there is no handler for {unknown} here: there are {}", known.join(", "));
    }
    let has_given_name = args.worker_id.is_some();
    let name = args.worker_id.unwrap_or_else(|| {
        // In each container the first process has the same number, so a random part keeps the names
        // unique.
        let chance = base::Random::from_system().next_u64() as u32;
        format!("worker-{}-{chance:08x}", std::process::id())
    });
    err!("working as {name} on {}", types.join(", "));
    let types = types.iter().map(|kind| kind.parse()).collect::<Result<_, _>>()?;
    let socket_worker =
        SocketWorker::new(name, has_given_name, types, args.concurrency, handlers, args.server);
    let (every, grace): (Duration, Duration) = (args.poll_interval.get(), args.grace.get());
    let stopped = runtime.block_on(socket_worker.work(every, grace));
    // A blocking thread may still wait for a request or for the lock of the login file.
    runtime.shutdown_timeout(Duration::from_secs(1));
    stopped.map(|()| ExitCode::SUCCESS)
}
