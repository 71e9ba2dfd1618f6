//! An operand of `CASE x WHEN …` or `NULLIF(x, …)` that must be evaluated once, because it is volatile or large.
//!
//! Other operands are copied into each condition. Such a one is the argument of the first condition, and a
//! placeholder stands for its value in the others:
//!
//! ```text
//!   CASE random() WHEN a THEN b END    CASE WHEN case_operand(random()) THEN NULL WHEN case_value() = a THEN b END
//! ```
//! Both functions are volatile. So they are neither folded nor sent to a leaseholder.

use datum::error::{Error, Result};
use datum::volatility::Volatility;
use datum::{Datum, Type};

use crate::expr::{EvalContext, Expr};
use crate::function::{ArgType, Function, ReturnType};

const fn marker(name: &'static str, args: &'static [ArgType]) -> Function {
    Function {
        name,
        oid: 0,
        args,
        variadic: false,
        ret: ReturnType::AnyElement,
        strict: false,
        volatility: Volatility::Volatile,
        eval: |_, _| Err(Error::internal("the operand of CASE is outside of its CASE")),
        typed: None,
        comparison: None,
        operator: None,
    }
}

static OPERAND: Function = marker("case_operand", &[ArgType::AnyElement]);
static VALUE: Function = marker("case_value", &[]);

/// The operand of a CASE, and how its conditions get it.
#[derive(Debug)]
pub enum Operand {
    /// Each has a copy.
    Copied(Expr),
    /// Each has a placeholder.
    Once(Expr),
}

impl Operand {
    /// What the conditions compare.
    pub fn compared(&self) -> Expr {
        match self {
            Operand::Copied(value) => value.clone(),
            Operand::Once(value) => Expr::Call { function: &VALUE, args: Vec::new(), ty: value.ty() },
        }
    }

    /// The CASE with these branches, which were made from [`Operand::compared`].
    pub fn case(self, mut whens: Vec<(Expr, Expr)>, otherwise: Option<Box<Expr>>, ty: Type) -> Expr {
        if let Operand::Once(value) = self {
            let first = Expr::Call { function: &OPERAND, args: vec![value], ty: Type::Bool };
            whens.insert(0, (first, Expr::Const(Datum::Null, ty)));
        }
        Expr::Case { whens, otherwise, ty }
    }
}

/// The parts of a CASE with an [`Operand::Once`].
#[derive(Clone, Copy, Debug)]
pub struct OperandCase<'e> {
    /// The operand.
    pub operand: &'e Expr,
    /// The conditions and results.
    pub whens: &'e [(Expr, Expr)],
    /// ELSE.
    pub otherwise: Option<&'e Expr>,
}

impl<'e> OperandCase<'e> {
    /// The inverse of [`Operand::case`]. `None` for any other CASE.
    pub fn of(whens: &'e [(Expr, Expr)], otherwise: Option<&'e Expr>) -> Option<OperandCase<'e>> {
        match whens.split_first()? {
            ((Expr::Call { function, args, .. }, _), whens) if std::ptr::eq(*function, &OPERAND) => {
                Some(OperandCase { operand: args.first()?, whens, otherwise })
            }
            _ => None,
        }
    }

    /// The value that a condition compares the operand with.
    pub fn value_in(condition: &Expr) -> &Expr {
        match condition {
            Expr::Call { args, .. } => args.get(1).unwrap_or(condition),
            other => other,
        }
    }

    /// The arguments of NULLIF, if this is one.
    pub fn nullif_args(&self) -> Option<[Expr; 2]> {
        let (condition, _) = self.whens.first().filter(|_| self.otherwise.is_some_and(is_placeholder))?;
        Some([self.operand.clone(), Self::value_in(condition).clone()])
    }

    /// Whether this is `operand IS NOT NULL` of a row, which tests each field.
    pub fn is_not_null_test(&self) -> bool {
        matches!(self.whens, [(Expr::And(_), Expr::Const(Datum::Bool(true), _))])
    }

    pub(crate) fn eval(&self, row: &[Datum], ctx: &EvalContext<'_>) -> Result<Datum> {
        let value = self.operand.eval(row, ctx)?;
        for (condition, result) in self.whens {
            if with_value(condition, &value).eval_bool(row, ctx)? {
                return result.eval(row, ctx);
            }
        }
        match self.otherwise {
            Some(result) if is_placeholder(result) => Ok(value),
            Some(result) => result.eval(row, ctx),
            None => Ok(Datum::Null),
        }
    }
}

fn is_placeholder(expr: &Expr) -> bool {
    matches!(expr, Expr::Call { function, .. } if std::ptr::eq(*function, &VALUE))
}

/// Replaces the placeholder of a condition. Those in another such CASE belong to that one.
fn with_value(expr: &Expr, value: &Datum) -> Expr {
    match expr {
        _ if is_placeholder(expr) => Expr::Const(value.clone(), expr.ty()),
        Expr::Case { whens, .. } if OperandCase::of(whens, None).is_some() => expr.clone(),
        _ => datum::stack::with_stack(|| expr.map_children(&mut |child| with_value(child, value))),
    }
}
