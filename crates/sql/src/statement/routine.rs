//! Statements about functions and procedures.

use std::sync::Arc;

use catalog::RoutineDescriptor;
use datum::{ColumnType, Type};
use sql_eval::Expr;

use super::NewName;

/// CREATE FUNCTION, CREATE PROCEDURE
#[derive(Clone, Debug)]
pub struct CreateRoutine {
    /// Where it goes.
    pub name: NewName,
    /// OR REPLACE
    pub or_replace: bool,
    /// The routine, without id, database, schema and owner.
    pub routine: RoutineDescriptor,
    /// Notices about the types that `%TYPE` has given.
    pub notices: Vec<String>,
}

/// CALL
#[derive(Clone, Debug)]
pub struct Call {
    /// The procedure.
    pub routine: Arc<RoutineDescriptor>,
    /// One argument for each parameter, after the header of [`sql_eval::routine`].
    pub args: Vec<Expr>,
    /// Its OUT and INOUT parameters, if it has any.
    pub columns: Option<Vec<(String, ColumnType)>>,
    /// The types of the statement's parameters.
    pub params: Vec<Type>,
}
