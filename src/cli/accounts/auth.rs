//! `helios auth`: registers, logs in and out, and explains permissions.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Context;
use clap::{Args, Subcommand};

use super::super::login_file;
use super::super::server::ServerArgs;
use super::super::typed::print_json;
use super::logout::logout;
use super::password;
use crate::api::{self, AuthExplainParams, Credentials, Explanation, Tokens};

/// Registers accounts, logs in and out, and explains permissions.
///
/// After `helios auth login ann`, all commands for the same server run as ann, until `helios auth
/// logout`. The tokens are saved in your configuration directory, in a file that only you can read,
/// and are renewed automatically.
#[derive(Args, Debug)]
pub(in crate::cli) struct AuthArgs {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Creates an account. The password is prompted for, or read from standard input.
    Register {
        /// The username.
        name: String,
    },
    /// Logs in: the following commands for this server run as this user. The password is prompted
    /// for, or read from standard input.
    Login {
        /// The username.
        name: String,
        /// Prints the access token instead of saving the login. It is valid for a few minutes.
        #[arg(long, conflicts_with_all = ["json", "save"])]
        print_token: bool,
        /// Prints the complete answer of the server as JSON, including the refresh token, instead
        /// of saving the login.
        #[arg(long)]
        json: bool,
        /// Saves the login to this file, for --login and HELIOS_LOGIN.
        #[arg(long, value_name = "FILE", conflicts_with = "json")]
        save: Option<PathBuf>,
    },
    /// Logs out: the server revokes the login, and its file is deleted.
    Logout,
    /// Prints the account that the following commands run as.
    #[command(alias = "me")]
    Whoami,
    /// Explains why a user may or may not call a method. The exit code is 1 if it may not.
    Explain {
        /// The user, by name or id.
        user: String,
        /// The name of the method, such as kv:set.
        method: String,
        /// Prints the output as JSON.
        #[arg(long)]
        json: bool,
    },
}

pub(in crate::cli) fn run(args: &AuthArgs) -> anyhow::Result<ExitCode> {
    let credentials =
        |name: &String| anyhow::Ok(Credentials { username: name.clone(), password: password("Password")? });
    match &args.command {
        Command::Register { name } => args.server.print(api::AUTH_REGISTER.with(&credentials(name)?)),
        Command::Login { name, print_token, json, save } => {
            let tokens = args.server.call_anonymously(api::AUTH_LOGIN.with(&credentials(name)?))?;
            match (json, print_token) {
                (true, _) => print_json(&tokens)?,
                (_, true) => out!("{}", tokens.access_token),
                _ => return save_login(&args.server, save.as_deref(), &tokens),
            }
            Ok(ExitCode::SUCCESS)
        }
        Command::Logout => logout(&args.server),
        Command::Whoami => args.server.print(api::AUTH_ME.without_params()),
        Command::Explain { user, method, json } => {
            let params = AuthExplainParams { user: Some(user.clone()), method: method.clone() };
            let explained = args.server.call(api::AUTH_EXPLAIN.with(&params))?;
            if *json {
                print_json(&explained)?
            } else {
                explain(&explained)?
            }
            Ok(if explained.why.allowed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
        }
    }
}

/// Saves a login to the given file, or to the one that all commands for the server use.
fn save_login(server: &ServerArgs, file: Option<&Path>, tokens: &Tokens) -> anyhow::Result<ExitCode> {
    let name = &tokens.username;
    if let Some(file) = file {
        login_file::save(file, tokens)?;
        out!("Logged in as {name}. To use this login: --login {0}, or HELIOS_LOGIN={0}", file.display());
        return Ok(ExitCode::SUCCESS);
    }
    let file = login_file::default_path(&server.url);
    let file = file.context("there is no home directory to save the login in: use --save FILE")?;
    login_file::save(&file, tokens)?;
    out!("Logged in as {name} at {}.", server.url);
    Ok(ExitCode::SUCCESS)
}

fn explain(Explanation { user, method, why }: &Explanation) -> anyhow::Result<()> {
    let may = if why.allowed { "may" } else { "may not" };
    out!("{user} {may} call {method}: {}", why.reason);
    out!("  permission  {}", why.permission.as_deref().unwrap_or("none"));
    out!("  roles       {}", why.roles.join(", "));
    for by in &why.granted_by {
        out!("  granted by  {} ({})", by.role, by.grant);
    }
    Ok(())
}
