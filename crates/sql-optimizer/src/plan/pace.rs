//! [`Pace`]: which nodes of a plan must not work ahead of their reader.
//!
//! Operators compute batches of rows, and PostgreSQL computes one row at a time. The difference shows only if a function
//! has an effect, and either the reader stops early or a later expression can see the effect. Only then do the nodes
//! between the function and that reader give up their batches:
//!
//! ```text
//!   Limit 1                           Batches
//!     Filter pg_try_advisory_lock     Rows
//!       Sort                          Pure
//! ```

use std::sync::Arc;

use base::map::{HashMap, HashSet};
use datum::volatility::Volatility;
use sql_eval::Expr;
use sql_parser::stack::with_stack;

use super::{ApplyKind, Cte, Plan, PlanKind, Query, WindowFunctionKind};
use crate::effects::{has_effect, set_call_acts};

/// How far a node may work ahead of its reader. The strictest comes last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Pace {
    /// Neither the node nor its inputs call a function with an effect.
    Pure,
    /// All its rows will be read, so it may compute them in batches.
    Batches,
    /// `Rows` if the result of the query is fetched in parts, as by a cursor. Otherwise `Batches`.
    AsFetched,
    /// It causes no effect for a row before its reader asks for that row.
    Rows,
}

impl Query {
    /// Sets the pace of all nodes. `acting_ctes` are the WITH queries that have an effect or lock rows.
    pub(crate) fn set_paces(&mut self, acting_ctes: &HashSet<usize>) {
        let mut pacer = Pacer { acting_ctes, cte_paces: HashMap::default() };
        pacer.mark(&mut self.root);
        pacer.set(&mut self.root, Pace::AsFetched);
        // A WITH query is read only by later ones.
        for (index, cte) in self.ctes.iter_mut().enumerate().rev() {
            pacer.set_cte(index, cte);
        }
    }
}

struct Pacer<'a> {
    acting_ctes: &'a HashSet<usize>,
    /// The strictest pace among the readers of each WITH query.
    cte_paces: HashMap<usize, Pace>,
}

impl Pacer<'_> {
    /// Gives `Batches` to the nodes that are not pure. Returns whether this node is one of them.
    fn mark(&self, plan: &mut Plan) -> bool {
        let mut acts = calls_with_effect(plan)
            || matches!(&plan.kind, PlanKind::CteScan(index) if self.acting_ctes.contains(index));
        for (input, _) in inputs(plan) {
            acts |= with_stack(|| self.mark(input));
        }
        if acts {
            plan.pace = Pace::Batches;
        }
        acts
    }

    fn set(&mut self, plan: &mut Plan, pace: Pace) {
        if plan.pace == Pace::Pure {
            return;
        }
        plan.pace = pace;
        let observes = match &plan.kind {
            PlanKind::Apply { inner, .. } if inner.subtree().into_iter().any(sees_effects) => true,
            // It skips the rows that a routine has changed so far.
            PlanKind::LockRows { input, .. } => {
                input.subtree().into_iter().flat_map(exprs).any(Expr::may_write)
            }
            _ => sees_effects(plan),
        };
        for (input, reading) in inputs(plan) {
            let needed = match reading {
                Reading::AsRead | Reading::ToEnd if observes => Pace::Rows,
                Reading::AsRead => pace,
                Reading::ToEnd | Reading::InAdvance => Pace::Batches,
                Reading::MayStop => Pace::Rows,
            };
            with_stack(|| self.set(input, needed));
        }
        match &mut plan.kind {
            PlanKind::Scan(scan) => scan.pace = pace,
            PlanKind::CteScan(index) => {
                let known = self.cte_paces.entry(*index).or_insert(pace);
                *known = pace.max(*known);
            }
            PlanKind::With { ctes, .. } => {
                for (index, cte) in ctes.iter_mut().rev() {
                    self.set_cte(*index, cte);
                }
            }
            _ => {}
        }
    }

    /// Call this after all readers of the WITH query have their pace.
    fn set_cte(&mut self, index: usize, cte: &mut Arc<Cte>) {
        let pace = self.cte_paces.get(&index).copied().unwrap_or(Pace::Batches);
        let plan = &mut Arc::make_mut(cte).plan;
        self.mark(plan);
        self.set(plan, pace);
    }
}

