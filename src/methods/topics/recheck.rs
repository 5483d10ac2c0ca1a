//! Checks subscriptions again after a change of the identity, the permissions or the rules.

use std::sync::Arc;

use super::super::{cluster_events, jobs, research};
use super::TopicDeps;
use super::access;
use hub::Access;
use session::{ServerState, Session};

/// The access methods of the server itself. They need no client, and do not wait.
const OWN_RULES: [&str; 3] = [cluster_events::MAY_SUBSCRIBE, jobs::MAY_SUBSCRIBE, research::MAY_SUBSCRIBE];

/// Ends the subscriptions that the owner of a session is no longer allowed to have.
pub(super) fn recheck(deps: &TopicDeps, session: &Arc<Session>) {
    recheck_topics(deps, session, session.subscriptions());
}

impl TopicDeps {
    /// Ends the subscriptions of all sessions in a namespace that are no longer allowed.
    pub(crate) fn recheck_namespace(&self, server: &ServerState, namespace: &str) {
        self.recheck_all(server, |topic| topic.split(':').next() == Some(namespace));
    }

    /// Ends the subscriptions of all sessions to one topic that are no longer allowed.
    pub(crate) fn recheck_topic(&self, server: &ServerState, affected: &str) {
        for session in server.sessions().into_iter().filter(|session| session.is_subscribed(affected)) {
            recheck_topics(self, &session, vec![affected.to_owned()]);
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
        self.hub.namespace(topic).is_some_and(|namespace| {
            matches!(&namespace.options().subscribe, Access::Method(name) if !OWN_RULES.contains(&name.as_str()))
        })
    }

    fn recheck_all(&self, server: &ServerState, is_affected: impl Fn(&str) -> bool) {
        for session in server.sessions() {
            let mut topics = session.subscriptions();
            topics.retain(|topic| is_affected(topic));
            recheck_topics(self, &session, topics);
        }
    }
}

fn recheck_topics(deps: &TopicDeps, session: &Arc<Session>, mut topics: Vec<String>) {
    if topics.is_empty() {
        return;
    }
    let (deps, session) = (deps.clone(), Arc::clone(session));
    // Only a rule with a method of the application has to wait. All other rules are checked first,
    // before any other task can run.
    topics.sort_by_cached_key(|topic| deps.asks_application(topic));
    for topic in topics.iter().filter(|topic| deps.asks_application(topic)) {
        session.mark_unverified(topic, true);
    }
    let mut looking = Box::pin(tokio::task::unconstrained(async move {
        for topic in topics {
            let (starling, asked_as) = (session.starling(), session.starling().principal());
            match access::check_subscription(&starling, &deps, &topic).await {
                Err(_) if session.unsubscribe(&topic) => session.notify_subscription_ended(&topic),
                // For another principal, another check is running.
                Ok(()) if Arc::ptr_eq(&asked_as, &starling.principal()) => {
                    session.mark_unverified(&topic, false)
                }
                _ => {}
            }
        }
    }));
    let mut context = std::task::Context::from_waker(std::task::Waker::noop());
    if looking.as_mut().poll(&mut context).is_pending() {
        actix_rt::spawn(looking);
    }
}
