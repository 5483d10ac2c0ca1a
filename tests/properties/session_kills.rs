//! A client that is told things while it comes and goes, reads or does not, and the server is
//! killed in between: when it is back it gets everything that it does not have, once and in order,
//! or is told that something is missing.

use std::collections::VecDeque;
use std::time::Duration;

use helios::base::Random;
use helios::client::Received;
use helios::protocol::{Outgoing, Payload};
use helios::testing::MockStarling;
use serde_json::json;

use crate::server::Server;

/// Messages that wait for a client.
const MAX: usize = 8;

struct Life {
    directory: tempfile::TempDir,
    server: Server,
    /// Who tells bob; a new one after each kill.
    ann: MockStarling,
    bob: MockStarling,
    here: bool,
    reported: u64,
    /// What bob was told and has not read.
    owed: VecDeque<u64>,
    /// Something did not fit while bob was away.
    turned_away: bool,
    /// A loss was told of, and that this has happened is maybe not on the disk: after a kill it is
    /// told once more.
    loss_reported: bool,
    /// Such a kill has happened: whatever is written down since, the loss is told of once more.
    notified_again: bool,
}

impl Life {
    async fn begin() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let server = start(&directory);
        let (ann, bob) = (MockStarling::connect(&server.url).await, MockStarling::connect(&server.url).await);
        let (reported, owed) = (0, VecDeque::new());
        let (turned_away, loss_reported, notified_again) = (false, false, false);
        Self {
            directory,
            server,
            ann,
            bob,
            here: true,
            reported,
            owed,
            turned_away,
            loss_reported,
            notified_again,
        }
    }

    async fn tell(&mut self) {
        self.reported += 1;
        let (to, data) = (json!({ "starling": self.bob.session() }), Payload::json(&self.reported).unwrap());
        let (to, data) = (Payload::json(&to).unwrap(), Some(data.as_raw()));
        let reported = Outgoing::Notification {
            request_id: None,
            topic: "told",
            progress: false,
            data,
            peer: Some(to.as_raw()),
        };
        self.ann.peer().send(&reported).await.unwrap();
        // A call that is answered has everything that was told before on the disk.
        self.ann.request("kv:increment", json!({ "key": "n" })).await.unwrap();
        self.loss_reported = false;
        let complaint = self.ann.peer().expect(|it| matches!(it, Received::Error(_)));
        match tokio::time::timeout(Duration::ZERO, complaint).await {
            Ok(_) => self.turned_away = true,
            Err(_) => self.owed.push_back(self.reported),
        }
    }

    async fn read(&mut self) {
        while let Some(number) = self.owed.pop_front() {
            assert_eq!(self.bob.expect_notification("told").await, number);
        }
        self.bob.acknowledge().await;
    }

    async fn come_back(&mut self) {
        let resumed = self.bob.resume().await;
        self.here = true;
        assert!(resumed.same_session, "{resumed:?}");
        if resumed.recovered {
            assert!(!self.turned_away, "{resumed:?}");
        } else {
            // The answers that bob got count too.
            let lost = self.turned_away || self.notified_again || self.owed.len() + 2 > MAX;
            assert!(lost, "nothing was lost: {resumed:?}");
            self.owed.clear();
            self.loss_reported = true;
        }
        (self.turned_away, self.notified_again) = (false, false);
        self.read().await;
    }

    async fn kill(&mut self) {
        self.notified_again |= std::mem::take(&mut self.loss_reported);
        self.server.kill();
        self.bob.cut();
        self.here = false;
        self.server = start(&self.directory);
        self.bob.set_url(&self.server.url);
        self.ann = MockStarling::connect(&self.server.url).await;
    }
}

fn start(directory: &tempfile::TempDir) -> Server {
    let options = format!("[connections]\nproxy = \"by_id\"\n[sessions]\nbuffer_messages_max = {MAX}\n");
    Server::start_in(directory.path(), &options)
}

#[tokio::test]
async fn a_caller_that_is_told_things_over_kills_gets_them_once_or_knows_that_some_are_missing() {
    for seed in crate::seeds(5) {
        println!("seed {seed}");
        let (mut life, mut random) = (Life::begin().await, Random::seeded(seed));
        for _ in 0..40 {
            let step = random.next_u64() % 10;
            println!("step {step}, {} owed, here: {}", life.owed.len(), life.here);
            match step {
                0..=4 => life.tell().await,
                5 if life.here => life.read().await,
                6 if life.here => {
                    life.bob.cut();
                    life.here = false;
                }
                7 => life.kill().await,
                _ if !life.here => life.come_back().await,
                _ => {}
            }
        }
        if !life.here {
            life.come_back().await;
        }
        life.read().await;
        life.bob.refute_notification("told").await;
    }
}
