//! [`Invocation`]: one call of a function, a procedure or a trigger function.

use std::sync::Arc;

use catalog::{RoutineDescriptor, TableDescriptor};
use datum::{Batch, ColumnType, Datum, Type};

/// One call of a routine.
pub struct Invocation<'a> {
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
    /// The meaning of the routine's statements.
    pub semantics: datum::semantics::Semantics,
    /// The collation of the arguments, unless it is that of the database. Parameters and variables get it.
    pub collation: Option<datum::collation::Collation>,
}

/// The event for which a trigger function is called.
pub struct TriggerData {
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
pub struct TransitionTable {
    pub name: String,
    pub columns: Vec<(String, ColumnType)>,
    pub rows: Arc<Batch>,
}
