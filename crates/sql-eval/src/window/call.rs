//! [`WindowCall`]: a function with its arguments and its frame.

use datum::Type;

use super::Frame;
use crate::aggregate::AggregateCall;
use crate::expr::Expr;
use crate::program::Rank;

/// A window function call.
#[derive(Clone, Debug)]
pub struct WindowCall {
    /// The function.
    pub function: WindowFunctionKind,
    /// Arguments over the input row.
    pub args: Vec<Expr>,
    /// FILTER (aggregates only).
    pub filter: Option<Expr>,
    /// The frame.
    pub frame: Frame<Expr>,
    /// Result type.
    pub ty: Type,
}

/// A true window function by its name, or an aggregate over the frame.
#[derive(Clone, Debug)]
pub enum WindowFunctionKind {
    /// row_number, rank, lag … as in [`super::WINDOW_FUNCTIONS`].
    Window(&'static str),
    /// An aggregate.
    Aggregate(AggregateCall),
}

impl WindowCall {
    /// The kind of rank that it computes, if it is one.
    pub fn rank(&self) -> Option<Rank> {
        match self.function {
            WindowFunctionKind::Window("row_number") => Some(Rank::RowNumber),
            WindowFunctionKind::Window("rank") => Some(Rank::Sparse),
            WindowFunctionKind::Window("dense_rank") => Some(Rank::Dense),
            _ => None,
        }
    }
}
