//! Calls of window functions, and definitions of windows and frames.

use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};
use sql_eval::{Expr, function};

use super::Binder;
use super::call::signature;
use super::coerce::{Candidate, Choice, choose, resolve_polymorphic, result_type};
use super::errors::no_function;
use super::order_keys::without_keys;
use super::scope::{Clause, NamedWindow, WindowGroup};
use crate::logical::{same_expr, same_window_call, volatile};
use crate::parse::ast::{self, FunctionCall, Pos};
use crate::plan::{Frame, FrameUnit, SortKey, WindowCall, WindowFunctionKind};

impl Binder<'_> {
    pub(super) fn window_call(
        &mut self,
        call: &FunctionCall,
        over: &ast::WindowSpec,
        name: &str,
        pos: Pos,
    ) -> Result<Expr> {
        let level = self.level();
        if level.in_aggregate {
            return Err(Error::new(
                sqlstate::GROUPING_ERROR,
                "aggregate function calls cannot contain window function calls",
            )
            .at(pos as usize));
        }
        if level.in_window {
            return Err(Error::new(sqlstate::WINDOWING_ERROR, "window function calls cannot be nested")
                .at(pos as usize));
        }
        if !level.clause.windows() {
            let message = match level.clause {
                Clause::On => "window functions are not allowed in JOIN conditions".to_owned(),
                other => format!("window functions are not allowed in {}", other.name()),
            };
            return Err(Error::new(sqlstate::WINDOWING_ERROR, message).at(pos as usize));
        }
        self.level().in_window = true;
        let known = self.level().pending.len();
        let outcome = self.window_parts(call, over, name, pos);
        let level = self.level();
        level.in_window = false;
        level.window_subqueries.extend(level.pending.drain(known..));
        outcome
    }

    fn window_parts(
        &mut self,
        call: &FunctionCall,
        over: &ast::WindowSpec,
        name: &str,
        pos: Pos,
    ) -> Result<Expr> {
        let window = self.window_definition(over)?;
        let refused =
            |what: &str| Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, what.to_owned()).at(pos as usize));
        if call.distinct {
            return refused("DISTINCT is not implemented for window functions");
        }
        if !call.order_by.is_empty() {
            return refused("aggregate ORDER BY is not implemented for window functions");
        }
        if call.within_group.is_some() && function::aggregates(name).iter().any(|f| f.is_hypothetical()) {
            return refused(&format!("OVER is not supported for ordered-set aggregate {name}"));
        }
        let frame = self.frame(window.frame.as_ref(), &window.order)?;
        let functions = function::window_functions(name);
        let mut picked = None;
        let (function, args, filter, ty) = if functions.is_empty() {
            let Some(mut bound) = self.aggregate_parts(call, name, pos)? else {
                return Err(Error::new(
                    sqlstate::UNDEFINED_FUNCTION,
                    format!("function {name} does not exist"),
                )
                .at(pos as usize));
            };
            picked = self.pick_by_order_keys(&mut bound);
            let ty = match picked {
                Some(_) => ColumnType::plain(bound.ty),
                None => {
                    self.polymorphic_result(bound.function.args, bound.function.ret, &bound.args, bound.ty)
                }
            };
            let (args, filter) = (bound.args.clone(), bound.filter.clone());
            (WindowFunctionKind::Aggregate(bound), args, filter, ty)
        } else {
            if call.filter.is_some() {
                return refused("FILTER is not implemented for non-aggregate window functions");
            }
            let mut args = Vec::with_capacity(call.args.len());
            for arg in &call.args {
                args.push((self.expr(&arg.value)?, arg.value.pos));
            }
            let types: Vec<Type> = args.iter().map(|(e, _)| e.ty()).collect();
            let candidates: Vec<Candidate<'_>> = functions
                .iter()
                .enumerate()
                .map(|(index, f)| Candidate { args: f.args, variadic: false, index })
                .collect();
            let Choice::One(index) = choose(&candidates, &types, false) else {
                return Err(no_function(&signature(name, &types)).at(pos as usize));
            };
            let chosen = &functions[index];
            self.uses.functions.push((chosen.oid, chosen.name));
            let wanted = resolve_polymorphic(chosen.args, &types)
                .ok_or_else(|| Error::internal("the chosen window function does not accept the arguments"))?;
            let mut bound = Vec::with_capacity(args.len());
            for ((expr, at), ty) in args.into_iter().zip(&wanted) {
                bound.push(self.coerce(expr, at, *ty)?);
            }
            let ty = result_type(chosen.ret, chosen.args, &wanted);
            let ty = self.polymorphic_result(chosen.args, chosen.ret, &bound, ty);
            (WindowFunctionKind::Window(chosen.name), bound, None, ty)
        };
        let id = self.new_col(name, ty);
        let made = WindowCall { function, args, filter, frame, ty: ty.ty };
        let groups = &mut self.level().windows;
        let same = groups.iter_mut().find(|g| {
            g.partition.len() == window.partition.len()
                && g.partition.iter().zip(&window.partition).all(|(a, b)| same_expr(a, b))
                && same_keys(&g.order, &window.order)
        });
        // The same call again is the same column, so that DISTINCT can be ordered by it.
        let is_repeatable = !made.args.iter().chain(&made.filter).any(volatile);
        let known =
            same.as_ref().and_then(|group| group.calls.iter().find(|call| same_window_call(&call.1, &made)));
        if let Some(known) = known.map(|call| call.0).filter(|_| is_repeatable) {
            return Ok(without_keys(self.column(known), picked));
        }
        match same {
            Some(group) => group.calls.push((id, made)),
            None => groups.push(WindowGroup {
                partition: window.partition,
                order: window.order,
                calls: vec![(id, made)],
            }),
        }
        Ok(without_keys(self.column(id), picked))
    }

    /// A window as written, with what it takes from a named one.
    pub(crate) fn window_definition(&mut self, spec: &ast::WindowSpec) -> Result<NamedWindow> {
        let base = match &spec.base {
            Some(name) => {
                let found = self.level().named.iter().find(|w| w.name == name.text).cloned();
                match found {
                    Some(window) => Some(window),
                    None => {
                        return Err(Error::new(
                            sqlstate::UNDEFINED_OBJECT,
                            format!("window \"{}\" does not exist", name.text),
                        )
                        .at(name.pos as usize));
                    }
                }
            }
            None => None,
        };
        if spec.bare
            && let Some(base) = base
        {
            return Ok(base);
        }
        if let (Some(base), Some(name)) = (&base, &spec.base) {
            let refuse = |what: &str| {
                Err(Error::new(
                    sqlstate::WINDOWING_ERROR,
                    format!("cannot override {what} clause of window \"{}\"", name.text),
                )
                .at(spec.pos as usize))
            };
            if !spec.partition_by.is_empty() {
                return refuse("PARTITION BY");
            }
            if !spec.order_by.is_empty() && !base.order.is_empty() {
                return refuse("ORDER BY");
            }
            if base.frame.is_some() {
                return Err(Error::new(
                    sqlstate::WINDOWING_ERROR,
                    format!("cannot copy window \"{}\" because it has a frame clause", name.text),
                )
                .at(spec.pos as usize));
            }
        }
        let mut partition = base.as_ref().map(|b| b.partition.clone()).unwrap_or_default();
        for e in &spec.partition_by {
            let bound = self.in_clause(Clause::WindowPartition, |b| b.expr(e))?;
            partition.push(self.resolve_unknown(bound)?);
        }
        let mut order = base.map(|b| b.order).unwrap_or_default();
        for item in &spec.order_by {
            let bound = self.in_clause(Clause::WindowOrder, |b| b.expr(&item.expr))?;
            let expr = self.resolve_unknown(bound)?;
            self.check_ordering_operator(&expr, item)?;
            self.note_sorted(&expr);
            let expr = self.sorted_value(expr, item);
            order.push(SortKey { expr, desc: item.desc, nulls_first: item.nulls_first.unwrap_or(item.desc) });
        }
        Ok(NamedWindow { name: "".into(), partition, order, frame: spec.frame.clone() })
    }

    fn frame(&mut self, spec: Option<&ast::FrameSpec>, order: &[SortKey]) -> Result<Frame> {
        let Some(spec) = spec else { return Ok(Frame::default()) };
        let at = spec.pos as usize;
        if spec.unit == FrameUnit::Groups && order.is_empty() {
            return Err(
                Error::new(sqlstate::WINDOWING_ERROR, "GROUPS mode requires an ORDER BY clause").at(at)
            );
        }
        if spec.unit == FrameUnit::Range
            && (spec.start.offset().is_some() || spec.end.offset().is_some())
            && order.len() != 1
        {
            return Err(Error::new(
                sqlstate::WINDOWING_ERROR,
                "RANGE with offset PRECEDING/FOLLOWING requires exactly one ORDER BY column",
            )
            .at(at));
        }
        let offset = |b: &mut Self, e: &ast::Expr| -> Result<Expr> {
            let bound = b.in_clause(Clause::WindowFrame, |b| b.expr(e))?;
            // Columns of outer queries have one value for the whole window.
            let outer = &b.levels[..b.levels.len() - 1];
            let is_outer =
                |id: &u32| outer.iter().flat_map(|l| &l.items).flat_map(|i| &i.cols).any(|c| c.id == *id);
            if !bound.columns().iter().all(is_outer) {
                let unit = spec.unit.name();
                return Err(Error::new(
                    sqlstate::INVALID_COLUMN_REFERENCE,
                    format!("argument of {unit} must not contain variables"),
                )
                .at(e.pos as usize));
            }
            match (spec.unit, order.first()) {
                (FrameUnit::Range, Some(key)) => {
                    let ty = match key.expr.ty() {
                        Type::Date
                        | Type::Time
                        | Type::TimeTz
                        | Type::Timestamp
                        | Type::TimestampTz
                        | Type::Interval => Type::Interval,
                        // An offset may be larger than any value of the key's type.
                        Type::Int2 | Type::Int4 => Type::Int8,
                        Type::Float4 => Type::Float8,
                        ty if ty.is_numeric() => ty,
                        ty => {
                            return Err(Error::new(
                                sqlstate::FEATURE_NOT_SUPPORTED,
                                format!("RANGE with offset PRECEDING/FOLLOWING is not supported for column type {ty}"),
                            )
                            .at(e.pos as usize));
                        }
                    };
                    b.coerce_to(bound, e.pos, ty, spec.unit.name())
                }
                _ => b.coerce_to(bound, e.pos, Type::Int8, spec.unit.name()),
            }
        };
        let start = spec.start.try_map(|e| offset(self, e))?;
        let end = spec.end.try_map(|e| offset(self, e))?;
        Ok(Frame { unit: spec.unit, start, end, exclude: spec.exclude })
    }
}

fn same_keys(a: &[SortKey], b: &[SortKey]) -> bool {
    a.len() == b.len()
        && a.iter()
            .zip(b)
            .all(|(x, y)| x.desc == y.desc && x.nulls_first == y.nulls_first && same_expr(&x.expr, &y.expr))
}
