//! A hundred servers over a network that drops, delays and duplicates messages, and cuts servers
//! off.

use std::collections::BTreeMap;

use crate::receive_window::{Arrival, ReceiveWindow};
use crate::send_buffer::SendBuffer;
use crate::wire::{Fetch, OriginMessage};
use base::Random;

const HEARTBEAT_MS: u64 = 100;
const STEP_MS: u64 = 20;

enum Packet {
    Message(OriginMessage, Arrival),
    Fetch(Fetch),
}

/// What one server has of one origin, and what its subscribers were told.
#[derive(Default)]
struct Imported {
    window: Option<ReceiveWindow>,
    /// The publication that subscribers expect. Each is its own number.
    expected: u64,
    /// Whether a gap was reported since the last publication.
    warned: bool,
    delivered: u64,
}

struct Server {
    buffer: SendBuffer,
    sent: u64,
    imports: Vec<Imported>,
    cut_until_ms: u64,
    /// It has crashed, and says nothing any more.
    dead: bool,
}

struct Network {
    servers: Vec<Server>,
    /// By time of arrival: sender, receiver and packet.
    packets: BTreeMap<u64, Vec<(usize, usize, Packet)>>,
    random: Random,
    now_ms: u64,
    lossy: bool,
    cuts: u64,
    gaps: u64,
}

impl Network {
    /// The first `origins` of the servers publish.
    fn new(seed: u64, (servers, origins): (usize, usize), buffer_bytes: usize) -> Self {
        let server = |_| Server {
            buffer: SendBuffer::new(buffer_bytes),
            sent: 0,
            imports: (0..origins).map(|_| Imported::default()).collect(),
            cut_until_ms: 0,
            dead: false,
        };
        let (servers, random) = ((0..servers).map(server).collect(), Random::seeded(seed));
        Self { servers, packets: BTreeMap::new(), random, now_ms: 0, lossy: false, cuts: 0, gaps: 0 }
    }

    fn chance(&mut self, one_in: u64) -> bool {
        self.lossy && self.random.next_u64().is_multiple_of(one_in)
    }

    fn send(&mut self, from: usize, to: usize, packet: impl Fn() -> Packet) {
        let is_cut = [from, to]
            .iter()
            .any(|it| self.servers[*it].dead || self.servers[*it].cut_until_ms > self.now_ms);
        if is_cut || self.chance(50) {
            return;
        }
        for _ in 0..1 + u8::from(self.chance(50)) {
            let delay_ms = if self.chance(20) { self.random.next_u64() % 200 } else { 1 };
            self.packets.entry(self.now_ms + delay_ms).or_default().push((from, to, packet()));
        }
    }

    fn read(&self, origin: usize, fetch: Fetch) -> OriginMessage {
        let segment = self.servers[origin].buffer.read(fetch, 500, self.now_ms);
        let (heartbeat_ms, now_ms) = (HEARTBEAT_MS as u32, Some(self.now_ms));
        OriginMessage { origin: String::new(), heartbeat_ms, now_ms, closed: false, segment }
    }

    fn export(&mut self, origin: usize, publishes: bool) {
        let count = if publishes && !self.servers[origin].dead { self.random.next_u64() % 8 / 5 } else { 0 };
        for _ in 0..count {
            let buffer = &mut self.servers[origin].buffer;
            buffer.push(Some(serde_json::value::to_raw_value(&buffer.end()).unwrap().into()), self.now_ms);
        }
        if count > 0 || self.now_ms.is_multiple_of(HEARTBEAT_MS) {
            let message = self.read(origin, Fetch::From(self.servers[origin].sent));
            self.servers[origin].sent = message.segment.end();
            for to in (0..self.servers.len()).filter(|to| *to != origin) {
                self.send(origin, to, || Packet::Message(message.clone(), Arrival::Broadcast));
            }
        }
    }

