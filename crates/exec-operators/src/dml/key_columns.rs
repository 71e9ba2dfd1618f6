//! The columns that a DELETE needs: those from which the keys of a row and of its index entries are made.
//!
//! The leaseholder filters and locks the rows, and returns only these columns. Foreign keys need no others, because
//! they refer to unique indexes.

use catalog::TableLayout;
use datum::Datum;
use sql_eval::program::Output;
use sql_eval::{Expr, Program};

/// Makes the program of a scan of the primary index return NULL for all other columns. So they are not decoded either.
pub(crate) fn omit_others(program: &mut Program, layout: &TableLayout) {
    let Output::Rows(outputs) = &mut program.output else { return };
    let needed = key_columns(layout);
    for output in outputs.iter_mut() {
        if let Expr::Column(ordinal, ty) = *output
            && !needed.contains(&ordinal)
        {
            *output = Expr::Const(Datum::Null, ty);
        }
    }
}

fn key_columns(layout: &TableLayout) -> Vec<u32> {
    let mut needed: Vec<u32> = layout.primary.key.iter().map(|column| column.ordinal).collect();
    for index in &layout.secondary {
        needed.extend(index.layout.key.iter().map(|column| column.ordinal));
        needed.extend(index.exprs.iter().chain(&index.predicate).flat_map(Expr::columns));
    }
    for index in &layout.inverted {
        needed.extend(index.keys.iter().map(|(key, _)| key).chain(&index.predicate).flat_map(Expr::columns));
    }
    needed
}
