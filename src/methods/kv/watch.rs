//! `kv:watch` and `kv:unwatch`: notifies a session of every change below a prefix, in order and
//! without gaps.

use std::rc::Rc;
use std::time::{Duration, Instant};

use futures_util::FutureExt;
use serde::Serialize;
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio_util::sync::CancellationToken;

use super::super::errors;
use super::read::{LIMIT, LIMIT_MAX, fitting};
use super::target::KvDeps;
use super::values::KvChange;
use super::watch_limits::{WatchLimits, unregister_watch};
use super::{CHANGES, ENDED, READ, stored};
use crate::api::{Ended, KvUnwatchParams, KvWatch, KvWatchParams};
use base::TimeSlice;
use identity::Principal;
use session::RetainedBytes;
use session::dispatch::{Context, MethodError, SendError, Starling};
use store::{Change, Key, StorePosition, Watch, WatchError, WatchEvent};

/// How often a watch without changes reports its position, so that the client can resume from
/// there.
const PROGRESS: Duration = Duration::from_secs(10);

/// How long a watch that is behind waits for its client.
const CATCH_UP_MAX: Duration = Duration::from_secs(10);

/// The size of its waiting commits from which a watch takes turns with others.
const LARGE_BYTES: usize = 64 * 1024;

/// About the memory of a watch, and how often its key is kept beside that.
const WATCH_BYTES: usize = 3 << 10;
const KEY_COPIES: usize = 3;

thread_local! {
    /// The time slice that such watches of a thread share.
    static SLICE: Rc<Mutex<TimeSlice>> = Rc::new(Mutex::new(TimeSlice::begin()));
}

/// A notification about a commit.
#[derive(Serialize)]
struct KvChanges<'a> {
    watch: u64,
    position: String,
    revision: u64,
    at: u64,
    changes: &'a [KvChange],
}

/// Starts a watch. Notifications are sent after the answer.
pub(super) async fn watch(
    ctx: Context,
    deps: KvDeps,
    params: KvWatchParams,
    limits: WatchLimits,
) -> Result<KvWatch, MethodError> {
    let from = params.from.as_deref().map(str::parse::<StorePosition>).transpose();
    let from = from.map_err(|text| MethodError::invalid([format!("/from: {text}")]))?;
    if params.key.is_some() && !params.prefix.is_empty() {
        return Err(MethodError::invalid(["/key: cannot be combined with prefix".to_owned()]));
    }
    let only = params.key.as_deref().map(stored);
    let prefix = only.clone().unwrap_or_else(|| stored(&params.prefix));
    let limit = deps.store.options().key_bytes_max.0;
    if prefix.len() > limit {
        let place = if only.is_some() { "key" } else { "prefix" };
        return Err(MethodError::invalid([format!("/{place}: is longer than a key may be ({limit} bytes)")]));
    }
    // The client may load another page while plugins decide.
    let ended = ctx.starling().page_ended().child_token();
    let command = if only.is_some() { "GET" } else { "SCAN" };
    deps.check_read(&ctx, &deps.get(&ctx, None, READ)?, command, only.as_deref()).await?;
    let number = limits.register_watch(&ctx, &ended)?;
    let started = match from {
        Some(_) => deps.store.watch(&prefix, from).map(|watch| (watch, None)),
        None => deps.store.watch_with_snapshot(&prefix).map(|(watch, view)| (watch, Some(view))),
    };
    let (watch, snapshot) = started.map_err(|error| {
        unregister_watch(ctx.starling(), number);
        errors::watch(&error)
    })?;
    let position = watch.position().to_string();
    let mut answer = KvWatch { watch: number, position, entries: None, cursor: None };
    if let Some(view) = snapshot {
        let limit = params.limit.unwrap_or(LIMIT).clamp(1, LIMIT_MAX);
        let mut page = deps.rules.page(&ctx.principal(), &view, [prefix.as_ref(), b""], limit);
        if let Some(only) = &only {
            page.entries.retain(|(key, _)| **key == **only);
            page.next = None;
        }
        let (entries, cursor) = fitting(page, view.now_ms(), true, ctx.starling().dialect().codec);
        (answer.entries, answer.cursor) = (Some(entries), Some(cursor));
    }
    let bytes = WATCH_BYTES + KEY_COPIES * prefix.len();
    ctx.starling().extensions().with(|RetainedBytes(retained)| *retained += bytes);
    actix_rt::spawn(run_watch(ctx, deps, watch, (number, bytes), ended, only));
    Ok(answer)
}

/// Ends a watch.
pub(super) fn unwatch(ctx: &Context, params: &KvUnwatchParams) -> Ended {
    Ended { ended: unregister_watch(ctx.starling(), params.watch) }
}

