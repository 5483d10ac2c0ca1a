//! The parameters of `research:*` about projects, people and webhooks.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use research::{Comment, Delivery, Project, ProjectRole, RecordId, UserNotification, Visibility, Webhook};

#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct ResearchProfileParams {
    /// The id of the account.
    pub(crate) user_id: Option<String>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ResearchDismissParams {
    /// The newest notification that was read.
    pub(crate) id: RecordId<UserNotification>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct OneProject {
    /// The project.
    pub(crate) id: RecordId<Project>,
}

/// A page of what belongs to a project.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ProjectPageParams {
    /// The project.
    pub(crate) id: RecordId<Project>,
    /// How many to skip.
    #[serde(default)]
    pub(crate) offset: usize,
    /// How many to return, up to 1000; by default 100.
    #[serde(default)]
    pub(crate) limit: Option<usize>,
}

/// Parameters of `research:updateProject`. What is missing stays as it is.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct ResearchUpdateProjectParams {
    /// The project.
    pub(crate) id: RecordId<Project>,
    /// Its name: from 1 to 200 characters.
    pub(crate) name: Option<String>,
    /// What it is about.
    pub(crate) description: Option<String>,
    /// Who may read it besides its members.
    pub(crate) visibility: Option<Visibility>,
    /// For members who may edit.
    pub(crate) internal_notes: Option<String>,
    /// The member who is invited to own it. An administrator of the server transfers it at once.
    pub(crate) owner_id: Option<String>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct MemberParams {
    /// The project.
    pub(crate) id: RecordId<Project>,
    /// The id or the name of the account.
    pub(crate) user_id: String,
    /// viewer, editor or admin.
    #[serde(default)]
    pub(crate) role: ProjectRole,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ResearchAnswerInvitationParams {
    /// The project.
    pub(crate) project: RecordId<Project>,
    /// Whether to become a member.
    pub(crate) accept: bool,
    /// The role that is accepted: an invitation for another one is refused. Required for "owner".
    pub(crate) role: Option<ProjectRole>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct ResearchRemoveMemberParams {
    /// The project.
    pub(crate) id: RecordId<Project>,
    /// The id or the name of the account.
    pub(crate) user_id: String,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct ResearchShareParams {
    /// The project.
    pub(crate) id: RecordId<Project>,
    /// The id of a run, a study or a hypothesis.
    pub(crate) result_id: String,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct ResearchCommentParams {
    /// The project.
    pub(crate) id: RecordId<Project>,
    /// The text: from 1 to 10000 characters. "@name" notifies a member.
    pub(crate) content: String,
    /// The comment that it answers.
    #[serde(default)]
    pub(crate) parent_id: Option<RecordId<Comment>>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ResearchEditCommentParams {
    /// The comment.
    pub(crate) id: RecordId<Comment>,
    /// The new text.
    pub(crate) content: String,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ResearchDeleteCommentParams {
    /// The comment.
    pub(crate) id: RecordId<Comment>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ResearchReactParams {
    /// The comment.
    pub(crate) id: RecordId<Comment>,
    /// The reaction, such as an emoji.
    pub(crate) emoji: String,
    /// Whether it is removed.
    #[serde(default)]
    pub(crate) remove: bool,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ResearchCreateWebhookParams {
    /// The address that is called: of a public host.
    pub(crate) url: String,
    /// The events that it is called for; by default all.
    #[serde(default)]
    pub(crate) events: Vec<String>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct ResearchUpdateWebhookParams {
    /// The webhook.
    pub(crate) id: RecordId<Webhook>,
    /// Whether it is called.
    #[serde(default)]
    pub(crate) enabled: Option<bool>,
    /// Whether it gets a new secret, which the answer has.
    #[serde(default)]
    pub(crate) new_secret: bool,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ResearchDeleteWebhookParams {
    /// The webhook.
    pub(crate) id: RecordId<Webhook>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ResearchRedeliverParams {
    /// The webhook.
    pub(crate) id: RecordId<Webhook>,
    /// The delivery to repeat; by default a test event is sent.
    #[serde(default)]
    pub(crate) delivery: Option<RecordId<Delivery>>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ResearchDeliveriesParams {
    /// The webhook.
    pub(crate) id: RecordId<Webhook>,
    /// How many to skip.
    #[serde(default)]
    pub(crate) offset: usize,
    /// How many to return, up to 1000; by default 100.
    #[serde(default)]
    pub(crate) limit: Option<usize>,
}
