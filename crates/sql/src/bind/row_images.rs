//! `ORDER BY row USING *<` and `*>`, which sort rows by how their fields are represented.

use datum::{Error, Result};
use sql_eval::Expr;
use sql_eval::functions::record_image;

use super::Binder;
use super::mistakes::is_row;
use crate::parse::ast::OrderItem;

impl Binder<'_> {
    /// Returns 0A000 for `USING *<` beside `clause`, which would have to compare the rows by their bytes too.
    pub(super) fn refuse_order_by_image(&self, item: &OrderItem, clause: &str) -> Result<()> {
        match &item.using {
            Some(op) if orders_by_image(item) => {
                let what = format!("ORDER BY USING {} with {clause}", op.symbol.as_str());
                self.refuse_mistake(Error::unsupported(what).at(op.pos as usize))
            }
            _ => Ok(()),
        }
    }
}

/// The bytes of a row if the item has `USING *<` or `*>`. Otherwise the value itself.
pub(super) fn ordered_image(value: Expr, item: &OrderItem) -> Expr {
    if orders_by_image(item) && is_row(&value) { record_image::sort_key(value) } else { value }
}

fn orders_by_image(item: &OrderItem) -> bool {
    item.using.as_ref().is_some_and(|op| matches!(op.symbol.as_str(), "*<" | "*>"))
}
