//! `kv:watch` and `kv:unwatch`: notifies a session of every change below a prefix, in order and
//! without gaps.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use serde_json::json;
use tokio_util::sync::CancellationToken;

use super::super::errors;
use super::read::{LIMIT, LIMIT_MAX, fitting};
use super::target::KvDeps;
use super::values::KvChange;
use super::{CHANGES, ENDED, READ, stored};
use crate::api::{Ended, KvUnwatchParams, KvWatch, KvWatchParams};
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError, SendError, Starling};
use store::{Change, Key, StorePosition, Watch, WatchError, WatchEvent};

/// How often a watch without changes reports its position, so that the client can resume from
/// there.
const PROGRESS: Duration = Duration::from_secs(10);

/// The watches of a session.
#[derive(Default)]
struct Watches {
    next: u64,
    ends: HashMap<u64, CancellationToken>,
}

/// Starts a watch. Notifications are sent after the answer.
pub(super) fn watch(
    ctx: &Context,
    deps: &KvDeps,
    params: &KvWatchParams,
    watches_max: usize,
) -> Result<KvWatch, MethodError> {
    let from = params.from.as_deref().map(str::parse::<StorePosition>).transpose();
    let from = from.map_err(|text| MethodError::invalid([format!("/from: {text}")]))?;
    if params.key.is_some() && !params.prefix.is_empty() {
        return Err(MethodError::invalid(["/key: cannot be combined with prefix".to_owned()]));
    }
    let only = params.key.as_deref().map(stored);
    let prefix = only.clone().unwrap_or_else(|| stored(&params.prefix));
    let (number, ended) = register_watch(ctx.starling(), watches_max)?;
    let started = deps.store.watch(&prefix, from);
    let mut watch = started.map_err(|error| {
        unregister_watch(ctx.starling(), number);
        errors::watch(&error)
    })?;
    let position = watch.position().to_string();
    let mut answer = KvWatch { watch: number, position, entries: None, cursor: None };
    if let Some(view) = watch.snapshot() {
        let limit = params.limit.unwrap_or(LIMIT).clamp(1, LIMIT_MAX);
        let mut page = deps.rules.page(&ctx.principal(), &view, [prefix.as_ref(), b""], limit);
        if let Some(only) = &only {
            page.entries.retain(|(key, _)| **key == **only);
            page.next = None;
        }
        let (entries, cursor) = fitting(page, view.now_ms(), true);
        (answer.entries, answer.cursor) = (Some(entries), Some(cursor));
    }
    actix_rt::spawn(send_changes(ctx.clone(), deps.clone(), watch, number, ended, only));
    Ok(answer)
}

/// Ends a watch.
pub(super) fn unwatch(ctx: &Context, params: &KvUnwatchParams) -> Ended {
    Ended { ended: unregister_watch(ctx.starling(), params.watch) }
}

fn register_watch(starling: &Starling, watches_max: usize) -> Result<(u64, CancellationToken), MethodError> {
    starling.extensions().with(|watches: &mut Watches| {
        if watches.ends.len() >= watches_max {
            let error = MethodError::from(ErrorCode::RequestLimitExceeded);
            return Err(error.with_details(&json!({ "limit": watches_max })));
        }
        watches.next += 1;
        let ended = starling.page_ended().child_token();
        watches.ends.insert(watches.next, ended.clone());
        Ok((watches.next, ended))
    })
}

fn unregister_watch(starling: &Starling, number: u64) -> bool {
    let ended = starling.extensions().with(|watches: &mut Watches| watches.ends.remove(&number));
    ended.is_some_and(|ended| {
        ended.cancel();
        true
    })
}

/// Sends changes to the session until the watch, the session or its page ends.
async fn send_changes(
    ctx: Context,
    deps: KvDeps,
    mut watch: Watch,
    number: u64,
    ended: CancellationToken,
    only: Option<Key>,
) {
    let starling = ctx.starling().clone();
    tokio::select! {
        () = ended.cancelled() => {
            unregister_watch(ctx.starling(), number);
            return;
        }
        () = ctx.answer_sent() => {}
    }
    drop(ctx);
    let mut reported = Instant::now();
    loop {
        let next = tokio::select! {
            biased;
            () = ended.cancelled() => {
                unregister_watch(&starling, number);
                return;
            }
            next = watch.next() => next,
            () = tokio::time::sleep(PROGRESS) => match starling.is_connected().then(|| watch.caught_up()).flatten() {
                Some(progress) => Ok(progress),
                None => continue,
            },
        };
        // The caller may have lost the permission since the watch began.
        if !deps.may(&starling.principal(), READ) {
            let _ = notify_end(&starling, number, &watch, "permission");
            unregister_watch(&starling, number);
            return;
        }
        let sent = match next {
            Ok(mut changes) => {
                let principal = starling.principal();
                let mine = |change: &Change| {
                    let wanted = |key| only.as_ref().is_none_or(|only| only == key);
                    change.key().is_none_or(|key| wanted(key) && deps.rules.may_read(&principal, key))
                };
                changes.changes.retain(mine);
                // Without changes for this caller, the notification only reports the position.
                if changes.changes.is_empty() && (reported.elapsed() < PROGRESS || !starling.is_connected()) {
                    continue;
                }
                reported = Instant::now();
                notify(&starling, number, &changes)
            }
            Err(reason) => {
                let _ = notify_end(&starling, number, &watch, reason_code(&reason));
                unregister_watch(&starling, number);
                return;
            }
        };
        if let Err(SendError::Encode(_)) = sent {
            // Even without its values, the commit is too large for a message.
            let _ = notify_end(&starling, number, &watch, "too large");
            unregister_watch(&starling, number);
            return;
        }
        if let Err(error) = sent {
            // The client is disconnected or too slow; the session has already handled that.
            tracing::debug!(%error, "cannot send a change to a watch");
            unregister_watch(&starling, number);
            return;
        }
    }
}

/// Sends the changes of a commit, without their values if they are too large for one message.
fn notify(starling: &Starling, number: u64, changes: &WatchEvent) -> Result<(), SendError> {
    let mut reported: Vec<KvChange> = changes.changes.iter().map(KvChange::of).collect();
    let send_changes = |reported: &[KvChange]| {
        let data = json!({
            "watch": number,
            "position": changes.position.to_string(),
            "revision": changes.revision,
            "at": changes.at,
            "changes": reported,
        });
        starling.notify_at(CHANGES, &data, changes.at)
    };
    match send_changes(&reported) {
        Err(SendError::Encode(_)) => {
            reported.iter_mut().for_each(KvChange::omit_value);
            send_changes(&reported)
        }
        sent => sent,
    }
}

fn reason_code(reason: &WatchError) -> &'static str {
    match reason {
        WatchError::Lagged(_) => "lagged",
        WatchError::Closed => "closed",
        WatchError::TooOld(_) | WatchError::Ahead(_) => "position lost",
    }
}

fn notify_end(starling: &Starling, number: u64, watch: &Watch, reason: &str) -> Result<(), SendError> {
    let position = watch.position().to_string();
    starling.notify(ENDED, &json!({ "watch": number, "reason": reason, "position": position }))
}
