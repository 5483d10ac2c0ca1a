//! Subcommands for accounts: `helios admin`, `auth`, `user`, `role`, `key` and `audit`.

mod admin;
mod audit;
mod auth;
mod key;
mod logout;
mod role;
mod user;

pub(super) use admin::{AdminArgs, run as admin};
pub(super) use audit::{AuditArgs, run as audit};
pub(super) use auth::{AuthArgs, run as auth};
pub(super) use key::{KeyArgs, run as key};
pub(super) use role::{RoleArgs, run as role};
pub(super) use user::{UserArgs, run as user};

use std::io::{ErrorKind, IsTerminal, stdin};

use anyhow::Context;
use signal_hook::consts::SIGINT;

use super::terminal_guard::{die_of, restore_terminal_on_signal};

/// Reads a password: typed without echo at a terminal, otherwise a line of standard input.
fn password(prompt: &str) -> anyhow::Result<String> {
    if stdin().is_terminal() {
        restore_terminal_on_signal("\n")?;
        let typed = rpassword::prompt_password(format!("{prompt}: "));
        // The prompt reads Ctrl-C as a key.
        if typed.as_ref().is_err_and(|error| error.kind() == ErrorKind::Interrupted) {
            die_of(SIGINT);
        }
        return typed.context("cannot read the password");
    }
    let mut line = String::new();
    stdin().read_line(&mut line).context("cannot read the password from standard input")?;
    Ok(line.trim_end_matches(['\r', '\n']).to_owned())
}
