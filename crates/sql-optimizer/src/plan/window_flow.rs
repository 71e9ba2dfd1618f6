//! [`WindowFlow`]: what lets a window return rows before it has read its whole input.

use datum::Datum;
use sql_eval::Expr;
use sql_eval::program::Ranking;

use super::{FrameBound, FrameExclude, FrameUnit, SortKey, WindowCall, WindowFunctionKind};

base::threshold! {
    /// Up to this LIMIT, with its OFFSET, the ranges of a large scan return only their first rows for ORDER BY.
    pub TOP_ROWS_MAX: u64 = 4096, Count "pushdown.top_rows", drawn 1..=64;
}

/// How the rows pass through a window.
#[derive(Clone, Debug)]
pub struct WindowFlow {
    /// The input is sorted by PARTITION BY and ORDER BY. Otherwise the window sorts it.
    pub is_presorted: bool,
    /// A node above relies on that order. Otherwise the shards may compute the window, and return their rows unmerged.
    pub is_order_used: bool,
    /// `None` if a call needs its whole partition.
    pub lookahead: Option<Lookahead>,
    /// Over the output row. The window ends before the first row for which it is not true.
    pub run_condition: Option<Expr>,
    /// The filter above drops all rows beyond this rank, and no call needs them. Only if the window sorts.
    pub last_rank: Option<(Ranking, Expr)>,
}

/// Whether the first keys of a sort are these expressions, in any order.
pub fn begins_with(keys: &[SortKey], exprs: &[Expr]) -> bool {
    let first = keys.get(..exprs.len()).unwrap_or_default();
    exprs.iter().all(|expr| first.iter().any(|key| crate::logical::same_expr(&key.expr, expr)))
}

/// Whether leaseholders should pick the first rows of each partition, if so many of all rows are estimated to stay.
pub fn pays_to_rank(all: f64, kept: f64) -> bool {
    kept * 2.0 <= all
}

/// The rows after the current one that calls need.
#[derive(Clone, Copy, Debug, Default)]
pub struct Lookahead {
    /// So many rows.
    pub rows: usize,
    /// All peers.
    pub peers: bool,
}

impl Lookahead {
    /// What all of these calls need.
    pub(crate) fn of<'c>(mut calls: impl Iterator<Item = &'c WindowCall>) -> Option<Lookahead> {
        calls.try_fold(Lookahead::default(), |all, call| {
            let own = Lookahead::of_call(call)?;
            Some(Lookahead { rows: all.rows.max(own.rows), peers: all.peers || own.peers })
        })
    }

    fn of_call(call: &WindowCall) -> Option<Lookahead> {
        let rows = match call.function {
            _ if call.rank().is_some() => 0,
            WindowFunctionKind::Window("lead") => call.args.get(1).map_or(Some(1), constant)?,
            WindowFunctionKind::Window("lag") => call.args.get(1).map_or(Some(1), constant)?.checked_neg()?,
            WindowFunctionKind::Window("first_value" | "last_value" | "nth_value")
            | WindowFunctionKind::Aggregate(_) => return Lookahead::of_frame(call),
            WindowFunctionKind::Window(_) => return None,
        };
        Some(Lookahead { rows: usize::try_from(rows).unwrap_or(0), peers: false })
    }

    fn of_frame(call: &WindowCall) -> Option<Lookahead> {
        let (rows, peers) = match (call.frame.unit, &call.frame.end) {
            (FrameUnit::Rows, FrameBound::Following(offset)) => (constant(offset)?, false),
            (FrameUnit::Rows, FrameBound::CurrentRow | FrameBound::Preceding(_)) => (0, false),
            (_, FrameBound::CurrentRow) | (FrameUnit::Groups, FrameBound::Preceding(_)) => (0, true),
            _ => return None,
        };
        let excludes_peers = matches!(call.frame.exclude, FrameExclude::Group | FrameExclude::Ties);
        Some(Lookahead { rows: usize::try_from(rows).unwrap_or(0), peers: peers || excludes_peers })
    }
}

fn constant(offset: &Expr) -> Option<i64> {
    match offset {
        Expr::Const(Datum::Null, _) => Some(0),
        Expr::Const(value, _) => value.as_i64(),
        _ => None,
    }
}
