//! The join algorithm for two inputs: index lookup, hash join, or nested loops.

use catalog::{IndexDescriptor, IndexKeyKind, IndexState};
use datum::function::Comparison;
use datum::{Expr, Result, Type};

use super::access;
use super::access::{Fit, fit, implicit};
use super::lower::{Lowered, Lowering, Needed, positions, with_exprs};
use super::rewrite::Columns;
use crate::logical::{ApplyUse, ColId, Rel, conjuncts, strip};
use crate::plan::{JoinKind, KeyBounds, PlanKind, Scan};

/// Cost of one index lookup, in rows scanned.
const LOOKUP: f64 = 6.0;
/// Tables with fewer rows than this are read once, and joined by nested loops.
const RANGE_JOIN_ROWS: f64 = 200.0;

/// An equation between the sides.
struct Pair {
    left: Expr,
    right: Expr,
    /// The whole condition.
    cond: Expr,
}

impl Lowering<'_, '_> {
    pub(super) fn join(
        &mut self,
        rel: &Rel,
        left: &Rel,
        right: &Rel,
        kind: JoinKind,
        on: &[Expr],
        needed: &Needed,
    ) -> Result<Lowered> {
        let rows = self.planner.rows(rel);
        let mut conds = Vec::new();
        on.iter().for_each(|c| conjuncts(c.clone(), &mut conds));
        let (l, r) = (Columns::of(left), Columns::of(right));
        let mut pairs = Vec::new();
        let mut residual = Vec::new();
        for cond in conds {
            match pair(&cond, &l, &r) {
                Some(pair) => pairs.push(pair),
                None => residual.push(cond),
            }
        }
        if kind == JoinKind::Semi
            && residual.is_empty()
            && let Some(wanted) = self.few_wanted(left, right, &pairs)
        {
            return self.join(rel, &wanted, left, JoinKind::Inner, on, needed);
        }
        if let Some(lowered) = self.tree_join(left, right, kind, on, needed)? {
            return Ok(lowered);
        }
        let below = with_exprs(needed, on);
        if let Some(lowered) = self.lookup_join(left, right, kind, &pairs, &residual, &below, rows)? {
            return Ok(lowered);
        }
        if pairs.is_empty()
            && let Some(lowered) = self.range_join(left, right, kind, &residual, needed)?
        {
            return Ok(lowered);
        }
        // Build the hash table from the smaller side.
        let exchange = kind == JoinKind::Inner && self.planner.rows(left) < self.planner.rows(right);
        let (left, right) = if exchange { (right, left) } else { (left, right) };
        if exchange {
            for pair in &mut pairs {
                std::mem::swap(&mut pair.left, &mut pair.right);
            }
        }
        let left = self.lower(left, &below)?;
        let right = self.lower(right, &below)?;
        let cols = output(&left.cols, &right.cols, kind);
        let mut both = left.cols.clone();
        both.extend(&right.cols);
        let both = positions(&both);
        let cost = left.plan.cost + right.plan.cost;
        let (left_map, right_map) = (positions(&left.cols), positions(&right.cols));
        if pairs.is_empty() || (kind == JoinKind::NullAwareAnti && !residual.is_empty()) {
            let all: Vec<Expr> = pairs.into_iter().map(|p| p.cond).chain(residual).collect();
            let on = conjunction(self.exprs(&all, &both)?);
            let cost = cost + left.plan.rows * right.plan.rows.max(1.0) * 0.3;
            let (left, right) = (Box::new(left.plan), Box::new(right.plan));
            return Ok(self.done(PlanKind::NestedLoopJoin { left, right, kind, on }, cols, rows, cost));
        }
        let cost = cost + left.plan.rows + right.plan.rows * 1.5;
        let mut left_keys = Vec::with_capacity(pairs.len());
        let mut right_keys = Vec::with_capacity(pairs.len());
        for Pair { left, right, .. } in &pairs {
            left_keys.push(self.expr(left, &left_map)?);
            right_keys.push(self.expr(right, &right_map)?);
        }
        let kind = PlanKind::HashJoin {
            residual: conjunction(self.exprs(&residual, &both)?),
            left: Box::new(left.plan),
            right: Box::new(right.plan),
            kind,
            left_keys,
            right_keys,
        };
        Ok(self.done(kind, cols, rows, cost))
    }

