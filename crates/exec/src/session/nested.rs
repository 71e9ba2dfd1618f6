//! Sessions inside of statements.
//!
//! A routine can run any statement, so it needs a [`Session`]. But the statement that calls it has borrowed the
//! client's session. So that statement makes a nested session, and lends it the transaction and the cursors for each
//! call. Settings, sequence values, notices and locks are in [`SessionShared`](exec_state::state::SessionShared),
//! which both have.

use std::sync::Arc;

use base::map::HashMap;
use datum::{Error, Result};
use exec_operators::{Calls, Cx, TxHandle};
use exec_state::hot_rows::ReadLocking;
use exec_state::state::TransitionTable;

use super::portal::Portal;
use super::{Block, Session};

/// The routine that a session is running. The default: none.
#[derive(Clone, Default)]
pub(super) struct Nesting {
    /// The number of routines under way, in all sessions of the client.
    pub depth: u32,
    /// The transition tables of a trigger function.
    pub tables: Vec<TransitionTable>,
    /// The routine, if it has a standard body.
    pub standard_body: Option<std::sync::Arc<catalog::RoutineDescriptor>>,
    /// A procedure or DO block that starts now may commit and roll back.
    pub may_commit: bool,
    /// The routine is not volatile: its statements see what its caller sees.
    pub shares_snapshot: bool,
    /// The meaning of its statements.
    pub semantics: datum::semantics::Semantics,
}

/// A nested session that has the transaction. Dropping it gives the transaction back, also if the statement is
/// cancelled. Between calls the session has a transaction that is never used.
pub(crate) struct NestedSession<'a> {
    from: TxHandle<'a>,
    to: &'a mut Session,
    wrote: &'a mut bool,
    writes_before: u64,
    catalog_before: u64,
}

impl<'a> NestedSession<'a> {
    /// Lends the transaction to the statement's nested session.
    pub fn enter(cx: &'a mut Cx<'_>) -> Result<NestedSession<'a>> {
        let session = match cx.state.calls.session.get_mut().take() {
            Some(session) => session,
            None => Box::new(new_session(cx)?),
        };
        // They come before those of the routine.
        cx.tx.effects.notifications.append(&mut cx.state.session.notifications.lock());
        let Calls { wrote, session: slot, .. } = &mut cx.state.calls;
        let Some(to) = slot.get_mut().insert(session).downcast_mut::<Session>() else {
            return Err(Error::internal("the nested session of a statement has another type"));
        };
        let (writes_before, catalog_before) = (cx.tx.writes.count, cx.tx.catalog.local);
        let mut nested = NestedSession { from: cx.tx.reborrow(), to, wrote, writes_before, catalog_before };
        nested.swap();
        Ok(nested)
    }

    pub fn session(&mut self) -> &mut Session {
        self.to
    }

    fn swap(&mut self) {
        if let Some(tx) = &mut self.to.tx {
            std::mem::swap(self.from.tx(), tx);
        }
        if let Some(portals) = self.from.portals() {
            let portals = portals.downcast_mut::<HashMap<String, Portal>>();
            std::mem::swap(portals.expect("a session passes only its own portals"), &mut self.to.portals);
        }
    }
}

impl Drop for NestedSession<'_> {
    fn drop(&mut self) {
        self.swap();
        *self.wrote |= self.from.writes.count != self.writes_before
            || self.from.tx().catalog.local != self.catalog_before;
    }
}

fn new_session(cx: &mut Cx<'_>) -> Result<Session> {
    let (outer, calls, tx) = (&cx.state.session, &cx.state.calls, &*cx.tx.tx());
    let vacant = tx.vacant()?;
    let mut session = Session::new(cx.node.clone(), outer.shared.clone(), cx.state.memory.clone());
    session.is_nested = true;
    session.nesting.depth = calls.depth;
    (session.block, session.tx) = (Block::Explicit, Some(vacant));
    session.began = outer.transaction_ts;
    session.read_at = tx.is_as_of().then(|| tx.read_ts());
    session.recorded = outer.recorded.nested();
    // Only what `Situation::read_locking` reads: the client's session logs and replays the statement.
    session.log.wanted = !matches!(outer.read_locking, ReadLocking::Nothing);
    session.log.runs = if matches!(outer.read_locking, ReadLocking::All) { u32::MAX } else { 0 };
    Ok(session)
}

impl Session {
    /// Whether more statements can follow in the transaction: after BEGIN, and in a routine.
    pub(super) fn is_in_block(&self) -> bool {
        self.block == Block::Explicit || self.nesting.depth > 0
    }

    /// The rows of the transition tables, as the scans of a statement find them.
    pub(super) fn transition_rows(&self) -> HashMap<u32, Arc<datum::Batch>> {
        let tables = self.nesting.tables.iter().enumerate();
        tables.map(|(at, table)| (sql::transition_table_id(at), table.rows.clone())).collect()
    }
}
