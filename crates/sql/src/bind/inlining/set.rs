//! A set-returning function in FROM becomes a subquery, if its body is one query and it is neither VOLATILE nor STRICT.

use catalog::DescriptorId;
use datum::volatility::Volatility;
use datum::{ColumnType, Datum, Type};
use sql_eval::{Expr, routine};

use super::{Inlining, with_arguments};
use crate::bind::Binder;
use crate::bind::coerce::Coercion;
use crate::logical::{ColId, Rel, varies};
use crate::parse::ast::NO_POS;
use crate::stack::with_stack;

impl Binder<'_> {
    /// A common table expression can only read earlier ones. So without `may_add_ctes` a body must not have any.
    pub(super) fn inline_sets(&mut self, rel: &mut Rel, may_add_ctes: bool, state: &mut Inlining) {
        with_stack(|| match self.as_subquery(rel, may_add_ctes, state) {
            Some((function, subquery)) => {
                *rel = subquery;
                state.active.push(function);
                self.inline_sets(rel, may_add_ctes, state);
                state.active.pop();
            }
            None => {
                let may_add_ctes = may_add_ctes && !matches!(rel, Rel::With { .. });
                rel.inputs_mut().into_iter().for_each(|input| self.inline_sets(input, may_add_ctes, state));
            }
        });
    }

    fn as_subquery(
        &mut self,
        rel: &Rel,
        may_add_ctes: bool,
        state: &mut Inlining,
    ) -> Option<(DescriptorId, Rel)> {
        let Rel::Functions { calls, ordinality: false, cols } = rel else { return None };
        let [(routine::NAME, args, types)] = &calls[..] else { return None };
        let call = self.inlinable_call(args, state)?;
        let (function, header) = (&call.function, args.get(routine::HEADER - 1)?);
        if !function.set
            || function.strict
            || function.volatility == Volatility::Volatile
            || header.ty() == Type::Void
        {
            return None;
        }
        let wanted = column_types(header, types)?;
        // Those of the statement are computed once, and cannot read an outer row.
        let may_add_ctes = may_add_ctes && !call.args.iter().any(Expr::has_columns);
        let (known, is_row) = (self.ctes.len(), header.ty().is_row());
        let subquery = self.bind_body(&call, |binder, mut body| {
            let (own, ctes) = (body.cols(), &mut binder.ctes[known..]);
            // A single column may be the whole row.
            let is_whole_row =
                is_row && matches!(own[..], [only] if binder.cols[only as usize].ty.ty.is_row());
            let is_repeatable = !varies(&body) && !ctes.iter().any(|cte| cte.writes || varies(&cte.rel));
            if own.len() != cols.len() || is_whole_row || !is_repeatable || !(may_add_ctes || ctes.is_empty())
            {
                return None;
            }
            for rel in ctes.iter_mut().map(|cte| &mut cte.rel).chain([&mut body]) {
                rel.map_exprs(&mut |expr| with_arguments(expr, &call.args));
            }
            let columns = cols.iter().zip(own).zip(wanted);
            let exprs = columns.map(|((id, source), ty)| Some((*id, binder.result_value(source, ty, *id)?)));
            Some(Rel::Project { exprs: exprs.collect::<Option<_>>()?, input: Box::new(body) })
        })?;
        Some((function.id, subquery))
    }

    /// A column of the body as the column `id` of the call.
    fn result_value(&mut self, source: ColId, ty: ColumnType, id: ColId) -> Option<Expr> {
        let (own, value) = (self.cols[source as usize].ty, self.column(source));
        let value = match (own.ty, own.typmod) == (ty.ty, ty.typmod) {
            true => value,
            false => self.try_coerce(value, NO_POS, ty, Coercion::Assignment).ok()??,
        };
        Some(self.as_column(value, self.cols[id as usize].ty))
    }
}

/// The types that a call converts its columns to. `None` for records whose fields are not known.
fn column_types(header: &Expr, types: &[Type]) -> Option<Vec<ColumnType>> {
    let Expr::Const(Datum::Record(row), _) = header else {
        return (!header.ty().is_row()).then(|| types.iter().map(|ty| ColumnType::plain(*ty)).collect());
    };
    let column = |(ty, typmod): (&Type, &Datum)| match typmod {
        Datum::Int4(typmod) => Some(ColumnType::with_typmod(*ty, *typmod)),
        _ => None,
    };
    types.iter().zip(&row.fields).map(column).collect()
}
