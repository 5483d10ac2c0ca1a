//! Computes the id that the existing engine gives to the same files: a BLAKE3 hash over lines
//! `name:type:hex`, from the files upwards.
//!
//! A colon or line feed in a name would make these lines ambiguous; our paths contain neither. The
//! id covers files only.

use super::path::FILE;
use store::StoreEntry;
use trie::{ContentId, Tree};

/// A stack of the directories above the current file. The files of a directory are adjacent in the
/// tree, so it is hashed and dropped after its last one: a state may have millions of directories.
#[derive(Default)]
struct OpenDirectories<'a> {
    /// The lines of the root.
    root: Vec<Vec<u8>>,
    /// The names and the lines of the others, from the outermost on.
    below: Vec<(&'a [u8], Vec<Vec<u8>>)>,
}

/// Computes the id of all files of a state. Directories without files do not exist.
pub(super) fn legacy_id(tree: &Tree<StoreEntry>) -> ContentId {
    let mut open = OpenDirectories::default();
    for (key, entry) in tree.prefix(FILE) {
        let mut names = key[FILE.len()..].split(|byte| *byte == b'/');
        let file = names.next_back().unwrap_or_default();
        let common = names.clone().zip(&open.below).take_while(|(name, open)| *name == open.0).count();
        open.close_from(common);
        open.below.extend(names.skip(common).map(|name| (name, Vec::new())));
        open.add(file, "blob", ContentId::of(entry.value.as_bytes()));
    }
    open.close_from(0);
    directory_id(open.root)
}

impl OpenDirectories<'_> {
    /// Adds an entry to the innermost directory.
    fn add(&mut self, name: &[u8], kind: &str, id: ContentId) {
        let end = format!(":{kind}:{}", id.to_string().trim_start_matches("blake3:"));
        let lines = self.below.last_mut().map_or(&mut self.root, |(_, lines)| lines);
        lines.push([name, end.as_bytes()].concat());
    }

    /// Hashes the directories beyond a depth, and adds each to its parent.
    fn close_from(&mut self, depth: usize) {
        while self.below.len() > depth
            && let Some((name, lines)) = self.below.pop()
        {
            self.add(name, "tree", directory_id(lines));
        }
    }
}

fn directory_id(mut lines: Vec<Vec<u8>>) -> ContentId {
    lines.sort();
    ContentId::of(&lines.join(&b'\n'))
}

#[cfg(test)]
mod tests {
    use super::super::path::file_key;
    use super::*;
    use store::Value;

    #[test]
    fn the_golden_vectors_of_the_existing_engine_hold() {
        let golden = [
            (&[][..], "af1349b9f5f9a1a6a0404dea36dcc9499bcb25c9adc112b7cc9a93cae41f3262"),
            (&[("a.txt", "hello")], "a285aefc7d8b12cd10272f143a17993e0187d6fb3624f7a32ab6237111038612"),
            (
                &[("a.txt", "hello"), ("src/b.txt", "world")],
                "e560d22c94c49d93b9df8a57f045933be537ff67eaf2cedc9799c07bc6724fb2",
            ),
            (&[("src/lib/c.txt", "x")], "d5c9dc7a38c620d1af3c2249e355578943d96e9f2518dfb6ba12f425cd3e3345"),
        ];
        for (files, id) in golden {
            assert_eq!(id_of(files), format!("blake3:{id}"), "{files:?}");
        }
    }

    #[test]
    fn directories_whose_names_begin_alike_or_repeat_stay_apart() {
        let hash = |lines: &[String]| ContentId::of(lines.join("\n").as_bytes()).to_string()[7..].to_owned();
        let (blob, tree) =
            (|name| format!("{name}:blob:{}", hash(&[])), |name, of| format!("{name}:tree:{}", hash(of)));
        let with_x = [blob("x")];
        let a = [tree("a", &with_x), blob("b"), tree("c", &with_x)];
        let b = [tree("c", &with_x)];
        let root = [tree("a-b", &with_x), blob("a.txt"), tree("a", &a), tree("b", &b)];
        let files = ["a-b/x", "a.txt", "a/a/x", "a/b", "a/c/x", "b/c/x"].map(|path| (path, ""));
        assert_eq!(id_of(&files), format!("blake3:{}", hash(&root)));
    }

    fn id_of(files: &[(&str, &str)]) -> String {
        let mut tree = Tree::new();
        for (path, text) in files {
            let entry = StoreEntry { value: Value::bytes(text.as_bytes()), version: 1, expires_at: 0 };
            tree.insert(file_key(path, 100).unwrap(), entry);
        }
        legacy_id(&tree).to_string()
    }
}
