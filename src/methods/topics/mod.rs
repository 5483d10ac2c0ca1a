//! `topic:*`: pub/sub for clients. Permissions are checked here; the topics themselves are in the
//! crate `hub`.

mod access;
mod latest_request;
mod metrics_feed;
mod publish;
mod reads;
mod recheck;
mod recheck_queue;
mod subscribe;

use std::fmt;
use std::sync::{Arc, Weak};

use actix_rt::{Arbiter, ArbiterHandle};
use parking_lot::Mutex;

pub(super) use metrics_feed::add_topics as add_metrics_topics;
use recheck::recheck;
pub(super) use subscribe::confirm_after_answer;

use super::namespace::{MethodNamespace, changes_session};
use crate::api::{self, TopicPublishParams, TopicPublished};
use base::{BoundedTable, TokenBucket};
use hub::Hub;
use identity::Principal;
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError, MethodOptions, RateLimitKey, RegistryBuilder};
use session::{IdentityHook, ServerState, Session};

/// The dependencies of the topic methods.
#[derive(Clone, Debug)]
pub struct TopicDeps {
    pub(super) hub: Hub,
    guards: Arc<Mutex<Vec<Guard>>>,
    /// The rate limits of publishers over HTTP, by namespace.
    rates: Arc<Mutex<Rates>>,
    /// Asks access rules for threads that have no arbiter.
    arbiter: ArbiterHandle,
}

type Rates = BoundedTable<(Box<str>, RateLimitKey), TokenBucket>;

/// Decides who may be subscribed to topics that have their own subscribe method.
struct Guard {
    covers: fn(&str) -> bool,
    may: Box<dyn Fn(&Principal) -> bool + Send + Sync>,
}

impl fmt::Debug for Guard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Guard")
    }
}

impl TopicDeps {
    /// Creates the dependencies for the topics of a hub. Call it on an arbiter.
    pub fn new(hub: &Hub) -> Self {
        Self {
            hub: hub.clone(),
            guards: Arc::default(),
            rates: Arc::new(Mutex::new(Rates::new(publish::RATES_MAX))),
            arbiter: Arbiter::current(),
        }
    }

    /// The hook that checks subscriptions again when the permissions of a session have changed.
    pub fn identity_hook(&self) -> IdentityHook {
        let deps = self.clone();
        IdentityHook::new(move |session: &Arc<Session>, before: &Principal| recheck(&deps, session, before))
    }

    /// Registers who may be subscribed to topics that have their own subscribe method. `may` must
    /// not own a clone of `self`: that reference cycle would keep the hub for ever.
    pub(super) fn guard(
        &self,
        covers: fn(&str) -> bool,
        may: impl Fn(&Principal) -> bool + Send + Sync + 'static,
    ) {
        self.guards.lock().push(Guard { covers, may: Box::new(may) });
    }
}

/// Returns the session of the caller.
pub(super) fn session_of(ctx: &Context) -> Result<Arc<Session>, MethodError> {
    let starling = ctx.starling();
    starling.server().session(starling.id()).ok_or_else(|| ErrorCode::ConnectionLost.into())
}

pub(super) fn add(to: &mut RegistryBuilder, deps: &TopicDeps) {
    // The rules of the namespaces decide who may do it.
    let mut topics = MethodNamespace { to, deps, everyone: true };
    let text = "Subscribes to topics or patterns of topics, from now on or from an earlier position.";
    topics.method(api::TOPIC_SUBSCRIBE, "", changes_session(text), subscribe::subscribe);
    topics.method(api::TOPIC_UNSUBSCRIBE, "", changes_session("Ends subscriptions."), subscribe::unsubscribe);
    let reads = |text| MethodOptions::described(text).read_only();
    let text = "Returns the latest publications of a topic, or those after a position.";
    topics.method(api::TOPIC_HISTORY, "", reads(text), reads::history);
    let text = "Returns the presence of a topic: who is subscribed to it.";
    topics.method(api::TOPIC_PRESENCE, "", reads(text), reads::presence);
    let text = "Returns the statistics of a topic, or of all topics together.";
    topics.method(api::TOPIC_STATS, "", reads(text), reads::stats);
    let text = "Lists the namespaces of topics. Needs the permission admin:topics.";
    topics.method(api::TOPIC_NAMESPACES, "", reads(text), reads::namespaces);
    let text = "Lists the topics of a namespace with their statistics.";
    topics.method(api::TOPIC_LIST, "", reads(text), reads::list);
    let text = "Subscribes to the metrics of the server, which are published every second.";
    topics.method(api::METRICS_SUBSCRIBE, "", changes_session(text), metrics_feed::subscribe);
    let text = "Ends the subscription to the metrics of the server.";
    topics.method(api::METRICS_UNSUBSCRIBE, "", changes_session(text), metrics_feed::unsubscribe);
    let stats = deps.hub.options().stats.clone();
    deps.guard(
        |topic| topic == metrics_feed::TOPIC,
        move |principal| access::check_stats(principal, &stats).is_ok(),
    );
    let deps = deps.clone();
    // The payload is forwarded without parsing its data, so that nothing is lost.
    let options =
        MethodOptions { validates_itself: true, ..MethodOptions::described("Publishes on a topic.") };
    let options = options.with_schema_of::<TopicPublishParams>().with_answer_of::<TopicPublished>();
    to.payload_method(api::TOPIC_PUBLISH.name, options, move |ctx, payload| {
        publish::publish(ctx, deps.clone(), payload)
    });
}

/// Publishes the metrics of the server every second while there are subscribers, until the hub is
/// closed.
pub async fn publish_metrics(deps: TopicDeps, server: Weak<ServerState>) {
    metrics_feed::publish(deps, server).await;
}
