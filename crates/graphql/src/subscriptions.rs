//! What clients can subscribe to: topics, jobs and keys.

use async_graphql::dynamic::{
    FieldValue, InputValue, ResolverContext, Subscription, SubscriptionField, SubscriptionFieldFuture,
    TypeRef,
};
use async_graphql::{Error, Value};
use futures_util::StreamExt;
use serde_json::json;

use super::schema::error;
use super::types::{SchemaPlace, SchemaTypes, TypeDirection};
use session::dispatch::Registry;
use session::{Caller, Feed, FeedItem, MethodFailure};

/// The subscriptions of a server.
pub(crate) fn fields(registry: &Registry, types: &mut SchemaTypes) -> Subscription {
    let mut all = Subscription::new("Subscription").field(
        field("topic", publication(types), |context| {
            let text = |name: &str| context.args.get(name).and_then(|it| it.string().ok()).map(str::to_owned);
            let filter =
                context.args.get("filter").map(|it| it.as_value().clone().into_json()).transpose()?;
            let (topic, since) = (text("name").unwrap_or_default(), text("since"));
            Ok(Feed::Topic { topic, since, filter, presence: false })
        })
        .description("The publications of a topic, or of all topics that match a pattern such as \"chat:*\".")
        .argument(InputValue::new("name", TypeRef::named_nn(TypeRef::STRING)))
        .argument(
            InputValue::new("filter", TypeRef::named("JSON"))
                .description("The tags that publications must have"),
        )
        .argument(
            InputValue::new("since", TypeRef::named(TypeRef::STRING))
                .description("The last position you have"),
        ),
    );
    if registry.get("jobs:get").is_some() {
        let job = field("job", TypeRef::named_nn("JSON"), |context| {
            let topic = format!("jobs:{}", context.args.try_get("id")?.string()?);
            Ok(Feed::Topic { topic, since: None, filter: None, presence: false })
        });
        let id = InputValue::new("id", TypeRef::named_nn(TypeRef::STRING));
        all = all.field(
            job.description("What happens to a job: publications, whose data are its events.").argument(id),
        );
    }
    if registry.get("kv:watch").is_some() {
        let keys = field("keyChanges", TypeRef::named_nn("JSON"), |context| {
            Ok(Feed::Keys { prefix: context.args.try_get("prefix")?.string()?.to_owned() })
        });
        let prefix = InputValue::new("prefix", TypeRef::named_nn(TypeRef::STRING));
        all =
            all.field(keys.description("The changes of all keys that begin with a prefix.").argument(prefix));
    }
    all
}

fn field(
    name: &str,
    ty: TypeRef,
    feed: impl Fn(&ResolverContext<'_>) -> Result<Feed, Error> + Send + Sync + 'static,
) -> SubscriptionField {
    SubscriptionField::new(name, ty, move |context| {
        let feed = feed(&context);
        SubscriptionFieldFuture::new(async move {
            let events = context.data::<Caller>()?.follow(feed?);
            Ok(events.filter_map(async |event| match event {
                Ok(FeedItem::Event(event)) => {
                    Some(Value::from_json(event.parse()).map(FieldValue::value).map_err(Error::from))
                }
                Ok(FeedItem::Subscribed(subscribed)) if subscribed["recovered"] == false => {
                    Some(Err(error(MethodFailure::missed(subscribed))))
                }
                Ok(FeedItem::Subscribed(_) | FeedItem::Presence(_)) => None,
                Err(failed) => Some(Err(error(failed))),
            }))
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
