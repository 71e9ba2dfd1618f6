//! [`StatementSession`]: the session as the expressions of one statement see it.

mod allowed_writes;
mod async_operation;
pub mod audited_objects;
pub mod builtins;
mod catalog_queries;
mod current_of;
mod domains;
mod home_region;
mod id_functions;
mod measurements;
pub mod past_views;
mod pin_calls;
mod publisher_calls;
mod recorded_values;
mod sequence_calls;
mod session_reads;
mod set;
mod signals;
pub mod snapshot;
mod subscription_calls;
pub mod view_state;
mod visible_jobs;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use advisory_locks::Call;
use catalog::access::{Privileges, Rights};
use catalog::{DescriptorId, SessionCatalog, TableDescriptor};
use datum::error::sqlstate;
use datum::semantics::Semantics;
use datum::{Datum, Error, FormatSettings, Result, Type};
use parking_lot::Mutex;
use proto::{Notification, SessionSignal};
use sql::BindContext;

pub(crate) use self::catalog_queries::CatalogQueries;
pub use self::catalog_queries::CatalogQuery;
pub use self::current_of::CursorPosition;
pub(crate) use self::measurements::Measurement;
use self::measurements::Measurements;
pub use self::recorded_values::RecordedValues;
pub use self::session_reads::SessionReads;
use super::deferred::Deferred;
use crate::basics::api::void;
use crate::basics::seldom_used::SeldomUsed;
use crate::node::Node;
use crate::node::hot_rows::ReadLocking;
use crate::node::sequence::{self, Block, SequenceState};
use crate::node::statement_stats::StatementKey;
use crate::session::cancel::CancelHandle;
use crate::session::{SessionShared, read_only};
use crate::transaction::kv::SharedSnapshot;

/// A row of pg_cursors.
#[derive(Clone, Debug)]
pub struct OpenPortal {
    /// Its name; empty for the unnamed portal.
    pub name: String,
    /// Its statement.
    pub statement: String,
    /// WITH HOLD
    pub hold: bool,
    /// BINARY
    pub binary: bool,
    /// SCROLL
    pub scroll: bool,
    /// When it was made: microseconds since 2000-01-01 UTC.
    pub created: i64,
    /// For WHERE CURRENT OF.
    pub position: current_of::CursorPosition,
}

/// An operation that an expression waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AsyncOperation {
    /// More values of a sequence.
    Next(DescriptorId),
    /// The lock on a sequence that another transaction is changing.
    LockSequence(DescriptorId),
    /// A change of a sequence's state: setval.
    Set(DescriptorId, i64, bool),
    /// The state of a sequence.
    Look(DescriptorId),
    /// A pause: pg_sleep.
    Sleep(Duration),
    /// An advisory lock call.
    Advisory(Call),
    /// A signal to a session, possibly of another node.
    Signal(i32, SessionSignal),
    /// pg_stat_statements_reset, at all nodes.
    ResetStatements(StatementKey),
    /// holdfast_pin_plan, holdfast_unpin_plan.
    ChangePin(pin_calls::PinChange),
    /// Sizes, counters or locks of all nodes.
    Measure(Measurement),
    /// pg_stat_reset, or the reset of one relation's counters, at all nodes.
    ResetCounters(Option<DescriptorId>),
    /// A call of a function on replication slots. The recorded values have its name and its arguments.
    Publisher,
    /// A call of a user's function. The recorded values have its arguments.
    Routine,
    /// A call of a function on large objects. The recorded values have its name and its arguments.
    LargeObject,
    /// A call of holdfast_check_routine, recorded in the same way.
    CheckRoutine,
    /// A call of pg_logical_emit_message, recorded in the same way.
    Message,
    /// A call about an idempotency key or the handle of a commit, recorded in the same way.
    ExactlyOnce,
}

