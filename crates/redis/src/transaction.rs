//! Transactions with MULTI, EXEC and WATCH: queued commands run in one commit, with optimistic
//! concurrency control by the versions of watched keys.

use super::answer::ResponseBuffer;
use super::batch::ResponseBatch;
use super::commands::{COMMANDS, CommandKind, PlannedWork, Render, SessionCommand};
use super::outcome_format::OutcomeFormat;
use super::port::PortState;
use super::request::{Args, OwnedArgs};
use super::session::RedisSession;
use plugins::StoreCommand;
use store::{AtomicCommit, Check, Command, Condition, ReadOp, StoreWork};

/// Maximum number of commands in a transaction, and of their bytes.
const QUEUED_MAX: usize = 100_000;
const QUEUED_BYTES_MAX: usize = 64 << 20;

/// Maximum number of keys that a connection may watch.
const WATCHED_MAX: usize = 1_000;

/// Commands that are queued for EXEC.
#[derive(Debug, Default)]
pub(super) struct QueuedTransaction {
    queued: Vec<(usize, OwnedArgs)>,
    bytes: usize,
    /// Whether one of them was refused, so that EXEC runs none.
    aborted: bool,
    /// Whether one of them is FLUSHALL or FLUSHDB, which copy the server's own keys.
    flushes: bool,
    /// What plugins were shown of them, to report the outcome to them.
    shown: Vec<StoreCommand>,
}

impl QueuedTransaction {
    /// How many commands are queued.
    pub(super) fn len(&self) -> usize {
        self.queued.len()
    }

    /// The approximate memory of the queued commands.
    pub(super) fn memory_bytes(&self) -> usize {
        // What plugins were shown is a copy of keys and values.
        let copies = if self.shown.is_empty() { 1 } else { 2 };
        copies * self.bytes + size_of_val(&self.queued[..]) + size_of_val(&self.shown[..])
    }

    /// Makes EXEC abort the transaction.
    pub(super) fn abort(&mut self) {
        self.aborted = true;
    }

    /// Keeps what plugins were shown of a command, unless the transaction is aborted: then nothing
    /// bounds it.
    pub(super) fn show(&mut self, command: StoreCommand) {
        if !self.aborted {
            self.shown.push(command);
        }
    }
}

impl RedisSession {
    /// Queues a command for EXEC. Returns `false` if it has to run at once all the same.
    pub(super) fn queue(
        &mut self,
        command: usize,
        kind: CommandKind,
        args: Args<'_>,
        batch: &mut ResponseBatch,
    ) -> bool {
        let at_once = [
            SessionCommand::Exec,
            SessionCommand::Discard,
            SessionCommand::Multi,
            SessionCommand::Watch,
            SessionCommand::Quit,
            SessionCommand::Reset,
        ];
        match kind {
            CommandKind::Session(local) if at_once.contains(&local) => return false,
            CommandKind::Read(_) if COMMANDS[command].is_slow() => {
                self.refuse(command, "ERR Command not allowed inside a transaction", batch);
                return true;
            }
            CommandKind::Session(
                SessionCommand::Ping
                | SessionCommand::Echo
                | SessionCommand::Select
                | SessionCommand::Unwatch
                | SessionCommand::Publish,
            )
            | CommandKind::Read(_)
            | CommandKind::Write(_)
            | CommandKind::Flush => {}
            CommandKind::Session(_) => {
                self.refuse(command, "ERR Command not allowed inside a transaction", batch);
                return true;
            }
        }
        let Some(transaction) = &mut self.transaction else { return false };
        if matches!(kind, CommandKind::Flush) && std::mem::replace(&mut transaction.flushes, true) {
            self.refuse(command, "ERR a transaction may flush only once", batch);
            return true;
        }
        let owned = args.to_owned();
        if transaction.queued.len() == QUEUED_MAX || transaction.bytes + owned.size() > QUEUED_BYTES_MAX {
            self.refuse(command, &format!("ERR a transaction has at most {QUEUED_MAX} commands"), batch);
            return true;
        }
        transaction.bytes += owned.size();
        transaction.queued.push((command, owned));
        batch.answer(command, |to| to.simple("QUEUED"));
        true
    }

    pub(super) fn multi(&mut self, command: usize, batch: &mut ResponseBatch) {
        if self.transaction.is_some() {
            return batch.answer(command, |to| to.error("ERR MULTI calls can not be nested"));
        }
        self.transaction = Some(QueuedTransaction::default());
        batch.answer(command, ResponseBuffer::ok);
    }

