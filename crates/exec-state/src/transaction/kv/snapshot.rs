//! The snapshot of a [`Tx`] between its statements, and what the functions of a session know about it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use base::Timestamp;
use datum::Result;
use parking_lot::Mutex;
use proto::BoxFuture;
use txn::{SnapshotRule, StatementMark};

use crate::node::Node;
use crate::transaction::Tx;
use crate::transaction::statement::CatalogQueries;

/// The read timestamp of a transaction, with what its functions have done with it.
pub type SharedSnapshot = txn::SharedView<SnapshotNotes>;

/// What the functions of a session have done with the snapshot of its transaction.
#[derive(Default)]
pub struct SnapshotNotes {
    /// Other transactions read at its timestamp too, so it must not move in later statements.
    pub is_exported: AtomicBool,
    /// See [`Tx::is_stale`].
    pub is_stale: AtomicBool,
    /// See [`Tx::fence_exported_snapshot`].
    is_fenced: AtomicBool,
    /// The exporting transaction will only read, so it can go on as one that reads the past.
    pub(crate) only_reads: AtomicBool,
    /// A function has returned its timestamp in the current statement.
    pub(crate) is_shown: AtomicBool,
    /// The last result of pg_current_snapshot(), with its timestamp.
    pub(crate) ids: Mutex<Option<(Timestamp, Arc<Vec<u8>>)>>,
    /// What the client has read of the catalog.
    pub(crate) catalog_queries: Mutex<CatalogQueries>,
}

impl Tx {
    /// The read timestamp.
    pub fn read_ts(&self) -> Timestamp {
        self.txn.snapshot_ts()
    }

    /// A statement begins.
    pub fn begin_statement(&mut self) -> Result<()> {
        let rule = self.txn.rules().snapshot;
        if self.snapshot.is_exported.load(Ordering::Relaxed) {
            match rule {
                SnapshotRule::Moving if self.snapshot.only_reads.load(Ordering::Relaxed) => {
                    self.txn.fix_snapshot();
                }
                SnapshotRule::Moving | SnapshotRule::Kept => self.txn.freeze_snapshot(),
                SnapshotRule::PerStatement => {}
            }
        }
        self.snapshot.is_shown.store(false, Ordering::Relaxed);
        self.reads.is_fresh = rule != SnapshotRule::Moving || self.txn.read_ts().is_none();
        Ok(self.txn.begin_statement()?)
    }

    /// A statement of a routine begins. It uses the shared snapshot, if there is one (W8).
    pub fn begin_routine_statement(&mut self) -> Result<()> {
        if !self.txn.has_shared_snapshot() {
            return self.begin_statement();
        }
        self.txn.begin_sharing_statement();
        Ok(())
    }

    /// Begins a statement for a step of the current one, after [`Tx::mark_statement`]. The notes about the snapshot
    /// remain those of the marked statement.
    pub fn begin_inner_statement(&mut self) -> txn::Result<()> {
        self.txn.begin_statement()
    }

    /// See [`txn::Transaction::return_to`]. Unlike [`Tx::return_to`], it takes nothing back.
    #[inline]
    pub fn return_to_statement(&mut self, mark: StatementMark) {
        self.txn.return_to(mark);
    }

    /// Moves the snapshot and the catalog forward to a causality token, which the clock has passed.
    pub async fn move_to_token(&mut self, token: Timestamp) -> Result<()> {
        if self.is_as_of() {
            self.txn.move_fixed_snapshot(token);
        } else {
            self.txn.return_to_kept_snapshot();
            self.txn.refresh(token).await?;
        }
        self.follow_catalog().await
    }

    /// A cursor reads long after DECLARE has returned. With an uncertainty interval, its snapshot would take in commits
    /// that the client knows to be later (RC1). But no client should wait for a distant region to rule that out.
    pub async fn take_cursor_snapshot(&mut self, node: &Node) -> Result<()> {
        if self.txn.rules().snapshot == SnapshotRule::PerStatement && !node.env.topology().is_distant() {
            self.txn.take_exact_snapshot(node.is_sole_gateway()).await?;
        }
        Ok(())
    }

    /// After the statement that has exported the snapshot: the work that keeps later commits out of it (T1a).
    pub fn fence_exported_snapshot(&mut self) -> Option<BoxFuture<'_, ()>> {
        if !self.snapshot.is_exported.load(Ordering::Relaxed)
            || self.snapshot.is_fenced.swap(true, Ordering::Relaxed)
        {
            return None;
        }
        Some(Box::pin(self.txn.coordinator().fence_commits()))
    }

    /// See [`txn::Transaction::renew_if_unread`].
    pub fn renew_if_unread(&mut self) -> Result<()> {
        if self.reads.has_unlisted || self.snapshot.is_exported.load(Ordering::Relaxed) {
            return Ok(());
        }
        Ok(self.txn.renew_if_unread()?)
    }

    /// Whether pg_current_snapshot() has described the snapshot.
    pub fn has_shown_ids(&self) -> bool {
        self.snapshot.ids.lock().is_some()
    }

    /// Moves the snapshot to the present. A kept snapshot stays, and only the catalog moves (SI4). Returns 40001 if
    /// something that the transaction has read has changed.
    pub async fn catch_up(&mut self) -> Result<()> {
        match self.txn.reads_kept_snapshot() {
            true => self.take_present_catalog().await,
            false => Ok(self.txn.catch_up().await?),
        }
    }

    /// [`Tx::catch_up`] for a caller that needs no newer catalog: at a kept snapshot it does nothing.
    pub fn catch_up_unless_kept(&mut self) -> impl Future<Output = txn::Result<()>> {
        self.txn.catch_up()
    }

    /// For SKIP LOCKED: moves the snapshot to now. If it cannot move, the statement continues with the old one.
    pub async fn catch_up_if_possible(&mut self) -> Result<()> {
        if self.reads.is_fresh {
            return Ok(());
        }
        match self.txn.catch_up().await {
            Err(error) if error.is_retryable() => Ok(()),
            moved => Ok(moved?),
        }
    }
}
