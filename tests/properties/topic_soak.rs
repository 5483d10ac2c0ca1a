//! Many sessions subscribe, are cut off, come back and subscribe anew while others publish.
//! Whatever happens, each of them gets every publication of its topics once and in order, and the
//! server's memory stays what it was.
//!
//! `HELIOS_SOAK` says for how many seconds, `HELIOS_SOAK_SESSIONS` with how many sessions.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::{Duration, Instant};

use futures_util::FutureExt;
use helios::base::Random;
use helios::client::{Client, ClientOptions, Received};
use helios::testing::MockStarling;
use serde_json::json;

use crate::server::Server;
use crate::session_storm::all;

const CONFIGURATION: &str = "
[topics.namespaces.soak]
subscribe = \"everyone\"
publish = \"everyone\"
history_size = 20000
history_bytes = \"16MiB\"
[topics.namespaces.kept]
subscribe = \"everyone\"
publish = \"everyone\"
patterns = true
durable = true
";

/// Topics; each session is subscribed to three of them.
const TOPICS: u64 = 100;

/// Publications per second.
const RATE: u64 = 100;

/// Listeners to which something happens at the same time. Without a limit, a slow server falls
/// behind until it refuses connections.
const SUFFERING_MAX: u64 = 200;

/// What all parts of the soak know of each other.
#[derive(Default)]
struct Soak {
    /// The listeners that have yet to subscribe.
    starting: Cell<u64>,
    suffering: Cell<u64>,
    over: Cell<bool>,
    /// The last number of each topic, once nothing is published any more.
    last: RefCell<BTreeMap<String, u64>>,
    resumed: Cell<u64>,
    seen: Cell<u64>,
}

fn number(name: &str, usual: u64) -> u64 {
    std::env::var(name).ok().and_then(|text| text.parse().ok()).unwrap_or(usual)
}

/// One client and what it has seen.
struct Listener {
    starling: MockStarling,
    random: Random,
    /// The last number of each topic.
    seen: BTreeMap<String, u64>,
}

impl Listener {
    async fn begin(url: String, seed: u64) -> Self {
        let (starling, mut random) = (MockStarling::connect(&url).await, Random::seeded(seed));
        let mut listener = Self { starling, random: random.clone(), seen: BTreeMap::new() };
        while listener.seen.len() < 3 {
            let topic = format!("soak:t{}", random.next_u64() % TOPICS);
            listener.starling.subscribe(&topic).await;
            // Nothing is published yet.
            listener.seen.insert(topic, 0);
        }
        listener.random = random;
        listener
    }

    /// Takes what comes within a while, and all that has arrived, however late it is.
    async fn listen(&mut self, limit: Duration, soak: &Soak) {
        let until = Instant::now() + limit;
        loop {
            let left = until.saturating_duration_since(Instant::now());
            let Some((topic, data)) = self.starling.publication_within(left).await.unwrap() else { return };
            let (number, last) = (data.as_u64().unwrap(), self.seen.get_mut(&topic).unwrap());
            assert_eq!(number, *last + 1, "{topic} of {}", self.starling.session());
            *last = number;
            soak.seen.set(soak.seen.get() + 1);
        }
    }

    /// Something that happens to clients.
    async fn suffer(&mut self, soak: &Soak) {
        // As real clients do: what is not acknowledged is kept, up to the limits of a session.
        self.starling.acknowledge().await;
        match self.random.next_u64() % 5 {
            0 => {
                let at = (self.random.next_u64() % 3) as usize;
                let topic = self.seen.keys().nth(at).unwrap().clone();
                // What came by the subscription before lies in front of this answer: it is taken
                // first.
                self.starling.request("topic:unsubscribe", json!({ "topic": topic })).await.unwrap();
                self.listen(Duration::ZERO, soak).await;
                let since = json!({ "topic": topic, "since": self.starling.topic_position(&topic) });
                let reported = self.starling.request("topic:subscribe", since).await.unwrap();
                assert_eq!(reported["recovered"], true, "{reported}");
            }
            1 => self.mount_twice(soak).await,
            _ => {
                self.starling.cut();
                tokio::time::sleep(self.random.up_to(Duration::from_millis(300))).await;
                let resumed = self.starling.resume().await;
                assert!(resumed.recovered && resumed.same_session, "{resumed:?}");
                assert!(resumed.topics.len() == 3, "{resumed:?}");
                assert!(resumed.topics.values().all(|reported| reported["recovered"] == true), "{resumed:?}");
                soak.resumed.set(soak.resumed.get() + 1);
            }
        }
    }

    /// Subscribes, ends that and subscribes again as a page does that mounts twice: without waiting
    /// for answers. To our client, what comes before the last answer is of a subscription before.
    async fn mount_twice(&mut self, soak: &Soak) {
        let at = (self.random.next_u64() % 3) as usize;
        let wanted = self.seen.keys().nth(at).unwrap().clone();
        let topic = json!({ "topic": wanted });
        self.starling.request("topic:unsubscribe", topic.clone()).await.unwrap();
        self.listen(Duration::ZERO, soak).await;
        let since = json!({ "topic": wanted, "since": self.starling.topic_position(&wanted) });
        let peer = self.starling.peer();
        peer.send_request("topic:subscribe", Some(&since)).await.unwrap();
        peer.send_request("topic:unsubscribe", Some(&topic)).await.unwrap();
        let last = peer.send_request("topic:subscribe", Some(&since)).await.unwrap().to_string();
        let fits = |it: &Received| match it {
            Received::Response { id, .. } => *id == last,
            Received::Notification { topic, published, .. } => published.is_some() && *topic == wanted,
            _ => false,
        };
        // Those before it come again behind it.
        while !matches!(peer.expect(fits).await.unwrap(), Received::Response { .. }) {}
    }

