//! Tests of single events. Whole protocols are enumerated in `tests/integration/small_scope.rs`.

use std::time::Duration;

use base::{GroupId, Key, NodeId, ProcessId, Timestamp, TxnId};
use proto::{KvError, Piece, Response, Staged, TxnRecord, TxnRef};

use super::machine::Setup;
use super::*;

fn at(n: u64) -> Timestamp {
    Timestamp::new(n, 0)
}

fn machine(form: Form, parts: usize, window_bytes_max: u64) -> Machine {
    let (setup, plan) = inputs(form, parts, window_bytes_max);
    Machine::new(setup, plan)
}

/// A commit whose last statement has ended at 6, and which has begun at 10.
fn paused(form: Form, parts: usize, elsewhere: Vec<Span>) -> Machine {
    let (setup, plan) = inputs(form, parts, 0);
    let mut machine = Machine::new(Setup { paused_at: Some(at(6)), ..setup }, Plan { elsewhere, ..plan });
    machine.step(at(10), Event::Start);
    machine
}

fn inputs(form: Form, parts: usize, window_bytes_max: u64) -> (Setup, Plan) {
    let setup = Setup {
        txn: TxnRef { id: TxnId(1), age: at(1), coordinator: NodeId(1), process: ProcessId(1) },
        read_ts: at(5),
        paused_at: None,
        begins_at: None,
        holds_locks: false,
        deadline: Duration::from_nanos(100),
        max_offset: Duration::from_nanos(10),
        unavailable_max: Duration::from_nanos(50),
        window_bytes_max,
    };
    let part = |i: usize| {
        let key = Key::from(vec![i as u8]);
        let (listed, reads) = Default::default();
        Part { piece: Piece(i as u64), interval: 0, first: key.clone(), last: key, listed, bytes: 10, reads }
    };
    let parts = (0..parts).map(part).collect();
    (setup, Plan { form, parts, elsewhere: Vec::new(), reads: false })
}

fn sent(actions: &[Action]) -> Vec<Sent> {
    actions
        .iter()
        .filter_map(|a| match a {
            Action::Send { sent, .. } => Some(*sent),
            _ => None,
        })
        .collect()
}

fn answer(actions: &[Action]) -> Option<&Outcome> {
    actions.iter().find_map(|a| match a {
        Action::Answer(outcome) => Some(outcome),
        _ => None,
    })
}

fn conflict() -> KvError {
    KvError::Conflict { key: Key::from(vec![1]), at: at(7) }
}

#[test]
fn a_commit_begins_once_more_before_a_write_that_followed_its_last_statement() {
    for (mut m, sent) in [
        (paused(Form::OneRange, 1, Vec::new()), Sent::Commit),
        (paused(Form::Staged, 2, vec![Span::all()]), Sent::Validate),
    ] {
        let actions = m.step(at(11), Event::Answer(sent, Err(conflict())));
        let conflict = Error::Conflict { key: Key::from(vec![1]), read_ts: at(5), blocker: None };
        assert_eq!(answer(&actions), Some(&Outcome::Replan(Replan::Earlier { conflict })));
    }
    let (setup, plan) = inputs(Form::OneRange, 1, 0);
    let actions = Machine::new(Setup { begins_at: Some(at(6)), ..setup }, plan).step(at(12), Event::Start);
    let command = Command::Commit { at: at(6), exact: false, deadline: at(106) };
    assert_eq!(actions, [Action::Send { sent: Sent::Commit, command, tries: 0 }]);
}

