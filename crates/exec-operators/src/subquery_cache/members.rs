//! [`Members`]: the rows of an uncorrelated subquery as a hash table, for `(a, b) IN (SELECT …)` outside of a join.

use base::memory::Reservation;
use datum::{Batch, Datum, Result};
use sql::effects::volatile;
use sql_eval::join::{JoinTable, equation_keys};
use sql_eval::{EvalContext, Expr};

use super::{conjuncts, is_correlated};
use crate::{Cx, eval_into, eval_row};

base::threshold! {
    /// IN hashes a subquery with this many rows. For fewer, a linear search is as fast.
    ROWS_MIN: usize = 9, Count "sql.hashed_subquery_rows", drawn 1..=4;
}

pub(crate) struct Members {
    /// The left side of IN, over the outer row.
    outer_keys: Vec<Expr>,
    /// It has only keys.
    table: JoinTable,
    /// The numbers of the keys that contain a NULL.
    null_keys: Vec<usize>,
    _memory: Reservation,
}

impl Members {
    /// `test` is over an outer row of this width, followed by one of `rows`. `None` unless it has only equations between
    /// the two, and there is enough memory.
    pub(crate) async fn new(
        test: &Expr,
        width: usize,
        rows: &Batch,
        cx: &mut Cx<'_>,
    ) -> Result<Option<Members>> {
        let keys: Option<Vec<(Expr, Expr)>> = conjuncts(test).iter().map(|part| sides(part, width)).collect();
        let Some(keys) = keys.filter(|_| rows.len() >= ROWS_MIN.get()) else { return Ok(None) };
        let (outer_keys, inner_keys): (Vec<Expr>, Vec<Expr>) = keys.into_iter().unzip();
        let mut table = JoinTable::new(inner_keys.len(), 0);
        let mut memory = cx.state.memory.reservation();
        let mut key = Vec::new();
        for row in rows.rows() {
            eval_row(cx, |eval| eval_into(&inner_keys, row, eval, &mut key)).await?;
            table.insert(&key, &[]);
            if memory.grow(table.bytes() as u64 - memory.bytes()).is_err() {
                return Ok(None);
            }
        }
        let has_null = |at: &usize| table.keys().row(*at).iter().any(Datum::is_null);
        let null_keys = (0..table.keys().len()).filter(has_null).collect();
        Ok(Some(Members { outer_keys, table, null_keys, _memory: memory }))
    }

    /// The result of IN for an outer row.
    pub(crate) fn test(&self, row: &[Datum], eval: &EvalContext<'_>) -> Result<Datum> {
        let mut key = Vec::with_capacity(self.outer_keys.len());
        eval_into(&self.outer_keys, row, eval, &mut key)?;
        Ok(match self.table.first(&key) {
            Some(_) => Datum::Bool(true),
            None if is_unknown(&key, self.table.keys(), &self.null_keys) => Datum::Null,
            None => Datum::Bool(false),
        })
    }
}

/// Whether IN is NULL for a key that equals none of the `known` keys. `null_keys` are those that contain a NULL.
pub(crate) fn is_unknown(key: &[Datum], known: &Batch, null_keys: &[usize]) -> bool {
    let differs =
        |other: &[Datum]| key.iter().zip(other).any(|(a, b)| !a.is_null() && !b.is_null() && a != b);
    null_keys.iter().any(|at| !differs(known.row(*at)))
        || (key.iter().any(Datum::is_null) && known.rows().any(|other| !differs(other)))
}

/// The keys of an equation: over the outer row, and over a row of the subquery alone.
fn sides(equation: &Expr, width: usize) -> Option<(Expr, Expr)> {
    let (a, b) = equation_keys(equation)?;
    let is_outer = |column: &u32| (*column as usize) < width;
    let (outer, inner) = if a.columns().iter().all(is_outer) { (a, b) } else { (b, a) };
    let fits = outer.columns().iter().all(is_outer)
        && !inner.columns().iter().any(is_outer)
        && !is_correlated(&inner)
        && !volatile(&inner)
        && !inner.ty().innermost().is_row();
    fits.then(|| (outer, inner.remap_columns(&|column| column - width as u32)))
}
