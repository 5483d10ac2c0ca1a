//! `helios aof`: checks and repairs the append-only file (the write-ahead log) and its snapshots.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, Subcommand};

use super::file_owner::warn_of_foreign_files;
use super::progress::during;
use store::tools::{self, CheckReport, FileReport, Repair};

/// Checks and repairs the append-only files and snapshots of a store whose server is not running.
#[derive(Args, Debug)]
pub(super) struct AofArgs {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Verifies every byte of the files and reports damage. Changes nothing.
    ///
    /// The exit code is 0 if all files are intact and a server can start with them, otherwise 1.
    Check {
        /// The data directory, or one file in it.
        path: PathBuf,
        /// Prints the report as JSON.
        #[arg(long)]
        json: bool,
    },
    /// Shows how to repair a damaged store so that a server can start with it. Changes files only
    /// with --write.
    ///
    /// The parts that are cut off are kept in the same directory, in files ending in .corrupt-1,
    /// .corrupt-2 and so on.
    Repair {
        /// The data directory.
        dir: PathBuf,
        /// Carries out the repair.
        #[arg(long)]
        write: bool,
        /// Prints the report as JSON.
        #[arg(long)]
        json: bool,
    },
}

pub(super) fn run(args: &AofArgs) -> anyhow::Result<ExitCode> {
    match &args.command {
        Command::Check { path, json } => {
            let report = during(path, || tools::check(path))?;
            if *json {
                out!("{}", serde_json::to_string_pretty(&report)?);
            } else {
                print_report(&report)?;
            }
            let whole = report.starts && report.files.iter().all(|file| file.damage.is_none());
            Ok(if whole { ExitCode::SUCCESS } else { ExitCode::FAILURE })
        }
        Command::Repair { dir, write, json } => {
            let repair = during(dir, || tools::repair(dir, *write))?;
            warn_of_foreign_files(dir);
            if *json {
                out!("{}", serde_json::to_string_pretty(&repair)?);
            } else {
                print_repair(&repair)?;
            }
            Ok(ExitCode::SUCCESS)
        }
    }
}

fn print_report(report: &CheckReport) -> anyhow::Result<()> {
    for file in &report.files {
        let FileReport { file: name, bytes, records, damage, .. } = file;
        out!("{name}  {bytes} bytes  {records} records");
        if let Some(damage) = damage {
            out!("  damaged at byte {}, line {}: {}", damage.offset, damage.line, damage.reason);
            out!("  {:?}", damage.excerpt);
            match (damage.line, damage.records_behind) {
                (0, _) => out!("  a server falls back to the previous snapshot, if there is one"),
                (_, 0) if damage.cut_off => out!("  no intact records follow: the last write was cut off"),
                (_, 0) => out!("  no intact records follow: it was the last record"),
                (_, records) => out!("  {records} intact records follow"),
            }
            for damage in &file.further {
                out!("  also damaged at byte {}, line {}", damage.offset, damage.line);
            }
        }
    }
    out!("{}", report.message);
    if let (Some(revision), Some(keys)) = (report.revision, report.keys) {
        out!("revision {revision}, {keys} keys");
    }
    Ok(())
}

fn print_repair(repair: &Repair) -> anyhow::Result<()> {
    match (repair.actions.is_empty(), repair.written) {
        (true, _) if repair.left.is_empty() => out!("there is nothing to repair"),
        (true, _) => {}
        (false, true) => out!("repaired:"),
        (false, false) => out!("--write would do this:"),
    }
    for action in &repair.actions {
        out!("  {action}");
    }
    for left in &repair.left {
        out!("cannot be repaired: {left}");
    }
    if let (Some(revision), Some(keys)) = (repair.revision, repair.keys) {
        out!("a server starts with it: revision {revision}, {keys} keys");
    }
    Ok(())
}
