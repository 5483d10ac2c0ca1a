//! The lines of the log.

use std::io;
use std::sync::Arc;

use parking_lot::Mutex;
use tracing::{info, warn};

use super::*;
use crate::{RequestLabels, enter_request};

#[derive(Clone, Default)]
struct Sink(Arc<Mutex<Vec<u8>>>);

impl io::Write for Sink {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn capture(format: LogFormat, log: impl FnOnce()) -> String {
    let sink = Sink::default();
    let writer = sink.clone();
    let builder = tracing_subscriber::fmt().with_writer(move || writer.clone());
    match format {
        LogFormat::Text => {
            tracing::subscriber::with_default(
                builder.event_format(TextLines { colour: false }).finish(),
                log,
            );
        }
        _ => tracing::subscriber::with_default(builder.event_format(JsonLines).finish(), log),
    }
    String::from_utf8(sink.0.lock().clone()).unwrap()
}

#[test]
fn a_json_line_has_the_agreed_fields() {
    let text = capture(LogFormat::Json, || {
        let trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01".parse().ok();
        let id = *b"00000000-0000-4000-8000-000000000000";
        let user = "0123456789abcdef0123456789abcdef".parse().ok();
        let _scope = enter_request(RequestLabels { id, user, trace });
        info!(port = 8080, address = %"127.0.0.1", "listening\nnow");
    });
    let line: Value = serde_json::from_str(text.trim_end()).unwrap();
    assert_eq!(line["level"], "INFO");
    assert_eq!(line["component"], "telemetry");
    assert_eq!(line["message"], "listening\nnow");
    assert_eq!(line["request_id"], "00000000-0000-4000-8000-000000000000");
    assert_eq!(line["user_id"], "0123456789abcdef0123456789abcdef");
    assert_eq!(line["trace_id"], "0af7651916cd43dd8448eb211c80319c");
    assert_eq!(line["span_id"], "b7ad6b7169203331");
    assert_eq!(line["extra"]["port"], 8080);
    assert_eq!(line["extra"]["address"], "127.0.0.1");
    assert!(line["timestamp"].as_str().unwrap().parse::<Timestamp>().is_ok());
    assert_eq!(text.matches('\n').count(), 1, "one line each");
}

#[test]
fn a_message_cannot_pass_for_another_entry_in_a_file() {
    let text = capture(LogFormat::Text, || warn!("a\n12:00:00 INFO  forged\r\x1b[2K"));
    assert!(text.ends_with("a\n    12:00:00 INFO  forged\\r\\u{1b}[2K\n"), "{text}");
}

#[test]
fn a_text_line_is_short_and_names_the_request() {
    let text = capture(LogFormat::Text, || warn!(code = 1008, "closed"));
    assert!(text.contains("WARN  telemetry: closed code=1008"), "{text}");
    let text = capture(LogFormat::Text, || {
        let (id, user) = (*b"00000000-0000-4000-8000-000000000000", "0123456789abcdef0123456789abcdef");
        let _scope = enter_request(RequestLabels { id, user: user.parse().ok(), trace: None });
        warn!("closed");
    });
    let ids = "request_id=00000000-0000-4000-8000-000000000000 user_id=0123456789abcdef0123456789abcdef";
    assert!(text.contains(&format!("closed {ids}")), "{text}");
}

#[test]
fn an_error_is_logged_with_its_causes() {
    #[derive(Debug, thiserror::Error)]
    #[error("a file cannot be written")]
    struct Unwritten(#[source] io::Error);

    let error: &dyn Error = &Unwritten(io::Error::other("the disk is full"));
    let text = capture(LogFormat::Text, || warn!(error, "no backup was made"));
    assert!(text.contains("a file cannot be written: the disk is full"), "{text}");
}

#[test]
fn a_long_text_is_truncated_and_the_fields_after_it_stay() {
    let text = capture(LogFormat::Json, || info!(path = "ä".repeat(40_000), status = 404, "request"));
    let line: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(line["extra"], serde_json::json!({ "path": "ä".repeat(4_096) + "...", "status": 404 }));
}
