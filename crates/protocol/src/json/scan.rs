//! A scanner that validates JSON and finds its parts without building values.
//!
//! It accepts exactly RFC 8259, to any depth (it does not recurse) and with lone surrogate escapes,
//! because existing peers send both. `docs/decisions/0004-json-scanner.md` says why it is our own.

use thiserror::Error;

use base::unescaped_len;

/// The text is not valid JSON.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[error("malformed JSON at byte {at}")]
pub struct MalformedJson {
    /// The offset of the first invalid byte.
    pub at: usize,
}

/// Whether `text` is one JSON value, optionally surrounded by white space.
pub fn is_json(text: &str) -> bool {
    let mut scanner = Scanner::new(text);
    scanner.value().is_ok() && scanner.end().is_ok()
}

/// A text that is being validated, and the current offset.
pub(super) struct Scanner<'a> {
    text: &'a str,
    at: usize,
}

type Scan<T> = Result<T, MalformedJson>;

impl<'a> Scanner<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        Self { text, at: 0 }
    }

    /// Enters an object if the next value is one.
    pub(super) fn enter_object(&mut self) -> bool {
        self.white();
        let here = self.peek() == Some(b'{');
        self.at += usize::from(here);
        here
    }

    /// Returns the next member of the current object: the raw key without quotes, and the raw
    /// value. `first` says that no member was read before. `None` at the end of the object.
    pub(super) fn member(&mut self, first: bool) -> Scan<Option<(&'a str, &'a str)>> {
        self.white();
        match self.peek() {
            Some(b'}') => {
                self.at += 1;
                return Ok(None);
            }
            Some(b',') if !first => {
                self.at += 1;
                self.white();
            }
            _ if first => {}
            _ => return self.wrong(),
        }
        let key = self.key()?;
        let value = self.value()?;
        Ok(Some((key, value)))
    }

    /// Returns the text that was not read yet.
    pub(super) fn rest(&self) -> &'a str {
        self.slice(self.at, self.text.len())
    }

    /// Checks that only white space follows.
    pub(super) fn end(&mut self) -> Scan<()> {
        self.white();
        if self.at == self.text.len() { Ok(()) } else { self.wrong() }
    }

    /// Reads the next value and returns its raw text.
    pub(super) fn value(&mut self) -> Scan<&'a str> {
        self.white();
        let start = self.at;
        match self.peek() {
            Some(b'"') => self.string()?,
            Some(b'{' | b'[') => self.nested()?,
            _ => self.scalar()?,
        }
        Ok(self.slice(start, self.at))
    }

    /// Reads an object or array with its content.
    fn nested(&mut self) -> Scan<()> {
        let mut open = Nesting::default();
        let mut before_value = true;
        loop {
            if before_value {
                self.white();
                match self.peek() {
                    Some(b'{') => {
                        self.at += 1;
                        open.push(true);
                        before_value = self.after_brace()?;
                    }
                    Some(b'[') => {
                        self.at += 1;
                        open.push(false);
                        self.white();
                        before_value = self.peek() != Some(b']');
                    }
                    Some(b'"') => {
                        self.string()?;
                        before_value = false;
                    }
                    _ => {
                        self.scalar()?;
                        before_value = false;
                    }
                }
            } else {
                if open.is_empty() {
                    return Ok(());
                }
                self.white();
                before_value = match (self.peek(), open.in_object()) {
                    (Some(b','), true) => {
                        self.at += 1;
                        self.white();
                        self.key()?;
                        true
                    }
                    (Some(b','), false) => {
                        self.at += 1;
                        true
                    }
                    (Some(b'}'), true) | (Some(b']'), false) => {
                        self.at += 1;
                        open.pop();
                        false
                    }
                    _ => return self.wrong(),
                };
            }
        }
    }

    /// After `{`: reads the first key if there is one. Returns whether a value follows.
    fn after_brace(&mut self) -> Scan<bool> {
        self.white();
        if self.peek() == Some(b'}') {
            return Ok(false);
        }
        self.key()?;
        Ok(true)
    }

    #[inline]
    fn key(&mut self) -> Scan<&'a str> {
        if self.peek() != Some(b'"') {
            return self.wrong();
        }
        let start = self.at + 1;
        self.string()?;
        let key = self.slice(start, self.at - 1);
        self.white();
        if self.peek() != Some(b':') {
            return self.wrong();
        }
        self.at += 1;
        Ok(key)
    }

    /// Reads a string, starting at its opening quote.
    #[inline]
    fn string(&mut self) -> Scan<()> {
        let bytes = self.text.as_bytes();
        self.at += 1;
        loop {
            self.at += unescaped_len(bytes.get(self.at..).unwrap_or_default());
            match bytes.get(self.at) {
                Some(b'"') => {
                    self.at += 1;
                    return Ok(());
                }
                Some(b'\\') => self.escape()?,
                _ => return self.wrong(),
            }
        }
    }

    fn escape(&mut self) -> Scan<()> {
        let bytes = self.text.as_bytes();
        match bytes.get(self.at + 1) {
            Some(b'"' | b'\\' | b'/' | b'b' | b'f' | b'n' | b'r' | b't') => self.at += 2,
            Some(b'u') => {
                let digits = bytes.get(self.at + 2..self.at + 6);
                if !digits.is_some_and(|digits| digits.iter().all(u8::is_ascii_hexdigit)) {
                    return self.wrong();
                }
                self.at += 6;
            }
            _ => return self.wrong(),
        }
        Ok(())
    }

    fn scalar(&mut self) -> Scan<()> {
        match self.peek() {
            Some(b't') => self.word("true"),
            Some(b'f') => self.word("false"),
            Some(b'n') => self.word("null"),
            _ => self.number(),
        }
    }

    fn word(&mut self, word: &str) -> Scan<()> {
        if !self.text.as_bytes()[self.at..].starts_with(word.as_bytes()) {
            return self.wrong();
        }
        self.at += word.len();
        Ok(())
    }

    fn number(&mut self) -> Scan<()> {
        self.at += usize::from(self.peek() == Some(b'-'));
        match self.peek() {
            Some(b'0') => self.at += 1,
            _ => self.digits()?,
        }
        if self.peek() == Some(b'.') {
            self.at += 1;
            self.digits()?;
        }
        if matches!(self.peek(), Some(b'e' | b'E')) {
            self.at += 1;
            self.at += usize::from(matches!(self.peek(), Some(b'+' | b'-')));
            self.digits()?;
        }
        Ok(())
    }

    fn digits(&mut self) -> Scan<()> {
        let rest = &self.text.as_bytes()[self.at..];
        let count = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
        if count == 0 {
            return self.wrong();
        }
        self.at += count;
        Ok(())
    }

    #[inline]
    fn white(&mut self) {
        while matches!(self.peek(), Some(b' ' | b'\t' | b'\n' | b'\r')) {
            self.at += 1;
        }
    }

    #[inline]
    fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    /// Offsets are at ASCII bytes, so they never lie within a character.
    fn slice(&self, start: usize, end: usize) -> &'a str {
        self.text.get(start..end).unwrap_or_default()
    }

    fn wrong<T>(&self) -> Scan<T> {
        Err(MalformedJson { at: self.at })
    }
}

