//! `helios backup`: backups of the store.

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Args, Subcommand};
use serde_json::json;

use super::backup_staging::{staging_place, with_staging};
use super::file_owner::warn_of_foreign_files;
use super::progress::during;
use super::server::ServerArgs;
use crate::api::{self, BackupsVerifyParams};
use crate::config::{ConfigSources, environment_variables};
use crate::universes;
use backup::{BackupOptions, BackupSource, Backups};
use base::Clock;
use store::tools::{self, Backup, RecoveryTarget};

/// Creates, lists, verifies and restores backups of a store. The server may be running.
///
/// Backups may also be in a bucket, s3://BUCKET/PREFIX, with the environment variables
/// AWS_ENDPOINT_URL, AWS_REGION, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. If
/// HELIOS__BACKUP__KEY is set, they are encrypted. Then, and in a bucket, a new backup gets a name
/// of its own below the given place. `helios serve` makes backups on schedule: see the section
/// [backup] of the configuration.
#[derive(Args, Debug)]
pub(super) struct BackupArgs {
    #[command(subcommand)]
    command: Command,
    /// Prints the output as JSON.
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Copies a store into a new directory. The server may be running.
    Create {
        /// The data directory to back up.
        #[arg(long, value_name = "DIR", default_value = "data")]
        data_dir: PathBuf,
        /// The directory of the new backup, which must be empty or not exist; or a bucket.
        to: String,
    },
    /// Makes a backup on a running server, in the place of its option backup.to. Needs the
    /// permission admin:backups.
    Now {
        #[command(flatten)]
        server: ServerArgs,
    },
    /// Lists the backups in the subdirectories of a directory, or those that a running server has
    /// made.
    List {
        /// The directory or bucket that contains the backups. Without it, the server is asked.
        dir: Option<String>,
        #[command(flatten)]
        server: ServerArgs,
    },
    /// Verifies every byte of a backup.
    Verify {
        /// The backup; or its name alone, as `helios backup list` prints it, and the server
        /// verifies it.
        backup: String,
        #[command(flatten)]
        server: ServerArgs,
    },
    /// Restores a backup into a new data directory.
    Restore {
        /// The backup.
        backup: String,
        /// The new data directory: it must be empty or not exist.
        #[arg(long, value_name = "DIR")]
        data_dir: PathBuf,
        /// Leaves out what was written after this time, such as 2026-12-24T06:30:00Z (point-in-time
        /// recovery).
        #[arg(long, value_name = "TIME")]
        until: Option<jiff::Timestamp>,
        /// Leaves out the commits after this revision.
        #[arg(long, value_name = "REVISION", conflicts_with = "until")]
        until_revision: Option<u64>,
    },
}

