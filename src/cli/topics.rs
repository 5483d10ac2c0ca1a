//! `helios sub` and `helios topics`: subscribe to topics, and list them.

use std::process::ExitCode;

use anyhow::bail;
use clap::Args;
use serde_json::{Value, json};

use super::call_errors::is_temporary;
use super::login_renewal::LoginRenewal;
use super::server::{RECONNECT_AFTER, ServerArgs};
use super::typed::{TypedCalls, print_json_lines};
use crate::api::{self, TopicListParams, TopicSubscribe, TopicSubscribeParams};
use crate::gateway::ThreadRuntime;
use client::{Client, ClientError, Received};
use protocol::ErrorCode;

/// Subscribes to a topic of a running server and prints each publication as one line of JSON.
///
/// After a lost connection it reconnects and continues from its last position. Missed publications
/// are reported on standard error. A pattern such as 'demo:*' is allowed if the namespace of the
/// topic allows patterns.
#[derive(Args, Debug)]
pub(super) struct SubArgs {
    /// The topic, or a pattern.
    topic: String,
    /// Continues after this position, the field "position" of a printed line.
    #[arg(long, value_name = "POSITION")]
    since: Option<String>,
    /// Only publications with this tag. Can be given several times: tags of different names must
    /// all match; of the same name, one must.
    #[arg(long = "tag", value_name = "NAME=TEXT", value_parser = tag)]
    tags: Vec<(String, String)>,
    /// Exits after this number of publications.
    #[arg(long, value_name = "NUMBER")]
    count: Option<u64>,
    #[command(flatten)]
    server: ServerArgs,
}

pub(super) fn tag(text: &str) -> Result<(String, String), String> {
    let parts = text.split_once('=').filter(|(name, _)| !name.is_empty());
    parts.map(|(name, text)| (name.to_owned(), text.to_owned())).ok_or_else(|| "write name=text".to_owned())
}

/// Lists the namespaces of topics, or the topics of one with their subscribers. Needs the
/// permission admin:topics.
#[derive(Args, Debug)]
pub(super) struct TopicsArgs {
    /// The namespace, such as chat.
    namespace: Option<String>,
    /// Only topics that begin with this.
    #[arg(long, value_name = "TEXT", default_value = "")]
    prefix: String,
    #[command(flatten)]
    server: ServerArgs,
}

pub(super) fn run_list(args: &TopicsArgs) -> anyhow::Result<ExitCode> {
    let Some(namespace) = &args.namespace else {
        print_json_lines(&args.server.call(api::TOPIC_NAMESPACES.without_params())?.namespaces)?;
        return Ok(ExitCode::SUCCESS);
    };
    let (namespace, prefix) = (namespace.clone(), args.prefix.clone());
    let mut params = TopicListParams { namespace, prefix, after: String::new(), limit: Some(LISTED_MAX) };
    loop {
        let topics = args.server.call(api::TOPIC_LIST.with(&params))?.topics;
        print_json_lines(&topics)?;
        match topics.last() {
            Some(last) if topics.len() == LISTED_MAX => params.after.clone_from(&last.topic),
            _ => return Ok(ExitCode::SUCCESS),
        }
    }
}

/// The most topics of one answer.
const LISTED_MAX: usize = 1_000;

pub(super) fn run_sub(args: SubArgs) -> anyhow::Result<ExitCode> {
    ThreadRuntime::block_on(subscribe(args))?
}

async fn subscribe(mut args: SubArgs) -> anyhow::Result<ExitCode> {
    let mut peer = args.server.connect_with_heartbeat(RECONNECT_AFTER).await?;
    let mut has_subscribed = false;
    loop {
        match listen(&mut peer, &mut args, &mut has_subscribed).await? {
            Ended::Enough => return Ok(ExitCode::SUCCESS),
            Ended::Lost(reason) if args.topic.contains('*') => {
                err!("{reason}; reconnecting. A pattern has no position: publications until then are missed");
            }
            Ended::Lost(reason) => err!("{reason}; reconnecting"),
        }
        peer = args.server.reconnect().await?;
    }
}

/// Why listening ended.
enum Ended {
    Enough,
    /// The subscription is lost, for this reason.
    Lost(String),
}

const CONNECTION_LOST: &str = "the connection is lost";

async fn listen(peer: &mut Client, args: &mut SubArgs, has_subscribed: &mut bool) -> anyhow::Result<Ended> {
    let mut renewal = LoginRenewal::new(&args.server).await;
    let (topic, since, filter) = (Some(args.topic.clone()), args.since.clone(), Some(filter(&args.tags)));
    let params = TopicSubscribeParams { topic, since, filter, ..Default::default() };
    // The method that grants access may have lost its provider.
    let may_retry =
        |code: &str| is_temporary(code) || (*has_subscribed && code == ErrorCode::MethodNotFound.as_str());
    let answer = match peer.call(api::TOPIC_SUBSCRIBE.with(&params)).await {
        Ok(TopicSubscribe::One(answer)) => answer,
        Ok(TopicSubscribe::Several(_)) => bail!("the server has answered with several subscriptions"),
        Err(ClientError::Failed(failure)) if may_retry(&failure.code) => {
            return Ok(Ended::Lost(failure.to_string()));
        }
        Err(error @ (ClientError::Failed(_) | ClientError::Payload(_))) => return Err(error.into()),
        Err(_) => return Ok(Ended::Lost(CONNECTION_LOST.into())),
    };
    *has_subscribed = true;
    if answer.recovered == Some(false) {
        err!("publications were missed: {}", answer.reason.as_deref().unwrap_or("unknown"));
    }
    // A pattern has no position to resume from.
    let single = !args.topic.contains('*');
    if single {
        args.since = Some(answer.position);
    }
    while args.count != Some(0) {
        let (topic, data, published) = match renewal.receive(peer).await {
            Ok(Received::Notification { topic, data, published, .. }) => (topic, data, published),
            Ok(_) => continue,
            Err(_) => return Ok(Ended::Lost(CONNECTION_LOST.into())),
        };
        if topic == protocol::TOPIC_GAP {
            err!("publications were missed: {}", data["missed"]);
        }
        // A renewed login may be allowed to subscribe; otherwise the server says why not.
        if topic == protocol::TOPIC_ENDED {
            return Ok(Ended::Lost("the server has ended the subscription".into()));
        }
        let Some(place) = published else { continue };
        let mut line = json!({ "topic": topic, "position": place.position, "data": data });
        if !place.tags.is_null() {
            line["tags"] = place.tags;
        }
        stream!("{line}");
        args.since = single.then_some(place.position);
        args.count = args.count.map(|count| count - 1);
    }
    Ok(Ended::Enough)
}

fn filter(tags: &[(String, String)]) -> Value {
    let mut filter = serde_json::Map::new();
    for (name, text) in tags {
        let texts = filter.entry(name.clone()).or_insert_with(|| json!([]));
        if let Some(texts) = texts.as_array_mut() {
            texts.push(text.as_str().into());
        }
    }
    filter.into()
}