/// The session as the expressions of one statement see it.
pub struct StatementSession {
    pub node: Arc<Node>,
    pub shared: Arc<SessionShared>,
    pub catalog: SessionCatalog,
    pub rights: Arc<Rights>,
    pub user: String,
    /// The current user, if set_config has changed it. The statement keeps the privileges that it began with.
    pub(crate) later_user: Mutex<Option<String>>,
    pub pid: i32,
    pub cancel: CancelHandle,
    pub deferred: Arc<SeldomUsed<Deferred>>,
    pub format: Arc<FormatSettings>,
    pub transaction_ts: i64,
    pub statement_ts: i64,
    /// The meaning of its expressions.
    pub semantics: Semantics,
    /// The transaction reads AS OF SYSTEM TIME.
    pub is_as_of: bool,
    /// The statement follows a BEGIN.
    pub is_in_block: bool,
    /// The statement runs in a function that is not volatile, at the snapshot of its caller.
    pub shares_snapshot: bool,
    /// An earlier statement of the transaction has written.
    pub has_written: bool,
    /// The read timestamp of the transaction, if there is one.
    pub snapshot: Option<Arc<SharedSnapshot>>,
    /// It runs in a transaction that takes table locks.
    pub takes_locks: bool,
    /// The catalog without the changes of the transaction, if it has any.
    pub committed_catalog: Option<Arc<catalog::Snapshot>>,
    /// The values of sequences that it has taken for calls that are about to run, by counter.
    pub(super) taken_values: SeldomUsed<Vec<(DescriptorId, Block)>>,
    /// The transaction is read-only, and has neither written nor locked anything.
    pub only_reads: bool,
    /// Notifications that this statement sends.
    pub notifications: SeldomUsed<Vec<Notification>>,
    /// Which rows are locked before they are returned.
    pub read_locking: ReadLocking,
    /// The non-deterministic values that it got.
    pub recorded: Arc<RecordedValues>,
    /// The open cursors and portals, for queries that read pg_cursors.
    pub portals: Mutex<Vec<OpenPortal>>,
    /// What it has gathered from the nodes.
    pub(super) measured: Mutex<Option<Box<Measurements>>>,
    /// It serves dry runs, whose expressions must have no effect.
    pub is_dry_run: bool,
    /// The operation that an expression waits for.
    operation: Mutex<Option<AsyncOperation>>,
    /// See [`StatementSession::record_reads`].
    pub(super) reads: OnceLock<Box<Mutex<session_reads::SessionReads>>>,
}

impl StatementSession {
    #[expect(clippy::too_many_arguments, reason = "called from one place")]
    pub fn new(
        node: &Arc<Node>,
        shared: &Arc<SessionShared>,
        catalog: SessionCatalog,
        rights: Arc<Rights>,
        deferred: Arc<SeldomUsed<Deferred>>,
        format: Arc<FormatSettings>,
        transaction_ts: i64,
        statement_ts: i64,
        read_locking: ReadLocking,
        recorded: Arc<RecordedValues>,
    ) -> StatementSession {
        recorded.row_done();
        StatementSession {
            node: node.clone(),
            shared: shared.clone(),
            catalog,
            user: rights.user.role.name.clone(),
            later_user: Mutex::default(),
            rights,
            pid: shared.pid,
            cancel: shared.cancel.clone(),
            deferred,
            format,
            transaction_ts,
            statement_ts,
            semantics: Semantics::Current,
            is_as_of: false,
            is_in_block: false,
            shares_snapshot: false,
            has_written: false,
            snapshot: None,
            takes_locks: false,
            committed_catalog: None,
            taken_values: SeldomUsed::default(),
            only_reads: false,
            notifications: SeldomUsed::default(),
            read_locking,
            recorded,
            portals: Mutex::default(),
            measured: Mutex::default(),
            is_dry_run: false,
            operation: Mutex::default(),
            reads: OnceLock::new(),
        }
    }

    /// A copy for dry runs of the statement. What it records is not part of the statement.
    pub fn for_dry_run(&self) -> StatementSession {
        let copy = StatementSession::new(
            &self.node,
            &self.shared,
            self.catalog.clone(),
            self.rights.clone(),
            self.deferred.clone(),
            self.format.clone(),
            self.transaction_ts,
            self.statement_ts,
            self.read_locking,
            Arc::default(),
        );
        StatementSession { semantics: self.semantics, is_as_of: self.is_as_of, is_dry_run: true, ..copy }
    }

    /// The session with which the statement goes on in a newer catalog (K16). It takes over the notifications.
    pub fn with_catalog(&self, snapshot: Arc<catalog::Snapshot>) -> StatementSession {
        let mut next = self.for_dry_run();
        next.catalog.snapshot = snapshot;
        next.join_transaction_of(self);
        (next.is_dry_run, next.only_reads) = (self.is_dry_run, self.only_reads);
        next.recorded = self.recorded.clone();
        next.portals = Mutex::new(self.portals.lock().clone());
        next.measured = Mutex::new(self.measured.lock().take());
        next.taken_values.lock().append(&mut self.taken_values.lock());
        next.notifications.lock().append(&mut self.notifications.lock());
        next
    }

