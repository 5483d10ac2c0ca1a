//! The house is as its map says: who imports whom, how large files are, generated files are fresh,
//! no file is forgotten. `UPDATE=1 cargo test --test tidy` writes the generated ones.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a test ends where something is not as it must be")]

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// The rooms of the package `helios`, and which of the others each may import. What crates may
/// depend on is in their manifests, and the compiler sees to it. A new edge is a line here and
/// worth a sentence of why.
const ROOMS: &[(&str, &[&str])] = &[
    ("api", &[]),
    ("adapters", &[]),
    ("methods", &["api", "adapters"]),
    // REST routes and the command line make their requests from the signatures in `api` (decision
    // 0035).
    ("gateway", &["api"]),
    ("config", &["methods", "gateway"]),
    ("app", &["adapters", "methods", "gateway", "config"]),
    // `helios atlas` is the store with its port and nothing else.
    ("cli", &["api", "gateway", "config", "app"]),
    ("testing", &["config", "app"]),
];

/// Where the sources are.
const SOURCES: &[&str] = &["src", "crates"];

/// Files over 300 lines and how long they may be. The numbers only ever go down.
const LONG_FILES: &[(&str, usize)] =
    &[("crates/protocol/src/json/decode.rs", 346), ("crates/protocol/src/json/scan.rs", 394)];

/// The longest that any other file may be.
const LINES_MAX: usize = 320;

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn files(under: &str, ending: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut folders = vec![root().join(under)];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|it| it == ending) {
                found.push(path);
            }
        }
    }
    found.sort();
    assert!(!found.is_empty(), "there are files under {under}");
    found
}

fn sources() -> impl Iterator<Item = PathBuf> {
    SOURCES.iter().flat_map(|under| files(under, "rs"))
}

fn name(path: &Path) -> String {
    path.strip_prefix(root()).unwrap().to_string_lossy().into_owned()
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap()
}

/// What a file names directly below the root of the package: as `crate::room`, in braces after
/// `crate::`, or by as many `super::` as lead there.
fn imports(file: &str, text: &str) -> BTreeSet<String> {
    let module = file.trim_start_matches("src/").trim_end_matches("/mod.rs").trim_end_matches(".rs");
    let to_root = "super::".repeat(module.split('/').count());
    let code = text.lines().map(str::trim_start).filter(|line| !line.starts_with("//"));
    let code = code.collect::<Vec<_>>().join(" ").replace(&to_root, "crate::");
    code.split("crate::").skip(1).flat_map(first_names).collect()
}

/// The first name of a path, or of each path in braces.
fn first_names(path: &str) -> Vec<String> {
    let name = |text: &str| text.chars().take_while(|it| it.is_alphanumeric() || *it == '_').collect();
    let Some(list) = path.strip_prefix('{') else { return vec![name(path)] };
    let (mut names, mut depth, mut begins) = (Vec::new(), 0, true);
    for (at, letter) in list.char_indices() {
        if begins && letter != '}' && !letter.is_whitespace() {
            names.push(name(&list[at..]));
            begins = false;
        }
        match letter {
            '{' => depth += 1,
            '}' if depth == 0 => break,
            '}' => depth -= 1,
            ',' if depth == 0 => begins = true,
            _ => {}
        }
    }
    names
}

#[test]
fn imports_are_found_however_they_are_written() {
    let found = |file: &str, text: &str| imports(file, text).into_iter().collect::<Vec<_>>();
    assert_eq!(found("src/cli/kv.rs", "use crate::app::X;\nlet a = crate::config::b();"), ["app", "config"]);
    assert_eq!(
        found("src/cli/kv.rs", "use crate::{\n    app::{self, b},\n    config::C,\n};"),
        ["app", "config"]
    );
    assert_eq!(found("src/cli/kv.rs", "use super::server; use super::super::methods::X;"), ["methods"]);
    assert_eq!(found("src/cli/mod.rs", "use super::methods::X;"), ["methods"]);
}

