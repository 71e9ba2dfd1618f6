//! The prepared statements of a session, by name. Its routines share them, and pg_prepared_statements shows them.
//!
//! A rollback does not undo PREPARE or DEALLOCATE. But a [replay](super::replay) runs routines again, and they must find
//! the statements that they found the first time:
//!
//! ```text
//!   BEGIN ─ PREPARE a ─ f() ─ DEALLOCATE a ─ ✗ conflict
//!                       │     └ from then on, each change by the client is a step of the log
//!                       └ the first use by a routine copies the list; a replay begins with that copy
//! ```

use std::any::Any;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use base::map::HashMap;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::session::{ListedStatement, SessionShared};
use parking_lot::Mutex;
use system_views::PreparedStatement;

use super::portal::Prepared;
use super::{Block, Session};

/// The statements that have a name.
pub(super) type StatementList = HashMap<String, Arc<Prepared>>;

/// What a client's session and its nested sessions share.
#[derive(Default)]
pub(super) struct NamedStatements {
    current: Mutex<StatementList>,
    /// The list before a routine of this transaction first used it.
    original: Mutex<Option<StatementList>>,
    /// Whether `original` is there. Each transaction reads this, and so needs no lock.
    is_used_by_routines: AtomicBool,
}

/// A change of the list.
#[derive(Clone)]
pub(super) enum StatementChange {
    Add(String, Arc<Prepared>),
    Remove(String),
    RemoveAll,
}

impl NamedStatements {
    /// Those of a client. Its first session makes them.
    pub fn of(shared: &SessionShared) -> Arc<NamedStatements> {
        let known = shared.routines.statements.get().and_then(Weak::upgrade);
        known.and_then(|any| any.downcast::<NamedStatements>().ok()).unwrap_or_else(|| {
            let made: Arc<NamedStatements> = Arc::default();
            let any: Arc<dyn Any + Send + Sync> = made.clone();
            shared.routines.statements.get_or_init(|| Arc::downgrade(&any));
            made
        })
    }

    /// The last transaction can no longer be replayed.
    pub fn begin_transaction(&self) {
        if self.is_used_by_routines() {
            self.is_used_by_routines.store(false, Ordering::Relaxed);
            *self.original.lock() = None;
        }
    }

    fn is_used_by_routines(&self) -> bool {
        self.is_used_by_routines.load(Ordering::Relaxed)
    }

    fn note_use_by_routine(&self) {
        if !self.is_used_by_routines.swap(true, Ordering::Relaxed) {
            let current = self.current.lock().clone();
            *self.original.lock() = Some(current);
        }
    }
}

impl Session {
    /// The statement with this name. The empty name is that of the protocol's unnamed statement.
    pub(super) fn find_statement(&self, name: &str) -> Option<Arc<Prepared>> {
        if name.is_empty() {
            return self.unnamed_statement.clone();
        }
        if self.nesting.depth > 0 {
            self.statements.note_use_by_routine();
        }
        self.statements.current.lock().get(name).cloned()
    }

    /// Returns 42P05 if a statement has this name.
    pub(super) fn check_statement_name_is_free(&self, name: &str) -> Result<()> {
        match self.find_statement(name) {
            None => Ok(()),
            Some(_) => Err(Error::new(
                sqlstate::DUPLICATE_PREPARED_STATEMENT,
                format!("prepared statement \"{name}\" already exists"),
            )),
        }
    }

    /// Adds a statement that has been bound. `from_sql`: it comes from PREPARE, not from the protocol.
    pub(super) fn add_statement(
        &mut self,
        name: &str,
        prepared: Arc<Prepared>,
        from_sql: bool,
    ) -> Result<()> {
        if name.is_empty() {
            self.unnamed_statement = Some(prepared);
            return Ok(());
        }
        let memory = self.reserve_statement(&prepared)?;
        prepared.memory.get_or_init(|| memory);
        let bound = prepared.last_bound();
        let listed = Arc::new(ListedStatement::new(PreparedStatement {
            name: name.to_owned(),
            statement: prepared.as_sent().to_owned(),
            prepared: self.node.now(),
            parameter_types: bound.iter().flat_map(|bound| &bound.params).map(|ty| ty.oid()).collect(),
            from_sql,
            generic_plans: 0,
            custom_plans: 0,
        }));
        prepared.listed.get_or_init(|| listed);
        self.change_statements(StatementChange::Add(name.to_owned(), prepared));
        Ok(())
    }

    /// Close of a statement; no error if there is none.
    pub fn close_statement(&mut self, name: &str) {
        match name {
            "" => self.unnamed_statement = None,
            _ => self.change_statements(StatementChange::Remove(name.to_owned())),
        }
    }

    /// As in PostgreSQL, the unnamed statement stays.
    pub(super) fn close_all_statements(&mut self) {
        self.change_statements(StatementChange::RemoveAll);
    }

    fn change_statements(&mut self, change: StatementChange) {
        if self.nesting.depth > 0 {
            self.statements.note_use_by_routine();
            self.shared.routines.statement_changes.fetch_add(1, Ordering::Relaxed);
        } else if self.statements.is_used_by_routines()
            && self.block != Block::None
            && self.log.saved_statements.is_none()
        {
            self.note_statement_change(change.clone());
        }
        self.apply_statement_change(change);
    }

    pub(super) fn apply_statement_change(&self, change: StatementChange) {
        let mut current = self.statements.current.lock();
        let mut shown = self.shared.prepared.lock();
        match change {
            StatementChange::Add(name, prepared) => {
                shown.extend(prepared.listed.get().map(|listed| (name.clone(), listed.clone())));
                current.insert(name, prepared);
            }
            StatementChange::Remove(name) => {
                shown.remove(&name);
                current.remove(&name);
            }
            StatementChange::RemoveAll => {
                shown.clear();
                current.clear();
            }
        }
    }

    /// Before each attempt of a replay: returns to the statements that the routines of the transaction found first.
    pub(super) fn rewind_statements(&mut self) {
        let original = self.statements.original.lock().clone();
        if let Some(original) = original {
            let latest = self.statements.current.lock().clone();
            self.log.saved_statements.get_or_insert(latest);
            self.replace_statements(original);
        }
    }

    /// After a replay that was stopped or has failed: the client still has the statements from before it.
    pub(super) fn restore_statements(&mut self) {
        if let Some(saved) = self.log.saved_statements.take() {
            self.replace_statements(saved);
        }
    }

    fn replace_statements(&self, list: StatementList) {
        self.apply_statement_change(StatementChange::RemoveAll);
        for (name, prepared) in list {
            self.apply_statement_change(StatementChange::Add(name, prepared));
        }
    }
}
