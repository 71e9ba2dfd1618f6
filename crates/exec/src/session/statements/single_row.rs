//! Sends a [program](exec_operators::RowProgram) that changes one row to the leaseholder, which runs and commits it. Only
//! as a transaction of its own. Under contention such changes queue at the leaseholder and never fail.

use std::sync::Arc;

use base::{Key, Span};
use datum::error::sqlstate;
use datum::{Batch, Error, Result};
use exec_state::basics::api::Completion;
use exec_state::basics::error::from_commit;
use exec_state::node::stored_catalog;
use exec_state::session::counters::{RowChange, ScanTarget};
use exec_state::transaction::Tx;
use exec_state::transaction::table_locks::WeakLocks;
use sql::StatementKind;
use sql::plan::PlanKind;
use sql_eval::RowUpdate;
use txn::UpdateOptions;

use crate::session::output::Output;
use crate::session::portal::{Bound, Portal, Progress};
use crate::session::{Block, Session};

/// A change that is ready to be sent.
pub(in crate::session) struct SingleRow {
    bound: Arc<Bound>,
    key: Key,
    update: Arc<RowUpdate>,
    reads: Vec<Span>,
}

impl Session {
    /// Whether the state of the session lets a statement that commits be pushed down.
    pub(in crate::session) fn may_push_down(&self, portal: &Portal, kind: StatementKind) -> bool {
        let is_whole_transaction =
            self.block == Block::Implicit && self.tx.as_ref().is_none_or(Tx::is_untouched);
        matches!(kind, StatementKind::Insert | StatementKind::Update | StatementKind::Delete)
            && matches!(portal.progress, Progress::New)
            && self.situation().sends_single_row(is_whole_transaction)
            && self.read_at.is_none()
            && self.claim.is_none()
            && !self.shared.enforces_home_region(&self.node)
            && self.shared.limits().is_none_or(|limits| !limits.counts_writes())
    }

    /// Converts the statement to a change of one row, if it can be pushed down.
    pub(in crate::session) async fn push_down(&mut self, portal: &mut Portal) -> Result<Option<SingleRow>> {
        self.ensure_tx().await?;
        if self.shared.is_read_only() {
            // The transaction has found that the cluster is a standby.
            return Ok(None);
        }
        let bound = self.bind_prepared(&portal.prepared).await?;
        let (Some(query), Some(program)) = (&bound.query, self.program(&bound)) else { return Ok(None) };
        if !program.may_run_at_leaseholder(&self.parts()?.0.catalog) {
            return Ok(None);
        }
        portal.plan = Some(query.clone());
        bound.check_privileges()?;
        self.guard_tables(&bound).await?;
        let mut state = self.statement_state(portal.values().clone())?;
        let mut cx = self.cx(&mut state)?;
        let Some((key, update)) = program.for_leaseholder(&mut cx).await? else { return Ok(None) };
        let descriptors = query.depends_on.iter().map(|(table, _)| stored_catalog::read_span(*table));
        let written = bound.weak_locks.get().into_iter().flat_map(WeakLocks::barriers);
        let reads = descriptors.chain(written).collect();
        Ok(Some(SingleRow { bound, key, update: Arc::new(update), reads }))
    }

    /// Counts what the leaseholder has read and written.
    fn count_pushed(&self, statement: &PlanKind, answer: &proto::UpdateResponse) {
        let (table, change, searches) = match statement {
            PlanKind::Insert { table, on_conflict, .. } if !answer.existed => {
                (table, RowChange::Insert, on_conflict.is_some())
            }
            PlanKind::Insert { table, .. } | PlanKind::Update { table, .. } => {
                (table, RowChange::Update(1), true)
            }
            PlanKind::Delete { table, .. } => (table, RowChange::Delete, true),
            _ => return,
        };
        let counters = &self.shared.counters;
        if searches {
            counters.scanned(ScanTarget::PrimaryKey(table.indexes[0].oid), 1, answer.existed.into());
        }
        if answer.commit_ts.is_some() {
            counters.changed(table, change, 1);
        }
    }

    /// Sends the change, and turns the answer into the portal's result.
    pub(in crate::session) async fn run_pushed(
        &mut self,
        portal: &mut Portal,
        pushed: SingleRow,
        output: &mut Output<'_, '_>,
    ) -> Result<Completion> {
        let Some(kind) = portal.prepared.parsed.as_ref().map(|parsed| parsed.kind()) else {
            return Ok(Completion::Empty);
        };
        // LV5: the leaseholder would refuse it in the same way.
        if self.node.stores_values_apart() && pushed.update.has_large_constant() {
            return Err(Error::new(sqlstate::LOCK_NOT_AVAILABLE, "a leaseholder cannot write a large value"));
        }
        let (read_ts, age) = match &self.tx {
            Some(tx) => (tx.read_ts(), Some(tx.txn().age())),
            None => Default::default(),
        };
        let mut reads = pushed.reads;
        reads.extend(self.commit_fence().await?);
        let options = UpdateOptions { reads, read_ts, with: Some(self.node.catalog.version.clone()), age };
        let done = self.node.coordinator.update_row(pushed.key, pushed.update, options).await;
        let answer = done.map_err(|error| self.commit_failed(from_commit(error)))?;
        if let Some(query) = &pushed.bound.query {
            self.count_pushed(&query.root.kind, &answer);
        }
        self.note_commit_at_leaseholder(answer.commit_ts);
        self.commit().await?;
        let affected = answer.row.as_ref().map_or(0, Batch::len);
        let bound = &pushed.bound;
        self.describe_output(bound, portal.formats(bound.width()), output);
        if let Some(row) = answer.row
            && row.width() > 0
        {
            output.hold(row);
        }
        portal.progress = Progress::Done;
        Ok(Completion::Done(format!("{} {affected}", kind.command_tag())))
    }
}

/// Whether a statement that failed with this error at the leaseholder must run again at the gateway. There, error
/// messages contain the row, and a wait for a lock can be cancelled.
pub(in crate::session) fn must_run_at_gateway(error: &Error) -> bool {
    matches!(
        error.code(),
        sqlstate::NOT_NULL_VIOLATION | sqlstate::CHECK_VIOLATION | sqlstate::LOCK_NOT_AVAILABLE
    )
}
