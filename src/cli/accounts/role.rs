//! `helios role`: manages roles.

use std::process::ExitCode;

use clap::{Args, Subcommand};

use super::super::server::ServerArgs;
use crate::api::{self, OneRole, RolesSetParams, UserAndRole};
use accounts::Role;

/// Manages the roles of a running server. Needs the permission admin:roles; assigning roles needs
/// admin:users.
#[derive(Args, Debug)]
pub(in crate::cli) struct RoleArgs {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Lists all roles.
    List {
        /// Prints the output as JSON.
        #[arg(long)]
        json: bool,
    },
    /// Creates a role, or replaces its permissions.
    Set {
        /// The name of the role.
        name: String,
        /// The permissions it grants, such as kv:get, kv:*, topic:publish:chat.
        permissions: Vec<String>,
        /// A description of the role.
        #[arg(long, default_value = "")]
        description: String,
    },
    /// Deletes a role and removes it from all users who have it.
    Delete {
        /// The name of the role.
        name: String,
    },
    /// Assigns a role to a user.
    Assign(Assignment),
    /// Removes a role from a user.
    Unassign(Assignment),
}

#[derive(Args, Debug)]
struct Assignment {
    /// The user, by name or id.
    user: String,
    /// The name of the role.
    role: String,
}

pub(in crate::cli) fn run(RoleArgs { command, server }: RoleArgs) -> anyhow::Result<ExitCode> {
    let both = |Assignment { user, role }| UserAndRole { user, role };
    match command {
        Command::List { json: true } => server.print(api::ROLES_LIST.without_params()),
        Command::List { json: false } => {
            for Role { name, permissions, description } in
                server.call(api::ROLES_LIST.without_params())?.roles
            {
                out!("{name:16}  {}  {description}", permissions.join(", "));
            }
            Ok(ExitCode::SUCCESS)
        }
        Command::Set { name, permissions, description } => {
            server.print(api::ROLES_SET.with(&RolesSetParams {
                name,
                permissions,
                description: Some(description),
            }))
        }
        Command::Delete { name } => server.print(api::ROLES_DELETE.with(&OneRole { name })),
        Command::Assign(args) => server.print(api::USERS_ASSIGN_ROLE.with(&both(args))),
        Command::Unassign(args) => server.print(api::USERS_UNASSIGN_ROLE.with(&both(args))),
    }
}
