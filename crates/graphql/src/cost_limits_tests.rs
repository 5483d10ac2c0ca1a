use async_graphql::dynamic::{DynamicRequestExt, Field, FieldFuture, FieldValue, Object, Schema, TypeRef};

use super::*;
use crate::RequestMemory;
use crate::memory_budget::{ClientNetwork, NETWORK_BYTES_MAX};
use crate::types::member_field;

/// Queries and mutations with a field `long` of a megabyte, and a field `short`.
fn schema(memory: &MemoryBudget) -> Schema {
    let field = |name, bytes| {
        Field::new(name, TypeRef::named(TypeRef::STRING), move |_| {
            FieldFuture::from_value(Some("x".repeat(bytes).into()))
        })
    };
    let object = |name| Object::new(name).field(field("long", 1 << 20)).field(field("short", 1));
    let limits = CostLimits { selections_max: 100, memory: memory.clone() };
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
