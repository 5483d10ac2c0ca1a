use super::*;

const WINDOW: RequestLogLimits = RequestLogLimits { count: 3, bytes: 10, span_ms: 100 };

#[test]
fn a_repeat_joins_what_runs_and_replays_what_was_answered() {
    let (mut log, id) = (RequestLog::default(), RequestId::generate());
    assert_eq!(log.begin((id, 7), 0, WINDOW), RequestStatus::New);
    assert_eq!(log.begin((id, 7), 0, WINDOW), RequestStatus::Running);
    assert_eq!(log.begin((id, 8), 0, WINDOW), RequestStatus::IdConflict, "another request with the same id");
    log.answered(&id, Some(b"four"), 5);
    assert_eq!(log.begin((id, 8), 6, WINDOW), RequestStatus::IdConflict);
    assert_eq!(log.begin((id, 7), 104, WINDOW), RequestStatus::Answered(b"four"[..].into()));
    assert_eq!(log.begin((id, 7), 105, WINDOW), RequestStatus::New, "after the time it is new again");
}

#[test]
fn who_comes_back_late_can_still_repeat_what_it_has_asked() {
    let (mut log, id) = (RequestLog::default(), RequestId::generate());
    log.begin((id, 7), 0, WINDOW);
    log.answered(&id, Some(b"four"), 0);
    log.mark_resumed(1_000);
    assert_eq!(log.begin((id, 7), 1_099, WINDOW), RequestStatus::Answered(b"four"[..].into()));
    assert_eq!(log.begin((id, 7), 1_100, WINDOW), RequestStatus::New);
}

#[test]
fn who_comes_after_a_logout_gets_no_answer_of_before_it() {
    let mut log = RequestLog::default();
    let (done, running) = (RequestId::generate(), RequestId::generate());
    log.begin((done, 7), 0, WINDOW);
    log.answered(&done, Some(b"four"), 0);
    log.begin((running, 7), 0, WINDOW);
    assert_eq!(log.forget_answers(), [(done, 7)]);
    log.answered(&running, Some(b"five"), 1);
    assert_eq!(log.begin((done, 7), 2, WINDOW), RequestStatus::Forgotten);
    assert_eq!(
        log.begin((running, 7), 2, WINDOW),
        RequestStatus::Forgotten,
        "it was answered after the logout"
    );
}

#[test]
fn what_never_ran_may_run() {
    let (mut log, id) = (RequestLog::default(), RequestId::generate());
    log.begin((id, 7), 0, WINDOW);
    log.remove_unstarted(&id);
    assert_eq!(log.begin((id, 7), 0, WINDOW), RequestStatus::New);
    log.answered(&id, None, 0);
    log.remove_unstarted(&id);
    assert_eq!(log.begin((id, 7), 0, WINDOW), RequestStatus::Forgotten, "what has run stays known");
}

#[test]
fn the_window_is_bounded_and_long_answers_go_first() {
    let mut log = RequestLog::default();
    let ids: Vec<RequestId> = (0..4).map(|_| RequestId::generate()).collect();
    for id in &ids[..3] {
        log.begin((*id, 7), 0, WINDOW);
        log.answered(id, Some(b"sixsix"), 0);
    }
    assert_eq!(
        log.begin((ids[0], 7), 1, WINDOW),
        RequestStatus::Forgotten,
        "its response was dropped for size"
    );
    assert_eq!(log.begin((ids[1], 7), 1, WINDOW), RequestStatus::Forgotten, "so was the next one");
    assert_eq!(log.begin((ids[2], 7), 1, WINDOW), RequestStatus::Answered(b"sixsix"[..].into()));
    log.begin((ids[3], 7), 1, WINDOW);
    log.answered(&ids[3], None, 1);
    log.prune(1, WINDOW);
    assert_eq!(log.begin((ids[0], 7), 1, WINDOW), RequestStatus::New, "one too many: the oldest was removed");
    assert_eq!(log.take_dropped(), [ids[0]]);
    log.prune(1_000, WINDOW);
    assert_eq!(log.begin((ids[0], 7), 1_000, WINDOW), RequestStatus::Running, "running requests stay");
}

#[test]
fn each_gap_keeps_the_newest_requests_and_the_log_stays_bounded() {
    let (mut log, roomy) = (RequestLog::default(), RequestLogLimits { count: 10, ..WINDOW });
    for _ in 0..5 {
        let ids: Vec<RequestId> = (0..6).map(|_| RequestId::generate()).collect();
        for id in &ids {
            log.begin((*id, 7), 0, roomy);
            log.answered(id, None, 0);
        }
        log.exempt_newest(10);
        assert!(ids.iter().all(|id| log.begin((*id, 7), 0, WINDOW) == RequestStatus::Forgotten));
    }
    assert_eq!(log.take_dropped().len(), 20);
}
