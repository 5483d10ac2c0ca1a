//! The schema of a server: each method is a field.

use std::collections::HashSet;

use async_graphql::dynamic::{
    Field, FieldFuture, FieldValue, InputValue, Object, ResolverContext, Schema, SchemaBuilder, SchemaError,
    TypeRef,
};
use async_graphql::{Error, ErrorExtensions, Value};
use serde_json::{Map, Value as Json, json};

use super::cost_limits::CostLimits;
use super::operations::note_operation_type;
use super::options::GraphQlOptions;
use super::persisted::PersistedQueries;
use super::request::ResultBytes;
use super::subscriptions;
use super::types::{SchemaPlace, SchemaTypes, TypeDirection, argument, capitalized, is_name, is_required};
use super::values::from_json;
use session::dispatch::{Method, Registry};
use session::{Caller, MethodFailure};

/// The argument of methods whose parameters are no object with known members.
const PAYLOAD: &str = "payload";

/// Builds the schema of the public methods that need no session.
///
/// # Errors
/// If two methods contradict each other in a way that was not foreseen.
pub fn build(registry: &Registry, options: &GraphQlOptions) -> Result<Schema, SchemaError> {
    let (mut types, mut taken) = (SchemaTypes::new(), HashSet::new());
    let (mut query, mut mutation) = (Object::new("Query"), Object::new("Mutation").field(any_method()));
    for method in registry.public().into_iter().filter(|method| !method.options().needs_session) {
        let name = field_name(method.name());
        if !taken.insert(name.clone()) {
            tracing::warn!(
                method = method.name(),
                "GraphQL has another field with this name: call it by `call`"
            );
            continue;
        }
        let field = method_field(&name, method, &mut types);
        match method.options().read_only {
            true => query = query.field(field),
            false => mutation = mutation.field(field),
        }
    }
    let subscription = subscriptions::fields(registry, &mut types);
    let builder =
        Schema::build(query.type_name(), Some(mutation.type_name()), Some(subscription.type_name()));
    let builder = types.into_all().into_iter().fold(builder, SchemaBuilder::register);
    let builder = builder
        .register(query)
        .register(mutation)
        .register(subscription)
        // "Did you mean" compares each of thousands of unknown names with all fields.
        .disable_suggestions()
        .limit_depth(options.depth_max)
        .limit_complexity(options.complexity_max)
        .extension(PersistedQueries::new(options.persisted_max))
        // After the persisted queries, so that a query found by its hash is checked too.
        .extension(CostLimits {
            queues: Default::default(),
            selections_max: options.complexity_max.saturating_mul(10),
            memory: Default::default(),
        });
    match options.introspection {
        true => builder.finish(),
        false => builder.disable_introspection().finish(),
    }
}

/// `kv:get` is `kvGet`.
fn field_name(method: &str) -> String {
    let name = capitalized(method);
    let first = name.chars().next().map(|it| it.to_ascii_lowercase());
    first.into_iter().chain(name.chars().skip(1)).collect()
}

/// A field that calls a method.
fn method_field(name: &str, method: &Method, types: &mut SchemaTypes) -> Field {
    let (owner, options) = (capitalized(method.name()), method.options());
    let place = |root, direction| SchemaPlace { root, direction, owner: &owner };
    let answer = options.answer.as_ref().unwrap_or(&Json::Null);
    let title = answer["title"].as_str().map_or_else(|| format!("{owner}Result"), capitalized);
    let returned = types.convert(answer, &title, place(answer, TypeDirection::Output)).reference(false);
    let schema = options.schema.clone().unwrap_or_default();
    let (called, parameters) = (method.name().to_owned(), Parameters::of(&schema));
    let field = Field::new(name, returned, move |context| {
        let (method, payload) = (called.clone(), parameters.payload(&context));
        FieldFuture::new(async move { call(&context, &method, payload?).await })
    });
    let field = field.description(&options.description);
    let Some(members) = members(&schema) else {
        return field.argument(InputValue::new(PAYLOAD, TypeRef::named("JSON")));
    };
    members.iter().fold(field, |field, (member, about)| {
        let ty = types.convert(
            about,
            &format!("{owner}{}", capitalized(member)),
            place(&schema, TypeDirection::Input),
        );
        field.argument(argument(member, ty.reference(is_required(object_of(&schema), member)), about))
    })
}

/// Calls any method, such as one that a client of the server provides.
fn any_method() -> Field {
    let field = Field::new("call", TypeRef::named("JSON"), |context| {
        FieldFuture::new(async move {
            let method = context.args.try_get("method")?.string()?.to_owned();
            let payload = context.args.get(PAYLOAD).map(|payload| payload.as_value().clone().into_json());
            call(&context, &method, payload.transpose()?).await
        })
    });
    field
        .description(
            "Calls any method by its name, such as one of a service that was not there at the start.",
        )
        .argument(InputValue::new("method", TypeRef::named_nn(TypeRef::STRING)))
        .argument(InputValue::new(PAYLOAD, TypeRef::named("JSON")))
}