    async fn live(mut self, soak: Rc<Soak>) {
        soak.starting.update(|count| count - 1);
        // It answers pings meanwhile: on a slow machine, the others take longer than a heartbeat.
        while soak.starting.get() > 0 {
            self.listen(Duration::from_secs(1), &soak).await;
        }
        while !soak.over.get() {
            let rest = self.random.up_to(Duration::from_secs(8));
            self.listen(rest, &soak).await;
            if soak.suffering.get() < SUFFERING_MAX {
                soak.suffering.update(|count| count + 1);
                self.suffer(&soak).await;
                soak.suffering.update(|count| count - 1);
            }
        }
        let last = soak.last.borrow().clone();
        let all =
            |seen: &BTreeMap<String, u64>| seen.iter().all(|(topic, at)| last.get(topic).unwrap_or(&0) == at);
        let started = Instant::now();
        while !all(&self.seen) {
            assert!(started.elapsed() < Duration::from_secs(30), "{:?} of {last:?}", self.seen);
            self.listen(Duration::from_millis(50), &soak).await;
        }
        // And nothing comes twice.
        self.listen(Duration::from_millis(50), &soak).await;
    }
}

/// Whoever has subscribed to a pattern gets every publication of every topic that fits, also where
/// nobody else is.
async fn overhear(mut peer: Client, soak: Rc<Soak>) {
    let published = |it: &Received| matches!(it, Received::Notification { published: Some(_), .. });
    let (mut seen, mut over) = (BTreeMap::<String, u64>::new(), None);
    loop {
        if soak.over.get() {
            let last = soak.last.borrow();
            let mut kept = last.iter().filter(|(topic, _)| topic.starts_with("kept:"));
            if kept.all(|(topic, last)| seen.get(topic) == Some(last)) {
                return;
            }
            let started: &mut Instant = over.get_or_insert_with(Instant::now);
            assert!(started.elapsed() < Duration::from_secs(30), "{seen:?} of {last:?}");
        }
        let next = tokio::time::timeout(Duration::from_millis(50), peer.expect(published)).await;
        let Ok(received) = next else { continue };
        let Received::Notification { topic, data, .. } = received.unwrap() else { unreachable!() };
        let last = seen.entry(topic).or_default();
        *last += 1;
        assert_eq!(data, *last);
    }
}

async fn publish(url: String, seconds: u64, seed: u64, soak: Rc<Soak>) -> u64 {
    let mut peer = Client::connect(&url, &ClientOptions::default()).await.unwrap();
    let (mut random, mut numbers) = (Random::seeded(seed), BTreeMap::<String, u64>::new());
    let (started, mut count) = (Instant::now(), 0);
    while started.elapsed() < Duration::from_secs(seconds) {
        let namespace = if random.next_u64() % 8 == 0 { "kept" } else { "soak" };
        let topic = format!("{namespace}:t{}", random.next_u64() % TOPICS);
        let number = numbers.entry(topic.clone()).or_default();
        *number += 1;
        peer.request("topic:publish", &json!({ "topic": topic, "data": *number })).await.unwrap();
        count += 1;
        let due = started + Duration::from_millis(count * 1_000 / RATE);
        tokio::time::sleep_until(due.into()).await;
    }
    *soak.last.borrow_mut() = numbers;
    count
}

#[tokio::test]
async fn everybody_gets_everything_once_whatever_happens() {
    let (seconds, sessions) = (number("HELIOS_SOAK", 10), number("HELIOS_SOAK_SESSIONS", 300));
    let seed = number("HELIOS_SEED", 1);
    println!("seed {seed}");
    let server = Server::start(CONFIGURATION);
    let local = tokio::task::LocalSet::new();
    local
        .run_until(async {
            let soak = Rc::new(Soak { starting: Cell::new(sessions), ..Soak::default() });
            let begin = |at| {
                let listener = Listener::begin(server.url.clone(), seed * 1_000_003 + at);
                listener.map(|it| tokio::task::spawn_local(it.live(Rc::clone(&soak))))
            };
            let lives = all((0..sessions).map(begin).collect(), 100).await;
            let mut overhearer = Client::connect(&server.url, &ClientOptions::default()).await.unwrap();
            overhearer.request("topic:subscribe", &json!({ "topic": "kept:*" })).await.unwrap();
            let overhearing = tokio::task::spawn_local(overhear(overhearer, Rc::clone(&soak)));
            let publishing = publish(server.url.clone(), seconds, seed, Rc::clone(&soak));
            let publishing = tokio::task::spawn_local(publishing);
            // Histories fill first; what comes after that is to be flat.
            tokio::time::sleep(Duration::from_secs(seconds / 2)).await;
            let (before, _) = server.memory();
            let published = publishing.await.unwrap();
            let (after, peak) = server.memory();
            soak.over.set(true);
            for life in lives {
                life.await.unwrap();
            }
            overhearing.await.unwrap();
            println!(
                "{sessions} sessions, {seconds} s: {published} publications, {} deliveries, {} times cut off and back; \
                 memory {before} KiB at half time, {after} KiB at the end, {peak} KiB at most",
                soak.seen.get(),
                soak.resumed.get(),
            );
            assert!(soak.seen.get() > 0 && soak.resumed.get() > 0);
            assert!(after < before + before / 5 + 8 * 1024, "memory grows");
        })
        .await;
}
