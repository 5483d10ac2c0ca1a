//! A backend that behaves as the path of a request says.

use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;

/// Requests that are kept.
const SEEN_MAX: usize = 1_000;

/// A server with a name, which is its answer to most requests.
pub(super) struct Backend {
    pub(super) address: SocketAddr,
    state: Arc<State>,
}

#[derive(Default)]
struct State {
    name: String,
    /// Requests as they arrived, without health checks.
    seen: Mutex<Vec<String>>,
    sick: AtomicBool,
    hung: AtomicBool,
    /// How long it takes for each request, in milliseconds.
    delay: AtomicU64,
    stopped: AtomicBool,
    checks: AtomicUsize,
    requests: AtomicUsize,
    /// Events that responses to /steps may send.
    steps: AtomicUsize,
    /// Connections that carried a request.
    connections: AtomicUsize,
    open: Mutex<Vec<TcpStream>>,
}

impl Backend {
    pub(super) fn start(name: &str) -> Self {
        Self::at("127.0.0.1:0".parse().unwrap(), name)
    }

    /// Starts it on an address, for example after it was stopped there.
    pub(super) fn at(address: SocketAddr, name: &str) -> Self {
        let listener = TcpListener::bind(address).unwrap();
        let address = listener.local_addr().unwrap();
        let state = Arc::new(State { name: name.into(), ..State::default() });
        let shared = Arc::clone(&state);
        thread::spawn(move || {
            for stream in listener.incoming() {
                let (Ok(stream), state) = (stream, Arc::clone(&shared)) else { continue };
                if state.stopped.load(Ordering::SeqCst) {
                    return;
                }
                // Responses are written in small pieces.
                stream.set_nodelay(true).unwrap();
                state.open.lock().push(stream.try_clone().unwrap());
                thread::spawn(move || {
                    let closing = stream.try_clone().unwrap();
                    serve(&state, stream);
                    let _ = closing.shutdown(Shutdown::Both);
                });
            }
        });
        Self { address, state }
    }

    /// The requests that it has received, each with head and body.
    pub(super) fn seen(&self) -> Vec<String> {
        self.state.seen.lock().clone()
    }

    /// The number of connections on which it has received requests, without health checks.
    pub(super) fn connections(&self) -> usize {
        self.state.connections.load(Ordering::SeqCst)
    }

    /// The number of health checks it has answered.
    pub(super) fn checks(&self) -> usize {
        self.state.checks.load(Ordering::SeqCst)
    }

    /// Lets health checks fail with 500.
    pub(super) fn set_sick(&self, sick: bool) {
        self.state.sick.store(sick, Ordering::SeqCst);
    }

    /// Lets it accept connections and never answer.
    pub(super) fn set_hung(&self, hung: bool) {
        self.state.hung.store(hung, Ordering::SeqCst);
    }

    /// Lets it take so long for each request.
    pub(super) fn set_delay(&self, millis: u64) {
        self.state.delay.store(millis, Ordering::SeqCst);
    }

    /// Lets a response to /steps go on by one event.
    pub(super) fn allow_step(&self) {
        self.state.steps.fetch_add(1, Ordering::SeqCst);
    }

    /// The number of requests that it has received.
    pub(super) fn requests(&self) -> usize {
        self.state.requests.load(Ordering::SeqCst)
    }

    /// Ends it like a killed process: its address refuses connections, and open ones are reset.
    pub(super) fn kill(&self) {
        self.state.stopped.store(true, Ordering::SeqCst);
        // Wakes the thread that accepts, so that it closes the socket.
        drop(TcpStream::connect(self.address));
        self.cut();
        while TcpStream::connect(self.address).is_ok() {
            thread::sleep(Duration::from_millis(1));
        }
    }

    /// Closes the connections that are open.
    pub(super) fn cut(&self) {
        for stream in self.state.open.lock().drain(..) {
            let _ = stream.shutdown(Shutdown::Both);
        }
    }
}

impl Drop for Backend {
    fn drop(&mut self) {
        if !self.state.stopped.load(Ordering::SeqCst) {
            self.kill();
        }
    }
}

impl State {
    fn await_step(&self) {
        let take = |steps: usize| steps.checked_sub(1);
        while self.steps.fetch_update(Ordering::SeqCst, Ordering::SeqCst, take).is_err() {
            thread::sleep(Duration::from_millis(1));
        }
    }
}

/// Serves requests one after the other.
fn serve(state: &State, stream: TcpStream) {
    let (mut reader, mut writer) = (BufReader::new(stream.try_clone().unwrap()), stream);
    let mut is_counted = false;
    loop {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            match reader.read_line(&mut head) {
                Ok(0) | Err(_) => return,
                Ok(_) => {}
            }
        }
        if state.hung.load(Ordering::SeqCst) {
            thread::sleep(Duration::from_secs(60));
            return;
        }
        let path = head.split(' ').nth(1).unwrap_or_default().to_owned();
        if path == "/health" {
            state.checks.fetch_add(1, Ordering::SeqCst);
            let status = if state.sick.load(Ordering::SeqCst) { "500 Sick" } else { "200 OK" };
            let _ = write!(writer, "HTTP/1.1 {status}\r\ncontent-length: 2\r\n\r\nok");
            if head.contains("connection: close") {
                // The close may come late, and the response need not announce it.
                drop(reader.read_line(&mut head));
                return;
            }
            continue;
        }
        if !std::mem::replace(&mut is_counted, true) {
            state.connections.fetch_add(1, Ordering::SeqCst);
        }
        if path == "/refuse-body" {
            state.seen.lock().push(head);
            let _ = writer.write_all(b"HTTP/1.1 417 No\r\ncontent-length: 2\r\nconnection: close\r\n\r\nno");
            return;
        }
        if head.to_lowercase().contains("expect: 100-continue") {
            let _ = writer.write_all(b"HTTP/1.1 100 Continue\r\n\r\n");
        }
        let Ok(body) = read_body(&head, &mut reader) else { return };
        thread::sleep(Duration::from_millis(state.delay.load(Ordering::SeqCst)));
        if state.requests.fetch_add(1, Ordering::SeqCst) < SEEN_MAX {
            state.seen.lock().push(format!("{head}{}", String::from_utf8_lossy(&body)));
        }
        if !answer(state, &path, &head, &body, &mut writer) {
            return;
        }
    }
}

