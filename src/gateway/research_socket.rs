//! `/stream` and `/ws/leaderboard`: events of research for existing clients, as messages
//! `{type, …}`. Only the server says anything: clients choose what they follow.

use std::collections::HashMap;
use std::pin::pin;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use actix_http::RequestHead;
use futures_util::StreamExt;
use schemars::schema_for;
use serde_json::{Value as Json, json};

use super::other_protocol::{self, Negotiated, send_json};
use super::rest::RestShape;
use super::state::GatewayState;
use crate::api;
use cluster::ForwardingNode;
use research::{Examination, Hypothesis, Leaderboard};
use session::{Caller, Feed, FeedItem, Link, MessageSocket, SocketMessages};

const STREAM: &str = "/stream";
const LEADERBOARD: &str = "/ws/leaderboard";

/// The schemas of what messages carry, for its REST shape.
static BOARD: LazyLock<Json> = LazyLock::new(|| schema_for!(Leaderboard).to_value());
static HYPOTHESIS: LazyLock<Json> = LazyLock::new(|| schema_for!(Hypothesis).to_value());
static EXAMINATION: LazyLock<Json> = LazyLock::new(|| schema_for!(Examination).to_value());

/// The channels that a client can follow.
const CHANNELS: [&str; 3] = ["leaderboard", "hypotheses", "validations"];

/// Whether a WebSocket is one of these.
pub(super) fn serves(gateway: &GatewayState, request: &RequestHead) -> bool {
    [STREAM, LEADERBOARD].contains(&request.uri.path())
        && gateway.shared.registry.get(api::RESEARCH_LEADERBOARD.name).is_some()
}

/// Decides about the handshake.
pub(super) async fn negotiate(
    gateway: &GatewayState,
    request: &RequestHead,
    via: Option<ForwardingNode>,
) -> Negotiated<MessageSocket> {
    let begins_with = if request.uri.path() == LEADERBOARD { &CHANNELS[..1] } else { &[] };
    let followed = begins_with.iter().map(|channel| (*channel).to_owned()).collect();
    let serve = async move |caller, link: Arc<Link>, messages| talk(&caller, &link, messages, followed).await;
    other_protocol::accept_messages(gateway, request, via, serve).await
}

async fn talk(caller: &Caller, link: &Link, messages: SocketMessages, mut followed: Vec<String>) {
    let topic = "research:events".to_owned();
    let feed = Feed::Topic { topic, since: None, filter: None, presence: false };
    let (mut events, mut closed) = (pin!(caller.follow(feed)), ClosedProjects::new());
    if !followed.is_empty() {
        send_leaderboard(caller, link).await;
    }
    loop {
        tokio::select! {
            message = messages.next() => {
                let Some(text) = message else { return };
                answer(caller, link, &text, &mut followed).await;
            }
            event = events.next() => match event {
                Some(Ok(FeedItem::Event(event))) => {
                    let event = &event.parse()["data"];
                    let channels = channels_of(event);
                    if followed.iter().any(|it| channels.contains(&it.as_str())) {
                        pass_on(caller, link, event, &mut closed).await;
                    }
                }
                Some(Ok(_)) => {}
                Some(Err(failure)) => {
                    send_json(link, &json!({ "type": "error", "message": failure.message })).await;
                    return link.close_with(1011, failure.code.into());
                }
                None => return,
            }
        }
    }
}

/// Does what a client wants.
async fn answer(caller: &Caller, link: &Link, text: &str, followed: &mut Vec<String>) {
    match wanted(text) {
        Ok(Wanted::Ping) => send_json(link, &json!({ "type": "pong" })).await,
        Ok(Wanted::List) => send_json(link, &json!({ "type": "channels", "channels": CHANNELS })).await,
        Ok(Wanted::Channels(channels, true)) => {
            let new = |it: &&String| !followed.contains(it);
            let has_new_board = channels.iter().filter(new).any(|it| it == CHANNELS[0]);
            followed.retain(|it| !channels.contains(it));
            followed.extend(channels);
            send_json(link, &json!({ "type": "subscribed", "channels": followed })).await;
            if has_new_board {
                send_leaderboard(caller, link).await;
            }
        }
        Ok(Wanted::Channels(channels, false)) => {
            followed.retain(|it| !channels.contains(it));
            send_json(link, &json!({ "type": "unsubscribed", "channels": channels })).await;
        }
        Err(problem) => send_json(link, &json!({ "type": "error", "message": problem })).await,
    }
}

/// The whole leaderboard, for a client that begins.
async fn send_leaderboard(caller: &Caller, link: &Link) {
    if let Ok(board) = caller.call(api::RESEARCH_LEADERBOARD.name, None).await {
        send_json(link, &json!({ "type": "leaderboard_update", "data": RestShape::of(&BOARD).write(board) }))
            .await;
    }
}

