//! One call of a webhook. It is signed as Standard Webhooks say, and in the headers `X-Helios-*`.

use std::time::{Duration, Instant};

use base::Cidr;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use data_encoding::HEXLOWER;
use ring::hmac;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use ureq::unversioned::transport::DefaultConnector;

use super::address::CheckedResolver;
use super::{ATTEMPTS, Webhook, Webhooks};
use crate::error::{ResearchError, existing};
use crate::id::{Record, RecordId, Time};
use crate::records;
use jobs::{JobContext, JobFailure, JobReply};
use store::{Command, Transaction, View};
use telemetry::{TraceContext, trace_state_of};

/// The type of the jobs that call webhooks.
pub const DELIVERY_JOB: &str = "research.webhook";

/// The payload of a job. What is sent stands in the record, which may be encrypted.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct WebhookCall {
    pub(super) webhook: RecordId<Webhook>,
    pub(super) delivery: RecordId<Delivery>,
    /// Whether somebody wants it, also if the webhook is disabled.
    #[serde(default)]
    pub(super) requested: bool,
}

/// The result of a webhook delivery.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Delivery {
    /// Its id, as the receiver gets it.
    pub id: RecordId<Self>,
    /// The event.
    pub event: String,
    /// What was sent.
    pub body: String,
    /// The status of the last answer, if there was one.
    pub status: Option<u16>,
    /// Why there was none, or why it is no longer sent.
    pub error: Option<String>,
    /// Whether it was accepted: by a status from 200 to 299.
    pub delivered: bool,
    /// Attempts so far.
    pub attempts: u32,
    /// Duration of the last attempt in milliseconds.
    pub took_ms: u64,
    /// When it was requested, or last tried.
    pub at: Time,
}

impl Delivery {
    /// Whether no further attempt follows.
    pub(super) fn has_ended(&self) -> bool {
        let is_not_sent = self.error.as_ref().is_some_and(|error| error.starts_with(NOT_SENT));
        self.delivered || self.attempts >= ATTEMPTS || is_not_sent
    }
}

impl Record for Delivery {
    const KIND: &'static str = "delivery";
    const PREFIX: &'static str = "msg";
    const SEALED: bool = true;
}

/// How long a receiver may take, and how long deliveries are remembered.
const TIMEOUT: Duration = Duration::from_secs(10);
const KEPT_MS: u64 = 30 * 86_400_000;

/// How the error of a delivery begins whose webhook may no longer be called.
const NOT_SENT: &str = "not sent";

/// The deliveries of a webhook.
pub(super) fn deliveries_of(webhook: RecordId<Webhook>) -> String {
    records::index("delivery", &webhook.digits())
}

/// Signs the id, the time and the body of a message with a secret: as the standard says, whose key
/// is what stands after "whsec_" in base64, and for the header `X-Helios-Signature`, whose key is
/// the secret as it was given out.
fn signatures(secret: &str, id: &str, seconds: u64, body: &str) -> (String, String) {
    let bytes = STANDARD.decode(secret.trim_start_matches("whsec_")).unwrap_or_default();
    let key = hmac::Key::new(hmac::HMAC_SHA256, &bytes);
    let standard = hmac::sign(&key, format!("{id}.{seconds}.{body}").as_bytes());
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
    let own = hmac::sign(&key, format!("{seconds}.{body}").as_bytes());
    let hex = HEXLOWER.encode(own.as_ref());
    (format!("v1,{}", STANDARD.encode(standard)), format!("sha256={hex}"))
}

/// Calls a webhook. Blocks. Returns the status.
fn post(
    webhook: &Webhook,
    delivery: &Delivery,
    (seconds, trace): (u64, Option<TraceContext>),
    allowed: Vec<Cidr>,
) -> Result<u16, String> {
    let (id, body) = (delivery.id.to_string(), delivery.body.as_str());
    let (mut standard, own) = signatures(webhook.secret.as_deref().unwrap_or_default(), &id, seconds, body);
    for (old, _) in webhook.old_secrets.iter().filter(|(_, until)| until.0 > seconds * 1_000) {
        standard = format!("{standard} {}", signatures(old, &id, seconds, body).0);
    }
    let config = ureq::Agent::config_builder()
        .tls_config(telemetry::system_tls())
        .timeout_global(Some(TIMEOUT))
        .http_status_as_error(false)
        // A redirect could lead anywhere.
        .max_redirects(0)
        .max_redirects_will_error(false)
        .proxy(None)
        .build();
    let agent = ureq::Agent::with_parts(config, DefaultConnector::default(), CheckedResolver { allowed });
    let mut request = agent.post(&webhook.url);
    if let Some(trace) = trace {
        request = request.header("traceparent", trace.to_string());
        if let Some(state) = trace_state_of(trace) {
            request = request.header("tracestate", &*state);
        }
    }
    let answer = request
        .header("content-type", "application/json")
        .header("user-agent", concat!("helios/", env!("CARGO_PKG_VERSION")))
        .header("webhook-id", &id)
        .header("webhook-timestamp", seconds.to_string())
        .header("webhook-signature", standard)
        .header("x-helios-event", &delivery.event)
        .header("x-helios-delivery", &id)
        .header("x-helios-timestamp", seconds.to_string())
        .header("x-helios-signature", own)
        .send(body);
    answer.map(|answer| answer.status().as_u16()).map_err(|error| error.to_string())
}

