//! `kv:set`, `kv:delete` and `kv:increment`: changes a key.

use serde_json::{Value as Json, json};

use super::target::{KvDeps, WRITE};
use super::{KeyAction, stored};
use crate::api::{KvDeleteParams, KvDeleted, KvIncrementParams, KvSetParams, KvSum, KvWritten};
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError};
use store::{Command, CommandOutcome, Condition, Expiry};

impl KvSetParams {
    /// The key that it changes.
    pub(super) fn key(&self) -> &str {
        &self.key
    }

    pub(super) fn command(self) -> Result<Command, String> {
        let value = self.encoding.read(&self.value).map_err(|text| format!("/value: {text}"))?;
        let expiry = match (self.ttl_ms, self.keep_ttl) {
            (Some(_), true) => return Err("/keepTtl: cannot be combined with ttlMs".to_owned()),
            (Some(0), _) => return Err("/ttlMs: must be more than 0".to_owned()),
            (Some(ms), false) => Expiry::After(ms),
            (None, true) => Expiry::Keep,
            (None, false) => Expiry::Never,
        };
        let condition = match (self.if_version, self.if_exists) {
            (Some(_), true) => return Err("/ifExists: cannot be combined with ifVersion".to_owned()),
            (Some(version), false) => Condition::IfVersion(version),
            (None, true) => Condition::IfPresent,
            (None, false) => Condition::Always,
        };
        Ok(Command::Set { key: stored(&self.key), value, condition, expiry })
    }
}

/// Returns whether the value was set, and the current version of the key.
pub(super) async fn set(ctx: Context, deps: KvDeps, params: KvSetParams) -> Result<KvWritten, MethodError> {
    deps.check(&ctx, params.key(), KeyAction::Write)?;
    let target = deps.get(&ctx, params.universe.as_deref(), WRITE)?;
    let command = params.command().map_err(|text| MethodError::invalid([text]))?;
    let (done, version) = written(&deps.run(&ctx, &target, command).await?);
    Ok(KvWritten { done, version })
}

impl KvDeleteParams {
    /// The key that it changes.
    pub(super) fn key(&self) -> &str {
        &self.key
    }

    pub(super) fn command(self) -> Command {
        let condition = self.if_version.map_or(Condition::Always, Condition::IfVersion);
        Command::Delete { key: stored(&self.key), condition }
    }
}

/// Returns whether the key existed and was deleted.
pub(super) async fn delete(
    ctx: Context,
    deps: KvDeps,
    params: KvDeleteParams,
) -> Result<KvDeleted, MethodError> {
    deps.check(&ctx, params.key(), KeyAction::Write)?;
    let target = deps.get(&ctx, params.universe.as_deref(), WRITE)?;
    let (deleted, version) = written(&deps.run(&ctx, &target, params.command()).await?);
    Ok(KvDeleted { deleted, version })
}

impl KvIncrementParams {
    /// The key that it changes.
    pub(super) fn key(&self) -> &str {
        &self.key
    }

    pub(super) fn command(self) -> Command {
        Command::Increment { key: stored(&self.key), by: self.by.unwrap_or(1), json: true }
    }
}

/// Returns the sum.
pub(super) async fn increment(
    ctx: Context,
    deps: KvDeps,
    params: KvIncrementParams,
) -> Result<KvSum, MethodError> {
    deps.check(&ctx, params.key(), KeyAction::Write)?;
    deps.check_sum(&ctx, params.key())?;
    let target = deps.get(&ctx, params.universe.as_deref(), WRITE)?;
    match deps.run(&ctx, &target, params.command()).await? {
        CommandOutcome::Number(value) => Ok(KvSum { value }),
        CommandOutcome::Written { .. } | CommandOutcome::Read(_) => Err(ErrorCode::InternalError.into()),
    }
}

/// Whether a command has changed its key, and the version that the key has now.
fn written(outcome: &CommandOutcome) -> (bool, u64) {
    match outcome {
        CommandOutcome::Written { done, version, .. } => (*done, *version),
        CommandOutcome::Number(_) | CommandOutcome::Read(_) => (false, 0),
    }
}

/// The result of an operation of a commit.
pub(super) fn result_of(outcome: &CommandOutcome) -> Json {
    match outcome {
        CommandOutcome::Written { done, version, .. } => json!(KvWritten { done: *done, version: *version }),
        CommandOutcome::Number(value) => json!(KvSum { value: *value }),
        CommandOutcome::Read(_) => Json::Null,
    }
}
