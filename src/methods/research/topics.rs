//! The topics of research: `research:events` for all, one for each project, and one for each user.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;
use tokio::sync::broadcast::error::RecvError;

use super::super::topics::TopicDeps;
use super::{READ, ResearchDeps, actor_of};
use hub::{Access, NamespaceOptions, PublishRequest, Tags, TopicOptions};
use protocol::Payload;
use research::{Project, RecordId, Research, ResearchEvent};
use session::dispatch::{Context, MethodError, MethodOptions, RegistryBuilder};

/// The topic with the events of the workspace. Those of projects have only an id there.
const EVENTS: &str = "research:events";

/// The method that decides who may subscribe.
pub(in super::super) const MAY_SUBSCRIBE: &str = "research:maySubscribe";

/// The topic of a project, for callers who may read the project.
pub(super) fn topic_of(project: RecordId<Project>) -> String {
    // A segment has only letters and digits.
    format!("research:{}", project.to_string().replace('_', ""))
}

/// The topic of a user, with its notifications.
pub(super) fn topic_of_user(subject: &str) -> String {
    format!("research:user{}", &blake3::hash(subject.as_bytes()).to_hex()[..32])
}

/// Adds the namespace of the events.
pub(in crate::methods) fn add_topics(to: &mut TopicOptions) {
    let rules = NamespaceOptions {
        subscribe: Access::Method(MAY_SUBSCRIBE.to_owned()),
        presence: true,
        join_leave: true,
        ..NamespaceOptions::default()
    };
    to.namespaces.insert("research".to_owned(), rules);
}

#[derive(Deserialize, JsonSchema)]
struct Question {
    topic: String,
}

/// Registers the method that decides who may subscribe.
pub(super) fn add_access_rule(to: &mut RegistryBuilder, deps: &ResearchDeps) {
    let mut options = MethodOptions::described("Whether a caller may subscribe to events of research.");
    options.private = true;
    if !deps.everyone {
        options.permission = Some(READ.to_owned());
    }
    let deps = deps.clone();
    to.built_in(MAY_SUBSCRIBE, options, move |ctx: Context, Question { topic }: Question| {
        let deps = deps.clone();
        async move { Ok::<_, MethodError>(may_subscribe(&deps, &ctx, &topic)) }
    });
}

fn may_subscribe(deps: &ResearchDeps, ctx: &Context, topic: &str) -> bool {
    let actor = actor_of(ctx);
    if topic == EVENTS || actor.subject.as_deref().is_some_and(|subject| topic == topic_of_user(subject)) {
        return true;
    }
    let digits = topic.strip_prefix("research:proj").unwrap_or_default();
    let project = format!("proj_{digits}").parse::<RecordId<Project>>();
    project.is_ok_and(|project| {
        // Only the canonical name of the topic is checked again when the project changes.
        topic == topic_of(project) && deps.research.projects.get(&actor, project).is_ok()
    })
}

/// Publishes the events of research until the workspace ends.
pub async fn publish_research_events(research: Research, deps: TopicDeps) {
    let mut events = research.listen();
    loop {
        match events.recv().await {
            Ok(event) => publish(&deps, &event, research.encrypts()).await,
            Err(RecvError::Lagged(missed)) => {
                tracing::warn!(missed, "events of research were not published: too many came at once");
            }
            Err(RecvError::Closed) => return,
        }
    }
}

/// Publishes an event. With `hides`, it has only ids: what waits for a client that is away may be
/// written to the disk.
async fn publish(deps: &TopicDeps, event: &ResearchEvent, hides: bool) {
    let message = |data| json!({ "type": event.kind, "data": data });
    let ids = || json!({ "id": event.data["id"], "project": event.project });
    let announcement = || message(if hides { ids() } else { event.data.clone() });
    let mut all = Vec::new();
    match (&event.user, event.project) {
        (Some(user), _) => all.push((topic_of_user(user), message(event.data.clone()))),
        (None, Some(project)) => {
            all.push((topic_of(project), announcement()));
            all.push((EVENTS.to_owned(), message(event.redacted())));
        }
        (None, None) => all.push((EVENTS.to_owned(), announcement())),
    }
    for (topic, message) in all {
        // The topic of a user or a project has a history only if somebody follows it.
        if topic != EVENTS && !deps.hub.has_audience(&topic) {
            continue;
        }
        let Ok(data) = Payload::json(&message) else { continue };
        let tags: Tags = [("type".to_owned(), event.kind.to_owned())].into();
        let request = PublishRequest { tags, ..PublishRequest::new(topic.clone(), data) };
        if let Err(error) = deps.hub.start_publication(request).await {
            tracing::warn!(%error, topic, "an event of research could not be published");
        }
    }
}
