//! Publishes the events of jobs: on `jobs:{id}`, and on `jobs:events`, where subscribers filter by
//! the tags `type`, `event` and `status`.

use serde_json::{Value as Json, json};

use super::super::topics::TopicDeps;
use hub::{PublishRequest, Tags};
use jobs::{JobEvent, JobId, JobNotification, JobQueue, JobType, Progress};
use protocol::Payload;

/// The topic with the events of all jobs.
const EVENTS: &str = "jobs:events";

/// The topic with the events of one job.
fn topic_of(id: JobId) -> String {
    format!("jobs:{id}")
}

/// Whether a topic needs its events. Only `jobs:events` is exported without a local subscriber: the
/// topics of all jobs would exceed `topics_max`.
fn is_wanted(hub: &hub::Hub, topic: &str) -> bool {
    hub.has_audience(topic) || (topic == EVENTS && hub.is_exported(topic))
}

/// Publishes the events of jobs until the queue is closed.
pub async fn publish_job_events(queue: JobQueue, deps: TopicDeps) {
    let hub = deps.hub.clone();
    let wanted = move |id| is_wanted(&hub, EVENTS) || is_wanted(&hub, &topic_of(id));
    let mut listening = queue.listen(wanted);
    while let Some(notification) = listening.recv().await {
        match notification {
            JobNotification::Event(event) => of_event(&deps, &event).await,
            JobNotification::Progress(id, kind, progress) => of_progress(&deps, id, &kind, &progress).await,
        }
    }
}

async fn of_event(deps: &TopicDeps, event: &JobEvent) {
    let job = &event.job;
    let tags = [("type", job.kind.as_str()), ("event", event.kind.as_str()), ("status", job.status.as_str())];
    let data = || {
        json!({
            "event": event.kind.as_str(),
            "id": job.id,
            "type": job.kind,
            "status": job.status,
            "attempts": job.attempts,
            "maxAttempts": job.max_attempts,
            "workerId": job.worker_id,
            "leaseUntil": job.lease_until,
            "runAt": job.run_at,
            "reason": event.reason,
            "error": job.error,
            "sequence": job.sequence,
            "at": event.at,
        })
    };
    publish(deps, job.id, &tags, data).await;
}

async fn of_progress(deps: &TopicDeps, id: JobId, kind: &JobType, progress: &Progress) {
    let tags = [("type", kind.as_str()), ("event", "progress")];
    let data = || {
        let mut data = json!(progress);
        data["event"] = "progress".into();
        data["id"] = json!(id);
        data["type"] = json!(kind);
        data
    };
    publish(deps, id, &tags, data).await;
}

/// Publishes an event on its topics, if they have an audience.
async fn publish(deps: &TopicDeps, id: JobId, tags: &[(&str, &str)], data: impl Fn() -> Json) {
    for topic in [topic_of(id), EVENTS.to_owned()] {
        if !is_wanted(&deps.hub, &topic) {
            continue;
        }
        let Ok(data) = Payload::json(&data()) else { continue };
        let tags: Tags = tags.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect();
        let request = PublishRequest { tags, ..PublishRequest::new(topic.clone(), data) };
        if let Err(error) = deps.hub.start_publication(request).await {
            tracing::debug!(%error, topic, "an event of a job could not be published");
        }
    }
}
