//! Profiles, notifications and recommendations.

use super::super::errors;
use super::topics::topic_of_user;
use super::{Methods, READ, ResearchDeps, WRITE, actor_of, page, reads, writes};
use crate::api::{
    self, EmptyParams, ResearchDismissParams, ResearchDismissed, ResearchNotifications, ResearchPageParams,
    ResearchProfileParams, ResearchRecommendations,
};
use research::{Profile, ProfileEdit, ResearchError};
use session::dispatch::{Context, MethodError};

pub(super) fn add(to: &mut Methods<'_>) {
    to.method(
        api::RESEARCH_PROFILE,
        READ,
        reads("Returns the profile of a user; by default one's own."),
        profile,
    );
    let text = "Changes one's own profile. Administrators change all.";
    to.method(api::RESEARCH_UPDATE_PROFILE, WRITE, writes(text).idempotent(), update);
    let text = "Lists the notifications of the caller, newest first.";
    to.method(api::RESEARCH_NOTIFICATIONS, READ, reads(text), notifications);
    let text = "Deletes notifications that were read: one and all older ones.";
    to.method(api::RESEARCH_DISMISS, READ, writes(text).idempotent(), dismiss);
    let text =
        "Recommends the best measured algorithm of each domain in one's profile that one has not run yet.";
    to.method(api::RESEARCH_RECOMMENDATIONS, READ, reads(text), recommendations);
}

async fn profile(
    ctx: Context,
    deps: ResearchDeps,
    params: Option<ResearchProfileParams>,
) -> Result<Profile, MethodError> {
    let actor = actor_of(&ctx);
    let user = params.unwrap_or_default().user_id.or_else(|| actor.subject.clone());
    let user = user.ok_or_else(|| errors::research(&ResearchError::Anonymous))?;
    deps.research.profiles.profile(&actor, &user).map_err(|error| errors::research(&error))
}

async fn update(ctx: Context, deps: ResearchDeps, edit: ProfileEdit) -> Result<Profile, MethodError> {
    let changes_team = edit.organization.is_some();
    let changed = deps.research.profiles.update(&actor_of(&ctx), edit).await;
    let profile = changed.map_err(|error| errors::research(&error))?;
    // The projects of an organization are not those of another.
    if changes_team {
        deps.topics.recheck_namespace(ctx.starling().server(), "research");
    }
    Ok(profile)
}

async fn notifications(
    ctx: Context,
    deps: ResearchDeps,
    params: Option<ResearchPageParams>,
) -> Result<ResearchNotifications, MethodError> {
    let ResearchPageParams { offset, limit } = params.unwrap_or_default();
    let found = deps.research.profiles.notifications(&actor_of(&ctx), page(offset, limit));
    let (notifications, total) = found.map_err(|error| errors::research(&error))?;
    let topic = ctx.principal().subject().map(|subject| topic_of_user(&subject));
    Ok(ResearchNotifications { notifications, total, topic })
}

async fn dismiss(
    ctx: Context,
    deps: ResearchDeps,
    it: ResearchDismissParams,
) -> Result<ResearchDismissed, MethodError> {
    let dismissed = deps.research.profiles.dismiss(&actor_of(&ctx), it.id).await;
    Ok(ResearchDismissed { dismissed: dismissed.map_err(|error| errors::research(&error))? })
}

async fn recommendations(
    ctx: Context,
    deps: ResearchDeps,
    _: Option<EmptyParams>,
) -> Result<ResearchRecommendations, MethodError> {
    let (actor, research) = (actor_of(&ctx), &deps.research);
    let Some(user) = &actor.subject else { return Err(errors::research(&ResearchError::Anonymous)) };
    let profile = research.profiles.profile(&actor, user).map_err(|error| errors::research(&error))?;
    let used = research.runs.used_by(user);
    Ok(ResearchRecommendations { algorithms: research.analytics.recommended(&profile.domains, &used) })
}
