//! The conversions of values that all languages of routines need.

use datum::{ColumnType, Datum, Result, Type};
use sql_eval::Expr;

use super::Frame;

impl Frame<'_> {
    /// The text format of a value that is not NULL.
    pub fn format(&mut self, value: &Datum, ty: Type) -> Result<String> {
        if let (Datum::Text(text), true) = (value, ty != Type::Char) {
            return Ok(text.to_string());
        }
        datum::value_limit::check_quoting(value)?;
        let session = self.session();
        if !datum::text::objects::may_have_names(ty) {
            return Ok(datum::text::to_string(value, ty, &session.format));
        }
        let named = system_views::named_object(&session.catalog, ty, value);
        Ok(datum::text::to_string(&named, ty, &session.format))
    }

    /// Casts a value as an assignment does: with the modifier of the type, and the checks of its domain.
    pub async fn fit(&mut self, value: Expr, to: ColumnType) -> Result<Datum> {
        let base = ColumnType::with_typmod(to.ty, to.typmod.max(-1));
        let mut converted = Expr::Cast { expr: Box::new(value), to: base, explicit: false };
        if to.named_domain().is_some() {
            converted = sql_eval::domains::check_call(converted, to, false, "");
        }
        self.eval(&converted, &[]).await
    }
}
