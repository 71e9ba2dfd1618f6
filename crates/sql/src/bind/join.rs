//! Joins: ON, USING and NATURAL, and which columns of both sides can be seen.

use datum::error::sqlstate;
use datum::{Error, Result, Type};
use smol_str::SmolStr;
use sql_eval::Expr;

use super::Binder;
use super::coerce::common;
use super::scope::{Clause, PendingSubquery, ScopeCol, ScopeItem};
use crate::logical::{ApplyUse, ColId, Rel};
use crate::parse::ast::{Alias, JoinCondition, JoinType, Name, OpName, Pos, TableRef};
use crate::plan::JoinKind;

impl Binder<'_> {
    pub(crate) fn join(
        &mut self,
        left: &TableRef,
        right: &TableRef,
        kind: JoinType,
        condition: &JoinCondition,
        alias: Option<&Alias>,
        pos: Pos,
    ) -> Result<(Rel, Vec<ScopeItem>)> {
        let (left_rel, left_items) = self.table_ref(left)?;
        // The right side can name the left one by LATERAL, but may read it only if the join keeps all left rows.
        let mark = self.level().items.len();
        for item in &left_items {
            let mut item = item.clone();
            item.lateral_only = true;
            item.lateral_bad = matches!(kind, JoinType::Right | JoinType::Full);
            self.level().items.push(item);
        }
        let bound = self.table_ref(right);
        self.level().items.truncate(mark);
        let (right_rel, right_items) = bound?;
        // Names of both sides must differ.
        let before = std::mem::take(&mut self.level().items);
        self.level().items.extend(left_items.iter().cloned());
        let clash = self.check_names(&right_items);
        self.level().items = before;
        clash?;
        let join_kind = match kind {
            JoinType::Inner | JoinType::Cross => JoinKind::Inner,
            JoinType::Left => JoinKind::Left,
            JoinType::Right => JoinKind::Right,
            JoinType::Full => JoinKind::Full,
        };
        let visible = |items: &[ScopeItem]| -> Vec<ScopeCol> {
            items.iter().filter(|i| i.cols_visible).flat_map(|i| i.cols.iter().cloned()).collect()
        };
        let (left_cols, right_cols) = (visible(&left_items), visible(&right_items));
        let using: Vec<Name> = match condition {
            JoinCondition::Using(names, _) => names.clone(),
            JoinCondition::Natural => left_cols
                .iter()
                .filter(|c| !c.hidden && right_cols.iter().any(|r| r.name == c.name && !r.hidden))
                .map(|c| Name { text: c.name.clone(), pos })
                .collect(),
            _ => Vec::new(),
        };
        let mut on = Vec::new();
        let mut merged: Vec<(SmolStr, ColId, ColId, Type)> = Vec::new();
        for name in &using {
            let find = |cols: &[ScopeCol], side: &str| -> Result<ColId> {
                let column = super::scope::ColumnName::among(&name.text, cols);
                let mut hits = cols.iter().filter(|c| column.means(c));
                match (hits.next(), hits.next()) {
                    (Some(hit), None) => Ok(hit.id),
                    (None, _) => Err(Error::new(
                        sqlstate::UNDEFINED_COLUMN,
                        format!(
                            "column \"{}\" specified in USING clause does not exist in {side} table",
                            name.text
                        ),
                    )
                    .at(name.pos as usize)),
                    _ => Err(Error::new(
                        sqlstate::AMBIGUOUS_COLUMN,
                        format!(
                            "common column name \"{}\" appears more than once in {side} table",
                            name.text
                        ),
                    )
                    .at(name.pos as usize)),
                }
            };
            if merged.iter().any(|m| m.0 == name.text) {
                return Err(Error::new(
                    sqlstate::DUPLICATE_COLUMN,
                    format!("column name \"{}\" appears more than once in USING clause", name.text),
                )
                .at(name.pos as usize));
            }
            let (l, r) = (find(&left_cols, "left")?, find(&right_cols, "right")?);
            self.seen.extend([(l, name.pos), (r, name.pos)]);
            self.note_merged([l, r]);
            let (le, re) = (self.column(l), self.column(r));
            let ty = common(&[le.ty(), re.ty()]).ok_or_else(|| {
                Error::new(
                    sqlstate::DATATYPE_MISMATCH,
                    format!("JOIN/USING types {} and {} cannot be matched", le.ty(), re.ty()),
                )
                .at(name.pos as usize)
            })?;
            let op = OpName { symbol: "=".into(), schema: None, pos: name.pos };
            on.push(self.operator_call(&op, vec![(le, name.pos), (re, name.pos)])?);
            merged.push((name.text.clone(), l, r, ty));
        }
        let mut pending = Vec::new();
        if let JoinCondition::On(condition) = condition {
            // ON sees both sides only (and outer levels).
            let before = std::mem::take(&mut self.level().items);
            self.level().items.extend(left_items.iter().cloned());
            self.level().items.extend(right_items.iter().cloned());
            let outer_pending = std::mem::take(&mut self.level().pending);
            let bound = self.in_clause(Clause::On, |b| {
                let found = b.expr(condition)?;
                b.coerce_bool(found, condition.pos, "JOIN/ON")
            });
            pending = std::mem::replace(&mut self.level().pending, outer_pending);
            self.level().items = before;
            on.push(bound?);
        }
        let mut rel = self.join_with_pending(left_rel, right_rel, join_kind, on, pending)?;
        // Columns that USING and NATURAL merge.
        let mut out_cols: Vec<ScopeCol> = Vec::new();
        let mut computed: Vec<(ColId, Expr)> = Vec::new();
        for (name, l, r, ty) in &merged {
            let (le, re) = (self.column(*l), self.column(*r));
            let (le, re) = (self.coerce(le, pos, *ty)?, self.coerce(re, pos, *ty)?);
            let value = match join_kind {
                JoinKind::Right => re,
                JoinKind::Full => Expr::Coalesce(vec![le, re], *ty),
                _ => le,
            };
            let id = match value {
                Expr::Column(id, _) => id,
                value => {
                    let id = self.new_col(name.as_str(), self.column_type(&value));
                    computed.push((id, value));
                    id
                }
            };
            out_cols.push(ScopeCol { name: name.clone(), id, hidden: false });
        }
        if !computed.is_empty() {
            let mut exprs: Vec<(ColId, Expr)> =
                rel.cols().into_iter().map(|id| (id, self.column(id))).collect();
            exprs.extend(computed);
            rel = Rel::Project { input: Box::new(rel), exprs };
        }
        let is_merged = |name: &SmolStr| merged.iter().any(|m| m.0 == *name);
        out_cols.extend(left_cols.iter().chain(&right_cols).filter(|c| !is_merged(&c.name)).cloned());
        let optional = [
            (left_items, matches!(join_kind, JoinKind::Right | JoinKind::Full)),
            (right_items, matches!(join_kind, JoinKind::Left | JoinKind::Full)),
        ];
        let mut items: Vec<ScopeItem> = Vec::new();
        for (side, optional) in optional {
            items.extend(
                side.into_iter().map(|item| ScopeItem { optional: item.optional || optional, ..item }),
            );
        }
        for item in &mut items {
            item.cols_visible = false;
            if alias.is_some() {
                item.rel_visible = false;
            }
        }
        if let JoinCondition::Using(_, Some(name)) = condition {
            items.push(ScopeItem {
                name: Some(name.text.clone()),
                schema: None,
                table: None,
                cols: out_cols.iter().take(merged.len()).cloned().collect(),
                rel_visible: true,
                cols_visible: false,
                lateral_only: false,
                lateral_bad: false,
                scalar: false,
                optional: false,
                returns: None,
            });
        }
        if let Some(alias) = alias {
            let shown = out_cols.iter().filter(|col| !col.hidden).count();
            if alias.columns.len() > shown {
                return Err(Error::new(
                    sqlstate::INVALID_COLUMN_REFERENCE,
                    format!(
                        "join expression \"{}\" has {} columns available but {} columns specified",
                        alias.name.text,
                        shown,
                        alias.columns.len()
                    ),
                )
                .at(alias.name.pos as usize));
            }
            for (col, name) in out_cols.iter_mut().filter(|col| !col.hidden).zip(&alias.columns) {
                col.name = name.text.clone();
                self.note_alias(col.id, name);
            }
        }
        let name = alias.map(|a| a.name.text.clone());
        items.push(ScopeItem { rel_visible: name.is_some(), ..ScopeItem::new(name, out_cols) });
        Ok((rel, items))
    }

    /// A join whose condition contains subqueries. Each subquery is put where the columns that it reads are available.
    pub(super) fn join_with_pending(
        &mut self,
        left: Rel,
        right: Rel,
        kind: JoinKind,
        on: Vec<Expr>,
        pending: Vec<PendingSubquery>,
    ) -> Result<Rel> {
        if pending.is_empty() {
            return Ok(join(left, right, kind, on));
        }
        if kind == JoinKind::Inner {
            let keep = {
                let mut keep = left.cols();
                keep.extend(right.cols());
                keep
            };
            let joined = join(left, right, JoinKind::Inner, Vec::new());
            let with = crate::bind::attach_all(joined, pending);
            let filtered = Rel::Filter { input: Box::new(with), conds: on };
            let exprs = keep.into_iter().map(|id| (id, self.column(id))).collect();
            return Ok(Rel::Project { input: Box::new(filtered), exprs });
        }
        let (left, right, kind) = match kind {
            JoinKind::Right => (right, left, JoinKind::Left),
            other => (left, right, other),
        };
        let guards = if kind == JoinKind::Left {
            guards_of_right(&on, &left.cols(), &right.cols())
        } else {
            Vec::new()
        };
        let pending = match one_sided(pending, &left.cols(), &right.cols(), &guards) {
            Ok((of_left, of_right)) => {
                let keep: Vec<ColId> = left.cols().into_iter().chain(right.cols()).collect();
                let (left, right) =
                    (crate::bind::attach_all(left, of_left), crate::bind::attach_all(right, of_right));
                let exprs = keep.into_iter().map(|id| (id, self.column(id))).collect();
                return Ok(Rel::Project { input: Box::new(join(left, right, kind, on)), exprs });
            }
            Err(pending) => pending,
        };
        if kind == JoinKind::Full {
            return Err(Error::unsupported(
                "a subquery that reads both sides in the condition of a FULL JOIN",
            ));
        }
        // The right side becomes a lateral subquery with the condition inside.
        let keep = right.cols();
        let inner = crate::bind::attach_all(right, pending);
        let inner = Rel::Filter { input: Box::new(inner), conds: on };
        let exprs = keep.into_iter().map(|id| (id, self.column(id))).collect();
        let inner = Rel::Project { input: Box::new(inner), exprs };
        Ok(join(left, inner, kind, Vec::new()))
    }
}

