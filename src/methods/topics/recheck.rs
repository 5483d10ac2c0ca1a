//! Checks subscriptions again after a change of the identity, the permissions or the rules.

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;

use super::super::{cluster_events, jobs, research};
use super::TopicDeps;
use super::access;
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
        self.hub.namespace(topic).is_some_and(|namespace| {
            matches!(&namespace.options().subscribe, Access::Method(name) if !OWN_RULES.contains(&name.as_str()))
        })
    }

    fn recheck_all(&self, server: &ServerState, is_affected: impl Fn(&str) -> bool) {
        for session in server.sessions() {
            let mut topics = session.subscriptions();
            topics.retain(|topic| is_affected(topic));
            recheck_topics(self, &session, topics, SubscriptionAuthorization::Suspended);
        }
    }
}

/// The subscriptions of a session about which the application has yet to be asked. One task asks,
/// however often the client changes its credentials, and in turn, so that it cannot avoid any.
#[derive(Default)]
struct Questions {
    order: VecDeque<String>,
    waiting: HashSet<String>,
    is_asking: bool,
}

impl Questions {
    /// Returns whether a task must be started.
    fn add(&mut self, topics: Vec<String>) -> bool {
        self.order.extend(topics.into_iter().filter(|topic| self.waiting.insert(topic.clone())));
        !std::mem::replace(&mut self.is_asking, true)
    }

    fn next(&mut self) -> Option<String> {
        let Some(topic) = self.order.pop_front() else {
            *self = Self::default();
            return None;
        };
        self.waiting.take(&topic)
    }
}

fn recheck_topics(
    deps: &TopicDeps,
    session: &Arc<Session>,
    topics: Vec<String>,
    meanwhile: SubscriptionAuthorization,
) {
    if topics.is_empty() {
        return;
    }
    // Only a rule with a method of the application has to wait. All other rules are checked first,
    // before any other task can run.
    let (asked, at_once): (Vec<_>, Vec<_>) =
        topics.into_iter().partition(|topic| deps.asks_application(topic));
    let (deps, session, starling) = (deps.clone(), Arc::clone(session), session.starling());
    let must_ask = !asked.is_empty()
        && starling.extensions().with(|questions: &mut Questions| {
            asked.iter().for_each(|topic| session.set_authorization(topic, meanwhile));
            questions.add(asked)
        });
    let mut looking = Box::pin(tokio::task::unconstrained(async move {
        for topic in at_once {
            end_if_denied(&deps, &session, &topic).await;
        }
        while must_ask && let Some(topic) = starling.extensions().with(Questions::next) {
            end_if_denied(&deps, &session, &topic).await;
            starling.extensions().with(|questions: &mut Questions| {
                if !questions.waiting.contains(&topic) {
                    session.set_authorization(&topic, SubscriptionAuthorization::Granted);
                }
            });
        }
    }));
    let mut context = std::task::Context::from_waker(std::task::Waker::noop());
    if looking.as_mut().poll(&mut context).is_pending() {
        actix_rt::spawn(looking);
    }
}

async fn end_if_denied(deps: &TopicDeps, session: &Arc<Session>, topic: &str) {
    if session.is_subscribed(topic)
        && access::check_subscription(&session.starling(), deps, topic).await.is_err()
        && session.unsubscribe(topic)
    {
        session.notify_subscription_ended(topic);
    }
}
