//! Three nodes on three machines, as far as they can tell: network namespaces with cables that are
//! pulled out. Nodes are killed, stopped for a while and cut off under eight clients, and no
//! answered write is lost. HELIOS_CLUSTER_FAULTS=200 asks for more rounds, HELIOS_SEED for other
//! ones.

#![expect(clippy::disallowed_methods, reason = "these tests have threads of their own")]

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use helios::base::Random;

use crate::signals::send_signal;
use crate::wait::PATIENCE;

const NODES: u32 = 3;

/// The longest that a fault lasts.
const FAULT: Duration = Duration::from_secs(3);

/// A switch with one cable to each machine.
struct Network(u32);

fn ip(arguments: &str) -> bool {
    let done = Command::new("ip").args(arguments.split(' ')).stderr(Stdio::null()).status();
    done.is_ok_and(|done| done.success())
}

impl Network {
    /// `None` if this user may not make networks.
    fn new() -> Option<Self> {
        let network = Self(std::process::id() % 10_000);
        let (id, third) = (network.0, network.third());
        let made = ip(&format!("link add hb{id} type bridge"))
            && ip(&format!("addr add 10.77.{third}.254/24 dev hb{id}"))
            && ip(&format!("link set hb{id} up"))
            && (1..=NODES).all(|node| {
                ip(&format!("netns add h{id}-{node}"))
                    && ip(&format!("link add hc{id}-{node} type veth peer name eth0 netns h{id}-{node}"))
                    && ip(&format!("link set hc{id}-{node} master hb{id} up"))
                    && ip(&format!("-n h{id}-{node} addr add 10.77.{third}.{node}/24 dev eth0"))
                    && ip(&format!("-n h{id}-{node} link set eth0 up"))
            });
        made.then_some(network)
    }

    fn third(&self) -> u32 {
        self.0 % 250
    }

    fn address(&self, node: u32, port: u16) -> SocketAddr {
        SocketAddr::from(([10, 77, self.third() as u8, node as u8], port))
    }

    fn plug(&self, node: u32, state: &str) {
        assert!(ip(&format!("link set hc{}-{node} {state}", self.0)));
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        for node in 1..=NODES {
            ip(&format!("netns del h{}-{node}", self.0));
        }
        ip(&format!("link del hb{}", self.0));
    }
}

struct Machines {
    network: Network,
    directory: PathBuf,
    nodes: Vec<Option<Child>>,
}

impl Machines {
    fn power_on(&mut self, node: u32) {
        let (id, home) = (self.network.0, &self.directory);
        let peer = |node| format!("node-{node}:{}", self.network.address(node, 7001));
        let peers = (1..=NODES).map(peer).collect::<Vec<_>>().join(",");
        let mut command = Command::new("ip");
        command.args([
            "netns",
            "exec",
            &format!("h{id}-{node}"),
            env!("CARGO_BIN_EXE_helios"),
            "atlas",
            "--raft",
        ]);
        command.args(["--listen", &self.network.address(node, 6379).to_string(), "--raft-peers", &peers]);
        command.args(["--raft-addr", &self.network.address(node, 7001).to_string()]);
        command
            .args(["--raft-node-id", &format!("node-{node}"), "--data-dir"])
            .arg(home.join(node.to_string()));
        command.env("HELIOS__ATLAS__PASSWORD", "secret").env("HELIOS__CLUSTER__TLS__CA", home.join("ca.pem"));
        command.env("HELIOS__CLUSTER__TLS__CERT", home.join(format!("node-{node}.pem")));
        command.env("HELIOS__CLUSTER__TLS__KEY", home.join(format!("node-{node}-key.pem")));
        let child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        self.nodes[node as usize - 1] = Some(child);
    }

    fn signal(&self, node: u32, signal: &str) {
        send_signal(self.nodes[node as usize - 1].as_ref().unwrap(), signal);
    }

    /// Does something to a node, and ends it after a while.
    fn fault(&mut self, random: &mut Random) {
        let (node, lasts) = (1 + random.next_u64() as u32 % NODES, random.up_to(FAULT));
        match random.next_u64() % 3 {
            0 => {
                self.signal(node, "-KILL");
                self.nodes[node as usize - 1].take().unwrap().wait().unwrap();
                thread::sleep(lasts);
                self.power_on(node);
            }
            1 => {
                self.signal(node, "-STOP");
                thread::sleep(lasts);
                self.signal(node, "-CONT");
            }
            _ => {
                self.network.plug(node, "down");
                thread::sleep(lasts);
                self.network.plug(node, "up");
            }
        }
    }
}