pub(super) fn run(args: &BackupArgs) -> anyhow::Result<ExitCode> {
    let print = |verb: &str, backup: &Backup| -> anyhow::Result<()> {
        if args.json {
            out!("{}", serde_json::to_string_pretty(backup)?);
        } else {
            out!("{verb}: {}", summary(backup));
        }
        Ok(())
    };
    match &args.command {
        Command::Create { data_dir, to } => {
            if let Some(backups) = in_parts(to)? {
                // Staging would create it.
                anyhow::ensure!(data_dir.is_dir(), "{}: there is no store here", data_dir.display());
                let source = BackupSource::Files(data_dir.clone());
                let create = move |staging: &Path| backups.create(&source, staging, &Clock::default());
                let made = during(data_dir, || with_staging(data_dir, create))?;
                match args.json {
                    true => out!("{}", json!({ "name": made.name })),
                    false => out!("created: {}/{}", to.trim_end_matches('/'), made.name),
                }
                return Ok(exit_code(made.problem));
            }
            let to = Path::new(to);
            print("created", &during(data_dir, || tools::create_backup(data_dir, to, &Clock::default()))?)?;
            return Ok(exit_code(universes::check_backup(to).err()));
        }
        Command::Now { server } => {
            let made = server.call(api::BACKUPS_CREATE.without_params())?;
            match args.json {
                true => out!("{}", json!(made)),
                false => out!("created: {}", made.name),
            }
            return Ok(exit_code(made.problem));
        }
        Command::List { dir: Some(dir), .. } => list(dir, args.json)?,
        Command::List { dir: None, server } => {
            let known = server.list(api::BACKUPS_LIST, |page| (&mut page.backups, page.total))?;
            if args.json {
                out!("{}", json!(known));
                return Ok(ExitCode::SUCCESS);
            }
            // The newest last, as the backups in a directory.
            for backup in known.backups.iter().rev() {
                out!("{}", backup.name);
            }
        }
        Command::Verify { backup, server }
            if backup::made_at(backup).is_some() && !Path::new(backup).exists() =>
        {
            let found =
                server.call(api::BACKUPS_VERIFY.with(&BackupsVerifyParams { name: backup.clone() }))?;
            match args.json {
                true => out!("{}", json!(found)),
                false => {
                    out!("intact: revision {}, {} keys, {} bytes", found.revision, found.keys, found.bytes)
                }
            }
        }
        Command::Verify { backup, .. } => {
            let (place, name) = place_and_name(backup);
            let intact = match in_parts(place)? {
                Some(backups) => {
                    let verify = move |staging: &Path| backups.verify(&name, staging);
                    during(Path::new(backup), || with_staging(&std::env::temp_dir(), verify))?
                }
                None => during(Path::new(backup), || universes::verify_backup(Path::new(backup)))?,
            };
            print("intact", &intact)?;
        }
        Command::Restore { backup, data_dir, until, until_revision } => {
            let until = until.map(|until| RecoveryTarget::Time(until.as_millisecond().max(0) as u64));
            let until = until.or(until_revision.map(RecoveryTarget::Revision));
            let (place, name) = place_and_name(backup);
            let restored = match in_parts(place)? {
                Some(backups) => {
                    let to = data_dir.clone();
                    let restore = move |staging: &Path| backups.restore(&name, staging, &to, until);
                    during(Path::new(backup), || with_staging(staging_place(data_dir)?, restore))?
                }
                None => during(Path::new(backup), || {
                    tools::restore_backup_until(Path::new(backup), data_dir, until)
                })?,
            };
            warn_of_foreign_files(data_dir);
            print("restored", &restored)?;
            return Ok(exit_code(universes::check_backup(data_dir).err()));
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn list(place: &str, json: bool) -> anyhow::Result<()> {
    if let Some(backups) = in_parts(place)? {
        let names = backups.list()?;
        if json {
            out!("{}", serde_json::to_string_pretty(&names)?);
            return Ok(());
        }
        for name in names {
            out!("{}/{name}", place.trim_end_matches('/'));
        }
        return Ok(());
    }
    let mut found = tools::list_backups(Path::new(place))?;
    // Until a backup of a server is complete, its name begins with a dot.
    let started_at = |path: &Path| backup::made_at(path.file_name()?.to_str()?.strip_prefix('.')?);
    found.retain(|listed| started_at(&listed.path).is_none());
    if json {
        out!("{}", serde_json::to_string_pretty(&found)?);
        return Ok(());
    }
    for listed in found {
        let text = listed.backup.as_ref().map(summary).or(listed.problem).unwrap_or_default();
        out!("{}  {text}", listed.path.display());
    }
    Ok(())
}

/// The place of backups that are not plain directories: a bucket, or encrypted ones.
fn in_parts(place: &str) -> anyhow::Result<Option<Backups>> {
    let config = ConfigSources { environment: environment_variables(), ..ConfigSources::default() }.load()?;
    if !place.starts_with("s3://") && config.backup.key.is_empty() {
        return Ok(None);
    }
    Ok(Some(Backups::open(&BackupOptions { to: place.to_owned(), ..config.backup })?))
}

/// The place of a backup and its name in it.
fn place_and_name(backup: &str) -> (&str, String) {
    let backup = backup.trim_end_matches('/');
    let (place, name) = backup.rsplit_once('/').unwrap_or((".", backup));
    (place, name.to_owned())
}

/// Tells that a universe is incomplete in a backup. The rest of it is usable.
fn exit_code(problem: Option<impl Display>) -> ExitCode {
    problem.inspect(|problem| err!("{problem}")).map_or(ExitCode::SUCCESS, |_| ExitCode::FAILURE)
}

fn summary(backup: &Backup) -> String {
    let bytes: u64 = backup.files.iter().map(|file| file.bytes).sum();
    let at = jiff::Timestamp::from_millisecond(backup.created_at as i64).unwrap_or_default();
    format!("revision {}, {} keys, {bytes} bytes, created {at}", backup.revision, backup.keys)
}