    /// A join that looks up the rows of the right side by an index, if there is one and the left side is small.
    #[allow(clippy::too_many_arguments)] // The parts of one node.
    fn lookup_join(
        &mut self,
        left: &Rel,
        right: &Rel,
        kind: JoinKind,
        pairs: &[Pair],
        residual: &[Expr],
        below: &Needed,
        rows: f64,
    ) -> Result<Option<Lowered>> {
        if !matches!(kind, JoinKind::Inner | JoinKind::Left | JoinKind::Semi | JoinKind::Anti)
            || pairs.is_empty()
        {
            return Ok(None);
        }
        let sides: &[(&Rel, &Rel, bool)] = if kind == JoinKind::Inner {
            &[(left, right, false), (right, left, true)]
        } else {
            &[(left, right, false)]
        };
        let mut best: Option<(f64, usize, u32, Vec<usize>)> = None;
        for (at, (outer, inner, turned)) in sides.iter().enumerate() {
            let Some((index, used, matched)) = self.lookup_index(inner, pairs, *turned) else { continue };
            let cost = self.planner.rows(outer) * (LOOKUP + matched);
            if best.as_ref().is_none_or(|b| cost < b.0) {
                best = Some((cost, at, index, used));
            }
        }
        let Some((lookup_cost, at, index, used)) = best else { return Ok(None) };
        let hash_cost = self.planner.rows(left) + self.planner.rows(right) * 1.5 + scan_cost(self, right);
        if lookup_cost > hash_cost {
            return Ok(None);
        }
        let (outer, inner, turned) = sides[at];
        let outer_lowered = self.lower(outer, below)?;
        let (scan_rel, conds): (&Rel, &[Expr]) = match inner {
            Rel::Filter { input, conds } => (input, conds),
            other => (other, &[]),
        };
        let Rel::Scan { table, cols, skips_locked } = scan_rel else { return Ok(None) };
        let map = positions(cols);
        let mut parts = Vec::new();
        conds.iter().for_each(|c| conjuncts(c.clone(), &mut parts));
        let filter = conjunction(self.exprs(&parts, &map)?);
        let output_at: Vec<usize> = (0..cols.len()).filter(|i| below.contains(&cols[*i])).collect();
        let inner_cols: Vec<ColId> = output_at.iter().map(|i| cols[*i]).collect();
        let outer_map = positions(&outer_lowered.cols);
        let mut keys = Vec::with_capacity(used.len());
        for pair in used.iter().map(|i| &pairs[*i]) {
            let (from, to) = if turned { (&pair.right, &pair.left) } else { (&pair.left, &pair.right) };
            let Some(key) = access::as_key(from, strip(to).ty()) else { return Ok(None) };
            keys.push(self.expr(&key, &outer_map)?);
        }
        let mut both = outer_lowered.cols.clone();
        both.extend(&inner_cols);
        let both = positions(&both);
        let rest = pairs.iter().enumerate().filter(|(i, _)| !used.contains(i)).map(|(_, p)| p.cond.clone());
        let rest: Vec<Expr> = rest.chain(residual.iter().cloned()).collect();
        let scan = Scan {
            table: table.clone(),
            index,
            bounds: vec![KeyBounds::default()],
            reverse: false,
            filter,
            output: output_at,
            limit: None,
            ordered: false,
            skips_locked: *skips_locked,
        };
        let cols = output(&outer_lowered.cols, &inner_cols, kind);
        let cost = outer_lowered.plan.cost + lookup_cost;
        let kind = PlanKind::LookupJoin {
            residual: conjunction(self.exprs(&rest, &both)?),
            left: Box::new(outer_lowered.plan),
            right: Box::new(scan),
            kind,
            keys,
        };
        Ok(Some(self.done(kind, cols, rows, cost)))
    }

