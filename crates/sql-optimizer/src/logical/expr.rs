//! Helpers for bound expressions, for binder and optimiser.

use datum::Datum;
use sql_eval::Expr;
use sql_eval::function::Comparison;
use sql_parser::stack::with_stack;

use super::ColId;

/// The columns that an expression reads, sorted.
pub fn expr_cols(expr: &Expr) -> Vec<ColId> {
    let mut out = Vec::new();
    expr.walk(&mut |e| {
        if let Expr::Column(id, _) = e {
            out.push(*id);
        }
    });
    out.sort_unstable();
    out.dedup();
    out
}

/// Whether two expressions are the same tree.
pub fn same_expr(a: &Expr, b: &Expr) -> bool {
    same_expr_with(a, b, &|i, j| i == j)
}

/// Whether a column of one expression or tree stands for the same value as a column of another one.
pub type SameColumn<'f> = &'f dyn Fn(ColId, ColId) -> bool;

/// [`same_expr`] for expressions whose columns may have different ids.
pub fn same_expr_with(a: &Expr, b: &Expr, same_column: SameColumn<'_>) -> bool {
    let head = match (a, b) {
        (Expr::Column(i, _), Expr::Column(j, _)) => return same_column(*i, *j),
        (Expr::Param(i, s), Expr::Param(j, t)) | (Expr::Register(i, s), Expr::Register(j, t)) => {
            return i == j && s == t;
        }
        (Expr::Const(x, s), Expr::Const(y, t)) => return s == t && format!("{x:?}") == format!("{y:?}"),
        (Expr::Call { function: f, .. }, Expr::Call { function: g, .. }) => std::ptr::eq(*f, *g),
        (Expr::AnyAll { function: f, all: x, .. }, Expr::AnyAll { function: g, all: y, .. }) => {
            std::ptr::eq(*f, *g) && x == y
        }
        // Only an explicit cast cuts a value to the length of a modifier.
        (Expr::Cast { to: s, explicit: x, .. }, Expr::Cast { to: t, explicit: y, .. }) => {
            s == t && (x == y || s.typmod < 0)
        }
        (Expr::MinMax { greatest: x, .. }, Expr::MinMax { greatest: y, .. }) => x == y,
        (Expr::IsDistinct { negated: x, .. }, Expr::IsDistinct { negated: y, .. }) => x == y,
        (Expr::Field(_, i, _), Expr::Field(_, j, _)) => i == j,
        (Expr::Case { whens: x, .. }, Expr::Case { whens: y, .. }) => x.len() == y.len(),
        (Expr::Slice { lower: x, upper: u, .. }, Expr::Slice { lower: y, upper: v, .. }) => {
            x.is_some() == y.is_some() && u.is_some() == v.is_some()
        }
        _ => std::mem::discriminant(a) == std::mem::discriminant(b),
    };
    if !head {
        return false;
    }
    let (x, y) = (a.children(), b.children());
    x.len() == y.len() && x.iter().zip(&y).all(|(a, b)| with_stack(|| same_expr_with(a, b, same_column)))
}

/// Whether an expression cannot fail: it only compares columns, constants and parameters. So it tells nothing about a
/// row except by its result. Even the error of `1 / $1` would tell that a hidden row has met the conditions before it.
pub fn is_leakproof(expr: &Expr) -> bool {
    !expr.any(&|part| match strip(part) {
        ctid if sql_eval::builtin::tid::member_key(ctid).is_some() => false,
        Expr::Call { function, args, .. } if sql_eval::builtin::tid::makes_ctid(function.name) => {
            !matches!(&args[..], [Expr::Row(key, _)] if key.iter().all(|own| datum::key::is_indexable(own.ty())))
        }
        Expr::Call { function, .. } | Expr::AnyAll { function, .. } => {
            function.comparison.is_none()
                && !matches!(function.name, "current_user" | "session_user" | "now" | "collation_key")
        }
        Expr::Cast { expr, to, .. } => {
            use datum::Type::{Bpchar, Int2, Int4, Int8, Name, Numeric, Text};
            to.typmod != -1
                || !matches!(
                    (expr.ty(), to.ty),
                    (Int2, Int4) | (Int2 | Int4, Int8) | (Int2 | Int4 | Int8, Numeric) | (Name | Bpchar, Text)
                )
        }
        Expr::Subscript { .. } | Expr::Slice { .. } | Expr::Field(..) => true,
        _ => false,
    })
}

/// Whether an expression is certainly NULL if the parts are for which `is_null` is true.
pub fn is_null_if(expr: &Expr, is_null: &dyn Fn(&Expr) -> bool) -> bool {
    is_null(expr)
        || with_stack(|| match expr {
            Expr::Call { function, args, .. } => {
                function.strict && args.iter().any(|arg| is_null_if(arg, is_null))
            }
            Expr::Cast { expr: inner, .. } | Expr::Not(inner) | Expr::Field(inner, ..) => {
                is_null_if(inner, is_null)
            }
            Expr::In { left, list } => !list.items.is_empty() && is_null_if(left, is_null),
            _ => false,
        })
}

/// Cuts nested ANDs into their parts.
pub(crate) fn conjuncts(expr: Expr, out: &mut Vec<Expr>) {
    match expr {
        Expr::And(parts) => parts.into_iter().for_each(|part| conjuncts(part, out)),
        Expr::Const(datum::Datum::Bool(true), _) => {}
        other => out.push(other),
    }
}

/// The same of a borrowed expression.
pub fn split_and(expr: &Expr, out: &mut Vec<Expr>) {
    conjuncts(expr.clone(), out);
}

/// The expression without casts that change no value: varchar to text.
pub(crate) fn strip(expr: &Expr) -> &Expr {
    use datum::Type::{Text, Varchar};
    match expr {
        Expr::Cast { expr: inner, to, .. }
            if to.typmod == -1
                && (to.ty == inner.ty()
                    || matches!((to.ty, inner.ty()), (Text | Varchar, Text | Varchar))) =>
        {
            strip(inner)
        }
        other => other,
    }
}

/// A normal form: removes casts and comparisons that change nothing, so that most equivalent expressions become equal.
pub fn plain(expr: &Expr) -> Expr {
    let expr = strip(expr).map_children(&mut |child| plain(child));
    if let Expr::Const(value, datum::Type::Varchar) = expr {
        return Expr::Const(value, datum::Type::Text);
    }
    let Expr::Call { function, args, .. } = &expr else { return expr };
    match (function.comparison, &args[..]) {
        (Some(Comparison::Eq), [x, Expr::Const(Datum::Bool(true), _)]) => x.clone(),
        (Some(Comparison::Eq), [x, Expr::Const(Datum::Bool(false), _)]) => Expr::Not(Box::new(x.clone())),
        _ => expr,
    }
}
