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
    // In one write: standard error has no buffer, and a line of the log could come between two.
    let line = format!("{text}\n");
    to.write_all(if terminal { escape_for_terminal(&line) } else { line }.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_written_at_once() {
        struct Writes(Vec<Vec<u8>>);
        impl Write for Writes {
            fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
                self.0.push(bytes.to_vec());
                Ok(bytes.len())
            }

            fn flush(&mut self) -> io::Result<()> {
                Ok(())
            }
        }
        let (mut writes, address) = (Writes(Vec::new()), std::net::Ipv4Addr::LOCALHOST);
        print(&mut writes, false, format_args!("http://{address}/")).unwrap();
        assert_eq!(writes.0, [b"http://127.0.0.1/\n"]);
    }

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
