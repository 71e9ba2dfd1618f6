//! Calls of aggregate functions, and the query level that computes them.

use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};
use sql_eval::aggregate::{AggregateCall, AggregateKind};
use sql_eval::{Expr, function};

use super::Binder;
use super::call::{CAST_HINT, full_name, signature};
use super::coerce::{Candidate, Choice, resolve_polymorphic, result_type};
use super::errors::{no_equality, no_function};
use super::order_keys::without_keys;
use super::repeated_subqueries::Repetitions;
use super::scope::{Clause, Level, PendingSubquery};
use crate::logical::{ColId, expr_cols, same_aggregate, same_expr, varies, volatile};
use crate::parse::ast::{self, FunctionCall, Pos};

impl Binder<'_> {
    /// An aggregate; `None` if no aggregate of the name takes such arguments but a plain function may.
    pub(super) fn aggregate_call(
        &mut self,
        call: &FunctionCall,
        name: &str,
        pos: Pos,
    ) -> Result<Option<Expr>> {
        let (bound, mut mine) = self.before_grouping(|b| b.aggregate_parts(call, name, pos))?;
        let Some(mut bound) = bound else { return Ok(None) };
        let picked = self.pick_by_order_keys(&mut bound);
        let owner = self.owning_level(bound.exprs(), &mine, "aggregate functions", pos)?;
        // The same call again is the same column.
        if !bound.exprs().any(volatile) && !mine.iter().any(|subquery| varies(&subquery.inner)) {
            let aggs = &self.levels[owner].aggs;
            let repeated = match mine.is_empty() {
                true => Repetitions::default(),
                false => Repetitions::among(aggs.pending.iter().chain(&mine)),
            };
            let same_column = |a, b| repeated.same_column(a, b);
            if let Some(known) = aggs.calls.iter().find(|call| same_aggregate(&call.1, &bound, &same_column))
            {
                return Ok(Some(without_keys(self.column(known.0), picked)));
            }
        }
        let ty = match picked {
            Some(_) => ColumnType::plain(bound.ty),
            None => self.polymorphic_result(bound.function.args, bound.function.ret, &bound.args, bound.ty),
        };
        let id = self.new_col(name, ty);
        let aggs = &mut self.levels[owner].aggs;
        // The subqueries of FILTER run first, because they decide whether those of the arguments run.
        let mut tested: Vec<ColId> = bound.filter.iter().flat_map(expr_cols).collect();
        aggs.pending.extend(super::take_needed(&mut mine, &mut tested));
        aggs.pending.extend(mine);
        aggs.calls.push((id, bound, pos));
        Ok(Some(without_keys(self.column(id), picked)))
    }

    /// `GROUPING(…)`
    pub(super) fn grouping(&mut self, items: &[ast::Expr], pos: Pos) -> Result<Expr> {
        if items.len() > 31 {
            return Err(Error::new(
                sqlstate::TOO_MANY_ARGUMENTS,
                "GROUPING must have fewer than 32 arguments",
            )
            .at(pos as usize));
        }
        let (args, mine) =
            self.before_grouping(|b| items.iter().map(|item| b.expr(item)).collect::<Result<Vec<_>>>())?;
        let owner = self.owning_level(args.iter(), &mine, "grouping operations", pos)?;
        let is_same = |known: &[Expr]| {
            known.len() == args.len() && known.iter().zip(&args).all(|(a, b)| same_expr(a, b))
        };
        if let Some(known) = self.levels[owner].aggs.grouping.iter().find(|call| is_same(&call.1)) {
            return Ok(self.column(known.0));
        }
        let id = self.new_col("grouping", ColumnType::plain(Type::Int4));
        let aggs = &mut self.levels[owner].aggs;
        aggs.pending.extend(mine);
        aggs.grouping.push((id, args, pos));
        Ok(self.column(id))
    }

    /// Binds arguments that see the rows before grouping. Also returns their subqueries, which belong there too.
    fn before_grouping<T>(
        &mut self,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<(T, Vec<PendingSubquery>)> {
        let pending = std::mem::take(&mut self.level().pending);
        let was_inside = std::mem::replace(&mut self.level().in_aggregate, true);
        let bound = bind(self);
        self.level().in_aggregate = was_inside;
        let mine = std::mem::replace(&mut self.level().pending, pending);
        Ok((bound?, mine))
    }

    /// The query level that computes an aggregate: the innermost one that its arguments read, also in their subqueries.
    fn owning_level<'e>(
        &self,
        args: impl Iterator<Item = &'e Expr>,
        subqueries: &[PendingSubquery],
        what: &str,
        pos: Pos,
    ) -> Result<usize> {
        let used: Vec<ColId> =
            args.flat_map(expr_cols).chain(subqueries.iter().flat_map(PendingSubquery::reads)).collect();
        let inner_call = |level: &Level| used.iter().find_map(|id| level.aggs.place_of(*id));
        let is_read = |level: &Level| {
            level.items.iter().flat_map(|item| &item.cols).any(|col| used.contains(&col.id))
                || inner_call(level).is_some()
        };
        let owner = self.levels.iter().rposition(is_read).unwrap_or(self.levels.len() - 1);
        let level = &self.levels[owner];
        if !level.clause.aggregates() {
            let place = if level.clause == Clause::On { "JOIN conditions" } else { level.clause.name() };
            let message = format!("{what} are not allowed in {place}");
            return Err(Error::new(sqlstate::GROUPING_ERROR, message).at(pos as usize));
        }
        match inner_call(level).or(level.in_aggregate.then_some(pos)) {
            Some(at) => {
                Err(Error::new(sqlstate::GROUPING_ERROR, "aggregate function calls cannot be nested")
                    .at(at as usize))
            }
            None => Ok(owner),
        }
    }

    /// The FILTER of a call.
    pub(super) fn aggregate_filter(&mut self, call: &FunctionCall) -> Result<Option<Expr>> {
        let Some(filter) = &call.filter else { return Ok(None) };
        let condition = self.in_clause(Clause::Filter, |b| b.expr(filter))?;
        self.coerce_bool(condition, filter.pos, "FILTER").map(Some)
    }

    pub(super) fn aggregate_parts(
        &mut self,
        call: &FunctionCall,
        name: &str,
        pos: Pos,
    ) -> Result<Option<AggregateCall>> {
        let all = function::aggregates(name);
        if let Some(function) = all.iter().find(|f| f.is_hypothetical()) {
            return self.hypothetical_call(function, call, pos).map(Some);
        }
        let mut args = Vec::with_capacity(call.args.len());
        for arg in &call.args {
            args.push((self.expr(&arg.value)?, arg.value.pos));
        }
        let mut order_by = Vec::new();
        let ordered_set = call.within_group.is_some();
        let items = call.within_group.as_ref().unwrap_or(&call.order_by);
        for item in items {
            let bound = self.expr(&item.expr)?;
            if ordered_set {
                args.push((bound.clone(), item.expr.pos));
            }
            let bound = self.resolve_unknown(bound)?;
            self.check_ordering_operator(&bound, item)?;
            if ordered_set || call.distinct {
                self.refuse_order_by_image(item, if ordered_set { "WITHIN GROUP" } else { "DISTINCT" })?;
                if self.ignores_collation(&bound, item) {
                    let what = "USING ~<~ or ~>~ with a collation in DISTINCT or WITHIN GROUP";
                    self.refuse_mistake(Error::unsupported(what).hint("Use COLLATE \"C\" without USING."))?;
                }
            }
            self.note_sorted(&bound);
            // There the keys are also the arguments.
            let bound = if ordered_set || call.distinct { bound } else { self.sorted_value(bound, item) };
            order_by.push((bound, item.desc, item.nulls_first.unwrap_or(item.desc)));
        }
        let types: Vec<Type> = args.iter().map(|(e, _)| e.ty()).collect();
        let candidates: Vec<Candidate<'_>> = all
            .iter()
            .enumerate()
            .filter(|(_, f)| f.is_ordered_set() == ordered_set && (!call.star || f.args.is_empty()))
            .map(|(index, f)| Candidate { args: f.args, variadic: false, index })
            .collect();
        if args.is_empty() && !call.star && candidates.iter().any(|c| c.args.is_empty()) {
            return Err(Error::new(
                sqlstate::WRONG_OBJECT_TYPE,
                format!("{name}(*) must be used to call a parameterless aggregate function"),
            )
            .at(pos as usize));
        }
        let function = match self.choose(&candidates, &types, false) {
            Choice::One(index) => &all[index],
            Choice::Several => {
                return Err(Error::new(
                    sqlstate::AMBIGUOUS_FUNCTION,
                    format!("function {} is not unique", signature(name, &types)),
                )
                .hint(format!("Could not choose a best candidate function. {CAST_HINT}"))
                .at(pos as usize));
            }
            Choice::None if ordered_set || function::functions(name).is_empty() => {
                if !ordered_set && all.iter().any(|f| f.is_ordered_set()) {
                    return Err(Error::new(
                        sqlstate::WRONG_OBJECT_TYPE,
                        format!("WITHIN GROUP is required for ordered-set aggregate {name}"),
                    )
                    .at(pos as usize));
                }
                if ordered_set && all.iter().all(|f| !f.is_ordered_set()) {
                    return Err(Error::new(
                        sqlstate::WRONG_OBJECT_TYPE,
                        format!("{name} is not an ordered-set aggregate, so it cannot have WITHIN GROUP"),
                    )
                    .at(pos as usize));
                }
                return Err(no_function(&signature(&full_name(call), &types)).at(pos as usize));
            }
            Choice::None => return Ok(None),
        };
        if datum::extensions::VECTOR.has(function.oid) {
            let written = call.name.first().zip(call.name.last());
            self.use_member(function.oid, written.map(|(first, last)| (first.pos, last.pos)));
        }
        let wanted = resolve_polymorphic(function.args, &types)
            .ok_or_else(|| Error::internal("the chosen aggregate does not accept the arguments"))?;
        let mut bound = Vec::with_capacity(args.len());
        let written: Vec<Expr> = args.iter().map(|(expr, _)| expr.clone()).collect();
        for ((expr, at), ty) in args.into_iter().zip(&wanted) {
            bound.push(self.coerce(expr, at, *ty)?);
        }
        if call.distinct {
            for (expr, arg) in bound.iter().zip(&call.args) {
                if function::comparison(function::Comparison::Eq, expr.ty()).is_none() {
                    return Err(no_equality(expr.ty()).at(arg.value.pos as usize));
                }
            }
            let repeated = Repetitions::among(&self.level().pending);
            // The arguments of a user's aggregate are the fields of a row that has the place of the call.
            let fields: &[Expr] = match (&bound[..], &call.args[..]) {
                ([Expr::Row(fields, _)], [row]) if row.value.pos == pos => fields,
                _ => &[],
            };
            for ((order, _, _), item) in order_by.iter_mut().zip(items) {
                // Sort by the argument as the function receives it, after coercion.
                if let Some(at) = written.iter().position(|arg| repeated.same_expr(arg, order)) {
                    *order = bound[at].clone();
                }
                if !bound.iter().chain(fields).any(|arg| repeated.same_expr(arg, order)) && !ordered_set {
                    return Err(Error::new(
                        sqlstate::INVALID_COLUMN_REFERENCE,
                        "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list",
                    )
                    .at(item.expr.pos as usize));
                }
            }
        }
        // DISTINCT sorts the values too. A volatile one would differ from its sort key.
        if call.distinct
            && order_by.is_empty()
            && function.kind != AggregateKind::Count
            && let [only] = bound.as_slice()
            && self.compares_by_key(only)
            && !volatile(only)
        {
            self.note_sorted(only);
            order_by.push((only.clone(), false, false));
        }
        self.refuse_json_cast(function.name, &bound)?;
        let filter = self.aggregate_filter(call)?;
        let ty = result_type(function.ret, function.args, &wanted);
        Ok(Some(AggregateCall { function, args: bound, distinct: call.distinct, filter, order_by, ty }))
    }
}
