//! `helios jobs schedules`: lists, sets and removes cron schedules.

use clap::Subcommand;

use super::{JobsArgs, parsed, print};
use crate::api::{self, JobSchedule, JobsScheduleParams, JobsSchedulesParams, JobsUnscheduleParams};
use crate::cli::typed::time;
use jobs::MissedRunPolicy;

#[derive(Subcommand, Debug)]
pub(super) enum ScheduleCommand {
    /// Creates or replaces a schedule.
    Set {
        /// The name of the schedule.
        name: String,
        /// The cron expression: minute, hour, day of the month, month, day of the week.
        cron: String,
        /// The type of the jobs to enqueue.
        kind: String,
        /// The payload of the jobs, as JSON.
        #[arg(default_value = "null")]
        payload: String,
        /// The time zone of the cron expression, such as Europe/Berlin.
        #[arg(long, default_value = "UTC")]
        timezone: String,
    },
    /// Removes a schedule. Jobs that it has already enqueued stay.
    Remove {
        /// The name of the schedule.
        name: String,
    },
}

pub(super) fn run(args: &JobsArgs, command: Option<&ScheduleCommand>) -> anyhow::Result<()> {
    match command {
        None => list(args),
        Some(ScheduleCommand::Set { name, cron, kind, payload, timezone }) => {
            let params = JobsScheduleParams {
                name: name.clone(),
                cron: cron.clone(),
                timezone: Some(timezone.clone()),
                r#type: kind.parse()?,
                payload: parsed(payload)?,
                priority: 0,
                max_attempts: None,
                missed: MissedRunPolicy::default(),
                paused: false,
            };
            print(args, &args.server.call(api::JOBS_SCHEDULE.with(&params))?, line)
        }
        Some(ScheduleCommand::Remove { name }) => {
            args.server
                .call(api::JOBS_UNSCHEDULE.with(&JobsUnscheduleParams { name: name.clone() }).untyped())?;
            out!("removed {name}");
            Ok(())
        }
    }
}

fn list(args: &JobsArgs) -> anyhow::Result<()> {
    let mut params = JobsSchedulesParams::default();
    loop {
        let page = args.server.call(api::JOBS_SCHEDULES.with(&params))?;
        page.schedules.iter().try_for_each(|schedule| print(args, schedule, line))?;
        params.cursor = page.cursor;
        if params.cursor.is_none() {
            return Ok(());
        }
    }
}

fn line(JobSchedule { name, cron, timezone, r#type: kind, next_at, .. }: &JobSchedule) -> String {
    format!("{name}  {cron}  {timezone}  {kind}  next {}", next_at.map_or_else(|| "never".to_owned(), time))
}
