//! Property tests of merging.

use std::collections::BTreeSet;

use proptest::collection::btree_map;
use proptest::prelude::{BoxedStrategy, Just, Strategy, prop_assert, prop_assert_eq, prop_oneof, proptest};
use serde_json::{Map, json};

use super::super::draft::{Limits, StateSizes};
use super::{ConflictRules, Draft, Json, MergeConflict, MergeSide as Side, Tree, UniverseError, json_at};

const LIMITS: Limits = Limits { state_bytes: 1 << 20, value_bytes: 1 << 20, path_bytes: 1_000 };

fn draft(state: &Json) -> Draft {
    let mut draft = Draft::new(Tree::new(), StateSizes::EMPTY, 1, LIMITS);
    draft.replace(state.as_object().unwrap()).unwrap();
    draft
}

fn whole(draft: &Draft) -> Json {
    json_at(&draft.tree, "").unwrap()
}

fn merged(base: &Json, ours: &Json, theirs: &Json, rules: &ConflictRules) -> Result<Json, UniverseError> {
    let mut result = draft(ours);
    result.merge_three_way(&draft(base).tree, &draft(theirs).tree, rules)?;
    assert_eq!(result.sizes.json_bytes, whole(&result).to_string().len() as u64, "{}", whole(&result));
    let again = draft(&whole(&result));
    assert_eq!(again.tree.id(), result.tree.id(), "the tree has the shape of its state: {}", whole(&result));
    Ok(whole(&result))
}

/// Small nested objects.
fn states() -> impl Strategy<Value = Json> {
    let leaf = prop_oneof![(0..3).prop_map(Json::from), Just(json!({})), Just(json!([1]))];
    let object = |inner: BoxedStrategy<Json>| {
        btree_map("[abc]", inner, 0..4).prop_map(|map| map.into_iter().collect::<Map<_, _>>())
    };
    let inner = prop_oneof![2 => leaf.clone(), 1 => object(leaf.boxed()).prop_map(Json::from)];
    let middle = prop_oneof![1 => inner.clone(), 1 => object(inner.boxed()).prop_map(Json::from)];
    object(middle.boxed()).prop_map(Json::from)
}

fn all(side: Side) -> ConflictRules {
    ConflictRules { side: Some(side), ..ConflictRules::default() }
}

/// A reference implementation of the three-way rule on plain JSON; `Err` is a conflict. An empty
/// object counts as no value.
fn three(base: Option<&Json>, ours: Option<&Json>, theirs: Option<&Json>) -> Result<Option<Json>, ()> {
    if ours == theirs || base == theirs {
        return Ok(ours.cloned());
    }
    if base == ours {
        return Ok(theirs.cloned());
    }
    let members = |side: Option<&Json>| side.map_or(Some(Map::new()), |side| side.as_object().cloned());
    let (a, b) = (members(ours).ok_or(())?, members(theirs).ok_or(())?);
    let from = match members(base) {
        Some(from) => from,
        None if ours.is_some() && theirs.is_some() => Map::new(),
        None => return Err(()),
    };
    let names: BTreeSet<&String> = from.keys().chain(a.keys()).chain(b.keys()).collect();
    let mut merged = Map::new();
    for name in names {
        let member = three(from.get(name), a.get(name), b.get(name))?;
        merged.extend(member.map(|member| (name.clone(), member)));
    }
    Ok((!merged.is_empty()).then_some(merged.into()))
}

/// Removes empty objects.
fn solid(json: &Json) -> Option<Json> {
    let Json::Object(members) = json else { return Some(json.clone()) };
    let members: Map<_, _> =
        members.iter().filter_map(|(name, it)| Some((name.clone(), solid(it)?))).collect();
    (!members.is_empty()).then_some(members.into())
}

proptest! {
    #[test]
    fn a_merge_is_what_the_rule_says(base in states(), ours in states(), theirs in states()) {
        let [base, ours, theirs] = [base, ours, theirs].map(|it| solid(&it));
        let expected = three(base.as_ref(), ours.as_ref(), theirs.as_ref());
        let [base, ours, theirs] = [base, ours, theirs].map(|it| it.unwrap_or_else(|| json!({})));
        match (merged(&base, &ours, &theirs, &ConflictRules::default()), expected) {
            (Ok(found), Ok(expected)) => prop_assert_eq!(solid(&found), expected),
            (Err(UniverseError::Conflicts(_)), Err(())) => {}
            other => prop_assert!(false, "{base} {ours} {theirs}: {other:?}"),
        }
    }

    #[test]
    fn who_has_changed_nothing_gets_what_the_other_has(base in states(), changed in states()) {
        let rules = ConflictRules::default();
        prop_assert_eq!(&merged(&base, &base, &changed, &rules).unwrap(), &changed);
        prop_assert_eq!(&merged(&base, &changed, &base, &rules).unwrap(), &changed);
        prop_assert_eq!(&merged(&base, &changed, &changed, &rules).unwrap(), &changed);
    }

    #[test]
    fn merging_without_conflict_commutes(base in states(), a in states(), b in states()) {
        let rules = ConflictRules::default();
        let (ab, ba) = (merged(&base, &a, &b, &rules), merged(&base, &b, &a, &rules));
        match (ab, ba) {
            (Ok(ab), Ok(ba)) => prop_assert_eq!(ab, ba),
            (Err(UniverseError::Conflicts(ab)), Err(UniverseError::Conflicts(ba))) => {
                let paths = |all: Vec<MergeConflict>| all.into_iter().map(|it| it.path).collect::<Vec<_>>();
                prop_assert_eq!(paths(ab), paths(ba));
            }
            other => prop_assert!(false, "{other:?}"),
        }
    }

    #[test]
    fn a_side_that_wins_resolves_every_conflict(base in states(), a in states(), b in states()) {
        let ours = merged(&base, &a, &b, &all(Side::Ours)).unwrap();
        let theirs = merged(&base, &b, &a, &all(Side::Theirs)).unwrap();
        prop_assert_eq!(ours, theirs, "whose side a name is on depends on where one stands");
    }

    #[test]
    fn overlaying_is_what_assigning_deeply_does(a in states(), b in states()) {
        fn assign(to: &mut Json, from: &Json) {
            match (to.as_object_mut(), from) {
                (Some(to), Json::Object(from)) => {
                    for (name, value) in from {
                        match (to.get_mut(name), value) {
                            (Some(to @ Json::Object(_)), Json::Object(members)) if !members.is_empty() => assign(to, value),
                            (Some(Json::Object(there)), Json::Object(_)) if !there.is_empty() => {}
                            _ => drop(to.insert(name.clone(), value.clone())),
                        }
                    }
                }
                _ => *to = from.clone(),
            }
        }
        let mut result = draft(&a);
        result.merge_two_way(&draft(&b).tree, None).unwrap();
        let mut expected = a;
        assign(&mut expected, &b);
        prop_assert_eq!(whole(&result), expected);
    }
}

