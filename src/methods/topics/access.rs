//! Access rules of topics: who may subscribe and publish.

use serde_json::{Value, json};
use tokio::sync::oneshot;

use super::TopicDeps;
use crate::methods::errors;
use hub::Access;
use identity::{Principal, grants};
use protocol::{ErrorCode, Payload, Raw, RequestId, is_topic_name};
use session::dispatch::{Call, MethodError, Starling};

/// The operation on a topic.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Action {
    Subscribe,
    Publish,
}

impl Action {
    fn as_str(self) -> &'static str {
        match self {
            Self::Subscribe => "subscribe",
            Self::Publish => "publish",
        }
    }
}

/// The result of an access rule.
#[derive(Clone, PartialEq, Eq, Debug)]
enum Verdict {
    Allowed,
    Denied,
    /// The caller lacks this permission.
    Missing(String),
    /// This method of the application decides.
    Ask(String),
}

fn evaluate_rule(
    access: &Access,
    principal: &Principal,
    topic: &str,
    permission: impl Fn() -> String,
) -> Verdict {
    let fits = |fits: bool| match principal.account().and_then(|account| account.scopes.as_deref()) {
        _ if !fits => Verdict::Denied,
        // API keys of an account also need a matching scope.
        Some(scopes) if !scopes.iter().any(|scope| grants(scope, &permission())) => {
            Verdict::Missing(permission())
        }
        _ => Verdict::Allowed,
    };
    match access {
        Access::Nobody => Verdict::Denied,
        Access::Everyone => Verdict::Allowed,
        Access::Users => fits(principal.name().is_some()),
        Access::Owner => {
            // A username that is a wildcard owns no topics.
            let name = principal.name().filter(|name| is_topic_name(name));
            fits(name.is_some() && topic.split(':').nth(1) == name)
        }
        Access::Permission => {
            let permission = permission();
            if principal.has_permission(&permission) {
                Verdict::Allowed
            } else {
                Verdict::Missing(permission)
            }
        }
        Access::Method(name) => Verdict::Ask(name.clone()),
    }
}

/// Checks that a client may subscribe to a topic or publish on it.
///
/// # Errors
/// If it may not.
pub(super) async fn check(
    starling: &Starling,
    deps: &TopicDeps,
    topic: &str,
    action: Action,
) -> Result<(), MethodError> {
    match evaluate_access(&starling.principal(), deps, topic, action)? {
        Some(method) => {
            // The application may rely on a well-formed name.
            deps.hub.check_subscribe(topic).map_err(|error| errors::topic(&error))?;
            call_access_method(starling, &method, topic, action).await
        }
        None => Ok(()),
    }
}

/// Checks that a session may have a subscription: by the access rule, or because it may call the
/// subscribe method of that topic.
///
/// # Errors
/// If it may not.
pub(super) async fn check_subscription(
    starling: &Starling,
    deps: &TopicDeps,
    topic: &str,
) -> Result<(), MethodError> {
    if deps.guards.lock().iter().any(|guard| (guard.covers)(topic) && (guard.may)(&starling.principal())) {
        return Ok(());
    }
    check(starling, deps, topic, Action::Subscribe).await
}

/// As [`check`], for an account without a connected client. Fails if the rule needs a method of
/// the application, which can only be called for a client.
///
/// # Errors
/// If it may not.
pub(super) fn check_absent(
    principal: &Principal,
    deps: &TopicDeps,
    topic: &str,
    action: Action,
) -> Result<(), MethodError> {
    match evaluate_access(principal, deps, topic, action)? {
        Some(_) => Err(denied(
            topic,
            action,
            &format!(
                "The access rule of the topic needs a connected caller to {} \"{topic}\"",
                about(action)
            ),
        )),
        None => Ok(()),
    }
}

/// Evaluates the access rule of a topic. Returns the method of the application that must decide, if
/// there is one.
fn evaluate_access(
    principal: &Principal,
    deps: &TopicDeps,
    topic: &str,
    action: Action,
) -> Result<Option<String>, MethodError> {
    let Some(namespace) = deps.hub.namespace(topic) else {
        let name = topic.split(':').next().unwrap_or_default();
        return Err(denied(topic, action, &format!("The topic namespace \"{name}\" is not configured")));
    };
    let access = match action {
        Action::Subscribe => &namespace.options().subscribe,
        Action::Publish => &namespace.options().publish,
    };
    let permission = || format!("topic:{}:{}", action.as_str(), namespace.name());
    match evaluate_rule(access, principal, topic, permission) {
        Verdict::Allowed => Ok(None),
        Verdict::Missing(permission) => Err(MethodError::permission(&permission)),
        Verdict::Denied => Err(denied(topic, action, &format!("You may not {} \"{topic}\"", about(action)))),
        Verdict::Ask(method) => Ok(Some(method)),
    }
}

