//! [`Precheck`]: tests a stored row before its large values are fetched.
//!
//! In `owner = 7 AND body LIKE '%x%'` the first condition drops the rows of other owners, so nobody fetches their bodies.
//! The policies of row-level security come first in a filter, and so they drop rows in the same way.

use datum::row::{Decoder, RowLayout};
use datum::value::Datum;
use datum::volatility::Volatility;

use crate::expr::{EvalContext, Expr};
use crate::kernels::conjuncts;

/// The first conditions of a filter, as far as evaluating them twice has no effect.
#[derive(Debug)]
pub struct Precheck {
    /// Each with a decoder of its columns.
    conditions: Vec<(Decoder, Expr)>,
    row: Vec<Datum>,
}

impl Precheck {
    /// The filter is over the columns of the layout.
    pub fn new(layout: &RowLayout, filter: Option<&Expr>) -> Precheck {
        let width = layout.width as usize;
        let mut conditions = Vec::new();
        for condition in filter.map(conjuncts).unwrap_or_default() {
            if condition.volatility() != Volatility::Immutable || condition.calls_routine() {
                break;
            }
            let columns = condition.columns();
            let decoder = layout.decoder_into(width, |column| columns.contains(&column).then_some(column));
            conditions.push((decoder, condition.clone()));
        }
        Precheck { conditions, row: vec![Datum::Null; width] }
    }

    /// False if the filter drops the row before it needs a large value. An error is left to the filter itself.
    pub fn may_pass(&mut self, key: &[u8], value: &[u8], ctx: &EvalContext<'_>) -> bool {
        for (decoder, condition) in &self.conditions {
            if decoder.decode_over(key, value, &mut self.row).is_err() {
                break;
            }
            match condition.eval_bool(&self.row, ctx) {
                Ok(true) => {}
                Ok(false) => return false,
                Err(_) => break,
            }
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use datum::apart;
    use datum::row::ValueColumn;
    use datum::types::Type;

    use super::*;
    use crate::program::{Output, Program, ProgramRunner};

    /// Whether a row is visible, and its text.
    fn layout() -> RowLayout {
        let column = |ordinal, ty| ValueColumn { ordinal, id: ordinal + 1, ty, missing: Datum::Null };
        RowLayout {
            prefix: Default::default(),
            shards: None,
            buckets: None,
            key: Vec::new(),
            unique_prefix: None,
            value: vec![column(0, Type::Bool), column(1, Type::Text)],
            width: 2,
        }
    }

    /// Runs a program whose filter first tests the visibility, and then the large text.
    fn push(is_visible: bool, output: Output) -> datum::Result<bool> {
        let row = [Datum::Bool(is_visible), Datum::text("x".repeat(apart::BYTES_MIN.get()))];
        let (stored, _) = apart::split(&layout().encode_value(&row)?, |_| true)?.unwrap();
        let has_no_text = Expr::IsNull(Box::new(Expr::Column(1, Type::Text)));
        let filter = Some(Expr::And(vec![Expr::Column(0, Type::Bool), has_no_text]));
        ProgramRunner::new(Arc::new(Program { layout: Arc::new(layout()), filter, output }))?
            .push(&[], &stored)
    }

    #[test]
    fn only_a_row_that_passes_the_first_conditions_needs_its_value() {
        assert!(!push(false, Output::Rows(Vec::new())).unwrap());
        assert!(apart::is_not_fetched(&push(true, Output::Rows(Vec::new())).unwrap_err()));
    }

    #[test]
    fn a_void_column_gives_null_for_a_value_and_fails_at_a_reference() {
        let row = [Datum::Bool(true), Datum::text("x".repeat(apart::BYTES_MIN.get()))];
        let whole = layout().encode_value(&row).unwrap();
        let (short, _) = apart::split(&whole, |_| true).unwrap().unwrap();
        let mut layout = layout();
        layout.value[1].ty = Type::Void;
        let output = Output::Rows(vec![Expr::Column(1, Type::Void)]);
        let program = Arc::new(Program { layout: Arc::new(layout), filter: None, output });
        let run = |value: &[u8]| -> datum::Result<Datum> {
            let mut runner = ProgramRunner::new(program.clone())?;
            runner.push(&[], value)?;
            Ok(runner.finish()?.row(0)[0].clone())
        };
        assert!(run(&whole).unwrap().is_null());
        assert!(apart::is_not_fetched(&run(&short).unwrap_err()));
        let carried = apart::join(&short, |_, _| apart::Part::Carried).unwrap();
        assert!(matches!(run(&carried), Ok(Datum::Apart(_))));
    }

    #[test]
    fn the_stored_rows_include_those_that_cannot_be_tested() {
        assert!(!push(false, Output::Sample(Output::SHARE_OF_ALL)).unwrap());
        assert!(push(true, Output::Sample(Output::SHARE_OF_ALL)).unwrap());
    }
}