    /// `b.at BETWEEN a.at AND a.until`: for each row of one side, an index range holds the matching rows of the other
    /// side.
    fn range_join(
        &mut self,
        left: &Rel,
        right: &Rel,
        kind: JoinKind,
        on: &[Expr],
        needed: &Needed,
    ) -> Result<Option<Lowered>> {
        let sides: &[(&Rel, &Rel)] = match kind {
            JoinKind::Inner => &[(left, right), (right, left)],
            JoinKind::Left => &[(left, right)],
            _ => return Ok(None),
        };
        // `on` would be mixed with conditions that hide rows.
        if self.planner.has_barriers && !on.iter().all(crate::logical::is_leakproof) {
            return Ok(None);
        }
        let fits = |(outer, inner): &&(&Rel, &Rel)| self.is_bounded(outer, inner, on);
        let Some((outer, inner)) = sides.iter().find(fits) else { return Ok(None) };
        let (input, own): (&Rel, &[Expr]) = match inner {
            Rel::Filter { input, conds } => (input, conds),
            other => (other, &[]),
        };
        let conds = own.iter().chain(on).cloned().collect();
        let inner = Rel::Filter { input: Box::new(input.clone()), conds };
        let kind = ApplyUse::Lateral { outer: kind == JoinKind::Left, on: None };
        let apply = Rel::Apply { input: Box::new((*outer).clone()), inner: Box::new(inner), kind };
        self.lower(&apply, needed).map(Some)
    }

    /// Whether conditions give the first column of an index of `inner` a lower and an upper bound from columns of
    /// `outer`.
    fn is_bounded(&self, outer: &Rel, inner: &Rel, on: &[Expr]) -> bool {
        let scan = match inner {
            Rel::Filter { input, .. } => input,
            other => other,
        };
        let Rel::Scan { table, cols, .. } = scan else { return false };
        if self.planner.table_rows(table) < RANGE_JOIN_ROWS {
            return false;
        }
        let (mine, theirs) = (Columns::of(inner), Columns::of(outer));
        let bounds = |id: ColId, ty: Type, below: bool| {
            on.iter().any(|cond| {
                let Expr::Call { function, args, .. } = cond else { return false };
                let (Some(comparison), [a, b]) = (function.comparison, &args[..]) else { return false };
                let is_column = |e: &Expr| matches!(strip(e), Expr::Column(c, _) if *c == id);
                let (comparison, other) = match (is_column(a), is_column(b)) {
                    (true, false) => (comparison, b),
                    (false, true) => (comparison.commuted(), a),
                    _ => return false,
                };
                let wanted = match below {
                    true => matches!(comparison, Comparison::Lt | Comparison::Le),
                    false => matches!(comparison, Comparison::Gt | Comparison::Ge),
                };
                wanted && theirs.touches(other) && !mine.touches(other) && access::as_key(other, ty).is_some()
            })
        };
        let ordered = |i: &&IndexDescriptor| i.predicate.is_none() && i.buckets.is_none() && i.is_ordered();
        table.indexes.iter().filter(|i| i.state == IndexState::Public).filter(ordered).any(|index| {
            let Some(IndexKeyKind::Column(id)) = index.keys.first().map(|key| &key.what) else {
                return false;
            };
            let Some(at) = table.column_ordinal(*id) else { return false };
            let ty = table.columns[at].ty.ty;
            bounds(cols[at], ty, true) && bounds(cols[at], ty, false)
        })
    }

    /// `id IN (SELECT …)` with few results: removes duplicates from them, so that an inner join can look them up in
    /// the left table.
    fn few_wanted(&self, left: &Rel, right: &Rel, pairs: &[Pair]) -> Option<Rel> {
        let matched = if super::tree_scan::is_tree_scan(left) && !pairs.is_empty() {
            1.0
        } else {
            self.lookup_index(left, pairs, true)?.2
        };
        if self.planner.rows(right) * (LOOKUP + matched) > scan_cost(self, left) {
            return None;
        }
        let mut exprs: Vec<(ColId, Expr)> = Vec::new();
        for pair in pairs {
            let column @ Expr::Column(id, _) = narrow(&pair.right) else { return None };
            if !exprs.iter().any(|(known, _)| known == id) {
                exprs.push((*id, column.clone()));
            }
        }
        let wanted = Rel::Project { input: Box::new(right.clone()), exprs };
        Some(Rel::Distinct { input: Box::new(wanted) })
    }

