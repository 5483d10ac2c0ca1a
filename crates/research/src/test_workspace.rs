//! A workspace for tests: encrypted, with a queue and universes, without workers.

use accounts::AuditLog;
use jobs::JobQueue;
use serde_json::json;
use store::{Store, StoreDeps, StoreOptions};
use tempfile::TempDir;
use universes::Universes;

use crate::{Actor, Project, ProjectEdit, Research, ResearchOptions};

pub(crate) fn open() -> (TempDir, Research) {
    let dir = tempfile::tempdir().unwrap();
    let options = StoreOptions { data_dir: dir.path().to_owned(), ..StoreOptions::default() };
    let store = Store::open(&options, StoreDeps::default()).unwrap();
    let keys = serde_json::from_value(json!("cw_0x689RpI-jtRR7oE8h_eQsKImvJapLeSbXpwF4e4=")).unwrap();
    let options = ResearchOptions { keys, everyone: true, ..ResearchOptions::default() };
    let queue = JobQueue::new(&store, &Default::default(), base::Random::from_system());
    let audit = AuditLog::new(&store, 1_000, 0);
    let universes = Universes::open(&store, &Default::default()).unwrap();
    (dir, Research::open(&store, &options, &audit, None, Some(&queue), (None, Some(&universes))).unwrap())
}

pub(crate) fn user(name: &str) -> Actor {
    Actor { subject: Some(name.to_owned()), is_admin: name == "root", ..Actor::default() }
}

pub(crate) async fn project_of_ann(research: &Research) -> Project {
    let new = ProjectEdit { name: Some("p".to_owned()), ..ProjectEdit::default() };
    research.projects.create(&user("ann"), new).await.unwrap()
}

pub(crate) fn keys(research: &Research) -> Vec<String> {
    let view = research.hypotheses.records.view();
    view.prefix(b"research:").map(|(key, _)| String::from_utf8_lossy(key).into_owned()).collect()
}
