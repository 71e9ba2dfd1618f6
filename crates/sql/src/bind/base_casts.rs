//! Where a column's domain becomes its base type, the stored text of an expression says so: `length((code)::text)`.
//!
//! PostgreSQL prints these casts, and they keep the expression valid after the column has got another type.

use catalog::{CatalogView, DescriptorId};
use datum::{ColumnType, Type};
use sql_eval::function::ArgType;
use sql_eval::{Expr, routine};

/// The expression as it is to be printed. `domain` gives the type of a column, if that is a domain.
pub(super) fn with_base_casts(
    expr: &Expr,
    domain: &dyn Fn(u32) -> Option<ColumnType>,
    catalog: &dyn CatalogView,
) -> Expr {
    let domain_of = |value: &Expr| if let Expr::Column(at, _) = value { domain(*at) } else { None };
    let cast = |value: &mut Expr| {
        if let Some(ty) = domain_of(value) {
            *value = Expr::Cast { expr: Box::new(value.clone()), to: ty.ty.into(), explicit: false };
        }
    };
    expr.transform(&mut |mut part| {
        let callee = routine::called(&part).and_then(|id| catalog.routine_by_id(DescriptorId(id)));
        match &mut part {
            Expr::Call { args, .. } if let Some(callee) = callee => {
                let pairs = args.iter_mut().skip(routine::HEADER).zip(callee.inputs());
                for (arg, param) in pairs {
                    if param.ty.declared().is_some_and(|ty| ty.domain().is_none()) {
                        cast(arg);
                    }
                }
            }
            Expr::Call { function, args, .. } => {
                for (arg, param) in args.iter_mut().zip(function.args) {
                    if !matches!(param, ArgType::Any | ArgType::AnyElement | ArgType::AnyNonArray) {
                        cast(arg);
                    }
                }
            }
            // Values of one domain keep it.
            Expr::Coalesce(args, _) | Expr::MinMax { args, .. }
                if args.windows(2).any(|pair| domain_of(&pair[0]) != domain_of(&pair[1])) =>
            {
                args.iter_mut().for_each(cast);
            }
            Expr::And(args) | Expr::Or(args) => args.iter_mut().for_each(cast),
            // Its text has a cast to `text` anyway.
            Expr::In { left, .. } if left.ty() == Type::Varchar => {}
            Expr::In { left, .. } | Expr::AnyAll { left, .. } => {
                // The text has `= ANY`, whose operator takes two sizes of integers as they are.
                let is_integer = |ty: Type| matches!(ty, Type::Int2 | Type::Int4 | Type::Int8);
                if let Expr::Cast { expr, to, explicit: false } = &**left
                    && is_integer(expr.ty())
                    && is_integer(to.ty)
                {
                    *left = expr.clone();
                }
                cast(left);
            }
            Expr::Not(value) => cast(value),
            _ => {}
        }
        part
    })
}
