//! Checks subscriptions again after a change of the identity, the permissions or the rules.

use std::sync::Arc;

use futures_util::FutureExt;
use tokio::task::unconstrained;

use super::super::{cluster_events, jobs, research};
use super::TopicDeps;
use super::recheck_queue::{self, RecheckOutcome, recheck_one};
use hub::Access;
use identity::Principal;
use session::{ServerState, Session, SubscriptionAuthorization};

/// The access methods of the server itself. They need no client, and do not wait.
const OWN_RULES: [&str; 3] = [cluster_events::MAY_SUBSCRIBE, jobs::MAY_SUBSCRIBE, research::MAY_SUBSCRIBE];

/// Ends the subscriptions that the owner of a session is no longer allowed to have. If it has lost
/// rights that it had `before`, it gets no publications until the application has answered.
pub(super) fn recheck(deps: &TopicDeps, session: &Arc<Session>, before: &Principal) {
    let meanwhile = match session.starling().principal().has_lost_rights(before) {
        true => SubscriptionAuthorization::Suspended,
        false => SubscriptionAuthorization::Pending,
    };
    recheck_topics(deps, session, session.subscriptions(), meanwhile);
}

/// Checks new subscriptions to projects again. A member may have been removed after the access
/// check, when [`TopicDeps::recheck_topic`] could not find the subscription yet.
pub(super) fn recheck_memberships(deps: &TopicDeps, session: &Arc<Session>, mut topics: Vec<String>) {
    topics.retain(|topic| deps.access_method(topic) == Some(research::MAY_SUBSCRIBE));
    recheck_topics(deps, session, topics, SubscriptionAuthorization::Suspended);
}

impl TopicDeps {
    /// Ends the subscriptions of all sessions in a namespace that are no longer allowed.
    pub(crate) fn recheck_namespace(&self, server: &ServerState, namespace: &str) {
        self.recheck_all(server, |topic| topic.split(':').next() == Some(namespace));
    }

    /// Ends the subscriptions of all sessions to one topic that are no longer allowed.
    pub(crate) fn recheck_topic(&self, server: &ServerState, affected: &str) {
        for session in server.sessions().into_iter().filter(|session| session.is_subscribed(affected)) {
            recheck_topics(self, &session, vec![affected.to_owned()], SubscriptionAuthorization::Suspended);
        }
    }

    /// Ends the restored subscriptions that are no longer allowed: the configuration may be
    /// stricter now, or a crash has come between a loss of access and their removal. Methods of the
    /// application are not asked, or each fail-over would call them for all subscriptions.
    pub(crate) fn recheck_restored(&self, server: &ServerState) {
        let is_open = |topic: &str| {
            self.hub.namespace(topic).is_some_and(|it| it.options().subscribe == Access::Everyone)
        };
        self.recheck_all(server, |topic| !is_open(topic) && !self.asks_application(topic));
    }

    /// Whether a method of the application decides who may subscribe.
    fn asks_application(&self, topic: &str) -> bool {
        self.access_method(topic).is_some_and(|name| !OWN_RULES.contains(&name))
    }

    /// The method that decides who may subscribe, if one does.
    fn access_method(&self, topic: &str) -> Option<&str> {
        match &self.hub.namespace(topic)?.options().subscribe {
            Access::Method(name) => Some(name),
            _ => None,
        }
    }

    fn recheck_all(&self, server: &ServerState, is_affected: impl Fn(&str) -> bool) {
        for session in server.sessions() {
            let mut topics = session.subscriptions();
            topics.retain(|topic| is_affected(topic));
            recheck_topics(self, &session, topics, SubscriptionAuthorization::Suspended);
        }
    }
}

/// Only a rule with a method of the application has to wait. All other rules are checked before any
/// other task can run.
fn recheck_topics(
    deps: &TopicDeps,
    session: &Arc<Session>,
    mut topics: Vec<String>,
    meanwhile: SubscriptionAuthorization,
) {
    topics.retain(|topic| {
        deps.asks_application(topic)
            || !matches!(
                unconstrained(recheck_one(deps, session, topic)).now_or_never(),
                Some(RecheckOutcome::Allowed | RecheckOutcome::Ended)
            )
    });
    if !topics.is_empty() {
        recheck_queue::enqueue(deps, session, topics, meanwhile);
    }
}
