//! The SHUTDOWN command.

use super::batch::ResponseBatch;
use super::request::Args;
use super::session::RedisSession;

impl RedisSession {
    /// SHUTDOWN [NOSAVE | SAVE]: stops the program. There is no answer, as from Redis.
    pub(super) async fn shutdown(&mut self, command: usize, args: Args<'_>, batch: &mut ResponseBatch) {
        batch.finish().await;
        let Some(shutdown) = self.port.shutdown.clone() else {
            return batch.answer(command, |to| to.error("NOPERM only the operator can stop this server"));
        };
        let saved = match (args.get(1).to_ascii_uppercase().as_slice(), args.len()) {
            (b"" | b"NOSAVE", 1 | 2) => Ok(0),
            (b"SAVE", 2) => self.store().snapshot().await,
            _ => return batch.answer(command, |to| to.error("ERR syntax error")),
        };
        if let Err(error) = saved {
            return batch.answer(command, |to| to.store_error(&error));
        }
        shutdown.cancel();
        self.closing = true;
    }
}
