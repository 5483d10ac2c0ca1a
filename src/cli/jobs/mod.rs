//! `helios jobs`: manages the job queue of a running server.

mod schedules;

use std::process::ExitCode;

use anyhow::{Context, bail};
use clap::{Args, Subcommand};
use serde::Serialize;
use serde_json::{Value, json};

use self::schedules::ScheduleCommand;
use super::server::ServerArgs;
use super::typed::{parse, print_json};
use crate::api::{
    self, FinishedJobsParams, JobStats, JobStatus, JobsCancelParams, JobsEnqueueParams, JobsListParams,
    JobsPauseParams, MethodRequest, OneJob,
};
use crate::cli::error_chain::with_causes;
use base::DurationOption;
use jobs::{JobCounts, JobId, Status, WorkerStatus};

/// Manages the job queue of a running server: jobs, the dead-letter queue and schedules.
#[derive(Args, Debug)]
pub(super) struct JobsArgs {
    #[command(subcommand)]
    command: Command,
    /// Prints the output as JSON.
    #[arg(long, global = true)]
    json: bool,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Adds a job to the queue and prints its id.
    Enqueue {
        /// The job type. It selects the handler.
        kind: String,
        /// The payload, as JSON.
        #[arg(default_value = "null")]
        payload: String,
        /// The priority from -100 to 100. Jobs with a higher priority run first.
        #[arg(long, default_value_t = 0, allow_negative_numbers = true)]
        priority: i64,
        /// How long to wait before the job may run, such as 10s.
        #[arg(long, value_name = "SPAN")]
        delay: Option<DurationOption>,
        /// Deduplication id: a second job with the same id is not added while the id is remembered.
        #[arg(long, value_name = "ID")]
        dedup: Option<String>,
    },
    /// Lists jobs, one per line: id, status, type, attempts and the last error.
    List {
        #[command(flatten)]
        filter: TypeFilter,
        /// Only jobs with this status: pending, in_progress, done, failed, dlq or cancelled.
        #[arg(long)]
        status: Option<String>,
        /// Only jobs with this text in their id, payload or error.
        #[arg(long, value_name = "TEXT")]
        search: Option<String>,
        /// The maximum number of jobs to list.
        #[arg(long, default_value_t = 100)]
        limit: usize,
    },
    /// Prints a job and its history as JSON.
    Show {
        /// The id of the job.
        id: String,
    },
    /// Retries jobs that have failed or were cancelled.
    Retry {
        /// The ids of the jobs.
        #[arg(required = true)]
        ids: Vec<String>,
    },
    /// Cancels jobs.
    Cancel {
        /// The ids of the jobs.
        #[arg(required = true)]
        ids: Vec<String>,
        /// The reason, recorded with the jobs.
        #[arg(long)]
        reason: Option<String>,
    },
    /// Lists, replays or purges the dead-letter queue (DLQ): jobs that have used up all attempts.
    Dlq {
        #[command(subcommand)]
        command: Option<DlqCommand>,
        #[command(flatten)]
        filter: TypeFilter,
    },
    /// Pauses a job type: its jobs wait, and those that run go on.
    Pause {
        /// The type.
        kind: String,
    },
    /// Resumes a job type that was paused.
    Resume {
        /// The type.
        kind: String,
    },
    /// Prints the number of jobs by type and status, and the connected workers.
    Stats,
    /// Lists, sets or removes schedules (cron jobs).
    Schedules {
        #[command(subcommand)]
        command: Option<ScheduleCommand>,
    },
}

#[derive(Args, Debug)]
struct TypeFilter {
    /// Only jobs of this type.
    #[arg(long = "type", value_name = "TYPE", global = true)]
    kind: Option<String>,
}

#[derive(Subcommand, Debug)]
enum DlqCommand {
    /// Puts all dead jobs (of the given type) back into the queue.
    Replay,
    /// Deletes all dead jobs (of the given type).
    Purge,
}

