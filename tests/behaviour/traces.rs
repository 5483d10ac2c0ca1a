//! Traces, as an OpenTelemetry collector receives them.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;

use helios::client::{Client, ClientOptions, Received};
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1::any_value::Value as Attribute;
use opentelemetry_proto::tonic::trace::v1::Span;
use parking_lot::Mutex;
use prost::Message;
use serde_json::json;

use crate::cli::Process;
use crate::http_hooks::application;
use crate::wait::found;

const TRACE: &str = "0af7651916cd43dd8448eb211c80319c";
const CALLER: &str = "b7ad6b7169203331";

/// A collector that keeps all spans, in both encodings.
#[derive(Clone, Default)]
struct Collector(Arc<Mutex<Vec<Span>>>);

impl Collector {
    fn start() -> (Self, String) {
        let (collector, listener) = (Self::default(), TcpListener::bind("127.0.0.1:0").unwrap());
        let address = format!("http://{}", listener.local_addr().unwrap());
        let all = collector.clone();
        std::thread::spawn(move || {
            for socket in listener.incoming().map_while(Result::ok) {
                let all = all.clone();
                std::thread::spawn(move || while all.receive(&socket).is_some() {});
            }
        });
        (collector, address)
    }

    /// Answers one request.
    fn receive(&self, mut socket: &TcpStream) -> Option<()> {
        let mut reader = BufReader::new(socket);
        let (mut length, mut json, mut line) = (0, false, String::new());
        reader.read_line(&mut line).ok().filter(|bytes| *bytes > 0)?;
        assert!(line.starts_with("POST /v1/traces "), "{line}");
        while line != "\r\n" {
            line.clear();
            reader.read_line(&mut line).ok()?;
            let (name, value) = line.split_once(": ").unwrap_or_default();
            match name.to_ascii_lowercase().as_str() {
                "content-length" => length = value.trim().parse().unwrap(),
                "content-type" => json = value.contains("json"),
                _ => {}
            }
        }
        let mut body = vec![0; length];
        reader.read_exact(&mut body).ok()?;
        let request: ExportTraceServiceRequest = match json {
            true => serde_json::from_slice(&body).unwrap(),
            false => ExportTraceServiceRequest::decode(&body[..]).unwrap(),
        };
        for resource in request.resource_spans {
            assert_eq!(resource.resource.unwrap().attributes[0].key, "service.name");
            self.0.lock().extend(resource.scope_spans.into_iter().flat_map(|scope| scope.spans));
        }
        socket.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").ok()
    }

