//! The padding of `character(n)` counts in no comparison, also not inside of an array or a row.
//!
//! Arrays and rows compare the bytes of their parts. So the binder converts the operands:
//!
//! ```text
//!   codes && '{DE}'     ──►   codes::text[] && '{DE}'::bpchar[]::text[]
//!   place = ROW('DE')   ──►   place = ROW('DE ')
//! ```
//! A check, an index or a generated column stores these conversions in its text. So each node gives it one meaning, and
//! a text of an earlier release keeps the meaning that its rows and entries depend on.

use datum::collation::Collation;
use datum::semantics::Semantics;
use datum::{ColumnType, Datum, Type};
use sql_eval::collation::calls::KeyOrder;
use sql_eval::function::{self, Comparison};
use sql_eval::{EvalContext, Expr};

use super::Binder;
use super::coerce::Coercion;
use super::collation::over_keys;

/// `character[]`
pub(super) const PADDED_ARRAY: Type = Type::Array(&Type::Bpchar);
const TEXT_ARRAY: Type = Type::Array(&Type::Text);
/// The operators on arrays that an index can serve.
const INDEXED_TESTS: &[&str] = &["array_eq", "arraycontained", "arraycontains", "arrayoverlap"];

impl Binder<'_> {
    /// Whether the operands of comparisons are converted in the text that is being bound.
    pub(super) fn converts_padding(&self) -> bool {
        !self.stored_text && self.semantics == Semantics::Current
    }

    /// A call of a built-in function. If that compares the elements of `character[]`, it now ignores their padding.
    pub(super) fn ignoring_padding(&self, call: Expr) -> Expr {
        let Expr::Call { function, args, ty } = &call else { return call };
        if args.first().is_none_or(|first| first.ty() != PADDED_ARRAY) || !self.converts_padding() {
            return call;
        }
        let returns_elements = matches!(function.name, "array_remove" | "array_replace");
        let needs_equality = returns_elements
            || INDEXED_TESTS.contains(&function.name)
            || matches!(function.name, "array_ne" | "array_position" | "array_positions");
        let is_converted = match needs_equality {
            true => !self.have_one_length(args),
            false => function.comparison.is_some() || function.name == "btarraycmp",
        };
        if !is_converted {
            return call;
        }
        if !returns_elements {
            return Expr::Call { function, args: args.iter().map(trimmed).collect(), ty: *ty };
        }
        if self.is_deparsed() || self.may_be_nondeterministic() {
            let length = self.typmod(&args[0]);
            let mut args = args.clone();
            args[1] = padded(args[1].clone(), length);
            return Expr::Call { function, args, ty: *ty };
        }
        // A collation key compares without the padding, and gives the value back with it.
        match Collation::of_type(Type::Name) {
            Some(bytes) => over_keys(function, args, *ty, &KeyOrder::of(bytes)),
            None => call,
        }
    }

    /// Adds a condition that an index can serve to a test between a column of `character(n)[]` and another array. It
    /// gives the other array the length of the column. That may cut its elements, so the test itself stays.
    pub(super) fn with_indexed_test(&self, test: Expr) -> Expr {
        let Expr::Call { function, args, ty } = &test else { return test };
        let [left, right] = args.as_slice() else { return test };
        let (Some(left), Some(right)) = (untrimmed(left), untrimmed(right)) else { return test };
        let column =
            [left, right].into_iter().find(|it| matches!(it, Expr::Column(..)) && self.typmod(it) >= 0);
        let Some(column) = column else { return test };
        if !INDEXED_TESTS.contains(&function.name) || self.is_deparsed() || !self.may_copy([left, right]) {
            return test;
        }
        let to = self.column_type(column);
        let args = [left, right].map(|array| self.with_typmod(array.clone(), to, true, Coercion::Explicit));
        let indexed = Expr::Call { function, args: args.into(), ty: *ty };
        Expr::And(vec![indexed, test])
    }

    /// Whether all values of `character` among these arguments, and in them, are padded to the same length.
    fn have_one_length(&self, args: &[Expr]) -> bool {
        let is_padded =
            |arg: &&Expr| arg.ty().innermost() == Type::Bpchar && !matches!(arg, Expr::Const(Datum::Null, _));
        let lengths: Vec<i32> = args.iter().filter(is_padded).map(|arg| self.typmod(arg)).collect();
        lengths.windows(2).all(|pair| pair[0] >= 0 && pair[0] == pair[1])
    }

    fn may_be_nondeterministic(&self) -> bool {
        self.names_collation
            || self.cols.iter().any(|column| column.ty.nondeterministic_collation().is_some())
    }
}

/// A value of `character` with the length of this modifier. One that is too long for it stays as it is.
pub(super) fn padded(value: Expr, typmod: i32) -> Expr {
    let equals = function::comparison(Comparison::Eq, Type::Bpchar);
    let may_pad = value.ty() == Type::Bpchar && typmod >= 0 && !crate::logical::volatile(&value);
    let Some(equals) = equals.filter(|_| may_pad) else { return value };
    let to = ColumnType::with_typmod(Type::Bpchar, typmod);
    let cast = Expr::Cast { expr: Box::new(value.clone()), to, explicit: true };
    let fits = Expr::call(equals, vec![cast.clone(), value.clone()]);
    let is_const = value.is_const();
    let case = Expr::Case { whens: vec![(fits, cast)], otherwise: Some(Box::new(value)), ty: Type::Bpchar };
    if is_const { case.fold(&EvalContext::none()) } else { case }
}

/// An argument without the padding of its value or of its elements.
fn trimmed(arg: &Expr) -> Expr {
    let to = match arg.ty() {
        Type::Bpchar => Type::Text,
        ty if ty == PADDED_ARRAY => TEXT_ARRAY,
        _ => return arg.clone(),
    };
    Expr::Cast { expr: Box::new(arg.clone()), to: to.into(), explicit: false }
}

/// The array that [`trimmed`] has made this argument of.
pub(super) fn untrimmed(arg: &Expr) -> Option<&Expr> {
    match arg {
        Expr::Cast { expr, to, explicit: false } if to.ty == TEXT_ARRAY && expr.ty() == PADDED_ARRAY => {
            Some(&**expr)
        }
        _ => None,
    }
}