/// What a client wants.
enum Wanted {
    /// To follow channels, or to follow them no more.
    Channels(Vec<String>, bool),
    /// A sign of life.
    Ping,
    /// The names of the channels.
    List,
}

/// The names that some clients have for the channels.
const OTHER_NAMES: [(&str, &str); 2] =
    [("leaderboard.updates", "leaderboard"), ("validation.complete", "validations")];

/// Reads `{action: "subscribe", channels: […]}`, or `{type: "subscribe", channel: "…"}` as some
/// clients have it.
fn wanted(text: &str) -> Result<Wanted, String> {
    let message: Json =
        protocol::parse_json(text).map_err(|error| format!("the message is not JSON: {error}"))?;
    let follows = match message["action"].as_str().or(message["type"].as_str()) {
        Some("subscribe") => true,
        Some("unsubscribe") => false,
        Some("ping") => return Ok(Wanted::Ping),
        Some("list_channels") => return Ok(Wanted::List),
        _ => return Err("action must be \"subscribe\" or \"unsubscribe\"".to_owned()),
    };
    let channels = match &message["channel"] {
        Json::Null => message["channels"].clone(),
        one => json!([one]),
    };
    let channels: Option<Vec<String>> = serde_json::from_value(channels).ok();
    let ours = |name: String| {
        let other = OTHER_NAMES.iter().find(|(theirs, _)| *theirs == name);
        other.map_or(name, |(_, ours)| (*ours).to_owned())
    };
    let channels: Option<Vec<String>> = channels.map(|all| all.into_iter().map(ours).collect());
    let known =
        channels.filter(|all| !all.is_empty() && all.iter().all(|it| CHANNELS.contains(&it.as_str())));
    let known = known.ok_or_else(|| format!("channels must be some of {}", CHANNELS.join(", ")))?;
    // Each once.
    let known = CHANNELS.iter().filter(|channel| known.iter().any(|it| it == *channel));
    Ok(Wanted::Channels(known.map(|channel| (*channel).to_owned()).collect(), follows))
}

/// The channels of an event.
fn channels_of(event: &Json) -> &'static [&'static str] {
    match event["type"].as_str() {
        Some("leaderboard.updated") => &CHANNELS[..1],
        Some("hypothesis.created") => &CHANNELS[1..2],
        Some("validation.completed") => &CHANNELS[1..],
        _ => &[],
    }
}

/// Projects that the client may not read, and when that was found out: not each of their events is
/// worth a question.
type ClosedProjects = HashMap<String, Instant>;

/// How long a project counts as closed.
const CLOSED_FOR: Duration = Duration::from_secs(60);

/// Sends an event as the message that existing clients know.
async fn pass_on(caller: &Caller, link: &Link, event: &Json, closed: &mut ClosedProjects) {
    let data = &event["data"];
    closed.retain(|_, since| since.elapsed() < CLOSED_FOR);
    let project = data["project"].as_str();
    if project.is_some_and(|project| closed.contains_key(project)) {
        return;
    }
    // Events of projects have only ids, and with `research.keys` all have: the client gets what it
    // may read.
    let is_whole = data["domain"].is_string();
    let hypothesis = async || match is_whole {
        true => Some(data.clone()),
        false => caller.call(api::RESEARCH_HYPOTHESIS.name, Some(json!({ "id": data["id"] }))).await.ok(),
    };
    let message = match event["type"].as_str() {
        Some("leaderboard.updated") => return send_leaderboard(caller, link).await,
        Some("hypothesis.created") => {
            let hypothesis = hypothesis().await.map(|it| RestShape::of(&HYPOTHESIS).write(it));
            hypothesis.map(|it| json!({ "type": "hypothesis_generated", "hypothesis": it }))
        }
        _ if is_whole => Some(completed(&data["id"], &data["status"], &data["result"])),
        _ => hypothesis().await.filter(|it| it["validationResult"].is_object()).map(|it| {
            let result = &it["validationResult"];
            let status = if result["refuted"] == true { "refuted" } else { "passed" };
            completed(&it["id"], &status.into(), result)
        }),
    };
    match (message, project) {
        (Some(message), _) => send_json(link, &message).await,
        (None, Some(project)) => drop(closed.insert(project.to_owned(), Instant::now())),
        (None, None) => {}
    }
}

fn completed(id: &Json, status: &Json, result: &Json) -> Json {
    json!({
        "type": "validation_complete", "hypothesis_id": id, "score": result["overallScore"], "status": status,
        "result": RestShape::of(&EXAMINATION).write(result.clone()),
    })
}
