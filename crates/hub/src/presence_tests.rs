use std::collections::BTreeSet;

use proptest::prelude::*;

use super::*;
use crate::presence_page::PresenceGrouping;

fn ids(count: usize) -> Vec<StarlingId> {
    (0..count).map(|_| StarlingId::generate()).collect()
}

fn reported(presence: &mut Presence) -> (usize, usize) {
    let Some(reported) = presence.take_diff("a") else { return (0, 0) };
    let count = |key: &str| reported[key].as_array().map_or(0, Vec::len);
    (count("joined"), count("left"))
}

fn said(about: &str, described_ms: u64) -> Option<Arc<MemberDescription>> {
    Some(Arc::new(MemberDescription { about: json!(about).into(), described_ms }))
}

fn about_ann(presence: &Presence) -> Option<&str> {
    shown(&presence.users["ann"].about)?.as_str()
}

#[test]
fn a_user_has_the_latest_description_in_whatever_order_its_sessions_are_restored() {
    let (ids, all) = (ids(4), [said("busy", 3), said("online", 2), None, said("new", 1)]);
    for first in 0..4 {
        let mut presence = Presence::default();
        for at in (first..4).chain(0..first) {
            presence.join(ids[at], Some("ann"), all[at].as_ref(), 10);
        }
        for (leaving, before) in [(0, "busy"), (1, "online"), (3, "new")] {
            assert_eq!(about_ann(&presence), Some(before));
            presence.leave(ids[leaving]);
        }
        assert_eq!(about_ann(&presence), None);
    }
}

#[test]
fn a_user_shows_only_its_own_descriptions_as_they_are_now() {
    let (mut presence, ids) = (Presence::default(), ids(4));
    presence.join(ids[0], Some("al"), said("of al", 9).as_ref(), 10);
    presence.join(ids[1], Some("ann"), said("first", 3).as_ref(), 10);
    presence.join(ids[2], Some("ann"), said("second", 2).as_ref(), 10);
    presence.join(ids[3], Some("ann"), None, 10);
    presence.set_about(ids[3], said("third", 4).as_ref());
    presence.set_about(ids[1], None);
    assert_eq!(about_ann(&presence), Some("third"));
    presence.leave(ids[3]);
    assert_eq!(about_ann(&presence), Some("second"));
    presence.join(ids[2], Some("bob"), said("of bob", 5).as_ref(), 10);
    assert_eq!(about_ann(&presence), None);
}

/// As after a fail-over, when the sessions whose grace period is over are restored and leave.
#[test]
fn the_sessions_of_one_user_leave_in_little_time() {
    let (mut presence, ids, began) = (Presence::default(), ids(60_000), std::time::Instant::now());
    for (at, id) in (0..).zip(&ids) {
        presence.join(*id, Some("ann"), said("online", at).as_ref(), u64::MAX);
    }
    ids.iter().rev().for_each(|id| _ = presence.leave(*id));
    assert!(presence.described.is_empty() && presence.users.is_empty());
    assert!(began.elapsed().as_secs() < 15, "{:?}", began.elapsed());
}

#[test]
fn a_new_description_counts_after_the_clock_was_set_back() {
    let (mut presence, ids) = (Presence::default(), ids(2));
    presence.join(ids[0], Some("ann"), said("online", 1_000).as_ref(), 1_000);
    presence.join(ids[1], Some("ann"), said("busy", 5).as_ref(), 5);
    assert_eq!(about_ann(&presence), Some("busy"));
}

#[test]
fn the_same_description_is_not_reported_again() {
    let (mut presence, ids) = (Presence::default(), ids(3));
    presence.join(ids[0], Some("ann"), said("online", 1).as_ref(), 1);
    presence.join(ids[2], None, said("online", 1).as_ref(), 1);
    assert_eq!(reported(&mut presence), (2, 0));
    presence.join(ids[1], Some("ann"), said("online", 2).as_ref(), 2);
    presence.leave(ids[1]);
    presence.set_about(ids[2], said("online", 3).as_ref());
    assert_eq!(reported(&mut presence), (0, 0));
}

#[test]
fn a_user_joins_with_the_first_session_and_leaves_with_the_last() {
    let (mut presence, ids) = (Presence::default(), ids(3));
    presence.join(ids[0], Some("ann"), None, 1);
    presence.join(ids[1], Some("ann"), None, 2);
    presence.join(ids[2], None, None, 3);
    assert_eq!(presence.counts(), (3, 1, 1));
    assert_eq!(reported(&mut presence), (2, 0));
    assert_eq!(presence.leave(ids[0]), PresenceChanged::No);
    assert_eq!(reported(&mut presence), (0, 0));
    assert_eq!(presence.leave(ids[1]), PresenceChanged::Yes);
    assert_eq!(presence.leave(ids[1]), PresenceChanged::No);
    presence.leave(ids[2]);
    assert_eq!(reported(&mut presence), (0, 2));
    assert!(presence.is_empty());
}

#[test]
fn the_grace_of_a_session_that_is_away_does_not_begin_again() {
    let (mut presence, id) = (Presence::default(), ids(1)[0]);
    presence.join(id, None, None, 1);
    let absence = presence.mark_away(id).unwrap();
    assert_eq!(presence.mark_away(id), None);
    assert_eq!(presence.leave_if_absent(id, absence), PresenceChanged::Yes);
}