/// The stack of open brackets: one bit each, and no allocation for the first 64.
#[derive(Default)]
struct Nesting {
    depth: usize,
    first: u64,
    more: Vec<u64>,
}

impl Nesting {
    fn is_empty(&self) -> bool {
        self.depth == 0
    }

    fn word(&mut self, level: usize) -> &mut u64 {
        if level < 64 {
            return &mut self.first;
        }
        let index = level / 64 - 1;
        if index >= self.more.len() {
            self.more.push(0);
        }
        &mut self.more[index]
    }

    fn push(&mut self, object: bool) {
        let bit = 1 << (self.depth % 64);
        let word = self.word(self.depth);
        *word = if object { *word | bit } else { *word & !bit };
        self.depth += 1;
    }

    fn pop(&mut self) {
        self.depth -= 1;
    }

    fn in_object(&mut self) -> bool {
        let level = self.depth - 1;
        *self.word(level) & (1 << (level % 64)) != 0
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::value::RawValue;

    use super::*;

    fn serde_accepts(text: &str) -> bool {
        serde_json::from_str::<&RawValue>(text.trim_matches([' ', '\t', '\n', '\r'])).is_ok()
    }

    #[test]
    fn odd_but_valid_texts_pass() {
        for text in [
            "1e300",
            "-0",
            "0.0",
            " [ ] ",
            "{}",
            r#""\ud800""#,
            r#"{"a":{"b":[1,2,{}]},"a":null}"#,
            r#""\u00e9\n\/""#,
            "[[],[[]],{}]",
            "\"é\u{10ffff}\u{7f}\"",
            "-1.5E+10",
        ] {
            assert!(is_json(text), "{text}");
        }
        let deep = format!("{}{}", "[".repeat(200_000), "]".repeat(200_000));
        assert!(is_json(&deep));
        let mixed = format!("{}1{}", r#"{"a":["#.repeat(10_000), "]}".repeat(10_000));
        assert!(is_json(&mixed));
    }

    #[test]
    fn broken_texts_fail() {
        for text in [
            "",
            " ",
            "{",
            "[1,]",
            "{\"a\":1,}",
            "{,}",
            "01",
            "1.",
            "1e",
            "+1",
            "nul",
            "truex",
            "\"a",
            "\"\\x\"",
            "\"\\u12g4\"",
            "[1 2]",
            "{\"a\" 1}",
            "{a:1}",
            "[}",
            "{]",
            "\"\n\"",
            "1 2",
            "'a'",
            "[\"a\":1]",
            "--1",
            "\u{feff}1",
            "NaN",
        ] {
            assert!(!is_json(text), "{text:?}");
        }
    }

    proptest! {
        #[test]
        fn it_agrees_with_serde_on_any_text(text in r#"[\[\]{}:,"\\ u0-9a-f.eE+\-tnl\x01é]{0,24}"#) {
            prop_assert_eq!(is_json(&text), serde_accepts(&text), "{:?}", text);
        }

        #[test]
        fn it_accepts_all_that_serde_writes(texts in prop::collection::vec(any::<String>(), 0..8)) {
            let json = serde_json::to_string(&texts).unwrap();
            prop_assert!(is_json(&json));
            prop_assert!(!is_json(&json[..json.len() - 1]));
        }
    }
}
