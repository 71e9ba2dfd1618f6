//! Bound expressions with the legacy meaning.
//!
//! Each corrected function has a twin: a copy with the same name and OID, which runs the function in the legacy
//! meaning. So the text of an expression does not show its meaning. But the optimiser compares functions by their
//! addresses, and never takes a call of the twin for a call of the function.

use std::sync::LazyLock;

use datum::semantics::Semantics;
use datum::{ColumnType, Datum, Result, Type};

use super::corrections::{has_corrected_input, has_corrected_output, is_corrected, may_differ};
use crate::function::{ArgType, Function, all_functions};
use crate::functions::declare::{INT, TEXT, f, lax};
use crate::functions::{arity, cast_value};
use crate::{EvalContext, Expr, routine};

/// The twins, and the corrected functions in the same order.
static TWINS: LazyLock<(Vec<Function>, Vec<&'static Function>)> = LazyLock::new(|| {
    let corrected: Vec<_> = all_functions().iter().filter(|function| is_corrected(function.name)).collect();
    // Evaluation passes a function with typed code to `Function::call`, which knows the twins.
    let twin = |function: &&Function| Function {
        typed: Some(|_, _, _| Err(arity("a legacy function"))),
        ..(*function).clone()
    };
    (corrected.iter().map(twin).collect(), corrected)
});

/// A cast from or to text in the legacy meaning. Its arguments are the value, the modifier, and NULL of the result's type.
static CAST: Function = Function {
    typed: Some(cast),
    ..lax(f(
        "legacy cast",
        0,
        &[ArgType::Any, INT, ArgType::Any],
        TEXT,
        datum::volatility::Volatility::Stable,
        |_, _| Err(arity("legacy cast")),
    ))
};

fn cast(args: &[Datum], types: &[Type], ctx: &EvalContext<'_>) -> Result<Datum> {
    let ([value, Datum::Int4(typmod), _], [from, _, ty]) = (args, types) else {
        return Err(arity(CAST.name));
    };
    let to = ColumnType::with_typmod(*ty, *typmod);
    Semantics::Legacy.scope(|| cast_value(value.clone(), *from, to, true, ctx))
}

/// The twin of a corrected function. Other functions stay.
pub(crate) fn twin(function: &'static Function) -> &'static Function {
    let (twins, corrected) = &*TWINS;
    corrected.iter().position(|other| std::ptr::eq(*other, function)).map_or(function, |at| &twins[at])
}

/// The corrected function, if this is its twin.
pub fn corrected(function: &Function) -> Option<&'static Function> {
    let (twins, corrected) = &*TWINS;
    if !twins.as_ptr_range().contains(&std::ptr::from_ref(function)) {
        return None;
    }
    twins.iter().position(|twin| std::ptr::eq(twin, function)).map(|at| corrected[at])
}

/// Whether the top node of an expression may have had another result in version 0.2.0.
pub fn has_changed(node: &Expr) -> bool {
    match node {
        Expr::Call { function, args, .. } => may_differ(function, args) && corrected(function).is_none(),
        Expr::AnyAll { function, .. } => may_differ(function, &[]) && corrected(function).is_none(),
        Expr::Cast { expr, to, .. } => {
            let from = expr.ty();
            from.innermost().is_textual() && has_corrected_input(to.ty)
                || to.ty.innermost().is_textual() && has_corrected_output(from)
        }
        _ => false,
    }
}

/// Gives the top node of an expression the legacy meaning.
pub fn of_node(mut node: Expr) -> Expr {
    if !has_changed(&node) {
        return node;
    }
    match &mut node {
        Expr::Call { function, .. } | Expr::AnyAll { function, .. } => *function = twin(function),
        Expr::Cast { expr, to, .. } => {
            let typmod = Expr::Const(Datum::Int4(to.typmod), Type::Int4);
            let args = vec![(**expr).clone(), typmod, Expr::Const(Datum::Null, to.ty)];
            return Expr::Call { function: &CAST, args, ty: to.ty };
        }
        _ => {}
    }
    node
}

/// The cast as it was written, if the top node is one in the legacy meaning.
pub fn written_cast(node: &Expr) -> Option<Expr> {
    match node {
        Expr::Call { function, args, ty } if std::ptr::eq(*function, &CAST) => {
            let [value, Expr::Const(Datum::Int4(typmod), _), _] = args.as_slice() else { return None };
            let to = ColumnType::with_typmod(*ty, *typmod);
            Some(Expr::Cast { expr: Box::new(value.clone()), to, explicit: true })
        }
        _ => None,
    }
}

impl Expr {
    /// Whether a part of it has the legacy meaning, and may have another result in the current one.
    pub fn is_legacy(&self) -> bool {
        self.any(&|part| match part {
            Expr::Call { function, args, .. } if function.name == routine::NAME => {
                routine::semantics(&args.iter().map(Expr::ty).collect::<Vec<_>>()) == Semantics::Legacy
            }
            Expr::Call { function, .. } | Expr::AnyAll { function, .. } => {
                std::ptr::eq(*function, &CAST) || corrected(function).is_some()
            }
            _ => false,
        })
    }

    /// The same expression in the current meaning.
    pub fn without_legacy(&self) -> Expr {
        self.transform(&mut |mut part| {
            if let Some(cast) = written_cast(&part) {
                return cast;
            }
            match &mut part {
                Expr::Call { function, args, .. } if function.name == routine::NAME => {
                    routine::set_semantics(args, Semantics::Current);
                }
                Expr::Call { function, .. } | Expr::AnyAll { function, .. } => {
                    *function = corrected(function).unwrap_or(*function);
                }
                _ => {}
            }
            part
        })
    }
}
