//! Options and results of subscriptions, and publishing in the name of the server.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use thiserror::Error;

use crate::dispatch::{BoxFuture, MethodError, PublishResult};
use hub::{
    Access, Filter, Hub, MemberDescription, Position, PositionLost, PublishError, PublishRequest,
    SubscribeError, Subscription,
};
use protocol::{ErrorCode, Payload};

/// The options of a subscription.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SubscribeOptions {
    /// Which publications are delivered.
    #[serde(skip_serializing_if = "Filter::is_empty")]
    pub filter: Filter,
    /// Whether the peer is notified about the presence of others.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub presence: bool,
    /// What the peer says about itself to other members.
    #[serde(flatten)]
    pub about: Option<Arc<MemberDescription>>,
}

impl SubscribeOptions {
    /// About how many bytes of memory the filter and `about` take.
    pub fn bytes(&self) -> usize {
        let about = self.about.as_ref().map_or(0, |it| base::parsed_size(it.about.to_string().as_bytes()));
        self.filter.bytes() + about
    }

    /// The addresses of the filter and `about`, which clones have in common.
    pub(super) fn allocations(&self) -> (usize, usize) {
        (self.filter.address(), self.about.as_ref().map_or(0, |it| Arc::as_ptr(it).addr()))
    }
}

/// The options of a subscription, and their [`SubscribeOptions::bytes`].
#[derive(Debug)]
pub(super) struct SizedOptions {
    pub(super) options: SubscribeOptions,
    pub(super) bytes: usize,
}

/// A subscription of a session.
#[derive(Debug)]
pub(super) struct SessionSubscription {
    /// Distinguishes this subscription from earlier ones to the same topic.
    pub(super) number: u32,
    pub(super) options: Option<Box<SizedOptions>>,
    /// The position at which it last began, for a peer that does not know it yet.
    pub(super) position: Position,
    /// The subscription in the hub, while there is one.
    pub(super) live: Option<Subscription>,
    /// The response that tells the peer about the subscription was sent.
    pub(super) answered: bool,
    /// `hello` has told the peer about its position on this connection.
    pub(super) greeted: bool,
    pub(super) authorization: SubscriptionAuthorization,
    /// The session has a new owner, who is not present in the topic until the rule has admitted it.
    pub(super) is_absent: bool,
}

/// Whether the access rule of a subscription has admitted the present principal of its session.
/// Until then, the subscription is not restored after a crash.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SubscriptionAuthorization {
    /// The rule has admitted the principal.
    Granted,
    /// The rule is being asked, and publications are delivered meanwhile.
    Pending,
    /// The rule is being asked, and publications are held back: the principal has lost rights.
    Suspended,
}

impl SessionSubscription {
    /// A subscription whose response is not sent yet.
    pub(super) fn new(
        number: u32,
        options: &SubscribeOptions,
        position: Position,
        live: Option<Subscription>,
    ) -> Self {
        Self {
            number,
            options: boxed(options),
            position,
            live,
            answered: false,
            greeted: true,
            authorization: SubscriptionAuthorization::Granted,
            is_absent: false,
        }
    }

    /// Releases the publications, once the peer knows where they begin and may have them.
    pub(super) fn release(&self) {
        let is_allowed = self.authorization != SubscriptionAuthorization::Suspended;
        if let Some(live) = self.live.as_ref().filter(|_| self.answered && self.greeted && is_allowed) {
            live.release();
        }
    }

    pub(super) fn options(&self) -> SubscribeOptions {
        self.options.as_ref().map(|it| it.options.clone()).unwrap_or_default()
    }

    /// The subscription as it is persisted.
    pub(super) fn written(&self, rule: Option<Access>) -> Option<Value> {
        let options = self.options();
        let position = self.position.to_string();
        let unverified = self.authorization != SubscriptionAuthorization::Granted;
        serde_json::to_value(StoredSubscription { position, rule, unverified, options }).ok()
    }
}

/// Stores options on the heap, and nothing for the default, which most subscriptions have.
pub(super) fn boxed(options: &SubscribeOptions) -> Option<Box<SizedOptions>> {
    (*options != SubscribeOptions::default())
        .then(|| Box::new(SizedOptions { options: options.clone(), bytes: options.bytes() }))
}

/// The persisted form of a subscription.
#[derive(Serialize, Deserialize)]
pub(super) struct StoredSubscription {
    pub(super) position: String,
    /// The access rule that has admitted it. Older versions did not write it.
    pub(super) rule: Option<Access>,
    /// That rule has not admitted the present owner of the session yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) unverified: bool,
    #[serde(flatten)]
    pub(super) options: SubscribeOptions,
}

/// Why a session cannot subscribe.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum SessionSubscribeError {
    /// The hub refuses the subscription.
    #[error(transparent)]
    Topic(#[from] SubscribeError),
    /// The session has reached its limit.
    #[error("the session has reached its limit of {0} subscriptions")]
    TooMany(usize),
}

/// The result of a subscription.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SubscribeResult {
    /// The number of the subscription, for [`super::Session::confirm`]. Each start gets a new one.
    pub number: u32,
    /// The position of the topic, before any replay.
    pub position: Position,
    /// If a position was given: the number of replayed publications, or why there is no replay.
    pub replay: Option<Result<usize, PositionLost>>,
}

/// Describes the result of a subscription with a position, as it is sent to the peer.
pub(super) fn describe_replay(position: Position, replay: Result<usize, PositionLost>) -> Value {
    let mut result = json!({ "position": position.to_string(), "recovered": replay.is_ok() });
    match replay {
        Ok(count) => result["replayed"] = count.into(),
        Err(lost) => result["reason"] = lost.as_str().into(),
    }
    result
}

/// Publishes on a topic in the name of the server.
pub(crate) fn publish(
    hub: &Hub,
    topic: &str,
    data: Payload,
) -> BoxFuture<Result<PublishResult, MethodError>> {
    let (hub, request) = (hub.clone(), PublishRequest::new(topic, data));
    Box::pin(async move {
        match hub.publish(request).await {
            Ok(published) => {
                Ok(PublishResult { position: published.position.to_string(), delivered: published.delivered })
            }
            Err(PublishError::NotPersisted(cause)) => Err(cause.code().into()),
            Err(PublishError::NotReplicated) => Err(ErrorCode::RequestInterrupted.into()),
            Err(PublishError::Stopped) => Err(ErrorCode::ServerDraining.into()),
            // An error of the application, not of the caller.
            Err(error) => {
                tracing::error!(%error, "a publication of the server failed");
                Err(MethodError::of(ErrorCode::MethodError, error.to_string()))
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_description_is_stored_as_by_older_versions_and_with_its_time() {
        let again =
            |text| json!(serde_json::from_str::<StoredSubscription>(text).unwrap().options).to_string();
        assert_eq!(again(r#"{"position":"p"}"#), "{}");
        assert_eq!(again(r#"{"position":"p","about":[1.5]}"#), r#"{"about":[1.5],"described_ms":0}"#);
        assert_eq!(
            again(r#"{"position":"p","about":1,"described_ms":7}"#),
            r#"{"about":1,"described_ms":7}"#
        );
    }
}
