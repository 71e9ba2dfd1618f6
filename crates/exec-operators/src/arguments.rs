//! [`Arguments`]: evaluates those arguments of aggregates that may have to wait, or that may be evaluated only once.
//!
//! An aggregate changes its state while it evaluates a row, so it cannot evaluate the row again after a wait. The
//! values become further columns of the row, and the aggregates read these.

use datum::volatility::Volatility;
use datum::{Datum, Result};
use sql_eval::Expr;
use sql_eval::aggregate::AggregateCall;

use super::{Cx, eval_row};

pub(super) struct Arguments {
    /// The width of the input.
    width: usize,
    /// The further columns. Each can read those before it.
    exprs: Vec<Expr>,
}

impl Arguments {
    pub fn new(width: usize) -> Arguments {
        Arguments { width, exprs: Vec::new() }
    }

    /// The number of further columns.
    pub fn len(&self) -> usize {
        self.exprs.len()
    }

    /// The same call over the extended row.
    pub fn take_from(&mut self, call: &AggregateCall) -> AggregateCall {
        let mut call = call.clone();
        if let Some(filter) = &mut call.filter {
            self.replace(filter, None);
        }
        // WITHIN GROUP sorts by the value of its argument, and needs only the type of the key.
        if call.function.is_ordered_set() {
            for (key, ..) in &mut call.order_by {
                *key = Expr::Const(Datum::Null, key.ty());
            }
        }
        let order = call.order_by.iter_mut().map(|(expr, ..)| expr);
        for expr in call.args.iter_mut().chain(order) {
            self.replace(expr, call.filter.as_ref());
        }
        call
    }

    /// Makes an expression a further column, if it needs that.
    pub fn replace(&mut self, expr: &mut Expr, filter: Option<&Expr>) {
        if expr.volatility() != Volatility::Volatile && !expr.calls_routine() {
            return;
        }
        let ty = expr.ty();
        let value = std::mem::replace(expr, Expr::Column((self.width + self.exprs.len()) as u32, ty));
        self.exprs.push(match filter {
            Some(filter) => Expr::Case { whens: vec![(filter.clone(), value)], otherwise: None, ty },
            None => value,
        });
    }

    /// The row with the further columns.
    pub async fn extend(&self, row: &[Datum], cx: &mut Cx<'_>) -> Result<Vec<Datum>> {
        let mut extended = row.to_vec();
        for expr in &self.exprs {
            let value = eval_row(cx, |eval| expr.eval(&extended, eval)).await?;
            extended.push(value);
        }
        Ok(extended)
    }
}
