//! Writes the outcome of some work in the store as a response.

use super::answer::ResponseBuffer;
use super::commands::Render;
use super::port::PortState;
use super::publish::PublishBatch;
use super::request::OwnedArgs;
use store::{CommitOutcome, StoreError, WorkResult};

/// How the outcome of some work becomes a response.
#[derive(Debug)]
pub(super) enum OutcomeFormat {
    /// As one response.
    Plan(Render),
    /// As a transaction: for each of its commands the number of its outcomes, and how they are
    /// written; and what is published then.
    Exec(Vec<(usize, Render)>, Vec<OwnedArgs>),
    /// As a JSON line.
    JsonLine(super::lines::LineOutcomeFormat),
}

impl OutcomeFormat {
    pub(super) fn write(
        self,
        done: Result<WorkResult, StoreError>,
        port: &PortState,
        to_publish: &mut PublishBatch,
        to: &mut ResponseBuffer,
    ) {
        match (self, done) {
            (Self::JsonLine(format), done) => format.write(done, &mut to.bytes),
            (_, Err(error)) => to.store_error(&error),
            (Self::Plan(render), Ok(WorkResult::One(outcome))) => render.write([outcome], to),
            (Self::Plan(render), Ok(WorkResult::Commit(CommitOutcome::Done { outcomes, .. }))) => {
                render.write(outcomes, to);
            }
            (
                Self::Exec(plans, publications),
                Ok(WorkResult::Commit(CommitOutcome::Done { outcomes, .. })),
            ) => {
                let (mut outcomes, mut publications) = (outcomes.into_iter(), publications.iter());
                to.array(plans.len());
                for (count, render) in plans {
                    let publication = (render == Render::Publish).then(|| publications.next()).flatten();
                    match publication {
                        Some(args) => to_publish.add(port, args.as_args(), None, to),
                        None => render.write(outcomes.by_ref().take(count), to),
                    }
                }
            }
            (Self::Exec(..), Ok(WorkResult::Commit(CommitOutcome::Conflict { .. }))) => to.nil_array(),
            (_, Ok(WorkResult::Commit(CommitOutcome::Refused { refusal, .. }))) => to.refusal(&refusal),
            (_, Ok(WorkResult::Failed(error))) => to.store_error(&error),
            (_, Ok(_)) => to.error("ERR internal error"),
        }
    }
}
