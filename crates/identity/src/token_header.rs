//! The header of a JSON Web Token, which is parsed before its signature is checked.

use jsonwebtoken::{Header, decode_header};

/// The longest token header that is parsed. The headers of our tokens have about 80 bytes; a long
/// one can nest deep enough to overflow the stack.
const BYTES_MAX: usize = 512;

/// Reads the header of a token; `None` if it is invalid or too long.
pub(crate) fn read_header(token: &str) -> Option<Header> {
    token.find('.').filter(|end| *end <= BYTES_MAX).and_then(|_| decode_header(token).ok())
}
