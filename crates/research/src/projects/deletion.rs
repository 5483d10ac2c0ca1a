//! Deletes a project in batches: its members can add more to it than one commit may delete.

use accounts::AuditEntry;
use serde_json::json;

use super::{Comment, Project, activity, comments, hypotheses_of};
use crate::events::ResearchEvent;
use crate::hypotheses::{Hypothesis, index_of};
use crate::id::RecordId;
use crate::records::{self, DELETIONS_MAX, RecordChange, RecordStore, unindexed};
use store::{Command, View};

/// Plans the next commit. Its result says whether the project is gone with it.
pub(super) fn next_batch(
    records: &RecordStore,
    view: &View,
    project: Project,
) -> (RecordChange<bool>, Vec<ResearchEvent>) {
    let id = project.id;
    let (mut commands, left) = contents(records, view, id);
    let before = json!({ "name": project.name, "hypotheses": view.count(hypotheses_of(id).as_bytes()) });
    let after = (left > 0).then(|| json!({ "left": left }));
    let entry = AuditEntry::done("project.delete", format!("project:{id}")).with_change(Some(before), after);
    if left > 0 {
        return (RecordChange { entry, commands, result: false }, Vec::new());
    }
    // The indexes by domain still have the hypotheses whose records are unreadable.
    for prefix in [format!("research:hypotheses-of-{}:", id.digits()), activity::prefix_of(id)] {
        commands.extend(view.prefix(prefix.as_bytes()).map(|(key, _)| Command::delete(key)));
    }
    commands.extend(project.indexes().iter().map(|index| unindexed(index, id)));
    commands.push(Command::delete(records::key(id).into_bytes()));
    commands.push(records::uncounted(Some(&project.created_by), id));
    let mut event = ResearchEvent::new("project.deleted", json!({ "id": id }), None);
    event.members = Some(project.collaborators.into_iter().map(|it| it.user_id).collect());
    (RecordChange { entry, commands, result: true }, vec![event])
}

/// The commands that delete a batch of what belongs to a project, and how many records are left.
fn contents(records: &RecordStore, view: &View, id: RecordId<Project>) -> (Vec<Command>, usize) {
    let (of_hypotheses, of_comments) = (hypotheses_of(id), comments::index_of(id));
    let hypotheses = records::newest::<Hypothesis>(view, &of_hypotheses, 0, DELETIONS_MAX);
    // The newest first, so that no answer outlives its comment.
    let comments = records::newest::<Comment>(view, &of_comments, 0, DELETIONS_MAX);
    let left = [hypotheses.total, comments.total].map(|total| total.saturating_sub(DELETIONS_MAX));
    let mut commands = Vec::new();
    for (one, hypothesis) in records.each(view, &hypotheses.ids) {
        let [_, of_domain] = index_of(hypothesis.domain, Some(id));
        commands
            .extend([records::uncounted(hypothesis.owner_id.as_deref(), one), unindexed(&of_domain, one)]);
    }
    for one in hypotheses.ids {
        commands.extend([Command::delete(records::key(one).into_bytes()), unindexed(&of_hypotheses, one)]);
    }
    for (one, comment) in records.each(view, &comments.ids) {
        commands.push(records::uncounted(Some(&comment.user_id), one));
        commands.extend(comment.deleted.then(|| unindexed(&comments::tombstones_of(&comment.user_id), one)));
    }
    for one in comments.ids {
        commands.extend([Command::delete(records::key(one).into_bytes()), unindexed(&of_comments, one)]);
    }
    (commands, left.iter().sum())
}
