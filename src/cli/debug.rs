//! `helios debug`: collects diagnostics from a running server.

use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context;
use clap::{Args, Subcommand};
use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::{Value as Json, json};

use super::error_chain::with_causes;
use super::server::ServerArgs;
use crate::api::{self, MethodRequest, SystemProfileParams};

/// Collects diagnostics from a running server.
#[derive(Args, Debug)]
pub(super) struct DebugArgs {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Writes a file with versions, configuration, metrics and statistics. It has no secrets, and
    /// neither keys nor payloads; but names of topics and labels of your metrics: look through it
    /// before you publish it.
    Bundle {
        /// The file: JSON, compressed with gzip. `zcat FILE | jq` shows it.
        #[arg(value_name = "FILE", default_value = "helios-debug.json.gz")]
        file: PathBuf,
    },
    /// Records a CPU profile of the server, as collapsed stacks for a flame graph.
    Profile {
        /// The file: tools for flame graphs read it, such as inferno-flamegraph and speedscope.
        #[arg(value_name = "FILE", default_value = "helios-profile.txt")]
        file: PathBuf,
        /// How long to watch, 1 to 20.
        #[arg(long, default_value_t = 10)]
        seconds: u64,
    },
}

/// What is collected: its name in the file, and the method that returns it.
fn parts() -> [(&'static str, MethodRequest<Json>); 8] {
    [
        ("configuration", api::CONFIG_GET.without_params().untyped()),
        ("configurationHistory", api::CONFIG_HISTORY.without_params().untyped()),
        ("metrics", api::SYSTEM_METRICS.without_params().untyped()),
        ("memory", api::SYSTEM_MEMORY.without_params().untyped()),
        ("topics", api::TOPIC_STATS.without_params().untyped()),
        ("jobs", api::JOBS_STATS.without_params().untyped()),
        ("universes", api::UNIVERSE_STATS.without_params().untyped()),
        ("cluster", api::CLUSTER_STATUS.without_params().untyped()),
    ]
}

pub(super) fn run(args: &DebugArgs) -> anyhow::Result<ExitCode> {
    let (file, bytes) = match &args.command {
        Command::Bundle { file } => (file, bundle(&args.server)?),
        Command::Profile { file, seconds } => {
            let params = SystemProfileParams { seconds: *seconds };
            let stacks = args.server.call(api::SYSTEM_PROFILE.with(&params))?.stacks;
            if stacks.is_empty() {
                err!("the server was idle: there are no samples");
            }
            (file, stacks.into_bytes())
        }
    };
    store::disk::replace_file(file, &bytes).with_context(|| format!("cannot write {}", file.display()))?;
    out!("{}", file.display());
    Ok(ExitCode::SUCCESS)
}

fn bundle(server: &ServerArgs) -> anyhow::Result<Vec<u8>> {
    let mut bundle = json!({
        "collectedAt": jiff::Timestamp::now().to_string(),
        "program": env!("CARGO_PKG_VERSION"),
        "system": { "os": std::env::consts::OS, "architecture": std::env::consts::ARCH },
        "ping": server.call(api::SYSTEM_PING.without_params().untyped())?,
    });
    for (name, request) in parts() {
        // A part that is missing is a hint too.
        let part = server.call(request);
        bundle[name] = part.unwrap_or_else(|error| json!({ "error": with_causes(&error) }));
        if let Some(Json::String(error)) = bundle[name].get("error") {
            err!("{name} is missing: {error}");
        }
    }
    if let Some(name) = bundle.pointer_mut("/configuration/auth/admin_user") {
        name.take();
    }
    let versions = bundle.pointer_mut("/configurationHistory/versions").and_then(Json::as_array_mut);
    for name in versions.into_iter().flatten().filter_map(|version| version.get_mut("user")) {
        name.take();
    }
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(&serde_json::to_vec_pretty(&bundle)?)?;
    Ok(encoder.finish()?)
}