fn read_body(head: &str, reader: &mut impl BufRead) -> std::io::Result<Vec<u8>> {
    let head = head.to_lowercase();
    let header = |name: &str| head.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
    let mut body = Vec::new();
    if let Some(length) = header("content-length:") {
        reader.take(length.parse().unwrap()).read_to_end(&mut body)?;
        if body.len() != length.parse::<usize>().unwrap() {
            return Err(ErrorKind::UnexpectedEof.into());
        }
    } else if header("transfer-encoding:") == Some("chunked") {
        loop {
            let mut line = String::new();
            reader.read_line(&mut line)?;
            let size = usize::from_str_radix(line.trim(), 16).map_err(|_| ErrorKind::InvalidData)?;
            let mut chunk = vec![0; size];
            reader.read_exact(&mut chunk)?;
            body.extend_from_slice(&chunk);
            line.clear();
            reader.read_line(&mut line)?;
            while size == 0 && !line.trim().is_empty() {
                // Trailers are shown as a part of the body.
                body.extend_from_slice(line.as_bytes());
                line.clear();
                reader.read_line(&mut line)?;
            }
            if size == 0 {
                break;
            }
        }
    }
    Ok(body)
}

fn plain(writer: &mut TcpStream, status: &str, text: &str) -> bool {
    write!(writer, "HTTP/1.1 {status}\r\ncontent-length: {}\r\n\r\n{text}", text.len()).is_ok()
}

/// Answers a request. Returns whether the connection goes on.
fn answer(state: &State, path: &str, head: &str, body: &[u8], writer: &mut TcpStream) -> bool {
    let path = path.split('?').next().unwrap_or_default();
    let (kind, argument) = path[1..].split_once('/').unwrap_or((&path[1..], ""));
    let number = || argument.parse::<u64>().unwrap();
    match kind {
        "status" => plain(writer, &format!("{argument} Whatever"), &state.name),
        "slow" => {
            thread::sleep(Duration::from_millis(number()));
            plain(writer, "200 OK", &state.name)
        }
        "empty" => writer.write_all(b"HTTP/1.1 304 Not Modified\r\netag: x\r\n\r\n").is_ok(),
        "echo" => plain(writer, "200 OK", &String::from_utf8_lossy(body)),
        "head" => plain(writer, "200 OK", head),
        // A body would be taken for the next response.
        "big" if head.starts_with("HEAD ") => {
            write!(writer, "HTTP/1.1 200 OK\r\ncontent-length: {argument}\r\n\r\n").is_ok()
        }
        "big" => {
            let text = "x".repeat(number() as usize);
            plain(writer, "200 OK", &text)
        }
        "many-headers" => {
            let lines: String = (0..number()).map(|line| format!("x-{line}: {line}\r\n")).collect();
            write!(writer, "HTTP/1.1 200 OK\r\n{lines}content-length: 0\r\n\r\n").is_ok()
        }
        "reset" => false,
        "half" => {
            let _ = writer.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 10\r\n\r\nhalf.");
            false
        }
        "raw" => {
            // The answer is the body of the request.
            writer.write_all(body).is_ok() && !argument.contains("close")
        }
        "drip" | "steps" => {
            let _ = writer.write_all(
                b"HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\ntransfer-encoding: chunked\r\n\r\n",
            );
            for piece in 0..number() {
                match kind {
                    "drip" => thread::sleep(Duration::from_millis(50)),
                    _ => state.await_step(),
                }
                let event = format!("data: {piece}\n");
                if write!(writer, "{:x}\r\n{event}\r\n", event.len()).is_err() {
                    return false;
                }
            }
            writer.write_all(b"0\r\ndigest: abc\r\n\r\n").is_ok()
        }
        "hints" => {
            let _ = writer.write_all(
                b"HTTP/1.1 103 Early Hints\r\nlink: </a.css>; rel=preload\r\nconnection: close\r\n\r\n",
            );
            plain(writer, "200 OK", &state.name)
        }
        "upgrade" => {
            let _ = writer
                .write_all(b"HTTP/1.1 101 Switching\r\nconnection: upgrade\r\nupgrade: shout\r\n\r\nHELLO ");
            let mut bytes = [0; 1_024];
            while let Ok(count @ 1..) = writer.read(&mut bytes) {
                let _ = writer.write_all(&bytes[..count].to_ascii_uppercase());
            }
            false
        }
        _ => plain(writer, "200 OK", &state.name),
    }
}
