//! GRANT, REVOKE and ALTER DEFAULT PRIVILEGES: the objects that are meant.

use catalog::access::ObjectKind;
use catalog::{DescriptorId, RoutineKind};
use datum::error::sqlstate;
use datum::{Error, Result};

use super::names::full;
use crate::bind::Binder;
use crate::bind::definition::is_built_in;
use crate::bind::errors::missing_schema;
use crate::bind::from::without_position;
use crate::parse::ast::{self, GrantOn, Name};
use crate::statement::{Grant, GrantObjects, Statement};

impl Binder<'_> {
    pub(crate) fn grant(&mut self, grant: &ast::Grant) -> Result<Statement> {
        let objects = match &grant.on {
            GrantOn::Roles => GrantObjects::Roles,
            GrantOn::Named(kind, names) => {
                match names.iter().map(|name| self.granted_object(*kind, name)).collect() {
                    Ok(ids) => GrantObjects::Named(*kind, ids),
                    Err(error) if *kind == ObjectKind::Type => GrantObjects::Others(without_position(error)),
                    Err(error) => return Err(without_position(error)),
                }
            }
            GrantOn::Domains(names) => {
                match names
                    .iter()
                    .map(|name| self.named_domain(name).map(|(ty, _)| ty.id))
                    .collect::<Result<Vec<_>>>()
                {
                    Ok(ids) => GrantObjects::Named(ObjectKind::Type, ids),
                    Err(error) if error.code() == sqlstate::WRONG_OBJECT_TYPE => return Err(error),
                    Err(error) => GrantObjects::Others(without_position(error)),
                }
            }
            GrantOn::Functions(kind, all) => {
                if let Some(objects) = self.granted_routines(*kind, all)? {
                    return Ok(self.grant_of(grant, objects));
                }
                let mut names = all.iter().filter_map(|(name, _)| name.last());
                if *kind == Some(RoutineKind::Procedure)
                    && let Some(name) = names.find(|name| is_built_in(&name.text))
                {
                    let message = format!("{} is not a procedure", name.text);
                    return Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, message));
                }
                match all.iter().map(|(name, types)| self.signature(name, types)).collect() {
                    Ok(all) => GrantObjects::Functions(all),
                    Err(error) => GrantObjects::Others(error),
                }
            }
            GrantOn::All(kind, only, schemas) => match self.granted_schemas(schemas) {
                Err(error) if *kind == ObjectKind::Function => GrantObjects::Others(error),
                schemas => GrantObjects::All(*kind, *only, schemas?),
            },
            GrantOn::Defaults(kind, roles, schemas) => GrantObjects::Defaults {
                kind: *kind,
                roles: roles.iter().map(|role| self.role_name(role)).collect(),
                schemas: self.granted_schemas(schemas)?,
            },
            GrantOn::LargeObjects(oids) => GrantObjects::LargeObjects(oids.clone()),
            GrantOn::Others(error) => GrantObjects::Others(error.clone()),
        };
        Ok(self.grant_of(grant, objects))
    }

    fn grant_of(&self, grant: &ast::Grant, objects: GrantObjects) -> Statement {
        let mut change = grant.change.clone();
        change
            .grantees
            .iter_mut()
            .chain(&mut change.granted_by)
            .for_each(|role| *role = self.role_named(role));
        Statement::Grant(Box::new(Grant { change, objects }))
    }

    fn granted_schemas(&self, names: &[Name]) -> Result<Vec<DescriptorId>> {
        names.iter().map(|name| self.granted_object(ObjectKind::Schema, std::slice::from_ref(name))).collect()
    }

    fn granted_object(&self, kind: ObjectKind, name: &[Name]) -> Result<DescriptorId> {
        let text = full(name);
        Ok(match kind {
            ObjectKind::Schema => self.catalog.schema(&text).ok_or_else(|| missing_schema(&text))?.id,
            ObjectKind::Database => {
                let missing = || {
                    Error::new(sqlstate::INVALID_CATALOG_NAME, format!("database \"{text}\" does not exist"))
                };
                self.catalog.database(&text).ok_or_else(missing)?.id
            }
            ObjectKind::Type if self.names_array_type(name)? => {
                let error =
                    Error::new(sqlstate::INVALID_GRANT_OPERATION, "cannot set privileges of array types");
                return Err(error.hint("Set the privileges of the element type instead."));
            }
            ObjectKind::Type => self.named_type(name)?.id,
            _ => match self.find_table(name)?.filter(|_| kind == ObjectKind::Table) {
                Some(table) => table.id,
                None => self.sequence(name)?.id,
            },
        })
    }

    /// Whether this is `_name`, the array type of a user's type.
    fn names_array_type(&self, name: &[Name]) -> Result<bool> {
        let [path @ .., last] = name else { return Ok(false) };
        let Some(element) = last.text.strip_prefix('_') else { return Ok(false) };
        let element = [path, &[Name { text: element.into(), ..last.clone() }]].concat();
        Ok(self.find_type(name)?.is_none() && self.find_type(&element)?.is_some())
    }

    fn signature(
        &mut self,
        name: &[Name],
        types: &Option<Vec<ast::TypeName>>,
    ) -> Result<(String, Option<Vec<u32>>)> {
        let oids = types
            .as_ref()
            .map(|types| types.iter().map(|ty| Ok(self.type_of(ty)?.ty.oid())).collect::<Result<_>>());
        let name = full(name);
        Ok((name.strip_prefix("pg_catalog.").unwrap_or(&name).to_owned(), oids.transpose()?))
    }
}
