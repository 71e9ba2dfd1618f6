//! Statements about backups, jobs, schedules and external connections.

use std::ops::Range;

use catalog::DescriptorId;
use datum::Type;
use sql_eval::Expr;
pub use sql_parser::clause::{
    Argument, ClusterAction, Control, FeedChanges, IfExists, JobCommand, PromoteOption, TableTarget, Targets,
};

/// One of these statements. It runs outside of any transaction, so the names of backups are looked up when it runs.
#[derive(Clone, Debug)]
pub struct JobStatement {
    /// What it does.
    pub command: JobCommand,
    /// Its values.
    pub operands: Vec<Operand>,
    /// The types of its parameters.
    pub params: Vec<Type>,
    /// The tables of a changefeed.
    pub tables: Vec<DescriptorId>,
}

/// A value in such a statement.
#[derive(Clone)]
pub struct Operand {
    /// What it stands for.
    pub argument: Argument,
    /// It is text, except that a job's id is a bigint, a retention is an interval, a first run may be a timestamptz,
    /// and a [moment](Argument::is_moment) is as [`crate::SystemTime::value`].
    pub value: Expr,
    /// Its bytes in the source text.
    pub place: Range<usize>,
}

/// Without the value, which may be a secret.
impl std::fmt::Debug for Operand {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?}: {}", self.argument, self.value.ty())
    }
}
