//! Metrics of conflicts and their outcomes.

use base::metrics::{Counter, Registry};

/// The outcome of a conflict. The client sees all but `Settled`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The transaction was retried, and returned the same results.
    Settled,
    /// A retry would have returned other results.
    Differs,
    /// The transaction did something that cannot be replayed.
    Barred,
    /// It was retried too often, or for too long.
    Limit,
    /// A retry met another error.
    Failed,
}

/// The metrics.
pub struct ReplayCounters {
    read: Counter,
    commit: Counter,
    deadlock: Counter,
    settled: Counter,
    differs: Counter,
    barred: Counter,
    limit: Counter,
    failed: Counter,
    /// Reads that locked hot rows.
    pub guards: Counter,
    /// Table-wide gate locks taken.
    pub gates: Counter,
    /// Runs that locked the tables that they scan, after a conflict.
    pub tables: Counter,
}

impl ReplayCounters {
    pub(crate) fn new(registry: &Registry) -> ReplayCounters {
        let cause = |cause| {
            let help = "Conflicts that transactions of clients met, by where they were met.";
            registry.counter("sql_conflict_total", &[("cause", cause)], help)
        };
        let outcome = |outcome| {
            let help = "Outcomes of conflicts: all but the settled ones were returned to a client.";
            registry.counter("sql_conflict_outcome_total", &[("outcome", outcome)], help)
        };
        let guard = |what| {
            let help =
                "Locks on hot rows and on tables that were taken without being requested by a statement.";
            registry.counter("sql_guard_total", &[("what", what)], help)
        };
        ReplayCounters {
            read: cause("read"),
            commit: cause("commit"),
            deadlock: cause("deadlock"),
            settled: outcome("settled"),
            differs: outcome("differs"),
            barred: outcome("barred"),
            limit: outcome("limit"),
            failed: outcome("failed"),
            guards: guard("rows"),
            gates: guard("gate"),
            tables: registry.counter(
                "sql_locking_runs_total",
                &[],
                "Runs of transactions that locked the tables that they scan, after a conflict.",
            ),
        }
    }

    /// Counts a conflict. `at_commit`: a commit met it, not a read.
    pub fn met(&self, deadlock: bool, at_commit: bool) {
        match (deadlock, at_commit) {
            (true, _) => self.deadlock.inc(),
            (_, true) => self.commit.inc(),
            (_, false) => self.read.inc(),
        }
    }

    pub fn ended(&self, outcome: Outcome) {
        match outcome {
            Outcome::Settled => {
                base::sometimes!("a conflict was settled by a retry");
                self.settled.inc();
            }
            Outcome::Differs => self.differs.inc(),
            Outcome::Barred => self.barred.inc(),
            Outcome::Limit => self.limit.inc(),
            Outcome::Failed => self.failed.inc(),
        }
    }
}
