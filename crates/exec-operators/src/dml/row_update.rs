//! The parts of a [`RowUpdate`], which a leaseholder evaluates: for one-row statements, and for counters.

use std::sync::Arc;

use catalog::TableDescriptor;
use datum::error::sqlstate;
use datum::{Datum, Error, Result, RowLayout, Type};
use exec_state::node::pushdown::fold;
use sql_eval::program::{OnRow, RowCheck};
use sql_eval::{Expr, RowUpdate};

use crate::Cx;

/// The expressions in a form that can be pushed down; `None` if one has none.
pub fn all_immutable<'e>(
    exprs: impl IntoIterator<Item = &'e Expr>,
    cx: &Cx<'_>,
) -> Result<Option<Vec<Expr>>> {
    let eval = cx.eval();
    let mut out = Vec::new();
    for expr in exprs {
        let expr = fold(expr, &eval)?;
        if !expr.is_immutable() {
            return Ok(None);
        }
        out.push(expr);
    }
    Ok(Some(out))
}

pub fn assignments(set: &[(usize, Expr)], cx: &Cx<'_>) -> Result<Option<Vec<(u32, Expr)>>> {
    let values = all_immutable(set.iter().map(|(_, expr)| expr), cx)?;
    Ok(values.map(|values| set.iter().map(|(ordinal, _)| *ordinal as u32).zip(values).collect()))
}

/// A filter in a form that can be pushed down. The outer `None`: it cannot.
pub fn pushed_filter(filter: Option<&Expr>, cx: &Cx<'_>) -> Result<Option<Option<Expr>>> {
    Ok(all_immutable(filter, cx)?.map(|mut filter| filter.pop()))
}

/// The constraints that a changed row must satisfy. Their errors do not contain the row: after such an error the
/// statement runs again at the gateway, whose error does.
pub fn row_checks(
    table: &TableDescriptor,
    set: &[(u32, Expr)],
    checks: &[(String, Expr)],
    cx: &Cx<'_>,
) -> Result<Option<Vec<RowCheck>>> {
    let mut out = Vec::new();
    for (ordinal, _) in set {
        let column = &table.columns[*ordinal as usize];
        if !column.nullable {
            let value = Expr::Column(*ordinal, column.ty.ty);
            let condition = Expr::Not(Box::new(Expr::is_null_value(value)));
            let error = Error::new(sqlstate::NOT_NULL_VIOLATION, column.name.clone());
            out.push(RowCheck { condition, error });
        }
    }
    let Some(conditions) = all_immutable(checks.iter().map(|(_, condition)| condition), cx)? else {
        return Ok(None);
    };
    for ((name, _), condition) in checks.iter().zip(conditions) {
        out.push(RowCheck { condition, error: Error::new(sqlstate::CHECK_VIOLATION, name.clone()) });
    }
    Ok(Some(out))
}

/// Makes a change read and write xmin, which is the last column of `layout`.
pub fn add_xmin(update: &mut RowUpdate, layout: Arc<RowLayout>, xmin: u32) {
    let width = std::mem::replace(&mut update.layout, layout).width;
    if let OnRow::Update { filter, set } = &mut update.on_row {
        if update.insert.is_some() {
            // The proposed row follows the existing one, which is wider now.
            for expr in set.iter_mut().map(|(_, value)| value).chain(filter) {
                *expr = expr.remap_columns(&|at| at + u32::from(at >= width));
            }
        }
        set.push((width, Expr::Const(Datum::Oid(xmin), Type::Xid)));
    }
    if let Some(row) = &mut update.insert {
        row.push(Datum::Oid(xmin));
    }
}
