//! Table locks for statements that scan and write, so that they finish beside other writers (K8).
//!
//! ```text
//!   run 1   scan ─────────────── write ✗ a writer has changed the table
//!   run 2   lock the large tables ─ open writers end ─ scan ─────────────── write ─ COMMIT
//!           └──────────────────── new writers wait, readers go on ────────────────────┘
//! ```
//! The locks only prevent conflicts: the commit validates all reads as ever. So they need no barrier, and the wait for
//! open writers has a limit. Each one that remains can defeat the statement once.

use std::time::Duration;

use catalog::{DescriptorId, TableDescriptor};
use datum::Result;
use exec_operators::SHORT_DRAIN;
use exec_state::basics::error::conflict_of;
use exec_state::basics::table_key::storage_of;
use exec_state::transaction::table_locks::{Fence, Locker, Mode, Wait};
use exec_state::transaction::table_usage::RowCounts;
use exec_state::transaction::{ReadsAt, Tx};
use sql::plan::{KeyBounds, PlanKind, Query};
use sql::{Statement, StatementKind};
use sql_eval::Expr;
use txn::ScanOptions;

use crate::session::Session;
use crate::session::portal::Bound;

/// A scan of fewer rows than this never leads to a table lock: it is the search for one row.
const SHORT_READ: u64 = 10;
/// How long a transaction that holds nothing else waits for the open writers of a table.
const DRAIN: Duration = Duration::from_secs(1);
/// An end for runs under table locks, in case a node does not keep its writers out.
const UNCOUNTED_RUNS_MAX: u32 = 100;

base::threshold! {
    /// A writing statement that reads this many rows of a table locks the table after a conflict.
    LARGE_READ: u64 = 1_000, Count "contention.escalation_read_rows", drawn 2..=64;
    /// A statement that writes this many rows of a table locks the table after a conflict.
    LARGE_WRITE: u64 = 10_000, Count "contention.escalation_written_rows", drawn 2..=64;
    /// In a block, a writing statement that scans a whole table of this many rows locks it before any conflict.
    EAGER_READ: u64 = 10_000, Count "contention.escalation_eager_rows", drawn 2..=256;
}

/// What a transaction has learnt about its statements. It outlasts the attempts.
#[derive(Default)]
pub(in crate::session) struct Escalation {
    /// For each table, the greatest counts of a statement that writes.
    tables: Vec<RowCounts>,
    /// The locks that each further attempt takes first, in the order of the tables' ids.
    locks: Vec<(DescriptorId, Mode)>,
    /// The runs that do not count towards the limits of replay.
    pub uncounted_runs: u32,
}

fn is_large(counts: &RowCounts) -> bool {
    counts.read >= LARGE_READ.get() || counts.written >= LARGE_WRITE.get()
}

impl Escalation {
    fn note(&mut self, counts: RowCounts) {
        match self.tables.iter_mut().find(|known| known.storage == counts.storage) {
            Some(known) => {
                known.read = known.read.max(counts.read);
                known.written = known.written.max(counts.written);
            }
            None => self.tables.push(counts),
        }
    }
}

impl Session {
    /// A statement of the client begins.
    pub(in crate::session) fn begin_usage(&mut self) {
        if let Some(tx) = &mut self.tx {
            tx.usage.clear();
            // An error or a LIMIT may have left them.
            (tx.reads.watched, tx.reads.has_guessed_keys) = (None, false);
        }
    }

    /// A statement begins to run, possibly in a routine. It may conflict before its first write.
    pub(in crate::session) fn expect_writes(&mut self, kind: StatementKind) {
        use StatementKind::{Ddl, Delete, Insert, Merge, Update};
        if let (Insert | Update | Delete | Merge | Ddl(_), Some(tx)) = (kind, &mut self.tx) {
            tx.usage.is_writing = true;
        }
    }

