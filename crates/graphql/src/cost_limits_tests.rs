use std::time::Duration;

use async_graphql::dynamic::{
    DynamicRequestExt, Field, FieldFuture, FieldValue, Object, Schema, Subscription, SubscriptionField,
    SubscriptionFieldFuture, TypeRef,
};
use futures_util::FutureExt;
use futures_util::future::join_all;

use super::*;
use crate::RequestMemory;
use crate::memory_budget::NETWORK_BYTES_MAX;
use crate::types::member_field;

/// An object with a field `long` of a megabyte, and a field `short`.
fn object(name: &str) -> Object {
    let field = |name, bytes| {
        Field::new(name, TypeRef::named(TypeRef::STRING), move |_| {
            FieldFuture::from_value(Some("x".repeat(bytes).into()))
        })
    };
    Object::new(name).field(field("long", 1 << 20)).field(field("short", 1))
}

fn schema(memory: &MemoryBudget) -> Schema {
    let limits = CostLimits { selections_max: 100, memory: memory.clone(), queues: Arc::default() };
    let schema = Schema::build("Query", Some("Mutation"), None).extension(limits);
    schema.register(object("Query")).register(object("Mutation")).finish().unwrap()
}

#[tokio::test]
async fn only_large_responses_fail_while_others_have_all_the_memory() {
    let memory = MemoryBudget::default();
    let (schema, others) = (schema(&memory), memory.share(ClientNetwork::default()));
    let code = async |query: &str| {
        let error = schema.execute(query).await.errors.pop()?;
        error.extensions?.get("code").cloned()
    };
    assert!(others.grow_to(NETWORK_BYTES_MAX));
    assert_eq!(code("{ long }").await, Some(BUSY.into()));
    assert_eq!((code("{ short }").await, code("mutation { long }").await), (None, Some(TOO_LARGE.into())));
    assert_eq!(code("mutation { short }").await, None);
    drop(others);
    assert_eq!(code("{ long }").await, None);
    assert!(memory.share(ClientNetwork::default()).grow_to(NETWORK_BYTES_MAX), "all of it was given back");
}

#[tokio::test]
async fn a_large_query_does_not_run_while_other_requests_have_all_the_memory() {
    let (schema, memory) = (schema(&MemoryBudget::default()), RequestMemory::default());
    let code = async |comment: String| {
        let mut request = Request::new(format!("mutation {{ short }} #{comment}")).into();
        memory.admit(&mut request, None).expect("its text is small");
        let error = schema.execute(request.into_single().unwrap()).await.errors.pop()?;
        error.extensions?.get("code").cloned()
    };
    let others = memory.0.share(ClientNetwork::default());
    assert!(others.grow_to(NETWORK_BYTES_MAX));
    assert_eq!((code("{".repeat(5_000)).await, code(String::new()).await), (Some(BUSY.into()), None));
    drop(others);
    assert_eq!(code("{".repeat(5_000)).await, None);
}

#[tokio::test]
async fn the_responses_of_a_batch_count_until_its_last_request_is_done() {
    let memory = MemoryBudget::default();
    let (schema, is_free) =
        (schema(&memory), || memory.share(ClientNetwork::default()).grow_to(NETWORK_BYTES_MAX));
    let batch = crate::prepare_batch(vec!["{ long }".into(), "{ short }".into()]).unwrap();
    for (request, is_last) in batch.into_iter().zip([false, true]) {
        assert!(schema.execute(request).await.is_ok());
        assert_eq!(is_free(), is_last);
    }
}

/// Only leaves are counted, so nothing else may be copied.
#[tokio::test]
async fn an_alias_does_not_copy_the_members_that_it_leaves_out() {
    fn address(item: &Value) -> Option<usize> {
        let Value::Object(members) = item else { return None };
        let Value::String(text) = &members["unread"] else { return None };
        Some(text.as_ptr().addr())
    }
    let probe = Field::new("address", TypeRef::named(TypeRef::STRING), |context| {
        let item = context.parent_value.as_value().or_else(|| context.parent_value.downcast_ref());
        FieldFuture::from_value(item.and_then(address).map(|it| it.to_string().into()))
    });
    let item = async_graphql::value!({ "unread": "long" });
    let expected = address(&item).unwrap().to_string();
    let root = Value::Object([(async_graphql::Name::new("items"), Value::List(vec![item]))].into());
    let query = Object::new("Query").field(member_field("items", TypeRef::named_list("Item")));
    let schema =
        Schema::build("Query", None, None).register(query).register(Object::new("Item").field(probe));
    let request = "{ alias: items { address } }".root_value(FieldValue::value(root));
    let response = schema.finish().unwrap().execute(request).await;
    assert_eq!(response.data, async_graphql::value!({ "alias": [{ "address": expected }] }));
}

