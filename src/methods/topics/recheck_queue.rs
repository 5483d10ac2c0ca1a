//! The subscriptions of a session about which the application has yet to be asked again.

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use actix_rt::Arbiter;

use super::TopicDeps;
use super::access;
use base::Random;
use protocol::ErrorCode;
use session::dispatch::MethodError;
use session::{DrainPhase, Session, SubscriptionAuthorization};

/// The limits of the exponential backoff after a rule has given no verdict.
const BACKOFF_MIN: Duration = Duration::from_millis(500);
const BACKOFF_MAX: Duration = Duration::from_secs(8);

/// After so many questions without a verdict, all subscriptions in the queue are suspended. Answers
/// in between do not count, because the client can cause them.
const FAILURES_MAX: usize = 5;

/// One task asks, however often the client changes its credentials, and in turn, so that the client
/// cannot avoid any question.
#[derive(Default)]
struct RecheckQueue {
    order: VecDeque<String>,
    waiting: HashSet<String>,
    failures: usize,
    has_task: bool,
}

impl RecheckQueue {
    fn push(&mut self, topic: String) {
        if self.waiting.insert(topic.clone()) {
            self.order.push_back(topic);
        }
    }

    /// The task must end when this returns `None`.
    fn pop(&mut self) -> Option<String> {
        let Some(topic) = self.order.pop_front() else {
            *self = Self::default();
            return None;
        };
        self.waiting.take(&topic)
    }
}

/// What has come of asking the access rule of a subscription.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum RecheckOutcome {
    Allowed,
    /// The session no longer has the subscription.
    Ended,
    /// The rule has refused a principal that the session no longer has.
    Outdated,
    /// The rule could not be asked, or did not answer in time.
    NoVerdict,
}

/// Queues subscriptions for their access rule. May be called on any thread, and in any task.
pub(super) fn enqueue(
    deps: &TopicDeps,
    session: &Arc<Session>,
    topics: Vec<String>,
    meanwhile: SubscriptionAuthorization,
) {
    let had_task = session.starling().extensions().with(|queue: &mut RecheckQueue| {
        for topic in topics {
            session.set_authorization(&topic, meanwhile);
            queue.push(topic);
        }
        std::mem::replace(&mut queue.has_task, true)
    });
    if !had_task {
        // Methods need a local task, and the caller may be none.
        let arbiter = Arbiter::try_current().unwrap_or_else(|| deps.arbiter.clone());
        let (deps, session) = (deps.clone(), Arc::clone(session));
        arbiter.spawn_fn(move || drop(actix_rt::spawn(run(deps, session))));
    }
}

/// Asks until the queue is empty.
async fn run(deps: TopicDeps, session: Arc<Session>) {
    let (starling, mut backoff) = (session.starling(), BACKOFF_MIN);
    while let Some(topic) = starling.extensions().with(RecheckQueue::pop) {
        let outcome = recheck_one(&deps, &session, &topic).await;
        starling.extensions().with(|queue: &mut RecheckQueue| match outcome {
            RecheckOutcome::Allowed if !queue.waiting.contains(&topic) => {
                session.set_authorization(&topic, SubscriptionAuthorization::Granted);
            }
            RecheckOutcome::Allowed | RecheckOutcome::Ended => {}
            RecheckOutcome::NoVerdict => {
                queue.push(topic);
                queue.failures += 1;
                if queue.failures >= FAILURES_MAX {
                    for topic in &queue.order {
                        session.set_authorization(topic, SubscriptionAuthorization::Suspended);
                    }
                }
            }
            RecheckOutcome::Outdated => {
                session.set_authorization(&topic, SubscriptionAuthorization::Suspended);
                queue.push(topic);
            }
        });
        match outcome {
            // The next process does not restore these subscriptions, and the client asks for them.
            RecheckOutcome::NoVerdict if starling.server().drain_phase() != DrainPhase::Running => return,
            RecheckOutcome::NoVerdict => {
                tokio::time::sleep(Random::from_system().up_to(backoff)).await;
                backoff = BACKOFF_MAX.min(backoff * 2);
            }
            _ => backoff = BACKOFF_MIN,
        }
    }
}

/// Asks the access rule of a subscription, and ends the subscription if the rule refuses it.
pub(super) async fn recheck_one(deps: &TopicDeps, session: &Arc<Session>, topic: &str) -> RecheckOutcome {
    if !session.is_subscribed(topic) {
        return RecheckOutcome::Ended;
    }
    let starling = session.starling();
    let asked_as = starling.principal();
    let Err(error) = access::check_subscription(&starling, deps, topic).await else {
        return RecheckOutcome::Allowed;
    };
    if is_temporary(&error) {
        return RecheckOutcome::NoVerdict;
    }
    let now = starling.principal();
    let has_gained_rights = asked_as.has_lost_rights(&now);
    if has_gained_rights || !now.is_same(&asked_as) {
        return RecheckOutcome::Outdated;
    }
    if session.unsubscribe(topic) {
        session.notify_subscription_ended(topic);
    }
    RecheckOutcome::Ended
}

fn is_temporary(error: &MethodError) -> bool {
    ErrorCode::named(error.code()).is_some_and(|code| code.retryable() || code.is_unavailable())
}
