//! `helios key`: manages API keys.

use std::process::ExitCode;

use clap::{Args, Subcommand};

use super::super::server::ServerArgs;
use crate::api::{self, AuthCreateKeyParams, AuthRevokeKeyParams};
use base::DurationOption;

/// Manages your API keys. Needs a login or an access token: an API key cannot manage keys.
#[derive(Args, Debug)]
pub(in crate::cli) struct KeyArgs {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Lists your API keys.
    List,
    /// Creates an API key. It is printed only once.
    Create {
        /// A name that says what the key is for.
        name: String,
        /// The permissions of the key, such as kv:get or kv:*; "*" grants all permissions that you
        /// have.
        #[arg(required = true)]
        scopes: Vec<String>,
        /// How long the key is valid, such as 30d. Without it, the key is valid until it is
        /// revoked.
        #[arg(long, value_name = "SPAN")]
        ttl: Option<DurationOption>,
    },
    /// Revokes an API key.
    Revoke {
        /// The id of the key.
        id: String,
    },
}

pub(in crate::cli) fn run(KeyArgs { command, server }: KeyArgs) -> anyhow::Result<ExitCode> {
    match command {
        Command::List => server.print(api::AUTH_KEYS.without_params()),
        Command::Create { name, scopes, ttl } => {
            let ttl_ms = ttl.map(DurationOption::as_ms);
            server.print(api::AUTH_CREATE_KEY.with(&AuthCreateKeyParams { name, scopes, ttl_ms }))
        }
        Command::Revoke { id } => server.print(api::AUTH_REVOKE_KEY.with(&AuthRevokeKeyParams { id })),
    }
}
