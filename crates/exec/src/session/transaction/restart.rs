//! READ COMMITTED: after a conflict, one statement runs again at a new snapshot. It keeps its locks, so the rows that it
//! has met cannot change again.
//!
//! That is possible until it has handed out a row. So its first rows are collected here. A later conflict goes to the
//! statement that has called it, or ends in a [replay](crate::session::replay) of the transaction.

use std::collections::VecDeque;

use base::map::HashMap;
use base::memory::Reservation;
use datum::{Batch, Result};
use exec_operators::{Cx, Running, batch_bytes};
use exec_state::basics::error::out_of_memory;
use exec_state::node::remedies;
use exec_state::session::counters::SavedChanges;
use exec_state::transaction::{EffectsMark, Undo};

use crate::session::portal::{Portal, Progress};

/// Where to stop collecting rows.
#[derive(Clone, Copy)]
pub(in crate::session) struct RowLimit {
    pub rows: u64,
    pub bytes: u64,
}

/// The first rows of a query.
pub(in crate::session) struct FirstRows {
    pub rows: VecDeque<Batch>,
    pub memory: Reservation,
    /// The query has ended.
    pub is_complete: bool,
}

/// Whether a query that has not begun could run again. That of a stable function has its caller's snapshot.
pub(in crate::session) fn is_possible(cx: &Cx<'_>) -> bool {
    cx.tx.txn().rules().rechecks_after_wait && !cx.session().shares_snapshot
}

/// Begins a query, and collects its rows up to the limit. After a conflict it begins again, if that is possible.
pub(in crate::session) async fn first_rows(
    running: &mut Running,
    limit: RowLimit,
    cx: &mut Cx<'_>,
) -> Result<FirstRows> {
    let start = Start::note(running, cx);
    let has_own_snapshot = is_possible(cx);
    let mut restarts = 0;
    cx.state.may_restart = true;
    let rows = loop {
        match collect(running, limit, cx).await {
            Err(error)
                if cx.tx.is_settled_by_restart(&error)
                    && remedies::restarts_statement(has_own_snapshot, restarts)
                    && start.can_return(cx) =>
            {
                restarts += 1;
                running.rewind();
                start.return_to(cx)?;
            }
            rows => break rows,
        }
    };
    cx.state.may_restart = false;
    cx.tx.end_restarts(start.point);
    rows
}

/// Collects the rows of a query up to the limit.
pub(in crate::session) async fn collect(
    running: &mut Running,
    limit: RowLimit,
    cx: &mut Cx<'_>,
) -> Result<FirstRows> {
    let mut first =
        FirstRows { rows: VecDeque::new(), memory: cx.state.memory.reservation(), is_complete: false };
    let (mut rows, mut bytes) = (0, 0);
    while rows < limit.rows && bytes < limit.bytes && !first.is_complete {
        cx.state.rows_wanted = if limit.rows == u64::MAX { u64::MAX } else { limit.rows - rows };
        let Some(batch) = running.next(cx).await? else {
            first.is_complete = true;
            break;
        };
        let size = batch_bytes(&batch);
        first.memory.grow(size).map_err(out_of_memory)?;
        (rows, bytes) = (rows + batch.len() as u64, bytes + size);
        first.rows.push_back(batch);
        first.is_complete = running.has_ended();
    }
    Ok(first)
}

/// What a statement and its routines can change, as it was before the statement.
struct Start {
    point: txn::RestartPoint,
    /// Changes of the catalog, calls for advisory locks of the session, and changes of its prepared statements. A
    /// restart does not undo them.
    lasting: (u64, usize, u64),
    savepoints: usize,
    effects: EffectsMark,
    notices: usize,
    /// All recorded values are its own, so it can get the same ones again.
    may_rewind: bool,
    /// Without the recorded results, it would lose the changes that it has taken from a replication slot.
    slot_calls: u64,
    /// `None` if it cannot write.
    changes: Option<SavedChanges>,
    /// The names of the cursors, with their positions.
    cursors: Vec<(String, Option<u64>)>,
}

impl Start {
    fn note(running: &Running, cx: &mut Cx<'_>) -> Start {
        let shared = &cx.state.session.shared;
        let may_call = running.may_call(&cx.state.session.catalog.snapshot);
        let changes = (may_call || running.writes()).then(|| shared.counters.savepoint());
        let (notices, slot_calls) = (shared.notice_count(), slot_calls(cx));
        let may_rewind = !cx.state.calls.is_nested() && cx.state.session.recorded.bytes() == 0;
        let cursors =
            portals(cx).map(|all| all.iter().map(|(name, it)| (name.clone(), position(it))).collect());
        let (point, lasting) = (cx.tx.restart_point(), lasting(cx));
        let tx = cx.tx.tx();
        Start {
            point,
            lasting,
            savepoints: tx.savepoints.len(),
            effects: tx.effects.mark(Undo::Statement),
            notices,
            may_rewind,
            slot_calls,
            changes,
            cursors: cursors.unwrap_or_default(),
        }
    }

    /// Whether all that the statement has done can be undone.
    fn can_return(&self, cx: &mut Cx<'_>) -> bool {
        let are_cursors_unmoved = portals(cx).is_none_or(|all| {
            self.cursors.iter().all(|(name, was)| all.get(name).is_some_and(|now| position(now) == *was))
        });
        are_cursors_unmoved
            && self.lasting == lasting(cx)
            && (self.may_rewind || self.slot_calls == slot_calls(cx))
            && cx.tx.effects.can_return_to(&self.effects)
    }

    fn return_to(&self, cx: &mut Cx<'_>) -> Result<()> {
        if let Some(all) = portals(cx) {
            all.retain(|name, _| self.cursors.iter().any(|(known, _)| known == name));
        }
        let session = cx.session().clone();
        let tx = cx.tx.tx();
        // A conflict leaves the blocks of routines without ending their subtransactions.
        while let Some(name) = tx.savepoints.get(self.savepoints).map(|frame| frame.name.clone()) {
            tx.release(&name, &session.shared)?;
        }
        tx.effects.return_to(&self.effects);
        session.notifications.lock().clear();
        session.shared.notices.lock().truncate(self.notices);
        self.changes.iter().for_each(|changes| session.shared.counters.rollback_to(changes));
        if self.may_rewind {
            session.recorded.rewind();
        } else {
            session.row_done();
        }
        session.take_operation();
        cx.state.ctes.clear();
        cx.state.triggers = Default::default();
        cx.state.substitutes = None;
        (cx.state.calls.wrote, cx.state.affected) = (false, 0);
        cx.tx.restart_statement(&self.point)
    }
}

fn lasting(cx: &mut Cx<'_>) -> (u64, usize, u64) {
    let prepared =
        cx.state.session.shared.routines.statement_changes.load(std::sync::atomic::Ordering::Relaxed);
    (cx.tx.catalog_writes(), cx.state.session.shared.advisory.calls(), prepared)
}

fn slot_calls(cx: &Cx<'_>) -> u64 {
    cx.state.session.shared.slot_calls.load(std::sync::atomic::Ordering::Relaxed)
}

fn portals<'a>(cx: &'a mut Cx<'_>) -> Option<&'a mut HashMap<String, Portal>> {
    cx.tx.lend().1?.downcast_mut()
}

/// `None` unless the portal has rows.
fn position(portal: &Portal) -> Option<u64> {
    match &portal.progress {
        Progress::Open(rows) => Some(rows.passed()),
        _ => None,
    }
}
