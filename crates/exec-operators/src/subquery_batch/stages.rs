//! Which subqueries run in batches, and where they are cut into stages.
//!
//! Cuts only save work: without them, a dry run that lacks a read would repeat all that lies below that node.

use sql::plan::{KeyBounds, Plan, PlanKind};
use sql_eval::Expr;

use super::run::Run;
use crate::Cx;
use crate::ahead::tasks::Subquery;
use crate::pipeline::is_large;
use crate::scan::Rescan;
use crate::subquery_cache::{hashed_scan, is_correlated};

/// Nodes of which each is the first input of the next.
pub(super) struct Stage<'p> {
    /// The lowest first. Its input is the last node of the stage before.
    pub nodes: Vec<&'p Plan>,
    /// Set if its only node is a scan.
    pub scan: Option<Rescan<'p>>,
    /// The subqueries of its nodes, which need only the rows of the stage before.
    pub nested: Vec<Run<'p>>,
    /// How many rows the later stages will probably read.
    pub rows_wanted: u64,
}

/// Whether a subquery reads a few rows by outer values, and does nothing else that outlasts a run.
pub(super) fn fits(plan: &Plan) -> bool {
    let nodes = plan.subtree();
    let is_plain = |node: &&Plan| match &node.kind {
        PlanKind::Scan(scan) => !hashed_scan::fits(node, scan),
        PlanKind::VirtualScan(..)
        | PlanKind::WayOut(_)
        | PlanKind::With { .. }
        | PlanKind::CteScan(_)
        | PlanKind::Recursive { .. }
        | PlanKind::WorkScan(_) => false,
        _ => true,
    };
    let looks_up = |node: &&Plan| match &node.kind {
        PlanKind::Scan(scan) => scan.bounds.iter().flat_map(KeyBounds::exprs).any(is_correlated),
        kind => matches!(kind, PlanKind::LookupJoin { .. }),
    };
    plan.is_repeatable
        && !nodes.iter().any(|node| is_large(node))
        && nodes.iter().all(is_plain)
        && nodes.iter().any(looks_up)
}

/// Whether a subquery only aggregates one short scan. A batch would start its operators twice for each outer row.
pub(super) fn is_one_short_scan(mut plan: &Plan) -> bool {
    while let PlanKind::Project { input, .. } = &plan.kind {
        plan = input;
    }
    let PlanKind::Aggregate { input, .. } = &plan.kind else { return false };
    let below: &Plan = if let PlanKind::Project { input, .. } = &input.kind { input } else { input };
    let PlanKind::Scan(scan) = &below.kind else { return false };
    fed_input(plan).is_none()
        && scan.shard_count().is_none()
        && scan.bounds.len() == 1
        && crate::scan::is_short(&scan.bounds, 0)
}

/// The input of a node that can be fed: it asks that operator for rows, and for nothing else.
fn fed_input(plan: &Plan) -> Option<&Plan> {
    match &plan.kind {
        // It may become a part of the program of its scan.
        PlanKind::Aggregate { input, aggregates, .. }
            if is_scan(input) && aggregates.iter().all(|call| call.has_partial()) =>
        {
            None
        }
        PlanKind::Filter { input, .. }
        | PlanKind::Project { input, .. }
        | PlanKind::ProjectSet { input, .. }
        | PlanKind::Limit { input, .. }
        | PlanKind::Sort { input, .. }
        | PlanKind::Distinct { input }
        | PlanKind::DistinctOn { input, .. }
        | PlanKind::Aggregate { input, .. }
        | PlanKind::Window { input, .. }
        | PlanKind::Apply { input, .. }
        | PlanKind::LookupJoin { left: input, .. } => Some(input),
        _ => None,
    }
}

fn is_scan(plan: &Plan) -> bool {
    match &plan.kind {
        PlanKind::Project { input, .. } => matches!(input.kind, PlanKind::Scan(_)),
        kind => matches!(kind, PlanKind::Scan(_)),
    }
}

/// How many rows a node will probably read from its input, if so many of its own are wanted.
fn input_rows_wanted(plan: &Plan, wanted: u64, cx: &Cx<'_>) -> u64 {
    let count = |expr: &Option<Expr>| {
        let expr = expr.as_ref().filter(|expr| !is_correlated(expr))?;
        u64::try_from(cx.guess(|cx| expr.eval(&[], &cx.eval()))?.as_i64()?).ok()
    };
    match &plan.kind {
        PlanKind::Limit { limit, offset, with_ties, .. } => {
            let more = count(offset).unwrap_or(0).saturating_add(u64::from(with_ties.is_some()));
            count(limit).unwrap_or(u64::MAX).min(wanted).saturating_add(more)
        }
        PlanKind::Sort { .. } | PlanKind::Aggregate { .. } | PlanKind::Window { .. } => u64::MAX,
        _ => wanted,
    }
}

/// The stages of a subquery, the lowest first. The values of `registers` differ between its runs.
pub(super) fn of<'p>(plan: &'p Plan, mut wanted: u64, registers: &[u32], cx: &Cx<'_>) -> Vec<Stage<'p>> {
    let mut spine = Vec::new();
    for node in std::iter::successors(Some(plan), |node| fed_input(node)) {
        spine.push((node, wanted));
        wanted = input_rows_wanted(node, wanted, cx);
    }
    let mut stages: Vec<Stage<'p>> = Vec::new();
    for (node, rows_wanted) in spine.into_iter().rev() {
        let subquery = Subquery::of(node).filter(|subquery| !subquery.bind.is_empty());
        let nested = subquery.and_then(|subquery| Run::new(subquery, registers, cx));
        let goes_on = |last: &Stage<'_>| match subquery.filter(|_| nested.is_some()) {
            _ if last.scan.is_some() => false,
            Some(subquery) => last.takes(subquery),
            None => !matches!(node.kind, PlanKind::LookupJoin { .. }) || last.is_chain_of_lookups(),
        };
        if !stages.last().is_some_and(goes_on) {
            let scan = if let PlanKind::Scan(scan) = &node.kind { Some(Rescan::new(scan)) } else { None };
            stages.push(Stage { nodes: Vec::new(), scan, nested: Vec::new(), rows_wanted });
        }
        if let Some(stage) = stages.last_mut() {
            stage.nodes.push(node);
            stage.nested.extend(nested);
            stage.rows_wanted = rows_wanted;
        }
    }
    stages
}

impl<'p> Stage<'p> {
    /// The node whose rows it gives.
    pub fn top(&self) -> &'p Plan {
        self.nodes[self.nodes.len() - 1]
    }

    /// Whether one more subquery can run together with those that it has.
    fn takes(&self, subquery: Subquery<'_>) -> bool {
        let PlanKind::Apply { input, .. } = &self.nodes[0].kind else { return false };
        self.nodes.iter().all(|node| matches!(node.kind, PlanKind::Apply { .. }))
            && subquery.needs_only(input.columns.len())
    }

    /// Such joins [read together](crate::lookups_ahead).
    fn is_chain_of_lookups(&self) -> bool {
        let passes = |node: &&Plan| {
            matches!(
                node.kind,
                PlanKind::LookupJoin { .. } | PlanKind::Project { .. } | PlanKind::Filter { .. }
            )
        };
        matches!(self.nodes[0].kind, PlanKind::LookupJoin { .. }) && self.nodes.iter().all(passes)
    }
}
