//! CREATE TYPE of composite types, ALTER TYPE and DROP TYPE.

use std::sync::Arc;

use catalog::{CompositeDescriptor, DescriptorId, TypeDescriptor, TypeKind};
use datum::composite::Field;
use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};

use super::column::too_many_columns;
use super::names::full;
use crate::bind::Binder;
use crate::bind::errors::duplicate_column;
use crate::parse::ast::{self, AlterAttribute, Name, ObjectKind, TypeDefinition};
use crate::statement::{AlterType, Statement};

/// Most attributes of a composite type, dropped ones included.
const ATTRIBUTES_MAX: u32 = 1600;

impl Binder<'_> {
    /// CREATE TYPE of all types but enums, and CREATE DOMAIN.
    pub(crate) fn define_type(&mut self, name: &[Name], definition: &TypeDefinition) -> Result<Statement> {
        let name = self.new_name(name, false)?;
        let kind = match definition {
            TypeDefinition::Range(options) => return self.define_range(name, options),
            TypeDefinition::Domain(def) => TypeKind::Domain(self.domain(def)?),
            TypeDefinition::Composite(attributes) => {
                let mut made = CompositeDescriptor {
                    relation: DescriptorId(0),
                    fields: Vec::new(),
                    next_field_id: 1,
                    comments: Vec::new(),
                };
                for def in attributes {
                    if made.fields.iter().any(|field| field.name == def.name.text) {
                        return Err(duplicate_column(&def.name.text));
                    }
                    self.add_attribute(&mut made, def)?;
                }
                TypeKind::Composite(made)
            }
        };
        Ok(Statement::CreateType { name, labels: Vec::new(), kind })
    }

    fn add_attribute(&mut self, to: &mut CompositeDescriptor, def: &ast::ColumnDef) -> Result<()> {
        let ty = self.attribute_type(&def.name, &def.ty)?;

        if to.next_field_id > ATTRIBUTES_MAX {
            return Err(too_many_columns());
        }
        to.fields.push(Field { id: to.next_field_id, name: def.name.text.clone(), ty });
        to.next_field_id += 1;
        Ok(())
    }

    fn attribute_type(&mut self, name: &Name, ty: &ast::TypeName) -> Result<ColumnType> {
        let found = self.type_of(ty)?;
        if [Type::Record, datum::builtin::cstring::TYPE].contains(&found.ty.innermost()) || ty.setof {
            let message = format!("column \"{}\" has pseudo-type {}", name.text, found.ty);
            return Err(Error::new(sqlstate::INVALID_TABLE_DEFINITION, message));
        }
        Ok(found)
    }

    fn alter_attributes(&mut self, ty: &TypeDescriptor, actions: &[AlterAttribute]) -> Result<AlterType> {
        let Some(mut result) = ty.composite().cloned() else {
            return Err(Error::new(
                sqlstate::UNDEFINED_TABLE,
                format!("relation \"{}\" does not exist", ty.name),
            ));
        };
        let about =
            |name: &Name, what: &str| format!("column \"{}\" of relation \"{}\" {what}", name.text, ty.name);
        let missing = |name: &Name| Error::new(sqlstate::UNDEFINED_COLUMN, about(name, "does not exist"));
        let (mut skipped, mut cascading) = (Vec::new(), Vec::new());
        for action in actions {
            let position = |name: &Name| result.fields.iter().position(|field| field.name == name.text);
            if let AlterAttribute::Add(ast::ColumnDef { name, .. }) | AlterAttribute::Rename(_, name) = action
                && position(name).is_some()
            {
                return Err(Error::new(sqlstate::DUPLICATE_COLUMN, about(name, "already exists")));
            }
            match action {
                AlterAttribute::Add(def) => self.add_attribute(&mut result, def)?,
                AlterAttribute::Drop { name, if_exists, cascade } => match position(name) {
                    Some(at) => {
                        let dropped = result.fields.remove(at);
                        result.comments.retain(|(id, _)| *id != dropped.id);
                        cascading.extend(cascade.then_some(dropped.id));
                    }
                    None if *if_exists => skipped.push(about(name, "does not exist, skipping")),
                    None => return Err(missing(name)),
                },
                AlterAttribute::SetType(name, to) => {
                    let at = position(name).ok_or_else(|| missing(name))?;
                    result.fields[at].ty = self.attribute_type(name, to)?;
                }
                AlterAttribute::Rename(name, new_name) => {
                    let missing = format!("column \"{}\" does not exist", name.text);
                    let at = position(name).ok_or_else(|| Error::new(sqlstate::UNDEFINED_COLUMN, missing))?;
                    result.fields[at].name = new_name.text.clone();
                }
            }
        }
        Ok(AlterType::Attributes { result, skipped, cascading })
    }

    /// The type that DROP TYPE or DROP DOMAIN names, if it exists.
    pub(super) fn type_to_drop(
        &self,
        name: &[Name],
        kind: ObjectKind,
    ) -> Result<Option<Arc<TypeDescriptor>>> {
        let found = self.find_type(name)?;
        let table = if found.is_none() { self.find_table(name)? } else { None };
        if kind == ObjectKind::Domain
            && (table.is_some() || found.as_ref().is_some_and(|ty| ty.domain().is_none()))
        {
            return Err(Error::new(
                sqlstate::WRONG_OBJECT_TYPE,
                format!("\"{}\" is not a domain", full(name)),
            ));
        }
        if let Some(table) = table {
            let message = format!("cannot drop type {0} because table {0} requires it", table.name);
            let hint = format!("You can drop table {} instead.", table.name);
            return Err(Error::new(sqlstate::DEPENDENT_OBJECTS_STILL_EXIST, message).hint(hint));
        }
        if let Some(ty) = &found
            && let Type::Range(range) = self.catalog.type_of(ty)
            && range.definition().is_multirange
        {
            let (own, owner) = (&range.definition().own.shown, range.partner());
            let message = format!("cannot drop type {own} because type {owner} requires it");
            let hint = format!("You can drop type {owner} instead.");
            return Err(Error::new(sqlstate::DEPENDENT_OBJECTS_STILL_EXIST, message).hint(hint));
        }
        Ok(found)
    }

    pub(crate) fn alter_type(&mut self, name: &[Name], change: &ast::AlterType) -> Result<Statement> {
        let ty = self.named_type(name)?;
        let change = match change {
            ast::AlterType::AddValue { .. } | ast::AlterType::RenameValue(..)
                if ty.kind != TypeKind::Enum =>
            {
                return Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, format!("{} is not an enum", ty.name)));
            }
            ast::AlterType::Attributes(actions) => self.alter_attributes(&ty, actions)?,
            ast::AlterType::AddValue { name, if_not_exists, place } => AlterType::AddValue {
                name: name.clone(),
                if_not_exists: *if_not_exists,
                place: place.clone(),
            },
            ast::AlterType::RenameValue(name, new_name) => {
                AlterType::RenameValue { name: name.clone(), new_name: new_name.clone() }
            }
            ast::AlterType::Name(action) => match self.name_change(action)? {
                Some(change) => AlterType::Name(change),
                None => return Err(Error::unsupported("this form of ALTER TYPE")),
            },
        };
        Ok(Statement::AlterType { ty, change })
    }
}