    /// The index whose first columns the equations bound best: its id, the equations in key order, and the rows that
    /// one lookup finds.
    fn lookup_index(&self, inner: &Rel, pairs: &[Pair], turned: bool) -> Option<(u32, Vec<usize>, f64)> {
        let scan = match inner {
            Rel::Filter { input, .. } => input,
            other => other,
        };
        let Rel::Scan { table, cols, .. } = scan else { return None };
        if table.is_tree() || table.is_unpopulated() {
            return None;
        }
        let rows = self.planner.table_rows(table);
        let mut best: Option<(u32, Vec<usize>, f64)> = None;
        for index in table.indexes.iter().filter(|i| i.state == IndexState::Public && i.predicate.is_none()) {
            let mut used = Vec::new();
            for key in index.keys.iter().filter(|_| index.is_ordered()) {
                let IndexKeyKind::Column(id) = key.what else { break };
                let Some(at) = table.column_ordinal(id) else { break };
                let ty = table.columns[at].ty.ty;
                let fits = |p: &Pair| {
                    let (from, to) = if turned { (&p.right, &p.left) } else { (&p.left, &p.right) };
                    matches!(strip(to), Expr::Column(c, _) if *c == cols[at])
                        && access::as_key(from, ty).is_some()
                };
                match pairs.iter().position(fits) {
                    Some(i) => used.push(i),
                    None => break,
                }
            }
            if used.is_empty() || (index.buckets.is_some() && used.len() < index.keys.len()) {
                continue;
            }
            let matched = if index.unique && used.len() == index.keys.len() {
                1.0
            } else {
                let kept: f64 = used.iter().map(|i| self.planner.selectivity(&pairs[*i].cond)).product();
                // An entry of a secondary index may need a fetch of the full row.
                (rows * kept).max(1.0)
                    * if catalog::layout::is_primary_index(table, index.id) { 1.0 } else { 3.0 }
            };
            if best.as_ref().is_none_or(|b| matched < b.2) {
                best = Some((index.id, used, matched));
            }
        }
        best
    }
}

/// Undoes the casts that [`same_type`] has added.
fn narrow(expr: &Expr) -> &Expr {
    match strip(expr) {
        Expr::Cast { expr: inner, to, .. }
            if matches!((inner.ty(), to.ty), (Type::Int2 | Type::Int4, Type::Int4 | Type::Int8)) =>
        {
            narrow(inner)
        }
        other => other,
    }
}

fn scan_cost(lowering: &Lowering<'_, '_>, rel: &Rel) -> f64 {
    match rel {
        Rel::Filter { input, .. } => scan_cost(lowering, input),
        Rel::Scan { table, .. } => lowering.planner.table_rows(table),
        _ => 0.0,
    }
}

/// The output columns of a join of this kind.
fn output(left: &[ColId], right: &[ColId], kind: JoinKind) -> Vec<ColId> {
    let mut out = left.to_vec();
    if !matches!(kind, JoinKind::Semi | JoinKind::Anti | JoinKind::NullAwareAnti) {
        out.extend(right);
    }
    out
}

pub(super) fn conjunction(mut parts: Vec<Expr>) -> Option<Expr> {
    match parts.len() {
        0 => None,
        1 => parts.pop(),
        _ => Some(Expr::And(parts)),
    }
}

/// The condition as an equation of one side with the other, both of one type.
fn pair(cond: &Expr, l: &Columns, r: &Columns) -> Option<Pair> {
    let Expr::Call { function, args, .. } = cond else { return None };
    let (Some(Comparison::Eq), [a, b]) = (function.comparison, &args[..]) else { return None };
    let (left, right) = match (l.touches(a), r.touches(a), l.touches(b), r.touches(b)) {
        (true, false, false, true) => (a, b),
        (false, true, true, false) => (b, a),
        _ => return None,
    };
    let (left, right) = same_type(left, right)?;
    Some(Pair { left, right, cond: cond.clone() })
}

fn same_type(a: &Expr, b: &Expr) -> Option<(Expr, Expr)> {
    let (s, t) = (a.ty(), b.ty());
    if (s, t) == (Type::Bpchar, Type::Bpchar) {
        // Trailing blanks do not count.
        return Some((implicit(a, Type::Text), implicit(b, Type::Text)));
    }
    match (fit(s, t), fit(t, s)) {
        (Some(Fit::Same), _) => Some((a.clone(), b.clone())),
        (Some(Fit::Widened), _) => Some((implicit(a, t), b.clone())),
        (_, Some(_)) => Some((a.clone(), implicit(b, s))),
        (None, None) => None,
    }
}
