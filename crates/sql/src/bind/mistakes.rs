//! Mistakes that PostgreSQL refuses, and that releases up to 0.5.0 ignored.
//!
//! A view or a standard body of those releases may contain one. It is still ignored there, and in the dump of such a
//! definition. A dump is known by its `check_function_bodies = off`.

use datum::error::sqlstate;
use datum::{Error, Result};
use sql_eval::Expr;

use super::Binder;
use super::call::no_operator;
use super::errors::missing_schema;
use crate::parse::ast::{Name, OrderItem};
use crate::parse::{Parsed, StatementKind};

impl Binder<'_> {
    /// Begins a statement: refuses what the parser has left out of its tree.
    pub(super) fn refuse_parsed_mistake(&mut self, parsed: &Parsed) -> Result<()> {
        self.is_ddl = matches!(parsed.kind(), StatementKind::Ddl(_));
        let Some(mistake) = parsed.mistake else { return Ok(()) };
        self.refuse_mistake(Error::new(mistake.code, mistake.message).at(mistake.pos as usize))
    }

    /// Returns the error, unless the text is stored or comes from a dump.
    pub(super) fn refuse_mistake(&self, error: Error) -> Result<()> {
        if self.ignores_mistakes() { Ok(()) } else { Err(error) }
    }

    pub(super) fn ignores_mistakes(&self) -> bool {
        let is_stored = self.stored_text || self.path.is_some() || self.definition.is_some();
        // The body of a routine has a binder of its own, which notes what the text mentions.
        let is_definition = self.is_ddl || self.mentions.is_some();
        is_stored
            || (is_definition && self.ctx.session.setting("check_function_bodies").as_deref() == Some("off"))
    }

    /// Checks that the operator of `ORDER BY value USING` gives one of the orders of the value's type.
    pub(super) fn check_ordering_operator(&self, value: &Expr, item: &OrderItem) -> Result<()> {
        let Some(op) = &item.using else { return Ok(()) };
        if let Some(schema) = op.schema.as_deref().filter(|schema| self.catalog.schema(schema).is_none()) {
            return self.refuse_mistake(missing_schema(schema));
        }
        let symbol = op.symbol.as_str();
        let is_users = matches!(self.user_operator(op, [value, value]), Ok(Some(_)));
        // The sort itself checks that the type has its default order.
        let is_default = op.schema.is_none()
            && (matches!(symbol, "<" | ">") || (matches!(symbol, "*<" | "*>") && is_row(value)));
        if !is_users && !is_default && !self.has_built_in_operator(op, &[value, value]) {
            return self.refuse_mistake(no_operator(op, &[value.ty(), value.ty()]));
        }
        if is_users || !matches!(symbol, "<" | ">" | "~<~" | "~>~" | "*<" | "*>") {
            let message = format!("operator {symbol} is not a valid ordering operator");
            let error = Error::new(sqlstate::WRONG_OBJECT_TYPE, message)
                .hint("Ordering operators must be \"<\" or \">\" members of btree operator families.");
            return self.refuse_mistake(error.at(op.pos as usize));
        }
        Ok(())
    }

    /// Whether a name has no schema, or that of a built-in object. `extension` is the one that the object belongs to.
    ///
    /// # Errors
    /// 3F000 if the schema does not exist.
    pub(super) fn is_in_own_schema(&self, name: &[Name], extension: Option<&str>) -> Result<bool> {
        let [.., written, _] = name else { return Ok(true) };
        let schema = self.catalog.schema(written).ok_or_else(|| missing_schema(&written.text))?;
        Ok(match extension {
            Some(name) => self.catalog.extension(name).is_some_and(|found| found.schema == schema.id),
            None => schema.id == catalog::system::PG_CATALOG,
        })
    }
}

pub(super) fn is_row(value: &Expr) -> bool {
    value.ty() == datum::Type::Record || value.ty().composite().is_some()
}
