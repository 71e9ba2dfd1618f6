//! Chooses among the remedies for conflicts between transactions.
//!
//! | remedy | acts | chosen by |
//! |---|---|---|
//! | single row: the leaseholder runs the statement | before a conflict | [`Situation::sends_single_row`] |
//! | counters: the commit applies the increment | before | [`Situation::defers_counters`] |
//! | the queue: readers that will write take turns | before | [`Situation::read_locking`], then [`for_read`] |
//! | hot rows: a read locks its rows | before | [`Situation::read_locking`], then [`for_read`] |
//! | restart: one statement runs again | after | [`restarts_statement`] |
//! | replay: the transaction runs again | after | [`Situation::replays_again`] |
//! | escalation: a scan locks its table | before or after | [`Situation::locks_before_scan`], [`Situation::escalates`] |
//!
//! This module says which remedy a transaction should get, and does no I/O. The code of each remedy checks whether it
//! can serve the statement, for example whether a restart can undo all that the statement has done. A poor choice costs
//! time or ends in 40001, but never gives a wrong result, because the commit validates the transaction in any case.
//! `docs/internals/conflicts.md` explains the choices.

use crate::node::hot_rows::{GuardPlan, ReadLocking};

/// After this number of replays a transaction locks all rows that it reads by key, and defers no increments.
const PESSIMISTIC_AFTER: u32 = 4;
/// After this number of replays a short scan locks its table too, because the transaction would fail otherwise.
const SHORT_SCANS_ESCALATE_AFTER: u32 = 8;
/// Each restart follows a commit of another transaction. This only ends a statement that never gets its turn.
const RESTARTS_MAX: u32 = 1000;

/// The facts about a transaction on which the choices depend.
#[derive(Clone, Copy, Debug, Default)]
pub struct Situation {
    pub is_read_only: bool,
    pub isolation: txn::Isolation,
    /// The statement is the whole transaction.
    pub is_autocommit: bool,
    /// If the statement runs in a routine: the choice for the statement that has called it.
    pub caller: Option<ReadLocking>,
    /// The session's settings allow replays of transaction blocks.
    pub wants_replay: bool,
    /// The transaction has done something that cannot be replayed.
    pub is_replay_barred: bool,
    /// The transaction stays at an old snapshot, because its results would differ at a newer one.
    pub keeps_old_snapshot: bool,
    /// An earlier attempt has tried to commit deferred increments.
    pub has_sent_counters: bool,
    /// The number of replays so far.
    pub replays: u32,
    /// How many of these ran under table locks, and do not count towards the limit.
    pub escalated_replays: u32,
}

/// What a read by key does to prevent a conflict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadRemedy {
    /// It only reads.
    None,
    /// It waits for its turn among the transactions that will write the row back.
    Queue,
    /// It locks the rows, and before them the gate of their table if `gate` is set.
    Lock { gate: bool },
}

impl Situation {
    /// Whether a change of one row runs at the leaseholder, which commits it there. `is_whole_transaction` says that
    /// the transaction has done nothing else, and ends with this statement.
    pub fn sends_single_row(self, is_whole_transaction: bool) -> bool {
        is_whole_transaction && !self.is_read_only
    }

    /// Whether an attempt may leave its increments to the commit. After a failed commit it locks their rows (G4).
    pub fn defers_counters(self) -> bool {
        !self.has_sent_counters && self.replays < PESSIMISTIC_AFTER
    }

    /// Which rows a statement locks before it returns them.
    pub fn read_locking(self) -> ReadLocking {
        // Under READ COMMITTED, a row that was only shown causes no conflict.
        if self.is_read_only
            || !self.wants_replay
            || self.keeps_old_snapshot
            || !self.isolation.rules().validates_reads
        {
            ReadLocking::Nothing
        } else if let Some(of_caller) = self.caller {
            of_caller
        } else if self.replays >= PESSIMISTIC_AFTER {
            ReadLocking::All
        } else if self.is_autocommit {
            ReadLocking::Nothing
        } else {
            ReadLocking::Hot
        }
    }

