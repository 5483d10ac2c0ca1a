//! Maps the errors of the crates below to the errors that clients receive. There are no wildcard
//! patterns, so that every new error needs a decision on what a client may learn.

use serde_json::json;

use super::config::ConfigError;
use accounts::KeyRingError;
use hub::{PublishError, SubscribeError};
use jobs::QueueError;
use protocol::ErrorCode;
use research::ResearchError;
use session::SessionSubscribeError;
use session::dispatch::MethodError;
use store::{CommandError, StoreError, WatchError};
use telemetry::CustomMetricError;
use universes::UniverseError;

/// Maps a failure of the store.
pub(super) fn store(error: &StoreError) -> MethodError {
    match error {
        // The causes contain names of files and devices, which belong only in the log.
        StoreError::DiskFull(_) => ErrorCode::DiskFull.into(),
        StoreError::Broken(_) | StoreError::Closed | StoreError::Snapshot(_) => {
            ErrorCode::StoreUnavailable.into()
        }
        // Nothing was done: another node, or this one in a moment, can do it.
        StoreError::NotLeader { .. } => ErrorCode::StoreUnavailable.into(),
        StoreError::OutcomeUnknown => ErrorCode::RequestInterrupted.into(),
        StoreError::Refused(cause) => refusal("/", cause),
    }
}

/// Maps a command that the store has rejected. `place` is its position in the payload.
pub(super) fn refusal(place: &str, refusal: &CommandError) -> MethodError {
    match refusal {
        CommandError::KeyLength { .. }
        | CommandError::ValueLength { .. }
        | CommandError::CommitLength { .. }
        | CommandError::CommitBytes { .. }
        | CommandError::NotANumber
        | CommandError::Overflow => MethodError::invalid([format!("{place}: {refusal}")]),
        CommandError::Quota { limit } => MethodError::of(ErrorCode::QuotaExceeded, refusal.to_string())
            .with_details(&json!({ "limit": limit })),
        CommandError::DiskNearlyFull | CommandError::DeletionTooLarge => {
            MethodError::of(ErrorCode::DiskFull, refusal.to_string())
        }
        CommandError::Declined => ErrorCode::Conflict.into(),
    }
}

/// Maps a failed change of the signing keys.
pub(super) fn key_ring(error: &KeyRingError) -> MethodError {
    match error {
        KeyRingError::Configured => MethodError::of(ErrorCode::Conflict, error.to_string()),
        KeyRingError::Store(error) => store(error),
        KeyRingError::Damaged(_) | KeyRingError::Refused(_) | KeyRingError::Random => {
            tracing::error!(%error, "cannot change the signing key of tokens");
            ErrorCode::StoreUnavailable.into()
        }
    }
}

/// Maps a topic that does not exist or is not accessible.
pub(super) fn topic(error: &SubscribeError) -> MethodError {
    match error {
        SubscribeError::Name(_)
        | SubscribeError::NoTopic(_)
        | SubscribeError::Length { .. }
        | SubscribeError::Patterns(_) => MethodError::invalid([format!("/topic: {error}")]),
        SubscribeError::UnknownNamespace(_) => {
            MethodError::of(ErrorCode::PermissionDenied, error.to_string())
        }
        SubscribeError::TooMany => MethodError::of(ErrorCode::QuotaExceeded, error.to_string()),
        SubscribeError::OwnerUnreachable => MethodError::of(ErrorCode::MethodBusy, error.to_string()),
    }
}

/// Maps a rejected subscription of a session.
pub(super) fn unsubscribed(error: &SessionSubscribeError) -> MethodError {
    match error {
        SessionSubscribeError::Topic(error) => topic(error),
        SessionSubscribeError::TooMany(limit) => MethodError::of(ErrorCode::QuotaExceeded, error.to_string())
            .with_details(&json!({ "limit": limit })),
    }
}

