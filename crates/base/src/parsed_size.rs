//! The memory that a JSON text takes as a [`Value`](serde_json::Value): up to 120 times its length,
//! because even the smallest object is a whole node of a B-tree.

use super::json_string_len;

/// The memory that a long request may take once it is parsed: about 400,000 objects.
pub const PARSED_BYTES_MAX: usize = 256 << 20;

const OBJECT_BYTES: usize = 632;
const ARRAY_BYTES: usize = 128;
const ITEM_BYTES: usize = 48;

/// Whether a JSON text takes more than about `bytes_max` bytes once it is parsed.
pub fn exceeds_when_parsed(text: &[u8], bytes_max: usize) -> bool {
    // `{"":` and `}` are five bytes.
    text.len() >= bytes_max / (OBJECT_BYTES / 4) && parsed_size(text) > bytes_max
}

/// About how many bytes a JSON text takes once it is parsed.
pub fn parsed_size(mut text: &[u8]) -> usize {
    let mut bytes = text.len();
    while let [first, ..] = text {
        bytes += match first {
            b'{' => OBJECT_BYTES,
            b'[' => ARRAY_BYTES,
            b',' => ITEM_BYTES,
            _ => 0,
        };
        text = &text[if *first == b'"' { json_string_len(text) } else { 1 }..];
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn containers_count_unless_they_are_in_a_string() {
        let objects = format!("[{}0]", r#"{"":0},"#.repeat(1_000));
        assert!(exceeds_when_parsed(objects.as_bytes(), 600_000));
        assert!(!exceeds_when_parsed(objects.as_bytes(), 700_000));
        assert!(!exceeds_when_parsed(serde_json::to_string(&objects).unwrap().as_bytes(), 20_000));
    }
}
