//! Hypotheses: stated, examined, proposed.

use std::collections::BTreeMap;

use super::super::errors;
use super::{Methods, READ, ResearchDeps, WRITE, actor_of, page, reads, sealed, writes};
use crate::api::{
    self, DONE, Done, EmptyParams, OneHypothesis, ResearchExamineParams, ResearchGenerateParams,
    ResearchHypotheses, ResearchHypothesesParams, ResearchProposals, ResearchQuestions,
    ResearchValidateParams,
};
use research::{Examination, ExaminationOptions, Hypothesis, NewHypothesis, Opinion, generate, questions};
use session::dispatch::{Context, MethodError, MethodOptions};

pub(super) fn add(to: &mut Methods<'_>) {
    let about = |to: &Methods<'_>, text: &str| sealed(to, writes(text));
    to.method(api::RESEARCH_CREATE_HYPOTHESIS, WRITE, about(to, "States a hypothesis."), create);
    let text = "States a hypothesis and examines it at once.";
    to.method(api::RESEARCH_EXAMINE, WRITE, about(to, text), examine);
    let text = "Examines a hypothesis: tries to refute it by rules that explain themselves.";
    to.method(api::RESEARCH_VALIDATE, WRITE, about(to, text), validate);
    let text = "Asks the language model of the configuration what speaks against a hypothesis. Nobody has checked its answer.";
    to.method(api::RESEARCH_OPINION, WRITE, sealed(to, MethodOptions::described(text)), opinion);
    to.method(api::RESEARCH_HYPOTHESIS, READ, reads("Returns a hypothesis with its last examination."), get);
    to.method(api::RESEARCH_HYPOTHESES, READ, reads("Lists hypotheses, newest first."), list);
    to.method(api::RESEARCH_DELETE_HYPOTHESIS, WRITE, writes("Deletes a hypothesis."), delete);
    let text = "Proposes hypotheses for a topic, from templates and the words of a domain.";
    to.method(api::RESEARCH_GENERATE, READ, reads(text), propose);
    let text = "Returns the questions of the evidence checklist.";
    to.method(api::RESEARCH_QUESTIONS, READ, reads(text), all_questions);
}

async fn create(ctx: Context, deps: ResearchDeps, new: NewHypothesis) -> Result<Hypothesis, MethodError> {
    let created = deps.research.hypotheses.create(&actor_of(&ctx), new).await;
    created.map_err(|error| errors::research(&error))
}

async fn examine(
    ctx: Context,
    deps: ResearchDeps,
    it: ResearchExamineParams,
) -> Result<Hypothesis, MethodError> {
    let new = NewHypothesis {
        keywords: it.keywords,
        context: it.context,
        evidence: it.evidence,
        assumptions: it.assumptions,
        predictions: it.predictions,
        project: it.project,
        ..NewHypothesis::new(it.text, &it.domain)
    };
    let by =
        ExaminationOptions { depth: it.depth, strategies: it.strategies, mode: it.mode, science: it.science };
    let examined = deps.research.hypotheses.create_examined(&actor_of(&ctx), new, &by).await;
    examined.map_err(|error| errors::research(&error))
}

async fn validate(
    ctx: Context,
    deps: ResearchDeps,
    it: ResearchValidateParams,
) -> Result<Examination, MethodError> {
    let by =
        ExaminationOptions { depth: it.depth, strategies: it.strategies, mode: it.mode, science: it.science };
    let examined = deps.research.hypotheses.validate(&actor_of(&ctx), it.id, &by).await;
    examined.map_err(|error| errors::research(&error))
}

async fn get(ctx: Context, deps: ResearchDeps, it: OneHypothesis) -> Result<Hypothesis, MethodError> {
    deps.research.hypotheses.get(&actor_of(&ctx), it.id).map_err(|error| errors::research(&error))
}

async fn opinion(ctx: Context, deps: ResearchDeps, it: OneHypothesis) -> Result<Opinion, MethodError> {
    let answered = ctx.unless_draining(deps.research.hypotheses.opinion(&actor_of(&ctx), it.id)).await?;
    answered.map_err(|error| errors::research(&error))
}

async fn delete(ctx: Context, deps: ResearchDeps, it: OneHypothesis) -> Result<Done, MethodError> {
    let deleted = deps.research.hypotheses.delete(&actor_of(&ctx), it.id).await;
    deleted.map(|()| DONE).map_err(|error| errors::research(&error))
}

async fn list(
    ctx: Context,
    deps: ResearchDeps,
    params: Option<ResearchHypothesesParams>,
) -> Result<ResearchHypotheses, MethodError> {
    let params = params.unwrap_or_default();
    let domain = params.domain.as_deref().map(str::parse).transpose();
    let domain = domain.map_err(|error: research::UnknownDomain| errors::research(&error.into()))?;
    let page = page(params.offset, params.limit);
    let found = deps.research.hypotheses.list(&actor_of(&ctx), domain, params.project, page);
    let (hypotheses, total) = found.map_err(|error| errors::research(&error))?;
    Ok(ResearchHypotheses { hypotheses, total })
}

async fn propose(
    _: Context,
    _: ResearchDeps,
    it: ResearchGenerateParams,
) -> Result<ResearchProposals, MethodError> {
    let domain =
        it.domain.parse().map_err(|error: research::UnknownDomain| errors::research(&error.into()))?;
    // Few enough digits for a number in JavaScript.
    let seed = it.seed.unwrap_or_else(|| base::Random::from_system().next_u64() >> 32);
    let proposals = generate(&it.topic, domain, it.num.unwrap_or(5).clamp(1, 50), seed);
    Ok(ResearchProposals { proposals, seed })
}

async fn all_questions(
    _: Context,
    _: ResearchDeps,
    _: Option<EmptyParams>,
) -> Result<ResearchQuestions, MethodError> {
    let categories: BTreeMap<_, _> = questions().collect();
    Ok(ResearchQuestions { categories })
}
