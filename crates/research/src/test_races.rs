//! Two changes at once. With `join!` on one thread, the second begins before the first is
//! committed, and is committed after it.

use serde_json::json;
use tokio::join;

use crate::test_workspace::{keys, open, project_of_ann, user};
use crate::*;

fn moves_ann_to(organization: &str) -> ProfileEdit {
    serde_json::from_value(json!({ "userId": "ann", "organization": organization })).unwrap()
}

#[tokio::test]
async fn a_user_cannot_undo_the_removal_from_an_organization() {
    let ((_dir, research), ann, root) = (open(), user("ann"), user("root"));
    let profiles = &research.profiles;
    profiles.update(&root, moves_ann_to("lab")).await.unwrap();
    let bio = ProfileEdit { bio: Some("Hello".to_owned()), ..ProfileEdit::default() };
    let (_, edited) = join!(profiles.update(&root, moves_ann_to("")), profiles.update(&ann, bio));
    assert_eq!(edited.unwrap().organization, "");
}

#[tokio::test]
async fn a_new_project_has_the_current_organization_of_its_owner() {
    let ((_dir, research), root) = (open(), user("root"));
    let (_, project) = join!(research.profiles.update(&root, moves_ann_to("lab")), project_of_ann(&research));
    assert_eq!(project.organization, "lab");
}

#[tokio::test]
async fn a_former_owner_cannot_delete_a_project() {
    let ((_dir, research), ann) = (open(), user("ann"));
    let (projects, id) = (&research.projects, project_of_ann(&research).await.id);
    let bob = Collaborator { user_id: "bob".into(), name: "bob".into(), role: ProjectRole::Editor };
    projects.records.write(vec![projects.records.amend(id, |it| it.collaborators.push(bob))]).await.unwrap();
    let transfer = ProjectEdit { owner_id: Some("bob".to_owned()), ..ProjectEdit::default() };
    projects.update(&ann, id, transfer).await.unwrap();
    let bob = user("bob");
    let both = join!(
        projects.answer_invitation(&bob, id, true, Some(ProjectRole::Owner)),
        projects.delete(&ann, id)
    );
    assert!(matches!(both, (Ok(_), Err(ResearchError::Denied(_)))), "{both:?}");
}

#[tokio::test]
async fn a_deleted_project_leaves_no_orphans() {
    let ((_dir, research), ann) = (open(), user("ann"));
    let id = project_of_ann(&research).await.id;
    let new = || NewHypothesis { project: Some(id), ..NewHypothesis::new("Something holds", "ml") };
    let earlier = research.hypotheses.create(&ann, new()).await.unwrap();
    let all = join!(
        research.projects.delete(&ann, id),
        research.hypotheses.create(&ann, new()),
        research.hypotheses.delete(&ann, earlier.id),
        research.comments.create(&ann, id, "Hello", None),
    );
    assert!(matches!(all, (Ok(()), Err(_), Err(_), Err(_))), "{all:?}");
    assert_eq!(keys(&research), [""; 0]);
}

#[tokio::test]
async fn a_deleted_webhook_leaves_no_deliveries() {
    let ((_dir, research), ann) = (open(), user("ann"));
    let webhooks = &research.webhooks;
    let id = webhooks.create(&ann, "https://example.com".into(), Vec::new()).await.unwrap().id;
    let later = async {
        tokio::task::yield_now().await;
        webhooks.redeliver(&ann, id, None).await
    };
    let _ = join!(webhooks.redeliver(&ann, id, None), webhooks.delete(&ann, id), later);
    assert_eq!(keys(&research), [""; 0]);
}

#[tokio::test]
async fn a_cancellation_does_not_overwrite_a_completed_study() {
    let ((_dir, research), ann) = (open(), user("ann"));
    let new = serde_json::from_value(json!({ "topic": "better tables", "domain": "nas" })).unwrap();
    let studies = &research.studies;
    let study = Study { status: StudyStatus::Completed, ..studies.create(&ann, new).await.unwrap() };
    let both = join!(studies.save(&study), studies.cancel(&ann, study.id));
    assert!(matches!(both, (Ok(true), Err(ResearchError::Conflict(_)))), "{both:?}");
}
