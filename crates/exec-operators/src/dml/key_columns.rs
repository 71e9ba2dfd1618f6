//! The columns that a DELETE needs: those from which the keys of a row and of its index entries are made.
//!
//! The leaseholder filters and locks the rows, and returns only these columns. Foreign keys need no others, because
//! they refer to unique indexes. But the writer must learn which values lie apart (LV4).

use std::sync::Arc;

use catalog::TableLayout;
use datum::{Datum, Type};
use sql_eval::program::Output;
use sql_eval::{Expr, Program};

/// Makes the program of a scan of the primary index return NULL for all other columns. So they are not decoded either.
///
/// Of a column that may lie apart, it returns the whole value. At the positions `carried` it returns only a reference,
/// and NULL for a value inside of the row. That needs cluster version 9.
pub(crate) fn omit_others(program: &mut Program, layout: &TableLayout, carried: &[usize]) {
    let Output::Rows(outputs) = &mut program.output else { return };
    let needed = key_columns(layout);
    for output in outputs.iter_mut() {
        match *output {
            Expr::Column(ordinal, _) if carried.contains(&(ordinal as usize)) => {
                *output = Expr::Column(ordinal, Type::Void);
            }
            Expr::Column(ordinal, ty)
                if !needed.contains(&ordinal) && !layout.apart.contains(&(ordinal as usize)) =>
            {
                *output = Expr::Const(Datum::Null, ty);
            }
            _ => {}
        }
    }
    if !carried.is_empty() {
        let columns = Arc::make_mut(&mut program.layout).value.iter_mut();
        for column in columns.filter(|column| carried.contains(&(column.ordinal as usize))) {
            (column.ty, column.missing) = (Type::Void, Datum::Null);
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
