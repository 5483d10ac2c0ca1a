//! `helios config`: the configuration of a running server.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, anyhow, bail};
use clap::{Args, Subcommand};
use serde_json::{Map, Value as Json};
use toml::Table;

use super::server::ServerArgs;
use super::typed::{print_json, time};
use crate::api::{
    self, ConfigApplied, ConfigChange, ConfigCompareParams, ConfigPurgeParams, ConfigRollbackParams,
    ConfigVersion, OptionChange,
};
use crate::config::{ConfigSources, migrated, read_file};

/// Shows and changes the configuration of a running server. Needs the permission admin:config.
///
/// Options marked with "live" in `helios default-config` change while the server runs. After a
/// restart, its configuration file and its environment count again.
#[derive(Args, Debug)]
pub(super) struct ConfigArgs {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Prints the whole configuration as JSON, without secrets.
    Show,
    /// Lists the options with their manuals, their values and where these come from, as JSON.
    Options {
        /// Only options with this text in their key.
        #[arg(default_value = "")]
        contains: String,
    },
    /// Shows what a new configuration would change, and what needs a restart.
    Diff(NewConfigArgs),
    /// Changes the configuration: completely, or not at all if an option needs a restart.
    ///
    /// Without arguments, the server reads its file and its environment again, as after SIGHUP.
    Apply(NewConfigArgs),
    /// Lists the versions of the running configuration, newest first.
    History {
        /// Prints the output as JSON.
        #[arg(long)]
        json: bool,
    },
    /// Shows what differs between two versions.
    Compare {
        /// The number of a version in `helios config history`.
        from: u64,
        /// The number of another one [default: the newest].
        to: Option<u64>,
    },
    /// Deletes old versions.
    Purge {
        /// How many stay: the newest ones.
        #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u64).range(1..))]
        keep: u64,
    },
    /// Prints a configuration file with the names of this version, also if it is one of a
    /// compatible server.
    ///
    /// Needs no server. Options with another name or no equivalent are listed on standard error.
    Migrate {
        /// The file.
        file: PathBuf,
        /// Writes it back, and keeps the old one beside it as FILE.old.
        #[arg(long)]
        write: bool,
    },
    /// Returns to an earlier version.
    Rollback {
        /// The number of the version in `helios config history`.
        version: u64,
    },
}

#[derive(Args, Debug)]
struct NewConfigArgs {
    /// A configuration file on this machine, instead of that of the server.
    #[arg(conflicts_with = "set")]
    file: Option<PathBuf>,
    /// Sets one option, such as telemetry.log_level=debug. Can be given several times.
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,
}

impl NewConfigArgs {
    fn change(&self) -> anyhow::Result<ConfigChange> {
        if let Some(path) = &self.file {
            let text = read_file(path).map_err(|error| anyhow!("{}: {error}", path.display()))?;
            return Ok(ConfigChange { file: Some(text), values: None });
        }
        let values = self.set.iter().map(|text| assignment(text)).collect::<anyhow::Result<Map<_, _>>>()?;
        Ok(ConfigChange { file: None, values: Some(values).filter(|values| !values.is_empty()) })
    }
}

/// Parses `key=value`. The value is written as in TOML; a text needs no quotes.
fn assignment(text: &str) -> anyhow::Result<(String, Json)> {
    let Some((key, value)) = text.split_once('=') else { bail!("\"{text}\" is not KEY=VALUE") };
    let parsed = format!("value = {value}").parse::<Table>().ok().and_then(|mut table| table.remove("value"));
    let value = match parsed {
        Some(parsed) => serde_json::to_value(parsed)?,
        None => value.into(),
    };
    Ok((key.trim().to_owned(), value))
}

