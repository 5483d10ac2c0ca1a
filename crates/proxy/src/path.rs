//! The ways in which backends read a path. A request must have the same route in all of them.

use std::borrow::Cow;

use percent_encoding::percent_decode_str;

/// A path as it is matched: many backends read several slashes as one.
pub(crate) fn single_slashes(path: &str) -> Cow<'_, str> {
    if !path.contains("//") {
        return path.into();
    }
    let mut text = String::with_capacity(path.len());
    for letter in path.chars() {
        if letter != '/' || !text.ends_with('/') {
            text.push(letter);
        }
    }
    text.into()
}

/// A path without percent-encoding, and with backslashes as slashes.
pub(crate) fn decoded(path: &str) -> String {
    percent_decode_str(path).decode_utf8_lossy().replace('\\', "/")
}

/// A path as other servers read it: decoded (nginx, Node's frameworks), and without the parameters
/// after semicolons, which Java's servers remove before or after that.
pub(crate) fn other_readings(path: &str) -> [String; 3] {
    let plain = decoded(path);
    let readings = [decoded(&without_parameters(path)), without_parameters(&plain), plain];
    readings.map(|reading| single_slashes(&reading).into_owned())
}

fn without_parameters(path: &str) -> String {
    Vec::from_iter(path.split('/').map(|it| it.split(';').next().unwrap_or(it))).join("/")
}
