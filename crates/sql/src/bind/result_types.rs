//! The modifiers of result columns where the bound expression does not show them.

use datum::composite::CompositeType;
use datum::{ColumnType, Datum, Result, Type};
use sql_eval::functions::populate;
use sql_eval::{Expr, routine};

use super::Binder;
use crate::logical::ColId;
use crate::parse::ast::{ExprKind, Pos, SelectItem};

impl Binder<'_> {
    /// A new column for the item of a select list that is written at `pos`.
    ///
    /// `price::numeric` has no modifier, even if `price` has one. The binder leaves such a cast out, because it would
    /// keep conditions from using indexes.
    pub(super) fn result_column(
        &mut self,
        name: &str,
        value: &Expr,
        list: &[SelectItem],
        pos: Pos,
    ) -> Result<ColId> {
        if self.typmod(value) >= 0
            && let Some(written) = list.iter().find(|item| item.expr.pos == pos)
            && let ExprKind::Cast(_, ty) = &written.expr.kind
            && ty.modifiers.is_empty()
            && (super::catalog_types::is_any_array(ty) || self.resolve_type(ty)?.typmod == -1)
        {
            return Ok(self.new_col(name, value.ty().into()));
        }
        Ok(self.column_for(name, value))
    }
}

/// The types of the columns of a function in FROM, with the modifiers of its row type or its column definition list,
/// and the collations of its row type.
pub(super) fn of_function(name: &str, args: &[Expr], types: &[Type]) -> Vec<ColumnType> {
    if let (sql_eval::sql_json::table::NAME, Some(top)) = (name, args.last()) {
        return sql_eval::sql_json::table::columns(top).iter().map(|column| column.returning).collect();
    }
    let numbers = |all: &[Datum]| -> Vec<i32> {
        all.iter().map(|typmod| if let Datum::Int4(typmod) = typmod { *typmod } else { -1 }).collect()
    };
    let typmods = match (name, args) {
        (routine::NAME, _) => match args.get(routine::HEADER - 1) {
            Some(Expr::Const(Datum::Record(columns), _)) => numbers(&columns.fields),
            _ => Vec::new(),
        },
        ("" | "unnest", [rows]) => match (rows.ty().innermost().composite(), rows) {
            (Some(row), _) => row.fields().iter().map(|field| field.ty.typmod).collect(),
            (None, Expr::Call { function, args, .. }) => match args.as_slice() {
                [_, _, Expr::Const(Datum::Array(typmods), _)]
                    if populate::function(function.name).is_some() =>
                {
                    numbers(&typmods.items)
                }
                _ => Vec::new(),
            },
            _ => Vec::new(),
        },
        _ => Vec::new(),
    };
    let typmod = |at: usize| typmods.get(at).map_or(-1, |typmod| (*typmod).max(-1));
    let row = row_of(name, args);
    let collation = |at: usize| row?.fields().get(at)?.ty.collation;
    let column = |(at, ty): (usize, &Type)| ColumnType::with_typmod(*ty, typmod(at)).collated(collation(at));
    types.iter().enumerate().map(column).collect()
}

/// The composite type whose fields are the columns of a function in FROM.
pub(super) fn row_of(name: &str, args: &[Expr]) -> Option<&'static CompositeType> {
    match (name, args) {
        (routine::NAME, _) => args.get(routine::HEADER - 1).and_then(|result| result.ty().composite()),
        ("" | "unnest", [rows]) => rows.ty().innermost().composite(),
        _ => None,
    }
}
