//! Statements about triggers.

use catalog::{TriggerEvent, TriggerTiming};

use super::{ConstraintAttributes, Expr, Name, QName};
use crate::clause::TriggerAction;

/// CREATE, ALTER, DROP or COMMENT ON TRIGGER.
#[derive(Clone, Debug)]
pub struct Trigger {
    /// Its name.
    pub name: Name,
    /// ON.
    pub table: QName,
    /// What is done.
    pub action: TriggerAction<TriggerDefinition>,
}

/// The clauses of CREATE TRIGGER.
#[derive(Clone, Debug)]
pub struct TriggerDefinition {
    /// BEFORE, AFTER or INSTEAD OF.
    pub timing: TriggerTiming,
    /// The events, sorted.
    pub events: Vec<TriggerEvent>,
    /// UPDATE OF.
    pub columns: Vec<Name>,
    /// For a constraint trigger: FROM, and the attributes.
    pub constraint: Option<(Option<QName>, ConstraintAttributes)>,
    /// REFERENCING.
    pub transitions: Vec<Transition>,
    /// FOR EACH ROW.
    pub for_each_row: bool,
    /// WHEN.
    pub when: Option<Expr>,
    /// EXECUTE FUNCTION.
    pub function: QName,
    /// Its arguments.
    pub args: Vec<String>,
}

/// An item of REFERENCING.
#[derive(Clone, Debug)]
pub struct Transition {
    /// NEW, not OLD.
    pub is_new: bool,
    /// TABLE, not ROW.
    pub is_table: bool,
    /// AS.
    pub name: Name,
}
