//! Two clusters that share topics through a real NATS server.

use helios::testing::MockStarling;
use serde_json::json;

use crate::cluster_clients::start;
use crate::cluster_nodes::{Cluster, wait_for};
use crate::nats::{Nats, TOPIC};

/// A cluster with a client on one of its followers, which has subscribed.
struct Region {
    cluster: Cluster,
    follower: usize,
    client: MockStarling,
}

impl Region {
    /// `sharing` has its options `export`, `import` and `mirror`.
    async fn start(nats: &Nats, sharing: &str) -> Self {
        let (cluster, _) = start(&format!(
            "[topics.namespaces.chat]\nsubscribe = \"everyone\"\npublish = \"everyone\"\nhistory_size = 100\n\
             [topics.nats]\nservers = [\"{}\"]\nuser = \"helios\"\npassword = \"secret\"\n{sharing}",
            nats.address
        ));
        let follower = (cluster.leader() + 1) % 3;
        wait_for_nats(&cluster);
        let mut client = MockStarling::connect(&cluster.url(follower)).await;
        client.subscribe(TOPIC).await;
        Self { cluster, follower, client }
    }

    async fn publish(&mut self, data: &str) {
        self.client.request("topic:publish", json!({ "topic": TOPIC, "data": data })).await.unwrap();
        self.expect(data).await;
    }

    async fn expect(&mut self, data: &str) {
        assert_eq!(self.client.expect_publication(TOPIC).await, data);
    }

    fn kill_leader(&mut self) {
        self.cluster.kill(self.cluster.leader());
        self.client.cut();
    }

    /// Resumes the session with the next leader. Returns the reason of the gap, if there is one.
    async fn resume(&mut self) -> Option<String> {
        self.cluster.serves(self.follower);
        wait_for_nats(&self.cluster);
        self.client.resume().await.topics[TOPIC]["reason"].as_str().map(str::to_owned)
    }
}

fn wait_for_nats(cluster: &Cluster) {
    let leader = cluster.leader();
    wait_for("it is connected", || (cluster.metric(leader, "helios_nats_connected") == 1).then_some(()));
}

#[tokio::test(flavor = "multi_thread")]
async fn two_clusters_exchange_publications_and_the_one_that_fails_over_reports_its_gap() {
    let Some(nats) = Nats::start().await else { return };
    let sharing = "export = [\"chat\"]\nimport = [\"chat\"]";
    let (mut east, mut west) = (Region::start(&nats, sharing).await, Region::start(&nats, sharing).await);
    east.publish("from the east").await;
    west.expect("from the east").await;
    west.publish("from the west").await;
    east.expect("from the west").await;
    west.kill_leader();
    assert_eq!(west.resume().await.as_deref(), Some("other_history"));
    east.publish("afterwards").await;
    west.expect("afterwards").await;
    west.publish("the answer").await;
    east.expect("the answer").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_mirrors_another_fails_over_without_a_gap() {
    let Some(nats) = Nats::start().await else { return };
    let mut owner = Region::start(&nats, "export = [\"chat\"]").await;
    let mut mirror = Region::start(&nats, "mirror = [\"chat\"]").await;
    owner.publish("before").await;
    mirror.expect("before").await;
    mirror.kill_leader();
    owner.publish("meanwhile").await;
    assert_eq!(mirror.resume().await, None);
    owner.publish("afterwards").await;
    mirror.expect("meanwhile").await;
    mirror.expect("afterwards").await;
    mirror.client.refute_notification("topic:gap").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_says_that_nats_has_come_back_with_another_password() {
    let Some(mut nats) = Nats::start().await else { return };
    let Region { cluster, .. } = Region::start(&nats, "export = ['chat']").await;
    let logs =
        |text| wait_for(text, || cluster.log(cluster.leader()).to_lowercase().contains(text).then_some(()));
    nats.process = None;
    logs("nats cannot be used");
    logs("a connection to nats has failed");
    nats.run_with_password("another").await;
    logs("authorization violation");
}
