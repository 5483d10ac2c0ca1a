//! Measured runs of algorithms, and the instances that they solve.

use super::super::errors;
use super::{ADMIN, Methods, READ, ResearchDeps, WRITE, actor_of, page, reads, writes};
use crate::api::{
    self, DONE, Done, EmptyParams, OneDomain, ResearchBenchmarkRequested, ResearchGetRunParams,
    ResearchInstances, ResearchRemoveInstanceParams, ResearchRunRequested, ResearchRuns, ResearchRunsParams,
};
use research::{InstanceSummary, NewInstance, Run, RunRequest};
use session::dispatch::{Context, MethodError};

pub(super) fn add(to: &mut Methods<'_>) {
    let text = "Runs an algorithm on an instance, as a job. The server measures the result itself.";
    to.method(api::RESEARCH_RUN, WRITE, writes(text), request);
    let text = "Runs what is missing for a complete leaderboard of a domain.";
    to.method(api::RESEARCH_BENCHMARK, WRITE, writes(text), benchmark);
    to.method(api::RESEARCH_RUNS, READ, reads("Lists runs, newest first."), list);
    to.method(api::RESEARCH_GET_RUN, READ, reads("Returns a run."), get);
    to.method(
        api::RESEARCH_INSTANCES,
        READ,
        reads("Lists the instances that algorithms can solve."),
        instances,
    );
    let text = "Adds an instance from a file of QAPLIB, TSPLIB, DIMACS or Matrix Market.";
    to.method(api::RESEARCH_ADD_INSTANCE, WRITE, writes(text).idempotent(), add_instance);
    let text = "Deletes an instance that was added. Its runs stay.";
    to.method(api::RESEARCH_REMOVE_INSTANCE, ADMIN, writes(text), remove_instance);
}

async fn request(
    ctx: Context,
    deps: ResearchDeps,
    it: RunRequest,
) -> Result<ResearchRunRequested, MethodError> {
    let job =
        deps.research.runs.request(&actor_of(&ctx), it).await.map_err(|error| errors::research(&error))?;
    Ok(ResearchRunRequested { job: job.to_string() })
}

async fn benchmark(
    ctx: Context,
    deps: ResearchDeps,
    params: OneDomain,
) -> Result<ResearchBenchmarkRequested, MethodError> {
    let jobs = deps.research.runs.benchmark(&actor_of(&ctx), params.parse()?).await;
    let jobs = jobs.map_err(|error| errors::research(&error))?;
    Ok(ResearchBenchmarkRequested { jobs: jobs.iter().map(ToString::to_string).collect() })
}

async fn list(
    _: Context,
    deps: ResearchDeps,
    params: Option<ResearchRunsParams>,
) -> Result<ResearchRuns, MethodError> {
    let params = params.unwrap_or_default();
    let (runs, total) =
        deps.research.runs.list(params.algorithm.as_deref(), page(params.offset, params.limit));
    Ok(ResearchRuns { runs, total })
}

async fn get(_: Context, deps: ResearchDeps, it: ResearchGetRunParams) -> Result<Run, MethodError> {
    deps.research.runs.get(it.id).map_err(|error| errors::research(&error))
}

async fn instances(
    ctx: Context,
    deps: ResearchDeps,
    _: Option<EmptyParams>,
) -> Result<ResearchInstances, MethodError> {
    deps.read_blocking(&ctx, |it| Ok(ResearchInstances { instances: it.runs.instances() })).await
}

async fn add_instance(
    ctx: Context,
    deps: ResearchDeps,
    new: NewInstance,
) -> Result<InstanceSummary, MethodError> {
    let added = deps.research.runs.add_instance(&actor_of(&ctx), new).await;
    added.map_err(|error| errors::research(&error))
}

async fn remove_instance(
    ctx: Context,
    deps: ResearchDeps,
    it: ResearchRemoveInstanceParams,
) -> Result<Done, MethodError> {
    let removed = deps.research.runs.remove_instance(&actor_of(&ctx), &it.name).await;
    removed.map(|()| DONE).map_err(|error| errors::research(&error))
}
