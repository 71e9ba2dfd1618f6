//! Operands that a construct needs more than once.
//!
//! Each use gets a copy, because the optimiser understands that best. But the copies double with each level of nesting.
//! So CASE, NULLIF and the tests of rows evaluate a large operand once, and a volatile one too. BETWEEN and IN over rows
//! copy it, as they do in PostgreSQL, and refuse to be nested very deeply.

use datum::Result;
use datum::volatility::Volatility;
use sql_eval::Expr;
use sql_eval::operand::Operand;

use crate::bind::Binder;
use crate::bind::domain_overloads::with_domain;
use crate::parse::ast::Pos;
use crate::stack::too_deep;

/// An operand with more nodes is not copied.
const COPIED_NODES_MAX: usize = 1000;
/// An operand is not bound again if that takes more repetitions within it.
const INNER_REPETITIONS_MAX: u64 = 5000;

impl Binder<'_> {
    /// The operand of CASE, NULLIF or IS NOT NULL.
    pub(super) fn case_operand(&self, value: Expr) -> Operand {
        if value.volatility() == Volatility::Volatile || self.is_too_large_to_copy(&value) {
            Operand::Once(value)
        } else {
            Operand::Copied(value)
        }
    }

    /// What stands for an operand beside an operator. The operand's domain counts in the choice of that.
    pub(super) fn compared(&self, operand: &Operand) -> Expr {
        match operand {
            Operand::Once(value) => with_domain(operand.compared(), Some(self.column_type(value))),
            Operand::Copied(value) => value.clone(),
        }
    }

    /// Whether a test of two values may have several copies of them. Only such a test has a text that can be stored.
    pub(in crate::bind) fn may_copy(&self, pair: [&Expr; 2]) -> bool {
        let is_copied =
            |value: &Expr| value.volatility() != Volatility::Volatile && !self.is_too_large_to_copy(value);
        self.is_deparsed() || pair.into_iter().all(is_copied)
    }

    /// Moves two values into the operand `ROW(x, y)`, and leaves its fields in their place.
    pub(in crate::bind) fn pair_operand(&self, pair: &mut [(Expr, Pos); 2]) -> Operand {
        let mut fields = Vec::new();
        let placeholder = Operand::Once(Expr::Row(Vec::new(), None)).compared();
        // A literal or a parameter may still lack its type.
        for (value, _) in
            pair.iter_mut().filter(|(value, _)| !matches!(value, Expr::Const(..) | Expr::Param(..)))
        {
            let field = Expr::Field(Box::new(placeholder.clone()), fields.len() as u32, value.ty());
            let field = with_domain(field, Some(self.column_type(value)));
            fields.push(std::mem::replace(value, field));
        }
        Operand::Once(Expr::Row(fields, None))
    }

    /// A stored expression is always copied: [`Operand::Once`] is volatile, which an index cannot be.
    fn is_too_large_to_copy(&self, value: &Expr) -> bool {
        is_large(value) && !self.is_stored_expression()
    }

    /// Binds one of several tests, each of which binds the same operand anew.
    pub(super) fn repeating(&mut self, bind: impl FnOnce(&mut Self) -> Result<Expr>) -> Result<Expr> {
        let before = self.repetitions;
        let test = bind(self)?;
        if self.repetitions - before > INNER_REPETITIONS_MAX {
            return Err(too_deep());
        }
        self.repetitions += 1;
        Ok(test)
    }
}

/// Whether copies of an expression could make a statement grow too fast.
pub(in crate::bind) fn is_large(value: &Expr) -> bool {
    let nodes = std::cell::Cell::new(0);
    value.any(&|_| nodes.replace(nodes.get() + 1) >= COPIED_NODES_MAX)
}
