//! [`RoutineRunner`]: how operators, triggers and DDL call the routines of users.
//!
//! A routine can run any statement, so the top layer runs it. A statement only carries what that layer needs for a
//! call: the transaction and the cursors in [`TxHandle`], and the nested session in [`Calls`].

use std::any::Any;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use catalog::{DescriptorId, RoutineDescriptor};
use datum::{Datum, Error, Result};
use exec_state::session::TriggerData;
use exec_state::session::firing_event::FiringEvent;
use exec_state::transaction::{StatementSession, Tx};
use parking_lot::Mutex;
use proto::BoxFuture;

use super::{Cx, Deep};

/// Runs and checks the routines of users. It is the only way from a lower layer of this crate to the top.
pub trait RoutineRunner: Sync {
    /// Makes the call that an expression waits for, and records its result for the next evaluation of the row.
    fn call_function<'a>(&self, cx: &'a mut Cx<'_>) -> Deep<'a, Result<()>>;

    /// Calls a trigger function. It sees the writes that the statement has made so far. Returns a record or NULL.
    fn call_trigger<'a>(
        &self,
        cx: &'a mut Cx<'_>,
        routine: DescriptorId,
        data: &'a TriggerData,
    ) -> BoxFuture<'a, Result<Datum>>;

    /// Fires the event triggers for an event inside of a statement.
    fn fire_event<'a>(&self, cx: &'a mut Cx<'_>, event: FiringEvent) -> BoxFuture<'a, Result<()>>;

    /// Makes the call of `holdfast_check_routine` that an expression waits for, and records its rows.
    fn check_routine<'a>(&self, cx: &'a mut Cx<'_>) -> Deep<'a, Result<()>>;

    /// Checks the body of a routine that is being created.
    fn validate(&self, routine: &RoutineDescriptor, session: &StatementSession) -> Result<()>;
}

/// A value of the top layer that a statement carries without knowing its type.
pub type Opaque = dyn Any + Send;

/// What a statement keeps for the routines that it calls.
pub struct Calls {
    /// Runs them.
    pub runner: &'static dyn RoutineRunner,
    /// A routine has written or has changed the catalog, so what the statement has read may have changed.
    pub wrote: bool,
    /// The statement writes and may call a volatile routine: see [`super::OneByOne`].
    pub is_one_by_one: bool,
    /// Its calls have shared a snapshot or have locked ahead. Both end with the statement (W8, W9).
    pub(crate) has_worked_ahead: bool,
    /// The running query, whose tables a routine must not alter.
    pub query: Option<Arc<sql::plan::Query>>,
    /// The number of routines that the statement itself runs in.
    pub depth: u32,
    /// The session that runs the routines, from the first call on. The mutex only makes this `Sync`.
    pub session: Mutex<Option<Box<Opaque>>>,
}

impl Calls {
    pub fn new(runner: &'static dyn RoutineRunner, depth: u32) -> Calls {
        Calls {
            runner,
            wrote: false,
            is_one_by_one: false,
            has_worked_ahead: false,
            query: None,
            depth,
            session: Mutex::new(None),
        }
    }

    /// The most rows of a batch, for an operator that may call a routine for each row.
    pub(crate) fn batch_rows(&self) -> usize {
        if self.is_one_by_one { 1 } else { super::BATCH_ROWS.get() }
    }

    /// Whether a routine has been called.
    pub fn is_used(&self) -> bool {
        self.session.lock().is_some()
    }

    /// Whether the statement itself runs in a routine.
    pub fn is_nested(&self) -> bool {
        self.depth > 0
    }
}

/// The transaction as operators have it. A routine takes it and the cursors for the time of its call.
pub struct TxHandle<'e> {
    /// It is empty only while a routine runs, and that has borrowed the handle.
    slot: &'e mut Option<Tx>,
    /// The session's cursors. Without them, the cursors that a routine opens end with the statement. The mutex is never
    /// locked: it makes the handle `Sync`.
    portals: Mutex<Option<&'e mut Opaque>>,
}

impl<'e> TxHandle<'e> {
    /// The transaction of a session, if it has one, with its cursors.
    pub fn of(slot: &'e mut Option<Tx>, portals: &'e mut Opaque) -> Option<TxHandle<'e>> {
        slot.is_some().then(|| TxHandle { slot, portals: Mutex::new(Some(portals)) })
    }

    /// A transaction without cursors.
    pub fn alone(slot: &'e mut Option<Tx>) -> Result<TxHandle<'e>> {
        match slot {
            Some(_) => Ok(TxHandle { slot, portals: Mutex::new(None) }),
            None => Err(Error::internal("a statement runs without a transaction")),
        }
    }

    pub fn reborrow(&mut self) -> TxHandle<'_> {
        TxHandle { slot: self.slot, portals: Mutex::new(self.portals.get_mut().as_deref_mut()) }
    }

    /// The whole transaction.
    pub fn tx(&mut self) -> &mut Tx {
        self
    }

    /// The places of the transaction and of the cursors. The caller must put back what it takes.
    pub fn lend(&mut self) -> (&mut Option<Tx>, Option<&mut Opaque>) {
        (self.slot, self.portals.get_mut().as_deref_mut())
    }
}

const IS_BACK: &str = "a routine gives the transaction back";

impl Deref for TxHandle<'_> {
    type Target = Tx;

    fn deref(&self) -> &Tx {
        self.slot.as_ref().expect(IS_BACK)
    }
}

impl DerefMut for TxHandle<'_> {
    fn deref_mut(&mut self) -> &mut Tx {
        self.slot.as_mut().expect(IS_BACK)
    }
}
