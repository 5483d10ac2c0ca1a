//! `topic:publish`, and publications as part of a commit.

use std::collections::HashMap;
use std::pin::pin;

use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::super::errors;
use super::TopicDeps;
use super::access::{self, Action};
use crate::adapters::append_command;
use crate::api::{TopicPublishParams, TopicPublished};
use base::{StarlingId, TokenBucket};
use hub::{Access, PublishRequest, Sender, SenderOption, TopicNamespace};
use identity::Principal;
use protocol::{Codec, ErrorCode, Payload, PayloadError};
use session::dispatch::{Context, IntoReply, MethodError, RateLimitKey, Reply, Transport};
use store::Command;

fn read(payload: Option<&Payload>, session: StarlingId) -> Result<PublishRequest, MethodError> {
    let Some(payload) = payload else {
        return Err(MethodError::invalid(["payload: {topic, data, tags?} is missing"]));
    };
    let raw = payload.as_raw();
    let request = match raw.codec {
        Codec::Json => raw
            .read::<TopicPublishParams<Box<RawValue>>>()
            .and_then(|params| params.request_with(session, |text| Ok(text.into()))),
        Codec::MsgPack => raw.read::<TopicPublishParams<Value>>().and_then(|params| params.request(session)),
    };
    request.map_err(|error| MethodError::invalid([format!("payload: {error}")]))
}

impl<D> TopicPublishParams<D> {
    /// The request of a session, with the data as `encode` returns it.
    fn request_with(
        self,
        session: StarlingId,
        encode: impl FnOnce(D) -> Result<Payload, PayloadError>,
    ) -> Result<PublishRequest, PayloadError> {
        let Self { topic, data, tags, history, echo } = self;
        let except = (!echo).then_some(session);
        let request = PublishRequest::new(topic, encode(data)?);
        Ok(PublishRequest { tags, ephemeral: !history, except, ..request })
    }
}

/// The two waits that could reorder the publications of a client. They have a queue each, so that
/// none holds a place in the hub while a method of the application decides about another.
struct AccessCheck;
struct Preparation;

/// Publishes. Returns the position and the number of subscribers that the message was queued for.
pub(super) async fn publish(
    ctx: Context,
    deps: TopicDeps,
    payload: Option<Payload>,
) -> Result<Reply, MethodError> {
    let mut request = read(payload.as_ref(), ctx.starling().id())?;
    let (starling, namespace) = (ctx.starling(), deps.hub.namespace(&request.topic));
    let allowed = access::check(starling, &deps, &request.topic, Action::Publish);
    match namespace.map(|namespace| &namespace.options().publish) {
        Some(Access::Method(_)) => {
            ctx.recheck_after(Box::pin(starling.in_order(AccessCheck, allowed))).await??
        }
        _ => allowed.await?,
    }
    if let Some(namespace) = namespace {
        check_rate_limit(&ctx, &deps, namespace)?;
        request.from = sender(&ctx, &ctx.principal(), namespace);
    }
    let failed = |error| errors::publish(&error);
    let prepared = ctx.recheck_after(pin!(starling.in_order(Preparation, deps.hub.prepare(request)))).await?;
    let prepared = prepared.map_err(failed)?;
    let published = deps.hub.publish_prepared(prepared).await.map_err(failed)?;
    let position = published.position.to_string();
    let answer = TopicPublished { position, delivered: published.delivered as u64 };
    answer.into_reply(ctx.starling().dialect().codec)
}

/// Returns what subscribers learn about the publisher, according to the options of the namespace.
fn sender(ctx: &Context, principal: &Principal, namespace: &TopicNamespace) -> Option<Sender> {
    let user = || principal.name().map(str::to_owned);
    // A request over HTTP has no session.
    let session =
        || (ctx.starling().transport() == Transport::Socket).then(|| ctx.starling().id().to_string());
    let sender = match namespace.options().sender {
        SenderOption::None => return None,
        SenderOption::User => Sender { user: user(), session: None },
        SenderOption::Session => Sender { user: user(), session: session() },
    };
    (sender.user.is_some() || sender.session.is_some()).then_some(sender)
}