    pub(super) fn discard(&mut self, command: usize, batch: &mut ResponseBatch) {
        match self.transaction.take() {
            Some(_) => {
                self.watched.clear();
                batch.answer(command, ResponseBuffer::ok);
            }
            None => batch.answer(command, |to| to.error("ERR DISCARD without MULTI")),
        }
    }

    pub(super) async fn watch(&mut self, command: usize, args: Args<'_>, batch: &mut ResponseBatch) {
        if self.transaction.is_some() {
            return batch.answer(command, |to| to.error("ERR WATCH inside MULTI is not allowed"));
        }
        // The watched versions are those after all earlier commands.
        batch.finish().await;
        let (view, limit) = (self.store().view(), self.store().options().key_bytes_max.0);
        for key in args.from(1) {
            if self.watched.iter().any(|check| *check.key == *key) {
                continue;
            }
            if key.len() > limit {
                return batch.answer(command, |to| to.error(&format!("ERR a key may have {limit} bytes")));
            }
            if self.watched.len() == WATCHED_MAX {
                let text = format!("ERR a connection may watch {WATCHED_MAX} keys");
                return batch.answer(command, |to| to.error(&text));
            }
            let version = view.get(key).map_or(0, |entry| entry.version);
            self.watched.push(Check { key: key.into(), condition: Condition::IfVersion(version) });
        }
        batch.answer(command, ResponseBuffer::ok);
    }

    /// EXEC: runs the queued commands in one commit, unless a watched key has changed.
    pub(super) fn exec(&mut self, command: usize, batch: &mut ResponseBatch) {
        let checks = std::mem::take(&mut self.watched);
        let Some(transaction) = self.transaction.take() else {
            self.watched = checks;
            return batch.answer(command, |to| to.error("ERR EXEC without MULTI"));
        };
        if transaction.aborted {
            let text = "EXECABORT Transaction discarded because of previous errors.";
            return batch.answer(command, |to| to.error(text));
        }
        let (now, port) = (self.store().now_ms(), self.port());
        let (mut commands, mut plans, mut publications) = (Vec::new(), Vec::new(), Vec::new());
        for (queued, args) in transaction.queued {
            let (asked, render) = planned(&port, queued, args.as_args(), now, batch);
            plans.push((asked.len(), render));
            commands.extend(asked);
            publications.extend(Some(args).filter(|_| render == Render::Publish));
        }
        if transaction.flushes {
            batch.seal();
        }
        transaction.shown.into_iter().for_each(|shown| batch.observe(shown));
        let commit = AtomicCommit { checks, commands, keep_going: true };
        batch.ask(command, StoreWork::Commit(commit), OutcomeFormat::Exec(plans, publications));
    }
}

/// A command that only writes an error, when it is executed.
fn refused(text: &str) -> (Vec<Command>, Render) {
    let mut refused = ResponseBuffer::new(false);
    refused.error(text);
    (vec![Command::Read(ReadOp::new(move |_| refused.bytes))], Render::Read)
}

/// Converts a queued command to commands of the store, and adds its weight to the batch.
fn planned(
    port: &PortState,
    command: usize,
    args: Args<'_>,
    now: u64,
    batch: &mut ResponseBatch,
) -> (Vec<Command>, Render) {
    let reader = |run| (vec![Command::Read(batch.reader(run, args))], Render::Read);
    match COMMANDS[command].kind {
        CommandKind::Read(run) => {
            let planned = reader(run);
            batch.weigh_read(command, args);
            if COMMANDS[command].is_wide() {
                batch.seal();
            }
            planned
        }
        CommandKind::Write(plan) => match plan(args, now) {
            Ok(planned) => {
                batch.weigh_write(command, args, &planned);
                let render = planned.render;
                (PlannedWork::into_commands(planned), render)
            }
            Err(text) => refused(&text),
        },
        CommandKind::Flush => match super::commands::flush(args) {
            Ok(planned) => (planned(port).into_commands(), Render::Ok),
            Err(text) => refused(&text),
        },
        // After the commit.
        CommandKind::Session(SessionCommand::Publish) => (Vec::new(), Render::Publish),
        CommandKind::Session(SessionCommand::Ping) if args.len() == 1 => reader(|_, _, to| to.simple("PONG")),
        CommandKind::Session(SessionCommand::Ping | SessionCommand::Echo) => {
            reader(|_, args, to| to.bulk(args.get(1)))
        }
        CommandKind::Session(SessionCommand::Select) if args.get(1) != b"0" => {
            reader(|_, _, to| to.error("ERR DB index is out of range"))
        }
        CommandKind::Session(_) => reader(|_, _, to| to.ok()),
    }
}