#[test]
fn a_commit_does_not_begin_again_in_vain_or_with_a_write_in_flight() {
    let mut m = paused(Form::OneRange, 1, Vec::new());
    let earlier = KvError::Conflict { key: Key::from(vec![1]), at: at(6) };
    let actions = m.step(at(11), Event::Answer(Sent::Commit, Err(earlier)));
    assert!(matches!(answer(&actions), Some(Outcome::Failed(Error::Conflict { .. }))), "{actions:?}");

    let mut m = paused(Form::OneRange, 1, Vec::new());
    m.step(at(11), Event::Answer(Sent::Commit, Err(KvError::Unknown("lost".into()))));
    let command = Command::Commit { at: at(10), exact: false, deadline: at(110) };
    let actions = m.step(at(12), Event::Answer(Sent::Commit, Err(conflict())));
    assert_eq!(actions, [Action::Send { sent: Sent::Commit, command, tries: 2 }], "T9");

    let mut m = paused(Form::Staged, 2, Vec::new());
    assert_eq!(
        sent(&m.step(at(11), Event::Answer(Sent::Prepare(1), Err(conflict())))),
        [Sent::Record],
        "T11"
    );
}

#[test]
fn a_refusal_counts_only_when_no_earlier_send_can_take_effect() {
    let mut m = machine(Form::OneRange, 1, 0);
    m.step(at(10), Event::Start);
    let actions = m.step(at(11), Event::Answer(Sent::Commit, Err(KvError::Unknown("lost".into()))));
    assert_eq!(sent(&actions), [Sent::Commit], "the same command again");
    let actions = m.step(at(12), Event::Answer(Sent::Commit, Err(conflict())));
    assert_eq!(
        (sent(&actions), answer(&actions)),
        (vec![Sent::Commit], None),
        "the first send may still take effect"
    );
    let actions = m.step(at(121), Event::Answer(Sent::Commit, Err(conflict())));
    assert_eq!(
        (sent(&actions), answer(&actions)),
        (vec![Sent::Commit], None),
        "it may have taken effect after that look"
    );
    let actions = m.step(at(122), Event::Answer(Sent::Commit, Err(conflict())));
    assert!(matches!(answer(&actions), Some(Outcome::Failed(Error::Conflict { .. }))), "{actions:?}");
}

#[test]
fn a_push_that_fails_does_not_make_an_unknown_send_a_failure() {
    let mut m = machine(Form::OneRange, 1, 0);
    m.step(at(10), Event::Start);
    m.step(at(11), Event::Answer(Sent::Commit, Err(KvError::Unknown("lost".into()))));
    // The range looked at 12. The push lasted until no send can be evaluated any more, but the first one may have
    // been evaluated in between.
    m.step(at(12), Event::Answer(Sent::Commit, Err(KvError::Intents(Vec::new()))));
    let blocked = PushError::Blocked { key: Key::from(vec![1]), owner: TxnId(2) };
    let actions = m.step(at(121), Event::Pushed(Sent::Commit, Err(PushFailure(blocked))));
    assert_eq!((sent(&actions), answer(&actions)), (vec![Sent::Commit], None), "{actions:?}");
    let committed = Err(KvError::AlreadyCommitted(at(50)));
    let actions = m.step(at(122), Event::Answer(Sent::Commit, committed));
    assert_eq!(answer(&actions), Some(&Outcome::Committed(at(50))));
}

#[test]
fn an_answer_without_a_look_never_makes_an_unknown_send_a_failure() {
    let mut m = machine(Form::OneRange, 1, 0);
    m.step(at(10), Event::Start);
    m.step(at(11), Event::Answer(Sent::Commit, Err(KvError::Unknown("lost".into()))));
    let changed = KvError::RangeChanged { newer: vec![] };
    let actions = m.step(at(12), Event::Answer(Sent::Commit, Err(changed.clone())));
    assert_eq!(answer(&actions), None);
    m.step(at(121), Event::Answer(Sent::Commit, Err(changed.clone())));
    let locked = KvError::LockNotAvailable { key: Key::from(vec![1]), holder: TxnId(2) };
    let actions = m.step(at(122), Event::Answer(Sent::Commit, Err(locked)));
    assert!(matches!(answer(&actions), Some(Outcome::Failed(Error::Unknown { .. }))), "{actions:?}");
}

