//! The command line interface (CLI): one file for each subcommand. The doc comments are the help
//! texts.

/// Prints a line to standard error. Failures are ignored: a closed standard error must not stop the
/// command.
macro_rules! err {
    ($($part:tt)*) => { $crate::cli::terminal::err(format_args!($($part)*)) };
}

/// Prints a line of the result to standard output. If the reader has closed it (a broken pipe, as
/// with `| head`), the command still does its work, and has its own exit code.
macro_rules! out {
    ($($part:tt)*) => {
        $crate::cli::terminal::ignore_broken_pipe($crate::cli::terminal::out(format_args!($($part)*)))?
    };
}

/// As `out!`, for a command that only prints, and could go on for long: a broken pipe ends it with
/// exit code 0.
macro_rules! stream {
    ($($part:tt)*) => { $crate::cli::terminal::out(format_args!($($part)*))? };
}

mod accounts;
mod aof;
mod atlas;
mod backup;
mod backup_staging;
mod call;
mod call_errors;
mod check_config;
mod cluster;
mod cluster_node;
mod completions;
mod config;
mod debug;
mod default_config;
mod doctor;
mod error_chain;
mod file_owner;
mod health;
mod jobs;
mod kv;
mod limits;
mod login_file;
mod login_renewal;
mod man;
mod new;
mod offline_store;
mod plugins;
mod progress;
mod proxy;
mod publish;
mod raft_args;
mod research;
mod serve;
mod server;
mod server_signals;
mod service_manager;
mod sessions;
mod status;
mod terminal;
mod terminal_guard;
mod token;
mod top;
mod top_screen;
mod topics;
mod typed;
mod universe;
mod urls;
mod version;
mod worker;

use std::process::ExitCode;

use clap::{Parser, Subcommand};

/// A realtime backend in one binary: methods, topics (pub/sub), sessions, storage and jobs over
/// WebSocket and HTTP.
///
/// Without a subcommand, starts the playground: a server on the loopback interface only, with demo
/// methods and a page at / to call them from.
#[derive(Parser, Debug)]
#[command(name = "helios", version, args_conflicts_with_subcommands = true)]
pub struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    playground: serve::ServeArgs,
}

#[derive(Subcommand, Debug)]
enum Command {
    Serve(serve::ServeArgs),
    New(new::NewArgs),
    Atlas(atlas::AtlasArgs),
    Cluster(cluster::ClusterArgs),
    Kv(kv::KvArgs),
    Aof(aof::AofArgs),
    Backup(backup::BackupArgs),
    Token(token::TokenArgs),
    Admin(accounts::AdminArgs),
    Auth(accounts::AuthArgs),
    User(accounts::UserArgs),
    Role(accounts::RoleArgs),
    Key(accounts::KeyArgs),
    Audit(accounts::AuditArgs),
    Config(config::ConfigArgs),
    CheckConfig(check_config::CheckConfigArgs),
    DefaultConfig(default_config::DefaultConfigArgs),
    Call(call::CallArgs),
    Sub(topics::SubArgs),
    Pub(publish::PubArgs),
    Topics(topics::TopicsArgs),
    Jobs(jobs::JobsArgs),
    Worker(worker::WorkerArgs),
    Universe(universe::UniverseArgs),
    Research(research::ResearchArgs),
    Plugins(plugins::PluginsArgs),
    Proxy(proxy::ProxyArgs),
    Health(health::HealthArgs),
    Status(status::StatusArgs),
    Logs(status::LogsArgs),
    Sessions(sessions::SessionsArgs),
    Limits(limits::LimitsArgs),
    Top(top::TopArgs),
    Doctor(doctor::DoctorArgs),
    Debug(debug::DebugArgs),
    Version(version::VersionArgs),
    Completions(completions::CompletionsArgs),
    Man(man::ManArgs),
}

/// Runs the subcommand of this process. The exit code is 0 for success, 1 for failure and 2 for
/// wrong usage.
pub fn main() -> ExitCode {
    let cli = Cli::parse();
    let done = match cli.command {
        None => serve::run(cli.playground, serve::ServeProfile::Playground),
        Some(Command::Serve(args)) => serve::run(args, serve::ServeProfile::Production),
        Some(Command::New(args)) => new::run(&args),
        Some(Command::Atlas(args)) => atlas::run(args),
        Some(Command::Cluster(args)) => cluster::run(args),
        Some(Command::Kv(args)) => kv::run(args),
        Some(Command::Aof(args)) => aof::run(&args),
        Some(Command::Backup(args)) => backup::run(&args),
        Some(Command::Token(args)) => token::run(args),
        Some(Command::Admin(args)) => accounts::admin(args),
        Some(Command::Auth(args)) => accounts::auth(&args),
        Some(Command::User(args)) => accounts::user(args),
        Some(Command::Role(args)) => accounts::role(args),
        Some(Command::Key(args)) => accounts::key(args),
        Some(Command::Audit(args)) => accounts::audit(args),
        Some(Command::Config(args)) => config::run(args),
        Some(Command::CheckConfig(args)) => check_config::run(&args),
        Some(Command::DefaultConfig(args)) => default_config::run(&args),
        Some(Command::Call(args)) => call::run(&args),
        Some(Command::Sub(args)) => topics::run_sub(args),
        Some(Command::Pub(args)) => publish::run(&args),
        Some(Command::Topics(args)) => topics::run_list(&args),
        Some(Command::Universe(args)) => universe::run(args),
        Some(Command::Research(args)) => research::run(args),
        Some(Command::Plugins(args)) => plugins::run(args),
        Some(Command::Proxy(args)) => proxy::run(args),
        Some(Command::Jobs(args)) => jobs::run(&args),
        Some(Command::Worker(args)) => worker::run(args),
        Some(Command::Health(args)) => health::run(&args),
        Some(Command::Status(args)) => status::run(&args),
        Some(Command::Logs(args)) => status::logs(&args),
        Some(Command::Sessions(args)) => sessions::run(args),
        Some(Command::Limits(args)) => limits::run(args),
        Some(Command::Top(args)) => top::run(&args),
        Some(Command::Doctor(args)) => doctor::run(&args),
        Some(Command::Debug(args)) => debug::run(&args),
        Some(Command::Version(args)) => version::run(&args),
        Some(Command::Completions(args)) => completions::run(&args),
        Some(Command::Man(args)) => man::run(&args),
    };
    done.unwrap_or_else(|error| {
        let closed = |cause: &std::io::Error| cause.kind() == std::io::ErrorKind::BrokenPipe;
        if error.downcast_ref::<std::io::Error>().is_some_and(closed) {
            return ExitCode::SUCCESS;
        }
        err!("error: {}", error_chain::with_causes(&error));
        if let Some(advice) = call_errors::hint(&error) {
            err!("  {advice}");
        }
        ExitCode::FAILURE
    })
}
