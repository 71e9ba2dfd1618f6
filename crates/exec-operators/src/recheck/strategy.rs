//! [`Strategy`]: what a statement does with a row that has changed since its snapshot. That depends on its plan.

use catalog::TableDescriptor;
use datum::Type;
use datum::builtin::Builtin;
use sql::plan::{ApplyKind, JoinKind, Plan, PlanKind, Scan};
use sql_eval::Expr;
use sql_eval::builtin::tid;
use sql_eval::function::Comparison;

use super::LockedTable;
use super::route::{Route, expressions};

const TID: Type = Type::Builtin(Builtin::Tid);

/// What UPDATE, DELETE and MERGE do with a changed row.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Strategy {
    /// The plan runs again on the newest version.
    Recheck,
    /// The row is left out, because the statement has chosen it by its ctid. In PostgreSQL the new version has another
    /// ctid. Here it has the same, so a recheck would pass whatever the row contains now.
    Skip,
    /// The statement runs again at a new snapshot, because it may or may not have chosen the row by its ctid.
    Restart,
}

impl Strategy {
    pub fn of(route: &Route<'_>, table: &TableDescriptor) -> Strategy {
        let has = |test: &dyn Fn(&Expr) -> bool| {
            route.plan.subtree().into_iter().flat_map(expressions).any(|expr| expr.any(test))
        };
        // WHERE CURRENT OF means the newest version, although it finds the row of a partition by its ctid.
        if !has(&|part| ctid_key(part).is_some()) || has(&is_cursor_key) {
            return Strategy::Recheck;
        }
        let stores_tids = table.columns.iter().any(|column| column.ty.ty == TID);
        let chosen: Vec<&Scan> = route.nodes.iter().flat_map(|node| chosen_by_ctid(node)).collect();
        let is_chosen = |scan: &&Scan| chosen.iter().any(|own| std::ptr::eq(*own, *scan));
        if !stores_tids && route.scans.iter().all(is_chosen) {
            return Strategy::Skip;
        }
        if route.nodes.iter().any(|node| may_choose_by_tid(node)) {
            Strategy::Restart
        } else {
            Strategy::Recheck
        }
    }
}

/// For UPDATE, DELETE and MERGE: the route of the rows of their table.
pub(super) fn target_route<'p>(plan: &'p Plan, table: &TableDescriptor) -> Option<Route<'p>> {
    let mut scans = Vec::new();
    if !sources(plan, &mut scans) {
        scans = target_scans(plan, table)?;
    }
    Some(Route::new(plan, scans))
}

