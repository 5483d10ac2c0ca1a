//! `helios admin`: creates the first administrator.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, ensure};
use clap::{Args, Subcommand};

use super::super::offline_store::{self, OfflineStore};
use super::password;
use accounts::{Accounts, AuditCaller, KeyRing};
use store::tools::make_data_dir;

/// Creates administrators while the server is not running.
///
/// On a running server, an existing administrator uses `helios user create NAME --role admin`. The
/// server can also create one when it starts, from HELIOS_ADMIN_USER and HELIOS_ADMIN_PASSWORD.
#[derive(Args, Debug)]
pub(in crate::cli) struct AdminArgs {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Creates an administrator. The password is prompted for, or read from standard input.
    Create {
        /// The username.
        name: String,
        /// The data directory. Created if it does not exist.
        #[arg(long, value_name = "DIR")]
        data_dir: Option<String>,
        /// The configuration file of the server.
        #[arg(long, value_name = "FILE")]
        config: Option<PathBuf>,
    },
}

pub(in crate::cli) fn run(args: AdminArgs) -> anyhow::Result<ExitCode> {
    let Command::Create { name, data_dir, config } = args.command;
    if let Some(directory) = &data_dir {
        let made = make_data_dir(Path::new(directory));
        made.with_context(|| format!("cannot create {directory}"))?;
    }
    let OfflineStore { config, store } = &offline_store::open_or_create(config, data_dir)?;
    let password = password("Password")?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let ring = KeyRing::open(store, &config.tokens).await?;
        let accounts = Accounts::open(store, &ring, &config.auth).await?;
        let made = accounts.ensure_admin(&AuditCaller::cli(), &name, &password).await?;
        store.close().await.context("the store was not closed cleanly")?;
        ensure!(made, "there is a user {name} already");
        out!("{name} is an administrator.");
        Ok(ExitCode::SUCCESS)
    })
}
