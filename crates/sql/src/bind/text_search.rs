//! The users' text search configurations and dictionaries in expressions.

use catalog::{AuxiliaryKind, DescriptorId, FIRST_USER_ID, text_search};
use datum::{Datum, Result, Type};
use sql_eval::Expr;
use sql_eval::function::Function;
use sql_eval::search::definitions;

use super::Binder;
use crate::parse::ast::Pos;

impl Binder<'_> {
    /// Records the object that a literal of regconfig or regdictionary names, if a user has created it.
    pub(super) fn use_search_object(&mut self, literal: &Expr, pos: Pos) {
        if let Expr::Const(Datum::Oid(oid @ FIRST_USER_ID..), Type::RegConfig | Type::RegDictionary) = literal
            && let Some(object) = self.catalog.auxiliary(DescriptorId(*oid))
        {
            self.depend_on_type(object.id);
            self.note_search_object(object.id, pos);
        }
    }

    /// Appends the hidden argument of [`definitions`], if the call may need it. A first argument that is not a
    /// constant can mean any object of its kind.
    pub(super) fn add_search_definitions(&self, function: &Function, args: &mut Vec<Expr>) -> Result<()> {
        let Some(kind) = definitions::needed_by(function).and_then(AuxiliaryKind::named_by) else {
            return Ok(());
        };
        let objects: Vec<_> = match args.first() {
            Some(Expr::Const(Datum::Oid(oid), _)) => {
                self.catalog.auxiliary(DescriptorId(*oid)).into_iter().collect()
            }
            _ => self.catalog.auxiliaries(kind, None),
        };
        if !objects.is_empty() {
            let bytes = text_search::encode(self.catalog, &objects)?;
            args.push(Expr::Const(Datum::Bytea(bytes.into()), Type::Bytea));
        }
        Ok(())
    }
}
