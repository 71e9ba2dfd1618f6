//! A function whose body is `SELECT expression` becomes that expression.
//!
//! The expression must do what the declaration promises. It is not volatile, and not stable for an IMMUTABLE function.
//! For a STRICT function it is NULL whenever an argument is. An argument that it reads twice must be cheap.

use datum::Type;
use datum::volatility::Volatility;
use sql_eval::{Expr, routine};

use super::{Call, Inlining, with_arguments};
use crate::bind::Binder;
use crate::bind::coerce::Coercion;
use crate::bind::composite::untyped_row;
use crate::logical::{Rel, is_null_if};
use crate::parse::ast::NO_POS;
use crate::stack::with_stack;

/// Most nodes of an argument that is read twice, and of the expression that replaces a call.
const REPEATED_NODES_MAX: usize = 10;
const NODES_MAX: usize = 1000;

impl Binder<'_> {
    pub(super) fn inline_scalars(&mut self, rel: &mut Rel, state: &mut Inlining) {
        // These have the stored expressions of their table, and give the optimiser nothing to choose.
        if !matches!(rel, Rel::Insert { .. } | Rel::Update { .. } | Rel::Merge { .. }) {
            for expr in rel.exprs_mut().into_iter().filter(|expr| expr.calls_routine()) {
                *expr = self.with_bodies(expr, state);
            }
        }
        with_stack(|| rel.inputs_mut().into_iter().for_each(|input| self.inline_scalars(input, state)));
    }

    fn with_bodies(&mut self, expr: &Expr, state: &mut Inlining) -> Expr {
        expr.transform(&mut |part| self.as_expression(&part, state).unwrap_or(part))
    }

    fn as_expression(&mut self, expr: &Expr, state: &mut Inlining) -> Option<Expr> {
        let Expr::Call { args, ty, .. } = expr else { return None };
        if routine::called(expr).is_none() || ty.is_row() || *ty == Type::Void {
            return None;
        }
        let call = self.inlinable_call(args, state).filter(|call| !call.function.set)?;
        let known = self.ctes.len();
        self.bind_body(&call, |binder, body| {
            let value = only_value(body).filter(|_| binder.ctes.len() == known)?;
            let value = binder.try_coerce(value, NO_POS, (*ty).into(), Coercion::Assignment).ok()??;
            state.active.push(call.function.id);
            let value = binder.with_bodies(&value, state);
            state.active.pop();
            if value.ty() != *ty || !keeps_promises(&call, &value) {
                return None;
            }
            let value = with_fields(&value, &call.args);
            let is_cheap = |arg: &Expr| nodes(arg) <= REPEATED_NODES_MAX && !arg.calls_routine();
            let may_repeat = |(at, arg): (usize, &Expr)| reads(&value, at) <= 1 || is_cheap(arg);
            let inlined =
                call.args.iter().enumerate().all(may_repeat).then(|| with_arguments(&value, &call.args));
            inlined
                .filter(|value| nodes(value) <= NODES_MAX)
                .map(|value| binder.as_column(value, (*ty).into()))
        })
    }
}

/// The expression of a query that has nothing else.
fn only_value(body: Rel) -> Option<Expr> {
    let Rel::Project { input, mut exprs } = body else { return None };
    let has_no_source = matches!(&*input, Rel::Values { cols, rows } if cols.is_empty() && rows.len() == 1);
    exprs.pop().filter(|_| has_no_source && exprs.is_empty()).map(|(_, value)| value)
}

fn keeps_promises(call: &Call, value: &Expr) -> bool {
    let fits_volatility = match (call.function.volatility, value.declared_volatility()) {
        (_, Volatility::Volatile) | (Volatility::Immutable, Volatility::Stable) => false,
        // The functions that it calls would no longer see what the statement has written.
        (Volatility::Volatile, _) => !value.calls_routine(),
        _ => true,
    };
    let passes_null = |(at, arg): (usize, &Expr)| {
        matches!(arg, Expr::Const(known, _) if !known.is_null())
            || is_null_if(value, &|part| is_param(part, at))
    };
    // Such a part would run with a NULL that the body never sees in a call, and may fail.
    let is_any_param = |part: &Expr| matches!(part, Expr::Param(..));
    let sees_null = |part: &Expr| part.any(&is_any_param) && !is_null_if(part, &is_any_param);
    let is_strict = || call.args.iter().enumerate().all(passes_null) && !value.any(&sees_null);
    fits_volatility && (!call.function.strict || is_strict())
}

/// Replaces a field of a parameter by its column, if the argument is the whole row of a table.
fn with_fields(value: &Expr, args: &[Expr]) -> Expr {
    let column = |part: &Expr| {
        let Expr::Field(row, at, ty) = part else { return None };
        let Expr::Param(param, _) = **row else { return None };
        let Expr::Row(fields, Some(_)) = untyped_row(args.get(param as usize)?.clone()) else { return None };
        fields.get(*at as usize).filter(|field| matches!(field, Expr::Column(_, own) if own == ty)).cloned()
    };
    value.transform(&mut |part| column(&part).unwrap_or(part))
}

fn is_param(expr: &Expr, at: usize) -> bool {
    matches!(expr, Expr::Param(own, _) if *own as usize == at)
}

fn reads(value: &Expr, param: usize) -> usize {
    let mut count = 0;
    value.walk(&mut |part| count += usize::from(is_param(part, param)));
    count
}

fn nodes(expr: &Expr) -> usize {
    let mut count = 0;
    expr.walk(&mut |_| count += 1);
    count
}
