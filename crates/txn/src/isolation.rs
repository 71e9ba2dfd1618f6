//! The isolation levels, and what each of them means for a read. No other module matches on the level.
//!
//! docs/internals/isolation.md shows the same tables, and has the invariants.

use proto::{LockOptions, LockStrength};

use crate::buffer::OwnWrites;
use crate::read::GetOptions;
use crate::read_committed::Statements;
use crate::transaction::Transaction;
use crate::view::{Pin, ReadMode};

/// The isolation level of a transaction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Isolation {
    /// SERIALIZABLE.
    #[default]
    Serializable,
    /// Snapshot isolation, which is PostgreSQL's REPEATABLE READ.
    Snapshot,
    /// READ COMMITTED.
    ReadCommitted,
}

/// What a level means. Callers ask for the rule that they depend on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rules {
    /// Which snapshot a statement reads.
    pub snapshot: SnapshotRule,
    /// The commit validates all reads. Otherwise it validates only [guards](crate::guards).
    pub validates_reads: bool,
    /// The check of a constraint reads the latest commits, and not the statement's snapshot.
    pub checks_latest: bool,
    /// A statement that has waited for a row keeps its snapshot, and then looks at the newest version of that row.
    /// Otherwise the snapshot moves past that version.
    pub rechecks_after_wait: bool,
}

/// Which snapshot a statement reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotRule {
    /// That of the transaction. It moves forward whenever that helps, and the earlier reads allow it.
    Moving,
    /// That of the transaction. It never moves.
    Kept,
    /// A new one.
    PerStatement,
}

impl Isolation {
    /// The rules of this level.
    pub const fn rules(self) -> Rules {
        let (snapshot, validates_reads, checks_latest, rechecks_after_wait) = match self {
            Isolation::Serializable => (SnapshotRule::Moving, true, false, false),
            Isolation::Snapshot => (SnapshotRule::Kept, false, true, true),
            Isolation::ReadCommitted => (SnapshotRule::PerStatement, false, true, true),
        };
        Rules { snapshot, validates_reads, checks_latest, rechecks_after_wait }
    }
}

/// Why a caller reads by key.
#[derive(Clone, Copy, Debug)]
pub enum Read {
    /// A query returns the rows, or computes from them.
    Query,
    /// A write depends on the rows.
    ForWrite,
    /// The statement changes or locks the rows.
    Lock(LockOptions),
    /// A constraint depends on the rows.
    ConstraintCheck,
    /// The same, and they must stay as they are, or are about to be changed.
    LockingCheck(LockOptions),
    /// A function returns what its own statement may have written, such as a large object.
    OwnData,
    /// The outcome of the transaction does not depend on the rows.
    Untracked(OwnWrites),
}

/// The timestamp at which a read happens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReadAt {
    /// The snapshot of the statement.
    Snapshot,
    /// Now. The snapshot of the statement stays where it is.
    Latest,
}

impl Rules {
    /// Whether the rule is [`SnapshotRule::Moving`].
    pub fn moves_snapshot(self) -> bool {
        self.snapshot == SnapshotRule::Moving
    }

    /// Whether the rule is [`SnapshotRule::Kept`].
    pub fn keeps_snapshot(self) -> bool {
        self.snapshot == SnapshotRule::Kept
    }

    /// Where such a read happens, which own writes it sees, and whether the commit validates it.
    pub(crate) fn of(self, read: Read) -> (ReadAt, GetOptions) {
        let of_check = if self.checks_latest { ReadAt::Latest } else { ReadAt::Snapshot };
        let unless_kept = if self.keeps_snapshot() { ReadAt::Snapshot } else { of_check };
        let before = GetOptions::default();
        let now = GetOptions { own_writes: OwnWrites::All, ..before };
        match read {
            Read::Query => (ReadAt::Snapshot, GetOptions { plain: true, ..before }),
            Read::ForWrite => (ReadAt::Snapshot, before),
            Read::Lock(lock) => (ReadAt::Snapshot, GetOptions { lock: Some(lock), ..before }),
            Read::ConstraintCheck => (of_check, now),
            Read::LockingCheck(lock) => {
                // The caller is about to change these rows, unless it only keeps their keys (SI2).
                let at = if lock.strength == LockStrength::KeyShare { of_check } else { unless_kept };
                (at, GetOptions { lock: Some(lock), ..now })
            }
            Read::OwnData => (unless_kept, now),
            Read::Untracked(own_writes) => {
                (ReadAt::Snapshot, GetOptions { own_writes, untracked: true, ..before })
            }
        }
    }
}