#[test]
fn a_conflict_tells_all_three_and_is_resolved_by_its_path() {
    let base = json!({ "a": 1, "b": { "x": 1 }, "c": 1 });
    let ours = json!({ "a": 2, "b": { "x": 1, "y": 2 }, "c": 5 });
    let theirs = json!({ "a": 3, "b": 7, "d": 1 });
    let Err(UniverseError::Conflicts(found)) = merged(&base, &ours, &theirs, &ConflictRules::default())
    else {
        panic!("there are conflicts")
    };
    let reported = serde_json::to_value(&found).unwrap();
    let expected = json!([
        { "path": "/a", "base": 1, "ours": 2, "theirs": 3 },
        { "path": "/b", "base": { "x": 1 }, "ours": { "x": 1, "y": 2 }, "theirs": 7 },
        { "path": "/c", "base": 1, "ours": 5 },
    ]);
    assert_eq!(reported, expected);
    let by_path = serde_json::from_value(json!({
        "/a": { "value": { "deep": [1] } },
        "/b": { "take": "ours" },
        "/c": { "delete": true },
    }));
    let rules = ConflictRules { by_path: by_path.unwrap(), ..ConflictRules::default() };
    let result = merged(&base, &ours, &theirs, &rules).unwrap();
    assert_eq!(result, json!({ "a": { "deep": [1] }, "b": { "x": 1, "y": 2 }, "d": 1 }));
}

#[test]
fn union_keeps_everything_and_joins_lists() {
    let mut result = draft(&json!({ "a": [1, 2], "b": 1, "c": { "x": 1 } }));
    result
        .merge_two_way(
            &draft(&json!({ "a": [2, 3], "b": 2, "c": { "y": 1 } })).tree,
            Some(&ConflictRules::default()),
        )
        .unwrap();
    assert_eq!(whole(&result), json!({ "a": [1, 2, 3], "b": 2, "c": { "x": 1, "y": 1 } }));
    let mut result = draft(&json!({ "a": [1], "b": 1, "c": { "x": 1 }, "d": 1 }));
    let theirs = json!({ "a": [2], "b": 2, "c": 5, "d": { "x": 1 }, "e": 1 });
    result.merge_two_way(&draft(&theirs).tree, Some(&all(Side::Ours))).unwrap();
    assert_eq!(whole(&result), json!({ "a": [1, 2], "b": 1, "c": { "x": 1 }, "d": 1, "e": 1 }));
}

#[test]
fn a_value_that_one_side_fills_and_the_other_deletes_is_a_conflict() {
    let (base, filled, gone) = (json!({ "a": 1 }), json!({ "a": { "x": 2 } }), json!({}));
    for (ours, theirs) in [(&filled, &gone), (&gone, &filled)] {
        let found = merged(&base, ours, theirs, &ConflictRules::default());
        let Err(UniverseError::Conflicts(found)) = found else { panic!("{found:?}") };
        assert_eq!(found.iter().map(|it| it.path.as_str()).collect::<Vec<_>>(), ["/a"]);
    }
}

#[test]
fn what_an_answer_has_no_room_for_is_reported_by_its_path() {
    let state = |letter: &str| json!({ "a": letter.repeat(100_000), "b": letter.repeat(100_000) });
    let found = merged(&state("x"), &state("y"), &state("z"), &ConflictRules::default());
    let Err(UniverseError::Conflicts(found)) = found else { panic!("{found:?}") };
    assert!(found[0].base.is_some() && !found[0].values_omitted);
    assert!(found[1].base.is_none() && found[1].values_omitted);
}

#[test]
fn a_value_in_place_of_a_conflict_makes_room_for_itself() {
    let by_path = serde_json::from_value(json!({ "/a/x": { "value": 3 } })).unwrap();
    let rules = ConflictRules { by_path, ..ConflictRules::default() };
    let (base, ours, theirs) =
        (json!({ "a": { "x": 1, "y": 1 } }), json!({ "a": { "y": 1 } }), json!({ "a": { "x": 2 } }));
    assert_eq!(merged(&base, &ours, &theirs, &rules).unwrap(), json!({ "a": { "x": 3 } }));
}
