use super::*;

const CLOSED: LifecycleEvent<u8> = LifecycleEvent::Closed { tokens: ResumeTokens::Issued, full: false };

/// A session in each phase: with connection 1, and after its second disconnect.
fn sessions() -> [(&'static str, Lifecycle<u8>); 4] {
    let at = |phase| Lifecycle { phase, disconnects: 2 };
    [
        ("idle", at(SessionPhase::Idle)),
        ("attached", at(SessionPhase::Attached(1))),
        ("waiting", at(SessionPhase::Waiting)),
        ("ended", at(SessionPhase::Ended)),
    ]
}

/// The phase before an event, the one after it, and the effects.
type Transition = (&'static str, SessionPhase<u8>, Vec<Effect<u8>>);

/// The transitions for an event, from each phase.
fn transitions(event: &LifecycleEvent<u8>) -> Vec<Transition> {
    let step = |(name, mut session): (_, Lifecycle<u8>)| {
        let effects = session.step(event.clone());
        (name, session.phase, effects)
    };
    sessions().into_iter().map(step).collect()
}

#[test]
fn a_connection_takes_any_session_that_has_not_ended() {
    let (here, attached) = (Effect::ReportPresence(true), SessionPhase::Attached(2));
    let expected = vec![
        ("idle", attached.clone(), vec![here.clone()]),
        ("attached", attached.clone(), vec![here.clone(), Effect::CloseReplaced(1)]),
        ("waiting", attached, vec![here, Effect::StopWaiting]),
        ("ended", SessionPhase::Ended, vec![]),
    ];
    assert_eq!(transitions(&LifecycleEvent::Attach(2)), expected);
}

#[test]
fn a_session_whose_connection_is_closed_waits_only_if_it_can_be_resumed() {
    let away = Effect::ReportPresence(false);
    let closed = |tokens, full| {
        let all = transitions(&LifecycleEvent::Closed { tokens, full });
        let unchanged =
            all.iter().filter(|(name, _, _)| *name != "attached").all(|(.., none)| none.is_empty());
        assert!(unchanged, "only an attached session has a connection");
        all.into_iter().find(|(name, ..)| *name == "attached").map(|(_, phase, effects)| (phase, effects))
    };
    let ended = |reason| Some((SessionPhase::Ended, vec![away.clone(), Effect::Release(reason)]));
    let waiting = vec![away.clone(), Effect::StartWaiting { disconnect: 3 }];
    assert_eq!(closed(ResumeTokens::Issued, false), Some((SessionPhase::Waiting, waiting)));
    assert_eq!(closed(ResumeTokens::Issued, true), ended(SessionEndReason::Crowded));
    assert_eq!(closed(ResumeTokens::None, false), ended(SessionEndReason::Left));
    assert_eq!(closed(ResumeTokens::Revoked { issued: true }, false), ended(SessionEndReason::Closed));
}

#[test]
fn a_timeout_ends_the_wait_that_it_was_started_for() {
    for disconnect in [1, 3] {
        assert!(
            transitions(&LifecycleEvent::TimedOut { disconnect }).iter().all(|(.., none)| none.is_empty())
        );
    }
    let ended = vec![Effect::StopWaiting, Effect::Release(SessionEndReason::TimedOut)];
    let after = transitions(&LifecycleEvent::TimedOut { disconnect: 2 });
    assert_eq!(after[2], ("waiting", SessionPhase::Ended, ended));
    assert!([0, 1, 3].iter().all(|at| after[*at].2.is_empty()), "{after:?}");
}

#[test]
fn only_an_idle_session_begins_to_wait_by_itself() {
    let after = transitions(&LifecycleEvent::Wait { full: false });
    assert_eq!(after[0], ("idle", SessionPhase::Waiting, vec![Effect::StartWaiting { disconnect: 3 }]));
    assert!(after[1..].iter().all(|(.., none)| none.is_empty()), "{after:?}");
    let full = transitions(&LifecycleEvent::Wait { full: true });
    assert_eq!(full[0], ("idle", SessionPhase::Ended, vec![Effect::Release(SessionEndReason::Crowded)]));
}

#[test]
fn a_session_ends_once_and_in_any_phase() {
    let release = Effect::Release(SessionEndReason::Stopped);
    let expected = vec![
        ("idle", SessionPhase::Ended, vec![release.clone()]),
        (
            "attached",
            SessionPhase::Ended,
            vec![Effect::CloseLast(1, SessionEndReason::Stopped), release.clone()],
        ),
        ("waiting", SessionPhase::Ended, vec![Effect::StopWaiting, release]),
        ("ended", SessionPhase::Ended, vec![]),
    ];
    assert_eq!(transitions(&LifecycleEvent::End(SessionEndReason::Stopped)), expected);
}

#[test]
fn disconnects_are_distinguished() {
    let mut session = Lifecycle::default();
    for disconnect in 1..4 {
        session.step(LifecycleEvent::Attach(1));
        assert_eq!(session.step(CLOSED)[1], Effect::StartWaiting { disconnect });
    }
}

#[test]
fn tokens_that_are_revoked_stay_so() {
    let tokens = TokenState::default();
    assert_eq!(tokens.get(), ResumeTokens::None);
    assert!(tokens.issue() && !tokens.issue());
    assert_eq!(tokens.get(), ResumeTokens::Issued);
    assert!(tokens.revoke() && !tokens.revoke());
    tokens.issue();
    assert_eq!(tokens.get(), ResumeTokens::Revoked { issued: true });
}
