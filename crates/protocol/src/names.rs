//! Names of methods and topics.

use std::fmt;

use thiserror::Error;

/// The longest name of a method, in characters.
pub const METHOD_NAME_MAX: usize = 128;

/// Namespaces that applications cannot use: they are reserved for the protocol. `starling` is not
/// among them (wire document, section 3), although the server has methods there too.
const RESERVED: [&str; 4] = ["system", "internal", "stream", "helios"];

/// Namespaces of notifications that the server itself sends.
pub const SERVER_TOPIC_NAMESPACES: [&str; 12] = [
    "jobs",
    "auth",
    "hello",
    "connection",
    "system",
    "starling",
    "topic",
    "metrics",
    "kv",
    "internal",
    "stream",
    "helios",
];

/// Whether `name` is two or more segments joined by `:`, at most 128 characters.
///
/// A segment is an ASCII letter, then letters, digits or underscores.
pub fn is_method_name(name: &str) -> bool {
    name.len() <= METHOD_NAME_MAX && segments(name.as_bytes()) > 1
}

/// The rule of [`is_topic_name`] in words, for errors.
pub const TOPIC_NAME_RULE: &str =
    "each segment between colons begins with a letter, and has only letters, digits and underscores";

/// Whether `name` is one or more such segments. Topic names have no maximum length here.
pub fn is_topic_name(name: &str) -> bool {
    segments(name.as_bytes()) > 0
}

/// Returns the number of segments; 0 if one of them is malformed.
fn segments(name: &[u8]) -> usize {
    let (mut count, mut at_start) = (1, true);
    for byte in name {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' => at_start = false,
            b'0'..=b'9' | b'_' if !at_start => {}
            b':' if !at_start => {
                count += 1;
                at_start = true;
            }
            _ => return 0,
        }
    }
    if at_start { 0 } else { count }
}

/// Whether the namespace is reserved for the protocol. Its methods can be called, but not
/// registered.
pub fn is_reserved(name: &str) -> bool {
    name.split(':').next().is_some_and(|first| RESERVED.contains(&first))
}

/// A valid method name.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct MethodName(Box<str>);

/// Why a method name is invalid.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum InvalidName {
    /// Not `namespace:action`.
    #[error(
        "\"{0}\" is not a method name: write namespace:action, letters, digits and underscores, at most 128 characters"
    )]
    Format(String),
    /// The namespace is reserved for the protocol.
    #[error("the namespace of \"{0}\" is reserved")]
    Reserved(String),
}

impl MethodName {
    /// Validates the name of an application method.
    ///
    /// # Errors
    /// If it is malformed or its namespace is reserved.
    pub fn new(name: &str) -> Result<Self, InvalidName> {
        match Self::built_in(name) {
            Ok(_) if is_reserved(name) => Err(InvalidName::Reserved(name.to_owned())),
            other => other,
        }
    }

    /// Validates the name of a built-in method, which may use a reserved namespace.
    ///
    /// # Errors
    /// If it is malformed.
    pub fn built_in(name: &str) -> Result<Self, InvalidName> {
        if is_method_name(name) { Ok(Self(name.into())) } else { Err(InvalidName::Format(name.to_owned())) }
    }

    /// Returns the name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for MethodName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for MethodName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn method_names_have_two_segments_or_more() {
        for name in ["x:y", "a:b:c", "demo:echo", "Demo:echo_2", "System:x"] {
            assert!(MethodName::new(name).is_ok(), "{name}");
        }
        let long = format!("a:{}", "b".repeat(126));
        assert!(is_method_name(&long));
        assert!(!is_method_name(&format!("{long}b")));
        for name in ["", "echo", "a:", ":a", "a::b", "a-b:c", "1a:b", "a:1b", "é:a", "a:b\n", "a b:c", "_a:b"]
        {
            assert!(matches!(MethodName::new(name), Err(InvalidName::Format(_))), "{name:?}");
        }
    }

    #[test]
    fn reserved_names_can_be_built_in_only() {
        for name in ["system:ping", "internal:a", "stream:a", "helios:a"] {
            assert!(matches!(MethodName::new(name), Err(InvalidName::Reserved(_))), "{name}");
            assert!(MethodName::built_in(name).is_ok(), "{name}");
        }
    }

    #[test]
    fn topics_may_have_one_segment_and_any_length() {
        assert!(is_topic_name("news"));
        assert!(is_topic_name(&"a".repeat(200)));
        assert!(!is_topic_name(""));
        assert!(!is_topic_name("news:"));
    }
}