    /// Takes over what another session of the same statement knows about the transaction.
    pub fn join_transaction_of(&mut self, other: &StatementSession) {
        self.is_in_block = other.is_in_block;
        self.shares_snapshot = other.shares_snapshot;
        self.has_written = other.has_written;
        self.snapshot.clone_from(&other.snapshot);
        self.takes_locks = other.takes_locks;
        self.committed_catalog.clone_from(&other.committed_catalog);
    }

    /// The context for binding statements and expressions. `params`: the parameter types that are known.
    pub fn bind_context<'a>(&'a self, params: &'a [Option<Type>]) -> BindContext<'a> {
        BindContext { params, settings: &self.format, session: self, user: &self.user }
    }

    /// How long to wait for a row lock.
    pub fn lock_timeout(&self) -> Option<Duration> {
        self.shared.rare_settings().lock_timeout
    }

    /// The operation that an evaluation was stopped for, if it was.
    pub fn take_operation(&self) -> Option<AsyncOperation> {
        self.operation.lock().take()
    }

    pub(crate) fn wait_for(&self, operation: AsyncOperation) -> Error {
        *self.operation.lock() = Some(operation);
        if operation == AsyncOperation::Routine {
            return Error::unsupported("a user-defined function in this place");
        }
        Error::internal("an expression must wait where waiting is not supported")
    }

    /// The row is evaluated again from its beginning.
    pub fn rewind(&self) {
        self.recorded.rewind_row();
    }

    /// The row is done: the values that it got are final.
    pub fn row_done(&self) {
        self.recorded.row_done();
    }

    /// The state of a sequence. The row is evaluated again once it is known.
    pub(crate) fn sequence_state(&self, id: DescriptorId) -> Result<SequenceState> {
        self.recorded.looked(id).ok_or_else(|| self.wait_for(AsyncOperation::Look(id)))
    }

    /// Calls a user's function. The row is evaluated again when it has returned.
    pub fn routine(&self, args: &[Datum], types: &[Type]) -> Result<Arc<[Datum]>> {
        self.recorded.called(args, types).ok_or_else(|| self.wait_for(AsyncOperation::Routine))
    }

    /// Calls a function on large objects. The row is evaluated again when it has returned.
    pub(crate) fn large_object(&self, name: &str, args: &[Datum]) -> Result<Datum> {
        self.call_in_transaction(AsyncOperation::LargeObject, name, args)
    }

    /// The same for any built-in function that needs the transaction.
    pub(crate) fn call_in_transaction(
        &self,
        operation: AsyncOperation,
        name: &str,
        args: &[Datum],
    ) -> Result<Datum> {
        let call: Vec<Datum> = [Datum::text(name)].into_iter().chain(args.iter().cloned()).collect();
        let result = self.recorded.called(&call, &[]).and_then(|result| result.first().cloned());
        result.ok_or_else(|| self.wait_for(operation))
    }

    /// pg_sleep: the row is evaluated again when the time has passed.
    pub(crate) fn sleep(&self, time: Duration) -> Result<Datum> {
        if time.is_zero() || self.recorded.has_slept(time) {
            return Ok(void());
        }
        Err(self.wait_for(AsyncOperation::Sleep(time)))
    }

    /// Sends a signal to the session with this process id, once. The row is evaluated again when the outcome is known.
    pub(crate) fn signal(&self, pid: &Datum, signal: SessionSignal) -> Result<Datum> {
        let pid = pid.as_i64().and_then(|pid| i32::try_from(pid).ok()).unwrap_or(0);
        let found = self.recorded.signalled(pid, signal);
        found.map(Datum::Bool).ok_or_else(|| self.wait_for(AsyncOperation::Signal(pid, signal)))
    }

    /// pg_stat_statements_reset: the row is evaluated again when all nodes have been asked.
    pub(crate) fn reset_statements(&self, args: &[Datum]) -> Result<Datum> {
        let arg = |at: usize| args.get(at).and_then(Datum::as_i64).unwrap_or(0);
        let filter =
            StatementKey { role: arg(0) as u32, database: arg(1) as u32, query_id: arg(2).cast_unsigned() };
        match self.recorded.has_reset(filter) {
            true => Ok(void()),
            false => Err(self.wait_for(AsyncOperation::ResetStatements(filter))),
        }
    }

