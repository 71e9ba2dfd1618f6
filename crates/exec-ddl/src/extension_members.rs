//! Creates, moves and drops the [stored members](Snapshot::members_of) of an extension with it, and keeps other
//! statements from changing them.

use std::collections::BTreeSet;
use std::sync::Arc;

use catalog::cron::SCHEMA;
use catalog::tablefunc::{FUNCTIONS, TYPES, row_type};
use catalog::{
    Descriptor, DescriptorId, ExtensionDescriptor, RoutineDescriptor, RoutineType, Snapshot, TypeDescriptor,
    TypeKind, system,
};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::error::denied;
use sql::statement::{AlterType, Drop, NameChange};

use super::Ddl;

impl Ddl<'_> {
    /// Creates the schema of pg_cron. The session runs the script afterwards.
    pub(super) async fn create_cron_schema(&mut self, asked: Option<&str>) -> Result<DescriptorId> {
        if asked.is_some_and(|asked| asked != "pg_catalog") {
            self.notice(
                sqlstate::SUCCESSFUL_COMPLETION,
                "the objects of pg_cron are always in the schema cron",
            );
        }
        // The launcher acts as this role, whoever has created the extension.
        let root = self.catalog().role_by_id(system::ROOT).map_or(system::OWNER, |it| it.name.as_str());
        let root = root.to_owned();
        self.create_schema(SCHEMA, false, Some(&root)).await?;
        let created = self.catalog().schema(self.database(), SCHEMA).map(|schema| schema.id);
        created.ok_or_else(|| Error::internal("the schema cron was not created"))
    }

    /// The members of tablefunc belong to the first superuser, also if another role creates the extension.
    pub(super) async fn create_tablefunc_members(&mut self, schema: DescriptorId) -> Result<()> {
        let database = self.database();
        for (name, categories) in TYPES {
            self.type_is_free(schema, name)?;
            self.is_taken(schema, name, false)?;
            let id = self.next_id().await?;
            let array_id = self.next_id().await?;
            let kind = TypeKind::Composite(row_type(categories, self.next_id().await?));
            let (name, owner) = (name.to_owned(), system::OWNER.to_owned());
            self.put_type(TypeDescriptor {
                id,
                array_id,
                database,
                schema,
                name,
                owner,
                labels: Vec::new(),
                kind,
            })?;
        }
        for function in FUNCTIONS {
            let id = self.next_id().await?;
            let mut routine = RoutineDescriptor { id, database, schema, ..function.descriptor() };
            if self.same_signature(&routine).is_some() {
                return Err(super::routines::routine_exists(&routine.name));
            }
            if let Some(row) = function.row_type.and_then(|name| self.catalog().user_type(schema, name)) {
                routine.returns = RoutineType::of(self.catalog().type_of(row));
            }
            self.put(id, Descriptor::Routine(Arc::new(routine)))?;
        }
        Ok(())
    }

    /// Call it when their extension is in the new schema.
    pub(super) async fn move_members(
        &mut self,
        members: &[DescriptorId],
        schema: DescriptorId,
    ) -> Result<()> {
        for id in members {
            self.refresh();
            let member = self.catalog().get(*id).cloned();
            match member {
                Some(Descriptor::Routine(routine)) => {
                    self.change_routine(&routine, &NameChange::Schema(schema))?
                }
                Some(Descriptor::Type(ty)) => {
                    self.alter_type(&ty, &AlterType::Name(NameChange::Schema(schema))).await?
                }
                _ => return Err(Error::internal("this member of an extension cannot move")),
            }
        }
        Ok(())
    }

    /// Removes an extension and its stored members.
    pub(super) async fn drop_with_members(
        &mut self,
        dropped: &ExtensionDescriptor,
        cascade: bool,
        along: &mut Vec<String>,
    ) -> Result<()> {
        let members = self.catalog().members_of(dropped);
        let mut named: BTreeSet<DescriptorId> = members.iter().copied().collect();
        self.remove(dropped.id)?;
        for id in members {
            let member = self.catalog().get(id).cloned();
            let done = match member {
                None => Ok(()),
                Some(Descriptor::Type(ty)) => self.drop_type(&ty, cascade, &mut named, along).await,
                Some(Descriptor::Schema(schema)) => {
                    let options = Drop {
                        objects: Vec::new(),
                        if_exists: false,
                        skipped: Vec::new(),
                        cascade,
                        concurrently: false,
                    };
                    Box::pin(self.drop_schema(&schema.name, &options, along)).await
                }
                Some(_) => self.drop_relation(id, cascade, &mut named, along),
            };
            done.map_err(|mut error| {
                if error.code() == sqlstate::DEPENDENT_OBJECTS_STILL_EXIST {
                    error.fields_mut().message =
                        format!("cannot drop extension {} because other objects depend on it", dropped.name);
                }
                error
            })?;
        }
        Ok(())
    }

    /// Returns 2BP01 if DROP names a member. That comes before an error about the objects that depend on it.
    pub(super) fn refuse_to_drop_member(&self, id: DescriptorId) -> Result<()> {
        self.catalog()
            .extension_of(id)
            .map_or(Ok(()), |extension| Err(required(&self.describe(id), extension)))
    }

    /// Before CREATE TRIGGER. The trigger functions of pg_cron run as a superuser, and on another table they would run
    /// the domain checks and casts of its columns (CR1).
    pub(super) fn refuse_member_in_trigger(&self, function: DescriptorId) -> Result<()> {
        match self.catalog().extension_of(function) {
            Some(extension) if !self.rights().user.unrestricted => {
                Err(denied(format!("must be superuser to use a function of {} in a trigger", extension.name)))
            }
            _ => Ok(()),
        }
    }

    /// After a statement that has written descriptors from position `first` on: refuses what would break an extension,
    /// or would make it run the code of another role (CR1).
    pub(super) fn protect_members(&self, before: &Snapshot, first: usize) -> Result<()> {
        let after = self.catalog();
        for id in self.tx.written_descriptors().iter().skip(first).copied() {
            let extension = before.extension_of(id).filter(|it| after.get(it.id).is_some());
            let Some(extension) = extension else { continue };
            let what = before.object(id).map(|it| format!("{} {}", it.noun, it.name)).unwrap_or_default();
            let is_same = match (before.get(id), after.get(id)) {
                (_, None) => return Err(required(&what, extension)),
                (Some(Descriptor::Table(old)), Some(Descriptor::Table(new)))
                    if !self.rights().user.unrestricted
                        && (old.triggers != new.triggers
                            || new.referenced_by.len() > old.referenced_by.len()) =>
                {
                    return Err(denied(format!(
                        "must be superuser to add a trigger or a foreign key for {what}"
                    )));
                }
                (Some(Descriptor::Type(old)), Some(Descriptor::Type(new))) => old.kind == new.kind,
                _ => true,
            };
            let has_its_name = before.object(id).map(|it| it.name) == after.object(id).map(|it| it.name);
            if !is_same || !has_its_name || after.extension_of(id).is_none() {
                return Err(Error::unsupported(format!("changing {what} of extension {}", extension.name)));
            }
        }
        Ok(())
    }
}

/// The error for dropping a member.
fn required(what: &str, extension: &ExtensionDescriptor) -> Error {
    let message = format!("cannot drop {what} because extension {} requires it", extension.name);
    Error::new(sqlstate::DEPENDENT_OBJECTS_STILL_EXIST, message)
        .hint(format!("You can drop extension {} instead.", extension.name))
}
