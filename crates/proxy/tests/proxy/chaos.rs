//! One of three backends is killed, hangs, is slow or flaps while requests come all the time, and
//! the configuration changes twice a second. No idempotent request may fail. `HELIOS_PROXY_SOAK` is
//! how many seconds each trouble lasts, `HELIOS_PROXY_RATE` how many requests a second there are.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use base::DurationOption;
use proxy::{BackendState, FailureOptions, ProxyConfig, ProxyOptions, Route};

use super::backend::Backend;
use super::setup::{Server, config, eventually, options, start_with};

/// Enough for the rate while some of them wait for a backend that hangs.
const CLIENTS: u32 = 64;

fn setting(name: &str, default: u64) -> u64 {
    std::env::var(name).ok().and_then(|text| text.parse().ok()).unwrap_or(default)
}

/// Clients with persistent connections that send requests at a fixed rate.
struct Load {
    ended: Arc<AtomicBool>,
    sent: Arc<AtomicUsize>,
    threads: Vec<thread::JoinHandle<Vec<String>>>,
}

impl Load {
    fn start(proxy: SocketAddr, rate: u32) -> Self {
        let (ended, sent) = (Arc::<AtomicBool>::default(), Arc::<AtomicUsize>::default());
        let client = |_| {
            let (ended, sent) = (Arc::clone(&ended), Arc::clone(&sent));
            thread::spawn(move || {
                let (mut failed, mut next) = (Vec::new(), Instant::now());
                let mut stream = BufReader::new(TcpStream::connect(proxy).unwrap());
                while !ended.load(Ordering::Relaxed) {
                    thread::sleep(next.saturating_duration_since(Instant::now()));
                    // What was not sent while it waited for a backend follows, up to two seconds of
                    // it.
                    let behind = next.elapsed().min(Duration::from_secs(2));
                    next = Instant::now().max(next) - behind + Duration::from_secs(1) * CLIENTS / rate;
                    sent.fetch_add(1, Ordering::Relaxed);
                    if let Err(problem) = ask(&mut stream) {
                        failed.push(problem);
                        stream = BufReader::new(TcpStream::connect(proxy).unwrap());
                    }
                }
                failed
            })
        };
        Self { threads: (0..CLIENTS).map(client).collect(), ended, sent }
    }

    /// What has failed, of how many.
    fn stop(self) -> (Vec<String>, usize) {
        self.ended.store(true, Ordering::Relaxed);
        let failed = self.threads.into_iter().flat_map(|client| client.join().unwrap()).collect();
        (failed, self.sent.load(Ordering::Relaxed))
    }
}

fn ask(stream: &mut BufReader<TcpStream>) -> Result<(), String> {
    let lost = |error: std::io::Error| error.to_string();
    stream.get_mut().write_all(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n").map_err(lost)?;
    let (mut head, mut length) = (String::new(), 0);
    loop {
        let start = head.len();
        if stream.read_line(&mut head).map_err(lost)? == 0 {
            return Err("the connection was closed".into());
        }
        match head[start..].trim_end() {
            "" => break,
            line => {
                length = line.strip_prefix("content-length: ").map_or(length, |text| text.parse().unwrap())
            }
        }
    }
    let mut body = vec![0; length];
    stream.read_exact(&mut body).map_err(lost)?;
    let fine = head.starts_with("HTTP/1.1 200") && [&b"one"[..], b"two", b"three"].contains(&&body[..]);
    if fine { Ok(()) } else { Err(format!("{head}{}", String::from_utf8_lossy(&body))) }
}

fn records(backends: &[&Backend]) -> ProxyConfig {
    let mut records = config(backends, Route::default());
    for backend in records.backends.values_mut() {
        backend.health.interval = DurationOption::millis(500);
        backend.health.timeout = DurationOption::millis(500);
    }
    records
}

/// Changes an unimportant setting twice a second for a while.
fn change_for(server: &Server, span: Duration) {
    let started = Instant::now();
    for turn in 0.. {
        let mut changed = server.proxy.config();
        let route = changed.routes.get_mut("all").unwrap();
        route.response_headers.set.insert("x-turn".into(), turn.to_string());
        let other = Route { path_match: format!("/{turn}"), ..route.clone() };
        changed.routes.insert("other".into(), other);
        server.apply(changed);
        if started.elapsed() >= span {
            return;
        }
        thread::sleep(Duration::from_millis(500).min(span));
    }
}

#[test]
fn no_idempotent_request_fails_whatever_happens_to_one_backend() {
    let (span, rate) =
        (Duration::from_secs(setting("HELIOS_PROXY_SOAK", 2)), setting("HELIOS_PROXY_RATE", 400));
    let [one, two, three] = ["one", "two", "three"].map(Backend::start);
    let failures = FailureOptions {
        cooldown: DurationOption::secs(1),
        ejection: DurationOption::secs(2),
        slow_start: DurationOption::secs(1),
        ..FailureOptions::default()
    };
    let limits = ProxyOptions { response_timeout: DurationOption::millis(500), failures, ..options() };
    let server = start_with(&limits, &[], Route::default());
    server.apply(records(&[&one, &two, &three]));
    let load = Load::start(server.address, rate as u32);
    let state = |expected: BackendState| server.backend("b1").state == expected;
    let without = |what: &str| {
        let started = Instant::now();
        eventually(what, || !state(BackendState::Ready));
        println!("{what}: no traffic after {:?}", started.elapsed());
    };
    change_for(&server, span);

    two.kill();
    without("killed");
    change_for(&server, span);
    let two = Backend::at(two.address, "two");
    eventually("it is back", || state(BackendState::Ready) && two.requests() > 0);

    two.set_hung(true);
    without("hung");
    change_for(&server, span);
    two.set_hung(false);
    eventually("it is back", || state(BackendState::Ready));

    two.set_delay(300);
    without("slow");
    change_for(&server, span);
    two.set_delay(0);
    eventually("it is back", || state(BackendState::Ready));

    let (mut flapping, started) = (two, Instant::now());
    while started.elapsed() < span {
        flapping.kill();
        change_for(&server, Duration::from_millis(300));
        flapping = Backend::at(flapping.address, "two");
        change_for(&server, Duration::from_millis(300));
    }
    let (failed, sent) = load.stop();
    println!("{sent} requests");
    assert!(failed.is_empty(), "{} of {sent} failed: {:?}", failed.len(), &failed[..failed.len().min(5)]);
}
