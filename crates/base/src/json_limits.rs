//! Limits of JSON that is stored, and later parsed again as a part of an answer or a record.

/// The maximum nesting of such a value. `serde_json` parses 127 levels, and the rest is left to
/// what surrounds it.
pub const JSON_DEPTH_MAX: usize = 100;

/// The keys with which `serde_json` marks raw text and numbers of arbitrary precision. An object
/// with one cannot be parsed again, so no name that becomes a key may be one of them.
pub const RESERVED_JSON_KEYS: [&str; 2] = ["$serde_json::private::RawValue", "$serde_json::private::Number"];

/// Whether a well-formed JSON text has more than [`JSON_DEPTH_MAX`] levels of arrays and objects.
pub fn is_json_too_deep(text: &str) -> bool {
    if text.len() <= 2 * JSON_DEPTH_MAX {
        return false;
    }
    let (mut rest, mut depth, mut in_string) = (text.as_bytes(), 0_usize, false);
    while let [byte, behind @ ..] = rest {
        rest = behind;
        match (byte, in_string) {
            (b'"', _) => in_string = !in_string,
            (b'\\', true) => rest = rest.get(1..).unwrap_or_default(),
            (b'[' | b'{', false) if depth == JSON_DEPTH_MAX => return true,
            (b'[' | b'{', false) => depth += 1,
            (b']' | b'}', false) => depth = depth.saturating_sub(1),
            _ => {}
        }
        if in_string {
            rest = &rest[crate::unescaped_len(rest)..];
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_count_unless_they_are_closed_or_in_a_string() {
        let nested =
            |levels: usize, inner: &str| format!("{}{inner}{}", "[".repeat(levels), "]".repeat(levels));
        assert!(!is_json_too_deep(&nested(100, r#""[\"[{\\", "[""#)));
        assert!(!is_json_too_deep(&nested(99, "[],{},[]")));
        assert!(is_json_too_deep(&nested(101, "")));
        assert!(is_json_too_deep(&nested(100, r#""]\\",{}"#)));
    }
}
