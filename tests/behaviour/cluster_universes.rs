//! Universes on a cluster: they survive the loss of each node, and come and go with the data of a
//! store by itself.

use helios::base::{ByteSize, DurationOption, Random};
use helios::client::{Client, ClientOptions};
use helios::testing::{MockStarling, TestServer};
use serde_json::{Value, json};

use crate::accounts::{admin, peer_of, refused, server_with, text};
use crate::backups::{run, start};
use crate::cluster_nodes::{Cluster, wait_for};
use crate::cluster_serve::OPEN;
use crate::jobs::ask;
use crate::wait::found;

async fn peer(cluster: &Cluster, number: usize) -> Client {
    cluster.serves(number);
    Client::connect(&cluster.url(number), &ClientOptions::default()).await.unwrap()
}

/// A text that does not shrink, and needs several keys.
fn large_text() -> String {
    let mut random = Random::seeded(1);
    (0..40_000).map(|_| format!("{:016x}", random.next_u64())).collect()
}

/// Creates a universe with two commits; the first has a large state. Returns its id and that
/// commit.
pub(crate) async fn with_history(peer: &mut Client) -> (Value, Value) {
    let made = ask(peer, "universe:create", json!({ "state": { "text": large_text(), "n": 0 } })).await;
    let universe = made["universes"][0]["id"].clone();
    let first = ask(peer, "universe:commit", json!({ "universe": universe, "message": "first" })).await;
    ask(peer, "universe:update", json!({ "universe": universe, "updates": { "text": null } })).await;
    ask(peer, "universe:commit", json!({ "universe": universe, "message": "second" })).await;
    (universe, first["commitId"].clone())
}

async fn state(peer: &mut Client, universe: &Value) -> Value {
    ask(peer, "universe:get", json!({ "universe": universe })).await["state"].clone()
}

pub(crate) async fn goes_back(peer: &mut Client, (universe, first): &(Value, Value)) {
    ask(peer, "universe:restore", json!({ "universe": universe, "to": first })).await;
    assert!(state(peer, universe).await == json!({ "text": large_text(), "n": 0 }));
}