    fn import(&mut self, origin: usize, at: usize, message: OriginMessage, arrival: Arrival) {
        let (imported, now_ms) = (&mut self.servers[at].imports[origin], self.now_ms);
        let window = imported.window.get_or_insert_with(|| ReceiveWindow::new(now_ms));
        let (accepted, fetch) = (window.receive(message, arrival, now_ms), window.fetch(now_ms));
        self.gaps += u64::from(accepted.gap);
        imported.warned |= accepted.gap;
        for publication in accepted.publications {
            let (number, expected): (u64, _) = (publication.get().parse().unwrap(), imported.expected);
            assert!(number == expected || number > expected && imported.warned, "{number}, not {expected}");
            (imported.expected, imported.warned) = (number + 1, false);
            imported.delivered += 1;
        }
        fetch.into_iter().for_each(|fetch| self.send(at, origin, || Packet::Fetch(fetch)));
    }

    fn step(&mut self, publishes: bool) {
        self.now_ms += STEP_MS;
        (0..self.servers[0].imports.len()).for_each(|origin| self.export(origin, publishes));
        while let Some(due) = self.packets.first_entry().filter(|due| *due.key() <= self.now_ms) {
            for (from, to, packet) in due.remove() {
                match packet {
                    Packet::Message(message, arrival) => self.import(from, to, message, arrival),
                    Packet::Fetch(fetch) => {
                        let answer = self.read(to, fetch);
                        self.send(to, from, || Packet::Message(answer.clone(), Arrival::Fetched));
                    }
                }
            }
        }
        for imported in self.servers.iter_mut().flat_map(|server| &mut server.imports) {
            imported.warned |= imported.window.as_mut().is_some_and(|window| window.times_out(self.now_ms));
        }
    }

    /// Cuts servers off for up to two seconds each, so many times, and then lets the network heal.
    fn run(&mut self, cuts: u64, crashes: bool) {
        (0..10).for_each(|_| self.step(true));
        self.lossy = true;
        while self.cuts < cuts {
            for number in 0..self.servers.len() {
                if self.servers[number].cut_until_ms <= self.now_ms && self.chance(20) {
                    let longest_ms = if self.chance(10) { 2_000 } else { 100 };
                    self.servers[number].cut_until_ms = self.now_ms + self.random.next_u64() % longest_ms;
                    self.servers[number].dead |= crashes && self.chance(300);
                    self.cuts += 1;
                }
            }
            self.step(true);
        }
        self.lossy = false;
        (0..500).for_each(|_| self.step(false));
    }

    /// What each living server has of each other origin, with the number of that origin's
    /// publications.
    fn outcomes(&self) -> impl Iterator<Item = (&Imported, u64)> {
        let living = self.servers.iter().enumerate().filter(|(_, server)| !server.dead);
        living.flat_map(move |(number, server)| {
            let others = server.imports.iter().enumerate().filter(move |(origin, _)| *origin != number);
            others.map(|(origin, imported)| (imported, self.servers[origin].buffer.end()))
        })
    }
}

#[test]
fn ten_thousand_cuts_lose_nothing_that_is_still_in_a_buffer() {
    let mut network = Network::new(1, (100, 10), 1 << 20);
    network.run(10_000, false);
    assert_eq!(network.gaps, 0);
    assert!(
        network.outcomes().all(|(imported, published)| imported.delivered == published && published > 500)
    );
}

#[test]
fn ten_thousand_cuts_with_small_buffers_and_crashes_lose_nothing_silently() {
    let mut network = Network::new(2, (100, 10), 1_000);
    network.run(10_000, true);
    assert!(network.gaps > 100 && network.servers[..10].iter().any(|origin| origin.dead), "{}", network.gaps);
    assert!(
        network.outcomes().all(|(imported, published)| imported.expected == published || imported.warned)
    );
}

#[test]
fn a_hundred_servers_that_all_publish_get_everything() {
    let mut network = Network::new(3, (100, 100), 1 << 20);
    network.run(200, false);
    assert!(network.outcomes().all(|(imported, published)| imported.delivered == published && published > 0));
}
