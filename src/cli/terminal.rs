//! Printing to the terminal. Control characters in data from outside are escaped, so that they
//! cannot send commands to it.

use std::fmt;
use std::io::{self, IsTerminal, Write};

use base::escape_for_terminal;

/// Escapes text that is printed within a line, including line breaks and tabs.
pub(super) fn word(text: &str) -> String {
    escape_for_terminal(text).replace('\n', "\\n").replace('\t', "\\t")
}

/// Prints a line to standard output. Escapes control characters only if that is a terminal, not for
/// files and pipes.
pub(super) fn out(text: fmt::Arguments<'_>) -> io::Result<()> {
    print(io::stdout().lock(), io::stdout().is_terminal(), text)
}

/// Treats a broken pipe (EPIPE) as success: the reader has closed the output.
pub(super) fn ignore_broken_pipe(printed: io::Result<()>) -> io::Result<()> {
    printed.or_else(|error| if error.kind() == io::ErrorKind::BrokenPipe { Ok(()) } else { Err(error) })
}

/// Prints a line to standard error. Failures are ignored: a closed standard error must not stop the
/// command.
pub(super) fn err(text: fmt::Arguments<'_>) {
    let _ = print(io::stderr().lock(), io::stderr().is_terminal(), text);
}

fn print(mut to: impl Write, terminal: bool, text: fmt::Arguments<'_>) -> io::Result<()> {
    match terminal {
        true => writeln!(to, "{}", escape_for_terminal(&text.to_string())),
        false => writeln!(to, "{text}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_from_outside_commands_a_terminal() {
        assert_eq!(
            escape_for_terminal("\x1b]0;owned\x07 a\u{9b}2J\rb"),
            "\\u{1b}]0;owned\\u{7} a\\u{9b}2J\\rb"
        );
        assert_eq!(escape_for_terminal("eve\u{202e}nnA"), "eve\\u{202e}nnA");
        assert_eq!(escape_for_terminal("Zoë 你好 🎲\n\tx"), "Zoë 你好 🎲\n\tx");
        assert_eq!(word("a\nb\tc"), "a\\nb\\tc");
        let mut printed = Vec::new();
        print(&mut printed, true, format_args!("\x1b[31m")).unwrap();
        print(&mut printed, false, format_args!("\x1b[31m")).unwrap();
        assert_eq!(printed, b"\\u{1b}[31m\n\x1b[31m\n");
    }
}
