//! What a history does not have: patterns, filters and presence. They are streamed from a session.

use std::future::ready;

use actix_web::HttpResponse;
use actix_web::web::Bytes;
use futures_util::{Stream, StreamExt, stream};
use serde_json::{Value as Json, json};
use tokio::time::timeout;

use super::answer::RestError;
use super::request::RestRequest;
use super::stream::QUIET;
use super::topic_stream::EventFormat;
use crate::gateway::other_protocol;
use protocol::ErrorCode;
use session::{Caller, Feed, FeedEvent, FeedItem, MethodFailure};

/// Streams the events of a feed until the client leaves.
pub(super) async fn follow(
    rest: RestRequest,
    feed: Feed,
    format: EventFormat,
) -> Result<HttpResponse, RestError> {
    let long_poll = rest.begin_long_poll()?;
    let opened = other_protocol::open_stream_session(&rest.gateway, &rest.request).await;
    let connection = opened.map_err(|refused| {
        let refused = refused.count(&rest.gateway);
        RestError::plain(refused.status.as_u16(), "REFUSED", refused.text)
    })?;
    let is_pattern = matches!(&feed, Feed::Topic { topic, .. } if topic.contains('*'));
    let (caller, commands) = Caller::new();
    actix_rt::spawn(other_protocol::serve_stream(&rest.request, connection, commands));
    // The stream ends with its session; the client reconnects and resumes.
    let goes_on = |event: &FeedEvent| !matches!(event, Err(error) if error.code == MethodFailure::CLOSED);
    let mut feed = Box::pin(caller.follow(feed).take_while(move |event| ready(goes_on(event))));
    let first = match feed.next().await {
        // The client resumes from this id. With that of a pattern, it is told of a gap.
        Some(Ok(FeedItem::Subscribed(subscribed))) if subscribed["recovered"] == false => {
            let gap = json!({ "reason": subscribed["reason"], "position": subscribed["position"] });
            format.event(subscribed["position"].as_str(), "gap", &gap)
        }
        Some(Ok(FeedItem::Subscribed(subscribed))) => {
            match subscribed["position"].as_str() {
                // An id by itself is kept by the client, but is no event to the page.
                Some(position) => format.begin(position),
                None => format.quiet(),
            }
        }
        Some(Ok(item)) => write(format, &item, is_pattern),
        Some(Err(error)) => return Err(refused(&error).for_stream()),
        None => return Err(RestError::of(&ErrorCode::ServerDraining.into(), false)),
    };
    // The session lasts as long as its caller.
    let state = (Some(first), Some(feed), (caller, long_poll));
    let body = stream::unfold(state, move |(first, feed, kept)| async move {
        let mut feed = feed?;
        if let Some(first) = first {
            return Some((first, (None, Some(feed), kept)));
        }
        let (text, goes_on) = next(&mut feed, format, is_pattern).await?;
        Some((text, (None, Some(feed).filter(|_| goes_on), kept)))
    });
    let body = body.take_until(async move { rest.disconnected().await });
    Ok(format.respond(body.map(|text| Ok(Bytes::from(text)))))
}

/// The next event, and whether others may follow.
async fn next(
    feed: &mut (impl Stream<Item = FeedEvent> + Unpin),
    format: EventFormat,
    is_pattern: bool,
) -> Option<(String, bool)> {
    match timeout(QUIET, feed.next()).await {
        Err(_) => Some((format.quiet(), true)),
        Ok(Some(Ok(item))) => Some((write(format, &item, is_pattern), true)),
        // The client connects again, and says which event it had last.
        Ok(Some(Err(error))) if error.code == "EVENTS_MISSED" => {
            Some((format.event(None, "gap", &error.details.unwrap_or_default()), false))
        }
        Ok(Some(Err(error))) => Some((format.event(None, "error", &refused(&error).error_json()), false)),
        Ok(None) => None,
    }
}

fn write(format: EventFormat, item: &FeedItem, is_pattern: bool) -> String {
    match item {
        FeedItem::Subscribed(_) => format.quiet(),
        FeedItem::Presence(members) => format.event(None, "presence", &members.parse()),
        FeedItem::Event(publication) => {
            let mut publication = publication.parse();
            if let Json::Object(members) = &mut publication {
                members.retain(|name, value| name == "data" || !value.is_null());
            }
            // A pattern has no position to go on from.
            let position = publication["position"].as_str().filter(|_| !is_pattern);
            format.event(position, "", &publication)
        }
    }
}

fn refused(error: &MethodFailure) -> RestError {
    let known = ErrorCode::named(&error.code);
    let details = error.details.as_ref().map(|details| json!({ "details": details }));
    let text = match details {
        Some(details) if known == Some(ErrorCode::ValidationError) => {
            format!("{}: {details}", error.message)
        }
        _ => error.message.clone(),
    };
    RestError::plain(known.map_or(400, ErrorCode::http_status), &error.code, text)
}