    /// Remembers the tables that the current statement has scanned so far, if it writes. Returns whether it must call
    /// [`Session::secure_result`] at its end.
    pub(in crate::session) fn note_usage(&mut self) -> bool {
        let Some(tx) = &self.tx else { return false };
        let mut has_scanned = false;
        for counts in tx.usage.of_writer() {
            // READ COMMITTED does not validate the scan of a table that is only read.
            if (counts.read >= SHORT_READ || is_large(counts))
                && (counts.written > 0 || tx.txn().rules().validates_reads)
            {
                self.log.escalation.note(*counts);
                has_scanned |= counts.read >= LARGE_READ.get();
            }
        }
        has_scanned && !self.autocommit && tx.txn().has_writes() && tx.txn().rules().validates_reads
    }

    /// After a conflict: decides whether the next run locks tables. Such a run does not count towards the limits.
    pub(in crate::session) fn escalate(&mut self, error: &datum::Error) -> bool {
        self.note_usage();
        let Some(txn::Error::Conflict { key, .. } | txn::Error::Deadlock { key }) = conflict_of(error) else {
            return false;
        };
        let (tables, lost_in) = (&self.log.escalation.tables, storage_of(key));
        let Some(lost) = tables.iter().find(|counts| Some(counts.storage) == lost_in) else { return false };
        if !self.situation().escalates(is_large(lost)) || self.shared.is_read_only() {
            return false;
        }
        let wanted: Vec<RowCounts> = tables
            .iter()
            .filter(|it| it.storage == lost.storage || it.read >= LARGE_READ.get())
            .copied()
            .collect();
        let more = self.locks_for(&wanted);
        if more.is_empty() {
            return false;
        }
        base::sometimes!("a statement locked the tables that it scans");
        self.node.counters.replays.tables.inc();
        let escalation = &mut self.log.escalation;
        escalation.locks.extend(more);
        escalation.locks.sort_by_key(|(table, mode)| (*table, *mode != Mode::Exclusive));
        escalation.locks.dedup_by_key(|(table, _)| *table);
        if escalation.uncounted_runs == UNCOUNTED_RUNS_MAX {
            return false;
        }
        escalation.uncounted_runs += 1;
        true
    }

    /// Before a statement or a transaction runs again: takes the locks that [`Session::escalate`] has chosen, and waits
    /// for the writers that remain.
    pub(in crate::session) async fn take_escalated_locks(&mut self) -> Result<()> {
        let locks = self.log.escalation.locks.clone();
        if locks.is_empty() {
            return Ok(());
        }
        let mut between;
        let tx = match &mut self.tx {
            Some(tx) => tx,
            None => {
                // Two transactions that both kept their weak locks would wait for each other.
                self.shared.table_locks.release_weak();
                // The next attempt begins with its first step, which may choose another isolation level.
                let begun = Tx::begin(&self.node.catalog, &self.memory, self.first_attempt, ReadsAt::Now);
                between = Box::pin(begun).await?;
                &mut between
            }
        };
        let mut locker = Locker { node: &self.node, shared: &self.shared, tx };
        Box::pin(locker.lock(&locks, Wait::Drain(DRAIN), Fence::Never)).await.map(drop)
    }

    /// Before a large statement in a block tells its number of rows. A replay at COMMIT would have to find the same
    /// number, which it seldom does in a busy table. So the conflict must show now, or be prevented.
    pub(in crate::session) async fn secure_result(&mut self) -> Result<()> {
        let usage = self.parts()?.0.usage.of_writer().to_vec();
        let unlocked = |session: &Session, is_wanted: fn(&RowCounts) -> bool| {
            let mut locks = session.locks_for(&usage.iter().copied().filter(is_wanted).collect::<Vec<_>>());
            locks.retain(|(table, _)| !session.shared.keeps_writers_out(*table));
            locks
        };
        if self.shared.is_read_only() || unlocked(self, |it| it.read >= LARGE_READ.get()).is_empty() {
            return Ok(());
        }
        // Any write to such a table would defeat the transaction, so the lock holds up no writer in vain.
        let eager = unlocked(self, |it| it.is_scanned_whole && it.read >= EAGER_READ.get());
        if eager.is_empty() {
            return Ok(self.parts()?.0.catch_up_unless_kept().await?);
        }
        self.locker()?.lock(&eager, Wait::Drain(SHORT_DRAIN), Fence::Never).await.map(drop)
    }