/// The rate limits of a session for publications, by namespace.
#[derive(Default)]
struct Rates(HashMap<Box<str>, TokenBucket>);

fn check_rate_limit(ctx: &Context, deps: &TopicDeps, namespace: &TopicNamespace) -> Result<(), MethodError> {
    let rate = namespace.options().rate;
    if rate == 0 {
        return Ok(());
    }
    let now_ms = ctx.starling().server().clock.now_ms();
    if ctx.starling().transport() != Transport::Socket {
        // Over HTTP there is no session, so the limit applies to the client (account or address).
        let client = RateLimitKey::of(&ctx.principal(), ctx.starling().address());
        let mut rates = deps.rates.lock();
        let fresh = || TokenBucket::new(rate, rate, now_ms);
        let key = (namespace.name().into(), client);
        let taken = rates.entry(&key, fresh, |bucket| bucket.full_in_ms(now_ms) == 0).take(now_ms);
        return taken.map_err(|retry_after_ms| too_fast(retry_after_ms, rate));
    }
    let taken = ctx.starling().extensions().with(|rates: &mut Rates| {
        let bucket = rates.0.entry(namespace.name().into());
        bucket.or_insert_with(|| TokenBucket::new(rate, rate, now_ms)).take(now_ms)
    });
    taken.map_err(|retry_after_ms| too_fast(retry_after_ms, rate))
}

/// The maximum number of HTTP publishers with their own rate limit. Beyond it, those with a full
/// token bucket are forgotten, and new ones share a bucket.
pub(super) const RATES_MAX: usize = 100_000;

fn too_fast(retry_after_ms: u64, rate: u64) -> MethodError {
    let reset = retry_after_ms.div_ceil(1_000).max(1);
    MethodError::from(ErrorCode::RateLimitExceeded).with_details(
        &json!({ "retryAfterMs": retry_after_ms, "perSecond": rate, "limit": rate, "reset": reset, "window": 1 }),
    )
}

impl TopicPublishParams {
    fn request(self, session: StarlingId) -> Result<PublishRequest, PayloadError> {
        self.request_with(session, |data| Payload::json(&data))
    }

    /// Checks that an account may publish this without a connected client.
    ///
    /// # Errors
    /// If it may not.
    pub(in crate::methods) fn check(
        &self,
        principal: &Principal,
        deps: &TopicDeps,
    ) -> Result<(), MethodError> {
        access::check_absent(principal, deps, &self.topic, Action::Publish)
    }

    /// Checks the permissions of the caller and returns the command that publishes as part of a
    /// commit. `owner` is who enqueued the job that the commit belongs to.
    ///
    /// # Errors
    /// If the caller may not publish, or the topic has no durable history.
    pub(in crate::methods) async fn command(
        self,
        ctx: &Context,
        owner: Option<&Principal>,
        deps: &TopicDeps,
    ) -> Result<Command, MethodError> {
        if !self.history {
            let text = "/history: a publication that is not kept cannot be part of a commit";
            return Err(MethodError::invalid([text]));
        }
        let session = ctx.starling().id();
        let request = self.request(session).map_err(|error| MethodError::invalid([error]))?;
        let topic = &request.topic;
        ctx.recheck_after(Box::pin(access::check(ctx.starling(), deps, topic, Action::Publish))).await??;
        let namespace = deps.hub.namespace(topic).filter(|namespace| namespace.options().durable);
        let Some(namespace) = namespace else {
            let text =
                format!("/topic: \"{topic}\" has no durable history, so it cannot be part of a commit");
            return Err(MethodError::invalid([text]));
        };
        check_rate_limit(ctx, deps, namespace)?;
        let by = ctx.principal();
        let from = sender(ctx, owner.unwrap_or(&by), namespace);
        let request = PublishRequest { from, ..request };
        let line = deps.hub.encode_publication(&request).map_err(|error| errors::publish(&error))?;
        let rules = namespace.options();
        Ok(append_command(&request.topic, line, rules.history_size as u64, rules.history_age.as_ms()))
    }
}
