//! `helios limits`: the token buckets of clients on a running server.

use std::process::ExitCode;

use clap::{Args, Subcommand};

use super::server::ServerArgs;
use crate::api::{self, LimitBucket};

/// Shows how much a client may still do under a rate limit, and gives it a full bucket again. Needs
/// the permission admin:limits.
#[derive(Args, Debug)]
pub(super) struct LimitsArgs {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Prints the bucket of a client as JSON.
    Get(Bucket),
    /// Fills the bucket of a client.
    Reset(Bucket),
}

#[derive(Args, Debug)]
struct Bucket {
    /// The name of the policy, as in the section [limits.policies] of the configuration.
    policy: String,
    /// The client: user:ID, name:NAME, address:ADDRESS or all.
    client: String,
}

pub(super) fn run(LimitsArgs { command, server }: LimitsArgs) -> anyhow::Result<ExitCode> {
    let params = |Bucket { policy, client }| LimitBucket { policy, client };
    match command {
        Command::Get(bucket) => server.print(api::LIMITS_GET.with(&params(bucket))),
        Command::Reset(bucket) => server.print(api::LIMITS_RESET.with(&params(bucket))),
    }
}
