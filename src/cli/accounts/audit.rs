//! `helios audit`: lists and verifies the audit log.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, Subcommand};

use super::super::offline_store;
use super::super::server::ServerArgs;
use super::super::terminal::word;
use super::super::typed::{print_json, print_json_lines, time};
use crate::api::{self, AuditListParams};
use accounts::{AuditRecord, verify_audit};

/// Lists and verifies the audit log: who has changed what.
#[derive(Args, Debug)]
pub(in crate::cli) struct AuditArgs {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Lists records of a running server, the newest first. Needs the permission admin:audit.
    List {
        /// The maximum number of records to list.
        #[arg(long, default_value_t = 50)]
        limit: usize,
        /// Only this action, or actions that begin with this text, such as auth.
        #[arg(long)]
        action: Option<String>,
        /// Only actions of the user with this name.
        #[arg(long)]
        user: Option<String>,
        /// Only actions on this target, or on targets that begin with this text, such as user:ann.
        #[arg(long)]
        target: Option<String>,
        /// Prints JSON, one record per line.
        #[arg(long)]
        json: bool,
    },
    /// Verifies the hash chain of the audit log, of a running server or of a data directory. The
    /// exit code is 1 if records were changed or removed.
    ///
    /// Prints the hash of the last record. Keep it in another place to prove later that no record
    /// up to it was changed.
    Verify {
        /// The data directory of a server that is not running.
        #[arg(long, value_name = "DIR")]
        data_dir: Option<String>,
        /// The configuration file of that server.
        #[arg(long, value_name = "FILE")]
        config: Option<PathBuf>,
    },
}

pub(in crate::cli) fn run(args: AuditArgs) -> anyhow::Result<ExitCode> {
    let verified = match args.command {
        Command::List { limit, action, user, target, json } => {
            let params = AuditListParams { action, user, target, ..Default::default() };
            let records = newest(&args.server, params, limit)?;
            if json {
                print_json_lines(&records)?
            } else {
                list(&records)?
            }
            return Ok(ExitCode::SUCCESS);
        }
        Command::Verify { data_dir: None, config: None } => {
            args.server.call(api::AUDIT_VERIFY.without_params())?
        }
        Command::Verify { data_dir, config } => {
            let store = &offline_store::open(config, data_dir)?.store;
            verify_audit(&store.view(), &store.archive()).into()
        }
    };
    print_json(&verified)?;
    Ok(if verified.intact { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Reads pages until there are `limit` records. A filtered page can be empty before the last.
fn newest(
    server: &ServerArgs,
    mut params: AuditListParams,
    limit: usize,
) -> anyhow::Result<Vec<AuditRecord>> {
    let mut records = Vec::new();
    while records.len() < limit {
        params.limit = Some(limit - records.len());
        let page = server.call(api::AUDIT_LIST.with(&params))?;
        records.extend(page.records);
        let Some(before) = page.before else { break };
        params.before = Some(before);
    }
    Ok(records)
}

fn list(records: &[AuditRecord]) -> anyhow::Result<()> {
    for AuditRecord { number, at, caller, action, target, done, .. } in records {
        // The names in failed logins are arbitrary text.
        let [who, action, target] =
            [caller.name.as_deref().unwrap_or(&caller.face), action, target].map(word);
        let done = if *done { "" } else { "  failed" };
        out!("{number:>6}  {}  {who:16}  {action:24}  {target}{done}", time(*at));
    }
    Ok(())
}