/// How a node reads one of its inputs.
#[derive(Clone, Copy)]
enum Reading {
    /// As far as its own rows are read.
    AsRead,
    /// To the end, and it evaluates its expressions for each row as that arrives.
    ToEnd,
    /// To the end, before it does anything with the rows.
    InAdvance,
    /// It may stop after any row.
    MayStop,
}

fn inputs(plan: &mut Plan) -> Vec<(&mut Plan, Reading)> {
    use PlanKind as K;
    use Reading::{AsRead, InAdvance, MayStop, ToEnd};
    let if_presorted = |is_presorted: bool| if is_presorted { AsRead } else { ToEnd };
    match &mut plan.kind {
        // A plan with a way out is pure, and so is a vector search.
        K::Values(_)
        | K::Scan(_)
        | K::VirtualScan(..)
        | K::FunctionScan { .. }
        | K::WorkScan(_)
        | K::CteScan(_)
        | K::WayOut(_)
        | K::VectorSearch(_) => Vec::new(),
        K::Filter { input, .. }
        | K::Project { input, .. }
        | K::ProjectSet { input, .. }
        | K::DistinctOn { input, .. }
        | K::LockRows { input, .. }
        | K::With { input, .. }
        | K::LookupJoin { left: input, .. } => vec![(&mut **input, AsRead)],
        K::Limit { input, limit, .. } => vec![(&mut **input, if limit.is_some() { MayStop } else { AsRead })],
        K::Sort { input, presorted, .. } => vec![(&mut **input, if_presorted(*presorted > 0))],
        K::Aggregate { input, presorted, .. } => vec![(&mut **input, if_presorted(!presorted.is_empty()))],
        K::Window { input, flow, .. } => {
            let may_stop = flow.is_presorted && flow.run_condition.is_some();
            vec![(&mut **input, if may_stop { MayStop } else { if_presorted(flow.is_presorted) })]
        }
        K::Distinct { input }
        | K::Insert { input, .. }
        | K::Update { input, .. }
        | K::Merge { input, .. }
        | K::Delete { input, .. } => vec![(&mut **input, ToEnd)],
        K::ByRow { write, plans } => {
            let steps = plans.iter_mut().map(|step| &mut step.plan);
            steps.chain([&mut **write]).map(|plan| (plan, ToEnd)).collect()
        }
        K::NestedLoopJoin { left, right, .. } | K::HashJoin { left, right, .. } => {
            vec![(&mut **left, AsRead), (&mut **right, InAdvance)]
        }
        K::SetOp { left, right, .. } => vec![(&mut **left, ToEnd), (&mut **right, InAdvance)],
        K::Apply { input, inner, kind, bind } => {
            vec![(&mut **input, AsRead), (&mut **inner, subquery_reading(kind, !bind.is_empty()))]
        }
        K::Append(plans) => plans.iter_mut().map(|plan| (plan, AsRead)).collect(),
        K::Recursive { start, step, .. } => vec![(&mut **start, AsRead), (&mut **step, AsRead)],
    }
}

fn subquery_reading(kind: &ApplyKind, is_correlated: bool) -> Reading {
    match kind {
        ApplyKind::Lazy { kind, .. } => subquery_reading(kind, is_correlated),
        ApplyKind::Scalar | ApplyKind::Exists => Reading::MayStop,
        ApplyKind::Any { .. } if is_correlated => Reading::MayStop,
        ApplyKind::Lateral { .. } if is_correlated => Reading::AsRead,
        ApplyKind::Any { .. } | ApplyKind::Array(_) | ApplyKind::Lateral { .. } => Reading::InAdvance,
    }
}