/// For SELECT … FOR: the route of the rows of the locked tables.
pub(super) fn held_route<'p>(plan: &'p Plan, tables: &[LockedTable<'_>]) -> Option<Route<'p>> {
    let mut all = Vec::new();
    if tables.len() == 1 && sources(plan, &mut all) {
        return Some(Route::new(plan, all));
    }
    all.clear();
    for locked in tables {
        let scans = origin(plan, locked.key_column?)?;
        if !locked.table.is_tree() && scans.iter().any(|scan| scan.table.id != locked.table.id) {
            return None;
        }
        all.extend(scans);
    }
    let route = Route::new(plan, all);
    // A recheck lifts limits. Above a join, or for each outer row, it would then find pairs that they have cut off.
    let is_limit = |node: &Plan| matches!(node.kind, PlanKind::Limit { .. });
    let is_on_route = |node: &Plan| route.nodes.iter().any(|own| std::ptr::eq(*own, node));
    let cuts_pairs = route.nodes.iter().any(|node| match &node.kind {
        PlanKind::Limit { input, .. } => !sources(input, &mut Vec::new()),
        PlanKind::Apply { inner, bind, .. } if !bind.is_empty() => {
            inner.subtree().into_iter().any(|below| is_limit(below) && is_on_route(below))
        }
        _ => false,
    });
    (!cuts_pairs).then_some(route)
}

/// Whether SELECT … FOR may return a locked row several times, or beside another one.
pub(super) fn is_join(plan: &Plan, tables: &[LockedTable<'_>]) -> bool {
    tables.len() > 1 || !sources(plan, &mut Vec::new())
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
        | PlanKind::Limit { input, .. }
        | PlanKind::LockRows { input, .. }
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

/// The scans from which the input of a write takes its first columns, which are those of the target.
fn target_scans<'p>(plan: &'p Plan, table: &TableDescriptor) -> Option<Vec<&'p Scan>> {
    let mut origins = (0..table.columns.len()).filter_map(|column| origin(plan, column));
    let scans = origins.next()?;
    let is_target = table.is_tree() || scans.iter().all(|scan| scan.table.id == table.id);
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
        PlanKind::Filter { input, .. }
        | PlanKind::Sort { input, .. }
        | PlanKind::Limit { input, .. }
        | PlanKind::LockRows { input, .. }
        | PlanKind::With { input, .. } => origin(input, column),
        PlanKind::Apply { input: left, .. }
        | PlanKind::ProjectSet { input: left, .. }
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

fn is_cursor_key(expr: &Expr) -> bool {
    matches!(expr, Expr::Call { function, .. } if function.name == sql::CURSOR_KEY_CALL)
}

/// The columns of the primary key, or their record, if the expression is a ctid.
fn ctid_key(expr: &Expr) -> Option<&[Expr]> {
    if let Some(record) = tid::member_key(expr) {
        return Some(std::slice::from_ref(record));
    }
    let Expr::Call { function, args, .. } = expr else { return None };
    let (true, [Expr::Row(fields, _)]) = (tid::makes_ctid(function.name), &args[..]) else { return None };
    Some(fields.as_slice())
}

/// The scans whose rows a node passes only if their ctid equals some value.
fn chosen_by_ctid(node: &Plan) -> Vec<&Scan> {
    let tid_column = |expr: &Expr| column_of(expr).filter(|_| expr.ty() == TID);
    let scans_of = |expr: &Expr| input_origin(node, tid_column(expr)?);
    let condition = match &node.kind {
        PlanKind::Scan(scan) => scan.filter.as_ref(),
        PlanKind::Filter { condition, .. } => Some(condition),
        PlanKind::NestedLoopJoin { kind: JoinKind::Inner | JoinKind::Semi, on, .. }
        | PlanKind::LookupJoin { kind: JoinKind::Inner | JoinKind::Semi, residual: on, .. } => on.as_ref(),
        PlanKind::HashJoin {
            kind: JoinKind::Inner | JoinKind::Semi | JoinKind::RightSemi,
            right,
            left_keys,
            right_keys,
            ..
        } => {
            let on_right = right_keys.iter().filter_map(|key| origin(right, tid_column(key)?));
            return left_keys.iter().filter_map(scans_of).chain(on_right).flatten().collect();
        }
        _ => None,
    };
    condition.into_iter().flat_map(equated).filter_map(scans_of).flatten().collect()
}

/// Whether a node may pass a row because a tid has a certain value. Tests that it differs from others do not count.
fn may_choose_by_tid(node: &Plan) -> bool {
    let is_tid = |expr: &Expr| expr.ty() == TID;
    let uses_tid = |part: &Expr| match part {
        Expr::Call { function, .. } | Expr::AnyAll { function, .. }
            if function.comparison.is_some_and(|comparison| comparison != Comparison::Eq) =>
        {
            false
        }
        _ => part.children().into_iter().any(is_tid),
    };
    match &node.kind {
        PlanKind::HashJoin { kind, .. }
        | PlanKind::NestedLoopJoin { kind, .. }
        | PlanKind::LookupJoin { kind, .. }
            if matches!(kind, JoinKind::Anti | JoinKind::NullAwareAnti | JoinKind::RightAnti) =>
        {
            false
        }
        PlanKind::HashJoin { left_keys, .. } if left_keys.iter().any(is_tid) => true,
        _ => expressions(node).into_iter().any(|expr| expr.any(&uses_tid)),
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