    async fn span(&self, name: &str, parent: &[u8]) -> Span {
        let fits = |span: &&Span| span.name == name && span.parent_span_id == parent;
        found(name, async || self.0.lock().iter().find(fits).cloned()).await
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn bytes(hex: &str) -> Vec<u8> {
    (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect()
}

fn text(span: &Span, key: &str) -> String {
    let value = span.attributes.iter().find(|attribute| attribute.key == key).unwrap().value.clone();
    match value.unwrap().value.unwrap() {
        Attribute::StringValue(text) => text,
        other => format!("{other:?}"),
    }
}

#[tokio::test]
async fn a_trace_goes_from_the_caller_through_the_store_to_the_worker_of_a_job() {
    let (collector, address) = Collector::start();
    let server = Process::with_variables("traces", &[("OTEL_EXPORTER_OTLP_ENDPOINT", &address)]);
    let http = server.url.replace("ws://", "http://").replace("/ws", "");
    let caller = format!("00-{TRACE}-{CALLER}-01");
    let enqueue = json!({ "type": "mail", "payload": 1 });
    let sent = tokio::task::spawn_blocking(move || {
        let post = ureq::post(format!("{http}/api/v1/rpc/jobs:enqueue")).header("traceparent", caller);
        let post = post.header("content-type", "application/json");
        post.send(enqueue.to_string()).unwrap().status().as_u16()
    });
    assert_eq!(sent.await.unwrap(), 200);
    let request = collector.span("gateway.handle", &bytes(CALLER)).await;
    assert_eq!(hex(&request.trace_id), TRACE);
    assert_eq!(text(&request, "http.route"), "/api/v1/rpc/{method}");
    let method = collector.span("jobs:enqueue", &request.span_id).await;
    let commit = collector.span("atlas.apply", &method.span_id).await;
    assert!(commit.end_time_unix_nano > commit.start_time_unix_nano);

    let mut worker = Client::connect(&server.url, &ClientOptions::default()).await.unwrap();
    let id = "00000000-0000-4000-8000-000000000000";
    let request = format!(
        r#"{{"protocol":"helios-starling","version":"1.0.0","timestamp":1,"type":"request","requestId":"{id}","method":"demo:callme","payload":{{"method":"client:hear"}},"traceparent":"00-{TRACE}-{CALLER}-01","tracestate":"vendor=\"1\""}}"#
    );
    worker.send_text(request).await.unwrap();
    // What the server asks of the client because of it is in the same trace.
    let Received::Request { id, trace, .. } =
        worker.expect(|it| matches!(it, Received::Request { .. })).await.unwrap()
    else {
        panic!("it was called")
    };
    worker.respond(&id, &json!(null)).await.unwrap();
    let (called, trace) = (collector.span("demo:callme", &bytes(CALLER)).await, trace.unwrap());
    assert_eq!(trace.traceparent, format!("00-{TRACE}-{}-01", hex(&called.span_id)));
    assert_eq!(trace.tracestate.as_deref(), Some(r#"vendor="1""#));

    let leased = worker.request("jobs:lease", &json!({ "worker": "w" })).await.unwrap();
    let job = &leased["jobs"][0];
    let traceparent = job["traceparent"].as_str().unwrap().to_owned();
    assert!(traceparent.starts_with(&format!("00-{TRACE}-")));
    assert_eq!(job["tracestate"], r#"vendor="1""#);
    let ack = json!({ "id": job["id"], "leaseToken": job["leaseToken"] });
    worker.request("jobs:ack", &ack).await.unwrap();
    let attempt = collector.span("worker.process_job", &method.span_id).await;
    assert_eq!(traceparent.split('-').nth(2).unwrap(), hex(&attempt.span_id));
    assert_eq!(text(&attempt, "messaging.destination.name"), "mail");
}

#[tokio::test]
async fn a_webhook_learns_the_trace_of_the_request_that_has_caused_its_event() {
    let (_, address) = Collector::start();
    let (application, seen) = application(|_| (204, json!(null)));
    let variables =
        [("OTEL_EXPORTER_OTLP_ENDPOINT", &*address), ("HELIOS__RESEARCH__WEBHOOK_NETWORKS", "127.0.0.0/8")];
    let server = Process::with_variables("webhooks", &variables);
    let mut peer = Client::connect(&server.url, &ClientOptions::default()).await.unwrap();
    let hook = json!({ "url": format!("http://{application}/"), "events": ["hypothesis.created"] });
    peer.request("research:createWebhook", &hook).await.unwrap();
    let request = format!(
        r#"{{"protocol":"helios-starling","version":"1.0.0","timestamp":1,"type":"request","requestId":"00000000-0000-4000-8000-000000000001","method":"research:createHypothesis","payload":{{"text":"Traces go on in webhooks","domain":"ml"}},"traceparent":"00-{TRACE}-{CALLER}-01"}}"#
    );
    peer.send_text(request).await.unwrap();
    let head = found("the webhook is called", async || seen.lock().first().map(|(head, _)| head.clone()));
    let head = head.await.to_lowercase();
    assert!(head.contains(&format!("traceparent: 00-{TRACE}-")), "{head}");
}

#[tokio::test]
async fn a_collector_that_does_not_answer_holds_nobody_up() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("http://{}", silent.local_addr().unwrap());
    let server = Process::with_variables("silent", &[("OTEL_EXPORTER_OTLP_ENDPOINT", &address)]);
    let mut peer = Client::connect(&server.url, &ClientOptions::default()).await.unwrap();
    let page = server.url.replace("ws://", "http://").replace("/ws", "/metrics");
    found("spans are dropped and counted", async || {
        for _ in 0..500 {
            peer.request("demo:echo", &json!(1)).await.unwrap();
        }
        let page = page.clone();
        let read = move || ureq::get(page).call().unwrap().body_mut().read_to_string().unwrap();
        let text = tokio::task::spawn_blocking(read).await.unwrap();
        let dropped = text.lines().find_map(|line| line.strip_prefix("helios_trace_spans_dropped_total "));
        (dropped.unwrap().parse::<f64>().unwrap() > 0.0).then_some(())
    })
    .await;
}

#[tokio::test]
async fn without_sampling_only_failures_of_the_server_are_recorded() {
    let (collector, address) = Collector::start();
    let variables = [
        ("HELIOS__TELEMETRY__TRACES__ENDPOINT", &*address),
        ("HELIOS__TELEMETRY__TRACES__RATIO", "0.0"),
        ("HELIOS__TELEMETRY__TRACES__PROTOCOL", "json"),
    ];
    let mut server = Process::with_variables("unsampled", &variables);
    let mut peer = Client::connect(&server.url, &ClientOptions::default()).await.unwrap();
    peer.request("demo:echo", &json!(1)).await.unwrap();
    peer.request("no:method", &json!(1)).await.unwrap_err();
    peer.request("demo:fail", &json!({ "code": "METHOD_ERROR" })).await.unwrap_err();
    peer.request("jobs:enqueue", &json!({ "type": "mail", "maxAttempts": 1 })).await.unwrap();
    let leased = peer.request("jobs:lease", &json!({ "worker": "w" })).await.unwrap();
    let job = &leased["jobs"][0];
    let failed = json!({ "id": job["id"], "leaseToken": job["leaseToken"], "reason": "no such address" });
    peer.request("jobs:nack", &failed).await.unwrap();
    // What waits is sent before the process ends.
    server.signal("-INT");
    assert_eq!(server.exit_code().await, 0);
    let spans = collector.0.lock().clone();
    let names: Vec<&str> = spans.iter().map(|span| &*span.name).collect();
    assert_eq!(names, ["demo:fail", "worker.process_job"]);
    assert_eq!(spans[0].status.clone().unwrap().message, "METHOD_ERROR");
    assert_eq!(spans[1].status.clone().unwrap().message, "no such address");
    assert_eq!(text(&spans[1], "error.type"), "_OTHER", "what a worker says is no kind to group by");
}

#[tokio::test]
async fn spans_of_the_proxy_and_of_hooks_arrive_and_their_servers_are_told_the_trace() {
    let (collector, address) = Collector::start();
    let (application, seen) = application(|_| (200, json!({ "result": "hello" })));
    // Free a moment ago.
    let proxy = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
    let (to, hook) = (format!("[\"{application}\"]"), format!("http://{application}/hook"));
    let variables = [
        ("OTEL_EXPORTER_OTLP_ENDPOINT", &*address),
        ("HELIOS__PROXY__LISTEN", &*proxy),
        ("HELIOS__PROXY__TO", &*to),
        ("HELIOS__HOOKS__URL", &*hook),
        ("HELIOS__HOOKS__METHODS", "[\"app:greet\"]"),
    ];
    let server = Process::with_variables("forwarded", &variables);
    let caller = format!("00-{TRACE}-{CALLER}-01");
    let post = ureq::post(format!("http://{proxy}/any")).header("traceparent", caller);
    let post = post.header("tracestate", "vendor=1");
    let sent = tokio::task::spawn_blocking(move || post.send("{}").unwrap().status().as_u16());
    assert_eq!(sent.await.unwrap(), 200);
    let forwarded = collector.span("proxy.forward", &bytes(CALLER)).await;
    assert_eq!(hex(&forwarded.trace_id), TRACE);

    let mut peer = Client::connect(&server.url, &ClientOptions::default()).await.unwrap();
    peer.request("app:greet", &json!(1)).await.unwrap();
    let spans = collector.0.clone();
    let named = |name: &str| spans.lock().iter().find(|span| span.name == name).cloned();
    let method = found("the method has a span", async || named("app:greet")).await;
    let hook = collector.span("hook", &method.span_id).await;
    // Each server can go on with the trace.
    let reported = |span: &Span| format!("traceparent: 00-{}-{}-01", hex(&span.trace_id), hex(&span.span_id));
    let heads: Vec<String> = seen.lock().iter().map(|(head, _)| head.to_lowercase()).collect();
    assert!(heads[0].contains(&reported(&forwarded)) && heads[1].contains(&reported(&hook)), "{heads:?}");
    assert!(heads[0].contains("tracestate: vendor=1"), "{heads:?}");
}

#[tokio::test]
async fn writes_that_share_a_flush_name_each_other() {
    let (collector, address) = Collector::start();
    let server = Process::with_variables("shared", &[("OTEL_EXPORTER_OTLP_ENDPOINT", &address)]);
    let mut peer = Client::connect(&server.url, &ClientOptions::default()).await.unwrap();
    let linked = found("a commit has several callers", async || {
        for number in 0..50 {
            peer.send_request("kv:set", Some(&json!({ "key": number.to_string(), "value": 1 })))
                .await
                .unwrap();
        }
        peer.request("demo:echo", &json!(1)).await.unwrap();
        collector.0.lock().iter().find(|span| span.name == "atlas.apply" && !span.links.is_empty()).cloned()
    });
    let linked = linked.await;
    let spans = collector.0.clone();
    let caller = linked.links[0].span_id.clone();
    found("it is another request", async || {
        spans.lock().iter().any(|span| span.name == "kv:set" && span.span_id == caller).then_some(())
    })
    .await;
    assert_ne!(caller, linked.parent_span_id);
}