/// The error of a field, with the code and the details in its extensions.
pub(crate) fn error(MethodFailure { code, message, details }: MethodFailure) -> Error {
    Error::new(message).extend_with(|_, extensions| {
        extensions.set("code", code);
        if let Some(details) = details.map(from_json) {
            extensions.set("details", details);
        }
    })
}

/// Calls a method. If it fails, its field is null, and the others are as they are.
async fn call<'a>(
    context: &ResolverContext<'_>,
    method: &str,
    payload: Option<Json>,
) -> Result<Option<FieldValue<'a>>, Error> {
    note_operation_type(context);
    let answered = context.data::<Caller>()?.call_raw(method, payload).await;
    let results = context.data::<ResultBytes>()?;
    match answered.and_then(|answer| results.admit(&answer)) {
        Ok(answer) => {
            let answer = from_json(answer);
            Ok(Some(answer).filter(|answer| *answer != Value::Null).map(FieldValue::value))
        }
        Err(failed) => {
            let failed = error(failed).into_server_error(context.item.pos);
            context.add_error(context.set_error_path(failed));
            Ok(None)
        }
    }
}

/// The object that a method takes. It may be the only choice besides null.
fn object_of(schema: &Json) -> &Json {
    let choices = schema["anyOf"].as_array().into_iter().flatten();
    let mut others = choices.filter(|choice| choice["type"] != "null");
    let path = match (others.next(), others.next()) {
        (Some(only), None) => only["$ref"].as_str().and_then(|path| path.strip_prefix('#')),
        _ => None,
    };
    path.and_then(|path| schema.pointer(path)).unwrap_or(schema)
}

/// The members of the parameters of a method, if they are arguments.
fn members(schema: &Json) -> Option<&Map<String, Json>> {
    let object = object_of(schema);
    let is_object = object["type"] == "object" || object["type"] == json!(["object", "null"]);
    let members = object["properties"].as_object().filter(|_| is_object)?;
    (!members.is_empty() && members.keys().all(|member| is_name(member))).then_some(members)
}

/// How arguments become the parameters of a method.
enum Parameters {
    /// Each is a member; these may be null.
    Members(HashSet<String>),
    /// One argument has all.
    Whole,
}

impl Parameters {
    fn of(schema: &Json) -> Self {
        let Some(members) = members(schema) else { return Self::Whole };
        let takes_null = |about: &Json| {
            let listed = |key: &str| {
                about[key].as_array().is_some_and(|all| all.iter().any(|it| it["type"] == "null"))
            };
            let kind = &about["type"];
            let anything = kind.is_null() && about["$ref"].is_null() && about["enum"].is_null();
            kind.as_array().is_some_and(|all| all.contains(&json!("null"))) || listed("anyOf") || anything
        };
        Self::Members(
            members.iter().filter(|(_, about)| takes_null(about)).map(|(name, _)| name.clone()).collect(),
        )
    }

    /// The parameters. Clients often write null for an argument that is missing.
    fn payload(&self, context: &ResolverContext<'_>) -> Result<Option<Json>, Error> {
        match self {
            Self::Whole => {
                let payload = context.args.get(PAYLOAD).map(|payload| payload.as_value().clone().into_json());
                Ok(payload.transpose()?)
            }
            Self::Members(nullable) => {
                let mut members = Map::new();
                for (name, value) in context.args.iter() {
                    if !value.is_null() || nullable.contains(name.as_str()) {
                        members.insert(name.to_string(), value.as_value().clone().into_json()?);
                    }
                }
                Ok(Some(members.into()))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use schemars::JsonSchema;
    use serde::Serialize;

    use super::*;
    use session::dispatch::{Context, MethodDefaults, MethodError, MethodOptions, NoParams, RegistryBuilder};

    /// A customer's, say: GraphQL has a type of this name.
    #[derive(Serialize, JsonSchema)]
    struct Subscription {
        plan: String,
    }

    #[test]
    fn results_may_be_named_like_types_of_graphql() {
        let mut builder = RegistryBuilder::new(MethodDefaults::default(), Arc::default());
        let options = MethodOptions::default().read_only().with_answer_of::<Subscription>();
        builder.method("billing:get", options, async |_: Context, _: NoParams| {
            Ok::<_, MethodError>(Subscription { plan: "free".to_owned() })
        });
        let schema = build(&builder.finish().unwrap(), &GraphQlOptions::default()).unwrap().sdl();
        for name in ["BillingGetSubscription", "Subscription"] {
            assert!(schema.contains(&format!("type {name} {{")), "{name} is missing:\n{schema}");
        }
    }
}
