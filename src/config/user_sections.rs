//! Sections whose entries are named by the user, such as `limits.policies.NAME`. All entries of a
//! section have the same keys.

use serde::Serialize;
use toml::{Table, Value};

use crate::methods::KvNamespaceOptions;
use hub::NamespaceOptions;
use jobs::TypeOptions;
use session::dispatch::PolicyOptions;

/// A section with entries that the user names.
struct UserSection {
    /// The path of the section.
    path: [&'static str; 2],
    /// Creates an entry with default values.
    template: fn() -> Table,
}

const USER_SECTIONS: [UserSection; 4] = [
    UserSection { path: ["jobs", "types"], template: entry::<TypeOptions> },
    UserSection { path: ["kv", "namespaces"], template: entry::<KvNamespaceOptions> },
    UserSection { path: ["limits", "policies"], template: entry::<PolicyOptions> },
    UserSection { path: ["topics", "namespaces"], template: entry::<NamespaceOptions> },
];

fn entry<T: Default + Serialize>() -> Table {
    Table::try_from(T::default()).expect("options are plain values with string keys")
}

/// The paths of these sections.
pub(super) fn paths() -> impl Iterator<Item = [&'static str; 2]> {
    USER_SECTIONS.iter().map(|section| section.path)
}

/// Returns an entry with default values if the section at this path has user-named entries.
pub(super) fn template(path: &str) -> Option<Table> {
    USER_SECTIONS.iter().find(|open| open.path.join(".") == path).map(|open| (open.template)())
}

/// Inserts the user-named entry on this path with default values, if it does not exist.
pub(super) fn make_entry<T: AsRef<str>>(tree: &mut Table, path: &[T]) {
    for open in &USER_SECTIONS {
        let mut parts = path.iter().map(AsRef::as_ref);
        if !open.path.iter().all(|part| parts.next() == Some(part)) {
            continue;
        }
        let Some(name) = parts.next() else { continue };
        let section =
            open.path.iter().try_fold(&mut *tree, |table, part| table.get_mut(*part)?.as_table_mut());
        if let Some(section) = section {
            section.entry(name.to_owned()).or_insert_with(|| Value::Table((open.template)()));
        }
    }
}

/// Inserts all user-named entries of a file with default values.
pub(super) fn make_entries(tree: &mut Table, file: &Table) {
    for open in &USER_SECTIONS {
        let section = open.path.iter().try_fold(file, |table, part| table.get(*part)?.as_table());
        for (name, entry) in section.into_iter().flatten() {
            // Other values are reported as wrong types later.
            if entry.is_table() {
                make_entry(tree, &[open.path[0], open.path[1], name]);
            }
        }
    }
}
