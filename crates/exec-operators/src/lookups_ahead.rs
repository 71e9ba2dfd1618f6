//! The lookup joins of a chain read together, as far as their keys are known.
//!
//! ```text
//!   item ──► lookup maker ──► lookup country of maker ──► lookup shop ──► lookup city of shop
//!                 1                     2                      1                  2             round trip
//! ```
//! A join that lacks a read also wants those of the joins above it. It computes their keys from its own left rows and
//! from the rows that are in memory. All other columns count as NULL. A wrong guess costs time, and changes no result.

use datum::{Batch, Datum};
use sql::plan::{JoinKind, Plan, PlanKind};
use sql_eval::Expr;

use super::Cx;
use super::ahead::{FIRST_WINDOW, is_scan_far};
use super::key_filters::have_no_effect;
use super::lookup_join::{Lookup, Open};

/// Beyond a first window, nothing is wanted for a join that is expected to get less than this share of the rows.
const SHARE_MIN: f64 = 0.25;

/// The input whose rows a node of a chain passes on.
fn left_input(plan: &Plan) -> Option<&Plan> {
    match &plan.kind {
        PlanKind::Filter { input, .. } | PlanKind::Project { input, .. } | PlanKind::Apply { input, .. } => {
            Some(input)
        }
        PlanKind::LookupJoin { left, .. }
        | PlanKind::HashJoin { left, .. }
        | PlanKind::NestedLoopJoin { left, .. } => Some(left),
        _ => None,
    }
}

/// The nodes above `plan` up to `top`, the lowest first. Each has the one before as its first input.
pub(super) fn chain<'p>(plan: &Plan, top: &'p Plan) -> Vec<&'p Plan> {
    let downwards = std::iter::successors(Some(top), |node| left_input(node));
    let mut nodes: Vec<&Plan> = downwards.take_while(|node| !std::ptr::eq(*node, plan)).collect();
    nodes.reverse();
    nodes
}

/// The join that is about to read.
pub(super) struct Own<'a> {
    pub plan: &'a Plan,
    pub open: &'a Open,
    /// Those of its left rows.
    pub keys: &'a [Option<Vec<Datum>>],
}

/// Returns whether to read ahead now.
pub(super) fn want(own: Own<'_>, top: &Plan, left: &Batch, cx: &mut Cx<'_>) -> bool {
    let Some(lookup) = Lookup::of(own.plan) else { return false };
    let window = left.len().min(cx.state.rows_wanted.max(FIRST_WINDOW.get() as u64) as usize);
    let input_rows = |plan: &Plan| left_input(plan).map_or(0.0, |input| input.rows);
    let rows_min = if window > FIRST_WINDOW.get() { SHARE_MIN * input_rows(own.plan) } else { 0.0 };
    let mut above = chain(own.plan, top);
    let is_reached = |node: &&Plan| input_rows(node) >= rows_min && !returns_right_rows(node);
    above.truncate(above.iter().take_while(|node| is_reached(node)).count());
    let gains = |node: &&Plan| {
        Lookup::of(node).is_some_and(|it| cx.state.dry_run.is_some() || is_scan_far(it.right, cx))
    };
    let Some(last) = above.iter().rposition(gains) else { return false };
    let keys = if own.open.reads_points() { own.keys } else { &own.keys[..window] };
    if !keys.iter().flatten().fold(false, |any, key| any | own.open.want(lookup.right, key, cx)) {
        return false;
    }
    let mut rows: Vec<Vec<Datum>> = left.rows().take(window).map(<[Datum]>::to_vec).collect();
    for node in [own.plan].into_iter().chain(above.into_iter().take(last + 1)) {
        match (&node.kind, Lookup::of(node)) {
            (PlanKind::Project { exprs, .. }, _) => {
                rows.iter_mut().for_each(|row| *row = columns(exprs, row))
            }
            (_, Some(lookup)) if have_no_effect(lookup.keys) => look_up(lookup, &mut rows, cx),
            _ => {}
        }
        rows.iter_mut().for_each(|row| row.resize(node.columns.len(), Datum::Null));
    }
    true
}

fn returns_right_rows(plan: &Plan) -> bool {
    matches!(plan.kind, PlanKind::HashJoin { kind: JoinKind::RightSemi | JoinKind::RightAnti, .. })
}

/// A projection that only copies columns.
fn columns(exprs: &[Expr], row: &[Datum]) -> Vec<Datum> {
    let value =
        |expr: &Expr| if let Expr::Column(at, _) = expr { row[*at as usize].clone() } else { Datum::Null };
    exprs.iter().map(value).collect()
}

/// Wants the reads for these left rows. A row gets the columns of its partner, if that is in memory.
fn look_up(lookup: Lookup<'_>, rows: &mut [Vec<Datum>], cx: &mut Cx<'_>) {
    let Some(open) = cx.guess(|cx| lookup.open(cx)) else { return };
    for row in rows {
        if let Some(key) = open.guess_key(lookup, row, cx)
            && !open.want(lookup.right, &key, cx)
            && !lookup.is_semi()
            && let Some(found) = open.peek(&key, cx)
        {
            row.extend(lookup.right.output.iter().map(|at| found.row(0)[*at].clone()));
        }
    }
}