pub(crate) async fn checkpoint(peer: &mut Client) {
    found("the journal is empty", async || {
        (ask(peer, "universe:stats", json!({})).await["overlayBytes"] == 0).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn universes_and_their_history_survive_the_loss_of_each_leader() {
    let mut cluster = Cluster::start("serve", OPEN);
    let mut leader = cluster.leader();
    let mut ann = peer(&cluster, (leader + 1) % 3).await;
    let history = with_history(&mut ann).await;
    let universe = &history.0;
    // A fork of the keys does not pass the journal.
    ask(&mut ann, "kv:set", json!({ "key": "forked", "value": 1 })).await;
    let fork = ask(&mut ann, "universe:fork", json!({ "from": "main" })).await["universes"][0]["id"].clone();
    for round in 1..=3 {
        let mut watcher = MockStarling::connect(&cluster.url((leader + 2) % 3)).await;
        watcher.request("universes:subscribe", Value::Null).await.unwrap();
        ask(&mut ann, "universe:update", json!({ "universe": universe, "updates": { "n": round } })).await;
        assert_eq!(watcher.expect_publication("universe:operation").await["operation"], "update");
        // In the other rounds, the change is still in the journal.
        if round == 2 {
            checkpoint(&mut ann).await;
        }
        cluster.kill(leader);
        ann = peer(&cluster, (leader + 1) % 3).await;
        assert_eq!(state(&mut ann, universe).await, json!({ "n": round }));
        // It comes back without its disk.
        std::fs::remove_dir_all(&cluster.members[leader].directory).unwrap();
        cluster.run(leader);
        wait_for("it has taken the place of the lost one", || {
            let status = cluster.admin(leader, &["status"])?;
            let is_voter = |peer: &&Value| peer["id"] == status["node"]["id"] && peer["votes"] == true;
            status["peers"].as_array()?.iter().find(is_voter).map(drop)
        });
        leader = cluster.leader();
    }
    let token = cluster.login(leader);
    let sweep = |retention: Value| {
        cluster.http(leader, "POST /api/v1/rpc/universe:gc", &token, &retention).unwrap().1
    };
    assert!(sweep(json!({}))["data"]["objects"].as_u64() > Some(0));
    assert_eq!(ask(&mut ann, "kv:get", json!({ "key": "forked", "universe": fork })).await["value"], 1);
    goes_back(&mut ann, &history).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_begins_with_the_universes_of_one_server_and_its_backup_has_them() {
    let mut cluster = Cluster::planned("serve", OPEN);
    let alone = start(&cluster.members[0].directory);
    let history = with_history(&mut alone.peer().await).await;
    drop(alone);
    (0..3).for_each(|number| cluster.run(number));
    assert_eq!(cluster.leader(), 0);
    cluster.serves(0);
    cluster.kill(0);
    let mut ann = peer(&cluster, 1).await;
    goes_back(&mut ann, &history).await;

    let home = tempfile::tempdir().unwrap();
    let (backup, restored) = (home.path().join("backup"), home.path().join("restored"));
    let [node, to, data] = [&cluster.members[1].directory, &backup, &restored].map(|it| it.to_str().unwrap());
    for command in [
        &["backup", "create", "--data-dir", node, to][..],
        &["backup", "verify", to],
        &["backup", "restore", to, "--data-dir", data],
        &["aof", "check", data],
    ] {
        let (done, text) = run(command, "");
        assert!(done, "{command:?}: {text}");
    }
    let alone = start(&restored);
    goes_back(&mut alone.peer().await, &history).await;
    assert_eq!(alone.store().view().count(b"universe:object:"), 0, "the history has left the memory");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_needs_room_for_the_history_of_one_server_and_not_for_the_length_of_its_file() {
    let mut cluster = Cluster::planned("serve", "");
    let directory = cluster.members[0].directory.clone();
    let alone = start(&directory);
    let (universe, _) = with_history(&mut alone.peer().await).await;
    drop(alone);
    let length = directory.join("objects.redb").metadata().unwrap().len();
    cluster.configure(&format!("universes.everyone = true\nstore.data_bytes_max = '{}KiB'", length / 1_024));
    (0..3).for_each(|number| cluster.run(number));
    assert_eq!(state(&mut peer(&cluster, 0).await, &universe).await, json!({ "n": 0 }));
}

#[tokio::test(flavor = "multi_thread")]
async fn garbage_collection_makes_room_in_a_cluster_that_history_has_filled() {
    let cluster = Cluster::start(
        "serve",
        "[store]\ndata_bytes_max = \"2MiB\"\n[universes]\neveryone = true\ncheckpoint_interval = \"10ms\"\n",
    );
    let leader = cluster.leader();
    let (token, mut ann, text) = (cluster.login(leader), peer(&cluster, leader).await, large_text());
    let mut made = Vec::new();
    let mut states = (0..).map(|number| json!({ "state": { "text": text[number..number + 20_000] } }));
    while let Ok(answer) = ann.request("universe:create", &states.next().unwrap()).await {
        made.push(answer["universes"][0]["id"].clone());
        if made.len() % 5 == 0 {
            checkpoint(&mut ann).await;
        }
    }
    assert!(made.len() > 50, "{}", made.len());
    for universe in made {
        ask(&mut ann, "universe:delete", json!({ "universe": universe })).await;
    }
    let (_, swept) = cluster.http(leader, "POST /api/v1/rpc/universe:gc", &token, &json!({})).unwrap();
    assert!(swept["data"]["bytes"].as_u64() > Some(1 << 20), "{swept}");
    ask(&mut ann, "universe:create", states.next().unwrap()).await;
}

/// A store in memory has its objects in keys, like that of a cluster.
fn limited_in_memory() -> TestServer {
    server_with(|config| {
        (config.store.in_memory, config.store.data_bytes_max) = (true, ByteSize::mib(1));
        config.universes.checkpoint_interval = DurationOption::secs(3_600);
    })
}

#[tokio::test]
async fn garbage_collection_makes_room_in_a_store_that_the_journal_has_filled() {
    let (server, text) = (limited_in_memory(), large_text());
    let mut root = peer_of(&server, &admin(&server).await).await;
    let mut states = (0..).map(|number| json!({ "state": { "text": text[number..number + 20_000] } }));
    let mut made = Vec::new();
    while let Ok(answer) = root.request("universe:create", &states.next().unwrap()).await {
        made.push(answer["universes"][0]["id"].clone());
    }
    assert!(made.len() > 30, "{}", made.len());
    for universe in made {
        ask(&mut root, "universe:delete", json!({ "universe": universe })).await;
    }
    ask(&mut root, "universe:gc", json!({})).await;
    ask(&mut root, "universe:create", states.next().unwrap()).await;
}

#[tokio::test]
async fn a_fork_of_the_keys_that_does_not_fit_writes_nothing() {
    let server = limited_in_memory();
    let mut root = peer_of(&server, &admin(&server).await).await;
    for thousand in 0..12 {
        let set = |number| json!({ "op": "set", "key": format!("{thousand}/{number}"), "value": number });
        ask(&mut root, "kv:commit", json!({ "operations": Vec::from_iter((0..1_000).map(set)) })).await;
    }
    assert_eq!(refused(&mut root, "universe:fork", json!({ "from": "main" })).await.0, "QUOTA_EXCEEDED");
    assert_eq!(server.store().view().count(b"universe:object:"), 0);
}

/// A store in memory has its objects in keys, like that of a cluster.
#[tokio::test]
async fn a_garbage_collection_can_stop_anywhere_because_commits_go_first_and_the_newest_first() {
    let server = server_with(|config| {
        config.store.in_memory = true;
        config.universes.checkpoint_interval = DurationOption::millis(10);
    });
    let mut root = peer_of(&server, &admin(&server).await).await;
    let universe = ask(&mut root, "universe:create", json!({})).await["universes"][0]["id"].take();
    let mut commits = Vec::new();
    for number in 0..20 {
        ask(&mut root, "universe:update", json!({ "universe": universe, "updates": { "n": number } })).await;
        let commit = ask(&mut root, "universe:commit", json!({ "universe": universe, "message": "" })).await;
        commits.insert(0, format!("universe:object:{}", text(&commit["commitId"])));
    }
    checkpoint(&mut root).await;
    ask(&mut root, "universe:delete", json!({ "universe": universe })).await;
    let mut watch = server.store().watch(b"universe:object:", None).unwrap();
    ask(&mut root, "universe:gc", json!({})).await;
    let mut deleted = Vec::new();
    while deleted.len() < commits.len() {
        let changes = watch.next().await.unwrap().changes;
        deleted
            .extend(changes.iter().map(|change| String::from_utf8(change.key().unwrap().to_vec()).unwrap()));
    }
    assert_eq!(deleted[..commits.len()], commits);
}