impl Drop for Machines {
    fn drop(&mut self) {
        for child in self.nodes.iter_mut().flatten() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// One command on a connection of its own. An error does not tell whether it was executed.
fn ask(address: SocketAddr, command: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect_timeout(&address, Duration::from_millis(500))?;
    stream.set_read_timeout(Some(Duration::from_secs(3)))?;
    stream.write_all(format!("AUTH secret\r\n{command}\r\nQUIT\r\n").as_bytes())?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    let answer = answer.strip_prefix("+OK\r\n").unwrap_or(&answer);
    Ok(answer.strip_suffix("+OK\r\n").unwrap_or(answer).trim_end().to_owned())
}

/// A key that only one client writes.
struct Register {
    key: String,
    /// The last answered write.
    known: u64,
    /// The last write, if its outcome is unknown; otherwise the same.
    written: u64,
}

impl Register {
    fn new(client: u64, number: usize) -> Self {
        Self { key: format!("key-{client}-{number}"), known: 0, written: 0 }
    }

    /// Reads the value, if the node can tell it.
    fn read(&self, address: SocketAddr) -> Option<u64> {
        let answer = ask(address, &format!("GET {}", self.key)).ok()?;
        match answer.strip_prefix('$')?.split_once("\r\n") {
            Some((_, value)) => Some(value.parse().unwrap()),
            // "$-1": there is none.
            None => Some(0),
        }
    }
}

/// Writes growing numbers and reads them back, from any node. After a write without an answer it
/// goes on with another key: that write may still happen.
fn client(addresses: &[SocketAddr], number: u64, answered: &AtomicU64, ended: &AtomicBool) -> Vec<Register> {
    let (mut random, mut registers) = (Random::seeded(number), vec![Register::new(number, 0)]);
    while !ended.load(Ordering::Relaxed) {
        let address = addresses[random.next_u64() as usize % addresses.len()];
        let count = registers.len();
        let register = registers.last_mut().unwrap();
        if random.next_u64().is_multiple_of(3) {
            let read = register.read(address);
            assert!(
                read.is_none_or(|value| value == register.known),
                "{} is {read:?}, not {}",
                register.key,
                register.known
            );
            continue;
        }
        register.written += 1;
        match ask(address, &format!("SET {} {}", register.key, register.written)).as_deref() {
            Ok("+OK") => {
                register.known = register.written;
                answered.fetch_add(1, Ordering::Relaxed);
            }
            // It was not executed.
            Ok(refused) if refused.starts_with("-TRYAGAIN") || refused.starts_with("-CLUSTERDOWN") => {
                register.written = register.known;
            }
            _ => registers.push(Register::new(number, count)),
        }
    }
    registers
}

fn certificates(directory: &Path) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_helios"));
    command.args(["cluster", "certs", "--nodes", "node-1,node-2,node-3", "--out"]).arg(directory);
    assert!(command.output().unwrap().status.success());
}

#[test]
fn no_answered_write_is_lost_whatever_happens_to_one_machine() {
    let Some(network) = Network::new() else {
        return println!("skipped: this user may not make network namespaces");
    };
    let setting =
        |name: &str, usual: u64| std::env::var(name).ok().and_then(|text| text.parse().ok()).unwrap_or(usual);
    let (rounds, seed) = (setting("HELIOS_CLUSTER_FAULTS", 4), setting("HELIOS_SEED", 1));
    println!("HELIOS_SEED={seed}");
    let directory = tempfile::tempdir().unwrap();
    certificates(directory.path());
    let addresses: Vec<_> = (1..=NODES).map(|node| network.address(node, 6379)).collect();
    let mut machines = Machines {
        network,
        directory: directory.path().to_owned(),
        nodes: (0..NODES).map(|_| None).collect(),
    };
    (1..=NODES).for_each(|node| machines.power_on(node));
    let (answered, ended, mut random) = (AtomicU64::new(0), AtomicBool::new(false), Random::seeded(seed));
    thread::scope(|scope| {
        let clients: Vec<_> = (0..8)
            .map(|number| {
                scope.spawn({
                    let (addresses, answered, ended) = (&addresses, &answered, &ended);
                    move || client(addresses, number, answered, ended)
                })
            })
            .collect();
        let mut longest = Duration::ZERO;
        for _ in 0..=rounds {
            // After each fault, writes go on.
            let (before, began) = (answered.load(Ordering::Relaxed), Instant::now());
            while answered.load(Ordering::Relaxed) < before + 20 {
                let fine =
                    began.elapsed() < PATIENCE && !clients.iter().any(thread::ScopedJoinHandle::is_finished);
                if !fine {
                    ended.store(true, Ordering::Relaxed);
                    panic!("writes do not go on");
                }
                thread::sleep(Duration::from_millis(10));
            }
            longest = longest.max(began.elapsed());
            machines.fault(&mut random);
        }
        ended.store(true, Ordering::Relaxed);
        println!("{} writes, longest wait after a fault {longest:?}", answered.load(Ordering::Relaxed));
        for register in clients.into_iter().flat_map(|client| client.join().unwrap()) {
            let began = Instant::now();
            let value = loop {
                let value = addresses.iter().find_map(|address| register.read(*address));
                assert!(value.is_some() || began.elapsed() < PATIENCE, "nobody answers");
                if let Some(value) = value {
                    break value;
                }
            };
            let Register { key, known, written } = register;
            assert!(value == known || value == written, "{key} is {value}, not {known} or {written}");
        }
    });
}
