//! `helios user`: manages accounts.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use serde_json::json;

use super::super::server::ServerArgs;
use super::super::typed::time;
use super::password;
use crate::api::{self, OneUser, UsersCreateParams, UsersListParams, UsersSetPasswordParams};

/// Manages the accounts of a running server. Needs the permission admin:users.
#[derive(Args, Debug)]
pub(in crate::cli) struct UserArgs {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Lists all users, one per line.
    List {
        /// Prints JSON, one user per line.
        #[arg(long)]
        json: bool,
    },
    /// Prints a user as JSON.
    Show(UserName),
    /// Creates an account. The password is prompted for, or read from standard input.
    Create {
        /// The username.
        name: String,
        /// A role of the user. Can be given several times. Without it, the user gets the default
        /// role for registrations.
        #[arg(long = "role", value_name = "ROLE")]
        roles: Vec<String>,
    },
    /// Sets a new password and ends all logins of the user.
    Password(UserName),
    /// Disables an account: ends all logins of the user and refuses new ones.
    Disable(UserName),
    /// Enables a disabled account: the user can log in again.
    Enable(UserName),
    /// Ends all logins of a user.
    Logout(UserName),
    /// Deletes an account and its API keys.
    Delete(UserName),
}

#[derive(Args, Debug)]
struct UserName {
    /// The user, by name or id.
    user: String,
}

pub(in crate::cli) fn run(UserArgs { command, server }: UserArgs) -> anyhow::Result<ExitCode> {
    let one = |UserName { user }| OneUser { user };
    match command {
        Command::List { json } => list(&server, json),
        Command::Show(user) => server.print(api::USERS_GET.with(&one(user))),
        Command::Create { name, roles } => {
            let roles = Some(roles).filter(|roles| !roles.is_empty());
            let params = UsersCreateParams { username: name, password: password("Password")?, roles };
            server.print(api::USERS_CREATE.with(&params))
        }
        Command::Password(UserName { user }) => {
            let params = UsersSetPasswordParams { user, password: password("New password")? };
            server.print(api::USERS_SET_PASSWORD.with(&params))
        }
        Command::Disable(user) => server.print(api::USERS_DISABLE.with(&one(user))),
        Command::Enable(user) => server.print(api::USERS_ENABLE.with(&one(user))),
        Command::Logout(user) => server.print(api::USERS_LOGOUT.with(&one(user))),
        Command::Delete(user) => server.print(api::USERS_DELETE.with(&one(user))),
    }
}

fn list(server: &ServerArgs, json: bool) -> anyhow::Result<ExitCode> {
    let mut params = UsersListParams { limit: Some(1_000), ..Default::default() };
    loop {
        let page = server.call(api::USERS_LIST.with(&params))?;
        for user in &page.users {
            if json {
                stream!("{}", json!(user));
                continue;
            }
            let state = if user.disabled { "  disabled" } else { "" };
            let (roles, made) = (user.roles.join(", "), time(user.created_at));
            stream!("{}  {:24}  {roles:24}  {made}{state}", user.id, user.username);
        }
        params.cursor = page.cursor;
        if params.cursor.is_none() {
            return Ok(ExitCode::SUCCESS);
        }
    }
}