    /// Calls an advisory lock function. The row is evaluated again when the call is done.
    pub(crate) fn advisory(&self, name: &str, args: &[Datum]) -> Result<Datum> {
        let call = Call::of(name, args, self.shared.database)?;
        match self.recorded.advised(call) {
            Some(done) => Ok(call.returns(done)),
            None => Err(self.wait_for(AsyncOperation::Advisory(call))),
        }
    }

    pub(crate) fn notify(&self, channel: &str, payload: &str) -> Result<()> {
        let notification = self.node.notification(&self.shared, channel, payload)?;
        self.notifications.lock().push(notification);
        Ok(())
    }

    /// Returns 25006 in a read-only transaction, except for temporary sequences.
    pub(super) fn check_writable(&self, what: &str, id: DescriptorId) -> Result<()> {
        let snapshot = &self.catalog.snapshot;
        let schema = snapshot.sequence_by_id(id).and_then(|sequence| snapshot.schema_by_id(sequence.schema));
        if !self.shared.is_read_only() || schema.is_some_and(|schema| schema.temporary.is_some()) {
            return Ok(());
        }
        Err(read_only::refused(what))
    }

    /// The caller checks the privileges: an identity column needs none.
    pub(crate) fn nextval(&self, id: DescriptorId) -> Result<i64> {
        self.check_writable("nextval()", id)?;
        self.shared.table_locks.keep_locks();
        let Some(sequence) = self.catalog.snapshot.sequence_by_id(id) else {
            return Err(match self.catalog.snapshot.table_by_id(id) {
                Some(table) => {
                    Error::new(sqlstate::WRONG_OBJECT_TYPE, format!("\"{}\" is not a sequence", table.name))
                }
                None => sequence::undefined(id),
            });
        };
        if !self.try_lock_sequence(sequence) {
            return Err(self.wait_for(AsyncOperation::LockSequence(id)));
        }
        let Some(value) = self.recorded.next(sequence.counter, || self.draw(sequence)) else {
            return Err(self.wait_for(AsyncOperation::Next(id)));
        };
        self.note_current_value(id, value)?;
        Ok(value)
    }

    /// For currval and lastval. A function that the row calls later may change them again.
    fn note_current_value(&self, id: DescriptorId, value: i64) -> Result<()> {
        let note = || {
            let mut values = self.shared.sequences.lock();
            values.currval.insert(id, value);
            values.lastval = Some(id);
            Ok(Datum::Null)
        };
        self.recorded.once_in_row("nextval", note).map(drop)
    }

    pub(crate) fn setval(&self, id: DescriptorId, value: i64, called: bool) -> Result<i64> {
        self.rights.require(id, Privileges::UPDATE)?;
        self.check_writable("setval()", id)?;
        let Some(sequence) = self.catalog.snapshot.sequence_by_id(id) else {
            return Err(sequence::undefined(id));
        };
        if !self.try_lock_sequence(sequence) {
            return Err(self.wait_for(AsyncOperation::LockSequence(id)));
        }
        if value < sequence.min || value > sequence.max {
            return Err(Error::new(
                sqlstate::NUMERIC_VALUE_OUT_OF_RANGE,
                format!(
                    "setval: value {value} is out of bounds for sequence \"{}\" ({}..{})",
                    sequence.name, sequence.min, sequence.max
                ),
            ));
        }
        if !self.recorded.was_set(self.setval_key(sequence), value, called) {
            return Err(self.wait_for(AsyncOperation::Set(id, value, called)));
        }
        if called {
            self.note_current_value(id, value)?;
        }
        Ok(value)
    }

    /// The same statement with the privileges of a table's owner. Names keep their meaning. `None` if the owner is its
    /// role already, or is not a role.
    pub fn of_owner(&self, table: &TableDescriptor) -> Option<StatementSession> {
        let owner =
            self.catalog.snapshot.role(&table.owner).filter(|owner| owner.id != self.rights.user.role.id)?;
        let mut rights = (*self.rights).clone();
        rights.user = self.rights.of(owner.id);
        let mut copy = self.for_dry_run();
        copy.is_dry_run = self.is_dry_run;
        copy.join_transaction_of(self);
        copy.recorded = self.recorded.clone();
        copy.user = owner.name.clone();
        copy.rights = Arc::new(rights);
        Some(copy)
    }
}
