//! Operands that a construct needs more than once.
//!
//! Each use gets a copy, because the optimiser understands that best. But the copies double with each level of nesting.
//! So CASE, NULLIF and the tests of rows evaluate a large operand once. BETWEEN and IN over rows copy it, as they do
//! in PostgreSQL, and refuse to be nested very deeply.

use datum::Result;
use datum::volatility::Volatility;
use sql_eval::Expr;
use sql_eval::operand::Operand;

use crate::bind::Binder;
use crate::stack::too_deep;

/// An operand with more nodes is not copied.
const COPIED_NODES_MAX: usize = 1000;
/// An operand is not bound again if that takes more repetitions within it.
const INNER_REPETITIONS_MAX: u64 = 5000;

impl Binder<'_> {
    /// The operand of CASE or NULLIF.
    pub(super) fn case_operand(&self, value: Expr) -> Operand {
        if value.volatility() == Volatility::Volatile || self.is_too_large_to_copy(&value) {
            Operand::Once(value)
        } else {
            Operand::Copied(value)
        }
    }

    /// A stored expression is always copied: [`Operand::Once`] is volatile, which an index cannot be.
    pub(super) fn is_too_large_to_copy(&self, value: &Expr) -> bool {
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
