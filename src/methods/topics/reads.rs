//! `topic:history`, `topic:presence`, `topic:stats`, `topic:namespaces` and `topic:list`: read-only
//! methods.

use serde_json::json;
use serde_json::value::RawValue;

use super::super::errors;
use super::TopicDeps;
use super::access;
use crate::api::{
    EmptyParams, TopicHistory, TopicHistoryParams, TopicList, TopicListParams, TopicNamespaceInfo,
    TopicNamespaces, TopicPresenceParams, TopicPublication, TopicStats, TopicStatsParams,
};
use base::{StarlingId, escaped_len};
use hub::{Access, HistoryEntry, NamespaceOptions, Position, PresencePage};
use protocol::{Codec, ErrorCode};
use session::dispatch::{Context, MethodError};

const LIMIT: usize = 100;
const LIMIT_MAX: usize = 1_000;

/// The maximum size of an answer in bytes: it must fit into one message.
const BYTES_MAX: usize = 768 * 1024;

fn publication(past: HistoryEntry) -> TopicPublication {
    let HistoryEntry { position, data, tags, from, at_ms } = past;
    let data = data.read().unwrap_or_else(|_| RawValue::NULL.to_owned());
    TopicPublication { position: position.to_string(), data, tags, from, at: at_ms }
}

/// Returns publications from the history of a topic.
pub(super) async fn history(
    ctx: Context,
    deps: TopicDeps,
    params: TopicHistoryParams,
) -> Result<TopicHistory, MethodError> {
    access::check_subscription(ctx.starling(), &deps, &params.topic).await?;
    let since = params.since.as_deref().map(str::parse::<Position>).transpose();
    let since = since.map_err(|text| MethodError::invalid([format!("/since: {text}")]))?;
    let limit = params.limit.unwrap_or(LIMIT).clamp(1, LIMIT_MAX);
    deps.hub
        .preload_since(std::slice::from_ref(&params.topic), since)
        .await
        .map_err(|error| errors::topic(&error))?;
    let (position, past) =
        deps.hub.history(&params.topic, since, limit).map_err(|error| errors::topic(&error))?;
    let past = past.map_err(|lost| {
        let details = json!({ "position": position.to_string(), "reason": lost.as_str() });
        MethodError::of(ErrorCode::PositionLost, lost.to_string()).with_details(&details)
    })?;
    let all = past.len();
    let mut chosen = fit_into_answer(past, since.is_some(), ctx.starling().dialect().codec);
    let last = chosen.last().map_or(position, |last| last.position);
    let more = (chosen.len() < all || (since.is_some() && last != position)).then_some(true);
    let publications = chosen.drain(..).map(publication).collect();
    Ok(TopicHistory { position: position.to_string(), publications, more })
}

/// Keeps as many publications as fit into one answer: the first ones after a position, otherwise
/// the latest ones.
fn fit_into_answer(mut past: Vec<HistoryEntry>, first: bool, codec: Codec) -> Vec<HistoryEntry> {
    let mut bytes = 0;
    let mut fits = |past: &HistoryEntry| {
        let tags = past.tags.iter().flatten();
        let tags: usize = tags.map(|(name, text)| escaped_len(name) + escaped_len(text) + 8).sum();
        // The first one always fits, because a publication is never larger than a message.
        let first = bytes == 0;
        bytes += past.data.len() + codec.growth_of(past.data.as_raw().bytes) + tags + 128;
        first || bytes <= BYTES_MAX
    };
    if first {
        let count = past.iter().take_while(|past| fits(past)).count();
        past.truncate(count);
    } else {
        let count = past.iter().rev().take_while(|past| fits(past)).count();
        past.drain(..past.len() - count);
    }
    past
}

/// A caller with this permission may see all topics, whatever their rules, but not what is
/// published there.
const SEE_ALL: &str = "admin:topics";

/// Checks that a caller may see how a topic is used.
async fn check_seen(ctx: &Context, deps: &TopicDeps, topic: &str) -> Result<(), MethodError> {
    match ctx.principal().has_permission(SEE_ALL) {
        true => Ok(()),
        false => access::check_subscription(ctx.starling(), deps, topic).await,
    }
}

/// Returns the subscribers of a topic.
pub(super) async fn presence(
    ctx: Context,
    deps: TopicDeps,
    params: TopicPresenceParams,
) -> Result<PresencePage, MethodError> {
    check_seen(&ctx, &deps, &params.topic).await?;
    let cursor = params.cursor.as_deref().map(str::parse::<StarlingId>).transpose();
    let cursor =
        cursor.map_err(|_| MethodError::invalid(["/cursor: is not a cursor of an earlier answer"]))?;
    let limit = params.limit.unwrap_or(LIMIT).min(LIMIT_MAX);
    deps.hub.preload(std::slice::from_ref(&params.topic)).await;
    let page = deps.hub.presence(&params.topic, params.by, cursor, limit);
    page.map_err(|error| errors::topic(&error))?.ok_or_else(|| {
        MethodError::invalid([format!("/topic: the namespace of \"{}\" has no presence", params.topic)])
    })
}

/// Returns the statistics of a topic or of all topics.
pub(super) async fn stats(
    ctx: Context,
    deps: TopicDeps,
    params: Option<TopicStatsParams>,
) -> Result<TopicStats, MethodError> {
    let Some(topic) = params.unwrap_or_default().topic else {
        access::check_stats(&ctx.principal(), &deps.hub.options().stats)?;
        return Ok(TopicStats::All(deps.hub.totals()));
    };
    check_seen(&ctx, &deps, &topic).await?;
    deps.hub.preload(std::slice::from_ref(&topic)).await;
    deps.hub.stats(&topic).map(TopicStats::One).map_err(|error| errors::topic(&error))
}

/// Lists the namespaces, also those of the server itself.
pub(super) async fn namespaces(
    ctx: Context,
    deps: TopicDeps,
    _: Option<EmptyParams>,
) -> Result<TopicNamespaces, MethodError> {
    if !ctx.principal().has_permission(SEE_ALL) {
        return Err(MethodError::permission(SEE_ALL));
    }
    let of = |(name, rules): (&String, &NamespaceOptions)| TopicNamespaceInfo {
        name: name.clone(),
        durable: rules.durable,
        presence: rules.presence,
        history: rules.history_size as u64,
    };
    Ok(TopicNamespaces { namespaces: deps.hub.options().namespaces.iter().map(of).collect() })
}

/// Lists the topics of a namespace.
pub(super) async fn list(
    ctx: Context,
    deps: TopicDeps,
    params: TopicListParams,
) -> Result<TopicList, MethodError> {
    check_seen(&ctx, &deps, &params.namespace).await?;
    // If each topic has its own access rule, the list would reveal topics that the caller may not
    // read.
    let listed = deps.hub.namespace(&params.namespace).is_some_and(|namespace| {
        let rules = namespace.options();
        rules.list && !matches!(rules.subscribe, Access::Owner | Access::Method(_))
    });
    if !listed && !ctx.principal().has_permission(SEE_ALL) {
        let text =
            format!("The topics of \"{}\" are only listed with the permission {SEE_ALL}", params.namespace);
        return Err(MethodError::permission(SEE_ALL).with_message(text));
    }
    let limit = params.limit.unwrap_or(LIMIT).clamp(1, LIMIT_MAX);
    let names = deps.hub.names(&params.namespace, &params.prefix, &params.after, limit);
    deps.hub.preload(&names).await;
    Ok(TopicList { topics: deps.hub.list(&names) })
}
