//! What clients can subscribe to: topics, jobs and keys.

use std::future::ready;

use async_graphql::Error;
use async_graphql::dynamic::{
    FieldValue, InputValue, ResolverContext, Subscription, SubscriptionField, SubscriptionFieldFuture,
    TypeRef,
};
use futures_util::{FutureExt, Stream, StreamExt};
use serde_json::json;

use super::operations::note_operation_type;
use super::schema::error;
use super::types::{SchemaPlace, SchemaTypes, TypeDirection};
use super::values::from_json;
use protocol::ErrorCode;
use session::dispatch::Registry;
use session::{Caller, Feed, FeedEvent, FeedItem, MethodFailure};

/// What a client gets for an event of a feed, if anything.
type FeedResult = Option<Result<serde_json::Value, MethodFailure>>;

/// The subscriptions of a server.
pub(crate) fn fields(registry: &Registry, types: &mut SchemaTypes) -> Subscription {
    let mut all = Subscription::new("Subscription").field(topic(types));
    if registry.get("jobs:get").is_some() {
        all = all.field(job());
    }
    if registry.get("kv:watch").is_some() {
        all = all.field(key_changes());
    }
    all
}

fn topic(types: &mut SchemaTypes) -> SubscriptionField {
    field("topic", publication(types), |context, caller| {
        let filter = context.args.get("filter").map(|it| it.as_value().clone().into_json()).transpose()?;
        let (topic, since) = (text(context, "name").unwrap_or_default(), text(context, "since"));
        Ok(caller.follow(Feed::Topic { topic, since, filter, presence: false }).map(result))
    })
    .description("The publications of a topic, or of all topics that match a pattern such as \"chat:*\".")
    .argument(required("name"))
    .argument(
        InputValue::new("filter", TypeRef::named("JSON")).description("The tags that publications must have"),
    )
    .argument(since())
}

fn job() -> SubscriptionField {
    field("job", TypeRef::named_nn("JSON"), |context, caller| {
        let id = text(context, "id").unwrap_or_default();
        let feed = Feed::Topic { topic: format!("jobs:{id}"), since: None, filter: None, presence: false };
        Ok(caller.follow(feed).then(move |event| match event {
            Ok(FeedItem::Subscribed(_)) => current_job(caller.clone(), id.clone()).left_future(),
            event => ready(result(event)).right_future(),
        }))
    })
    .description("What happens to a job: publications, whose data are its events. The first, `current`, has the whole job.")
    .argument(required("id"))
}

/// A job as its first event: it may have ended before the subscription, or during a reconnect.
async fn current_job(caller: Caller, id: String) -> FeedResult {
    match caller.call("jobs:get", Some(json!({ "id": id }))).await {
        Ok(mut job) => {
            job.as_object_mut()?.insert("event".to_owned(), "current".into());
            Some(Ok(json!({ "topic": format!("jobs:{id}"), "data": job })))
        }
        // The session ends next, and the client subscribes again.
        Err(failure) if failure.code == ErrorCode::ServerDraining.as_str() => None,
        Err(failure) => Some(Err(failure)),
    }
}

fn key_changes() -> SubscriptionField {
    field("keyChanges", TypeRef::named_nn("JSON"), |context, caller| {
        let (prefix, since) = (text(context, "prefix").unwrap_or_default(), text(context, "since"));
        Ok(caller.follow(Feed::Keys { prefix, since }).map(result))
    })
    .description("The changes of all keys that begin with a prefix.")
    .argument(required("prefix"))
    .argument(since())
}

fn required(name: &str) -> InputValue {
    InputValue::new(name, TypeRef::named_nn(TypeRef::STRING))
}

fn since() -> InputValue {
    InputValue::new("since", TypeRef::named(TypeRef::STRING)).description("The last position you have")
}

fn text(context: &ResolverContext<'_>, argument: &str) -> Option<String> {
    Some(context.args.get(argument)?.string().ok()?.to_owned())
}

fn result(event: FeedEvent) -> FeedResult {
    match event {
        Ok(FeedItem::Event(event)) => Some(Ok(event.parse())),
        Ok(FeedItem::Subscribed(subscribed)) if subscribed["recovered"] == false => {
            Some(Err(MethodFailure::missed(subscribed)))
        }
        Ok(FeedItem::Subscribed(_) | FeedItem::Presence(_)) => None,
        Err(failure) => Some(Err(failure)),
    }
}

fn field<S: Stream<Item = FeedResult> + Send + 'static>(
    name: &str,
    ty: TypeRef,
    follow: fn(&ResolverContext<'_>, Caller) -> Result<S, Error>,
) -> SubscriptionField {
    SubscriptionField::new(name, ty, move |context| {
        SubscriptionFieldFuture::new(async move {
            note_operation_type(&context);
            let results = follow(&context, context.data::<Caller>()?.clone())?.filter_map(ready);
            Ok(results.map(|result| Ok(FieldValue::value(from_json(result.map_err(error)?)))))
        })
    })
}

/// The type of a publication.
fn publication(types: &mut SchemaTypes) -> TypeRef {
    let text = || json!({ "type": "string" });
    let schema = json!({
        "type": "object",
        "description": "A message on a topic.",
        "properties": {
            "topic": text(),
            "position": { "type": ["string", "null"], "description": "Pass it as `since` to resume after a disconnect." },
            "at": { "type": ["integer", "null"], "description": "When, in milliseconds since the Unix epoch." },
            "data": { "description": "What was published." },
            "tags": {},
            "from": {},
        },
        "required": ["topic"],
    });
    let place = SchemaPlace { root: &schema, direction: TypeDirection::Output, owner: "Topic" };
    types.convert(&schema, "Publication", place).reference(true)
}
