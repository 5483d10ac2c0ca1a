//! Finds the end of a message head, and turns its lines into headers.

use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, header};
use memchr::memchr_iter;

use super::{BadMessage, BodyLength};

/// Most header lines in a message.
pub(super) const HEADERS_MAX: usize = 128;

pub(super) const TOO_LARGE: BadMessage = BadMessage::with_status(431, "the headers are too large");
const TOO_MANY: BadMessage = BadMessage::with_status(431, "there are more than 128 headers");

/// Looks for the empty line that ends a head, and continues where it stopped when more has arrived.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct HeadScanner {
    line: usize,
}

impl HeadScanner {
    /// Returns the length of the head with its empty line, once it is complete.
    ///
    /// # Errors
    /// If a line ends without a carriage return, or the head is longer than `max` bytes.
    pub(crate) fn scan(&mut self, input: &[u8], max: usize) -> Result<Option<usize>, BadMessage> {
        let from = self.line;
        for newline in memchr_iter(b'\n', &input[from..]).map(|at| at + from) {
            if newline == self.line || input[newline - 1] != b'\r' {
                return Err(BadMessage::new("a line ends without a carriage return"));
            }
            if newline - self.line == 1 {
                let length = newline + 1;
                return if length > max { Err(TOO_LARGE) } else { Ok(Some(length)) };
            }
            self.line = newline + 1;
        }
        if input.len() > max { Err(TOO_LARGE) } else { Ok(None) }
    }
}

/// Translates the parser's errors.
pub(super) fn syntax(error: httparse::Error) -> BadMessage {
    match error {
        httparse::Error::TooManyHeaders => TOO_MANY,
        httparse::Error::HeaderName => BadMessage::new("a header name is invalid"),
        httparse::Error::HeaderValue => BadMessage::new("a header value has a control character"),
        httparse::Error::NewLine => BadMessage::new("a line break is invalid"),
        httparse::Error::Version => BadMessage::with_status(505, "the version of HTTP is not supported"),
        httparse::Error::Status => BadMessage::new("the status line is invalid"),
        httparse::Error::Token => BadMessage::new("the request line is invalid"),
    }
}

/// The headers of a parsed head, whose bytes they share.
pub(super) fn headers(head: &Bytes, lines: &[httparse::Header<'_>]) -> Result<HeaderMap, BadMessage> {
    let mut headers = HeaderMap::with_capacity(lines.len() + 6);
    for line in lines {
        let name = HeaderName::from_bytes(line.name.as_bytes());
        let value = HeaderValue::from_maybe_shared(head.slice_ref(line.value));
        match (name, value) {
            (Ok(name), Ok(value)) => headers.append(name, value),
            _ => return Err(BadMessage::new("a header is invalid")),
        };
    }
    Ok(headers)
}

/// The length of a body by `Transfer-Encoding` and `Content-Length`, which must not contradict each
/// other or themselves; `None` if there is neither.
pub(super) fn body_length(headers: &HeaderMap, version: u8) -> Result<Option<BodyLength>, BadMessage> {
    let mut codings = headers.get_all(header::TRANSFER_ENCODING).iter();
    let mut lengths = headers.get_all(header::CONTENT_LENGTH).iter();
    match (codings.next(), lengths.next()) {
        (None, None) => Ok(None),
        (Some(_), Some(_)) => Err(BadMessage::new("there are both Content-Length and Transfer-Encoding")),
        (Some(_), None) if version == 0 => Err(BadMessage::new("HTTP/1.0 has no Transfer-Encoding")),
        (Some(coding), None)
            if codings.next().is_some() || !coding.as_bytes().eq_ignore_ascii_case(b"chunked") =>
        {
            Err(BadMessage::new("the only Transfer-Encoding that is supported is chunked"))
        }
        (Some(_), None) => Ok(Some(BodyLength::Chunked)),
        (None, Some(_)) if lengths.next().is_some() => Err(BadMessage::new("there are two Content-Length")),
        (None, Some(length)) => match decimal(length.as_bytes()) {
            Some(0) => Ok(Some(BodyLength::Empty)),
            Some(length) => Ok(Some(BodyLength::Known(length))),
            None => Err(BadMessage::new("Content-Length is not a number")),
        },
    }
}

/// Digits and nothing else: no sign, no space, no list.
fn decimal(text: &[u8]) -> Option<u64> {
    let fits = !text.is_empty() && text.len() < 20 && text.iter().all(u8::is_ascii_digit);
    fits.then(|| text.iter().fold(0, |sum: u64, digit| sum * 10 + u64::from(digit - b'0')))
}

/// Whether a list header, such as `Connection`, has this element.
pub(super) fn lists(headers: &HeaderMap, name: HeaderName, element: &str) -> bool {
    let mut parts = headers.get_all(name).into_iter().flat_map(|line| base::list_elements(line.as_bytes()));
    parts.any(|part| part.eq_ignore_ascii_case(element.as_bytes()))
}

/// Fields that say how a message is framed, routed or authorized must come before its body.
pub(super) fn forbidden_in_trailers(name: &HeaderName) -> bool {
    [
        header::TRANSFER_ENCODING,
        header::CONTENT_LENGTH,
        header::HOST,
        header::CONNECTION,
        header::UPGRADE,
        header::TRAILER,
        header::TE,
        header::AUTHORIZATION,
        header::COOKIE,
        header::SET_COOKIE,
        header::CONTENT_TYPE,
        header::CONTENT_ENCODING,
        header::CONTENT_RANGE,
    ]
    .contains(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_head_may_arrive_byte_by_byte() {
        let text = b"GET / HTTP/1.1\r\nHost: a\r\n\r\nrest";
        let mut scanner = HeadScanner::default();
        let ends = (0..text.len()).find_map(|end| scanner.scan(&text[..end], 100).unwrap());
        assert_eq!(ends, Some(text.len() - 4));
    }

    #[test]
    fn a_bare_line_feed_is_refused_at_once() {
        for text in [&b"GET / HTTP/1.1\n"[..], b"GET / HTTP/1.1\r\nA: b\n", b"\n", b"A: b\r\n\n"] {
            assert!(HeadScanner::default().scan(text, 100).is_err(), "{text:?}");
        }
        assert_eq!(HeadScanner::default().scan(&[b'a'; 101], 100), Err(TOO_LARGE));
    }
}
