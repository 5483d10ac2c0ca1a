//! `demo:*`: one method for each feature of the protocol, to try it out and to test clients.

use std::collections::VecDeque;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::api::{DemoScheduled, DemoSent, DemoSteps};
use hub::{Access, NamespaceOptions, TopicOptions};
use protocol::Payload;
use session::dispatch::{Context, MethodError, MethodOptions, RegistryBuilder, Reply, Starling, TopicEvent};

/// The longest delay of a demo method, in milliseconds.
const WAIT_MAX_MS: u64 = 60_000;

/// The maximum number and size of notifications remembered per session.
const RECEIVED_MAX: usize = 1_000;
const RECEIVED_BYTES_MAX: usize = 256 * 1024;

pub(super) fn add(to: &mut RegistryBuilder) {
    let options = MethodOptions::described("Returns the payload unchanged.").read_only();
    to.payload_method("demo:echo", options, echo);
    let options = MethodOptions::described("Reports progress from 0 to 100, then returns.");
    to.built_in("demo:progress", options.with_schema_of::<Option<Progress>>(), progress);
    let options = MethodOptions::described("Sends a notification to the caller, then returns.");
    to.built_in("demo:topic", options.with_schema_of::<Topic>(), topic);
    let options = MethodOptions::described("Returns the notifications that the caller has sent on a topic.");
    to.method("demo:received", options.with_schema_of::<Received>().read_only(), received);
    let options = MethodOptions::described("Calls a method of the client and returns its result.");
    to.method("demo:callme", options.with_schema_of::<CallMe>(), call_me);
    let options = MethodOptions::described("Fails with the given code, message and details.");
    to.method("demo:fail", options.with_schema_of::<Option<Fail>>(), fail);
    let options = MethodOptions::described("Returns at once and sends a notification after a delay.");
    to.built_in("demo:later", options.with_schema_of::<Later>(), later);
    let options = MethodOptions::described("Returns a value after a delay.").idempotent();
    let options = options.with_timeout(Duration::from_millis(WAIT_MAX_MS + 1_000));
    to.method("demo:slow", options.with_schema_of::<Slow>(), slow);
    to.topic("demo:**", remember);
    to.topic("demo:keep", keep);
}

async fn echo(_: Context, payload: Option<Payload>) -> Result<Reply, MethodError> {
    Ok(Reply::raw(payload))
}

/// Parameters of `demo:progress`.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
struct Progress {
    /// The number of steps from 0 to 100; 4 by default, at most 100.
    steps: Option<u32>,
    /// The delay between two steps in milliseconds, at most 1000.
    step_ms: Option<u64>,
}

async fn progress(ctx: Context, params: Option<Progress>) -> Result<DemoSteps, MethodError> {
    let params = params.unwrap_or_default();
    let steps = params.steps.unwrap_or(4).clamp(1, 100);
    let wait = Duration::from_millis(params.step_ms.unwrap_or(0).min(1_000));
    for step in 0..=steps {
        if step > 0 && !wait.is_zero() {
            sleep(wait).await;
        }
        let percent = f64::from(step) * 100.0 / f64::from(steps);
        let details = json!({ "step": step, "of": steps });
        let status = if step == steps { "done" } else { "working" };
        ctx.progress(percent, Some(status), Some(&details))?;
    }
    Ok(DemoSteps { steps })
}

/// Parameters of `demo:topic`.
#[derive(Deserialize, JsonSchema)]
struct Topic {
    /// The topic of the notification.
    topic: String,
    /// The data of the notification.
    #[serde(default)]
    data: Value,
}

async fn topic(ctx: Context, params: Topic) -> Result<DemoSent, MethodError> {
    notify(ctx.starling(), &params.topic, &params.data)?;
    Ok(DemoSent { sent: true })
}

fn notify(starling: &Starling, topic: &str, data: &Value) -> Result<(), MethodError> {
    starling.notify(topic, data).map_err(|error| MethodError::invalid([format!("/topic: {error}")]))
}

/// The notifications that a session has sent, the oldest first.
#[derive(Default)]
struct Remembered {
    items: VecDeque<(String, Value, usize)>,
    bytes: usize,
}

