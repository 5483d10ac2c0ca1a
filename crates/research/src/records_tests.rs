//! How much lists read, and that many records do not slow a page down.

use std::time::{Duration, Instant};

use accounts::AuditLog;
use store::{AtomicCommit, Store, StoreDeps, StoreOptions};
use tempfile::TempDir;

use super::*;
use crate::hypotheses::index_of;
use crate::{Domain, Hypothesis, NewHypothesis, ProjectEdit, Research, ResearchOptions};

fn open() -> (TempDir, Research) {
    let dir = tempfile::tempdir().unwrap();
    let options = StoreOptions { data_dir: dir.path().to_owned(), ..StoreOptions::default() };
    let store = Store::open(&options, StoreDeps::default()).unwrap();
    let research = workspace_of(&store, "");
    (dir, research)
}

fn workspace_of(store: &Store, keys: &str) -> Research {
    let (audit, mut options) = (AuditLog::new(store, 1_000, 0), ResearchOptions::default());
    options.keys = serde_json::from_value(keys.into()).unwrap();
    Research::open(store, &options, &audit, None, None, (None, None)).unwrap()
}

#[tokio::test]
async fn an_older_key_can_go_once_the_records_have_the_newest() {
    let (_dir, plain) = open();
    let store = plain.hypotheses.records.store.clone();
    let [old, new] =
        ["cw_0x689RpI-jtRR7oE8h_eQsKImvJapLeSbXpwF4e4=", "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="];
    let mut ids = Vec::new();
    for (research, number) in [(plain, 3), (workspace_of(&store, old), 250)] {
        for _ in 0..number {
            let stated = NewHypothesis::new("Something secret holds", "ml");
            ids.push(research.hypotheses.create(&ann(), stated).await.unwrap().id);
        }
    }
    workspace_of(&store, &format!("{new},{old}")).rotate_keys().await;
    let only_new = workspace_of(&store, new);
    assert!(ids.iter().all(|id| only_new.hypotheses.get(&ann(), *id).is_ok()));
    let view = store.view();
    let mut stored = view.prefix(b"research:").map(|(_, entry)| entry.value.as_bytes().to_vec());
    assert!(!stored.any(|value| String::from_utf8_lossy(&value).contains("secret")));
}

fn ann() -> Actor {
    Actor { subject: Some("ann".to_owned()), ..Actor::default() }
}

#[tokio::test]
async fn a_list_reads_one_version_of_the_store_however_long_it_is() {
    let (_dir, research) = open();
    let ann = ann();
    let mut read = Vec::new();
    for _ in 0..2 {
        for _ in 0..50 {
            let edit = ProjectEdit { name: Some("p".to_owned()), ..ProjectEdit::default() };
            let project = research.projects.create(&ann, edit).await.unwrap();
            let new =
                NewHypothesis { project: Some(project.id), ..NewHypothesis::new("Something holds", "ml") };
            research.hypotheses.create(&ann, new).await.unwrap();
            research.hypotheses.create(&ann, NewHypothesis::new("Something holds", "ml")).await.unwrap();
        }
        let counted = |list: &dyn Fn() -> usize| {
            VERSIONS_READ.set(0);
            (list(), VERSIONS_READ.get())
        };
        read.push([
            counted(&|| research.hypotheses.list(&ann, None, None, (0, 1_000)).unwrap().0.len()),
            counted(&|| research.projects.list(&ann, (0, 1_000)).unwrap().0.len()),
            counted(&|| research.studies.list((0, 1_000)).0.len()),
            counted(&|| research.analytics.trends(30).map(|trends| trends.days.len()).unwrap()),
        ]);
    }
    let [few, many] = [&read[0], &read[1]].map(|read| read.map(|(_, versions)| versions));
    assert_eq!((read[0][0].0, read[1][0].0, read[1][1].0), (50, 100, 100));
    assert!(few == many && few.iter().all(|versions| *versions <= 1), "{read:?}");
}

#[tokio::test]
async fn two_hundred_thousand_hypotheses_do_not_slow_a_page_down() {
    let (_dir, research) = open();
    let actor = ann();
    let first =
        research.hypotheses.create(&actor, NewHypothesis::new("Something holds", "ml")).await.unwrap();
    let records = &research.hypotheses.records;
    // The time to list the middle page. The shortest of five runs is the least disturbed.
    let middle_page = |count: usize| {
        let once = |_| {
            let began = Instant::now();
            let listed = research.hypotheses.list(&actor, Some(Domain::Ml), None, (count / 2, 100));
            assert_eq!(listed.map(|(page, total)| (page.len(), total)).unwrap(), (100, count + 1));
            began.elapsed()
        };
        (0..5).map(once).min().unwrap()
    };
    let mut among_few = Duration::ZERO;
    for round in 0..200 {
        let commands = (0..1_000).flat_map(|_| {
            let new = Hypothesis { id: RecordId::generate(), ..first.clone() };
            let mut commands = vec![records.put(new.id, &new)];
            commands.extend(index_of(new.domain, None).iter().map(|index| indexed(index, new.id)));
            commands
        });
        let commit = AtomicCommit { commands: commands.collect(), ..AtomicCommit::default() };
        records.store.commit(commit).await.unwrap();
        if round == 0 {
            among_few = middle_page(1_000);
        }
    }
    let among_many = middle_page(200_000);
    println!("a page took {among_few:?} among few, and {among_many:?} among many");
    assert!(among_many < 10 * among_few);
}

#[tokio::test]
async fn a_new_email_address_shows_in_projects_without_a_write_to_each() {
    let (_dir, research) = open();
    let edit = ProjectEdit { name: Some("p".to_owned()), ..ProjectEdit::default() };
    let id = research.projects.create(&ann(), edit).await.unwrap().id;
    let version = || research.hypotheses.records.view().get(key(id).as_bytes()).unwrap().version;
    let (before, email) = (version(), Some("ann@example.com".to_owned()));
    let edit = crate::ProfileEdit { email: email.clone(), ..Default::default() };
    research.profiles.update(&ann(), edit).await.unwrap();
    assert_eq!((research.projects.get(&ann(), id).unwrap().author_email, version()), (email, before));
}