/// The columns that the parts of ON on the right side alone read, if one of these parts can fail. The result of a subquery
/// among them may be its guard, as in `r.n <> (SELECT 0) AND 100 / r.n > 30`.
fn guards_of_right(on: &[Expr], left: &[ColId], right: &[ColId]) -> Vec<ColId> {
    let (mut todo, mut read, mut can_fail) = (on.iter().collect::<Vec<&Expr>>(), Vec::new(), false);
    while let Some(part) = todo.pop() {
        if let Expr::And(parts) = part {
            todo.extend(parts.iter());
            continue;
        }
        let cols = crate::logical::expr_cols(part);
        if cols.iter().any(|id| right.contains(id)) && !cols.iter().any(|id| left.contains(id)) {
            can_fail |= crate::can_fail(part);
            read.extend(cols);
        }
    }
    if can_fail { read } else { Vec::new() }
}

/// Sorts the subqueries in the condition of an outer join by the side whose columns they read. Subqueries that read
/// neither side go to the left, unless `guards` has their result. If one reads both sides, all are given back.
#[allow(clippy::result_large_err)] // The error is what was given.
fn one_sided(
    pending: Vec<PendingSubquery>,
    left: &[ColId],
    right: &[ColId],
    guards: &[ColId],
) -> std::result::Result<(Vec<PendingSubquery>, Vec<PendingSubquery>), Vec<PendingSubquery>> {
    let (mut left, mut right) = (left.to_vec(), right.to_vec());
    let mut sides = Vec::with_capacity(pending.len());
    for subquery in &pending {
        let reads = subquery.reads();
        let is_right = reads.iter().any(|id| right.contains(id));
        if is_right && reads.iter().any(|id| left.contains(id)) {
            return Err(pending);
        }
        let is_guard = crate::bind::apply_out(&subquery.kind).is_some_and(|out| guards.contains(&out));
        let is_right = is_right || is_guard && !reads.iter().any(|id| left.contains(id));
        // Later ones may read its result.
        if is_right { &mut right } else { &mut left }.extend(crate::bind::apply_out(&subquery.kind));
        sides.push(is_right);
    }
    let mut sides = sides.into_iter();
    let (of_right, of_left) = pending.into_iter().partition(|_| sides.next() == Some(true));
    Ok((of_left, of_right))
}

/// A join, or an Apply if the right side reads columns of the left one.
pub(crate) fn join(left: Rel, right: Rel, kind: JoinKind, on: Vec<Expr>) -> Rel {
    if matches!(kind, JoinKind::Inner | JoinKind::Left) {
        let left_cols = left.cols();
        let lateral = right.free_cols().iter().any(|id| left_cols.contains(id));
        if lateral {
            let on = match on.len() {
                0 => None,
                1 => on.into_iter().next(),
                _ => Some(Expr::And(on)),
            };
            let kind = ApplyUse::Lateral { outer: kind == JoinKind::Left, on };
            return Rel::Apply { input: Box::new(left), inner: Box::new(right), kind };
        }
    }
    Rel::Join { left: Box::new(left), right: Box::new(right), kind, on }
}
