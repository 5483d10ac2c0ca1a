//! HELLO and AUTH: who a client is.

use subtle::ConstantTimeEq;

use super::batch::ResponseBatch;
use super::client::client_name;
use super::commands::CommandKind;
use super::login::AccountLogin;
use super::request::Args;
use super::session::RedisSession;

const WRONG: &str = "WRONGPASS invalid username-password pair or user is disabled.";

impl RedisSession {
    /// HELLO [version [AUTH user password] [SETNAME name]].
    pub(super) fn hello(&mut self, command: usize, args: Args<'_>, batch: &mut ResponseBatch) {
        let mut resp3 = batch.answers.resp3;
        match args.get(1) {
            b"" => {}
            b"2" => resp3 = false,
            b"3" => resp3 = true,
            _ => return batch.answer(command, |to| to.error("NOPROTO unsupported protocol version")),
        }
        let (mut at, mut name) = (2, None);
        while at < args.len() {
            let option = args.get(at).to_ascii_uppercase();
            match option.as_slice() {
                b"AUTH" if at + 2 < args.len() => {
                    if let Err(text) = self.check(Some(args.get(at + 1)), args.get(at + 2)) {
                        return batch.answer(command, |to| to.error(text));
                    }
                    at += 3;
                }
                b"SETNAME" if at + 1 < args.len() => {
                    match client_name(args.get(at + 1)) {
                        Ok(wanted) => name = Some(wanted),
                        Err(text) => return batch.answer(command, |to| to.error(text)),
                    }
                    at += 2;
                }
                _ => return batch.answer(command, |to| to.error("ERR Syntax error in HELLO option")),
            }
        }
        if !self.authenticated {
            let text = "NOAUTH HELLO must be called with the client already authenticated, otherwise the \
                HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select \
                the RESP protocol version at the same time";
            return batch.answer(command, |to| to.error(text));
        }
        if let Some(name) = name {
            *self.name() = name;
        }
        batch.answers.resp3 = resp3;
        let id = self.id as i64;
        batch.answer(command, |to| {
            to.map(7);
            for (name, value) in
                [("server", "redis"), ("version", "7.0.0"), ("mode", "standalone"), ("role", "master")]
            {
                to.bulk(name.as_bytes());
                to.bulk(value.as_bytes());
            }
            to.bulk(b"proto");
            to.integer(if resp3 { 3 } else { 2 });
            to.bulk(b"id");
            to.integer(id);
            to.bulk(b"modules");
            to.array(0);
        });
    }

    /// AUTH [user] password.
    pub(super) fn auth(&mut self, command: usize, args: Args<'_>, batch: &mut ResponseBatch) {
        let checked = match args.len() {
            2 => self.check(None, args.get(1)),
            3 => self.check(Some(args.get(1)), args.get(2)),
            _ => Err("ERR syntax error"),
        };
        batch.answer(command, |to| match checked {
            Ok(()) => to.ok(),
            Err(text) => to.error(text),
        });
    }

    /// Authenticates by the password of the default user, or by an API key of the named one.
    pub(super) fn check(&mut self, user: Option<&[u8]>, password: &[u8]) -> Result<(), &'static str> {
        if let Some(accounts) = &self.port.accounts {
            let login = AccountLogin::of(accounts, user, password);
            if login.is_some() || self.port.options.password.is_empty() {
                self.authenticated = login.is_some();
                self.login = login;
                if !self.authenticated {
                    self.subscriptions = None;
                }
                return if self.authenticated { Ok(()) } else { Err(WRONG) };
            }
        }
        let known = self.port.options.password.reveal().as_bytes();
        if known.is_empty() && user.is_none() {
            return Err("ERR AUTH <password> called without any password configured for the default user. \
                Are you sure your configuration is correct?");
        }
        let right = known.is_empty() || bool::from(known.ct_eq(password));
        if user.is_some_and(|user| user != b"default") || !right {
            return Err(WRONG);
        }
        (self.authenticated, self.login) = (true, None);
        Ok(())
    }

    /// Checks from time to time whether the account still has access: a client whose key was
    /// revoked is logged out within a second.
    pub(super) fn recheck_permission(&mut self) {
        if let (Some(login), Some(accounts)) = (&mut self.login, &self.port.accounts)
            && !login.still_permitted(accounts)
        {
            (self.authenticated, self.login, self.subscriptions) = (false, None, None);
        }
    }
}

/// Whether a command is allowed before authentication.
pub(super) fn is_allowed_before_auth(kind: CommandKind) -> bool {
    use super::commands::SessionCommand as Command;
    matches!(kind, CommandKind::Session(Command::Auth | Command::Hello | Command::Quit | Command::Reset))
}
