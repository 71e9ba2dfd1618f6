//! What other code may do with the [`Transaction`] inside a [`Tx`].
//!
//! [`Tx`] must see each write, each request for a lock, and the rows that a statement reads. So it lends the
//! transaction mutably only for three named purposes. Everything else that changes the transaction is a method of
//! `Tx`. The list at the end has the methods to which `Tx` adds nothing.

use std::sync::Arc;

use base::{Key, Span, Timestamp};
use bytes::Bytes;
use proto::{BatchAnswer, BatchPage, BoxFuture, LockStrength};
use sql_eval::program::ColocatedJoin;
use txn::{
    DryRunKind, GuardMark, Isolation, OwnWrites, Read, RestartPoint, ScanOptions, SharedChecks,
    StatementMark, Transaction, WaitRefusal, WantedValues, WideReadRefusal,
};

use crate::transaction::Tx;

impl Tx {
    /// The transaction on keys, for questions about its state. No read, write or lock works through it.
    #[inline]
    pub fn txn(&self) -> &Transaction {
        &self.txn
    }

    /// For the records of the system, such as those of jobs and subscriptions. They belong to no table.
    pub fn system_keys(&mut self) -> &mut Transaction {
        &mut self.txn
    }

    /// For scans that measure or verify a table. They lock nothing, and do not count in [`Tx::usage`].
    pub fn uncounted_scans(&mut self) -> &mut Transaction {
        &mut self.txn
    }

    /// For the steps that prepare the commit, and decide what it validates.
    pub fn for_commit(&mut self) -> &mut Transaction {
        &mut self.txn
    }

    /// See [`Transaction::lock_unchanged`]. It never waits for a lock, so the postponed checks stay postponed. Call
    /// [`Tx::note_holds`] for the rows that it has locked.
    pub fn lock_unchanged(
        &mut self,
        keys: &[Key],
        strength: LockStrength,
        as_of: Timestamp,
        wanted: usize,
    ) -> impl Future<Output = txn::Result<Vec<bool>>> {
        self.keep_locks();
        self.txn.lock_unchanged(keys, strength, as_of, wanted)
    }

    /// See [`Transaction::commit_read_only`].
    #[inline]
    pub fn commit_read_only(self) {
        self.txn.commit_read_only();
    }
}

/// Gives [`Tx`] these methods of [`Transaction`].
macro_rules! pass_on {
    ($(fn $name:ident $(<$life:lifetime>)? (&$($own:lifetime)? mut self $(, $arg:ident: $ty:ty)*) $(-> $out:ty)?;)*) => {
        impl Tx {$(
            #[doc = concat!("See [`Transaction::", stringify!($name), "`].")]
            #[inline]
            pub fn $name $(<$life>)? (&$($own)? mut self $(, $arg: $ty)*) $(-> $out)? {
                self.txn.$name($($arg),*)
            }
        )*}
    };
}

// An operation belongs here only if it writes nothing, takes no lock and discards no write.
pass_on! {
    // Reads ahead. They count when an ordinary read uses them.
    fn want_row(&mut self, key: &Key) -> bool;
    fn want_scan(&mut self, span: &Span, options: &ScanOptions) -> bool;
    fn want_scans(&mut self, spans: &[Span], options: &ScanOptions) -> bool;
    fn want_duplicates(&mut self) -> bool;
    fn forget_wanted(&mut self);
    fn read_ahead(&mut self) -> BoxFuture<'_, bool>;
    fn read_first_pages(&mut self, span: &Span, later: &[Span], options: &ScanOptions) -> impl Future<Output = ()>;
    fn read_spans_ahead(&mut self, spans: &[Span], done: usize, options: &ScanOptions) -> impl Future<Output = ()>;
    fn scan_ahead<'a>(&'a mut self, spans: Vec<Span>, options: &'a ScanOptions) -> BoxFuture<'a, ()>;
    fn peek_row(&mut self, key: &Key) -> Option<Option<Bytes>>;
    fn knows_scan(&mut self, span: &Span, options: &ScanOptions) -> bool;
    fn begin_dry_run(&mut self, kind: DryRunKind);
    fn reset_rows_read(&mut self, rows_read: u64);
    fn end_dry_run(&mut self);

    // Which replicas serve the next reads.
    fn run_query(&mut self, expected_rows: u64);
    fn pause_query(&mut self);
    fn mark_ranges<'a>(&'a mut self, spans: &'a [Span]) -> BoxFuture<'a, ()>;

    // Reads that are not added to the usage of their tables.
    fn scan_keys(&mut self, span: Span, options: ScanOptions) -> impl Future<Output = txn::Result<Vec<Key>>>;
    fn join_colocated<'a>(&'a mut self, joins: &'a [Arc<ColocatedJoin>], byte_limit: u64)
        -> BoxFuture<'a, Vec<BatchAnswer<BatchPage>>>;
    fn fetch_values<'a>(&'a mut self, rows: &'a mut [(Key, Bytes)], wanted: &'a WantedValues, read: Read)
        -> BoxFuture<'a, txn::Result<()>>;
    fn fetch_locked_values<'a>(&'a mut self, rows: &'a mut [(Key, Bytes)], wanted: &'a WantedValues)
        -> BoxFuture<'a, txn::Result<()>>;
    fn taken_since(&mut self, keys: &[Key], own_writes: OwnWrites) -> impl Future<Output = Option<usize>>;
    fn require_snapshot_versions<'a>(&'a mut self, keys: &'a [Key]) -> BoxFuture<'a, txn::Result<()>>;

    // What the commit validates.
    fn add_read(&mut self, span: Span);
    fn record_used(&mut self, span: Span);
    fn assume_absent(&mut self, key: &Key) -> bool;
    fn forget_guards(&mut self, mark: GuardMark);
    fn guard_all_reads(&mut self);

    // Which snapshot and which own writes the next reads see.
    fn set_isolation(&mut self, level: Isolation);
    fn mark_statement(&mut self) -> StatementMark;
    fn resume_statement(&mut self, mark: StatementMark);
    fn restart_point(&mut self) -> RestartPoint;
    fn end_restarts(&mut self, point: RestartPoint);
    fn begin_check(&mut self) -> txn::Result<()>;
    fn begin_locking_check(&mut self) -> txn::Result<()>;
    fn end_check(&mut self);
    fn share_checks(&mut self) -> txn::Result<SharedChecks>;
    fn share_snapshot(&mut self) -> txn::Result<()>;
    fn end_shared_snapshot(&mut self);
    fn keep_fixed_snapshot(&mut self);
    fn work_in_present(&mut self) -> txn::Result<()>;
    fn return_to_kept_snapshot(&mut self);

    // Limits of later requests, and the end of locks that no statement has used.
    fn spill_beyond(&mut self, bytes: u64);
    fn admit_row(&mut self, bytes: usize, written_bytes: usize) -> txn::Result<()>;
    fn refuse_wide_reads(&mut self) -> WideReadRefusal;
    fn refuse_lock_waits(&mut self) -> WaitRefusal;
    fn reserve_unpacked(&mut self, cost: usize) -> bool;
    fn forget_claims_ahead(&mut self);
    fn end_locks_ahead(&mut self) -> impl Future<Output = ()>;
}
