//! The command chain under refusals, gaps and lost answers, with a log that does what the test says.

use std::collections::BTreeMap;

use base::env::Blocking;
use proto::wire::replication::ChainHead;
use storage::{Space, WriteBatch};

use super::*;
use crate::chain;
use crate::planted::{Bug, Bugs};
use crate::raft::Verdicts;
use crate::testing::{self, ManualClock};

const TERM: u64 = 3;
const COMPANY_WAIT_MAX: Duration = Duration::from_millis(10);

type Told = Box<dyn FnOnce(Outcome) + Send>;

/// Holds entries until the test decides them.
#[derive(Default)]
struct Script {
    entries: Mutex<VecDeque<(Proposal, Told)>>,
    /// The applied state: the head of the chain, and for every command its number and its writes.
    applied: Mutex<(ChainHead, BTreeMap<u64, Bytes>)>,
    bugs: Bugs,
}

impl Log for Script {
    fn propose(&self, term: u64, proposal: Proposal, done: Box<dyn FnOnce(Outcome) + Send>) {
        assert_eq!(term, TERM);
        self.entries.lock().push_back((proposal, done));
    }

    fn leader_hint(&self) -> Option<NodeId> {
        None
    }

    fn heartbeat(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LogAction {
    /// Refused: it is in no log.
    Refuse,
    /// Committed; its commands apply as far as the chain allows.
    Commit,
    /// The outcome is never known.
    Lose,
}

impl Script {
    /// Decides the oldest entry. `false` if there is none.
    fn decide(&self, what: LogAction) -> bool {
        let Some((proposal, done)) = self.entries.lock().pop_front() else { return false };
        match what {
            LogAction::Refuse => done(Outcome::Refused),
            LogAction::Lose => done(Outcome::Unknown),
            LogAction::Commit => {
                let mut verdicts = Verdicts::default();
                {
                    let mut applied = self.applied.lock();
                    for c in &proposal.commands {
                        let head = &mut applied.0;
                        let applies =
                            chain::judge(head, TERM, &proposal, c.number, c.predecessor, &self.bugs);
                        if applies {
                            applied.1.insert(c.number, c.writes.clone());
                        }
                        verdicts.0.push(applies);
                    }
                }
                done(Outcome::Judged(verdicts));
            }
        }
        true
    }

    fn waiting(&self) -> usize {
        self.entries.lock().len()
    }
}

fn effect(of: u64) -> Effect {
    let mut writes = WriteBatch::new();
    writes.put(Space::Mvcc, b"n", &of.to_be_bytes());
    writes.into()
}

type Fates = Arc<Mutex<BTreeMap<u64, Fate>>>;

struct Test {
    script: Arc<Script>,
    proposer: Arc<RaftProposer>,
    fates: Fates,
}

impl Test {
    fn new(entries_in_flight_max: usize, bugs: Bugs) -> Test {
        let script = Arc::new(Script { bugs, ..Script::default() });
        let clock: Arc<dyn base::env::PhysicalClock> = Arc::new(ManualClock::default());
        let physical = clock.clone();
        let hybrid = hybrid_clock::Clock::in_memory(Arc::new(move || physical.wall()), Duration::ZERO);
        let lease = Arc::new(Lease::new(clock, hybrid, NodeId(1), Duration::from_secs(1)));
        let limits = Limits {
            entries_in_flight_max,
            entry_bytes_max: 1 << 20,
            company_wait_max: COMPANY_WAIT_MAX,
            heartbeat_wait_max: Duration::from_secs(1),
        };
        let proposer = RaftProposer::new(Parts {
            node: NodeId(1),
            term: TERM,
            log: script.clone(),
            env: testing::env(Blocking::Inline),
            lease,
            limits,
            metrics: Metrics::default(),
            laid: watch::Sender::default(),
        });
        Test { script, proposer, fates: Fates::default() }
    }

    fn propose(&self, id: u64) {
        self.propose_as(id, false);
    }

    fn propose_as(&self, id: u64, patient: bool) {
        let fates = self.fates.clone();
        let done = Done::new(move |fate| {
            assert_eq!(fates.lock().insert(id, fate), None, "a fate is reported once");
        });
        self.proposer.propose(Effect { patient, ..effect(id) }, done);
    }

    fn fate(&self, id: u64) -> Option<Fate> {
        self.fates.lock().get(&id).copied()
    }

    /// The applied commands form a prefix-closed chain: each one was evaluated on top of all earlier ones. `over` has,
    /// for each proposed id, the ids that its evaluation saw.
    fn check(&self, over: &BTreeMap<u64, Vec<u64>>) -> Result<(), String> {
        let applied: Vec<u64> = {
            let applied = self.script.applied.lock();
            applied.1.values().map(|w| id_of(w)).collect()
        };
        for (i, id) in applied.iter().enumerate() {
            if over[id] != applied[..i] {
                return Err(format!(
                    "{id} was evaluated over {:?} but applied over {:?}",
                    over[id],
                    &applied[..i]
                ));
            }
        }
        for (id, fate) in self.fates.lock().iter() {
            let is_applied = applied.contains(id);
            if (*fate == Fate::Applied && !is_applied) || (*fate == Fate::NotApplied && is_applied) {
                return Err(format!("{id} was told {fate:?}, but applied: {is_applied}"));
            }
        }
        Ok(())
    }
}

fn id_of(writes: &[u8]) -> u64 {
    let batch = WriteBatch::from_bytes(writes).unwrap();
    match batch.iter().next() {
        Some(storage::Op::Put { value, .. }) => u64::from_be_bytes(value.try_into().unwrap()),
        other => panic!("{other:?}"),
    }
}

/// Runs one schedule. Proposes commands in groups of `wave`; after each group the next of `decisions` decides one
/// entry. At the end all remaining entries are committed. When a command is not applied, the evaluator drops the
/// effects in flight that it sees, and continues once the chain is quiet.
fn run(decisions: &[LogAction], wave: u64, in_flight: usize, bugs: Bugs) -> Result<(), String> {
    let test = Test::new(in_flight, bugs);
    let mut over = BTreeMap::new();
    let mut seen: Vec<u64> = Vec::new();
    let mut next = 1;
    let settle = |test: &Test, seen: &mut Vec<u64>| {
        let bad = seen.iter().any(|id| matches!(test.fate(*id), Some(Fate::NotApplied | Fate::Unknown)));
        if bad && *test.proposer.quiet.borrow() {
            seen.retain(|id| test.fate(*id) == Some(Fate::Applied));
        }
    };
    for what in decisions {
        for _ in 0..wave {
            over.insert(next, seen.clone());
            test.propose_as(next, next % 3 == 0);
            seen.push(next);
            next += 1;
        }
        test.script.decide(*what);
        settle(&test, &mut seen);
    }
    test.proposer.hurry();
    while test.script.decide(LogAction::Commit) {
        settle(&test, &mut seen);
    }
    if test.fates.lock().len() as u64 != next - 1 {
        return Err("some fates were never reported".into());
    }
    test.check(&over)
}

fn schedules() -> Vec<(Vec<LogAction>, u64, usize)> {
    let mut out = Vec::new();
    let choices = [LogAction::Refuse, LogAction::Commit, LogAction::Lose];
    for len in 1..=5u32 {
        for code in 0..3usize.pow(len) {
            let decisions: Vec<LogAction> = (0..len).map(|i| choices[code / 3usize.pow(i) % 3]).collect();
            for wave in 1..=2 {
                for in_flight in 1..=3 {
                    out.push((decisions.clone(), wave, in_flight));
                }
            }
        }
    }
    out
}

#[tokio::test(start_paused = true)]
async fn no_schedule_of_refusals_and_losses_applies_a_command_after_a_gap() {
    let all = schedules();
    assert!(all.len() > 2000);
    for (decisions, wave, in_flight) in all {
        if let Err(why) = run(&decisions, wave, in_flight, Bugs::default()) {
            panic!("{decisions:?} wave {wave} in flight {in_flight}: {why}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn planted_applying_in_spite_of_a_gap_is_found() {
    let bug = Bugs::planted(Bug::ApplyInSpiteOfGap);
    let found = schedules().iter().filter(|(d, w, f)| run(d, *w, *f, bug.clone()).is_err()).count();
    assert!(found > 0, "T6: no schedule finds the planted bug");
}

#[test]
fn commands_share_an_entry_while_others_are_in_flight() {
    let test = Test::new(1, Bugs::default());
    for id in 1..=5 {
        test.propose(id);
    }
    assert_eq!(test.script.waiting(), 1);
    test.script.decide(LogAction::Commit);
    assert_eq!(test.fate(1), Some(Fate::Applied));
    let sizes: Vec<usize> = test.script.entries.lock().iter().map(|(p, _)| p.commands.len()).collect();
    assert_eq!(sizes, [4], "the other commands share one entry");
}

#[tokio::test(start_paused = true)]
async fn a_deferrable_command_is_sent_with_the_next_one_or_after_a_pause_or_on_request() {
    let test = Test::new(4, Bugs::default());
    let sizes = || test.script.entries.lock().iter().map(|(p, _)| p.commands.len()).collect::<Vec<_>>();
    test.propose_as(1, true);
    test.propose_as(2, true);
    assert!(sizes().is_empty());
    test.propose(3);
    assert_eq!(sizes(), [3], "in the order of the chain");
    test.propose_as(4, true);
    test.proposer.hurry();
    assert_eq!(sizes(), [3, 1]);
    test.propose_as(5, true);
    assert_eq!(sizes(), [3, 1], "`hurry` was not called for this one");
    tokio::time::sleep(COMPANY_WAIT_MAX * 2).await;
    assert_eq!(sizes(), [3, 1, 1]);
    while test.script.decide(LogAction::Commit) {}
    assert!((1..=5).all(|id| test.fate(id) == Some(Fate::Applied)));
}

#[test]
fn a_refusal_fails_pending_commands_and_the_chain_continues_when_quiet() {
    let test = Test::new(2, Bugs::default());
    for id in 1..=4 {
        test.propose(id);
    }
    // 1 and 2 are in flight, 3 and 4 are pending.
    test.script.decide(LogAction::Refuse);
    assert_eq!(
        [1, 2, 3, 4].map(|id| test.fate(id)),
        [Some(Fate::NotApplied), None, Some(Fate::NotApplied), Some(Fate::NotApplied)]
    );
    assert!(!*test.proposer.quiet.borrow());
    test.propose(5);
    assert_eq!(test.fate(5), Some(Fate::NotApplied), "evaluated on top of an effect that will never exist");
    test.script.decide(LogAction::Commit);
    assert_eq!(test.fate(2), Some(Fate::NotApplied), "its predecessor is missing");
    assert!(*test.proposer.quiet.borrow());
    test.propose(6);
    test.script.decide(LogAction::Commit);
    assert_eq!(test.fate(6), Some(Fate::Applied));
}

#[test]
fn an_unknown_outcome_ends_the_incarnation() {
    let test = Test::new(1, Bugs::default());
    test.propose(1);
    test.propose(2);
    test.script.decide(LogAction::Lose);
    assert_eq!(test.fate(1), Some(Fate::Unknown));
    assert_eq!(test.fate(2), Some(Fate::NotApplied), "it was never handed to Raft");
    assert!(test.proposer.ended());
    test.propose(3);
    assert_eq!(test.fate(3), Some(Fate::NotApplied));
    assert!(!test.proposer.lease_covers(Timestamp::ZERO));
}

#[test]
fn a_dropped_entry_has_an_unknown_fate() {
    let test = Test::new(4, Bugs::default());
    test.propose(1);
    drop(test.script.entries.lock().pop_front());
    // The log dropped the callback, and with it the `Done`, which then reports `Unknown`. `Group::propose` does the
    // same itself.
    assert_eq!(test.fate(1), Some(Fate::Unknown));
}

#[test]
fn the_intent_resolver_is_notified_after_the_effect_can_be_read() {
    let test = Test::new(1, Bugs::default());
    let mut laid = test.proposer.parts.laid.subscribe();
    let propose = |lays| {
        let done = Done::new(|_| {});
        test.proposer.propose(Effect { lays, ..effect(1) }, done);
    };
    propose(true);
    assert!(
        !laid.has_changed().unwrap(),
        "a resolver that looked now would find nothing, and not look again"
    );
    assert!(test.script.decide(LogAction::Commit));
    assert!(laid.has_changed().unwrap(), "the effect can be read");
    laid.mark_unchanged();
    propose(false);
    assert!(test.script.decide(LogAction::Commit));
    assert!(!laid.has_changed().unwrap(), "there is nothing to resolve");
}