#[test]
fn rooms_import_only_what_the_table_allows() {
    let table: BTreeMap<&str, &[&str]> = ROOMS.iter().copied().collect();
    let mut wrong = Vec::new();
    for path in files("src", "rs") {
        let name = name(&path);
        let Some((room, _)) = name.strip_prefix("src/").and_then(|rest| rest.split_once('/')) else {
            continue;
        };
        let allowed = table.get(room).unwrap_or_else(|| panic!("{room} is not in the table"));
        for other in imports(&name, &read(&path)) {
            if other != room && table.contains_key(other.as_str()) && !allowed.contains(&other.as_str()) {
                wrong.push(format!("{name} imports {other}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn the_modules_of_the_gateway_import_each_other_in_no_circle() {
    let mut left = BTreeMap::<String, BTreeSet<String>>::new();
    for path in files("src/gateway", "rs") {
        // As if the gateway were the package.
        let (name, text) =
            (name(&path).replace("gateway/", ""), read(&path).replace("crate::gateway::", "crate::"));
        let module = name.split(['/', '.']).nth(1).unwrap().to_owned();
        let others = imports(&name, &text).into_iter().filter(|other| *other != module);
        left.entry(module.clone()).or_default().extend(others);
    }
    let is_leaf =
        |left: &BTreeMap<_, _>, others: &BTreeSet<String>| others.iter().all(|it| !left.contains_key(it));
    while let Some((leaf, _)) = left.iter().find(|(_, others)| is_leaf(&left, others)) {
        left.remove(&leaf.clone());
    }
    assert!(left.is_empty(), "these are in a circle, or import one: {:?}", left.keys());
}

#[test]
fn the_map_in_lib_rs_names_every_crate_and_room() {
    let lib = read(&root().join("src/lib.rs"));
    for (room, _) in ROOMS {
        let listed =
            lib.contains(&format!("//! | [`{room}`] |")) || lib.contains(&format!("//! | `{room}` |"));
        assert!(listed, "{room} is not on the map in src/lib.rs");
        assert!(lib.contains(&format!("mod {room};")), "{room} is not a module");
    }
    for entry in fs::read_dir(root().join("crates")).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        assert!(lib.contains(&format!("//! | [`{name}`] |")), "{name} is not on the map in src/lib.rs");
    }
    let folders =
        fs::read_dir(root().join("src")).unwrap().filter(|entry| entry.as_ref().unwrap().path().is_dir());
    assert_eq!(folders.count(), ROOMS.len(), "every folder under src is a room");
}

#[test]
fn files_are_short_and_long_ones_only_get_shorter() {
    let long: BTreeMap<&str, usize> = LONG_FILES.iter().copied().collect();
    let mut wrong = Vec::new();
    for path in sources().filter(|path| !path.to_string_lossy().ends_with("_tests.rs")) {
        let (name, lines) = (name(&path), read(&path).lines().count());
        match long.get(name.as_str()) {
            Some(limit) if lines > *limit => wrong.push(format!("{name}: {lines} lines, at most {limit}")),
            Some(limit) if lines + 25 < *limit => {
                wrong.push(format!("{name}: {lines} lines: lower its number to that"))
            }
            None if lines > LINES_MAX => {
                wrong.push(format!("{name}: {lines} lines: are there two nouns in it?"))
            }
            _ => {}
        }
    }
    for (name, _) in LONG_FILES {
        assert!(root().join(name).exists(), "{name} is gone: take its line away");
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn a_type_that_leaves_its_file_has_a_name_of_its_own() {
    let mut homes = BTreeMap::<String, BTreeSet<String>>::new();
    for path in sources().filter(|path| !["test", "simulation"].iter().any(|part| name(path).contains(part)))
    {
        for line in read(&path).lines().filter(|line| line.starts_with("pub")) {
            let mut words = line.split(|letter: char| !letter.is_alphanumeric());
            let is_type =
                words.by_ref().take(4).any(|word| ["struct", "enum", "trait", "type"].contains(&word));
            if let Some(name_of_type) = words.next().filter(|_| is_type) {
                homes.entry(name_of_type.to_owned()).or_default().insert(name(&path));
            }
        }
    }
    assert!(homes.contains_key("SessionState"), "types are found");
    homes.retain(|_, files| files.len() > 1);
    assert!(homes.is_empty(), "give each its noun: {homes:#?}");
}

#[test]
fn json_from_sockets_is_read_by_parse_json() {
    let faces = ["src/gateway", "crates/graphql", "crates/redis/src", "crates/socket_io"];
    for path in faces.into_iter().flat_map(|under| files(under, "rs")) {
        let text = read(&path);
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
        let is_bare = code.contains("serde_json::from_s") && !name(&path).ends_with("tests.rs");
        assert!(!is_bare, "{}: use protocol::parse_json, which cannot overflow the stack", name(&path));
    }
}

#[test]
fn no_source_file_is_forgotten() {
    let parts = sources().chain(files("tests/behaviour", "rs"));
    for path in parts.filter(|path| !path.to_string_lossy().contains("/examples/")) {
        let stem = path.file_stem().unwrap().to_string_lossy().into_owned();
        let parent = path.parent().unwrap();
        let (stem, declared_in) = match stem.as_str() {
            "lib" | "main" => continue,
            "mod" => {
                let folder = parent.file_name().unwrap().to_string_lossy().into_owned();
                let above = parent.parent().unwrap();
                let mod_rs = above.join("mod.rs");
                (folder, if mod_rs.exists() { mod_rs } else { above.join("lib.rs") })
            }
            _ if stem.ends_with("_tests") => {
                let tested = parent.join(format!("{}.rs", stem.trim_end_matches("_tests")));
                assert!(read(&tested).contains(&format!("#[path = \"{stem}.rs\"]")), "{}", name(&path));
                continue;
            }
            _ => {
                let above = ["mod.rs", "lib.rs", "main.rs"].map(|file| parent.join(file));
                (stem, above.into_iter().find(|file| file.exists()).unwrap())
            }
        };
        let text = read(&declared_in);
        assert!(text.contains(&format!("mod {stem};")), "{} is part of nothing", name(&path));
    }
}

#[test]
fn the_sample_configuration_is_fresh() {
    let path = root().join("configs/helios.toml");
    let sample = helios::config::sample();
    if std::env::var_os("UPDATE").is_some() {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, &sample).unwrap();
    }
    assert!(read(&path) == sample, "configs/helios.toml is not fresh: run UPDATE=1 cargo test --test tidy");
}

#[test]
fn every_decision_is_linked_and_every_link_in_the_documents_leads_somewhere() {
    let architecture = read(&root().join("docs/architecture.md"));
    for path in files("docs/decisions", "md") {
        let file = path.file_name().unwrap().to_string_lossy().into_owned();
        assert!(
            architecture.contains(&format!("decisions/{file}")),
            "{file} is not linked in docs/architecture.md"
        );
    }
    let mut documents = files("docs", "md");
    documents.extend(files("protocol-spec", "md"));
    documents.extend(["README.md", "client-js/README.md"].map(|file| root().join(file)));
    for path in documents {
        for link in read(&path).split("](").skip(1).filter_map(|rest| rest.split(')').next()) {
            let target = link.split('#').next().unwrap_or_default();
            if !target.is_empty() && !target.contains("://") {
                assert!(
                    path.parent().unwrap().join(target).exists(),
                    "{}: {link} leads nowhere",
                    name(&path)
                );
            }
        }
    }
}

#[test]
fn every_fixture_is_read_by_both_languages() {
    let rust = read(&root().join("tests/behaviour/conformance.rs"));
    let script = read(&root().join("client-js/test/units.test.js"));
    for path in files("protocol-spec/fixtures", "json") {
        let file = name(&path).trim_start_matches("protocol-spec/fixtures/").to_owned();
        assert!(rust.contains(&file), "{file} is not read in Rust");
        let folder = file.split('/').next().unwrap_or_default();
        assert!(
            script.contains(&format!("fixtures/{folder}/${{name}}.json")),
            "{file} is not read in JavaScript"
        );
    }
}

#[test]
fn modules_begin_with_their_story() {
    for path in sources().filter(|path| !path.to_string_lossy().ends_with("_tests.rs")) {
        let text = read(&path);
        assert!(text.starts_with("//! "), "{} says not what it is", name(&path));
    }
}

#[test]
fn the_tutorial_explains_the_whole_example() {
    let tutorial = read(&root().join("docs/tutorial.md"));
    let steps: Vec<_> =
        tutorial.split("```js\n").skip(1).map(|step| step.split("\n```").next().unwrap()).collect();
    assert_eq!(steps.len(), 8);
    let example = read(&root().join("examples/chat/public/chat.js"));
    assert_eq!(steps.join("\n\n"), example.trim_end(), "docs/tutorial.md and examples/chat differ");
}

#[test]
fn comments_wrap_at_100_columns() {
    for path in sources() {
        let mut is_example = false;
        for (line, number) in
            read(&path).lines().zip(1..).filter(|(line, _)| line.trim_start().starts_with("//"))
        {
            is_example ^= line.contains("```");
            let is_prose = !is_example && !line.contains(" | ");
            assert!(!is_prose || line.chars().count() <= 100, "{}:{number}", name(&path));
        }
    }
}
