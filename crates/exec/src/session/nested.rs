//! Sessions inside of statements.
//!
//! A routine can run any statement, so it needs a [`Session`]. But the statement that calls it has borrowed the
//! client's session. So that statement makes a nested session, and lends it the transaction and the cursors for each
//! call. Settings, sequence values, notices and locks are in [`SessionShared`](exec_state::session::SessionShared),
//! which both have. docs/internals/decisions/0041 says why a function does not run in the client's session.

use std::sync::Arc;

use base::map::HashMap;
use datum::{Error, Result};
use exec_operators::{Calls, Cx, StatementState, TxHandle};
use exec_state::node::hot_rows::ReadLocking;
use exec_state::session::TransitionTable;
use exec_state::transaction::Tx;

use super::portal::Portal;
use super::{Block, Session};

/// The routine that a session is running. The default: none.
#[derive(Clone, Default)]
pub(super) struct Nesting {
    /// The number of routines under way, in all sessions of the client.
    pub depth: u32,
    /// The routine. A DO block counts as a part of the routine that runs it, if there is one.
    pub routine: Option<catalog::DescriptorId>,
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
/// cancelled.
pub(crate) struct NestedSession<'a> {
    session: &'a mut Session,
    tx: &'a mut Option<Tx>,
    portals: Option<&'a mut HashMap<String, Portal>>,
    wrote: &'a mut bool,
    changes_before: (u64, u64),
}

impl<'a> NestedSession<'a> {
    /// Lends the transaction to the statement's nested session.
    pub fn enter(cx: &'a mut Cx<'_>) -> Result<NestedSession<'a>> {
        let session = match cx.state.calls.session.get_mut().take() {
            Some(session) => session,
            None => Box::new(new_session(cx)),
        };
        // They come before those of the routine.
        cx.keep_notifications();
        let Calls { wrote, session: slot, .. } = &mut cx.state.calls;
        let Some(session) = slot.get_mut().insert(session).downcast_mut::<Session>() else {
            return Err(Error::internal("the nested session of a statement has another type"));
        };
        let changes_before = changes_of(&cx.tx);
        let (tx, portals) = cx.tx.lend();
        let mut portals = portals.and_then(|portals| portals.downcast_mut::<HashMap<String, Portal>>());
        session.tx = tx.take();
        if let Some(portals) = &mut portals {
            session.portals = std::mem::take(portals);
        }
        Ok(NestedSession { session, tx, portals, wrote, changes_before })
    }

    pub fn session(&mut self) -> &mut Session {
        self.session
    }
}

impl Drop for NestedSession<'_> {
    fn drop(&mut self) {
        *self.tx = self.session.tx.take();
        if let Some(portals) = &mut self.portals {
            **portals = std::mem::take(&mut self.session.portals);
        }
        *self.wrote |= self.tx.as_ref().map(changes_of) != Some(self.changes_before);
    }
}

/// The counts of a transaction's writes, and of its changes of the catalog.
fn changes_of(tx: &Tx) -> (u64, u64) {
    (tx.writes.count, tx.catalog.local)
}

fn new_session(cx: &Cx<'_>) -> Session {
    let outer = &cx.state.session;
    let mut session = Session::new(cx.node.clone(), outer.shared.clone(), cx.state.memory.clone());
    session.caller = Some(outer.read_locking);
    session.nesting.depth = cx.state.calls.depth;
    session.block = Block::Explicit;
    session.began = outer.transaction_ts;
    session.read_at = cx.tx.is_as_of().then(|| cx.tx.read_ts());
    session.recorded = outer.recorded.nested();
    session.log.wanted = outer.read_locking != ReadLocking::Nothing;
    session
}

impl Session {
    /// Whether it runs routines for a statement of the client's session. Then it must not end the transaction.
    pub(super) fn is_nested(&self) -> bool {
        self.caller.is_some()
    }

    /// The context in which operators run a statement of the current transaction.
    pub(crate) fn cx<'a>(&'a mut self, state: &'a mut StatementState) -> Result<Cx<'a>> {
        let tx = TxHandle::of(&mut self.tx, &mut self.portals);
        let tx = tx.ok_or_else(|| Error::internal("a statement runs without a transaction"))?;
        Ok(Cx::new(tx, state, &self.node))
    }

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
