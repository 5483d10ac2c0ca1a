//! What the audit log says about a changed project: only what differs, and of long texts only the
//! beginning.

use std::collections::HashSet;

use serde_json::{Map, Value, json};

use super::Project;

/// The characters of a text that are recorded.
const TEXT_MAX: usize = 200;

/// What differs between two versions of a project: as it was, and as it is.
pub(super) fn between(before: &Project, after: &Project) -> (Value, Value) {
    let (mut was, mut is) = (audited_fields(before), audited_fields(after));
    for (field, old) in &mut was {
        let new = &mut is[field];
        if let (Value::Array(old), Value::Array(new)) = (&mut *old, &mut *new) {
            let written = |all: &[Value]| all.iter().map(Value::to_string).collect::<HashSet<_>>();
            let (known_before, known_after) = (written(old), written(new));
            old.retain(|item| !known_after.contains(&item.to_string()));
            new.retain(|item| !known_before.contains(&item.to_string()));
        }
    }
    let same: Vec<String> =
        was.iter().filter(|(field, old)| is[*field] == **old).map(|(it, _)| it.clone()).collect();
    for field in same {
        was.remove(&field);
        is.remove(&field);
    }
    (was.into(), is.into())
}

fn audited_fields(project: &Project) -> Map<String, Value> {
    let description = match project.description.chars().count() {
        ..=TEXT_MAX => project.description.clone(),
        count => {
            let start: String = project.description.chars().take(TEXT_MAX).collect();
            format!("{start}… ({count} characters)")
        }
    };
    let results: Vec<&str> = project.results.iter().map(|it| it.result_id.as_str()).collect();
    let invited: Vec<Value> =
        project.invitations.iter().map(|it| json!({ "userId": it.user_id, "role": it.role })).collect();
    let fields = [
        ("name", json!(project.name)),
        ("description", json!(description)),
        ("visibility", json!(project.visibility)),
        ("collaborators", json!(project.collaborators)),
        ("invitations", json!(invited)),
        ("results", json!(results)),
    ];
    fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}
