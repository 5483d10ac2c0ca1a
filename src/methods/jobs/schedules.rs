//! Schedules: `jobs:schedule`, `jobs:unschedule` and `jobs:schedules`.

use serde_json::value::to_raw_value;
use serde_json::{Value, json};

use super::super::errors;
use super::JobDeps;
use super::enqueue::check_type;
use super::ownership::owner_of;
use crate::api::{
    ANSWER_BYTES_MAX, JobSchedule, JobScheduleRemoved, JobSchedules, JobsScheduleParams, JobsSchedulesParams,
    JobsUnscheduleParams, json_bytes,
};
use accounts::AuditEntry;
use jobs::Schedule;
use session::dispatch::{Context, MethodError};

/// The most schedules of one page.
const LIMIT_MAX: usize = 500;

/// The largest payload in an audit record, in bytes. A thousand records are sealed in one commit.
const AUDITED_PAYLOAD_MAX: usize = 8 << 10;

pub(super) async fn set(
    ctx: Context,
    deps: JobDeps,
    params: JobsScheduleParams,
) -> Result<JobSchedule, MethodError> {
    check_type(&params.r#type)?;
    let payload = to_raw_value(&params.payload).map_err(|error| MethodError::invalid([error]))?;
    let schedule = Schedule {
        name: params.name,
        cron: params.cron,
        timezone: params.timezone.unwrap_or_else(|| "UTC".to_owned()),
        kind: params.r#type,
        payload,
        priority: params.priority,
        max_attempts: params.max_attempts,
        missed: params.missed,
        paused: params.paused,
        next_at: None,
        last_at: None,
        fired: 0,
        created_at: 0,
        created_by: ctx.principal().name().map(str::to_owned),
        owner: Some(owner_of(&ctx.principal())),
    };
    let target = format!("schedule:{}", schedule.name);
    let before = deps.queue.schedule(&schedule.name).ok().map(audited);
    let entry = AuditEntry::done("job.schedule", target).with_change(before, Some(audited(schedule.clone())));
    schedule.check().map_err(|error| errors::queue(&error))?;
    deps.trail.record(&ctx, entry).await?;
    let set = deps.queue.set_schedule(schedule).await.map_err(|error| errors::queue(&error))?;
    Ok(set.into())
}

pub(super) async fn remove(
    ctx: Context,
    deps: JobDeps,
    params: JobsUnscheduleParams,
) -> Result<JobScheduleRemoved, MethodError> {
    let before = deps.queue.schedule(&params.name).map_err(|error| errors::queue(&error))?;
    let entry = AuditEntry::done("job.unschedule", format!("schedule:{}", params.name));
    deps.trail.record(&ctx, entry.with_change(Some(audited(before)), None)).await?;
    deps.queue.remove_schedule(params.name).await.map_err(|error| errors::queue(&error))?;
    Ok(JobScheduleRemoved { removed: true })
}

/// A schedule as the audit log has it: a large payload is replaced by its size and its hash.
fn audited(schedule: Schedule) -> Value {
    let payload = schedule.payload.get().as_bytes();
    let digest = (payload.len() > AUDITED_PAYLOAD_MAX)
        .then(|| json!({ "bytes": payload.len(), "blake3": blake3::hash(payload).to_string() }));
    let mut fields = json!(JobSchedule::from(schedule));
    if let Some(digest) = digest {
        fields["payload"] = digest;
    }
    fields
}

pub(super) async fn list(
    _: Context,
    deps: JobDeps,
    params: Option<JobsSchedulesParams>,
) -> Result<JobSchedules, MethodError> {
    let JobsSchedulesParams { name, cursor, limit } = params.unwrap_or_default();
    let limit = limit.unwrap_or(LIMIT_MAX).clamp(1, LIMIT_MAX);
    let wanted = |schedule: &Schedule| {
        name.as_ref().is_none_or(|name| schedule.name == *name)
            && cursor.as_ref().is_none_or(|cursor| schedule.name > *cursor)
    };
    let (mut schedules, mut last, mut bytes) = (Vec::new(), None, 0);
    for schedule in deps.queue.schedules().into_iter().filter(wanted) {
        let (name, listed) = (schedule.name.clone(), JobSchedule::listed(schedule));
        bytes += json_bytes(&listed);
        if last.is_some() && (schedules.len() == limit || bytes > ANSWER_BYTES_MAX) {
            return Ok(JobSchedules { schedules, cursor: last });
        }
        schedules.push(listed);
        last = Some(name);
    }
    Ok(JobSchedules { schedules, cursor: None })
}