impl Webhooks {
    /// Handles a job of the type [`DELIVERY_JOB`].
    ///
    /// # Errors
    /// If the webhook does not accept the call; the queue tries it again.
    pub async fn work(&self, context: JobContext) -> Result<JobReply, JobFailure> {
        let WebhookCall { webhook: id, delivery, requested } = context.payload()?;
        let view = self.records.view();
        let webhook = existing(self.records.get::<Webhook>(&view, id))?;
        let known = existing(self.delivery(&view, id, delivery))?.filter(|it| !it.delivered);
        // The view would keep all values in memory that are overwritten during the call.
        drop(view);
        let (Some(webhook), Some(delivery)) = (webhook, known) else { return Ok(JobReply::default()) };
        if let Some(reason) = self.why_not_called(&webhook, requested) {
            let delivery = Delivery { error: Some(format!("{NOT_SENT}: {reason}")), ..delivery };
            let mut commands = self.displaced_by(id, &delivery);
            commands.push(self.remembered(id, &delivery));
            self.records.write(commands).await?;
            return Ok(JobReply::default());
        }
        let (now, started) = (self.records.store.now_ms(), Instant::now());
        let allowed = self.options.webhook_networks.iter().filter_map(|it| it.parse().ok()).collect();
        let trace = context.job().attempt_span();
        let (answered, mut delivery) = tokio::task::spawn_blocking(move || {
            let answered = post(&webhook, &delivery, (now / 1_000, trace), allowed);
            (answered, delivery)
        })
        .await?;
        let delivered = matches!(answered, Ok(200..=299));
        let attempts = context.job().attempts;
        delivery.status = answered.as_ref().ok().copied();
        delivery.error = answered.as_ref().err().cloned();
        (delivery.delivered, delivery.attempts, delivery.at) = (delivered, attempts, Time(now));
        delivery.took_ms = u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX);
        let mut commands = vec![self.remembered(id, &delivery)];
        if delivery.has_ended() {
            commands.extend(self.displaced_by(id, &delivery));
            commands.push(self.records.amend(id, move |webhook: &mut Webhook| {
                if webhook.count(delivered) {
                    tracing::warn!(webhook = %id, "a webhook is disabled: its deliveries fail");
                }
            }));
        }
        self.records.write(commands).await?;
        match (delivered, answered) {
            (true, _) => Ok(JobReply::default()),
            (false, Ok(status)) => {
                Err(JobFailure::retry(format!("the webhook has answered with status {status}")))
            }
            (false, Err(error)) => Err(JobFailure::retry(error)),
        }
    }

    /// Why a queued call may no longer be made: the webhook or its owner was disabled meanwhile, or
    /// its API key has ended.
    fn why_not_called(&self, webhook: &Webhook, requested: bool) -> Option<String> {
        match self.check_delivers(webhook) {
            Ok(()) => (!webhook.enabled && !requested).then(|| "the webhook is disabled".to_owned()),
            Err(error) => Some(error.to_string()),
        }
    }

    /// Reads a delivery.
    pub(super) fn delivery(
        &self,
        view: &View,
        webhook: RecordId<Webhook>,
        id: RecordId<Delivery>,
    ) -> Result<Delivery, ResearchError> {
        let known =
            self.records.read(format!("{}{}", deliveries_of(webhook), id.digits()).as_bytes(), view)?;
        known.ok_or_else(|| ResearchError::NotFound(Delivery::KIND, id.to_string()))
    }

    /// The command that writes a delivery, unless its webhook is deleted by then.
    pub(super) fn remembered(&self, webhook: RecordId<Webhook>, delivery: &Delivery) -> Command {
        let key = format!("{}{}", deliveries_of(webhook), delivery.id.digits());
        let put = self.records.put_until(key, delivery, delivery.at.0 + KEPT_MS);
        let if_present = move |view: &View| view.get(records::key(webhook).as_bytes()).map(|_| put);
        let write = Transaction::new(move |view| Some(Vec::from_iter(if_present(view))));
        Command::Transact(write.holding(delivery.body.len()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signatures_are_those_of_the_standard() {
        // The example of the reference libraries.
        let secret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
        let (standard, own) =
            signatures(secret, "msg_p5jXN8AQM9LWM0D4loKWxJek", 1_614_265_330, r#"{"test": 2432232314}"#);
        assert_eq!(standard, "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=");
        assert_eq!(own, "sha256=2e37df5d4a028c51a7f3133d64ae1e300d2c2c900f1b1d49d4369ad2530f8964");
    }
}