/// Sends changes to the session until the watch, the session or its page ends.
async fn run_watch(
    ctx: Context,
    deps: KvDeps,
    mut watch: Watch,
    (number, bytes): (u64, usize),
    ended: CancellationToken,
    only: Option<Key>,
) {
    let (starling, admitted) = (ctx.starling().clone(), ctx.principal());
    let send = async {
        ctx.answer_sent().await;
        drop(ctx);
        let end = send_changes(&starling, &admitted, &deps, &mut watch, number, only.as_ref()).await;
        // Its commits must not stay in memory while the client is away.
        drop(watch);
        if let Some((reason, position)) = end {
            report_end(
                &starling,
                json!({ "watch": number, "reason": reason, "position": position.to_string() }),
            )
            .await;
        }
    };
    tokio::select! {
        biased;
        () = ended.cancelled() => {}
        () = send => {}
    }
    starling.extensions().with(|RetainedBytes(retained)| *retained = retained.saturating_sub(bytes));
    unregister_watch(&starling, number);
}

/// Waits for the client if its replay buffer is full, unless the session reports that as a gap.
async fn report_end(starling: &Starling, end: Value) {
    let mut presence = starling.presence();
    while starling.notify(ENDED, &end).is_err() && !starling.dialect().extensions {
        if presence.changed().await.is_err() {
            return;
        }
    }
}

/// Sends changes until that fails. Returns why and where, if the client is to be told.
async fn send_changes(
    starling: &Starling,
    admitted: &Principal,
    deps: &KvDeps,
    watch: &mut Watch,
    number: u64,
    only: Option<&Key>,
) -> Option<(&'static str, StorePosition)> {
    let (mut reported, mut behind_since) = (Instant::now(), None);
    loop {
        let before = watch.position();
        let next = next_event(watch, starling).await;
        if let Ok(event) = &next {
            pace(watch, starling, event, &mut behind_since).await;
        }
        // The caller may have lost the permission since the watch began.
        let principal = starling.principal();
        if !deps.may(&principal, READ) {
            return Some(("permission", before));
        }
        let mut event = match next {
            Ok(event) => event,
            Err(reason) => return Some((reason_code(&reason), watch.position())),
        };
        let is_for = |reader, key: &Key| only.is_none_or(|it| it == key) && deps.rules.may_read(reader, key);
        let is_revoked = |key| is_for(admitted, key) && !is_for(&principal, key);
        if !std::ptr::eq(admitted, &*principal)
            && event.changes.iter().filter_map(Change::key).any(is_revoked)
        {
            return Some(("permission", before));
        }
        event.changes.retain(|change| change.key().is_none_or(|key| is_for(&principal, key)));
        // Without changes for this caller, the notification only reports the position.
        if event.changes.is_empty() && (reported.elapsed() < PROGRESS || !starling.is_connected()) {
            continue;
        }
        reported = Instant::now();
        match notify(starling, number, &event) {
            Ok(()) => {}
            // Even without its values, the commit is too large for a message.
            Err(SendError::Encode(_)) => return Some(("too large", watch.position())),
            // The client is away or too slow. With our extensions, its session reports the gap.
            Err(_) => return (!starling.dialect().extensions).then_some(("lagged", before)),
        }
    }
}

/// Waits for room in the outbox. Further commits stay in memory meanwhile, so a client that is
/// behind for too long is treated as any slow consumer.
async fn pace(watch: &Watch, starling: &Starling, event: &WatchEvent, behind_since: &mut Option<Instant>) {
    let left = CATCH_UP_MAX.saturating_sub(behind_since.get_or_insert_with(Instant::now).elapsed());
    if !left.is_zero() {
        let bytes = event.changes.iter().map(encoded_bytes).sum();
        let _ = tokio::time::timeout(left, starling.wait_for_room(bytes)).await;
    }
    if watch.wait_for_backlog().now_or_never().is_none() {
        *behind_since = None;
    }
}

/// At most how long a change is in a message. In JSON, a control character takes six bytes.
fn encoded_bytes(change: &Change) -> usize {
    let value = match change {
        Change::Put { value, .. } | Change::Emit { data: value, .. } => value.as_bytes(),
        _ => &[],
    };
    2 * change.bytes() + 4 * value.iter().filter(|byte| byte.is_ascii_control()).count()
}

/// Waits for the next commit, or for the time to report a newer position. A large commit wakes all
/// its watches at once, so they take turns, between which the thread serves its sockets.
async fn next_event(watch: &mut Watch, starling: &Starling) -> Result<WatchEvent, WatchError> {
    loop {
        let next = match tokio::time::timeout(PROGRESS, watch.wait_for_backlog()).await {
            Ok(bytes) => {
                if bytes >= LARGE_BYTES {
                    SLICE.with(Rc::clone).lock().await.yield_if_used().await;
                }
                watch.try_next()
            }
            Err(_) => starling.is_connected().then(|| watch.caught_up()).flatten().map(Ok),
        };
        if let Some(next) = next {
            return next;
        }
    }
}

/// Sends the changes of a commit, without their values if they are too large for one message.
fn notify(starling: &Starling, watch: u64, event: &WatchEvent) -> Result<(), SendError> {
    let WatchEvent { position, revision, at, .. } = *event;
    let mut reported: Vec<KvChange> = event.changes.iter().map(KvChange::of).collect();
    let send = |reported: &[KvChange]| {
        let data = KvChanges { watch, position: position.to_string(), revision, at, changes: reported };
        starling.notify_at(CHANGES, &data, at)
    };
    match send(&reported) {
        Err(SendError::Encode(_)) => {
            reported.iter_mut().for_each(KvChange::omit_value);
            send(&reported)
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