pub(super) fn run(args: &JobsArgs) -> anyhow::Result<ExitCode> {
    let server = &args.server;
    match &args.command {
        Command::Enqueue { kind, payload, priority, delay, dedup } => {
            let params = JobsEnqueueParams {
                priority: *priority,
                delay_ms: delay.map(DurationOption::as_ms),
                dedup_id: dedup.clone(),
                ..JobsEnqueueParams::new(kind.parse()?, parsed(payload)?)
            };
            print(args, &server.call(api::JOBS_ENQUEUE.with(&params))?, |made| made.id.to_string())?;
        }
        Command::List { filter, status, search, limit } => {
            let status = status.as_ref().map(|status| parse("status", &status.to_uppercase())).transpose()?;
            list(args, JobsListParams { status, search: search.clone(), ..filter.params()? }, *limit)?;
        }
        Command::Show { id } => return server.print(api::JOBS_GET.with(&OneJob { id: id.parse()? })),
        Command::Retry { ids } => each(server, ids, |id| api::JOBS_RETRY.with(&OneJob { id }))?,
        Command::Cancel { ids, reason } => {
            each(server, ids, |id| api::JOBS_CANCEL.with(&JobsCancelParams { id, reason: reason.clone() }))?;
        }
        Command::Dlq { command, filter } => dead_letters(args, command.as_ref(), filter.params()?)?,
        Command::Pause { kind } | Command::Resume { kind } => {
            let paused = matches!(args.command, Command::Pause { .. });
            let done =
                server.call(api::JOBS_PAUSE.with(&JobsPauseParams { r#type: kind.parse()?, paused }))?;
            print(args, &done, |_| format!("{kind} {}", if paused { "is paused" } else { "runs again" }))?;
        }
        Command::Stats => print(args, &server.call(api::JOBS_STATS.without_params())?, stats_table)?,
        Command::Schedules { command } => schedules::run(args, command.as_ref())?,
    }
    Ok(ExitCode::SUCCESS)
}

impl TypeFilter {
    fn params(&self) -> anyhow::Result<JobsListParams> {
        Ok(JobsListParams { r#type: self.kind.as_deref().map(str::parse).transpose()?, ..Default::default() })
    }
}

fn parsed(text: &str) -> anyhow::Result<Value> {
    serde_json::from_str(text).with_context(|| format!("the payload is not JSON: {text}"))
}

/// Prints an answer as JSON, or as `text` words it.
fn print<A: Serialize>(args: &JobsArgs, answer: &A, text: impl Fn(&A) -> String) -> anyhow::Result<()> {
    if args.json {
        return print_json(answer);
    }
    out!("{}", text(answer));
    Ok(())
}

/// Sends a request for each id. Reports failures one by one, and fails at the end if there were
/// any.
fn each(
    server: &ServerArgs,
    ids: &[String],
    request: impl Fn(JobId) -> MethodRequest<JobStatus>,
) -> anyhow::Result<()> {
    let mut failed = 0;
    for id in ids {
        match parse("job id", id).and_then(|id| server.call(request(id))) {
            Ok(done) => out!("{id} {}", done.status),
            Err(error) => {
                failed += 1;
                err!("{id}: {}", with_causes(&error));
            }
        }
    }
    if failed > 0 { bail!("{failed} of {} requests failed", ids.len()) } else { Ok(()) }
}

/// Jobs per request.
const PAGE: usize = 500;

fn list(args: &JobsArgs, mut params: JobsListParams, mut left: usize) -> anyhow::Result<()> {
    while left > 0 {
        params.limit = Some(left.min(PAGE));
        let page = args.server.call(api::JOBS_LIST.with(&params))?;
        for job in &page.jobs {
            if args.json {
                stream!("{}", json!(job));
                continue;
            }
            let attempts = format!("{}/{}", job.attempts, job.max_attempts);
            let error = job.error.as_deref().and_then(|error| error.lines().next()).unwrap_or_default();
            stream!(
                "{}  {:<11}  {:<24}  {attempts:>5}  {error}",
                job.id,
                job.status.as_str(),
                job.r#type.as_str()
            );
        }
        (left, params.cursor) = (left.saturating_sub(page.jobs.len()), page.cursor);
        if params.cursor.is_none() {
            break;
        }
    }
    Ok(())
}

fn dead_letters(args: &JobsArgs, command: Option<&DlqCommand>, filter: JobsListParams) -> anyhow::Result<()> {
    let (server, all) =
        (&args.server, FinishedJobsParams { r#type: filter.r#type.clone(), ..Default::default() });
    match command {
        None => list(args, JobsListParams { status: Some(Status::Dlq), ..filter }, usize::MAX),
        Some(DlqCommand::Replay) => {
            let done = server.call(api::JOBS_REPLAY.with(&all))?;
            print(args, &done, |done| format!("{} replayed", done.replayed))?;
            done.reason.map_or(Ok(()), |reason| bail!("{} not replayed: {reason}", done.left))
        }
        Some(DlqCommand::Purge) => {
            print(args, &server.call(api::JOBS_PURGE.with(&all))?, |done| format!("{} purged", done.purged))
        }
    }
}

/// The columns of the statistics table.
const COUNTS: [&str; 7] = ["ready", "delayed", "inProgress", "done", "failed", "dlq", "cancelled"];

fn stats_table(stats: &JobStats) -> String {
    let row = |name: &str, &JobCounts { ready, delayed, in_progress, done, failed, dlq, cancelled }| {
        let cells =
            [ready, delayed, in_progress, done, failed, dlq, cancelled].map(|count| format!("{count:>11}"));
        format!("{name:<24}{}", cells.concat())
    };
    let mut lines = vec![format!("{:<24}{}", "type", COUNTS.map(|column| format!("{column:>11}")).concat())];
    lines.extend(stats.types.iter().map(|(kind, counts)| row(kind, counts)));
    lines.push(row("all", &stats.counts));
    for worker in &stats.workers {
        let types = if worker.types.is_empty() { "all types".to_owned() } else { worker.types.join(", ") };
        let away = if worker.away { "disconnected, " } else { "" };
        let WorkerStatus { worker, running, concurrency, .. } = worker;
        lines.push(format!("worker {worker}: {away}{running} of {concurrency} busy, {types}"));
    }
    lines.join("\n")
}