    /// Whether a writing statement locks large tables before it scans them, because a conflict would go to the client.
    pub fn locks_before_scan(self) -> bool {
        self.caller.is_none() && (self.is_replay_barred || (!self.wants_replay && !self.is_autocommit))
    }

    /// After a conflict in a table that a writing statement has scanned: whether the next attempt locks the table.
    pub fn escalates(self, is_large_scan: bool) -> bool {
        is_large_scan || self.replays >= SHORT_SCANS_ESCALATE_AFTER
    }

    /// After a conflict that does not escalate: whether the transaction gets another replay.
    pub fn replays_again(self, replays_max: u32, is_overdue: bool) -> bool {
        self.replays.saturating_sub(self.escalated_replays) < replays_max && !is_overdue
    }
}

/// Chooses for one read by key. `hot` tells which locks recent conflicts suggest, and `writes_back` whether this is a
/// single row that the transaction will probably write. Both take a mutex, so they are called only if they matter.
pub fn for_read(
    read_locking: ReadLocking,
    hot: impl FnOnce() -> GuardPlan,
    writes_back: impl FnOnce() -> bool,
) -> ReadRemedy {
    match read_locking {
        ReadLocking::Nothing => ReadRemedy::None,
        ReadLocking::All => ReadRemedy::Lock { gate: false },
        ReadLocking::Hot => {
            let plan = hot();
            if plan.rows {
                ReadRemedy::Lock { gate: plan.gate }
            } else if writes_back() {
                ReadRemedy::Queue
            } else {
                ReadRemedy::None
            }
        }
    }
}

/// Whether a statement that has been restarted so often runs again after a conflict. Only a statement with a snapshot of
/// its own can, which is the case under READ COMMITTED. Otherwise the conflict leads to a replay.
pub fn restarts_statement(has_own_snapshot: bool, restarts: u32) -> bool {
    has_own_snapshot && restarts < RESTARTS_MAX
}

#[cfg(test)]
mod tests {
    use super::*;

    fn block(replays: u32) -> Situation {
        Situation { wants_replay: true, replays, ..Situation::default() }
    }

    #[test]
    fn remedies_get_stronger_with_the_replays() {
        let choices = |it: Situation| {
            (it.read_locking(), it.defers_counters(), it.escalates(false), it.replays_again(32, false))
        };
        assert_eq!(choices(block(3)), (ReadLocking::Hot, true, false, true));
        assert_eq!(choices(block(4)), (ReadLocking::All, false, false, true));
        assert_eq!(choices(block(8)), (ReadLocking::All, false, true, true));
        assert_eq!(choices(block(32)), (ReadLocking::All, false, true, false));
        assert!(Situation { escalated_replays: 1, ..block(32) }.replays_again(32, false));
    }

    #[test]
    fn a_transaction_without_replays_locks_tables_first() {
        assert!(!block(0).locks_before_scan());
        assert!(Situation { is_replay_barred: true, ..block(0) }.locks_before_scan());
        assert!(Situation { wants_replay: false, ..block(0) }.locks_before_scan());
    }

    #[test]
    fn a_hot_row_is_locked_and_not_queued_for() {
        let read = |situation: Situation, rows: bool, writes_back: bool| {
            for_read(situation.read_locking(), || GuardPlan { rows, gate: rows }, || writes_back)
        };
        assert_eq!(read(block(0), true, true), ReadRemedy::Lock { gate: true });
        assert_eq!(read(block(0), false, true), ReadRemedy::Queue);
        assert_eq!(read(block(0), false, false), ReadRemedy::None);
        assert_eq!(
            read(Situation { isolation: txn::Isolation::ReadCommitted, ..block(4) }, true, true),
            ReadRemedy::None
        );
    }
}