#[test]
fn the_client_is_told_aborted_only_when_it_is_durable() {
    let mut m = machine(Form::Staged, 2, 0);
    assert_eq!(sent(&m.step(at(10), Event::Start)), [Sent::Prepare(0), Sent::Prepare(1)]);
    assert_eq!(m.step(at(11), Event::Answer(Sent::Prepare(0), Ok(Response::Prepared(at(10))))), []);
    let actions = m.step(at(12), Event::Answer(Sent::Prepare(1), Err(conflict())));
    assert_eq!((sent(&actions), answer(&actions)), (vec![Sent::Record], None), "T11");
    let unknown = Err(KvError::Unknown("lost".into()));
    let actions = m.step(at(13), Event::Answer(Sent::Record, unknown));
    assert_eq!((sent(&actions), answer(&actions)), (vec![Sent::Record], None), "it may still not be durable");
    let aborted = Err(KvError::RecordMismatch(Some(TxnRecord::Aborted { birth: at(10) })));
    let actions = m.step(at(14), Event::Answer(Sent::Record, aborted));
    assert!(matches!(answer(&actions), Some(Outcome::Failed(Error::Conflict { .. }))), "{actions:?}");
    assert!(actions.iter().any(|a| matches!(a, Action::Clean(c) if c.decision == proto::Decision::Aborted)));
}

#[test]
fn an_abort_that_comes_too_late_is_a_success() {
    let mut m = machine(Form::Staged, 2, 0);
    m.step(at(10), Event::Start);
    m.step(at(11), Event::Answer(Sent::Prepare(0), Ok(Response::Prepared(at(10)))));
    m.step(at(12), Event::Answer(Sent::Prepare(1), Err(conflict())));
    let committed = TxnRecord::Committed { commit_ts: at(10), spans: vec![], birth: at(10) };
    let actions = m.step(at(13), Event::Answer(Sent::Record, Err(KvError::RecordMismatch(Some(committed)))));
    assert_eq!(answer(&actions), Some(&Outcome::Committed(at(10))), "T5: an answer COMMITTED is success");
}

#[test]
fn an_absent_record_means_unknown_to_its_coordinator() {
    let mut m = machine(Form::Staged, 2, 0);
    m.step(at(10), Event::Start);
    m.step(at(11), Event::Answer(Sent::Prepare(0), Ok(Response::Prepared(at(20)))));
    let actions = m.step(at(12), Event::Answer(Sent::Prepare(1), Ok(Response::Prepared(at(10)))));
    assert_eq!(sent(&actions), [Sent::Record], "staged again at 20");
    let actions = m.step(at(21), Event::Answer(Sent::Record, Err(KvError::RecordMismatch(None))));
    assert!(matches!(answer(&actions), Some(Outcome::Failed(Error::Unknown { .. }))), "T5a: {actions:?}");
}

#[test]
fn open_commits_stage_first_and_keep_to_their_window() {
    let mut m = machine(Form::Open, 5, 20);
    let actions = m.step(at(10), Event::Start);
    let [Action::Send { sent: Sent::Record, command: Command::Record { new, .. }, .. }] = actions.as_slice()
    else {
        panic!("{actions:?}")
    };
    assert!(matches!(new, TxnRecord::Staging { staged: Staged::Open, .. }));
    let actions = m.step(at(11), Event::Answer(Sent::Record, Ok(Response::Done)));
    assert_eq!(sent(&actions), [Sent::Prepare(0), Sent::Prepare(1)], "twenty bytes at once");
    for part in 0..5 {
        let actions = m.step(at(12), Event::Answer(Sent::Prepare(part), Ok(Response::Prepared(at(10)))));
        let next = if part < 3 { vec![Sent::Prepare(part + 2)] } else { vec![] };
        match part {
            4 => assert_eq!(actions, [Action::Fix { commit_ts: at(10), is_last: true }]),
            _ => assert_eq!(sent(&actions), next),
        }
    }
    let actions = m.step(at(12), Event::Fixed(true));
    assert_eq!((sent(&actions), answer(&actions)), (vec![Sent::Record], None), "COMMITTED first");
    let actions = m.step(at(13), Event::Answer(Sent::Record, Ok(Response::Done)));
    assert_eq!(answer(&actions), Some(&Outcome::Committed(at(10))));
    assert!(actions.contains(&Action::Done));
}

