//! Runs functions and procedures that users have created.
//!
//! ```text
//!   expression ── waits (Wanted::Routine) ──► eval_rows ─┐
//!   trigger ── call_trigger ─────────────────────────────┤ the transaction is lent to a nested session
//!                                                        ▼
//!   CALL, DO ── in the client's session ──────────► call::invoke ──► a language ──► Frame: statements
//! ```
//! A routine runs in the transaction of the statement that calls it. Its results are not recorded: a replay of the
//! statement runs it again.

mod aggregate;
pub(crate) mod call;
pub(crate) mod compiled;
pub(crate) mod sql_body;
mod stack;

use std::sync::Arc;

use catalog::{RoutineDescriptor, TableDescriptor};
use datum::{Batch, ColumnType, Datum, Type};

pub(crate) use call::{call_trigger, call_wanted};
pub(crate) use stack::Deep;

/// One call of a routine.
pub(crate) struct Invocation<'a> {
    pub routine: Arc<RoutineDescriptor>,
    /// One value for each parameter; NULL for those that take none.
    pub args: Vec<Datum>,
    /// The type of each parameter, with polymorphic ones resolved.
    pub types: Vec<Type>,
    /// The type of the result, or of each of its rows.
    pub result: Type,
    /// The columns of the result, if it is a row and they are known.
    pub columns: Option<Vec<(String, ColumnType)>>,
    pub trigger: Option<&'a TriggerData>,
}

/// The event for which a trigger function is called.
pub(crate) struct TriggerData {
    /// The name of the trigger.
    pub name: String,
    /// BEFORE, AFTER or INSTEAD OF.
    pub when: &'static str,
    /// ROW or STATEMENT.
    pub level: &'static str,
    /// INSERT, UPDATE, DELETE or TRUNCATE.
    pub op: &'static str,
    pub table: Arc<TableDescriptor>,
    /// The arguments in CREATE TRIGGER.
    pub args: Vec<String>,
    /// The visible columns before the change, as a record.
    pub old: Option<Datum>,
    /// The same after the change.
    pub new: Option<Datum>,
    pub tables: Vec<TransitionTable>,
}

/// The rows of REFERENCING OLD TABLE or NEW TABLE.
#[derive(Clone)]
pub(crate) struct TransitionTable {
    pub name: String,
    pub columns: Vec<(String, ColumnType)>,
    pub rows: Arc<Batch>,
}

/// The text `(keys)=(values)` of an index with the names of functions in place of their ids.
pub(crate) fn with_names(mut text: String, catalog: &catalog::SessionCatalog) -> String {
    let keys = text.split(")=(").next().unwrap_or_default();
    let ids = keys.split("\"#").skip(1).filter_map(|rest| rest.split_once("\"(")?.0.parse().ok());
    let routines: Vec<_> =
        ids.filter_map(|id| catalog.snapshot.routine_by_id(catalog::DescriptorId(id))).collect();
    for routine in routines {
        text = text.replacen(
            &sql::stored_routine_name(routine.id),
            &crate::virtual_tables::routine_name(catalog, routine),
            1,
        );
    }
    text
}
