//! Finds the bytes that a JSON string cannot contain unescaped, many bytes at a time.

/// Returns the offset of the first quote, backslash or control character; without one, the length.
#[inline]
pub fn unescaped_len(bytes: &[u8]) -> usize {
    // Without an early exit within a block, the compiler tests it with a few vector instructions.
    let is_plain = |block: &&[u8; 32]| !block.iter().fold(false, |found, byte| found | needs_escape(*byte));
    let skipped = 32 * bytes.as_chunks().0.iter().take_while(is_plain).count();
    skipped + by_words(&bytes[skipped..])
}

/// Returns the length of the JSON string at the start of a text, including its quotes.
pub fn json_string_len(text: &[u8]) -> usize {
    let mut at = 1;
    while let Some(next) = text.get(at..).and_then(|rest| memchr::memchr2(b'"', b'\\', rest)) {
        at += next + 1;
        if text[at - 1] == b'"' {
            return at;
        }
        // An escaped character does not end the string.
        at += 1;
    }
    text.len()
}

/// Returns at least the length that a text has in a JSON string, with its escapes.
pub fn escaped_len(text: &str) -> usize {
    let len = |byte| match byte {
        ..b' ' => 6,
        b'"' | b'\\' => 2,
        _ => 1,
    };
    text.bytes().map(len).sum()
}

#[inline]
fn needs_escape(byte: u8) -> bool {
    // Flipping a bit moves the quote next to the control characters, so that one comparison finds
    // both.
    (byte ^ 2 <= 0x20) | (byte == b'\\')
}

/// The same, eight bytes at a time.
#[inline]
fn by_words(bytes: &[u8]) -> usize {
    const ONES: u64 = u64::MAX / 255;
    const TOPS: u64 = ONES << 7;
    let (chunks, rest) = bytes.as_chunks::<8>();
    for (index, chunk) in chunks.iter().enumerate() {
        let word = u64::from_le_bytes(*chunk);
        let quote = word ^ (ONES * u64::from(b'"'));
        let slash = word ^ (ONES * u64::from(b'\\'));
        // The top bit of a byte is set where the byte was zero; borrows only reach higher bytes,
        // and the lowest hit is the one that counts. Bytes from 128 on are never below a space.
        let hits = (quote.wrapping_sub(ONES) & !quote)
            | (slash.wrapping_sub(ONES) & !slash)
            | (word.wrapping_sub(ONES * 0x20) & !word);
        if hits & TOPS != 0 {
            return index * 8 + (hits & TOPS).trailing_zeros() as usize / 8;
        }
    }
    chunks.len() * 8 + rest.iter().position(|byte| needs_escape(*byte)).unwrap_or(rest.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_byte_is_judged_at_every_place() {
        for (byte, filler) in (0..=255).flat_map(|byte| [b'a', b' ', 0xff].map(|filler| (byte, filler))) {
            for at in 0..77 {
                let mut bytes = [filler; 77];
                bytes[at] = byte;
                let expected = if matches!(byte, b'"' | b'\\' | 0..0x20) { at } else { 77 };
                assert_eq!(unescaped_len(&bytes), expected, "{byte} at {at}");
                bytes[at + 1..].fill(b'"');
                assert_eq!(unescaped_len(&bytes), expected.min(at + 1), "{byte} at {at}, before quotes");
            }
        }
    }
}
