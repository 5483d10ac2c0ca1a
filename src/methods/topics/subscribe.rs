//! `topic:subscribe` and `topic:unsubscribe`.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use serde_json::Value;

use super::super::errors;
use super::access;
use super::latest_request::LatestRequest;
use super::recheck::{recheck, recheck_memberships};
use super::{TopicDeps, session_of};
use crate::api::{
    PresenceCounts, TopicEnded, TopicSubscribe, TopicSubscribeParams, TopicSubscription, TopicSubscriptions,
    TopicUnsubscribeParams, TopicUnsubscribed,
};
use crate::methods::sessions::save_session;
use hub::{Filter, MemberDescription, Position, PositionLost, PresenceGrouping};
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError};
use session::{Session, SessionSubscribeError, SubscribeOptions};

const ABOUT_BYTES_MAX: usize = 1_024;
/// Far from the depth that JSON parsers refuse, because it is read within other messages.
const ABOUT_LEVELS_MAX: usize = 32;

/// The memory of the filters and `about`s of one session. Each topic of a request has a copy.
const OPTION_BYTES_MAX: usize = 4 << 20;

fn names(topic: Option<String>, topics: Option<Vec<String>>) -> Result<Vec<String>, MethodError> {
    match (topic, topics) {
        (Some(topic), None) => Ok(vec![topic]),
        (None, Some(mut topics)) if !topics.is_empty() => {
            let mut seen = HashSet::new();
            topics.retain(|topic| seen.insert(topic.clone()));
            Ok(topics)
        }
        _ => Err(MethodError::invalid(["payload: give either topic or topics"])),
    }
}

/// Subscribes. Missed publications are sent after the answer.
pub(super) async fn subscribe(
    ctx: Context,
    deps: TopicDeps,
    params: TopicSubscribeParams,
) -> Result<TopicSubscribe, MethodError> {
    let single = params.topic.is_some();
    let names = names(params.topic, params.topics)?;
    if params.since.is_some() && !single {
        return Err(MethodError::invalid(["/since: a position belongs to one topic"]));
    }
    let since = params.since.as_deref().map(str::parse::<Position>).transpose();
    let since = since.map_err(|text| MethodError::invalid([format!("/since: {text}")]))?;
    let filter = params.filter.map(Filter::try_from).transpose();
    let filter = filter.map_err(|text| MethodError::invalid([format!("/filter{text}")]))?;
    let limit = deps.hub.options().subscriptions_max;
    if names.len() > limit {
        return Err(errors::unsubscribed(&SessionSubscribeError::TooMany(limit)));
    }
    if params.about.as_ref().is_some_and(|about| about.to_string().len() > ABOUT_BYTES_MAX) {
        return Err(MethodError::invalid([format!("/about: has more than {ABOUT_BYTES_MAX} bytes")]));
    }
    if params.about.as_ref().is_some_and(|about| !has_levels(about, ABOUT_LEVELS_MAX)) {
        return Err(MethodError::invalid([format!("/about: has more than {ABOUT_LEVELS_MAX} levels")]));
    }
    let described_ms = ctx.starling().server().clock.now_ms();
    let about = params.about.map(|about| Arc::new(MemberDescription { about: about.into(), described_ms }));
    let options = SubscribeOptions { filter: filter.unwrap_or_default(), presence: params.presence, about };
    let registered = LatestRequest::register(&ctx, &names);
    let asked_as = ctx.starling().principal();
    for name in &names {
        ctx.unless_draining(access::check_subscription(ctx.starling(), &deps, name)).await??;
    }
    // A position that cannot be checked is not given up: the client tries again with it.
    if let (Err(error), Some(_)) = (deps.hub.preload_since(&names, since).await, since) {
        return Err(errors::topic(&error));
    }
    if !registered.is_latest(&names) {
        let text = "Replaced by a later request of this session for the same topic";
        return Err(MethodError::of(ErrorCode::Conflict, text));
    }
    let session = session_of(&ctx)?;
    let (results, subscribed) = subscribe_all(&deps, &session, &names, since, &options)?;
    // If the identity of the session changed after the access check, the check must be repeated.
    if !Arc::ptr_eq(&asked_as, &ctx.starling().principal()) {
        recheck(&deps, &session, &asked_as);
    }
    recheck_memberships(&deps, &session, names);
    // Publications are held back at most until the answer is sent.
    confirm_after_answer(ctx.clone(), session, subscribed);
    // If the session survives restarts, the client may rely on the subscription only once it is on
    // disk.
    save_session(ctx.starling()).await;
    if !single {
        return Ok(TopicSubscribe::Several(TopicSubscriptions { subscriptions: results }));
    }
    let only = results.into_values().next().ok_or(ErrorCode::InternalError)?;
    Ok(TopicSubscribe::One(only))
}

/// Whether a value has at most so many levels of arrays and objects.
fn has_levels(value: &Value, most: usize) -> bool {
    match value {
        Value::Array(items) => most > 0 && items.iter().all(|item| has_levels(item, most - 1)),
        Value::Object(members) => most > 0 && members.values().all(|member| has_levels(member, most - 1)),
        _ => true,
    }
}

