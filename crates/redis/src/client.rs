//! The CLIENT command.

use super::answer::ResponseBuffer;
use super::batch::ResponseBatch;
use super::request::Args;
use super::session::{NOAUTH, RedisSession};

/// The longest name of a client.
const NAME_BYTES_MAX: usize = 256;

impl RedisSession {
    /// Waits for the end of CLIENT PAUSE. Returns whether the command may run then.
    pub(super) async fn wait_for_unpause(
        &mut self,
        command: usize,
        writes: bool,
        batch: &mut ResponseBatch,
    ) -> bool {
        // The commands before it were authorized, and must not wait with it.
        batch.finish().await;
        if !self.is_unpaused(writes, batch).await {
            self.closing = true;
            return false;
        }
        self.recheck_permission();
        if !self.authenticated {
            self.refuse(command, NOAUTH, batch);
        }
        self.authenticated
    }

    /// Waits while clients are paused. Returns `false` if the connection has to close instead.
    pub(super) async fn is_unpaused(&self, writes: bool, batch: &mut ResponseBatch) -> bool {
        tokio::select! {
            biased;
            may_run = self.port.client_list.wait(writes, self.closing_token()) => may_run,
            _ = self.evicted_while_blocked(batch.answers.bytes.len()) => {
                // Sending responses would keep the memory. All are dropped: a later one alone would
                // be taken for the answer to an earlier request.
                batch.finish().await;
                batch.answers.bytes.clear();
                false
            }
        }
    }

    /// CLIENT SETNAME | GETNAME | ID | INFO | LIST | KILL | PAUSE | UNPAUSE; SETINFO is accepted
    /// and ignored.
    pub(super) fn client(&mut self, command: usize, args: Args<'_>, batch: &mut ResponseBatch) {
        let subcommand = args.get(1).to_ascii_uppercase();
        self.show_activity(batch.answers.resp3);
        match (subcommand.as_slice(), args.len()) {
            (b"SETNAME", 3) => {
                let named = client_name(args.get(2)).map(|name| *self.name() = name);
                batch.answer(command, |to| match named {
                    Ok(()) => to.ok(),
                    Err(text) => to.error(text),
                });
            }
            (b"GETNAME", 2) => {
                let name = self.name().clone();
                batch.answer(command, |to| to.bulk_or_nil(Some(name.as_bytes()).filter(|it| !it.is_empty())));
            }
            (b"ID", 2) => batch.answer(command, |to| to.integer(self.id as i64)),
            (b"INFO", 2) => {
                let line = self.line();
                batch.answer(command, |to| to.bulk(line.as_bytes()));
            }
            (b"LIST", _) => {
                let lines = self.port().client_list.lines(args);
                batch.answer(command, |to| match lines {
                    Ok(lines) => to.bulk(lines.as_bytes()),
                    Err(text) => to.error(&text),
                });
            }
            (b"KILL", 3..) => {
                let killed = self.port().client_list.kill(args, self.id);
                batch.answer(command, |to| match killed {
                    Ok(0) if args.len() == 3 => to.error("ERR No such client"),
                    Ok(_) if args.len() == 3 => to.ok(),
                    Ok(count) => to.integer(count as i64),
                    Err(text) => to.error(&text),
                });
            }
            (b"PAUSE", 3 | 4) => {
                let paused = self.port().client_list.pause(args);
                batch.answer(command, |to| match paused {
                    Ok(()) => to.ok(),
                    Err(text) => to.error(&text),
                });
            }
            (b"UNPAUSE", 2) => {
                self.port().client_list.unpause();
                batch.answer(command, ResponseBuffer::ok);
            }
            (b"SETINFO", 4) => batch.answer(command, ResponseBuffer::ok),
            _ => {
                let text = format!(
                    "ERR unknown subcommand or wrong number of arguments for '{}'",
                    String::from_utf8_lossy(args.get(1))
                );
                batch.answer(command, |to| to.error(&text));
            }
        }
    }
}

/// A name that a client may give itself. Others see it in a list.
pub(super) fn client_name(name: &[u8]) -> Result<String, &'static str> {
    if name.iter().any(|byte| !(b'!'..=b'~').contains(byte)) {
        return Err("ERR Client names cannot contain spaces, newlines or special characters.");
    }
    if name.len() > NAME_BYTES_MAX {
        return Err("ERR the name of a client has at most 256 bytes");
    }
    Ok(String::from_utf8_lossy(name).into_owned())
}
