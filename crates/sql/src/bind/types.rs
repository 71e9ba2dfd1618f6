//! Types that CREATE TYPE has made: finding them and their constructors by name.

use std::sync::Arc;

use catalog::{DescriptorId, TypeDescriptor};
use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};
use sql_eval::Expr;
use sql_eval::builtin::range::user::{constructor_call, constructor_parameters};

use super::Binder;
use super::coerce::{Coercion, can_coerce};
use super::ddl::full;
use crate::parse::ast::{FunctionCall, Name};

impl Binder<'_> {
    /// A user-defined type by name; `None` if there is none. Expressions in the catalog name types of the schema
    /// `public` without the schema, so the search path does not matter for them.
    pub(super) fn find_type(&self, name: &[Name]) -> Result<Option<Arc<TypeDescriptor>>> {
        if let ([name], true) = (name, self.stored_text)
            && let Some(public) = self.catalog.schema("public")
            && let Some(found) = self.catalog.user_type(public.id, name)
        {
            return Ok(Some(found));
        }
        match self.look_up(name, |schema, name| self.catalog.user_type(schema, name)) {
            Err(e) if e.code() == sqlstate::INVALID_SCHEMA_NAME => Ok(None),
            other => other,
        }
    }

    /// The type of an expression or column by name: a type, a domain, or the row type of a table. `_name` means its
    /// array type.
    pub(crate) fn user_type(&mut self, name: &[Name]) -> Result<Option<ColumnType>> {
        if let Some((id, found)) = self.type_or_table(name)? {
            self.note_object(id, name, false);
            return Ok(Some(found));
        }
        let [path @ .., last] = name else { return Ok(None) };
        let Some(element) = last.text.strip_prefix('_') else { return Ok(None) };
        let name = [path, &[Name { text: element.into(), ..last.clone() }][..]].concat();
        let found = self.type_or_table(&name)?;
        Ok(found.and_then(|(_, found)| Some(ColumnType { ty: found.ty.array_of()?, ..found })))
    }

    /// The base type of a domain of `information_schema`, which stands for that domain.
    pub(super) fn standard_domain(name: &Name) -> Option<Type> {
        match name.text.as_str() {
            "cardinal_number" => Some(Type::Int4),
            "character_data" | "yes_or_no" => Some(Type::Varchar),
            "sql_identifier" => Some(Type::Name),
            "time_stamp" => Some(Type::TimestampTz),
            _ => None,
        }
    }

    fn type_or_table(&mut self, name: &[Name]) -> Result<Option<(DescriptorId, ColumnType)>> {
        let find = |schema: DescriptorId, name: &str| match self.catalog.user_type(schema, name) {
            Some(found) => Some((found.id, found.column_type(self.catalog.type_of(&found)))),
            None => self
                .table_in_version(schema, name)
                .map(|table| (table.id, self.catalog.row_type(&table).into())),
        };
        let in_public = match (name, self.stored_text) {
            ([name], true) => self.catalog.schema("public").and_then(|public| find(public.id, name)),
            _ => None,
        };
        let found = match in_public.map_or_else(|| self.look_up(name, find), |found| Ok(Some(found))) {
            Err(e) if e.code() == sqlstate::INVALID_SCHEMA_NAME => None,
            other => other?,
        };
        if let Some((id, _)) = found {
            self.depend_on_type(id);
        }
        Ok(found)
    }

    /// Binds a call if it fits the constructor of a user's range or multirange type.
    pub(super) fn range_constructor(&mut self, call: &FunctionCall) -> Result<Option<Expr>> {
        let found = if call.is_plain() { self.find_type(&call.name)? } else { None };
        let found = found.filter(|ty| ty.range().is_some() && self.finds_constructor(ty, &call.name));
        let Some((id, ty @ Type::Range(range))) = found.map(|ty| (ty.id, self.catalog.type_of(&ty))) else {
            return Ok(None);
        };
        let Some(wanted) = constructor_parameters(range, call.args.len()) else { return Ok(None) };
        let mut args = Vec::with_capacity(wanted.len());
        for arg in &call.args {
            args.push((self.expr(&arg.value)?, arg.value.pos));
        }
        if !args.iter().zip(&wanted).all(|((arg, _), to)| can_coerce(arg.ty(), *to, Coercion::Implicit)) {
            return Ok(None);
        }
        // Records the use of the type.
        self.user_type(&call.name)?;
        self.note_chosen(id);
        let coerced = args.into_iter().zip(wanted).map(|((arg, pos), to)| self.coerce(arg, pos, to));
        Ok(constructor_call(ty, coerced.collect::<Result<_>>()?))
    }

    /// Records that the statement uses a type, so that DROP TYPE and ALTER TYPE find it.
    pub(super) fn depend_on_type(&mut self, id: DescriptorId) {
        if !self.depends.iter().any(|(known, _)| *known == id) {
            self.depends.push((id, 0));
        }
    }

    /// A user-defined type that must exist. 42704 if it does not, 42809 if it is a built-in type.
    pub(super) fn named_type(&self, name: &[Name]) -> Result<Arc<TypeDescriptor>> {
        if let Some(found) = self.find_type(name)? {
            return Ok(found);
        }
        match name.last().and_then(|last| Type::from_name(&last.text)) {
            Some(system) if name.len() == 1 || name[0].text == "pg_catalog" => {
                Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, format!("{system} is not an enum")))
            }
            _ => {
                Err(Error::new(sqlstate::UNDEFINED_OBJECT, format!("type \"{}\" does not exist", full(name))))
            }
        }
    }
}

/// The type that a text such as `varchar(10)` names.
///
/// # Errors
/// 42601 if the text is no name of a type, 42704 if the type does not exist.
pub fn type_of_text(
    text: &str,
    catalog: &dyn catalog::CatalogView,
    context: &crate::BindContext<'_>,
) -> Result<ColumnType> {
    let ty = crate::parse::parser::Parser::new(text).and_then(|mut parser| {
        let name = parser.type_name()?;
        if parser.peek().tok != crate::parse::lexer::Tok::End {
            return Err(parser.error());
        }
        Binder::new(catalog, context, text.into()).type_of(&name)
    });
    ty.map_err(super::from::without_position)
}