/// Checks that a caller may read the metrics of the whole server.
///
/// # Errors
/// If it may not.
pub(super) fn check_stats(principal: &Principal, access: &Access) -> Result<(), MethodError> {
    match evaluate_rule(access, principal, "", || "topic:stats".to_owned()) {
        Verdict::Allowed => Ok(()),
        Verdict::Missing(permission) => Err(MethodError::permission(&permission)),
        Verdict::Denied | Verdict::Ask(_) => Err(ErrorCode::PermissionDenied.into()),
    }
}

fn about(action: Action) -> &'static str {
    match action {
        Action::Subscribe => "subscribe to",
        Action::Publish => "publish on",
    }
}

fn denied(topic: &str, action: Action, text: &str) -> MethodError {
    let details = json!({ "topic": topic, "action": action.as_str() });
    MethodError::of(ErrorCode::PermissionDenied, text.to_owned()).with_details(&details)
}

/// Calls a method of the application on behalf of the caller, to decide about access.
async fn call_access_method(
    starling: &Starling,
    method: &str,
    topic: &str,
    action: Action,
) -> Result<(), MethodError> {
    let payload = Payload::json(&json!({ "topic": topic, "action": action.as_str() }))
        .map_err(|_| MethodError::from(ErrorCode::InternalError))?;
    let (sender, answer) = oneshot::channel();
    {
        // The payload of a call must be in the codec of its caller.
        let codec = starling.dialect().codec;
        let bytes =
            payload.as_raw().translate(codec).map_err(|_| MethodError::from(ErrorCode::InternalError))?;
        let raw = Raw { codec, bytes: bytes.as_ref() };
        let call = Call::admit_private(starling, RequestId::generate(), method);
        call.map_err(|refused| refused.0)?.run(Some(raw), move |answer, _| drop(sender.send(answer)));
    }
    let answer = answer.await.map_err(|_| MethodError::from(ErrorCode::InternalError))?;
    let answer = answer.map_err(|error| retryable_if_interrupted(error, method))?;
    let verdict: Option<Value> = answer.into_payload().and_then(|payload| payload.read().ok());
    if verdict == Some(Value::Bool(true)) {
        return Ok(());
    }
    Err(denied(topic, action, &format!("You may not {} \"{topic}\"", about(action))))
}

/// Turns an interrupted call of an access method into `METHOD_BUSY`. Clients would think that their
/// own request was interrupted, but that has not run.
fn retryable_if_interrupted(error: MethodError, method: &str) -> MethodError {
    match ErrorCode::named(error.code()) {
        Some(ErrorCode::RequestInterrupted | ErrorCode::RequestCancelled | ErrorCode::ConnectionLost) => {
            let text = format!("The method {method}, which decides about access, was interrupted: try again");
            MethodError::of(ErrorCode::MethodBusy, text)
        }
        _ => error,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_rule_admits_whom_it_says() {
        let ann = Principal::named("ann", ["topic:publish:chat".to_owned()]);
        let nobody = Principal::anonymous();
        let verdict_of = |access: &str, principal: &Principal, topic: &str| {
            evaluate_rule(&access.parse().unwrap(), principal, topic, || "topic:publish:chat".to_owned())
        };
        assert_eq!(verdict_of("nobody", &ann, "chat:a"), Verdict::Denied);
        assert_eq!(verdict_of("everyone", &nobody, "chat:a"), Verdict::Allowed);
        assert_eq!(verdict_of("users", &nobody, "chat:a"), Verdict::Denied);
        assert_eq!(verdict_of("users", &ann, "chat:a"), Verdict::Allowed);
        assert_eq!(verdict_of("owner", &ann, "chat:ann:more"), Verdict::Allowed);
        assert_eq!(verdict_of("owner", &ann, "chat:bob"), Verdict::Denied);
        assert_eq!(verdict_of("owner", &nobody, "chat"), Verdict::Denied, "no name is nobody's");
        let star = Principal::named("*", []);
        assert_eq!(verdict_of("owner", &star, "chat:*"), Verdict::Denied, "a wildcard is no name");
        assert_eq!(verdict_of("permission", &ann, "chat:a"), Verdict::Allowed);
        assert!(matches!(verdict_of("permission", &nobody, "chat:a"), Verdict::Missing(_)));
        assert_eq!(verdict_of("method chat:may", &ann, "chat:a"), Verdict::Ask("chat:may".to_owned()));
        assert!("method x".parse::<Access>().is_err() && "all".parse::<Access>().is_err());
    }
}
