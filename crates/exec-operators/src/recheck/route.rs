//! [`Route`]: the way of the locked rows through a plan.
//!
//! ```text
//!   Hash Join                       route
//!     Scan of the locked table      route    a recheck gives it the newest versions
//!     Limit                         side     it gives the same rows again
//!       Sort by random()
//! ```

use base::Key;
use bytes::Bytes;
use datum::volatility::Volatility;
use sql::plan::{ApplyKind, Plan, PlanKind, Scan};
use sql_eval::Expr;

use super::Substitutes;
use super::rerun::Rerun;
use crate::Cx;

/// The nodes between the scans of the locked tables and the top of a plan.
pub(super) struct Route<'p> {
    pub plan: &'p Plan,
    pub scans: Vec<&'p Scan>,
    pub nodes: Vec<&'p Plan>,
    /// The other inputs of these nodes, unless they run again for each row.
    sides: Vec<&'p Plan>,
}

impl<'p> Route<'p> {
    pub fn new(plan: &'p Plan, scans: Vec<&'p Scan>) -> Route<'p> {
        let mut route = Route { plan, scans, nodes: Vec::new(), sides: Vec::new() };
        route.visit(plan, false);
        route
    }

    /// Returns whether the node is on the route.
    fn visit(&mut self, node: &'p Plan, is_correlated: bool) -> bool {
        let mut is_on_route =
            scan_of(node).is_some_and(|own| self.scans.iter().any(|it| std::ptr::eq(*it, own)));
        let mut sides = Vec::new();
        for input in node.inputs() {
            let is_correlated = is_correlated
                || matches!(&node.kind, PlanKind::Apply { inner, bind, .. } if !bind.is_empty() && std::ptr::eq(&**inner, input));
            if sql::with_stack(|| self.visit(input, is_correlated)) {
                is_on_route = true;
            } else if !is_correlated {
                sides.push(input);
            }
        }
        if is_on_route {
            self.nodes.push(node);
            self.sides.extend(sides);
        }
        is_on_route
    }

    /// Before the plan begins: makes the statement keep the rows of the sides that must not run twice.
    pub fn keep_sides(&self, cx: &mut Cx<'_>) {
        for side in self.sides.iter().filter(|side| side.subtree().into_iter().any(may_vary)) {
            cx.state.reruns.keep_rows_of(side);
        }
    }

    /// Whether a recheck would lack partners that a side has not returned yet.
    pub fn has_open_side(&self, cx: &Cx<'_>) -> bool {
        self.sides.iter().any(|side| cx.state.reruns.is_open(side))
    }

    /// Runs a node of the route on these versions of locked rows. They have passed its limits already.
    pub fn rerun(&self, node: &'p Plan, rows: Vec<(Key, Bytes)>) -> Rerun<'p> {
        let offsets = self.nodes.iter().filter_map(|node| match &node.kind {
            PlanKind::Limit { offset, .. } => offset.as_ref(),
            _ => None,
        });
        let limits: Vec<&Expr> = self.nodes.iter().filter_map(|node| limit_of(node)).chain(offsets).collect();
        Rerun::new(node, Some(Substitutes::new(&self.scans, rows)), &limits)
    }
}

/// The scan that a node does itself.
pub(super) fn scan_of(node: &Plan) -> Option<&Scan> {
    match &node.kind {
        PlanKind::Scan(scan) | PlanKind::LookupJoin { right: scan, .. } => Some(scan),
        _ => None,
    }
}

/// The most rows that a node returns.
pub(super) fn limit_of(node: &Plan) -> Option<&Expr> {
    match &node.kind {
        PlanKind::Scan(scan) => scan.limit.as_ref(),
        PlanKind::Sort { limit, .. } | PlanKind::Limit { limit, .. } => limit.as_ref(),
        _ => None,
    }
}

/// Whether a node may give other rows if it runs again at the same snapshot.
pub(crate) fn may_vary(node: &Plan) -> bool {
    let has_unstable_source = match &node.kind {
        PlanKind::FunctionScan { calls, .. } => calls.iter().any(|call| call.0 == sql_eval::routine::NAME),
        PlanKind::ProjectSet { calls, .. } => calls.iter().any(|call| call.0 == sql_eval::routine::NAME),
        other => matches!(other, PlanKind::VirtualScan(..) | PlanKind::LockRows { .. }),
    };
    has_unstable_source || expressions(node).iter().any(|expr| expr.volatility() == Volatility::Volatile)
}

/// The expressions with which a node of a query chooses or computes its rows.
pub(super) fn expressions(node: &Plan) -> Vec<&Expr> {
    match &node.kind {
        PlanKind::Scan(scan) => {
            scan.filter.iter().chain(scan.bounds.iter().flat_map(|it| it.exprs())).collect()
        }
        PlanKind::Values(rows) => rows.iter().flatten().collect(),
        PlanKind::FunctionScan { calls, .. } => calls.iter().flat_map(|call| &call.1).collect(),
        PlanKind::ProjectSet { calls, .. } => calls.iter().flat_map(|call| &call.1).collect(),
        PlanKind::Filter { condition, .. } => vec![condition],
        PlanKind::Project { exprs, .. } | PlanKind::DistinctOn { on: exprs, .. } => exprs.iter().collect(),
        PlanKind::Aggregate { group_by, aggregates, .. } => {
            group_by.iter().chain(aggregates.iter().flat_map(|call| &call.args)).collect()
        }
        PlanKind::Limit { limit, offset, .. } => limit.iter().chain(offset).collect(),
        PlanKind::Sort { keys, .. } | PlanKind::Window { order_by: keys, .. } => {
            keys.iter().map(|key| &key.expr).collect()
        }
        PlanKind::NestedLoopJoin { on, .. } => on.iter().collect(),
        PlanKind::HashJoin { left_keys, right_keys, residual, .. } => {
            left_keys.iter().chain(right_keys).chain(residual).collect()
        }
        PlanKind::LookupJoin { right, keys, residual, .. } => {
            keys.iter().chain(residual).chain(&right.filter).collect()
        }
        PlanKind::Apply { kind, .. } => apply_expressions(kind),
        _ => Vec::new(),
    }
}

fn apply_expressions(kind: &ApplyKind) -> Vec<&Expr> {
    match kind {
        ApplyKind::Any { test, .. } => vec![test],
        ApplyKind::Lazy { kind, when, .. } => [vec![when], apply_expressions(kind)].concat(),
        ApplyKind::Lateral { on, .. } => on.iter().collect(),
        _ => Vec::new(),
    }
}
