//! Sessions inside of statements.
//!
//! A routine can run any statement, so it needs a [`Session`]. But the statement that calls it has borrowed the
//! client's session. So that statement makes a nested session, and lends it the transaction and the cursors for each
//! call. Settings, sequence values, notices and locks are in [`SessionShared`](super::SessionShared), which both have.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use base::map::HashMap;
use datum::Result;
use parking_lot::Mutex;

use super::Session;
use super::portal::Portal;
use super::transaction::{Block, Tx};
use crate::hot_rows::Guard;
use crate::kv::Txn;
use crate::operators::Cx;
use crate::routines::TransitionTable;

type Portals = HashMap<String, Portal>;

/// The transaction as operators have it. They use its [`Txn`]; only routines get the rest.
pub(crate) struct TxHandle<'e> {
    tx: &'e mut Tx,
    /// The session's cursors. Without them, the cursors that a routine opens end with the statement. The mutex is never
    /// locked: it makes the handle `Sync`.
    portals: Mutex<Option<&'e mut Portals>>,
}

impl<'e> From<&'e mut Tx> for TxHandle<'e> {
    fn from(tx: &'e mut Tx) -> TxHandle<'e> {
        TxHandle { tx, portals: Mutex::new(None) }
    }
}

impl<'e> TxHandle<'e> {
    /// The transaction of a session, if it has one, with its cursors.
    pub(super) fn of(tx: &'e mut Option<Tx>, portals: &'e mut Portals) -> Option<TxHandle<'e>> {
        Some(TxHandle { tx: tx.as_mut()?, portals: Mutex::new(Some(portals)) })
    }

    pub(super) fn reborrow(&mut self) -> TxHandle<'_> {
        TxHandle { tx: self.tx, portals: Mutex::new(self.portals.get_mut().as_deref_mut()) }
    }

    /// The whole transaction.
    pub fn tx(&mut self) -> &mut Tx {
        self.tx
    }
}

impl Deref for TxHandle<'_> {
    type Target = Txn;

    fn deref(&self) -> &Txn {
        &self.tx.txn
    }
}

impl DerefMut for TxHandle<'_> {
    fn deref_mut(&mut self) -> &mut Txn {
        &mut self.tx.txn
    }
}

/// The routine that a session is running. The default: none.
#[derive(Clone, Default)]
pub(super) struct Nesting {
    /// The number of routines under way, in all sessions of the client.
    pub depth: u32,
    /// The transition tables of a trigger function.
    pub tables: Vec<TransitionTable>,
    /// The routine has a standard body, whose names have their schemas.
    pub is_qualified: bool,
    /// A procedure or DO block that starts now may commit and roll back.
    pub may_commit: bool,
}

/// What a statement keeps for the routines that it calls.
#[derive(Default)]
pub(crate) struct Calls {
    /// A routine has written or has changed the catalog, so what the statement has read may have changed.
    pub wrote: bool,
    /// The running query, whose tables a routine must not alter.
    pub query: Option<Arc<sql::plan::Query>>,
    depth: u32,
    /// Between calls it has a transaction that is never used. The mutex only makes this `Sync`.
    session: Mutex<Option<Box<Session>>>,
}

impl Calls {
    /// Whether a routine has been called.
    pub fn is_used(&self) -> bool {
        self.session.lock().is_some()
    }

    /// Whether the statement itself runs in a routine.
    pub fn is_nested(&self) -> bool {
        self.depth > 0
    }

    pub(super) fn new(nesting: &Nesting) -> Calls {
        Calls { depth: nesting.depth, ..Calls::default() }
    }
}

/// A nested session that has the transaction. Dropping it gives the transaction back, also if the statement is
/// cancelled.
pub(crate) struct Lent<'a> {
    from: TxHandle<'a>,
    to: &'a mut Session,
    wrote: &'a mut bool,
    writes_before: u64,
    catalog_before: u64,
}

impl Lent<'_> {
    pub fn session(&mut self) -> &mut Session {
        self.to
    }

    fn swap(&mut self) {
        if let Some(tx) = &mut self.to.tx {
            std::mem::swap(self.from.tx, tx);
        }
        if let Some(portals) = self.from.portals.get_mut() {
            std::mem::swap(&mut **portals, &mut self.to.portals);
        }
    }
}

impl Drop for Lent<'_> {
    fn drop(&mut self) {
        self.swap();
        *self.wrote |=
            self.from.writes != self.writes_before || self.from.tx.catalog.local != self.catalog_before;
    }
}

impl Cx<'_> {
    /// Lends the transaction to the statement's nested session.
    pub fn nested(&mut self) -> Result<Lent<'_>> {
        let session = match self.state.calls.session.get_mut().take() {
            Some(session) => session,
            None => Box::new(self.new_session()?),
        };
        // They come before those of the routine.
        self.txn.tx.notifications.append(&mut self.state.session.notifications.lock());
        let Calls { wrote, session: kept, .. } = &mut self.state.calls;
        let (writes_before, catalog_before) = (self.txn.writes, self.txn.tx.catalog.local);
        let mut lent = Lent {
            from: self.txn.reborrow(),
            to: kept.get_mut().insert(session),
            wrote,
            writes_before,
            catalog_before,
        };
        lent.swap();
        Ok(lent)
    }

    fn new_session(&self) -> Result<Session> {
        let (outer, calls, tx) = (&self.state.session, &self.state.calls, &*self.txn.tx);
        let vacant = tx.vacant()?;
        let mut session = Session::new(self.node.clone(), outer.shared.clone(), self.state.memory.clone());
        session.is_nested = true;
        session.nesting.depth = calls.depth;
        (session.block, session.tx) = (Block::Explicit, Some(vacant));
        (session.began, session.read_only) = (outer.transaction_ts, outer.read_only);
        session.read_at = tx.in_past.then(|| tx.txn.read_ts());
        session.recorded = outer.recorded.nested();
        // Only what `Session::guard` reads: the client's session logs and replays the statement.
        session.log.wanted = !matches!(outer.guard, Guard::Nothing);
        session.log.runs = if matches!(outer.guard, Guard::All) { u32::MAX } else { 0 };
        Ok(session)
    }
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
