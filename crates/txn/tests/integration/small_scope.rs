//! All orders of messages of two or three small transactions, with at most one or two faults.
//!
//! Each transaction has its own coordinator, as if on a separate node. All of them use real ranges over a log in
//! memory. A message waits until the driver delivers it. If several messages wait, or a fault is possible, the driver
//! chooses. The search goes through all choices, depth first, and starts again for each run. If a scenario has more
//! runs than fit into a minute, the search stops at a limit, and the remaining runs are random, from a fixed seed.
//!
//! After each run: the committed transactions are equal to some serial order that is consistent with real time.
//! Acknowledged writes are present, and refused writes are not. No client was told "aborted" before ABORTED was
//! durable (T11).

mod run;
mod serial;

use base::exhaustive::Choices;
use range::planted;
use txn::planted::{Bug, plant};

/// A step of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Op {
    Read(&'static str),
    Scan(&'static str, &'static str),
    Write(&'static str),
    /// Lock this key, read its newest version, and write it.
    Change(&'static str),
    /// Write this key only if the last read found no value: "go home if the other doctor is on call".
    WriteIfUnset(&'static str),
    /// A read that does not go into the read set.
    Peek(&'static str),
    /// If the last read found no value, this key is known to have none either, since both are always written
    /// together. It goes into the read set, like a cached descriptor.
    Recall(&'static str),
    /// Must be the first step: the transaction begins some time after the others.
    Late,
    Savepoint,
    /// Roll back to the savepoint. Reads since then still count.
    RollBack,
}
use Op::*;

type Program = &'static [Op];

struct Scenario {
    name: &'static str,
    /// The start keys of the ranges.
    cuts: &'static [&'static str],
    txns: &'static [Program],
    /// The number of faults in one run.
    faults: u32,
    /// The range is split here at some time.
    split: Option<&'static str>,
    /// Intents of decided transactions are resolved during the run, and not only after it.
    cleans: bool,
    /// Effects wait in the logs of their ranges until the driver applies them.
    logs: bool,
    /// The faults include new leaseholders.
    restarts: bool,
    /// The clock of this transaction's node is behind by the largest allowed offset.
    slow: Option<usize>,
    /// At some time, all records of aborted transactions are old enough, and are removed.
    forgets: bool,
}

const TWO: &[&str] = &["b"];

/// One range, one fault.
const PLAIN: Scenario = Scenario {
    name: "",
    cuts: &[],
    txns: &[],
    faults: 1,
    split: None,
    cleans: false,
    logs: false,
    restarts: false,
    slow: None,
    forgets: false,
};

const SCENARIOS: &[Scenario] = &[
    Scenario { name: "lost update", txns: &[&[Read("a"), Write("a")], &[Read("a"), Write("a")]], ..PLAIN },
    Scenario { name: "one writes blindly", txns: &[&[Write("a")], &[Read("a"), Write("a")]], ..PLAIN },
    Scenario {
        name: "write skew in one range",
        txns: &[&[Read("b"), WriteIfUnset("a")], &[Read("a"), WriteIfUnset("b")]],
        ..PLAIN
    },
    Scenario {
        name: "write skew over two ranges",
        cuts: TWO,
        txns: &[&[Read("b"), WriteIfUnset("a")], &[Read("a"), WriteIfUnset("b")]],
        ..PLAIN
    },
    Scenario {
        name: "phantom",
        txns: &[&[Scan("a", "c"), WriteIfUnset("a")], &[Scan("a", "c"), WriteIfUnset("b")]],
        ..PLAIN
    },
    Scenario {
        name: "blind writes over two ranges",
        cuts: TWO,
        txns: &[&[Write("a"), Write("b")], &[Write("b"), Write("a")]],
        ..PLAIN
    },
    Scenario {
        name: "read skew over two ranges",
        cuts: TWO,
        txns: &[&[Write("a"), Write("b")], &[Read("a"), Read("b")]],
        ..PLAIN
    },
    Scenario {
        name: "late reader over two ranges",
        cuts: TWO,
        txns: &[&[Write("a"), Write("b")], &[Late, Read("a"), Read("b")]],
        ..PLAIN
    },
    Scenario {
        name: "late reader with a slow clock",
        txns: &[&[Write("a")], &[Late, Read("a")]],
        slow: Some(1),
        ..PLAIN
    },
    Scenario {
        name: "read and write over two ranges",
        cuts: TWO,
        txns: &[&[Read("a"), Write("a"), Write("b")], &[Read("b"), Write("a")]],
        ..PLAIN
    },
    Scenario {
        name: "two that are always written together",
        cuts: &["b", "c"],
        txns: &[&[Read("c"), Write("a"), Write("b")], &[Late, Peek("a"), Recall("b"), Write("c")]],
        ..PLAIN
    },
    Scenario {
        name: "long fork",
        cuts: TWO,
        txns: &[&[Write("a")], &[Write("b")], &[Read("a"), Read("b")]],
        ..PLAIN
    },
    Scenario {
        name: "read-only anomaly",
        txns: &[&[Read("a"), Read("b"), Write("a")], &[Read("b"), Write("b")], &[Read("a"), Read("b")]],
        faults: 0,
        ..PLAIN
    },
    Scenario {
        name: "a split under a commit",
        cuts: &["c"],
        txns: &[&[Write("a"), Write("b"), Write("c")], &[Read("a"), Read("b"), Read("c")]],
        split: Some("b"),
        ..PLAIN
    },
    Scenario {
        name: "three of everything, and a split",
        cuts: &["c"],
        txns: &[
            &[Read("a"), Write("b"), Write("c")],
            &[Read("b"), Write("c"), Write("a")],
            &[Read("c"), Write("a"), Write("b")],
        ],
        split: Some("b"),
        ..PLAIN
    },
    Scenario {
        name: "a read elsewhere, and a coordinator that is gone",
        cuts: &["b", "c"],
        txns: &[&[Read("c"), Write("a"), Write("b")], &[Read("a"), Write("c")]],
        ..PLAIN
    },
    Scenario {
        name: "hot rows over two ranges",
        cuts: TWO,
        txns: &[&[Write("b"), Change("a")], &[Change("a")]],
        ..PLAIN
    },
    Scenario {
        name: "clean-up after a commit over two ranges",
        cuts: TWO,
        txns: &[&[Write("a"), Write("b")], &[Late, Read("a"), Read("b")]],
        cleans: true,
        ..PLAIN
    },
    Scenario {
        name: "a record that is removed",
        cuts: TWO,
        txns: &[&[Write("a"), Write("b")], &[Read("b")]],
        forgets: true,
        ..PLAIN
    },
    Scenario {
        name: "new leaseholders",
        cuts: TWO,
        txns: &[&[Write("a"), Write("b")], &[Late, Read("a"), Read("b")]],
        restarts: true,
        ..PLAIN
    },
    Scenario {
        name: "answers that depend on log entries",
        txns: &[&[Write("a")], &[Read("a"), Write("a")]],
        faults: 2,
        logs: true,
        restarts: true,
        ..PLAIN
    },
    Scenario {
        name: "savepoint",
        cuts: TWO,
        txns: &[&[Savepoint, Read("b"), RollBack, WriteIfUnset("a")], &[Read("a"), WriteIfUnset("b")]],
        faults: 0,
        ..PLAIN
    },
];

/// Runs a scenario at most `runs_max` times. Returns the number of runs, and the first failure.
fn explore(scenario: &Scenario, runs_max: usize) -> (usize, Option<String>) {
    let (runs, failure) = Choices::explore(runs_max, |choices, told| run::run(scenario, choices, told));
    (runs, failure.map(|what| format!("{}: {what}", scenario.name)))
}

fn scenario(name: &str) -> &'static Scenario {
    SCENARIOS.iter().find(|s| s.name == name).expect("a scenario of that name")
}

#[test]
fn every_order_with_one_fault_is_serial() {
    let mut total = 0;
    for scenario in SCENARIOS {
        let start = tokio::time::Instant::now();
        let (runs, failure) = explore(scenario, 4_000);
        println!("{}: {runs} runs {:?}", scenario.name, start.elapsed());
        assert!(failure.is_none(), "{}", failure.unwrap_or_default());
        total += runs;
    }
    assert!(total > 10_000, "only {total} runs");
}

fn finds(names: &[&str]) -> bool {
    names.iter().any(|name| explore(scenario(name), 40_000).1.is_some())
}

fn catches(bug: Bug, names: &[&str]) {
    let planted = plant(bug);
    assert!(finds(names), "{bug:?} was not detected");
    drop(planted);
}

/// The same for a bug planted in crate `range`.
fn catches_below(bug: planted::Bug, names: &[&str]) {
    let planted = planted::plant(bug);
    assert!(finds(names), "{bug:?} was not detected");
    drop(planted);
}

#[test]
fn sees_reads_that_are_not_validated() {
    catches(Bug::ForgetReads, &["lost update"]);
    catches(Bug::ForgetReads, &["write skew over two ranges"]);
}

#[test]
fn sees_a_snapshot_that_moves_blindly() {
    catches(
        Bug::RefreshBlindly,
        &["read skew over two ranges", "read-only anomaly", "write skew in one range"],
    );
}

#[test]
fn sees_an_unknown_outcome_taken_for_a_failure() {
    catches(Bug::UnknownIsFailed, &["lost update"]);
}

#[test]
fn sees_an_abort_that_is_told_before_it_is_durable() {
    catches(Bug::AbortUnrecorded, &["blind writes over two ranges", "read and write over two ranges"]);
}

#[test]
fn sees_a_prepare_above_c_taken_for_one_at_c() {
    catches(Bug::IgnorePrepareTs, &["late reader over two ranges"]);
}

#[test]
fn sees_a_careless_recovery() {
    catches(Bug::RecoverCarelessly, &["blind writes over two ranges"]);
}

#[test]
fn sees_intents_that_go_before_the_record_is_final() {
    catches(Bug::ResolveUnrecorded, &["clean-up after a commit over two ranges"]);
}

#[test]
fn sees_a_staging_before_the_validation() {
    catches(Bug::StageUnvalidated, &["a read elsewhere, and a coordinator that is gone"]);
}

#[test]
fn sees_a_later_staging_with_reads_of_before() {
    catches(Bug::RestageUnvalidated, &["read and write over two ranges", "three of everything, and a split"]);
}

#[test]
fn sees_an_id_that_is_used_again() {
    catches(Bug::ReuseTxnId, &["blind writes over two ranges", "lost update"]);
}

#[test]
fn sees_reads_forgotten_with_a_savepoint() {
    catches(Bug::SavepointForgetsReads, &["savepoint"]);
}

#[test]
fn sees_writes_over_foreign_intents() {
    catches_below(planted::Bug::OverwriteForeignIntent, &["blind writes over two ranges"]);
}

#[test]
fn sees_commits_that_ranges_do_not_validate() {
    catches_below(planted::Bug::SkipValidation, &["lost update"]);
    catches_below(planted::Bug::SkipValidation, &["write skew over two ranges"]);
}

#[test]
fn sees_writes_below_reads() {
    catches_below(planted::Bug::IgnoreTsCache, &["read skew over two ranges"]);
    catches_below(planted::Bug::ValidateWithoutBump, &["write skew over two ranges"]);
}

#[test]
fn sees_an_intent_that_is_written_over_before_the_record_is_final() {
    catches_below(planted::Bug::TakeStagingForCommitted, &["hot rows over two ranges"]);
}

#[test]
fn sees_intents_below_the_snapshot_that_do_not_count() {
    catches_below(planted::Bug::IntentsOnlyAboveReadTs, &["two that are always written together"]);
}

#[test]
fn sees_a_read_without_uncertainty() {
    catches_below(planted::Bug::IgnoreUncertainty, &["late reader with a slow clock"]);
}

#[test]
fn sees_a_record_that_changes_without_comparing() {
    catches_below(planted::Bug::RecordWithoutCompare, &["read skew over two ranges"]);
}

#[test]
fn sees_a_recovery_that_leaves_room_for_the_missing_prepare() {
    catches_below(planted::Bug::RecoverWithoutBump, &["late reader over two ranges"]);
    catches_below(planted::Bug::RecoverWithOwner, &["late reader over two ranges"]);
}

#[test]
fn sees_a_record_that_comes_back() {
    // Deadlines prevent it too, so switch them off.
    let _no_deadlines = planted::plant(planted::Bug::IgnoreDeadline);
    assert!(!finds(&["a record that is removed"]), "the threshold is enough");
    catches_below(planted::Bug::RemoveRecordWithoutThreshold, &["a record that is removed"]);
}

#[test]
fn sees_a_new_leaseholder_that_forgets_what_was_read() {
    catches_below(planted::Bug::ForgetLowWaterMark, &["new leaseholders"]);
}

#[test]
fn sees_a_commit_that_is_done_twice() {
    catches_below(planted::Bug::SkipFirstLook, &["one writes blindly"]);
}

#[test]
fn sees_answers_that_rest_on_what_is_lost() {
    catches_below(planted::Bug::AnswerFromUnapplied, &["answers that depend on log entries"]);
}
