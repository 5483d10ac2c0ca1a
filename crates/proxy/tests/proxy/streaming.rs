//! Bodies pass in pieces: nothing is collected, and the slower side sets the pace.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;

use proxy::{Backend as Record, ProxyConfig, Route};

use super::backend::Backend;
use super::setup::{eventually, options, start, start_with};

#[test]
fn events_arrive_as_they_are_sent() {
    let backend = Backend::start("one");
    let compressed = Route { compress: true, ..Route::default() };
    for route in [Route::default(), compressed] {
        let server = start_with(&options(), &[&backend], route);
        let mut stream = server.connect();
        stream.write_all(b"GET /steps/10 HTTP/1.1\r\nHost: a\r\nAccept-Encoding: gzip\r\n\r\n").unwrap();
        backend.allow_step();
        let mut reader = BufReader::new(stream);
        let head: String =
            reader.by_ref().lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
        let mut body = Vec::new();
        for event in 0..10 {
            while !text_so_far(&body, head.contains("gzip")).ends_with(&format!("data: {event}\n")) {
                body.extend(read_chunk(&mut reader));
            }
            // The backend only goes on once this event has arrived.
            if event < 9 {
                backend.allow_step();
            }
        }
    }
}

fn read_chunk(reader: &mut impl BufRead) -> Vec<u8> {
    let size = reader.lines().next().unwrap().expect("no event is held back");
    let mut chunk = vec![0; usize::from_str_radix(&size, 16).unwrap()];
    reader.read_exact(&mut chunk).and_then(|()| reader.read_exact(&mut [0; 2])).unwrap();
    chunk
}

fn text_so_far(body: &[u8], is_gzip: bool) -> String {
    let mut decoder = flate2::write::GzDecoder::new(Vec::new());
    if is_gzip {
        decoder.write_all(body).and_then(|()| decoder.flush()).unwrap();
    }
    String::from_utf8_lossy(if is_gzip { decoder.get_ref() } else { body }).into_owned()
}

#[test]
fn trailers_pass_in_both_directions() {
    let backend = Backend::start("one");
    let server = start(&[&backend]);
    assert!(server.get("/drip/1").text.ends_with("0\r\ndigest: abc\r\n\r\n"));
}

/// Resident memory of this process, in MiB.
fn memory() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find(|line| line.starts_with("VmRSS:")).unwrap_or_default();
    line.split_whitespace().nth(1).and_then(|kib| kib.parse::<usize>().ok()).unwrap_or(0) / 1_024
}

/// A gibibyte up and down, through a backend that returns every piece. The client reads slowly at
/// first, so that everything on the way would fill up.
#[test]
fn a_gibibyte_passes_both_ways_with_flat_memory() {
    const TOTAL: usize = 1 << 30;
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            std::thread::spawn(move || {
                let (mut reader, mut writer) = (BufReader::new(stream.try_clone().unwrap()), stream);
                let mut head = String::new();
                while !head.ends_with("\r\n\r\n") {
                    if reader.read_line(&mut head).unwrap_or(0) == 0 {
                        return;
                    }
                }
                let length = if head.contains("/health") { 0 } else { TOTAL };
                let _ = write!(writer, "HTTP/1.1 200 OK\r\ncontent-length: {length}\r\n\r\n");
                let _ = std::io::copy(&mut reader.take(length as u64), &mut writer);
            });
        }
    });
    let server = start(&[]);
    let route = Route { backend_pool: vec!["echo".into()], ..Route::default() };
    let backends = [("echo".to_owned(), Record::new(address.to_string()))];
    server.apply(ProxyConfig { backends: backends.into(), routes: [("all".to_owned(), route)].into() });
    let before = memory();
    let mut stream = server.connect();
    let mut writer = stream.try_clone().unwrap();
    let writing = std::thread::spawn(move || {
        write!(writer, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: {TOTAL}\r\nConnection: close\r\n\r\n")
            .unwrap();
        let piece = vec![b'x'; 1 << 16];
        (0..TOTAL / piece.len()).for_each(|_| writer.write_all(&piece).unwrap());
    });
    std::thread::sleep(std::time::Duration::from_millis(500));
    let (mut received, mut most, mut bytes) = (0, 0, vec![0; 1 << 16]);
    loop {
        let count = stream.read(&mut bytes).unwrap();
        if count == 0 {
            break;
        }
        received += count;
        if received % (1 << 24) < count {
            most = most.max(memory());
        }
    }
    writing.join().unwrap();
    assert!((TOTAL..TOTAL + 1_000).contains(&received), "{received}");
    assert!(most <= before + 32, "from {before} to {most} MiB");
}

#[test]
fn who_leaves_is_not_waited_for() {
    let backend = Backend::start("one");
    let server = start(&[&backend]);
    let mut stream = server.connect();
    stream.write_all(b"GET /slow/60000 HTTP/1.1\r\nHost: a\r\n\r\n").unwrap();
    eventually("it is running", || server.backend("b0").active_connections == 1);
    drop(stream);
    eventually("it was given up", || server.backend("b0").active_connections == 0);
    assert!(
        server.metrics().contains(r#"proxy_requests_total{backend="b0",route="all",status="4xx"} 1"#),
        "{}",
        server.metrics()
    );
}