/// A subscription `events` with 200 objects, a query `items` with 20,000, and one that `never`
/// ends.
fn streaming_schema() -> Schema {
    fn items<'a>(count: usize) -> impl Iterator<Item = FieldValue<'a>> {
        std::iter::repeat_with(|| FieldValue::value(true)).take(count)
    }
    let events = SubscriptionField::new("events", TypeRef::named("Item"), move |_| {
        SubscriptionFieldFuture::new(async move { Ok(stream::iter(items(200).map(Ok))) })
    });
    let list = Field::new("items", TypeRef::named_list("Item"), move |_| {
        FieldFuture::new(async move { Ok(Some(FieldValue::list(items(20_000)))) })
    });
    let never = Field::new("never", TypeRef::named(TypeRef::INT), |_| {
        FieldFuture::new(std::future::pending::<async_graphql::Result<Option<Value>>>())
    });
    let limits = CostLimits { selections_max: 100, memory: MemoryBudget::default(), queues: Arc::default() };
    let schema = Schema::build("Query", None, Some("Subscription")).extension(limits);
    let schema = schema.register(Object::new("Query").field(list).field(never)).register(object("Item"));
    schema.register(Subscription::new("Subscription").field(events)).finish().unwrap()
}

#[tokio::test]
async fn a_subscription_goes_on_beyond_the_size_of_one_response() {
    let events = streaming_schema().execute_stream("subscription { events { long } }");
    assert_eq!(events.map(|event| event.is_ok()).collect::<Vec<_>>().await, [true; 200]);
}

#[tokio::test]
async fn a_subscription_without_a_single_root_field_is_refused() {
    for root in ["a: events { short } b: events { short }", "... on Subscription { events { short } }"] {
        let first = streaming_schema().execute_stream(format!("subscription {{ {root} }}")).next().await;
        assert!(first.unwrap().errors[0].message.contains("exactly one top-level field"), "{root}");
    }
}

/// The clock of the test only moves while all tasks wait.
#[tokio::test(start_paused = true)]
async fn a_large_response_is_built_with_pauses_and_a_small_one_without() {
    for (query, pauses) in [("{ __typename }", 0..1), ("{ items { short } }", 8..25)] {
        let began = tokio::time::Instant::now();
        assert!(streaming_schema().execute(query).await.is_ok());
        assert!(pauses.contains(&began.elapsed().as_millis()), "{query}: {:?}", began.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn large_responses_that_do_not_fit_together_take_turns_but_none_while_it_waits() {
    let schema = streaming_schema();
    let waiting = join_all((0..2).map(|_| schema.execute("{ never items { short } }")));
    let aliases = String::from_iter((0..8).map(|number| format!("a{number}: short ")));
    let large = join_all((0..5).map(|_| schema.execute(format!("{{ items {{ {aliases} }} }}"))));
    tokio::select! {
        biased;
        _ = waiting => unreachable!(),
        responses = large => assert!(responses.iter().all(Response::is_ok)),
        () = tokio::time::sleep(Duration::from_millis(499)) => panic!("they get no turn"),
    }
}

#[tokio::test(start_paused = true)]
async fn responses_that_nobody_polls_do_not_block_the_next_one() {
    let schema = streaming_schema();
    let mut stalled = pin!(join_all((0..3).map(|_| schema.execute("{ items { short } }"))));
    assert!(stalled.as_mut().now_or_never().is_none());
    let next = tokio::time::timeout(Duration::from_secs(1), schema.execute("{ items { short } }"));
    assert!(next.await.unwrap().is_ok());
}