/// Maps a change of the configuration that was refused.
pub(super) fn config(error: &ConfigError) -> MethodError {
    let text = error.to_string();
    match error {
        ConfigError::Invalid(problems) => MethodError::invalid(problems),
        ConfigError::NeedsRestart(keys) => {
            MethodError::of(ErrorCode::Conflict, text).with_details(&json!({ "restart": keys }))
        }
        ConfigError::NoSources => MethodError::of(ErrorCode::Conflict, text),
        ConfigError::UnknownVersion(_) => MethodError::of(ErrorCode::NotFound, text),
        ConfigError::NotStored(reason) => refusal("", reason),
        ConfigError::Store(error) => store(error),
    }
}

/// Maps an operation of research that has failed.
pub(super) fn research(error: &ResearchError) -> MethodError {
    let text = error.to_string();
    match error {
        ResearchError::NotFound(what, _) => {
            MethodError::of(ErrorCode::NotFound, text).with_details(&json!({ "what": what }))
        }
        ResearchError::Invalid { .. } => MethodError::invalid([text]),
        ResearchError::Denied(_) => MethodError::of(ErrorCode::PermissionDenied, text),
        ResearchError::Anonymous => MethodError::of(ErrorCode::Unauthenticated, text),
        ResearchError::Conflict(_) | ResearchError::NoJobs => MethodError::of(ErrorCode::Conflict, text),
        ResearchError::Full(_) => MethodError::of(ErrorCode::QuotaExceeded, text),
        // The log says which key is missing.
        ResearchError::Damaged(..) => {
            tracing::error!(%error, "a research record cannot be read");
            ErrorCode::InternalError.into()
        }
        ResearchError::Queue(error) => queue(error),
        ResearchError::Store(error) => store(error),
    }
}

/// Maps a custom metric that cannot be defined or changed.
pub(super) fn custom_metric(error: &CustomMetricError) -> MethodError {
    let text = error.to_string();
    match error {
        CustomMetricError::Invalid(..) => MethodError::invalid([text]),
        CustomMetricError::Taken(_) => MethodError::of(ErrorCode::Conflict, text),
        CustomMetricError::Unknown(_) => MethodError::of(ErrorCode::NotFound, text),
        CustomMetricError::Full(..) => MethodError::of(ErrorCode::QuotaExceeded, text),
    }
}

/// Maps a rejected publication.
pub(super) fn publish(error: &PublishError) -> MethodError {
    match error {
        PublishError::Topic(error) => topic(error),
        PublishError::Name(_) | PublishError::Mirror(_) => MethodError::invalid([format!("/topic: {error}")]),
        PublishError::TooLarge { .. } | PublishError::Data(_) => {
            MethodError::invalid([format!("/data: {error}")])
        }
        PublishError::NotPortable(_) => MethodError::invalid([error]),
        PublishError::Tags => MethodError::invalid([format!("/tags: {error}")]),
        PublishError::NotPersisted(cause) => cause.code().into(),
        PublishError::NotReplicated => ErrorCode::RequestInterrupted.into(),
        PublishError::Stopped => ErrorCode::ServerDraining.into(),
    }
}

/// Maps a failed operation on universes.
pub(super) fn universe(error: &UniverseError) -> MethodError {
    let text = error.to_string();
    match error {
        UniverseError::Unknown(_) => MethodError::of(ErrorCode::UniverseNotFound, text),
        UniverseError::UnknownCommit(_) => MethodError::of(ErrorCode::SnapshotNotFound, text),
        UniverseError::Invalid { .. } | UniverseError::Path(_) | UniverseError::Materialize(_) => {
            MethodError::invalid([text])
        }
        UniverseError::TooLarge { bytes, limit, .. } => MethodError::of(ErrorCode::ValueTooLarge, text)
            .with_details(&json!({ "bytes": bytes, "limit": limit })),
        UniverseError::TooMany { .. } => MethodError::invalid([format!("/count: {text}")]),
        UniverseError::Full { limit } => {
            MethodError::of(ErrorCode::UniverseLimitExceeded, text).with_details(&json!({ "limit": limit }))
        }
        UniverseError::DiskFull { .. } => MethodError::of(ErrorCode::QuotaExceeded, text),
        UniverseError::Conflicts(conflicts) => {
            let shown = &conflicts[..conflicts.len().min(CONFLICTS_MAX)];
            MethodError::of(ErrorCode::MergeConflict, text)
                .with_details(&json!({ "conflicts": shown, "count": conflicts.len() }))
        }
        UniverseError::VersionMismatch { check, key, version } => {
            MethodError::of(ErrorCode::MergeConflict, text)
                .with_details(&json!({ "check": check, "key": key, "version": version }))
        }
        UniverseError::NotAllowed { path } => {
            MethodError::of(ErrorCode::PermissionDenied, text).with_details(&json!({ "key": path }))
        }
        UniverseError::Busy => ErrorCode::MethodBusy.into(),
        UniverseError::BackingUp => MethodError::of(ErrorCode::MethodBusy, text),
        UniverseError::Store(error) => store(error),
        UniverseError::Refused(error) => refusal("payload", error),
        // The causes contain names of files, which belong only in the log.
        UniverseError::Objects(_) | UniverseError::Damaged(_) => {
            tracing::error!(%error, "cannot read or write the history of universes");
            let text = "The history of universes is damaged or cannot be read: see the server log and run helios aof check";
            MethodError::of(ErrorCode::StoreUnavailable, text)
        }
        UniverseError::Panicked => ErrorCode::InternalError.into(),
        UniverseError::Closed => ErrorCode::ServerDraining.into(),
    }
}