#[test]
fn an_open_commit_moves_above_its_promises() {
    let mut m = machine(Form::Open, 1, 20);
    m.step(at(10), Event::Start);
    m.step(at(11), Event::Answer(Sent::Record, Ok(Response::Done)));
    m.step(at(12), Event::Answer(Sent::Prepare(0), Ok(Response::Prepared(at(10)))));
    m.step(at(30), Event::Fixed(false));
    let actions = m.step(at(31), Event::Answer(Sent::Record, Ok(Response::Done)));
    assert_eq!(answer(&actions), Some(&Outcome::Committed(at(30))));
}

#[test]
fn a_late_commit_is_no_conflict() {
    let late = || Err(KvError::DeadlinePassed { deadline: at(110) });
    let mut m = machine(Form::OneRange, 1, 0);
    m.step(at(10), Event::Start);
    let actions = m.step(at(200), Event::Answer(Sent::Commit, late()));
    assert_eq!(answer(&actions), Some(&Outcome::Replan(Replan::Open { fresh_id: false })));

    for form in [Form::Staged, Form::Open] {
        let mut m = machine(form, 2, 20);
        m.step(at(10), Event::Start);
        m.step(at(11), Event::Answer(Sent::Record, Ok(Response::Done)));
        let actions = m.step(at(200), Event::Answer(Sent::Prepare(1), late()));
        assert_eq!((sent(&actions), answer(&actions)), (vec![Sent::Record], None), "T11");
        let actions = m.step(at(201), Event::Answer(Sent::Record, Ok(Response::Done)));
        match (form, answer(&actions)) {
            (Form::Staged, Some(Outcome::Replan(Replan::Open { fresh_id: true })))
            | (Form::Open, Some(Outcome::Failed(Error::Unavailable { .. }))) => {}
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn an_unavailable_range_is_asked_again_for_a_while() {
    let mut m = machine(Form::OneRange, 1, 0);
    m.step(at(10), Event::Start);
    let gone = || Err(KvError::Unavailable { range: GroupId(1), why: "no leaseholder".into() });
    assert_eq!(sent(&m.step(at(20), Event::Answer(Sent::Commit, gone()))), [Sent::Commit]);
    let actions = m.step(at(90), Event::Answer(Sent::Commit, gone()));
    assert!(matches!(answer(&actions), Some(Outcome::Failed(Error::Unavailable { .. }))), "{actions:?}");
}

#[test]
fn a_full_disk_fails_a_commit_at_once() {
    for form in [Form::OneRange, Form::Open] {
        let mut m = machine(form, 1, 20);
        let actions = m.step(at(10), Event::Start);
        let [first] = sent(&actions)[..] else { panic!("{actions:?}") };
        let actions = m.step(at(11), Event::Answer(first, Err(KvError::DiskFull)));
        assert_eq!(
            answer(&actions),
            Some(&Outcome::Failed(Error::DiskFull)),
            "{form:?}: nothing was written"
        );
        assert!(actions.contains(&Action::Done));
    }
    // Intents may exist in another range. ABORTED comes first, and may use the reserve of the disk.
    let mut m = machine(Form::Staged, 2, 0);
    m.step(at(10), Event::Start);
    m.step(at(11), Event::Answer(Sent::Prepare(0), Ok(Response::Prepared(at(10)))));
    let actions = m.step(at(12), Event::Answer(Sent::Prepare(1), Err(KvError::DiskFull)));
    assert_eq!((sent(&actions), answer(&actions)), (vec![Sent::Record], None), "T11");
    let actions = m.step(at(13), Event::Answer(Sent::Record, Ok(Response::Done)));
    assert_eq!(answer(&actions), Some(&Outcome::Failed(Error::DiskFull)));
}

#[test]
fn on_a_completely_full_disk_an_outcome_is_unknown_at_once() {
    let mut m = machine(Form::OneRange, 1, 0);
    m.step(at(10), Event::Start);
    m.step(at(11), Event::Answer(Sent::Commit, Err(KvError::Unknown("no room".into()))));
    let actions = m.step(at(12), Event::Answer(Sent::Commit, Err(KvError::DiskFull)));
    assert!(matches!(answer(&actions), Some(Outcome::Failed(Error::Unknown { .. }))), "T9: {actions:?}");

    let mut m = machine(Form::Staged, 2, 0);
    m.step(at(10), Event::Start);
    m.step(at(11), Event::Answer(Sent::Prepare(0), Ok(Response::Prepared(at(10)))));
    m.step(at(12), Event::Answer(Sent::Prepare(1), Err(KvError::DiskFull)));
    let actions = m.step(at(13), Event::Answer(Sent::Record, Err(KvError::DiskFull)));
    assert!(matches!(answer(&actions), Some(Outcome::Failed(Error::Unknown { .. }))), "T11: {actions:?}");
}

/// An anchored commit of two parts that has sent its prepare at 10.
fn anchored(elsewhere: Vec<Span>) -> Machine {
    let (setup, plan) = inputs(Form::Anchored { part: 1 }, 2, 0);
    let mut machine = Machine::new(setup, Plan { elsewhere, reads: true, ..plan });
    assert_eq!(sent(&machine.step(at(10), Event::Start)), [Sent::Prepare(0)]);
    machine
}

fn prepared(m: &mut Machine, prepare_ts: u64) -> Vec<Action> {
    m.step(at(11), Event::Answer(Sent::Prepare(0), Ok(Response::Prepared(at(prepare_ts)))))
}

#[test]
fn an_anchored_commit_writes_its_counters_last_and_resolves_only_the_others() {
    let mut m = anchored(Vec::new());
    let command = Command::Commit { at: at(10), exact: false, deadline: at(110) };
    assert_eq!(prepared(&mut m, 10), [Action::Send { sent: Sent::Commit, command, tries: 0 }]);
    let spans = vec![Span::point(Key::from(vec![0]))];
    assert_eq!(m.anchor(), &Key::from(vec![1]));
    assert_eq!(m.commit_record(), Some(proto::CommitRecord { spans: spans.clone(), birth: at(10) }));
    let actions = m.step(at(13), Event::Answer(Sent::Commit, Ok(Response::Committed(at(12)))));
    let decision = proto::Decision::Committed(at(12));
    let cleanup = Cleanup { txn: TxnId(1), decision, spans: vec![(Piece(0), spans)], bytes: 10 };
    assert_eq!(actions, [Action::Answer(Outcome::Committed(at(12))), Action::Clean(cleanup), Action::Done]);
}

#[test]
fn an_anchored_commit_validates_again_if_an_intent_has_moved() {
    let mut m = anchored(Vec::new());
    let command = Command::Validate { all: true, at: at(20) };
    assert_eq!(prepared(&mut m, 20), [Action::Send { sent: Sent::Validate, command, tries: 0 }]);
    let command = Command::Commit { at: at(20), exact: false, deadline: at(110) };
    let actions = m.step(at(21), Event::Answer(Sent::Validate, Ok(Response::Done)));
    assert_eq!(actions, [Action::Send { sent: Sent::Commit, command, tries: 0 }]);
}

#[test]
fn a_refused_anchor_fails_only_when_no_send_can_commit_and_aborted_is_durable() {
    let refused = || Err(KvError::Conflict { key: Key::from(vec![1]), at: Timestamp::MAX });
    let mut m = anchored(Vec::new());
    prepared(&mut m, 10);
    let actions = m.step(at(12), Event::Answer(Sent::Commit, refused()));
    assert_eq!((sent(&actions), answer(&actions)), (vec![Sent::Record], None), "T11");
    let actions = m.step(at(13), Event::Answer(Sent::Record, Ok(Response::Done)));
    assert!(matches!(answer(&actions), Some(Outcome::Failed(Error::Conflict { .. }))));

    let mut m = anchored(Vec::new());
    prepared(&mut m, 10);
    m.step(at(12), Event::Answer(Sent::Commit, Err(KvError::Unknown("lost".into()))));
    assert_eq!(sent(&m.step(at(13), Event::Answer(Sent::Commit, refused()))), [Sent::Commit], "T9");
    let aborted = KvError::RecordMismatch(Some(TxnRecord::Aborted { birth: at(10) }));
    let actions = m.step(at(14), Event::Answer(Sent::Commit, Err(aborted)));
    assert!(matches!(answer(&actions), Some(Outcome::Failed(Error::Conflict { .. }))));
}

#[test]
fn an_anchored_commit_with_other_reads_locks_and_moves_a_few_times() {
    let mut m = anchored(vec![Span::all()]);
    assert_eq!(sent(&prepared(&mut m, 10)), [Sent::Lock]);
    let mut actions = m.step(at(20), Event::Answer(Sent::Lock, Ok(Response::Done)));
    for now in 20..25 {
        let command = Command::Validate { all: false, at: at(now) };
        assert_eq!(actions, [Action::Send { sent: Sent::Validate, command, tries: 0 }]);
        let command = Command::Commit { at: at(now), exact: true, deadline: at(110) };
        let validated = m.step(at(now), Event::Answer(Sent::Validate, Ok(Response::Done)));
        assert_eq!(validated, [Action::Send { sent: Sent::Commit, command, tries: 0 }]);
        let read = KvError::Conflict { key: Key::from(vec![1]), at: at(now) };
        actions = m.step(at(now + 1), Event::Answer(Sent::Commit, Err(read)));
    }
    assert_eq!(sent(&actions), [Sent::Record]);
    let actions = m.step(at(30), Event::Answer(Sent::Record, Ok(Response::Done)));
    assert_eq!(answer(&actions), Some(&Outcome::Replan(Replan::Settled { fresh_id: true })));
}

/// A commit that was forwarded at 10. Its deadline is 110, and no send can be evaluated after 120.
fn forwarded(form: Form, parts: usize) -> Machine {
    let (setup, plan) = inputs(form, parts, 0);
    let plan = Plan { elsewhere: vec![Span::all()], reads: true, ..plan };
    let mut machine = Machine::new(Setup { paused_at: Some(at(6)), ..setup }, plan);
    machine.allow_forwarding();
    let actions = machine.step(at(10), Event::Start);
    assert!(
        matches!(&actions[..], [Action::Forward { commands, .. }] if commands.len() == parts),
        "{actions:?}"
    );
    machine
}

#[test]
fn a_forwarded_commit_needs_one_answer() {
    let answers = vec![Ok(Response::Committed(at(10)))];
    let actions = forwarded(Form::OneRange, 1).step(at(11), Event::Forwarded(answers));
    assert_eq!(actions, [Action::Answer(Outcome::Committed(at(10))), Action::Done]);

    let answers = vec![Ok(Response::Prepared(at(10))); 2];
    let actions = forwarded(Form::Staged, 2).step(at(11), Event::Forwarded(answers));
    assert_eq!((answer(&actions), sent(&actions)), (Some(&Outcome::Committed(at(10))), vec![Sent::Record]));

    let actions = forwarded(Form::Staged, 2).step(at(11), Event::Answer(Sent::Validate, Err(conflict())));
    assert!(matches!(answer(&actions), Some(Outcome::Replan(Replan::Earlier { .. }))), "{actions:?}");
}

#[test]
fn forwarded_prepares_without_an_answer_are_aborted_before_the_next_plan() {
    let mut m = forwarded(Form::Staged, 2);
    let actions = m.step(at(11), Event::ForwardLost);
    let command = Command::Record { expect: None, new: TxnRecord::Aborted { birth: at(10) } };
    assert_eq!(actions, [Action::Send { sent: Sent::Record, command, tries: 0 }], "T11");
    let actions = m.step(at(12), Event::Answer(Sent::Record, Ok(Response::Done)));
    assert_eq!(answer(&actions), Some(&Outcome::Replan(Replan::Ranges { fresh_id: true })));
    assert_eq!(actions.last(), Some(&Action::Done));
}

#[test]
fn a_forwarded_command_without_an_answer_is_repeated_only_after_a_validation() {
    let commit = |deadline| Command::Commit { at: at(10), exact: true, deadline };
    let mut m = forwarded(Form::OneRange, 1);
    assert_eq!(sent(&m.step(at(11), Event::ForwardLost)), [Sent::Validate]);
    let actions = m.step(at(90), Event::Answer(Sent::Validate, Ok(Response::Done)));
    assert_eq!(actions, [Action::Send { sent: Sent::Commit, command: commit(at(110)), tries: 0 }]);

    for has_committed in [true, false] {
        let mut m = forwarded(Form::OneRange, 1);
        m.step(at(11), Event::ForwardLost);
        let actions = m.step(at(12), Event::Answer(Sent::Validate, Err(conflict())));
        assert_eq!(
            actions,
            [Action::Send { sent: Sent::Commit, command: commit(Timestamp::ZERO), tries: 0 }]
        );
        let not_found =
            || Event::Answer(Sent::Commit, Err(KvError::DeadlinePassed { deadline: Timestamp::ZERO }));
        assert_eq!(sent(&m.step(at(121), not_found())), [Sent::Commit], "T9: it was sent before 120");
        let (event, outcome) = match has_committed {
            true => (
                Event::Answer(Sent::Commit, Err(KvError::AlreadyCommitted(at(10)))),
                Outcome::Committed(at(10)),
            ),
            false => (not_found(), Outcome::Replan(Replan::Open { fresh_id: false })),
        };
        assert_eq!(answer(&m.step(at(122), event)), Some(&outcome));
    }
}

#[test]
#[cfg(debug_assertions)]
fn a_violated_invariant_makes_the_outcome_unknown_and_commits_nothing() {
    use crate::planted::{Bug, plant};
    base::invariant::enforce();
    for (bug, second, invariant) in [
        (Bug::IgnorePrepareTs, Ok(Response::Prepared(at(20))), "T4"),
        (Bug::RestageUnvalidated, Ok(Response::Prepared(at(20))), "T2"),
        (Bug::AbortUnrecorded, Err(conflict()), "T11"),
    ] {
        let _planted = plant(bug);
        let (setup, plan) = inputs(Form::Staged, 2, 0);
        let mut m = Machine::new(setup, Plan { reads: true, ..plan });
        m.step(at(10), Event::Start);
        m.step(at(11), Event::Answer(Sent::Prepare(0), Ok(Response::Prepared(at(10)))));
        let actions = m.step(at(21), Event::Answer(Sent::Prepare(1), second));
        let Some(Outcome::Failed(error @ Error::Unknown { .. })) = answer(&actions) else {
            panic!("{actions:?}")
        };
        assert!(format!("{error:?}").contains(&format!("invariant violated: {invariant}:")), "{error:?}");
        assert_eq!(sent(&actions).is_empty(), bug != Bug::AbortUnrecorded, "only ABORTED may follow");
    }
}

#[test]
#[cfg(debug_assertions)]
fn t3_intents_stay_if_the_decision_is_not_durable() {
    base::invariant::enforce();
    let _planted = crate::planted::plant(crate::planted::Bug::ResolveUnrecorded);
    let mut m = machine(Form::Staged, 2, 0);
    m.step(at(10), Event::Start);
    m.step(at(11), Event::Answer(Sent::Prepare(0), Ok(Response::Prepared(at(10)))));
    let actions = m.step(at(12), Event::Answer(Sent::Prepare(1), Ok(Response::Prepared(at(10)))));
    assert_eq!(actions, [Action::Answer(Outcome::Committed(at(10))), Action::Done]);
}
