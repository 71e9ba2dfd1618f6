//! [`Strategy`]: what a statement does with a row that has changed since its snapshot. That depends on its plan.

use datum::Type;
use datum::builtin::Builtin;
use datum::volatility::Volatility;
use proto::LockStrength;
use sql::plan::{ApplyKind, JoinKind, Plan, PlanKind, Scan};
use sql_eval::Expr;
use sql_eval::builtin::tid;
use sql_eval::function::Comparison;

use super::{LockedTable, Purpose};

const TID: Type = Type::Builtin(Builtin::Tid);

/// What to do with a changed row.
pub(super) enum Strategy<'p> {
    /// The plan runs again, and these scans return the newest version.
    Recheck(Vec<&'p Scan>),
    /// The row is left out, because the statement has chosen it by its ctid. In PostgreSQL the new version has another
    /// ctid. Here it has the same, so a recheck would pass whatever the row contains now.
    Skip,
    /// The statement runs again at a new snapshot.
    Restart,
}

impl<'p> Strategy<'p> {
    pub fn of(plan: &'p Plan, tables: &[LockedTable<'_>], purpose: Purpose) -> Strategy<'p> {
        let [target] = tables else { return Strategy::Restart };
        let nodes = plan.subtree();
        // A subquery that locks rows would lock other ones if it ran again.
        if nodes.iter().any(|node| matches!(node.kind, PlanKind::LockRows { .. })) {
            return Strategy::Restart;
        }
        let mut scans = Vec::new();
        let has_join = !sources(plan, &mut scans);
        if purpose == Purpose::Hold {
            return if has_join { Strategy::Restart } else { Strategy::Recheck(scans) };
        }
        if has_join {
            let Some(found) = target_scans(plan, target) else { return Strategy::Restart };
            scans = found;
        }
        let mut exprs = nodes.iter().copied().flat_map(expressions);
        // An UPDATE that gets a ctid from its client uses it as the key that it is.
        let is_update_by_key = nodes.len() == 1 && target.lock.strength == LockStrength::NoKeyUpdate;
        if !is_update_by_key && exprs.any(|expr| expr.any(&|part| ctid_key(part).is_some())) {
            let stores_tids = target.table.columns.iter().any(|column| column.ty.ty == TID);
            let is_chosen = !stores_tids && nodes.iter().any(|node| demands_ctid(node, &scans));
            return if is_chosen { Strategy::Skip } else { Strategy::Restart };
        }
        // The other side of a join, or a subquery with a LIMIT, must give the same rows as before.
        let has_limit = nodes.iter().any(|node| matches!(node.kind, PlanKind::Limit { .. }));
        if (has_join || has_limit) && nodes.iter().copied().any(may_vary) {
            return Strategy::Restart;
        }
        Strategy::Recheck(scans)
    }
}

/// For SELECT … FOR: the scans of the locked tables, if the plan has a join that can be rechecked.
pub(super) fn joined_scans<'p>(plan: &'p Plan, tables: &[LockedTable<'_>]) -> Option<Vec<&'p Scan>> {
    let is_unrepeatable = |node: &Plan| matches!(node.kind, PlanKind::LockRows { .. }) || may_vary(node);
    if sources(plan, &mut Vec::new()) || plan.subtree().into_iter().any(is_unrepeatable) {
        return None;
    }
    let mut all = Vec::new();
    for locked in tables {
        let scans = origin(plan, locked.key_column?)?;
        let is_its_table =
            locked.table.is_tree() || scans.iter().all(|scan| scan.table.id == locked.table.id);
        // FOR KEY SHARE lets a row change after some of its result rows were returned.
        if !is_its_table || locked.lock.strength == LockStrength::KeyShare {
            return None;
        }
        all.extend(scans);
    }
    Some(all)
}

/// Whether each row of a plan comes from one row of a scan. Adds these scans.
fn sources<'p>(plan: &'p Plan, scans: &mut Vec<&'p Scan>) -> bool {
    match &plan.kind {
        PlanKind::Scan(scan) => {
            scans.push(scan);
            true
        }
        PlanKind::Filter { input, .. }
        | PlanKind::Project { input, .. }
        | PlanKind::Sort { input, .. }
        | PlanKind::With { input, .. } => sources(input, scans),
        PlanKind::Apply { input, kind, .. } => {
            !matches!(kind, ApplyKind::Lateral { .. }) && sources(input, scans)
        }
        PlanKind::HashJoin { left, kind, .. }
        | PlanKind::LookupJoin { left, kind, .. }
        | PlanKind::NestedLoopJoin { left, kind, .. } => {
            matches!(kind, JoinKind::Semi | JoinKind::Anti | JoinKind::NullAwareAnti) && sources(left, scans)
        }
        PlanKind::Append(members) => members.iter().all(|member| sources(member, scans)),
        _ => false,
    }
}

/// The scans from which the input of UPDATE or DELETE takes its first columns, which are those of the target.
fn target_scans<'p>(plan: &'p Plan, target: &LockedTable<'_>) -> Option<Vec<&'p Scan>> {
    let mut origins = (0..target.table.columns.len()).filter_map(|column| origin(plan, column));
    let scans = origins.next()?;
    let is_target = target.table.is_tree() || scans.iter().all(|scan| scan.table.id == target.table.id);
    (is_target && origins.all(|other| are_same(&other, &scans))).then_some(scans)
}

