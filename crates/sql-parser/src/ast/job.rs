//! Statements about backups, jobs, schedules and external connections.

use std::ops::Range;

use super::Expr;
use crate::clause::{Argument, JobCommand};

/// One of these statements.
#[derive(Clone, Debug)]
pub struct JobStatement {
    /// What it does.
    pub command: JobCommand,
    /// Its values, in the order of the text.
    pub operands: Vec<Operand>,
}

/// A value in such a statement.
#[derive(Clone, Debug)]
pub struct Operand {
    /// What it stands for.
    pub argument: Argument,
    /// Its expression. A name has become a string.
    pub value: Expr,
    /// Its bytes in the source text.
    pub place: Range<usize>,
}
