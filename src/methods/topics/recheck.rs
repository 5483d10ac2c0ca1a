//! Checks subscriptions again after the identity or the permissions of a session have changed.

use std::sync::Arc;

use serde_json::json;

use super::TopicDeps;
use super::access;
use session::{ServerState, Session};

/// The topic that notifies a client of a subscription that was ended.
const ENDED: &str = "topic:ended";

/// Ends the subscriptions that the owner of a session is no longer allowed to have.
pub(super) fn recheck(deps: &TopicDeps, session: &Arc<Session>) {
    recheck_topics(deps, session, session.subscriptions());
}

impl TopicDeps {
    /// Ends the subscriptions of all sessions in a namespace that are no longer allowed.
    pub(crate) fn recheck_namespace(&self, server: &ServerState, namespace: &str) {
        for session in server.sessions() {
            let mut topics = session.subscriptions();
            topics.retain(|topic| topic.split(':').next() == Some(namespace));
            recheck_topics(self, &session, topics);
        }
    }
}

fn recheck_topics(deps: &TopicDeps, session: &Arc<Session>, topics: Vec<String>) {
    if topics.is_empty() {
        return;
    }
    let (deps, session) = (deps.clone(), Arc::clone(session));
    // Only a rule with a method of the application has to wait. All other rules are checked before
    // any other task can run.
    let mut looking = Box::pin(async move {
        for topic in topics {
            if access::check_subscription(&session.starling(), &deps, &topic).await.is_err()
                && session.unsubscribe(&topic)
            {
                let data = json!({ "topic": topic, "reason": "permission" });
                // A disconnected client learns it when it resumes the session.
                let _ = session.starling().notify(ENDED, &data);
            }
        }
    });
    let mut context = std::task::Context::from_waker(std::task::Waker::noop());
    if looking.as_mut().poll(&mut context).is_pending() {
        actix_rt::spawn(looking);
    }
}
