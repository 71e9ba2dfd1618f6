//! GROUP BY and aggregation: grouping sets, and which columns can still be read above them.

use datum::error::sqlstate;
use datum::{Error, Result};
use sql_eval::Expr;

use super::Item;
use super::order::position;
use super::select::project_sets;
use crate::bind::call::integer_literal;
use crate::bind::ctid::RowKey;
use crate::bind::errors::require_equality;
use crate::bind::repeated_subqueries::Repetitions;
use crate::bind::scope::Clause;
use crate::bind::{Binder, apply_out, take_needed};
use crate::logical::{ColId, Rel, expr_cols, same_expr};
use crate::parse::ast::{self, ExprKind, GroupItem, NO_POS, Pos};
use crate::stack::with_stack;

/// Most grouping sets.
const GROUPING_SETS_MAX: usize = 4096;

/// What expressions above a grouping can read of its input.
struct GroupKeys<'g> {
    keys: &'g [(ColId, Expr)],
    /// The columns of FROM, sorted.
    from_cols: &'g [ColId],
    /// The keys that all grouping sets have.
    common: &'g [(ColId, Expr)],
    repeated: &'g Repetitions,
    /// Further columns that are read. They depend on a primary key among the keys.
    extra: Vec<ColId>,
}

impl Binder<'_> {
    /// GROUP BY: the expressions, and the sets of positions in them.
    #[allow(clippy::type_complexity)]
    pub(super) fn group_by(
        &mut self,
        select: &ast::Select,
        items: &[Item],
    ) -> Result<(Vec<(Expr, Pos)>, Vec<Vec<usize>>)> {
        let mut exprs: Vec<(Expr, Pos)> = Vec::new();
        // Each item gives alternative sets. The grouping sets are the product of all items.
        let mut sets: Vec<Vec<usize>> = vec![Vec::new()];
        for item in &select.group_by {
            let alternatives = self.group_item(item, items, &mut exprs)?;
            let mut product = Vec::with_capacity(sets.len() * alternatives.len());
            if sets.len().saturating_mul(alternatives.len()) > GROUPING_SETS_MAX {
                return Err(Error::new(
                    sqlstate::STATEMENT_TOO_COMPLEX,
                    format!("too many grouping sets present (maximum {GROUPING_SETS_MAX})"),
                ));
            }
            for set in &sets {
                for more in &alternatives {
                    let mut both = set.clone();
                    for i in more {
                        if !both.contains(i) {
                            both.push(*i);
                        }
                    }
                    product.push(both);
                }
            }
            sets = product;
        }
        if select.group_distinct {
            let mut seen: Vec<Vec<usize>> = Vec::new();
            sets.retain(|set| {
                let mut sorted = set.clone();
                sorted.sort_unstable();
                let fresh = !seen.contains(&sorted);
                if fresh {
                    seen.push(sorted);
                }
                fresh
            });
        }
        for (expr, pos) in &exprs {
            require_equality(expr.ty(), *pos)?;
        }
        Ok((exprs, sets))
    }

    fn group_item(
        &mut self,
        item: &GroupItem,
        items: &[Item],
        exprs: &mut Vec<(Expr, Pos)>,
    ) -> Result<Vec<Vec<usize>>> {
        // A parenthesised list is one element of ROLLUP and CUBE, several columns of a plain set.
        let mut element = |b: &mut Self, e: &ast::Expr| -> Result<Vec<usize>> {
            match &e.kind {
                ExprKind::Row(parts) => {
                    let mut out = Vec::new();
                    for part in parts {
                        out.push(b.group_expr(part, items, exprs)?);
                    }
                    Ok(out)
                }
                _ => Ok(vec![b.group_expr(e, items, exprs)?]),
            }
        };
        match item {
            GroupItem::Empty => Ok(vec![Vec::new()]),
            GroupItem::Expr(e) => Ok(vec![element(self, e)?]),
            GroupItem::Rollup(list) => {
                let mut parts = Vec::new();
                for e in list {
                    parts.push(element(self, e)?);
                }
                Ok((0..=parts.len()).rev().map(|n| parts[..n].concat()).collect())
            }
            GroupItem::Cube(list) => {
                if list.len() > 12 {
                    return Err(Error::new(sqlstate::TOO_MANY_COLUMNS, "CUBE is limited to 12 elements")
                        .at(list[0].pos as usize));
                }
                let mut parts = Vec::new();
                for e in list {
                    parts.push(element(self, e)?);
                }
                let n = parts.len();
                Ok((0..1usize << n)
                    .map(|skip| {
                        (0..n)
                            .filter(|i| skip & (1 << (n - 1 - i)) == 0)
                            .flat_map(|i| parts[i].clone())
                            .collect()
                    })
                    .collect())
            }
            GroupItem::Sets(list) => {
                let mut out = Vec::new();
                for inner in list {
                    out.extend(self.group_item(inner, items, exprs)?);
                }
                Ok(out)
            }
        }
    }

    fn group_expr(&mut self, e: &ast::Expr, items: &[Item], exprs: &mut Vec<(Expr, Pos)>) -> Result<usize> {
        let at = e.pos as usize;
        let no_aggregate = |b: &mut Self, used: Vec<ColId>| -> Result<()> {
            if let Some(pos) = used.iter().find_map(|id| b.level().aggs.place_of(*id)) {
                return Err(Error::new(
                    sqlstate::GROUPING_ERROR,
                    "aggregate functions are not allowed in GROUP BY",
                )
                .at(pos as usize));
            }
            if b.level().windows.iter().any(|w| w.calls.iter().any(|c| used.contains(&c.0))) {
                return Err(Error::new(
                    sqlstate::WINDOWING_ERROR,
                    "window functions are not allowed in GROUP BY",
                )
                .at(at));
            }
            // Set-returning functions in GROUP BY run before the grouping.
            let level = b.level();
            let sets = &mut level.sets;
            let mut early = used;
            while let Some(i) = sets.iter().position(|call| early.contains(&call.0)) {
                let call = sets.remove(i);
                early.extend(call.2.iter().flat_map(expr_cols));
                level.aggs.sets.push(call);
            }
            Ok(())
        };
        let mut output = None;
        let mut from_item = |b: &mut Self, i: usize| -> Result<Expr> {
            let expr = items[i].expr.clone();
            output = Some(i);
            // Subqueries of the item are needed before grouping, with all that they read.
            let mut used = expr_cols(&expr);
            let level = b.level();
            level.aggs.pending.extend(take_needed(&mut level.pending, &mut used));
            no_aggregate(b, used)?;
            Ok(expr)
        };
        let expr = if let Some(n) = integer_literal(e) {
            let i = position(n, items.len(), "GROUP BY").map_err(|e| e.at(at))?;
            from_item(self, i)?
        } else if matches!(
            e.kind,
            ExprKind::String(_) | ExprKind::Null | ExprKind::Decimal(_) | ExprKind::Bool(_)
        ) {
            return Err(Error::new(sqlstate::SYNTAX_ERROR, "non-integer constant in GROUP BY").at(at));
        } else {
            // An input column first, then an output name.
            let by_name = match &e.kind {
                ExprKind::Column(name) if name.len() == 1 => {
                    let here = self
                        .level()
                        .items
                        .iter()
                        .any(|i| i.cols_visible && i.cols.iter().any(|c| c.name == name[0].text));
                    if here { None } else { items.iter().position(|i| i.name == name[0].text) }
                }
                _ => None,
            };
            match by_name {
                Some(i) => {
                    if let Some(other) = items.iter().enumerate().find(|(j, o)| {
                        *j != i && o.name == items[i].name && !same_expr(&o.expr, &items[i].expr)
                    }) {
                        return Err(Error::new(
                            sqlstate::AMBIGUOUS_COLUMN,
                            format!("GROUP BY \"{}\" is ambiguous", other.1.name),
                        )
                        .at(at));
                    }
                    if let ExprKind::Column(name) = &e.kind {
                        self.note_grouped_output(&name[0], i);
                    }
                    from_item(self, i)?
                }
                None => {
                    let waiting = std::mem::take(&mut self.level().pending);
                    let bound = self.in_clause(Clause::GroupBy, |b| b.expr(e));
                    let mine = std::mem::replace(&mut self.level().pending, waiting);
                    self.level().aggs.pending.extend(mine);
                    let bound = bound?;
                    no_aggregate(self, expr_cols(&bound))?;
                    bound
                }
            }
        };
        let expr = self.resolve_unknown(expr)?;
        // As in PostgreSQL, each output column is a key of its own, even if another one has the same expression. An
        // expression means the first such column.
        let is_constant = matches!(expr, Expr::Const(..) | Expr::Param(..));
        let output =
            output.or_else(|| items.iter().position(|item| !is_constant && same_expr(&item.expr, &expr)));
        let aggs = &mut self.level().aggs;
        let repeated = Repetitions::among(&aggs.pending);
        let known = match output {
            Some(item) => aggs.outputs.iter().find(|(named, _)| *named == item).map(|(_, key)| *key),
            None => exprs.iter().position(|(x, _)| repeated.same_expr(x, &expr)),
        };
        if let Some(i) = known {
            return Ok(i);
        }
        aggs.outputs.extend(output.map(|item| (item, exprs.len())));
        exprs.push((expr, e.pos));
        Ok(exprs.len() - 1)
    }

    /// Adds the Aggregate node, and makes all expressions above it read its output.
    pub(super) fn aggregate(
        &mut self,
        rel: Rel,
        from_cols: &[ColId],
        group: Vec<(Expr, Pos)>,
        mut sets: Vec<Vec<usize>>,
        items: &mut [Item],
        having: &mut Option<(Expr, Pos)>,
    ) -> Result<Rel> {
        let aggs = std::mem::take(&mut self.level().aggs);
        let repeated = match aggs.pending.is_empty() {
            true => Repetitions::default(),
            false => Repetitions::among(aggs.pending.iter().chain(&self.level().pending)),
        };
        // Without keys and aggregates, the result does not depend on the rows.
        let is_rowless = group.is_empty() && aggs.calls.is_empty();
        let input = if is_rowless { Rel::unit() } else { project_sets(rel, aggs.sets, aggs.pending) };
        let (single, own_cols) = (sets.len() == 1, input.cols());
        let mut keys: Vec<(ColId, Expr)> = Vec::with_capacity(group.len());
        for (expr, _) in group {
            let id = match &expr {
                // A plain column keeps its id, so subqueries that read it need no change. With a collation, the
                // group may get another spelling than a row has. The id of an outer query's column stays that query's.
                Expr::Column(id, _) if single && !self.has_own_collations() && own_cols.contains(id) => *id,
                _ => {
                    let (name, ty) = match &expr {
                        Expr::Column(id, _) => {
                            (self.cols[*id as usize].name.clone(), self.column_type(&expr))
                        }
                        _ => ("group".to_owned(), self.column_type(&expr)),
                    };
                    let new = self.new_col(name, ty);
                    if let Expr::Column(old, _) = &expr {
                        self.copy_origin(*old, new);
                    }
                    new
                }
            };
            keys.push((id, expr));
        }
        // A constant is NULL in the sets without it, like any other key. With one set it keeps its unknown type.
        for (item, key) in aggs.outputs {
            let (id, expr) = &keys[key];
            if !single || !matches!(expr, Expr::Const(..) | Expr::Param(..)) {
                items[item].expr = Expr::Column(*id, expr.ty());
            }
        }
        let in_all_sets = |at: &usize| sets.iter().all(|set| set.contains(at));
        let common: Vec<(ColId, Expr)> =
            (0..keys.len()).filter(in_all_sets).map(|at| keys[at].clone()).collect();
        // A column that kept its id may have been named twice.
        let mut ids = Vec::new();
        keys.retain(|(id, _)| {
            let is_new = !ids.contains(id);
            ids.push(*id);
            is_new
        });
        // GROUPING(…): each argument is one of the expressions.
        let mut grouping = Vec::new();
        for (id, args, pos) in aggs.grouping {
            let mut positions = Vec::new();
            for arg in &args {
                match keys.iter().position(|(_, k)| repeated.same_expr(k, arg)) {
                    Some(i) => positions.push(i),
                    None => {
                        return Err(Error::new(
                            sqlstate::GROUPING_ERROR,
                            "arguments to GROUPING must be grouping expressions of the associated query level",
                        )
                        .at(pos as usize));
                    }
                }
            }
            grouping.push((id, positions));
        }
        let mut above =
            GroupKeys { keys: &keys, from_cols, common: &common, repeated: &repeated, extra: Vec::new() };
        for (_, call, _) in aggs.calls.iter().filter(|call| call.1.function.is_hypothetical()) {
            for arg in &call.args {
                self.regroup(arg, &mut above).map_err(|error| {
                    error
                        .detail("Direct arguments of an ordered-set aggregate must use only grouped columns.")
                })?;
            }
        }
        let mut level_parts: Vec<&mut Expr> = Vec::new();
        let mut windows = std::mem::take(&mut self.level().windows);
        let mut pending = std::mem::take(&mut self.level().pending);
        let mut set_calls = std::mem::take(&mut self.level().sets);
        level_parts.extend(items.iter_mut().map(|i| &mut i.expr));
        if let Some((condition, _)) = having {
            level_parts.push(condition);
        }
        for window in &mut windows {
            level_parts
                .extend(window.partition.iter_mut().chain(window.order.iter_mut().map(|k| &mut k.expr)));
            for (_, call) in &mut window.calls {
                level_parts.extend(call.args.iter_mut().chain(&mut call.filter));
                if let crate::plan::WindowFunctionKind::Aggregate(a) = &mut call.function {
                    level_parts.extend(a.args.iter_mut().chain(&mut a.filter));
                }
            }
        }
        for call in &mut set_calls {
            level_parts.extend(call.2.iter_mut());
        }
        let mut read: Vec<ColId> = Vec::new();
        for part in level_parts {
            *part = self.regroup(part, &mut above)?;
            read.extend(expr_cols(part));
        }
        for at in (0..pending.len()).rev() {
            // A key has taken its place.
            if apply_out(&pending[at].kind).is_some_and(|id| repeated.contains(id) && !read.contains(&id)) {
                pending.remove(at);
                continue;
            }
            let p = &mut pending[at];
            for test in p.kind.exprs_mut() {
                *test = self.regroup(test, &mut above)?;
                read.extend(expr_cols(test));
            }
            self.regroup_subquery(&mut p.inner, &mut above)?;
        }
        for id in above.extra {
            if let Some(key) = self.determining_key(id, &common) {
                self.note_constraint(key);
            }
            let value = self.column(id);
            sets.iter_mut().for_each(|set| set.push(keys.len()));
            keys.push((id, value));
        }
        if single {
            sets = vec![(0..keys.len()).collect()];
        }
        let level = self.level();
        level.windows = windows;
        level.pending = pending;
        level.sets = set_calls;
        Ok(Rel::Aggregate {
            input: Box::new(input),
            group: keys,
            sets,
            aggs: aggs.calls.into_iter().map(|(id, call, _)| (id, call)).collect(),
            grouping,
        })
    }

    /// Rewrites an expression above the grouping. Parts that are grouped by become columns of the Aggregate. Other
    /// columns of FROM are errors, unless their table is grouped by its primary key.
    fn regroup(&self, expr: &Expr, above: &mut GroupKeys<'_>) -> Result<Expr> {
        let GroupKeys { keys, from_cols, common, repeated, .. } = *above;
        if matches!(expr, Expr::Column(id, _) if keys.iter().any(|(key, _)| key == id)) {
            return Ok(expr.clone());
        }
        if !matches!(expr, Expr::Const(..) | Expr::Param(..))
            && let Some((id, key)) = keys.iter().find(|(_, k)| repeated.same_expr(k, expr))
        {
            return Ok(Expr::Column(*id, key.ty()));
        }
        if let Expr::Column(id, _) = expr {
            if from_cols.binary_search(id).is_err() {
                return Ok(expr.clone());
            }
            if self.determining_key(*id, common).is_some() {
                if !above.extra.contains(id) {
                    above.extra.push(*id);
                }
                return Ok(expr.clone());
            }
            return Err(self.ungrouped(*id));
        }
        let mut failed = None;
        let out = with_stack(|| {
            expr.map_children(&mut |child| match self.regroup(child, above) {
                Ok(found) => found,
                Err(e) => {
                    failed.get_or_insert(e);
                    child.clone()
                }
            })
        });
        match failed {
            Some(e) => Err(e),
            None => Ok(out),
        }
    }

    fn regroup_subquery(&mut self, inner: &mut Rel, above: &mut GroupKeys<'_>) -> Result<()> {
        let GroupKeys { keys, from_cols, common, .. } = *above;
        let mut renamed: Vec<(ColId, ColId)> = Vec::new();
        for id in inner.free_cols() {
            if from_cols.binary_search(&id).is_err() {
                continue;
            }
            match keys.iter().find(|(_, k)| matches!(k, Expr::Column(c, _) if *c == id)) {
                Some((out, _)) => {
                    if *out != id {
                        renamed.push((id, *out));
                    }
                }
                None if self.determining_key(id, common).is_some() => {
                    if !above.extra.contains(&id) {
                        above.extra.push(id);
                    }
                }
                None => {
                    let name = self.qualified_name(id);
                    let pos = self.place_of(id);
                    return Err(Error::new(
                        sqlstate::GROUPING_ERROR,
                        format!("subquery uses ungrouped column \"{name}\" from outer query"),
                    )
                    .at(pos as usize));
                }
            }
        }
        if !renamed.is_empty() {
            inner.map_exprs(&mut |e| {
                e.remap_columns(&|id| renamed.iter().find(|(old, _)| *old == id).map_or(id, |(_, new)| *new))
            });
        }
        Ok(())
    }

    /// The OID of the primary key of the column's table, if that key is grouped by.
    fn determining_key(&self, id: ColId, keys: &[(ColId, Expr)]) -> Option<catalog::DescriptorId> {
        let id = self.xmin.row_of(id).unwrap_or(id);
        self.scans.iter().find_map(|(first, table)| {
            let range = *first..*first + table.columns.len() as u32;
            let key =
                table.indexes.iter().find(|i| i.primary && !i.rules.deferrable && range.contains(&id))?;
            catalog::layout::key_columns(key)
                .into_iter()
                .filter_map(|id| table.column_ordinal(id))
                .all(|o| keys.iter().any(|(_, k)| matches!(k, Expr::Column(c, _) if *c == *first + o as u32)))
                .then_some(key.oid)
        })
    }

    fn qualified_name(&self, id: ColId) -> String {
        for item in self.levels.iter().rev().flat_map(|l| &l.items) {
            if let (Some(name), Some(col)) = (&item.name, item.cols.iter().find(|c| c.id == id)) {
                // Only ctid reads the record of a key that a table with descendants has.
                let is_key = matches!(self.ctid_key(item), Some(RowKey::Member { key, .. }) if key == id);
                let column = if is_key { "ctid" } else { col.name.as_str() };
                return format!("{name}.{column}");
            }
        }
        self.cols[id as usize].name.clone()
    }

    fn place_of(&self, id: ColId) -> Pos {
        self.seen.iter().find(|(i, _)| *i == id).map_or(NO_POS, |(_, pos)| *pos)
    }

    fn ungrouped(&self, id: ColId) -> Error {
        Error::new(
            sqlstate::GROUPING_ERROR,
            format!(
                "column \"{}\" must appear in the GROUP BY clause or be used in an aggregate function",
                self.qualified_name(id)
            ),
        )
        .at(self.place_of(id) as usize)
    }
}
