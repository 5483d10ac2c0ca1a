//! `demo:*`: one method for each feature of the protocol, to try it out and to test clients.

use std::collections::VecDeque;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Semaphore;
use tokio::time::sleep;

use crate::api::{DemoScheduled, DemoSent, DemoSteps};
use hub::{Access, NamespaceOptions, TopicOptions};
use protocol::{ErrorCode, Payload};
use session::dispatch::{
    Context, IntoReply, MethodError, MethodOptions, RegistryBuilder, Reply, Starling, TopicEvent,
};

/// The longest delay of a demo method, in milliseconds.
const WAIT_MAX_MS: u64 = 60_000;

/// The maximum number and size of notifications remembered per session.
const RECEIVED_MAX: usize = 1_000;
const RECEIVED_BYTES_MAX: usize = 256 * 1024;

/// The memory for all notifications of `demo:later`, and what each takes besides its text.
static DELAYED_BYTES: Semaphore = Semaphore::const_new(32 << 20);
const TASK_BYTES: usize = 1_024;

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
            pause(&ctx, wait).await?;
        }
        let percent = f64::from(step) * 100.0 / f64::from(steps);
        let details = json!({ "step": step, "of": steps });
        let status = if step == steps { "done" } else { "working" };
        ctx.progress(percent, Some(status), Some(&details))?;
    }
    Ok(DemoSteps { steps })
}

/// Waits, unless the caller goes away: its calls would count for no limit then.
async fn pause(ctx: &Context, time: Duration) -> Result<(), MethodError> {
    tokio::select! {
        () = sleep(time) => Ok(()),
        _ = ctx.cancelled() => Err(ErrorCode::ConnectionLost.into()),
    }
}

/// A value that waits, as JSON text. Parsed, it may take a hundred times the memory.
struct KeptValue(String);

impl KeptValue {
    fn of(value: Value) -> Self {
        Self(value.to_string())
    }

    fn parse(&self) -> Value {
        serde_json::from_str(&self.0).unwrap_or_default()
    }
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
    items: VecDeque<(String, KeptValue, usize)>,
    bytes: usize,
}

fn remember(event: TopicEvent<'_>) {
    // Data that serde cannot parse (lone surrogates, deep nesting) is remembered as null.
    let data = KeptValue::of(event.data.and_then(|data| data.read().ok()).unwrap_or_default());
    let bytes = data.0.len() + event.topic.len();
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
        fitting.map(|(_, data, _)| data.parse()).collect()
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

async fn call_me(ctx: Context, params: CallMe) -> Result<Reply, MethodError> {
    let CallMe { method, payload } = params;
    let text = Payload::json(&payload).map_err(|error| MethodError::invalid([error]))?;
    drop(payload);
    let answer = ctx.starling().request_raw(&method, Some(text), Duration::from_secs(10)).await;
    answer?.map_or_else(|| Value::Null.into_reply(ctx.starling().dialect().codec), |it| Ok(Reply::raw(it)))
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
    let (starling, topic, data) = (ctx.starling().clone(), params.topic, KeptValue::of(params.data));
    let wait = Duration::from_millis(params.delay_ms.min(WAIT_MAX_MS));
    let bytes = u32::try_from(topic.len() + data.0.len() + TASK_BYTES).unwrap_or(u32::MAX);
    let room = DELAYED_BYTES.try_acquire_many(bytes);
    let room = room.map_err(|_| MethodError::of(ErrorCode::MethodBusy, "Too many notifications wait"))?;
    actix_rt::spawn(async move {
        let (_room, ended) = (room, starling.ended());
        tokio::select! {
            () = sleep(wait) => {
                if let Err(error) = notify(&starling, &topic, &data.parse()) {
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

async fn slow(ctx: Context, Slow { ms, value }: Slow) -> Result<Value, MethodError> {
    let value = KeptValue::of(value);
    pause(&ctx, Duration::from_millis(ms.min(WAIT_MAX_MS))).await?;
    Ok(value.parse())
}

/// Opens the namespace `demo` and the server's statistics.
pub(super) fn add_topics(to: &mut TopicOptions) {
    to.stats = Access::Everyone;
    to.namespaces.entry("demo".to_owned()).or_insert_with(NamespaceOptions::open);
}
