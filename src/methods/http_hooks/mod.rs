//! HTTP hooks: the application answers methods, decides about connections and topics, and learns of
//! ended sessions, in any language that can serve HTTP. `docs/hooks.md` has the requests.

mod endpoint;
mod options;

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value as Json, json};
use tokio_util::sync::CancellationToken;

use self::endpoint::HookEndpoint;
pub use self::options::HookOptions;
use ::proxy::HttpCallError;
use base::Clock;
use identity::Principal;
use protocol::{ErrorCode, Payload};
use session::dispatch::{Context, MethodError, MethodOptions, RegistryBuilder, Reply, Starling};
use session::{ConnectRequest, Hooks, ServerEvent, SessionEvent};

/// How often the caller of a method that waits for the endpoint is checked again.
const RIGHTS_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Registers the methods that the endpoint answers, and the hooks of sessions.
///
/// # Errors
/// If the URL cannot be used.
pub fn add_http_hooks(
    to: &mut RegistryBuilder,
    hooks: &mut Hooks,
    options: &HookOptions,
    clock: &Clock,
) -> Result<(), HttpCallError> {
    if options.url.is_empty() {
        return Ok(());
    }
    let endpoint = Arc::new(HookEndpoint::new(options, clock.clone())?);
    for name in &options.methods {
        let (endpoint, text) = (Arc::clone(&endpoint), "Answered by the application over HTTP.");
        to.payload_method(name, MethodOptions::described(text), move |ctx, payload| {
            call(Arc::clone(&endpoint), ctx, payload)
        });
    }
    for action in ["subscribe", "publish"] {
        let mine = Arc::clone(&endpoint);
        let options = MethodOptions { private: true, ..MethodOptions::described("Asks about a topic.") };
        to.built_in(&format!("hooks:{action}"), options, move |ctx: Context, question: TopicQuestion| {
            let mine = Arc::clone(&mine);
            async move {
                let about = json!({ "topic": question.topic });
                mine.ask(action, &caller_of(&ctx), about, ctx.cancellation(), None).await
            }
        });
    }
    if options.connect {
        let mine = Arc::clone(&endpoint);
        hooks.connect = Some(Arc::new(move |request| {
            let mine = Arc::clone(&mine);
            Box::pin(async move { connect(&mine, request).await })
        }));
    }
    if options.closed {
        report_ends(hooks, endpoint);
    }
    Ok(())
}

/// What the access rule of a topic asks.
#[derive(Deserialize)]
struct TopicQuestion {
    topic: String,
}

/// Passes a call of a method to the endpoint.
async fn call(
    endpoint: Arc<HookEndpoint>,
    ctx: Context,
    payload: Option<Payload>,
) -> Result<Reply, MethodError> {
    let payload = payload.map(|payload| payload.read::<Json>()).transpose();
    let payload = payload.map_err(|error| MethodError::invalid([error]))?;
    let mut question = json!({ "method": ctx.method() });
    question["payload"] = payload.unwrap_or_default();
    let (caller, unwanted) = (caller_of(&ctx), ctx.cancellation().child_token());
    let leadership = ctx.starling().server().leadership.clone();
    let mut asked = pin!(endpoint.ask("method", &caller, question, unwanted.clone(), leadership));
    let answer = tokio::select! {
        answer = &mut asked => answer?,
        error = rights_lost(&ctx) => {
            // It leaves the queue. If it was sent already, it may have had its effect.
            unwanted.cancel();
            let is_unsent = |it: &MethodError| it.code() == ErrorCode::ConnectionLost.as_str();
            asked.await.map_err(|other| if is_unsent(&other) { error } else { other })?
        }
    };
    let codec = ctx.starling().dialect().codec;
    Payload::write(codec, &answer).map(Reply::raw).map_err(|_| ErrorCode::InternalError.into())
}

/// Completes when the caller is no longer the one that the endpoint would be told of.
async fn rights_lost(ctx: &Context) -> MethodError {
    loop {
        tokio::time::sleep(RIGHTS_CHECK_INTERVAL).await;
        if let Err(error) = ctx.recheck_rights() {
            return error;
        }
    }
}

/// Who calls.
fn caller_of(ctx: &Context) -> Json {
    let mut caller = describe(ctx.starling());
    caller["requestId"] = json!(ctx.request_id().to_string());
    caller
}

fn describe(starling: &Starling) -> Json {
    let principal = starling.principal();
    json!({
        "session": starling.id(),
        "name": principal.name(),
        "user": principal.subject(),
        "roles": principal.account().map(|account| account.roles.to_vec()).unwrap_or_default(),
        "address": starling.address(),
    })
}

/// What the endpoint says about a new connection.
#[derive(Deserialize)]
struct Admission {
    name: Option<String>,
    #[serde(default)]
    permissions: Vec<String>,
}

/// Asks whether a connection is accepted, and as whom. `None` is an anonymous client.
async fn connect(endpoint: &HookEndpoint, request: ConnectRequest) -> Result<Option<Principal>, MethodError> {
    let ConnectRequest { query, headers, address } = request;
    let question = json!({ "query": query, "headers": headers });
    // The question leaves the queue when its client gives up.
    let unwanted = CancellationToken::new();
    let _guard = unwanted.clone().drop_guard();
    let answer = endpoint.ask("connect", &json!({ "address": address }), question, unwanted, None).await?;
    let admission = serde_json::from_value::<Option<Admission>>(answer).map_err(|error| {
        tracing::error!(%error, "the answer of the connect hook is invalid");
        MethodError::from(ErrorCode::InternalError)
    })?;
    Ok(admission.and_then(|it| Some(Principal::named(it.name?, it.permissions))))
}

/// Tells the endpoint about each session that has ended.
fn report_ends(hooks: &mut Hooks, endpoint: Arc<HookEndpoint>) {
    let tasks = hooks.listener_tasks.clone();
    hooks.listeners.add(move |starling, event| {
        if let ServerEvent::Session(SessionEvent::Closed { reason }) = event {
            let (mine, caller) = (Arc::clone(&endpoint), describe(starling));
            let about = json!({ "reason": reason.as_str() });
            tasks.spawn_local(async move {
                if let Err(error) = mine.ask("closed", &caller, about, CancellationToken::new(), None).await {
                    tracing::warn!(%error, "the end of a session could not be reported");
                }
            });
        }
    });
}
