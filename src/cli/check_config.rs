//! `helios check-config`: validates the configuration.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context;
use clap::Args;

use super::serve::{ServeArgs, ServeProfile, load};
use crate::app::{Helios, check_proxy_file, dry_run};
use crate::config::Config;
use crate::gateway::ThreadRuntime;

/// Checks the configuration and reports all problems at once, without starting a server.
#[derive(Args, Debug)]
pub(super) struct CheckConfigArgs {
    /// The configuration file.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
}

pub(super) fn run(args: &CheckConfigArgs) -> anyhow::Result<ExitCode> {
    let config = load(ServeArgs::with_file(args.config.clone()).sources(ServeProfile::Production))?;
    ThreadRuntime::block_on(dry_run(&config, Helios::builder))??;
    check_files(&config)?;
    out!("the configuration is fine");
    Ok(ExitCode::SUCCESS)
}

/// Reads the files that a server needs for its ports.
fn check_files(config: &Config) -> anyhow::Result<()> {
    let atlas = config.atlas.address().map(|_| &config.atlas.tls);
    let proxy = config.proxy.certificates.iter().filter(|_| !config.proxy.listen_tls.is_empty());
    for tls in proxy.chain(atlas).chain([&config.gateway.tls]).filter(|tls| tls.enabled()) {
        tls.certified_key().with_context(|| format!("{} cannot be used", tls.cert.display()))?;
    }
    // Also without `cluster.raft`, which is often a flag.
    if config.cluster.tls.enabled() {
        config.cluster.tls.verify().context("cluster.tls")?;
    }
    Ok(check_proxy_file(&config.proxy)?)
}