fn remember(event: TopicEvent<'_>) {
    let bytes = event.data.map_or(0, |data| data.bytes.len()) + event.topic.len();
    // Data that serde cannot parse (lone surrogates, deep nesting) is remembered as null.
    let data = event.data.and_then(|data| data.read().ok()).unwrap_or(Value::Null);
    event.starling.extensions().with(|remembered: &mut Remembered| {
        remembered.items.push_back((event.topic.to_owned(), data, bytes));
        remembered.bytes += bytes;
        while remembered.items.len() > RECEIVED_MAX || remembered.bytes > RECEIVED_BYTES_MAX {
            let Some((_, _, bytes)) = remembered.items.pop_front() else { break };
            remembered.bytes -= bytes;
        }
    });
}

/// Stores the data in the session as `kept`, where `starling:get` finds it, also after a restart.
fn keep(event: TopicEvent<'_>) {
    let value: Value = event.data.and_then(|data| data.read().ok()).unwrap_or_default();
    if let Err(error) = event.starling.set("kept", &value) {
        tracing::debug!(%error, "cannot keep the notification");
    }
}

/// Parameters of `demo:received`.
#[derive(Deserialize, JsonSchema)]
struct Received {
    /// The topic of the notifications.
    topic: String,
}

async fn received(ctx: Context, params: Received) -> Result<Vec<Value>, MethodError> {
    Ok(ctx.starling().extensions().with(|remembered: &mut Remembered| {
        let fitting = remembered.items.iter().filter(|(topic, ..)| *topic == params.topic);
        fitting.map(|(_, data, _)| data.clone()).collect()
    }))
}

/// Parameters of `demo:callme`.
#[derive(Deserialize, JsonSchema)]
struct CallMe {
    /// The method of the client to call.
    method: String,
    /// The payload of the call.
    #[serde(default)]
    payload: Value,
}

async fn call_me(ctx: Context, params: CallMe) -> Result<Value, MethodError> {
    let answer = ctx.starling().request(&params.method, &params.payload, Duration::from_secs(10)).await;
    Ok(answer?)
}

/// Parameters of `demo:fail`.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct Fail {
    /// The error code; `APP_DEMO` by default.
    code: Option<String>,
    /// The error message.
    message: Option<String>,
    /// The error details.
    details: Option<Value>,
}

async fn fail(_: Context, params: Option<Fail>) -> Result<(), MethodError> {
    let params = params.unwrap_or_default();
    let code = params.code.unwrap_or_else(|| "APP_DEMO".into());
    let message = params.message.unwrap_or_else(|| "This method always fails".into());
    let details = params.details.unwrap_or_else(|| json!({ "demo": true }));
    Err(MethodError::new(code, message).with_details(&details))
}

/// Parameters of `demo:later`.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Later {
    /// The topic of the notification.
    topic: String,
    /// The data of the notification.
    #[serde(default)]
    data: Value,
    /// The delay in milliseconds, at most 60000.
    delay_ms: u64,
}

async fn later(ctx: Context, params: Later) -> Result<DemoScheduled, MethodError> {
    let starling = ctx.starling().clone();
    let wait = Duration::from_millis(params.delay_ms.min(WAIT_MAX_MS));
    actix_rt::spawn(async move {
        let ended = starling.ended();
        tokio::select! {
            () = sleep(wait) => {
                if let Err(error) = notify(&starling, &params.topic, &params.data) {
                    tracing::debug!(%error, "cannot send the delayed notification");
                }
            }
            () = ended.cancelled() => {}
        }
    });
    Ok(DemoScheduled { scheduled: true })
}

/// Parameters of `demo:slow`.
#[derive(Deserialize, JsonSchema)]
struct Slow {
    /// The delay in milliseconds, at most 60000.
    ms: u64,
    /// The value to return.
    #[serde(default)]
    value: Value,
}

async fn slow(_: Context, params: Slow) -> Result<Value, MethodError> {
    sleep(Duration::from_millis(params.ms.min(WAIT_MAX_MS))).await;
    Ok(params.value)
}

/// Opens the namespace `demo` and the server's statistics.
pub(super) fn add_topics(to: &mut TopicOptions) {
    to.stats = Access::Everyone;
    to.namespaces.entry("demo".to_owned()).or_insert_with(NamespaceOptions::open);
}
