//! What is measured of a query before it is parsed. The parser recurses for each bracket of a value
//! or a type, and a stack overflow ends the process. Names are copied into each error and result.

const BLOCK_QUOTE: &[u8] = br#"""""#;

/// The shape of a query outside its strings and comments.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct QueryShape {
    /// The most brackets that are open at the same time.
    pub(crate) depth: usize,
    /// The length of the longest name or number.
    pub(crate) name_bytes: usize,
    /// Whether a block string has no end. The parser would search for it at each further quote.
    pub(crate) has_open_block_string: bool,
}

impl QueryShape {
    pub(crate) fn of(query: &str) -> Self {
        let (mut rest, mut now, mut most) = (query.as_bytes(), Self::default(), Self::default());
        let mut knows_strings = true;
        while let [first, after @ ..] = rest {
            let next = match first {
                _ if !knows_strings => Some(after),
                b'"' if rest.starts_with(BLOCK_QUOTE) => after_string(&rest[3..], BLOCK_QUOTE, &[br#"\""""#]),
                b'"' => after_string(after, b"\"", &[br#"\""#, br"\\"]),
                b'#' => Some(&after[after.iter().take_while(|byte| !b"\r\n".contains(byte)).count()..]),
                _ => Some(after),
            };
            // The parser may read a string without an end differently. From there on, any bracket
            // may open a level, and none is known to close one.
            knows_strings &= next.is_some();
            most.has_open_block_string |= next.is_none() && rest.starts_with(BLOCK_QUOTE);
            now.depth += usize::from(b"([{".contains(first));
            now.depth = now.depth.saturating_sub(usize::from(knows_strings && b")]}".contains(first)));
            now.name_bytes =
                if first.is_ascii_alphanumeric() || *first == b'_' { now.name_bytes + 1 } else { 0 };
            (most.depth, most.name_bytes) = (most.depth.max(now.depth), most.name_bytes.max(now.name_bytes));
            rest = next.unwrap_or(after);
        }
        most
    }
}

/// What follows the closing `quote` of a string that has begun before `text`.
fn after_string<'a>(mut text: &'a [u8], quote: &[u8], escapes: &[&[u8]]) -> Option<&'a [u8]> {
    while !text.starts_with(quote) {
        let escape = escapes.iter().find(|escape| text.starts_with(escape));
        text = text.get(escape.map_or(1, |escape| escape.len())..)?;
    }
    text.strip_prefix(quote)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brackets_count_outside_strings_and_comments() {
        let cases = [
            ("{ a(b: [[1], {c: 2}]) { d } }", 4),
            (r#"{ a(b: "[[[") }"#, 2),
            (r#"[ "]]" [ "\"]]" [ "\\" [ "#, 4),
            (r#"[ """ ]] " \""" ]] """ [ "#, 2),
            ("[ # ]] \" \r [ # ]] \n [", 3),
            (r#"[ """ " [ [ "#, 3),
            ("]]] [", 1),
        ];
        for (query, depth) in cases {
            assert_eq!(QueryShape::of(query).depth, depth, "{query}");
        }
    }

    #[test]
    fn names_count_outside_strings() {
        assert_eq!(QueryShape::of(r#"{ a_1: kv(b: "longer") }"#).name_bytes, 3);
    }
}