#[test]
fn who_comes_back_in_time_has_not_left() {
    let (mut presence, ids) = (Presence::default(), ids(2));
    presence.join(ids[0], Some("ann"), None, 1);
    reported(&mut presence);
    let absence = presence.mark_away(ids[0]).unwrap();
    presence.join(ids[0], Some("ann"), None, 2);
    assert_eq!(presence.leave_if_absent(ids[0], absence), PresenceChanged::No);
    let absence = presence.mark_away(ids[0]).unwrap();
    // A reload: another session of the same user.
    presence.join(ids[1], Some("ann"), None, 2);
    assert_eq!(presence.leave_if_absent(ids[0], absence), PresenceChanged::No);
    assert_eq!(presence.counts(), (1, 1, 0));
    assert_eq!(reported(&mut presence), (0, 0));
}

#[test]
fn a_leave_is_reported_to_those_who_have_listed_the_member() {
    let (mut presence, ids) = (Presence::default(), ids(1));
    presence.join(ids[0], None, None, 1);
    assert_eq!(presence.page(PresenceGrouping::Session, None, 1).members.len(), 1);
    presence.leave(ids[0]);
    assert_eq!(reported(&mut presence), (0, 1));
}

#[test]
fn what_cancels_out_is_not_reported() {
    let (mut presence, ids) = (Presence::default(), ids(1));
    presence.join(ids[0], None, None, 1);
    presence.leave(ids[0]);
    assert!(presence.take_diff("a").is_none());
    presence.join(ids[0], None, None, 1);
    reported(&mut presence);
    presence.leave(ids[0]);
    presence.join(ids[0], None, None, 1);
    assert!(presence.take_diff("a").is_none());
}

#[test]
fn a_hundred_thousand_members_are_counted_and_paged() {
    let (mut presence, ids) = (Presence::default(), ids(100_000));
    for (at, id) in ids.iter().enumerate() {
        presence.join(*id, Some(&format!("user{}", at % 50_000)), None, 1);
    }
    assert_eq!(presence.counts(), (100_000, 50_000, 0));
    assert_eq!(presence.take_diff("a").unwrap()["truncated"], true);
    let (mut cursor, mut seen) = (None, 0);
    loop {
        let page = presence.page(PresenceGrouping::Session, cursor, 1_000);
        seen += page.members.len();
        match page.cursor {
            Some(next) => cursor = Some(next.parse().unwrap()),
            None => break,
        }
    }
    assert_eq!(seen, 100_000);
    let page = presence.page(PresenceGrouping::User, None, 100);
    assert_eq!((page.members.len(), page.members[0].sessions), (100, Some(2)));
    for id in &ids {
        presence.leave(*id);
    }
    assert_eq!(presence.counts(), (0, 0, 0));
}

proptest! {
    /// Compares with a simple model: a client that applies every diff knows exactly which members
    /// there are.
    #[test]
    fn differences_lead_to_who_is_there(steps in prop::collection::vec((0usize..4, 0u8..6, 0usize..3), 1..100)) {
        const NAMES: [Option<&str>; 3] = [None, Some("ann"), Some("bob")];
        let (mut presence, ids) = (Presence::default(), ids(4));
        let mut sessions = BTreeMap::<StarlingId, (Option<&str>, Option<u32>)>::new();
        let mut seen = BTreeSet::new();
        for (at, what, who) in steps {
            let id = ids[at];
            match what {
                0..=2 => {
                    presence.join(id, NAMES[who], None, 1);
                    sessions.insert(id, (NAMES[who], None));
                }
                3 => {
                    let absence = presence.mark_away(id);
                    sessions.entry(id).and_modify(|session| session.1 = session.1.or(absence));
                }
                4 => if let Some(absence) = sessions.get(&id).and_then(|session| session.1) {
                    presence.leave_if_absent(id, absence);
                    sessions.remove(&id);
                },
                _ => {
                    presence.leave(id);
                    sessions.remove(&id);
                }
            }
            // Sometimes several changes are reported in one diff.
            if who == 0 {
                continue;
            }
            if let Some(reported) = presence.take_diff("a") {
                for left in reported["left"].as_array().unwrap() {
                    prop_assert!(seen.remove(&left.to_string()), "{left} was not there");
                }
                for joined in reported["joined"].as_array().unwrap() {
                    prop_assert!(seen.insert(joined.to_string()), "{joined} was there");
                }
            }
            let named = |(id, (user, _)): (&StarlingId, &(Option<&str>, Option<u32>))| match user {
                Some(user) => json!({ "user": user }).to_string(),
                None => json!({ "session": id.to_string() }).to_string(),
            };
            prop_assert_eq!(&seen, &sessions.iter().map(named).collect::<BTreeSet<_>>());
            let users: BTreeSet<_> = sessions.values().filter_map(|session| session.0).collect();
            let anonymous = sessions.values().filter(|session| session.0.is_none()).count();
            prop_assert_eq!(presence.counts(), (sessions.len(), users.len(), anonymous));
        }
    }
}
