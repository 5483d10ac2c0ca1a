//! Answers HTTP requests while the store is read at the start: 503 with the progress, instead of
//! silence. The process is alive all the while, as `/livez` says.

use std::io::{self, Write};
use std::net::TcpListener as StdListener;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use actix_web::http::StatusCode;
use serde_json::json;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::{GatewayOptions, RawRequest};
use base::AllowedOrigins;
use listener::{ListenError, ListeningSocket, PendingConnections, ProxyProtocol};
use protocol::ErrorCode;
use store::AtlasMetrics;

/// Clients at the same time, and how long each may take.
const CLIENTS_MAX: usize = 256;
const PATIENCE: Duration = Duration::from_secs(1);

/// How often the log says how far the start is.
const LOG_INTERVAL: Duration = Duration::from_secs(5);

/// How many times as often somebody at a terminal sees it.
const STEPS: u32 = 25;

/// Accepts connections until it is dropped. Those that it has by then are still answered.
#[derive(Debug)]
pub struct StartingServer {
    stop: CancellationToken,
    /// Disconnects when the thread has let go of the sockets.
    closing: mpsc::Receiver<()>,
}

/// A socket, what comes before HTTP on it, and the pages that may read its responses.
type Port = (StdListener, ProxyProtocol, Option<TlsAcceptor>, AllowedOrigins);

impl StartingServer {
    /// Answers on the sockets that other servers are going to use: that of the gateway, with its
    /// TLS and CORS, and that of the port for metrics.
    ///
    /// # Errors
    /// If the thread cannot be started.
    pub fn start(
        metrics: Arc<AtlasMetrics>,
        gateway: Option<(&ListeningSocket, &GatewayOptions)>,
        metrics_port: Option<&StdListener>,
    ) -> Result<Self, ListenError> {
        let own = |listener: &StdListener| listener.try_clone().map_err(ListenError::Start);
        let mut listeners = Vec::new();
        if let Some((socket, options)) = gateway {
            let tls = socket.tls(&["http/1.1"]).map(|config| TlsAcceptor::from(Arc::new(config)));
            listeners.push((own(&socket.tcp)?, socket.proxy_protocol.clone(), tls, options.cors_origins()));
        }
        if let Some(listener) = metrics_port {
            listeners.push((own(listener)?, ProxyProtocol::default(), None, AllowedOrigins::default()));
        }
        Self::serve(listeners, metrics).map_err(ListenError::Start)
    }

    fn serve(listeners: Vec<Port>, metrics: Arc<AtlasMetrics>) -> io::Result<Self> {
        let (stop, (closed, closing)) = (CancellationToken::new(), mpsc::channel());
        let (stopped, is_silent) = (stop.clone(), listeners.is_empty());
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let work = move || {
            runtime.block_on(async {
                let answering = TaskTracker::new();
                let serving = listeners.into_iter().map(|port| serve(port, &metrics, &answering));
                let serving = futures_util::future::join_all(serving);
                tokio::select! {
                    // Without listeners, this is done at once.
                    _ = serving, if !is_silent => {}
                    () = log_progress(&metrics) => {}
                    () = stopped.cancelled() => {}
                }
                drop(closed);
                answering.close();
                answering.wait().await;
            });
        };
        std::thread::Builder::new().name("starting".into()).spawn(work)?;
        Ok(Self { stop, closing })
    }
}

impl Drop for StartingServer {
    fn drop(&mut self) {
        self.stop.cancel();
        let _ = self.closing.recv();
    }
}

async fn log_progress(metrics: &AtlasMetrics) {
    // Not `then_some`: a line that is made and dropped would clear one in a log file.
    let shown = if base::shows_progress() { Some(TerminalLine) } else { None };
    for step in 1_u32.. {
        tokio::time::sleep(LOG_INTERVAL / STEPS).await;
        let percent = percent(metrics);
        match &shown {
            Some(line) => line.show(&format!("reading the store: {percent} %")),
            None if step.is_multiple_of(STEPS) => tracing::info!(percent, "reading the store"),
            None => {}
        }
    }
}

/// A line on the terminal that is replaced, and gone at the end.
struct TerminalLine;

impl TerminalLine {
    fn show(&self, text: &str) {
        let _ = write!(io::stderr(), "{}", base::replaced_line(text));
    }
}

impl Drop for TerminalLine {
    fn drop(&mut self) {
        self.show("");
    }
}

fn percent(metrics: &AtlasMetrics) -> i64 {
    let (read, total) = (metrics.recovery_read_bytes.get(), metrics.recovery_total_bytes.get());
    (read * 100 / total.max(1)).min(99)
}

