//! HTTP compression: responses over 1 KiB are sent as brotli or gzip to clients that accept it.

use std::io::Write;

use actix_web::Error;
use actix_web::body::{BodySize, BoxBody, MessageBody, to_bytes};
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::StatusCode;
use actix_web::http::header::{
    ACCEPT_ENCODING, ACCEPT_RANGES, CONTENT_ENCODING, CONTENT_TYPE, ETAG, HeaderMap, HeaderValue, RANGE, VARY,
};
use actix_web::middleware::Next;
use brotli::CompressorWriter;
use flate2::Compression;
use flate2::write::GzEncoder;

use super::validators;

/// Responses up to this length are not compressed: it would hardly shorten them.
const PLAIN_BYTES_MAX: u64 = 1_024;

/// Longer files are not compressed on the way: that would need all of them in memory.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Compresses responses, as middleware of all routes. Every response it compresses is in memory as
/// a whole.
pub(super) async fn compress<B: MessageBody + 'static>(
    request: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse<BoxBody>, Error> {
    let coding = Coding::of(request.headers()).filter(|_| !request.headers().contains_key(RANGE));
    let mut response = next.call(request).await?.map_into_boxed_body();
    let unchanged = response.status() == StatusCode::NOT_MODIFIED;
    let size = response.response().body().size();
    let is_long = matches!(size, BodySize::Sized(bytes) if bytes > PLAIN_BYTES_MAX);
    // Only files from the disk have ranges.
    let is_file = response.headers().contains_key(ACCEPT_RANGES);
    let is_long = is_long && (!is_file || is_compressible_file(response.headers(), size));
    if response.headers().contains_key(CONTENT_ENCODING) || !(is_long || unchanged) {
        return Ok(response);
    }
    // Also for an uncompressed response: a cache must not serve it to clients that accept other
    // encodings.
    response.headers_mut().append(VARY, HeaderValue::from_static("accept-encoding"));
    let tag = response.headers().get(ETAG).cloned();
    if unchanged {
        let tag = tag.and_then(|tag| validators::client_etag(response.request(), tag.to_str().ok()?));
        if let Some(tag) = tag {
            response.headers_mut().insert(ETAG, tag);
        }
        return Ok(response);
    }
    let Some(coding) = coding else { return Ok(response) };
    let (request, response) = response.into_parts();
    let (head, body) = response.into_parts();
    let bytes = to_bytes(body).await.map_err(actix_web::error::ErrorInternalServerError)?;
    let mut response = head.set_body(coding.encode(&bytes)?).map_into_boxed_body();
    response.headers_mut().insert(CONTENT_ENCODING, HeaderValue::from_static(coding.name()));
    if let Some(tag) = tag.and_then(|tag| validators::etag_with_coding(&tag, coding.name())) {
        response.headers_mut().insert(ETAG, tag);
    }
    Ok(ServiceResponse::new(request, response))
}

fn is_compressible_file(headers: &HeaderMap, size: BodySize) -> bool {
    let kind = headers.get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    let text = ["text/", "application/json", "application/javascript", "application/wasm", "image/svg"];
    matches!(size, BodySize::Sized(bytes) if bytes <= FILE_BYTES_MAX)
        && text.iter().any(|it| kind.starts_with(it))
}

/// A content coding.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum Coding {
    Brotli,
    Gzip,
}

impl Coding {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Brotli => "br",
            Self::Gzip => "gzip",
        }
    }

    /// The coding that the client prefers; brotli, if it ranks both the same.
    pub(super) fn of(headers: &HeaderMap) -> Option<Self> {
        let weight = |coding: Self| {
            validators::weight(headers, ACCEPT_ENCODING, coding.name()).filter(|weight| *weight > 0.0)
        };
        match (weight(Self::Brotli), weight(Self::Gzip)) {
            (Some(brotli), gzip) if gzip.is_none_or(|gzip| brotli >= gzip) => Some(Self::Brotli),
            (_, gzip) => gzip.map(|_| Self::Gzip),
        }
    }

    /// Compresses a response, fast.
    fn encode(self, bytes: &[u8]) -> std::io::Result<Vec<u8>> {
        self.encode_with(bytes, BROTLI_QUALITY, Compression::fast())
    }

    /// Compresses a file as well as possible, which takes a thousand times as long.
    pub(super) fn encode_best(self, bytes: &[u8]) -> std::io::Result<Vec<u8>> {
        self.encode_with(bytes, BROTLI_BEST, Compression::best())
    }

    fn encode_with(self, bytes: &[u8], brotli: u32, gzip: Compression) -> std::io::Result<Vec<u8>> {
        let into = Vec::with_capacity(bytes.len() / 2);
        match self {
            Self::Brotli => {
                let mut encoder = CompressorWriter::new(into, BROTLI_BUFFER, brotli, BROTLI_WINDOW);
                encoder.write_all(bytes)?;
                Ok(encoder.into_inner())
            }
            Self::Gzip => {
                let mut encoder = GzEncoder::new(into, gzip);
                encoder.write_all(bytes)?;
                encoder.finish()
            }
        }
    }
}

/// About as fast as gzip at its fastest, with shorter results.
const BROTLI_QUALITY: u32 = 3;
/// Without optimization, the best quality would delay the first page by seconds.
const BROTLI_BEST: u32 = if cfg!(debug_assertions) { 5 } else { 11 };
const BROTLI_WINDOW: u32 = 20;
const BROTLI_BUFFER: usize = 8 * 1024;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_wanted_most_is_taken() {
        let of = |text: &'static str| {
            let mut headers = HeaderMap::new();
            headers.insert(ACCEPT_ENCODING, HeaderValue::from_static(text));
            Coding::of(&headers)
        };
        for text in ["gzip", "GZIP;q=0.5", "deflate,gzip", "br;q=0, gzip", "br;q=0.5,gzip;q=0.9"] {
            assert_eq!(of(text), Some(Coding::Gzip), "{text}");
        }
        for text in ["br", "gzip, deflate, br", "gzip;q=0.5, br;q=0.5"] {
            assert_eq!(of(text), Some(Coding::Brotli), "{text}");
        }
        for text in ["gzip;q=0", "", "gzipped", "identity"] {
            assert_eq!(of(text), None, "{text}");
        }
    }

    #[test]
    fn what_is_compressed_comes_back() {
        let text = "a key and its value, again and again; ".repeat(100);
        let packed = Coding::Brotli.encode(text.as_bytes()).unwrap();
        let mut unpacked = Vec::new();
        brotli::BrotliDecompress(&mut &packed[..], &mut unpacked).unwrap();
        assert!(packed.len() < 200 && unpacked == text.as_bytes());
    }
}
