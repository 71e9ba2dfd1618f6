//! Finds the columns that the target of an UPDATE or DELETE only passes to the writer: see [`Scan::carried`].

use catalog::{IndexDescriptor, TableDescriptor};
use sql_eval::Expr;

use super::lower::{Lowering, Subplan};
use crate::plan::{ApplyKind, JoinKind, Plan, PlanKind, Scan};

/// A column of the target that nothing has read so far.
#[derive(Clone, Copy)]
struct Unread {
    /// Its position in the output of a node.
    at: usize,
    /// Its position in the table.
    ordinal: usize,
}

impl Lowering<'_, '_> {
    /// Lets the input of an UPDATE or DELETE carry all columns that it can.
    pub(super) fn carrying(&self, mut write: Subplan) -> Subplan {
        self.carry(&mut write.plan.kind);
        write
    }

    fn carry(&self, write: &mut PlanKind) {
        let (table, input, assigned, read): (_, _, Option<Vec<usize>>, Vec<&Expr>) = match write {
            PlanKind::Update { table, input, set, checks, returning } => {
                let read = set.iter().map(|it| &it.1).chain(checks.iter().map(|it| &it.1));
                let assigned = set.iter().map(|it| it.0).collect();
                (&**table, input, Some(assigned), read.chain(returning.iter()).collect())
            }
            PlanKind::Delete { table, input, returning } => {
                (&**table, input, None, returning.iter().collect())
            }
            _ => return,
        };
        let inputs = |index: &IndexDescriptor| {
            let exprs = (self.planner.bind_stored.index)(table, index, self.planner.catalog).ok()?;
            Some(table.index_inputs(index, exprs.keys.iter().chain(&exprs.predicate)))
        };
        let carried = table.carried_columns(assigned.as_deref(), inputs);
        let mut unread: Vec<Unread> = carried.into_iter().map(|at| Unread { at, ordinal: at }).collect();
        drop_read(&mut unread, read);
        follow(input, table, unread);
    }
}

fn drop_read<'e>(unread: &mut Vec<Unread>, exprs: impl IntoIterator<Item = &'e Expr>) {
    for expr in exprs {
        unread.retain(|column| !reads(expr, column.at));
    }
}

fn reads(expr: &Expr, at: usize) -> bool {
    expr.any(&|part| matches!(part, Expr::Column(own, _) if *own as usize == at))
}

/// Follows columns down to their scan. It avoids the table of a hash join, which may be sent to other nodes.
fn follow(mut plan: &mut Plan, table: &TableDescriptor, mut unread: Vec<Unread>) {
    while !unread.is_empty() {
        plan = match &mut plan.kind {
            PlanKind::Scan(scan) => return mark(scan, table, &unread),
            PlanKind::With { input, .. } => &mut **input,
            PlanKind::Filter { input, condition } => {
                drop_read(&mut unread, [&*condition]);
                &mut **input
            }
            PlanKind::Project { input, exprs } => {
                unread.retain_mut(|column| {
                    let Some(Expr::Column(below, _)) = exprs.get(column.at) else { return false };
                    column.at = *below as usize;
                    exprs.iter().filter(|expr| reads(expr, column.at)).count() == 1
                });
                &mut **input
            }
            // Subqueries have run first, for the bounds or the filter of the scan.
            PlanKind::Apply { input, inner, kind: ApplyKind::Lateral { on, .. }, .. }
                if input.is_one_row() =>
            {
                drop_read(&mut unread, on.iter());
                unread = on_right(&unread, input.columns.len());
                &mut **inner
            }
            PlanKind::Apply { input, kind, bind, .. } => {
                unread.retain(|column| bind.iter().all(|(at, _)| *at != column.at));
                drop_read(&mut unread, exprs_of(kind));
                &mut **input
            }
            PlanKind::NestedLoopJoin { left, kind, on, .. } if begins_with_left(*kind) => {
                drop_read(&mut unread, on.iter());
                &mut **left
            }
            PlanKind::HashJoin { left, kind, left_keys, residual, .. } if begins_with_left(*kind) => {
                drop_read(&mut unread, left_keys.iter().chain(residual.iter()));
                &mut **left
            }
            PlanKind::LookupJoin { left, right, keys, residual, .. } => {
                drop_read(&mut unread, keys.iter().chain(residual.iter()));
                mark(right, table, &on_right(&unread, left.columns.len()));
                &mut **left
            }
            _ => return,
        };
        unread.retain(|column| column.at < plan.columns.len());
    }
}

/// The columns that come from the right side of a join, with their positions there.
fn on_right(unread: &[Unread], left_width: usize) -> Vec<Unread> {
    unread.iter().filter_map(|it| Some(Unread { at: it.at.checked_sub(left_width)?, ..*it })).collect()
}

fn begins_with_left(kind: JoinKind) -> bool {
    !matches!(kind, JoinKind::RightSemi | JoinKind::RightAnti)
}

fn exprs_of(kind: &ApplyKind) -> Vec<&Expr> {
    match kind {
        ApplyKind::Scalar | ApplyKind::Exists | ApplyKind::Array(_) => Vec::new(),
        ApplyKind::Any { test, .. } => vec![test],
        ApplyKind::Lazy { kind, when } => exprs_of(kind).into_iter().chain([when]).collect(),
        ApplyKind::Lateral { on, .. } => on.iter().collect(),
    }
}

fn mark(scan: &mut Scan, table: &TableDescriptor, unread: &[Unread]) {
    let is_carried = |column: &&Unread| {
        scan.table.id == table.id
            && scan.output.get(column.at) == Some(&column.ordinal)
            && scan.output.iter().filter(|ordinal| **ordinal == column.ordinal).count() == 1
            && !scan.filter.as_ref().is_some_and(|filter| reads(filter, column.ordinal))
    };
    let carried = unread.iter().filter(is_carried).map(|column| column.ordinal).collect();
    scan.carried = carried;
}
