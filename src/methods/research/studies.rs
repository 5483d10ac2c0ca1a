//! Studies, and recorded failures.

use super::super::{errors, universes};
use super::{Methods, READ, ResearchDeps, WRITE, actor_of, page, reads, sealed, writes};
use crate::api::{
    self, DONE, Done, OneStudy, ResearchDeleteFailureParams, ResearchFailures, ResearchPageParams,
    ResearchStudies,
};
use research::{NewFailure, NewStudy, RecordedFailure, SimilarFailures, Study};
use session::dispatch::{Context, MethodError};

pub(super) fn add(to: &mut Methods<'_>) {
    let text = "Begins a study: hypotheses for a topic, their examination, experiments and a report. It runs as a job.";
    to.method(api::RESEARCH_START_STUDY, WRITE, sealed(to, writes(text)), create);
    to.method(api::RESEARCH_STUDY, READ, reads("Returns a study with what it has found so far."), get);
    to.method(api::RESEARCH_STUDIES, READ, reads("Lists studies, newest first."), list);
    to.method(api::RESEARCH_CANCEL_STUDY, WRITE, writes("Cancels a study that has not ended."), cancel);
    let text = "Deletes a study that has ended. Its hypotheses stay.";
    to.method(api::RESEARCH_DELETE_STUDY, WRITE, writes(text), delete_study);
    let text = "Records a failure, so that it is found before somebody tries the same.";
    to.method(api::RESEARCH_RECORD_FAILURE, WRITE, sealed(to, writes(text)), record);
    to.method(api::RESEARCH_FAILURES, READ, reads("Lists recorded failures, newest first."), failures);
    let text = "Finds failures that resemble a hypothesis.";
    to.method(api::RESEARCH_SIMILAR_FAILURES, READ, reads(text), similar);
    to.method(api::RESEARCH_DELETE_FAILURE, WRITE, writes("Deletes a recorded failure."), delete);
}

async fn create(ctx: Context, deps: ResearchDeps, new: NewStudy) -> Result<Study, MethodError> {
    let needs_permission = new.universe && deps.research.studies.restricts_universes();
    if needs_permission && !ctx.principal().has_permission(universes::WRITE) {
        return Err(MethodError::permission(universes::WRITE));
    }
    let created = deps.research.studies.create(&actor_of(&ctx), new).await;
    created.map_err(|error| errors::research(&error))
}

async fn get(_: Context, deps: ResearchDeps, it: OneStudy) -> Result<Study, MethodError> {
    deps.research.studies.get(it.id).map_err(|error| errors::research(&error))
}

async fn cancel(ctx: Context, deps: ResearchDeps, it: OneStudy) -> Result<Study, MethodError> {
    let cancelled = deps.research.studies.cancel(&actor_of(&ctx), it.id).await;
    cancelled.map_err(|error| errors::research(&error))
}

async fn delete_study(ctx: Context, deps: ResearchDeps, it: OneStudy) -> Result<Done, MethodError> {
    let deleted = deps.research.studies.delete(&actor_of(&ctx), it.id).await;
    deleted.map(|()| DONE).map_err(|error| errors::research(&error))
}

async fn list(
    _: Context,
    deps: ResearchDeps,
    params: Option<ResearchPageParams>,
) -> Result<ResearchStudies, MethodError> {
    let ResearchPageParams { offset, limit } = params.unwrap_or_default();
    let (studies, total) = deps.research.studies.list(page(offset, limit));
    Ok(ResearchStudies { studies, total })
}

async fn record(ctx: Context, deps: ResearchDeps, new: NewFailure) -> Result<RecordedFailure, MethodError> {
    let recorded = deps.research.failures.record(&actor_of(&ctx), new).await;
    recorded.map_err(|error| errors::research(&error))
}

async fn failures(
    _: Context,
    deps: ResearchDeps,
    params: Option<ResearchPageParams>,
) -> Result<ResearchFailures, MethodError> {
    let ResearchPageParams { offset, limit } = params.unwrap_or_default();
    let (failures, total) =
        deps.research.failures.list(page(offset, limit)).map_err(|error| errors::research(&error))?;
    Ok(ResearchFailures { failures, total })
}

async fn similar(ctx: Context, deps: ResearchDeps, to: NewFailure) -> Result<SimilarFailures, MethodError> {
    deps.research.failures.similar(&actor_of(&ctx), to).await.map_err(|error| errors::research(&error))
}

async fn delete(
    ctx: Context,
    deps: ResearchDeps,
    it: ResearchDeleteFailureParams,
) -> Result<Done, MethodError> {
    let deleted = deps.research.failures.delete(&actor_of(&ctx), it.id).await;
    deleted.map(|()| DONE).map_err(|error| errors::research(&error))
}
