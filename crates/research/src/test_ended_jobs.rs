//! Work in the background whose job ends without doing it.

use std::time::Duration;

use jobs::{JobFilter, JobQueue, WorkerRegistration};
use serde_json::json;

use crate::test_workspace::{open, user};
use crate::*;

fn queue_of(research: &Research) -> &JobQueue {
    research.studies.queue.as_ref().unwrap()
}

#[tokio::test]
async fn a_study_has_failed_with_its_job_and_goes_on_if_that_is_retried() {
    let ((_dir, research), ann) = (open(), user("ann"));
    let (studies, queue) = (&research.studies, queue_of(&research));
    let new = serde_json::from_value(json!({ "topic": "better tables", "domain": "nas" })).unwrap();
    let id = studies.create(&ann, new).await.unwrap().id;
    let fail = async || {
        let worker = WorkerRegistration { worker: "w".to_owned(), concurrency: 1, ..Default::default() };
        let lease = queue.lease(worker, Duration::ZERO).await.unwrap().remove(0);
        queue.nack(lease.job.id, lease.token, Some("no room".to_owned()), true, None).await.unwrap();
        lease.job.id
    };
    let job = fail().await;
    let study = studies.get(id).unwrap();
    assert_eq!((study.status, study.error.as_deref()), (StudyStatus::Failed, Some("no room")));
    assert!(study.finished_at.is_some());
    assert_eq!(studies.list((0, 10)).0, [study]);
    queue.retry(job).await.unwrap();
    assert_eq!(studies.get(id).unwrap().status, StudyStatus::Queued);
    fail().await;
    studies.delete(&ann, id).await.unwrap();
}

#[tokio::test]
async fn an_export_has_failed_if_its_job_is_cancelled() {
    let (_dir, research) = open();
    let request = json!({ "kind": "leaderboard", "format": "csv", "include": [], "charts": false });
    let request = serde_json::from_value(request).unwrap();
    let file = research.stored_exports.start(&user("ann"), request).await.unwrap();
    let jobs = queue_of(&research).jobs(&JobFilter::default(), None, 1, |_| true).unwrap().jobs;
    queue_of(&research).cancel(jobs[0].id, None).await.unwrap();
    let file = research.stored_exports.get(file.id, &file.key).unwrap();
    assert_eq!((file.status, file.error.as_deref()), (ExportStatus::Failed, Some("its job was cancelled")));
}
