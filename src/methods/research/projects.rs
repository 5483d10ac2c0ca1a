//! Projects, their members and comments.

use super::super::errors;
use super::{Methods, READ, ResearchDeps, WRITE, actor_of, page, reads, writes};
use crate::api::{
    self, DONE, Done, EmptyParams, MemberParams, OneProject, ProjectPageParams, ResearchActivity,
    ResearchAnswerInvitationParams, ResearchCommentParams, ResearchComments, ResearchDeleteCommentParams,
    ResearchEditCommentParams, ResearchInvitations, ResearchInvited, ResearchPageParams, ResearchProjects,
    ResearchReactParams, ResearchRemoveMemberParams, ResearchShareParams, ResearchUpdateProjectParams,
};
use research::{Comment, Invitation, Project, ProjectEdit, RecordId};
use session::dispatch::{Context, MethodError};

pub(super) fn add(to: &mut Methods<'_>) {
    to.method(
        api::RESEARCH_CREATE_PROJECT,
        WRITE,
        writes("Creates a project that belongs to the caller."),
        create,
    );
    to.method(api::RESEARCH_PROJECT, READ, reads("Returns a project, as the caller may see it."), get);
    to.method(api::RESEARCH_PROJECTS, READ, reads("Lists the projects that the caller may see."), list);
    let text = "Changes a project, its visibility or its owner.";
    to.method(api::RESEARCH_UPDATE_PROJECT, WRITE, writes(text).idempotent(), update);
    let text = "Deletes a project with its hypotheses and comments.";
    to.method(api::RESEARCH_DELETE_PROJECT, WRITE, writes(text), delete);
    let text = "Adds a member to a project, or changes its role.";
    to.method(api::RESEARCH_SET_MEMBER, WRITE, writes(text), set_member);
    let text = "Invites an account to a project. It becomes a member when it accepts.";
    to.method(api::RESEARCH_INVITE, WRITE, writes(text), invite);
    to.method(
        api::RESEARCH_INVITATIONS,
        READ,
        reads("Lists the projects to which one is invited."),
        invitations,
    );
    let text = "Accepts or declines an invitation to a project.";
    to.method(api::RESEARCH_ANSWER_INVITATION, WRITE, writes(text), answer_invitation);
    to.method(
        api::RESEARCH_REMOVE_MEMBER,
        WRITE,
        writes("Removes a member from a project, or withdraws an invitation."),
        remove_member,
    );
    to.method(api::RESEARCH_SHARE, WRITE, writes("Shares a result with the members of a project."), share);
    to.method(
        api::RESEARCH_COMMENTS,
        READ,
        reads("Lists the comments of a project, newest first."),
        comments,
    );
    let text = "Lists who has changed what in a project, newest first.";
    to.method(api::RESEARCH_ACTIVITY, READ, reads(text), activity);
    to.method(api::RESEARCH_COMMENT, WRITE, writes("Comments in a project, or answers a comment."), comment);
    to.method(
        api::RESEARCH_EDIT_COMMENT,
        WRITE,
        writes("Changes one's own comment.").idempotent(),
        edit_comment,
    );
    let text = "Deletes a comment. Answers to it stay.";
    to.method(api::RESEARCH_DELETE_COMMENT, WRITE, writes(text).idempotent(), delete_comment);
    let text = "Adds or removes one's reaction to a comment.";
    to.method(api::RESEARCH_REACT, WRITE, writes(text).idempotent(), react);
}

async fn activity(
    ctx: Context,
    deps: ResearchDeps,
    it: ProjectPageParams,
) -> Result<ResearchActivity, MethodError> {
    let found = deps.research.projects.activity(&actor_of(&ctx), it.id, page(it.offset, it.limit));
    let (activity, total) = found.map_err(|error| errors::research(&error))?;
    Ok(ResearchActivity { activity, total })
}

async fn create(ctx: Context, deps: ResearchDeps, new: ProjectEdit) -> Result<Project, MethodError> {
    let created = deps.research.projects.create(&actor_of(&ctx), new).await;
    created.map_err(|error| errors::research(&error))
}

async fn get(ctx: Context, deps: ResearchDeps, it: OneProject) -> Result<Project, MethodError> {
    deps.research.projects.get(&actor_of(&ctx), it.id).map_err(|error| errors::research(&error))
}

async fn list(
    ctx: Context,
    deps: ResearchDeps,
    params: Option<ResearchPageParams>,
) -> Result<ResearchProjects, MethodError> {
    let ResearchPageParams { offset, limit } = params.unwrap_or_default();
    let found = deps.research.projects.list(&actor_of(&ctx), page(offset, limit));
    let (projects, total) = found.map_err(|error| errors::research(&error))?;
    Ok(ResearchProjects { projects, total })
}

