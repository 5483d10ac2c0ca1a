//! What a write command asks of the store, and how the outcome becomes a response.

use super::super::answer::ResponseBuffer;
use super::super::request::Args;
use super::strings::RESPONSE_BYTES_MAX;
use store::{AtomicCommit, Command, CommandError, CommandOutcome, StoreEntry, StoreWork, Transaction, View};

/// Work for the store, and how its outcome is written.
#[derive(Debug)]
pub(crate) struct PlannedWork {
    pub(crate) work: StoreWork,
    pub(crate) render: Render,
    /// Zero bytes that it may have to write before the bytes of the request.
    pub(crate) gap: usize,
    /// What a read-modify-write does if its condition holds, as far as that is known. Plugins
    /// decide by it.
    pub(crate) intent: Option<Vec<Command>>,
}

/// How outcomes become a response.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Render {
    /// OK.
    Ok,
    /// OK, or nil if the condition did not hold.
    OkOrNil,
    /// The previous value, or nil.
    Previous,
    /// The number of changed keys.
    Count,
    /// 1 if the key had an expiry time, 0 otherwise.
    Persisted,
    /// The resulting number.
    Number,
    /// The bytes that the read has written.
    Read,
    /// The number of subscribers, once the message is published.
    Publish,
}

impl PlannedWork {
    pub(crate) fn one(command: Command, render: Render) -> Self {
        Self { work: StoreWork::One(command), render, gap: 0, intent: None }
    }

    pub(crate) fn all(commands: Vec<Command>, render: Render) -> Self {
        let work = StoreWork::Commit(AtomicCommit { commands, ..AtomicCommit::default() });
        Self { work, render, gap: 0, intent: None }
    }

    /// Whether it may return an existing value or write it again, which can be much longer than the
    /// request.
    pub(crate) fn copies_value(&self) -> bool {
        let StoreWork::One(command) = &self.work else { return false };
        self.render == Render::Previous
            || matches!(
                command,
                Command::Append { .. } | Command::SetRange { .. } | Command::Transact(_) | Command::Read(_)
            )
    }

    /// The commands alone, as part of a transaction.
    pub(crate) fn into_commands(self) -> Vec<Command> {
        match self.work {
            StoreWork::One(command) => vec![command],
            StoreWork::Commit(AtomicCommit { commands, .. }) | StoreWork::Independent(commands) => commands,
        }
    }
}

/// Plans a read-modify-write: `run` reads the current state, writes the response, and returns what
/// changes. The response must be the same in both protocol versions.
pub(super) fn update(
    args: Args<'_>,
    run: impl FnOnce(&View, Args<'_>, &mut ResponseBuffer) -> Vec<Command> + Send + 'static,
) -> PlannedWork {
    let args = args.to_owned();
    let transaction = Transaction::with_answer(args.size(), move |view| {
        let mut to = ResponseBuffer::new(false);
        let commands = run(view, args.as_args(), &mut to);
        (commands, to.bytes)
    });
    PlannedWork::one(Command::Transact(transaction), Render::Read)
}

impl Render {
    /// Writes the response for the outcomes of one plan.
    pub(crate) fn write(
        self,
        outcomes: impl IntoIterator<Item = Result<CommandOutcome, CommandError>>,
        to: &mut ResponseBuffer,
    ) {
        let (mut count, mut last, mut refused) = (0, None, None);
        // Consumes all of them, so that the next plan of a transaction finds its own.
        for outcome in outcomes {
            match outcome {
                Err(refusal) => refused = refused.or(Some(refusal)),
                Ok(outcome) => {
                    count += i64::from(matches!(outcome, CommandOutcome::Written { done: true, .. }));
                    last = Some(outcome);
                }
            }
        }
        if let Some(refusal) = refused {
            return to.refusal(&refusal);
        }
        match (self, last) {
            (Self::Count, _) => to.integer(count),
            (Self::Persisted, Some(CommandOutcome::Written { previous, .. })) => {
                to.integer(i64::from(previous.is_some_and(|entry| entry.expires_at != 0)));
            }
            (Self::OkOrNil, Some(CommandOutcome::Written { done: false, .. })) => to.nil(),
            (Self::Previous, _) if to.bytes.len() > RESPONSE_BYTES_MAX => {
                to.error("ERR the command was executed, but the response of its transaction is too large");
            }
            (Self::Previous, Some(CommandOutcome::Written { previous, .. })) => {
                to.bulk_or_nil(previous.as_ref().map(|StoreEntry { value, .. }| value.as_bytes()));
            }
            (Self::Number, Some(CommandOutcome::Number(number))) => to.integer(number),
            // A read that has written nothing has found nothing.
            (Self::Read, Some(CommandOutcome::Read(bytes))) if bytes.is_empty() => to.nil(),
            (Self::Read, Some(CommandOutcome::Read(bytes))) => to.bytes.extend_from_slice(&bytes),
            _ => to.ok(),
        }
    }
}