async fn serve(
    (listener, balancers, tls, origins): Port,
    metrics: &Arc<AtlasMetrics>,
    answering: &TaskTracker,
) {
    let Ok(listener) = TcpListener::from_std(listener) else { return std::future::pending().await };
    let clients = PendingConnections::new(CLIENTS_MAX);
    loop {
        let Ok((mut client, address)) = listener.accept().await else {
            // Most likely out of file descriptors.
            tokio::time::sleep(PATIENCE).await;
            continue;
        };
        let (metrics, clients) = (Arc::clone(metrics), clients.clone());
        let (balancers, tls, origins) = (balancers.clone(), tls.clone(), origins.clone());
        answering.spawn(async move {
            let address = balancers.client_address(&mut client, address).await?;
            let answered = async move {
                match tls {
                    Some(tls) => answer(tls.accept(client).await?, &origins, &metrics).await,
                    None => answer(client, &origins, &metrics).await,
                }
            };
            clients.run(address.ip(), PATIENCE, answered).await
        });
    }
}

async fn answer(
    mut client: impl AsyncRead + AsyncWrite + Unpin,
    origins: &AllowedOrigins,
    metrics: &AtlasMetrics,
) -> io::Result<()> {
    let (mut head, mut chunk) = (Vec::new(), [0; 1_024]);
    while !head.windows(4).any(|end| end == b"\r\n\r\n") && head.len() < 16 * 1_024 {
        match client.read(&mut chunk).await? {
            0 => return Ok(()),
            count => head.extend_from_slice(&chunk[..count]),
        }
    }
    let answer = response(&RawRequest::parse(&head, origins), percent(metrics));
    client.write_all(answer.as_bytes()).await?;
    client.shutdown().await?;
    // A socket that is closed with unread bytes is reset, and the client loses the answer.
    tokio::io::copy(&mut client, &mut tokio::io::sink()).await.map(drop)
}

/// Probes get the progress, and all other requests an error as the REST API has them.
fn response(request: &RawRequest<'_>, percent: i64) -> String {
    let progress = json!({ "status": "starting", "percent": percent });
    match request.path {
        "/livez" => request.json(StatusCode::OK, &progress),
        "/health" | "/ready" | "/readyz" => request.json(StatusCode::SERVICE_UNAVAILABLE, &progress),
        _ => {
            let text = format!("the server is starting, and has read {percent} % of its store");
            request.unavailable(ErrorCode::StoreUnavailable.as_str(), &text)
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};

    use telemetry::Metrics;

    use super::*;

    #[test]
    fn clients_learn_how_far_the_start_is() {
        let options =
            GatewayOptions { cors_origin: "https://app.example".into(), ..GatewayOptions::default() };
        let socket = options.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let listener = &socket.tcp;
        let metrics = Metrics::new().group::<AtlasMetrics>();
        metrics.recovery_total_bytes.set(200);
        metrics.recovery_read_bytes.set(84);
        let monitored = StdListener::bind("127.0.0.1:0").unwrap();
        monitored.set_nonblocking(true).unwrap();
        let starting = StartingServer::start(metrics, Some((&socket, &options)), Some(&monitored)).unwrap();
        let _idle = std::net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        for port in [listener, &monitored] {
            for (path, status) in [("/ready", "503"), ("/health", "503"), ("/livez", "200")] {
                let mut client = std::net::TcpStream::connect(port.local_addr().unwrap()).unwrap();
                write!(client, "GET {path} HTTP/1.1\r\nhost: localhost\r\n\r\n").unwrap();
                let mut answer = String::new();
                client.read_to_string(&mut answer).unwrap();
                assert!(answer.starts_with(&format!("HTTP/1.1 {status} ")), "{answer}");
                assert!(answer.ends_with(r#"{"percent":42,"status":"starting"}"#), "{answer}");
            }
        }
        for (path, status) in [("/api/v1/topics/a:b/stream?since=x", "200"), ("/ready", "503")] {
            let mut page = std::net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
            write!(page, "GET {path} HTTP/1.1\r\nAccept: text/event-stream\r\n\r\n").unwrap();
            assert!(io::read_to_string(page).unwrap().starts_with(&format!("HTTP/1.1 {status} ")));
        }
        let login = ureq::post(format!("http://{}/api/v1/auth/login", listener.local_addr().unwrap()));
        let login = login.header("origin", &options.cors_origin);
        let mut login = login.config().http_status_as_error(false).build().send(vec![0; 8 << 20]).unwrap();
        let body: serde_json::Value = serde_json::from_reader(login.body_mut().as_reader()).unwrap();
        assert_eq!((login.status().as_u16(), &body["error"]["code"]), (503, &json!("STORE_UNAVAILABLE")));
        assert_eq!(login.headers()["access-control-allow-origin"], options.cors_origin);
        let [mut slow, mut quick] =
            [(); 2].map(|()| std::net::TcpStream::connect(listener.local_addr().unwrap()).unwrap());
        let is_answered = |client: &mut std::net::TcpStream| {
            client.write_all(b"GET /ready HTTP/1.1\r\n\r\n").unwrap();
            io::read_to_string(client).unwrap().starts_with("HTTP/1.1 503 ")
        };
        assert!(is_answered(&mut quick));
        drop(starting);
        assert!(is_answered(&mut slow), "it was accepted first");
        let _next = std::net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        while listener.accept().is_err() {}
    }
}