fn are_same(a: &[&Scan], b: &[&Scan]) -> bool {
    a.len() == b.len() && a.iter().zip(b).all(|(a, b)| std::ptr::eq(*a, *b))
}

/// The scans whose column or ctid is this column of a plan's output. `None` if it is computed, or passes a node that
/// looks at several rows at once.
fn origin(plan: &Plan, column: usize) -> Option<Vec<&Scan>> {
    match &plan.kind {
        PlanKind::Project { input, exprs } => origin(input, column_of(exprs.get(column)?)?),
        PlanKind::HashJoin { right, kind: JoinKind::RightSemi | JoinKind::RightAnti, .. } => {
            origin(right, column)
        }
        PlanKind::Append(members) => {
            let each: Option<Vec<Vec<&Scan>>> = members.iter().map(|member| origin(member, column)).collect();
            Some(each?.concat())
        }
        _ => input_origin(plan, column),
    }
}

/// The same for a column of the row that the conditions of a node see.
fn input_origin(plan: &Plan, column: usize) -> Option<Vec<&Scan>> {
    match &plan.kind {
        PlanKind::Scan(scan) => Some(vec![&**scan]),
        PlanKind::Filter { input, .. } | PlanKind::Sort { input, .. } | PlanKind::With { input, .. } => {
            origin(input, column)
        }
        PlanKind::Apply { input: left, .. }
        | PlanKind::HashJoin { left, .. }
        | PlanKind::NestedLoopJoin { left, .. }
        | PlanKind::LookupJoin { left, .. }
            if column < left.columns.len() =>
        {
            origin(left, column)
        }
        PlanKind::Apply { input: left, inner: right, kind: ApplyKind::Lateral { .. }, .. }
        | PlanKind::HashJoin { left, right, .. }
        | PlanKind::NestedLoopJoin { left, right, .. } => origin(right, column - left.columns.len()),
        PlanKind::LookupJoin { right, .. } => Some(vec![&**right]),
        _ => None,
    }
}

/// The column that an expression is. For a ctid, or a record of a key, it is the first column of the key.
fn column_of(expr: &Expr) -> Option<usize> {
    match expr {
        Expr::Column(column, _) => Some(*column as usize),
        Expr::Row(fields, _) => column_of(fields.first()?),
        _ => column_of(ctid_key(expr)?.first()?),
    }
}

/// The columns of the primary key, if the expression is a ctid.
fn ctid_key(expr: &Expr) -> Option<&[Expr]> {
    let Expr::Call { function, args, .. } = expr else { return None };
    let (true, [Expr::Row(fields, _)]) = (tid::makes_ctid(function.name), &args[..]) else { return None };
    Some(fields.as_slice())
}

/// Whether a node passes a row of the target only if its ctid equals some value.
fn demands_ctid(node: &Plan, target: &[&Scan]) -> bool {
    let is_target = |found: Option<Vec<&Scan>>| found.is_some_and(|scans| are_same(&scans, target));
    let tid_column = |expr: &Expr| column_of(expr).filter(|_| expr.ty() == TID);
    let is_ctid = |expr: &Expr| tid_column(expr).is_some_and(|column| is_target(input_origin(node, column)));
    let demands = |condition: Option<&Expr>| condition.into_iter().flat_map(equated).any(is_ctid);
    match &node.kind {
        PlanKind::Scan(scan) => demands(scan.filter.as_ref()),
        PlanKind::Filter { condition, .. } => demands(Some(condition)),
        PlanKind::NestedLoopJoin { kind: JoinKind::Inner | JoinKind::Semi, on, .. }
        | PlanKind::LookupJoin { kind: JoinKind::Inner | JoinKind::Semi, residual: on, .. } => {
            demands(on.as_ref())
        }
        PlanKind::HashJoin {
            kind: JoinKind::Inner | JoinKind::Semi | JoinKind::RightSemi,
            right,
            left_keys,
            right_keys,
            ..
        } => {
            left_keys.iter().any(is_ctid)
                || right_keys.iter().filter_map(tid_column).any(|column| is_target(origin(right, column)))
        }
        _ => false,
    }
}

/// The operands of the equalities that must hold for a condition to be true.
fn equated(condition: &Expr) -> Vec<&Expr> {
    match condition {
        Expr::And(parts) => parts.iter().flat_map(equated).collect(),
        Expr::Call { function, args, .. } if function.comparison == Some(Comparison::Eq) => {
            args.iter().collect()
        }
        Expr::AnyAll { left, function, all: false, .. } if function.comparison == Some(Comparison::Eq) => {
            vec![&**left]
        }
        Expr::In { left, .. } => vec![&**left],
        _ => Vec::new(),
    }
}

/// Whether a node may give other rows if it runs again at the same snapshot.
fn may_vary(node: &Plan) -> bool {
    let has_unstable_source = match &node.kind {
        PlanKind::FunctionScan { calls, .. } => calls.iter().any(|call| call.0 == sql_eval::routine::NAME),
        PlanKind::ProjectSet { calls, .. } => calls.iter().any(|call| call.0 == sql_eval::routine::NAME),
        other => matches!(other, PlanKind::VirtualScan(..)),
    };
    has_unstable_source || expressions(node).iter().any(|expr| expr.volatility() == Volatility::Volatile)
}

/// The expressions with which a node of a query chooses or computes its rows.
fn expressions(node: &Plan) -> Vec<&Expr> {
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
