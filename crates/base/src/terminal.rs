//! Text for terminals: escapes what is untrusted (terminal injection), and replaces a line.

use std::io::IsTerminal;

/// Whether a character can control a terminal or deceive its reader: by moving the cursor, changing
/// colours or reversing the direction of text. Line feed and tab are allowed.
fn is_command(character: char) -> bool {
    (character.is_control() && !matches!(character, '\n' | '\t'))
        || matches!(character, '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Escapes all characters that can control a terminal or deceive its reader.
pub fn escape_for_terminal(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for character in text.chars() {
        match is_command(character) {
            true => shown.extend(character.escape_default()),
            false => shown.push(character),
        }
    }
    shown
}

/// Whether standard error shows lines that replace each other: it is a terminal, and not one that
/// knows no commands (`TERM=dumb`).
pub fn shows_progress() -> bool {
    std::io::stderr().is_terminal() && std::env::var_os("TERM").is_none_or(|name| name != "dumb")
}

/// A text that replaces the current line of a terminal. Whatever is written next replaces it again.
pub fn replaced_line(text: &str) -> String {
    format!("\r\x1b[K{text}\r")
}
