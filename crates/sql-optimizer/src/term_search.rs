//! [`TermSearch`]: the part of a condition that an inverted index can search for.
//!
//! The optimiser uses it to decide whether the index helps. The scan derives it again from its filter, when the values
//! of parameters are known, and checks the whole filter for each row that the index finds.

use datum::Type;
use datum::builtin::{Builtin, range};
use datum::volatility::Volatility;
use sql_eval::Expr;
use sql_eval::inverted::{TermClass, TermOperator};
use sql_parser::stack::with_stack;

use crate::logical::{plain, same_expr, strip};

/// A condition that follows from a filter.
#[derive(Debug)]
pub enum TermSearch {
    /// `key OPERATOR operand`
    Test {
        /// The position of the key in the index.
        key: usize,
        /// The operator.
        operator: TermOperator,
        /// An expression that does not read the row.
        operand: Expr,
        /// The operand is an array, and the test holds for one of its elements.
        any: bool,
    },
    /// All of these hold.
    And(Vec<TermSearch>),
    /// One of these holds.
    Or(Vec<TermSearch>),
}

impl TermSearch {
    /// Whether an operand reads a column of an outer query.
    pub(crate) fn is_correlated(&self) -> bool {
        match self {
            TermSearch::Test { operand, .. } => operand.has_columns(),
            TermSearch::And(parts) | TermSearch::Or(parts) => {
                with_stack(|| parts.iter().any(TermSearch::is_correlated))
            }
        }
    }

    /// The search for a condition in an index with these keys; `None` if the index does not help. `reads_row` tells
    /// the columns of the indexed table from those of outer queries.
    pub fn of(
        condition: &Expr,
        keys: &[(Expr, TermClass)],
        reads_row: &dyn Fn(u32) -> bool,
    ) -> Option<TermSearch> {
        let part = |part: &Expr| with_stack(|| TermSearch::of(part, keys, reads_row));
        let test = |function: &sql_eval::function::Function,
                    value: &Expr,
                    operand: &Expr,
                    is_left: bool,
                    any: bool| {
            if operand.volatility() == Volatility::Volatile || operand.columns().into_iter().any(reads_row) {
                return None;
            }
            let value = plain(without_retag(value));
            keys.iter().enumerate().find_map(|(key, (expr, class))| {
                let is_key = || same_expr(&plain(without_retag(expr)), &value);
                let operator = class.operator(function, is_left).filter(|_| is_key())?;
                let operand = match class {
                    TermClass::Ranges => {
                        let ty = if any { operand.ty().element()? } else { operand.ty() };
                        fits_range(expr.ty(), operator, ty).then(|| operand.clone())?
                    }
                    TermClass::Scalar | TermClass::Hash if any => (operand.ty().element() == Some(expr.ty())
                        && expr.ty() != Type::Bpchar)
                        .then(|| operand.clone())?,
                    TermClass::Scalar | TermClass::Hash => crate::optimize::as_key(operand, expr.ty())?,
                    _ => strip(operand).clone(),
                };
                Some(TermSearch::Test { key, operator, operand, any })
            })
        };
        match condition {
            Expr::And(parts) => {
                let parts: Vec<TermSearch> = parts.iter().filter_map(part).collect();
                (!parts.is_empty()).then_some(TermSearch::And(parts))
            }
            Expr::Or(parts) => parts.iter().map(part).collect::<Option<_>>().map(TermSearch::Or),
            Expr::Call { function, args, .. } => match args.as_slice() {
                [a, b] => test(function, a, b, true, false).or_else(|| test(function, b, a, false, false)),
                _ => None,
            },
            Expr::AnyAll { left, function, array, all: false } => test(function, left, array, true, true),
            _ => None,
        }
    }
}

/// The expression without a cast that keeps the bytes: from cidr to inet, or from earth to cube.
pub(crate) fn without_retag(expr: &Expr) -> &Expr {
    match expr {
        Expr::Cast { expr: inner, to, .. }
            if matches!(
                (inner.ty(), to.ty),
                (Type::Builtin(Builtin::Cidr), Type::Builtin(Builtin::Inet))
                    | (Type::Builtin(Builtin::Earth), Type::Builtin(Builtin::Cube))
            ) =>
        {
            inner
        }
        other => other,
    }
}

/// Whether the bounds of an operand have the type of the bounds of a key.
pub(crate) fn fits_range(key: Type, operator: TermOperator, operand: Type) -> bool {
    let element = |ty: Type| range::family(ty).map(|family| family.element);
    element(key) == if operator == TermOperator::HasElement { Some(operand) } else { element(operand) }
}
