//! Domains, the catalogue of algorithms and the leaderboard.

use super::super::errors;
use super::{Methods, READ, ResearchDeps, page, reads};
use crate::api::{
    self, AlgorithmOrder, EmptyParams, OneDomain, ResearchAlgorithm, ResearchAlgorithmDetails,
    ResearchAlgorithmParams, ResearchAlgorithms, ResearchAlgorithmsParams, ResearchDomains,
    ResearchLeaderboardParams,
};
use research::{
    BoardEntry, Domain, DomainStatistics, DomainSummary, Leaderboard, ResearchError, algorithm_by_id,
};
use session::dispatch::{Context, MethodError};

pub(super) fn add(to: &mut Methods<'_>) {
    to.method(api::RESEARCH_DOMAINS, READ, reads("Lists the domains of research."), domains);
    to.method(api::RESEARCH_DOMAIN, READ, reads("Returns a domain."), domain);
    let text = "Returns the statistics of the measured algorithms of a domain.";
    to.method(api::RESEARCH_STATISTICS, READ, reads(text), statistics);
    let text = "Lists algorithms: measured ones first, then sample rows, which are marked.";
    to.method(api::RESEARCH_ALGORITHMS, READ, reads(text), algorithms);
    to.method(api::RESEARCH_ALGORITHM, READ, reads("Returns what is known of an algorithm."), algorithm);
    let text =
        "Returns the leaderboard: algorithms by the median quality of runs that this server has measured.";
    to.method(api::RESEARCH_LEADERBOARD, READ, reads(text), leaderboard);
}

impl OneDomain {
    pub(super) fn parse(&self) -> Result<Domain, MethodError> {
        named(&self.domain)
    }
}

/// Reads the domain that a resource is about: one that does not exist is not found.
pub(super) fn named(text: &str) -> Result<Domain, MethodError> {
    text.parse()
        .map_err(|_| errors::research(&ResearchError::NotFound("domain", text.chars().take(64).collect())))
}

async fn domains(
    ctx: Context,
    deps: ResearchDeps,
    _: Option<EmptyParams>,
) -> Result<ResearchDomains, MethodError> {
    deps.read_blocking(&ctx, |it| Ok(ResearchDomains { domains: it.analytics.domains() })).await
}

async fn domain(ctx: Context, deps: ResearchDeps, params: OneDomain) -> Result<DomainSummary, MethodError> {
    let domain = params.parse()?;
    deps.read_blocking(&ctx, move |it| Ok(it.analytics.domain(domain))).await
}

async fn statistics(
    ctx: Context,
    deps: ResearchDeps,
    params: OneDomain,
) -> Result<DomainStatistics, MethodError> {
    let domain = params.parse()?;
    deps.read_blocking(&ctx, move |it| Ok(it.analytics.statistics(domain))).await
}

async fn algorithms(
    _: Context,
    deps: ResearchDeps,
    params: Option<ResearchAlgorithmsParams>,
) -> Result<ResearchAlgorithms, MethodError> {
    let params = params.unwrap_or_default();
    let domain = params.domain.as_deref().map(str::parse).transpose();
    let domain = domain.map_err(|error: research::UnknownDomain| errors::research(&error.into()))?;
    let query = params.query.unwrap_or_default().to_lowercase();
    let board = deps.research.runs.board();
    let mut found = board.entries(domain);
    found.retain(|it| {
        let text = format!("{} {}", it.name.to_lowercase(), it.domain.as_str());
        params.r#type.is_none_or(|kind| it.r#type == kind)
            && params.min_quality.is_none_or(|least| it.quality.is_some_and(|quality| quality >= least))
            && text.contains(&query)
    });
    if params.sort_by == AlgorithmOrder::Name {
        found.sort_by_key(|it| it.name.to_lowercase());
    } else if params.sort_by != AlgorithmOrder::Rank {
        let number = |it: &BoardEntry| number_of(it, params.sort_by).unwrap_or(f64::MIN);
        // Numbers that nobody has measured do not compete.
        found.sort_by(|a, b| b.measured.cmp(&a.measured).then(number(b).total_cmp(&number(a))));
    }
    let (offset, limit) = page(params.offset, params.limit);
    let total = found.len();
    let algorithms = found.into_iter().skip(offset).take(limit).map(ResearchAlgorithm::from).collect();
    Ok(ResearchAlgorithms { algorithms, total })
}

fn number_of(entry: &BoardEntry, by: AlgorithmOrder) -> Option<f64> {
    match by {
        AlgorithmOrder::Rank => entry.rank.map(|rank| -(rank as f64)),
        AlgorithmOrder::Quality => entry.quality,
        AlgorithmOrder::Speedup => entry.speedup,
        AlgorithmOrder::Tests => Some(entry.tests as f64),
        AlgorithmOrder::Name => None,
    }
}

impl From<&BoardEntry> for ResearchAlgorithm {
    fn from(entry: &BoardEntry) -> Self {
        Self {
            id: entry.id.clone(),
            name: entry.name.clone(),
            domain: entry.domain,
            r#type: entry.r#type,
            quality: entry.quality,
            speedup: entry.speedup,
            tests: entry.tests,
            measured: entry.measured,
            provenance: entry.provenance.clone(),
        }
    }
}

async fn algorithm(
    _: Context,
    deps: ResearchDeps,
    ResearchAlgorithmParams { id, domain }: ResearchAlgorithmParams,
) -> Result<ResearchAlgorithmDetails, MethodError> {
    let board = deps.research.runs.board();
    let found = board
        .entries(domain.as_deref().map(named).transpose()?)
        .into_iter()
        .find(|entry| entry.id == id)
        .map(ResearchAlgorithm::from);
    let it = found.ok_or_else(|| errors::research(&ResearchError::NotFound("algorithm", id)))?;
    let known = algorithm_by_id(&it.id);
    // "Authors: title, year".
    let paper = known.map(|known| known.paper).filter(|paper| !paper.is_empty());
    let authors = paper.and_then(|paper| paper.split_once(": ")).map_or("", |(authors, _)| authors);
    Ok(ResearchAlgorithmDetails {
        description: known.map(|known| known.description.to_owned()),
        authors: authors.split(", ").filter(|name| !name.is_empty()).map(str::to_owned).collect(),
        papers: paper.map(str::to_owned).into_iter().collect(),
        complexity: known.map(|known| known.complexity.to_owned()),
        version: known.map(|known| known.version),
        solves: known.map(|known| known.solves.to_vec()).unwrap_or_default(),
        cached: board.is_cached,
        made_at: board.made_at,
        id: it.id,
        name: it.name,
        domain: it.domain,
        r#type: it.r#type,
        quality: it.quality,
        speedup: it.speedup,
        tests: it.tests,
        measured: it.measured,
        provenance: it.provenance,
    })
}

async fn leaderboard(
    _: Context,
    deps: ResearchDeps,
    params: Option<ResearchLeaderboardParams>,
) -> Result<Leaderboard, MethodError> {
    let params = params.unwrap_or_default();
    let domain = params.domain.as_deref().map(named).transpose()?;
    let limit = params.limit.unwrap_or(20).clamp(1, 100);
    let by = |entry: &BoardEntry| number_of(entry, params.sort_by);
    Ok(deps.research.runs.board().page(domain, by, params.samples, (params.offset, limit)))
}