async fn update(
    ctx: Context,
    deps: ResearchDeps,
    it: ResearchUpdateProjectParams,
) -> Result<Project, MethodError> {
    let ResearchUpdateProjectParams { id, name, description, visibility, internal_notes, owner_id } = it;
    let changes_access = visibility.is_some() || owner_id.is_some();
    let change = ProjectEdit { name, description, visibility, internal_notes, owner_id };
    let updated = deps.research.projects.update(&actor_of(&ctx), id, change).await;
    let project = updated.map_err(|error| errors::research(&error))?;
    if changes_access {
        recheck(&ctx, &deps, id);
    }
    Ok(project)
}

async fn delete(ctx: Context, deps: ResearchDeps, it: OneProject) -> Result<Done, MethodError> {
    let deleted = deps.research.projects.delete(&actor_of(&ctx), it.id).await;
    deleted.map_err(|error| errors::research(&error))?;
    recheck(&ctx, &deps, it.id);
    Ok(DONE)
}

/// Ends the subscriptions to the events of a project of those who may not see it any more.
fn recheck(ctx: &Context, deps: &ResearchDeps, project: RecordId<Project>) {
    deps.topics.recheck_topic(ctx.starling().server(), &super::topics::topic_of(project));
}

async fn set_member(ctx: Context, deps: ResearchDeps, it: MemberParams) -> Result<Project, MethodError> {
    let projects = &deps.research.projects;
    let changed = projects.add_collaborator(&actor_of(&ctx), it.id, (&it.user_id, it.role)).await;
    changed.map_err(|error| errors::research(&error))
}

async fn invite(ctx: Context, deps: ResearchDeps, it: MemberParams) -> Result<Invitation, MethodError> {
    let projects = &deps.research.projects;
    let invited = projects.invite(&actor_of(&ctx), it.id, (&it.user_id, it.role)).await;
    invited.map_err(|error| errors::research(&error))
}

async fn invitations(
    ctx: Context,
    deps: ResearchDeps,
    _: Option<EmptyParams>,
) -> Result<ResearchInvitations, MethodError> {
    let invitations = deps.research.projects.invitations(&actor_of(&ctx));
    Ok(ResearchInvitations { invitations: invitations.map_err(|error| errors::research(&error))? })
}

async fn answer_invitation(
    ctx: Context,
    deps: ResearchDeps,
    it: ResearchAnswerInvitationParams,
) -> Result<ResearchInvited, MethodError> {
    let answered =
        deps.research.projects.answer_invitation(&actor_of(&ctx), it.project, it.accept, it.role).await;
    Ok(ResearchInvited { project: answered.map_err(|error| errors::research(&error))? })
}

async fn remove_member(
    ctx: Context,
    deps: ResearchDeps,
    it: ResearchRemoveMemberParams,
) -> Result<Project, MethodError> {
    let changed = deps.research.projects.remove_collaborator(&actor_of(&ctx), it.id, &it.user_id).await;
    let project = changed.map_err(|error| errors::research(&error))?;
    recheck(&ctx, &deps, it.id);
    Ok(project)
}

async fn share(ctx: Context, deps: ResearchDeps, it: ResearchShareParams) -> Result<Project, MethodError> {
    let actor = actor_of(&ctx);
    deps.research.check_result(&actor, &it.result_id).map_err(|error| errors::research(&error))?;
    let shared = deps.research.projects.share(&actor, it.id, it.result_id).await;
    shared.map_err(|error| errors::research(&error))
}

async fn comments(
    ctx: Context,
    deps: ResearchDeps,
    it: ProjectPageParams,
) -> Result<ResearchComments, MethodError> {
    let found = deps.research.comments.list(&actor_of(&ctx), it.id, page(it.offset, it.limit));
    let (comments, total) = found.map_err(|error| errors::research(&error))?;
    Ok(ResearchComments { comments, total })
}

async fn comment(
    ctx: Context,
    deps: ResearchDeps,
    it: ResearchCommentParams,
) -> Result<Comment, MethodError> {
    let written = deps.research.comments.create(&actor_of(&ctx), it.id, &it.content, it.parent_id).await;
    written.map_err(|error| errors::research(&error))
}

async fn edit_comment(
    ctx: Context,
    deps: ResearchDeps,
    it: ResearchEditCommentParams,
) -> Result<Comment, MethodError> {
    let changed = deps.research.comments.update(&actor_of(&ctx), it.id, &it.content).await;
    changed.map_err(|error| errors::research(&error))
}

async fn delete_comment(
    ctx: Context,
    deps: ResearchDeps,
    it: ResearchDeleteCommentParams,
) -> Result<Comment, MethodError> {
    let deleted = deps.research.comments.delete(&actor_of(&ctx), it.id).await;
    deleted.map_err(|error| errors::research(&error))
}

async fn react(ctx: Context, deps: ResearchDeps, it: ResearchReactParams) -> Result<Comment, MethodError> {
    let changed = deps.research.comments.react(&actor_of(&ctx), it.id, &it.emoji, !it.remove).await;
    changed.map_err(|error| errors::research(&error))
}
