//! Deletions of more than one commit may hold: 100,000 commands.

use store::Command;

use crate::records::{self, DELETIONS_MAX};
use crate::test_workspace::{keys, open, project_of_ann, user};
use crate::*;

async fn write_all(research: &Research, commands: Vec<Command>) {
    let mut commands = commands.into_iter().peekable();
    while commands.peek().is_some() {
        research.hypotheses.records.write(commands.by_ref().take(10_000).collect()).await.unwrap();
    }
}

#[tokio::test]
async fn a_member_cannot_keep_a_project_from_being_deleted_by_many_comments() {
    let ((_dir, research), ann) = (open(), user("ann"));
    let id = project_of_ann(&research).await.id;
    let new = NewHypothesis { project: Some(id), ..NewHypothesis::new("Something holds", "ml") };
    research.hypotheses.create(&ann, new).await.unwrap();
    let first = research.comments.create(&ann, id, "Hello", None).await.unwrap();
    let index = keys(&research)
        .into_iter()
        .find(|key| key.contains(&id.digits()) && key.ends_with(&first.id.digits()));
    let index = index.unwrap().replace(&first.id.digits(), "");
    let copy = |_| {
        let id = RecordId::<Comment>::generate();
        [
            Command::set(records::key(id).into_bytes(), store::Value::json(b"{}".to_vec())),
            records::indexed(&index, id),
        ]
    };
    write_all(&research, (0..50_000).flat_map(copy).collect()).await;
    research.projects.delete(&ann, id).await.unwrap();
    assert_eq!(keys(&research).len(), 0);
}

#[tokio::test]
async fn any_number_of_notifications_can_be_dismissed() {
    let (_dir, research) = open();
    let index = records::index("notification", &records::name("ann"));
    let ids: Vec<RecordId<UserNotification>> = (0..=100_001).map(|_| RecordId::generate()).collect();
    write_all(&research, ids.iter().map(|id| records::indexed(&index, *id)).collect()).await;
    assert_eq!(research.profiles.dismiss(&user("ann"), ids[100_000]).await.unwrap(), 100_001);
    assert_eq!(keys(&research).len(), 1);
}

#[tokio::test]
async fn a_webhook_goes_with_all_its_deliveries() {
    let ((_dir, research), ann) = (open(), user("ann"));
    let id = research.webhooks.create(&ann, "https://example.com".into(), Vec::new()).await.unwrap().id;
    let index = records::index("delivery", &id.digits());
    let delivery = |_| records::indexed(&index, RecordId::<Delivery>::generate());
    write_all(&research, (0..=2 * DELETIONS_MAX).map(delivery).collect()).await;
    research.webhooks.delete(&ann, id).await.unwrap();
    assert_eq!(keys(&research).len(), 0);
}

#[tokio::test]
async fn a_user_keeps_the_newest_thousand_notifications() {
    let (_dir, research) = open();
    let records = &research.hypotheses.records;
    let to_ann = |text| notify(records, ["ann".to_owned()], NotificationKind::Project, text, ("", None));
    write_all(&research, (0..1_200).flat_map(|_| to_ann("old")).collect()).await;
    write_all(&research, to_ann("new")).await;
    let (newest, total) = research.profiles.notifications(&user("ann"), (0, 1)).unwrap();
    assert_eq!((&*newest[0].text, total), ("new", 1_000));
}
