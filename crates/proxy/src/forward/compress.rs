//! Compresses text responses with gzip, while they are streamed.

use std::io::Write;
use std::task::{Poll, ready};

use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use http::header::{self, HeaderMap, HeaderValue};
use http::response::Parts;
use http::{HeaderName, StatusCode};
use http_body::Frame;

use super::ResponseBody;
use super::response::ResponseError;
use crate::http1::BodyLength;

/// Below this size, there is nothing to gain.
const BYTES_MIN: u64 = 1_024;

/// Whether the client accepts gzip.
pub(super) fn accepted(headers: &HeaderMap) -> bool {
    let codings =
        headers.get_all(header::ACCEPT_ENCODING).into_iter().filter_map(|value| value.to_str().ok());
    codings.flat_map(|text| text.split(',')).any(|coding| {
        let (name, quality) = coding.split_once(';').unwrap_or((coding, ""));
        let refused = quality.trim().strip_prefix("q=").is_some_and(|q| q.parse() == Ok(0.0));
        matches!(name.trim(), "gzip" | "*") && !refused
    })
}

/// Compresses a response if that is allowed and useful.
pub(super) fn compress(head: &mut Parts, body: ResponseBody) -> ResponseBody {
    const VARY: HeaderValue = HeaderValue::from_static("accept-encoding");
    let text =
        |name: HeaderName| head.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let kind = text(header::CONTENT_TYPE);
    let fits =
        kind.starts_with("text/") || ["json", "javascript", "xml", "wasm"].iter().any(|it| kind.contains(it));
    let fixed = head.headers.contains_key(header::CONTENT_ENCODING)
        || text(header::CACHE_CONTROL).contains("no-transform")
        || head.status == StatusCode::PARTIAL_CONTENT;
    let small = match body.length() {
        BodyLength::Empty => true,
        BodyLength::Known(length) => length < BYTES_MIN,
        _ => false,
    };
    if !fits || fixed || small {
        return body;
    }
    head.headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    head.headers.append(header::VARY, VARY);
    head.headers.remove(header::ACCEPT_RANGES);
    // It is not the same bytes any more, but means the same.
    if let Some(tag) = head.headers.get(header::ETAG).filter(|tag| tag.as_bytes().starts_with(b"\""))
        && let Ok(weak) = HeaderValue::from_bytes(&[b"W/", tag.as_bytes()].concat())
    {
        head.headers.insert(header::ETAG, weak);
    }
    body.compressed(Gzip::default())
}

#[derive(Debug)]
pub(super) struct Gzip {
    encoder: GzEncoder<Vec<u8>>,
    /// Whether something was given to the encoder that it has not put out.
    held: bool,
    ended: bool,
    trailers: Option<HeaderMap>,
}

impl Default for Gzip {
    fn default() -> Self {
        let encoder = GzEncoder::new(Vec::new(), Compression::fast());
        Self { encoder, held: false, ended: false, trailers: None }
    }
}

type Polled = Poll<Option<Result<Frame<Bytes>, ResponseError>>>;

impl Gzip {
    /// The next compressed piece. When the backend pauses, everything so far is put out:
    /// server-sent events are not held back.
    pub(super) fn poll_frame(&mut self, mut source: impl FnMut() -> Polled) -> Polled {
        loop {
            if self.ended {
                return Poll::Ready(self.trailers.take().map(|trailers| Ok(Frame::trailers(trailers))));
            }
            let frame = match source() {
                Poll::Pending if self.held => {
                    self.held = false;
                    // Writing to memory cannot fail.
                    let _ = self.encoder.flush();
                    match self.output() {
                        Some(data) => return Poll::Ready(Some(Ok(Frame::data(data)))),
                        None => continue,
                    }
                }
                polled => ready!(polled),
            };
            match frame.map(|frame| frame.map(Frame::into_data)) {
                Some(Err(error)) => return Poll::Ready(Some(Err(error))),
                Some(Ok(Ok(data))) => {
                    let _ = self.encoder.write_all(&data);
                    self.held = true;
                }
                end => {
                    self.trailers = end.and_then(|frame| frame.ok()?.err()?.into_trailers().ok());
                    self.ended = true;
                    let _ = self.encoder.try_finish();
                }
            }
            if let Some(data) = self.output() {
                return Poll::Ready(Some(Ok(Frame::data(data))));
            }
        }
    }

    fn output(&mut self) -> Option<Bytes> {
        let output = std::mem::take(self.encoder.get_mut());
        (!output.is_empty()).then(|| Bytes::from(output))
    }
}
