//! Statistics of examinations and algorithms.

use super::super::errors;
use super::algorithms::named;
use super::{Methods, READ, ResearchDeps, reads};
use crate::api::{
    self, ResearchCompareParams, ResearchComparison, ResearchMonthlyParams, ResearchSelectParams,
    ResearchSelection, ResearchTrendsParams,
};
use research::{MonthlyReport, Trends};
use session::dispatch::{Context, MethodError};

pub(super) fn add(to: &mut Methods<'_>) {
    to.method(
        api::RESEARCH_TRENDS,
        READ,
        reads("Returns the examinations of each of the last days."),
        trends,
    );
    to.method(api::RESEARCH_MONTHLY, READ, reads("Returns the examinations of a month."), monthly);
    to.method(api::RESEARCH_COMPARE, READ, reads("Compares algorithms in pairs."), compare);
    let text = "Ranks the measured algorithms of a domain by quality, speed and reliability together.";
    to.method(api::RESEARCH_SELECT, READ, reads(text), select);
}

async fn trends(
    ctx: Context,
    deps: ResearchDeps,
    params: Option<ResearchTrendsParams>,
) -> Result<Trends, MethodError> {
    let days = params.unwrap_or_default().days.unwrap_or(30);
    deps.read_blocking(&ctx, move |it| it.analytics.trends(days)).await
}

async fn monthly(
    ctx: Context,
    deps: ResearchDeps,
    params: Option<ResearchMonthlyParams>,
) -> Result<MonthlyReport, MethodError> {
    let month = params.unwrap_or_default().month;
    deps.read_blocking(&ctx, move |it| it.analytics.monthly(month.as_deref())).await
}

async fn compare(
    _: Context,
    deps: ResearchDeps,
    it: ResearchCompareParams,
) -> Result<ResearchComparison, MethodError> {
    let domain = it.domain.as_deref().map(named).transpose()?;
    let compared =
        deps.research.analytics.compare(&it.ids, domain).map_err(|error| errors::research(&error))?;
    Ok(ResearchComparison { algorithms: compared.0, comparison: compared.1 })
}

async fn select(
    _: Context,
    deps: ResearchDeps,
    it: ResearchSelectParams,
) -> Result<ResearchSelection, MethodError> {
    let algorithms = deps.research.analytics.select(named(&it.domain)?, it.min_quality);
    Ok(ResearchSelection { algorithms })
}
