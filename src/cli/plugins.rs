//! `helios plugins`: the plugins of a running server.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use serde_json::{Map, Value as Json};

use super::server::ServerArgs;
use super::typed::{print_json, print_json_lines, wire_name};
use crate::api::{self, PluginList, PluginsRecordedParams, PluginsSetParams};
use plugins::PluginStatus;

/// Lists the plugins of a running server, enables them and changes their settings. It needs an
/// administrator's login.
#[derive(Args, Debug)]
pub(super) struct PluginsArgs {
    #[command(subcommand)]
    command: Option<Command>,
    /// Prints the output as JSON.
    #[arg(long, global = true)]
    json: bool,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Lists all plugins with their state.
    List,
    /// Prints a plugin with its permissions, settings and what its calls have done.
    Show {
        /// Its name.
        name: String,
    },
    /// Enables a plugin and grants it the permissions of its manifest.
    Enable {
        /// Its name.
        name: String,
        /// Settings that change, such as max_key_length=128.
        #[arg(value_name = "SETTING=VALUE")]
        settings: Vec<String>,
    },
    /// Disables a plugin.
    Disable {
        /// Its name.
        name: String,
    },
    /// Changes settings of a plugin. Without a value, one has its default again.
    Set {
        /// Its name.
        name: String,
        /// Settings, such as max_key_length=128.
        #[arg(value_name = "SETTING=VALUE", required = true)]
        settings: Vec<String>,
    },
    /// Reads the directory of plugins again.
    Reload,
    /// Prints what a plugin has recorded, one JSON object in each line.
    Recorded {
        /// Its name, such as audit.
        name: String,
        /// How many of the last entries.
        #[arg(long, default_value_t = 100)]
        limit: usize,
    },
}

pub(super) fn run(PluginsArgs { command, json, server }: PluginsArgs) -> anyhow::Result<ExitCode> {
    let set = |name, enabled, settings: &[String]| {
        let params = PluginsSetParams { name, enabled, settings: parsed(settings)?, replace_settings: false };
        anyhow::Ok(PluginList { plugins: vec![server.call(api::PLUGINS_SET.with(&params))?] })
    };
    let listed = match command.unwrap_or(Command::List) {
        Command::List => server.call(api::PLUGINS_LIST.without_params())?,
        Command::Reload => server.call(api::PLUGINS_RELOAD.without_params())?,
        Command::Show { name } => {
            let all = server.call(api::PLUGINS_LIST.without_params())?.plugins;
            let found = all.iter().find(|plugin| plugin.name == name);
            print_json(found.ok_or_else(|| anyhow::anyhow!("there is no plugin \"{name}\""))?)?;
            return Ok(ExitCode::SUCCESS);
        }
        Command::Recorded { name, limit } => {
            let params = PluginsRecordedParams { name, limit: Some(limit) };
            print_json_lines(&server.call(api::PLUGINS_RECORDED.with(&params))?.entries)?;
            return Ok(ExitCode::SUCCESS);
        }
        Command::Enable { name, settings } => set(name, Some(true), &settings)?,
        Command::Disable { name } => set(name, Some(false), &[])?,
        Command::Set { name, settings } => set(name, None, &settings)?,
    };
    if json {
        print_json(&listed)?
    } else {
        list(listed.plugins)?
    }
    Ok(ExitCode::SUCCESS)
}

/// Settings of the command line: values are JSON, or texts.
fn parsed(settings: &[String]) -> anyhow::Result<Map<String, Json>> {
    let read = |setting: &String| {
        let (name, value) = setting
            .split_once('=')
            .ok_or_else(|| anyhow::anyhow!("\"{setting}\" must have the form SETTING=VALUE"))?;
        let value = match value {
            "" => Json::Null,
            value => serde_json::from_str(value).unwrap_or_else(|_| value.into()),
        };
        Ok((name.to_owned(), value))
    };
    settings.iter().map(read).collect()
}

fn list(plugins: Vec<PluginStatus>) -> anyhow::Result<()> {
    out!("{:<16} {:<10} {:<32} DESCRIPTION", "NAME", "STATE", "PERMISSIONS");
    for PluginStatus { name, state, problem, manifest, .. } in plugins {
        let permissions: Vec<_> = manifest.iter().flat_map(|it| &it.permissions).map(wire_name).collect();
        let about = problem.or(manifest.map(|manifest| manifest.description)).unwrap_or_default();
        out!("{name:<16} {:<10} {:<32} {about}", wire_name(state), permissions.join(", "));
    }
    Ok(())
}