/// Whether the node itself calls a function with an effect.
fn calls_with_effect(plan: &Plan) -> bool {
    let set_acts = match &plan.kind {
        PlanKind::FunctionScan { calls, .. } => calls.iter().any(|call| set_call_acts(call.0, &call.1)),
        PlanKind::ProjectSet { calls, .. } => calls.iter().any(|call| set_call_acts(call.0, &call.1)),
        _ => false,
    };
    set_acts || exprs(plan).into_iter().any(has_effect)
}

/// Whether it may matter to the node which effects have happened so far, as it does to `current_setting`.
fn sees_effects(plan: &Plan) -> bool {
    calls_with_effect(plan) || exprs(plan).into_iter().any(|expr| expr.volatility() != Volatility::Immutable)
}

/// The expressions that a node evaluates for its rows. Those of a write are left out: it always runs to its end.
pub(super) fn exprs(plan: &Plan) -> Vec<&Expr> {
    use PlanKind as K;
    match &plan.kind {
        K::Values(rows) => rows.iter().flatten().collect(),
        K::Scan(scan) => scan.filter.iter().collect(),
        K::VectorSearch(search) => {
            search.bounds.iter().map(|bound| &bound.condition).chain(&search.filter).collect()
        }
        K::FunctionScan { calls, .. } => calls.iter().flat_map(|call| &call.1).collect(),
        K::ProjectSet { calls, .. } => calls.iter().flat_map(|call| &call.1).collect(),
        K::Filter { condition, .. } => vec![condition],
        K::Project { exprs, .. } | K::DistinctOn { on: exprs, .. } => exprs.iter().collect(),
        K::Limit { limit, offset, .. } => limit.iter().chain(offset).collect(),
        K::Sort { keys, .. } => keys.iter().map(|key| &key.expr).collect(),
        K::Aggregate { group_by, aggregates, .. } => {
            group_by.iter().chain(aggregates.iter().flat_map(|call| call.exprs())).collect()
        }
        K::Window { partition_by, order_by, calls, .. } => {
            let mut all: Vec<&Expr> =
                partition_by.iter().chain(order_by.iter().map(|key| &key.expr)).collect();
            for call in calls {
                all.extend(call.args.iter().chain(&call.filter));
                if let WindowFunctionKind::Aggregate(own) = &call.function {
                    all.extend(own.exprs());
                }
            }
            all
        }
        K::NestedLoopJoin { on, .. } => on.iter().collect(),
        K::HashJoin { left_keys, right_keys, residual, .. } => {
            left_keys.iter().chain(right_keys).chain(residual).collect()
        }
        K::LookupJoin { right, keys, residual, .. } => {
            keys.iter().chain(residual).chain(&right.filter).collect()
        }
        K::Apply { kind, .. } => subquery_exprs(kind),
        K::VirtualScan(..)
        | K::Distinct { .. }
        | K::WayOut(_)
        | K::Append(_)
        | K::SetOp { .. }
        | K::Recursive { .. }
        | K::WorkScan(_)
        | K::CteScan(_)
        | K::With { .. }
        | K::LockRows { .. }
        | K::Insert { .. }
        | K::Update { .. }
        | K::Merge { .. }
        | K::Delete { .. }
        | K::ByRow { .. } => Vec::new(),
    }
}

fn subquery_exprs(kind: &ApplyKind) -> Vec<&Expr> {
    match kind {
        ApplyKind::Lazy { kind, when } => subquery_exprs(kind).into_iter().chain([when]).collect(),
        ApplyKind::Any { test, .. } => vec![test],
        ApplyKind::Lateral { on, .. } => on.iter().collect(),
        ApplyKind::Scalar | ApplyKind::Exists | ApplyKind::Array(_) => Vec::new(),
    }
}
