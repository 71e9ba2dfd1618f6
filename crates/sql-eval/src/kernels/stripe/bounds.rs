//! [`Bounds`]: the first conditions of a filter, as far as they compare a column of integers or times with a constant.
//!
//! Such a condition cannot fail. So if it is true for no row of a stripe, no later condition is evaluated there, and to
//! skip the stripe hides no error.

use datum::row::RowLayout;

use super::Stripe;
use crate::expr::Expr;
use crate::function::Comparison;
use crate::kernels::column::{Cell, Form, Kind};
use crate::kernels::conjuncts;
use crate::kernels::rows::StoredRows;
use crate::program::Program;

#[derive(Debug)]
pub(crate) struct Bounds(Vec<Bound>);

#[derive(Debug)]
struct Bound {
    ordinal: u32,
    /// For a column of the value.
    id: Option<u32>,
    kind: Kind,
    comparison: Comparison,
    word: i64,
}

impl Bounds {
    pub fn of(program: &Program) -> Bounds {
        let conditions = program.filter.as_ref().map(conjuncts).unwrap_or_default();
        Bounds(conditions.into_iter().map_while(|condition| Bound::of(condition, &program.layout)).collect())
    }

    /// Whether the least and the greatest values of the stripe show that none of its rows passes.
    pub fn exclude(&self, stripe: &Stripe, layout: &RowLayout) -> bool {
        // A column without extremes may have a value that fails to decode, so the later conditions do not count.
        self.0.iter().map_while(|bound| bound.excludes(stripe, layout)).any(|excludes| excludes)
    }
}

impl Bound {
    fn of(condition: &Expr, layout: &RowLayout) -> Option<Bound> {
        let Expr::Call { function, args, .. } = condition else { return None };
        let [Expr::Column(ordinal, _), Expr::Const(constant, _)] = &args[..] else { return None };
        // The legacy twin of a function has its name, and typed code.
        let comparison = function.comparison.filter(|_| function.typed.is_none())?;
        let (id, ty) = match layout.value.iter().find(|column| column.ordinal == *ordinal) {
            Some(column) => (Some(column.id), column.ty),
            None => (None, layout.key.iter().find(|column| column.ordinal == *ordinal)?.ty),
        };
        let kind = Kind::of(ty).filter(|kind| kind.form() == Form::Word)?;
        let (other, cell) = Cell::of(constant, &mut StoredRows::new())?;
        kind.compares_with(other).then_some(Bound {
            ordinal: *ordinal,
            id,
            kind,
            comparison,
            word: cell.word,
        })
    }

    fn excludes(&self, stripe: &Stripe, layout: &RowLayout) -> Option<bool> {
        let column = match self.id {
            Some(id) => stripe.value_column(id),
            None => stripe.key_column(layout, self.ordinal),
        };
        let (least, greatest) = column?.extremes(self.kind)?;
        Some(match self.comparison {
            Comparison::Eq => self.word < least || greatest < self.word,
            Comparison::Ne => least == self.word && greatest == self.word,
            Comparison::Lt => least >= self.word,
            Comparison::Le => least > self.word,
            Comparison::Gt => greatest <= self.word,
            Comparison::Ge => greatest < self.word,
        })
    }
}