/// Checks that a session can subscribe to all these topics.
fn check(deps: &TopicDeps, before: &[String], names: &[String]) -> Result<(), SessionSubscribeError> {
    names.iter().try_for_each(|name| deps.hub.check_subscribe(name))?;
    let new: BTreeSet<&String> = names.iter().filter(|name| before.binary_search(name).is_err()).collect();
    let max = deps.hub.options().subscriptions_max;
    if before.len() + new.len() > max { Err(SessionSubscribeError::TooMany(max)) } else { Ok(()) }
}

/// Checks that a session has room for these options on all these topics.
fn check_options(session: &Session, names: &[String], options: &SubscribeOptions) -> Result<(), MethodError> {
    let new = options.bytes().saturating_mul(names.len());
    if new == 0 {
        return Ok(());
    }
    let replaced: HashSet<&str> = names.iter().map(String::as_str).collect();
    match new.saturating_add(session.subscription_option_bytes(|topic| replaced.contains(topic))) {
        ..=OPTION_BYTES_MAX => Ok(()),
        bytes => Err(MethodError::invalid([format!(
            "payload: filter and about may take {OPTION_BYTES_MAX} bytes in all subscriptions of a session, not {bytes}"
        )])),
    }
}

/// Subscriptions whose answer is not sent yet: topic and number of each.
pub(in super::super) type Unconfirmed = Vec<(String, u32)>;

/// Subscribes to all topics or to none, by checking them before changing anything. The server may
/// still reach its limit of topics, so existing subscriptions, which begin anew, are changed last.
fn subscribe_all(
    deps: &TopicDeps,
    session: &Arc<Session>,
    names: &[String],
    since: Option<Position>,
    options: &SubscribeOptions,
) -> Result<(BTreeMap<String, TopicSubscription>, Unconfirmed), MethodError> {
    let before = session.subscriptions();
    check(deps, &before, names).map_err(|error| errors::unsubscribed(&error))?;
    check_options(session, names, options)?;
    let (mut results, mut all) = (BTreeMap::new(), Unconfirmed::new());
    let (existing, new): (Vec<_>, Vec<_>) = names.iter().partition(|name| before.binary_search(name).is_ok());
    for name in new.into_iter().chain(existing) {
        match session.subscribe(name, since, options) {
            Ok(subscribed) => {
                let mut about = subscription(name, subscribed.position, subscribed.replay);
                if options.presence {
                    let here = deps.hub.presence(name, PresenceGrouping::Session, None, 0).ok().flatten();
                    about.presence = Some(here.map(|page| PresenceCounts {
                        sessions: page.sessions as u64,
                        users: page.users as u64,
                        anonymous: page.anonymous as u64,
                        version: page.version,
                    }));
                }
                results.insert(name.clone(), about);
                all.push((name.clone(), subscribed.number));
            }
            Err(error) => {
                for (name, number) in &all {
                    // Subscriptions from before continue.
                    if before.contains(name) {
                        session.confirm(name, *number);
                    } else {
                        session.unsubscribe(name);
                    }
                }
                return Err(errors::unsubscribed(&error));
            }
        }
    }
    Ok((results, all))
}

/// Describes a subscription that has begun, and what is replayed, if it resumes from a position.
fn subscription(
    topic: &str,
    position: Position,
    replay: Option<Result<usize, PositionLost>>,
) -> TopicSubscription {
    TopicSubscription {
        topic: topic.to_owned(),
        position: position.to_string(),
        recovered: replay.map(|replay| replay.is_ok()),
        replayed: replay.and_then(Result::ok).map(|count| count as u64),
        reason: replay.and_then(Result::err).map(|lost| lost.as_str().to_owned()),
        presence: None,
    }
}

/// Starts the delivery of missed and new publications once the answer is sent.
pub(in super::super) fn confirm_after_answer(ctx: Context, session: Arc<Session>, subscribed: Unconfirmed) {
    actix_rt::spawn(async move {
        ctx.answer_sent().await;
        subscribed.iter().for_each(|(topic, number)| session.confirm(topic, *number));
    });
}

/// Ends subscriptions.
pub(super) async fn unsubscribe(
    ctx: Context,
    _: TopicDeps,
    params: TopicUnsubscribeParams,
) -> Result<TopicUnsubscribed, MethodError> {
    let single = params.topic.is_some();
    let names = names(params.topic, params.topics)?;
    // Cancels requests to subscribe to these topics that are still checking access.
    drop(LatestRequest::register(&ctx, &names));
    let session = session_of(&ctx)?;
    let ended = names.iter().filter(|name| session.unsubscribe(name)).count();
    // Otherwise a crash would bring them back.
    save_session(ctx.starling()).await;
    let ended = if single { TopicEnded::One(ended == 1) } else { TopicEnded::Several(ended as u64) };
    Ok(TopicUnsubscribed { ended })
}
