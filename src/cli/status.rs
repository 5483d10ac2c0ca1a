//! `helios status` and `helios logs`: how a running server does, and what it says.

use std::process::ExitCode;
use std::time::Duration;

use clap::Args;

use super::login_renewal::LoginRenewal;
use super::server::ServerArgs;
use super::typed::{TypedCalls, parse, print_json, print_json_lines};
use crate::api::{self, LogsListParams, MetricsHistoryParams};
use crate::gateway::ThreadRuntime;

/// Prints the health of a running server and the size of its data, as JSON. Needs the permission
/// admin:metrics.
#[derive(Args, Debug)]
pub(super) struct StatusArgs {
    /// Prints its activity since then instead, one line for each step.
    #[arg(long, value_name = "PERIOD", value_parser = ["5m", "1h", "24h"])]
    history: Option<String>,
    #[command(flatten)]
    server: ServerArgs,
}

/// Prints the latest lines of the log of a running server. Needs the permission admin:logs.
#[derive(Args, Debug)]
pub(super) struct LogsArgs {
    /// Only lines with this text.
    #[arg(default_value = "")]
    contains: String,
    /// The most lines.
    #[arg(long, value_name = "NUMBER", default_value_t = 200)]
    lines: usize,
    /// Goes on with new lines, until the server ends.
    #[arg(long, short)]
    follow: bool,
    #[command(flatten)]
    server: ServerArgs,
}

/// Time between two questions for new lines.
const INTERVAL: Duration = Duration::from_millis(500);

/// The longest wait for an answer.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The most lines of one answer.
const LINES_MAX: usize = 1_000;

pub(super) fn run(args: &StatusArgs) -> anyhow::Result<ExitCode> {
    if let Some(period) = &args.history {
        let params = MetricsHistoryParams { period: parse("period", period)? };
        print_json_lines(&args.server.call(api::METRICS_HISTORY.with(&params))?.samples)?;
        return Ok(ExitCode::SUCCESS);
    }
    let status = args.server.call(api::SYSTEM_STATUS.without_params())?;
    print_json(&status)?;
    Ok(if status.writable { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

pub(super) fn logs(args: &LogsArgs) -> anyhow::Result<ExitCode> {
    ThreadRuntime::block_on(async {
        let mut peer = args.server.connect(TIMEOUT).await?;
        let mut renewal = LoginRenewal::new(&args.server).await;
        let mut params =
            LogsListParams { after: 0, contains: args.contains.clone(), limit: Some(args.lines) };
        loop {
            for line in peer.call(api::LOGS_LIST.with(&params)).await?.lines {
                stream!("{}", line.text.trim_end());
                params.after = line.number;
            }
            if !args.follow {
                return Ok(ExitCode::SUCCESS);
            }
            // All that is new.
            params.limit = Some(LINES_MAX);
            if tokio::time::timeout(INTERVAL, renewal.due()).await.is_ok() {
                renewal.renew(&mut peer).await;
            }
        }
    })?
}
