//! `audit:*`: the audit log, which records who has changed what.

use super::admin::{LIMIT, LIMIT_MAX};
use super::{AccountDeps, AccountMethods};
use crate::api::{self, AuditListParams, AuditRecords, AuditVerified, EmptyParams};
use accounts::AuditRecord;
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError, MethodOptions};

pub(super) fn add(to: &mut AccountMethods<'_>) {
    let about = MethodOptions::described;
    to.permission = Some("admin:audit");
    to.method(api::AUDIT_LIST, about("Lists records of the audit log, the newest first.").read_only(), list);
    to.method(
        api::AUDIT_VERIFY,
        about(
            "Verifies the hash chain of the audit log, which shows whether records were changed or removed.",
        )
        .read_only(),
        verify,
    );
    to.permission = None;
}

/// Reads a time as milliseconds since the Unix epoch.
fn time(name: &str, text: Option<&str>) -> Result<Option<u64>, MethodError> {
    let time = text.map(str::parse::<jiff::Timestamp>).transpose();
    let time = time.map_err(|error| MethodError::invalid([format!("/{name}: {error}")]))?;
    Ok(time.map(|time| u64::try_from(time.as_millisecond()).unwrap_or(0)))
}

async fn list(
    _: Context,
    deps: AccountDeps,
    params: Option<AuditListParams>,
) -> Result<AuditRecords, MethodError> {
    let AuditListParams { before, limit, action, user, target, since, until } = params.unwrap_or_default();
    let (since, until) = (time("since", since.as_deref())?, time("until", until.as_deref())?);
    let fits = move |record: &AuditRecord| {
        let is_within =
            since.is_none_or(|since| record.at >= since) && until.is_none_or(|until| record.at < until);
        is_within
            && action.as_ref().is_none_or(|action| is_action(&record.action, action))
            && user.as_ref().is_none_or(|user| {
                record.caller.name.as_ref() == Some(user)
                    || record.caller.user.as_ref().is_some_and(|id| id.to_string() == *user)
            })
            && target.as_ref().is_none_or(|target| record.target.starts_with(target.as_str()))
    };
    let limit = limit.unwrap_or(LIMIT).clamp(1, LIMIT_MAX);
    let audit = deps.accounts.audit().clone();
    let page = actix_rt::task::spawn_blocking(move || audit.page(before, limit, fits)).await;
    let (records, next) = page.map_err(|_| MethodError::from(ErrorCode::InternalError))?;
    Ok(AuditRecords { records, before: next })
}

/// Whether an action such as "user.create" is wanted: by its beginning, or by what was done.
fn is_action(action: &str, wanted: &str) -> bool {
    action.starts_with(wanted) || action.rsplit('.').next() == Some(wanted)
}

async fn verify(_: Context, deps: AccountDeps, _: Option<EmptyParams>) -> Result<AuditVerified, MethodError> {
    let audit = deps.accounts.audit().clone();
    let verified = actix_rt::task::spawn_blocking(move || audit.verify()).await;
    Ok(verified.map_err(|_| MethodError::from(ErrorCode::InternalError))?.into())
}