    /// In a transaction that has only one attempt: locks the tables of which a writing statement will scan many rows.
    pub(in crate::session) async fn lock_before_scan(&mut self, bound: &Bound) -> Result<()> {
        let query: &Query = match (&bound.statement, bound.query.as_deref()) {
            (Some(Statement::CreateTableAs(create)), _) if create.with_data => &create.query,
            (Some(Statement::Refresh(refresh)), _) if refresh.with_data => {
                if self.refreshes_beside_writers(refresh).await? {
                    return Ok(());
                }
                &refresh.query
            }
            (_, Some(query))
                if query.writes && query.nodes().iter().any(|it| it.written_table().is_some()) =>
            {
                query
            }
            _ => return Ok(()),
        };
        if self.shared.is_read_only() || !self.parts()?.0.txn().rules().validates_reads {
            return Ok(());
        }
        let mut locks = Vec::new();
        for node in query.nodes() {
            let PlanKind::Scan(scan) = &node.kind else { continue };
            let limit = match &scan.limit {
                Some(Expr::Const(limit, _)) => limit.as_i64().map(i64::unsigned_abs),
                _ => scan.first_rows,
            };
            if scan.bounds.iter().any(KeyBounds::is_whole)
                && !scan.skips_locked
                && scan.search.is_none()
                && limit.is_none_or(|rows| rows >= LARGE_READ.get())
                && !self.shared.keeps_writers_out(scan.table.id)
                && self.has_many_rows(&scan.table).await?
            {
                locks.push((scan.table.id, self.mode_for(scan.table.id, false)));
            }
        }
        if locks.is_empty() {
            return Ok(());
        }
        locks.sort_by_key(|(table, _)| *table);
        self.locker()?.lock(&locks, Wait::Drain(DRAIN), Fence::Never).await.map(drop)
    }

    /// Statistics may be missing or old, so this looks.
    async fn has_many_rows(&mut self, table: &TableDescriptor) -> Result<bool> {
        if table.indexes.is_empty() {
            return Ok(false);
        }
        let (tx, _) = self.parts()?;
        let mut spans = table.row_spans().to_vec();
        let mut missing = LARGE_READ.get();
        // The shards share the limit. Those that have filled their share continue in the next round.
        while missing > 0 && !spans.is_empty() {
            let row_limit = missing.div_ceil(spans.len() as u64);
            let share = ScanOptions { row_limit, untracked: true, ..ScanOptions::default() };
            if spans.len() > 1 {
                tx.want_scans(&spans, &share);
                tx.read_ahead().await;
            }
            for span in std::mem::take(&mut spans) {
                let keys = tx.scan_keys(span.clone(), share.clone()).await?;
                missing = missing.saturating_sub(keys.len() as u64);
                if let Some(last) = keys.last().filter(|_| keys.len() as u64 >= row_limit) {
                    spans.push(base::Span::new(last.next(), span.end));
                }
            }
        }
        Ok(missing == 0)
    }

    /// The locks for those of these tables that other sessions can see, in the order of their ids.
    fn locks_for(&self, wanted: &[RowCounts]) -> Vec<(DescriptorId, Mode)> {
        let catalog = self.node.catalog.latest();
        let lock = |table: &std::sync::Arc<TableDescriptor>| {
            let counts = wanted.iter().find(|counts| counts.storage == table.storage_id)?;
            Some((table.id, self.mode_for(table.id, counts.written > 0)))
        };
        let shared =
            catalog.tables(self.shared.database).filter(|it| Some(it.schema) != self.shared.temporary());
        let mut locks: Vec<_> = shared.filter_map(lock).collect();
        locks.sort_by_key(|(table, _)| *table);
        locks
    }

    /// Two transactions that share a table and then write it would deadlock.
    fn mode_for(&self, table: DescriptorId, is_written: bool) -> Mode {
        let writes = is_written || self.shared.table_locks.holds(table.0, Mode::RowExclusive);
        if writes { Mode::Exclusive } else { Mode::Share }
    }
}