pub(super) fn run(ConfigArgs { command, server }: ConfigArgs) -> anyhow::Result<ExitCode> {
    match command {
        Command::Show => return server.print(api::CONFIG_GET.without_params()),
        Command::Options { contains } => {
            let mut options = server.call(api::CONFIG_OPTIONS.without_params())?.options;
            options.retain(|option| option.key.contains(&contains));
            print_json(&options)?;
        }
        Command::Diff(new) => show(&server.call(api::CONFIG_DIFF.with(&new.change()?))?.changes)?,
        Command::Apply(new) => show_applied(&server.call(api::CONFIG_APPLY.with(&new.change()?))?)?,
        Command::Compare { from, to } => {
            show(&server.call(api::CONFIG_COMPARE.with(&ConfigCompareParams { from, to }))?.changes)?;
        }
        Command::Purge { keep } => {
            let purged =
                server.call(api::CONFIG_PURGE.with(&ConfigPurgeParams { keep: keep.try_into()? }))?;
            out!("{} versions were deleted", purged.deleted);
        }
        Command::Migrate { file, write } => migrate(&file, write)?,
        Command::Rollback { version } => {
            show_applied(&server.call(api::CONFIG_ROLLBACK.with(&ConfigRollbackParams { version }))?)?;
        }
        Command::History { json } => {
            let versions = server.call(api::CONFIG_HISTORY.without_params())?.versions;
            if json { print_json(&versions)? } else { show_history(&versions)? }
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn migrate(file: &Path, write: bool) -> anyhow::Result<()> {
    let place = file.display();
    let text = read_file(file).map_err(|error| anyhow!("{place}: {error}"))?;
    let (migrated, notes) = migrated(&text).map_err(|error| anyhow!("{place}: {error}"))?;
    // It must be one that the server takes.
    ConfigSources { text: Some(text), file: Some(file.to_owned()), ..ConfigSources::default() }.load()?;
    notes.iter().for_each(|note| err!("{note}"));
    if write && notes.is_empty() {
        err!("all names are those of this version");
        return Ok(());
    }
    if !write {
        out!("{}", migrated.trim_end());
        return Ok(());
    }
    if file.extension().is_some_and(|extension| extension != "toml") {
        bail!("{place} is not TOML: write the output to a file that is, without --write");
    }
    let old = PathBuf::from(format!("{place}.old"));
    if old.symlink_metadata().is_ok() {
        bail!("{} must not exist", old.display());
    }
    let write = |path: &Path, bytes: &[u8]| {
        store::disk::write_atomically(path, bytes)
            .with_context(|| format!("{} cannot be written", path.display()))
    };
    write(&old, &std::fs::read(file)?)?;
    write(file, migrated.as_bytes())?;
    err!("the old file, with its comments, is {}", old.display());
    Ok(())
}

fn show(changes: &[OptionChange]) -> anyhow::Result<()> {
    if changes.is_empty() {
        out!("no difference");
    }
    print_changes(changes)
}

fn show_applied(applied: &ConfigApplied) -> anyhow::Result<()> {
    show(&applied.changes)?;
    if let Some(version) = applied.version {
        out!("version {version} is in effect");
    }
    Ok(())
}

fn show_history(versions: &[ConfigVersion]) -> anyhow::Result<()> {
    for ConfigVersion { version, at, source, user, changes, .. } in versions {
        let by = user.as_ref().map(|user| format!(" by {user}")).unwrap_or_default();
        out!("{version:4}  {}  {source}{by}", time(*at));
        print_changes(changes)?;
    }
    Ok(())
}

fn print_changes(changes: &[OptionChange]) -> anyhow::Result<()> {
    for OptionChange { key, before, after, restart } in changes {
        let restart = if *restart { "  (needs a restart)" } else { "" };
        out!("      {key}: {before} -> {after}{restart}");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_old_file_is_written_anew_and_kept() {
        let place = tempfile::tempdir().unwrap();
        let file = place.path().join("helios.toml");
        let old = "[worker]\nmax_attempts = 4\n[gateway]\nlisten = \"127.0.0.1:9000\"\n";
        std::fs::write(&file, old).unwrap();
        migrate(&file, true).unwrap();
        let new: Table = std::fs::read_to_string(&file).unwrap().parse().unwrap();
        assert_eq!(new["jobs"]["max_attempts"].as_integer(), Some(4));
        assert_eq!(new["gateway"]["listen"].as_str(), Some("127.0.0.1:9000"));
        assert_eq!(std::fs::read_to_string(place.path().join("helios.toml.old")).unwrap(), old);
        migrate(&file, true).unwrap();
        std::fs::write(&file, "[worker]\nmax_attempts = 5\n").unwrap();
        assert!(migrate(&file, true).is_err(), "the first file is kept");
        assert_eq!(std::fs::read_to_string(place.path().join("helios.toml.old")).unwrap(), old);
        std::fs::write(&file, "[gateway]\nlisten = 5\n").unwrap();
        assert!(migrate(&file, false).is_err());
    }

    #[test]
    fn values_are_written_as_in_the_file() {
        let of = |text: &str| assignment(text).unwrap();
        assert_eq!(of("telemetry.log_level=debug"), ("telemetry.log_level".into(), json!("debug")));
        assert_eq!(of("connections.max=5").1, json!(5));
        assert_eq!(of("connections.origins=[\"*\"]").1, json!(["*"]));
        assert_eq!(of("gateway.api_window=\"1m\"").1, json!("1m"));
        assert!(assignment("nothing").is_err());
    }
}
