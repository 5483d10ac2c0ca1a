//! `helios check-config`: validates the configuration.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;

use super::serve::{ServeArgs, ServeProfile, load};
use crate::app::{Helios, dry_run};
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
    out!("the configuration is fine");
    Ok(ExitCode::SUCCESS)
}