/// The level of a transaction, and the state that its rules need.
#[derive(Default)]
pub(crate) struct Level {
    /// Snapshot isolation runs as READ COMMITTED until it takes its snapshot, and after it has given it up.
    pub in_effect: Isolation,
    pub pin: Option<Pin>,
    pub mode: ReadMode,
    /// `None` under SERIALIZABLE.
    pub statements: Option<Box<Statements>>,
    /// See [`Transaction::has_lost_row`].
    pub has_lost_row: bool,
}

impl Transaction {
    /// Chooses the isolation level. Call it before the transaction reads or writes. A transaction that reads the past
    /// keeps its one snapshot.
    ///
    /// Snapshot isolation begins with [`Transaction::keep_snapshot`].
    pub fn set_isolation(&mut self, level: Isolation) {
        let is_weak = level != Isolation::Serializable && !self.is_fixed() && !self.is_replaying_shown();
        if is_weak == self.level.statements.is_some() {
            return;
        }
        let began = self.read_ts();
        self.level.in_effect = if is_weak { Isolation::ReadCommitted } else { Isolation::Serializable };
        self.level.statements = is_weak.then(|| Box::new(Statements::begun_at(began)));
        // Binding a statement may have added some.
        let since = began.filter(|_| is_weak);
        self.guards.leased_since = since.map_or_else(Vec::new, |since| vec![since; self.leased_count()]);
    }

    /// The rules for the current statement. One that [guards all reads](Transaction::guard_all_reads) checks and waits
    /// as under SERIALIZABLE.
    pub fn rules(&self) -> Rules {
        let rules = self.level.in_effect.rules();
        match &self.level.statements {
            Some(statements) if statements.guards_all() => {
                Rules { checks_latest: false, rechecks_after_wait: false, ..rules }
            }
            _ => rules,
        }
    }

    /// Whether the commit validates this statement's plain reads too.
    pub fn validates_statement(&self) -> bool {
        self.level.statements.as_ref().is_none_or(|statements| statements.guards_all())
    }

    /// Whether all its statements read the snapshot of [`Transaction::keep_snapshot`].
    pub fn keeps_snapshot(&self) -> bool {
        self.level.in_effect == Isolation::Snapshot
    }

    /// Snapshot isolation begins, or ends for the last steps before the commit.
    pub(crate) fn set_keeps_snapshot(&mut self, is_kept: bool) {
        if self.level.statements.is_some() {
            self.level.in_effect = if is_kept { Isolation::Snapshot } else { Isolation::ReadCommitted };
        }
    }
}

#[cfg(test)]
mod tests {
    use proto::LockWait;

    use super::*;

    #[test]
    fn only_checks_leave_the_snapshot_and_only_at_the_weaker_levels() {
        use ReadAt::{Latest, Snapshot};
        let lock = |strength| LockOptions::new(strength, LockWait::SkipLocked);
        let table = [
            (Read::Query, [Snapshot, Snapshot, Snapshot]),
            (Read::ForWrite, [Snapshot, Snapshot, Snapshot]),
            (Read::Lock(lock(LockStrength::Update)), [Snapshot, Snapshot, Snapshot]),
            (Read::Untracked(OwnWrites::All), [Snapshot, Snapshot, Snapshot]),
            (Read::ConstraintCheck, [Snapshot, Latest, Latest]),
            (Read::LockingCheck(lock(LockStrength::KeyShare)), [Snapshot, Latest, Latest]),
            (Read::LockingCheck(lock(LockStrength::Update)), [Snapshot, Snapshot, Latest]),
            (Read::OwnData, [Snapshot, Snapshot, Latest]),
        ];
        let levels = [Isolation::Serializable, Isolation::Snapshot, Isolation::ReadCommitted];
        for (read, expected) in table {
            assert_eq!(levels.map(|level| level.rules().of(read).0), expected, "{read:?}");
        }
    }
}