/// Maps a failed operation on the job queue.
pub(super) fn queue(error: &QueueError) -> MethodError {
    let text = error.to_string();
    match error {
        QueueError::Invalid { .. } => MethodError::invalid([text]),
        QueueError::TooLarge { bytes, limit, .. } => MethodError::of(ErrorCode::ValueTooLarge, text)
            .with_details(&json!({ "bytes": bytes, "limit": limit })),
        QueueError::Full { limit } | QueueError::ShareFull { limit } => {
            MethodError::of(ErrorCode::QueueFull, text).with_details(&json!({ "limit": limit }))
        }
        QueueError::TooManySchedules { limit } => {
            MethodError::of(ErrorCode::Conflict, text).with_details(&json!({ "limit": limit }))
        }
        QueueError::Duplicate(id) => {
            MethodError::of(ErrorCode::Conflict, text).with_details(&json!({ "id": id, "duplicate": true }))
        }
        QueueError::NotFound(id) => {
            MethodError::of(ErrorCode::NotFound, text).with_details(&json!({ "what": "job", "id": id }))
        }
        QueueError::NoSchedule(_) => {
            MethodError::of(ErrorCode::NotFound, text).with_details(&json!({ "what": "schedule" }))
        }
        QueueError::LeaseLost(id) => {
            MethodError::of(ErrorCode::LeaseLost, text).with_details(&json!({ "id": id }))
        }
        QueueError::Status { id, status, .. } => {
            MethodError::of(ErrorCode::Conflict, text).with_details(&json!({ "id": id, "status": status }))
        }
        QueueError::WorkerTaken(worker) | QueueError::WorkerSuperseded(worker) => {
            MethodError::of(ErrorCode::Conflict, text).with_details(&json!({ "worker": worker }))
        }
        QueueError::Store(error) => store(error),
        QueueError::Refused(error) => refusal("payload", error),
        QueueError::Closed => ErrorCode::ServerDraining.into(),
    }
}

/// The maximum number of merge conflicts that the error lists. It always contains their total
/// count.
const CONFLICTS_MAX: usize = 100;

/// Maps a watch that cannot start.
pub(super) fn watch(error: &WatchError) -> MethodError {
    match error {
        WatchError::TooOld(position) | WatchError::Ahead(position) | WatchError::Lagged(position) => {
            MethodError::of(ErrorCode::PositionLost, error.to_string())
                .with_details(&json!({ "position": position.to_string() }))
        }
        WatchError::Closed => ErrorCode::StoreUnavailable.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_disk_is_distinguished_from_a_broken_one() {
        let code_of = |error: &StoreError| store(error).code().to_owned();
        assert_eq!(code_of(&StoreError::DiskFull("no space on /dev/x".into())), "DISK_FULL");
        assert_eq!(code_of(&StoreError::Broken("/dev/x".into())), "STORE_UNAVAILABLE");
        assert_eq!(ErrorCode::DiskFull.http_status(), 507);
    }
}
