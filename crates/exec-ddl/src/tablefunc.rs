//! Creates, moves and drops the [members of tablefunc](catalog::tablefunc) with their extension, and keeps other
//! statements from changing them.

use std::collections::BTreeSet;
use std::sync::Arc;

use catalog::tablefunc::{FUNCTIONS, StoredMembers, TYPES, row_type};
use catalog::{Descriptor, DescriptorId, RoutineDescriptor, RoutineType, TypeDescriptor, TypeKind, system};
use datum::error::sqlstate;
use datum::{Error, Result};
use sql::statement::{AlterType, NameChange};

use super::Ddl;

impl Ddl<'_> {
    /// They belong to the first superuser, also if another role creates the extension.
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
    pub(super) async fn move_members(&mut self, members: &StoredMembers, schema: DescriptorId) -> Result<()> {
        for routine in &members.routines {
            self.refresh();
            self.change_routine(routine, &NameChange::Schema(schema))?;
        }
        for ty in &members.types {
            self.refresh();
            self.alter_type(ty, &AlterType::Name(NameChange::Schema(schema))).await?;
        }
        Ok(())
    }

    /// Call it when their extension is removed.
    pub(super) async fn drop_members(
        &mut self,
        members: &StoredMembers,
        cascade: bool,
        along: &mut Vec<String>,
    ) -> Result<()> {
        let of_extension = |mut error: Error| {
            if error.code() == sqlstate::DEPENDENT_OBJECTS_STILL_EXIST {
                error.fields_mut().message =
                    "cannot drop extension tablefunc because other objects depend on it".to_owned();
            }
            error
        };
        let mut named: BTreeSet<DescriptorId> = members.routines.iter().map(|routine| routine.id).collect();
        for routine in &members.routines {
            self.drop_relation(routine.id, cascade, &mut named, along).map_err(of_extension)?;
        }
        for ty in &members.types {
            self.drop_type(ty, cascade, &mut named, along).await.map_err(of_extension)?;
        }
        Ok(())
    }

    /// Returns 2BP01 if the object is a member.
    pub(super) fn refuse_to_drop_member(&self, id: DescriptorId) -> Result<()> {
        if self.stored_member(id).is_none() {
            return Ok(());
        }
        let message = format!("cannot drop {} because extension tablefunc requires it", self.describe(id));
        Err(Error::new(sqlstate::DEPENDENT_OBJECTS_STILL_EXIST, message)
            .hint("You can drop extension tablefunc instead."))
    }

    /// Returns 0A000 if a member would get another name, place or definition.
    pub(super) fn refuse_to_change_member(&self, id: DescriptorId, new: &Descriptor) -> Result<()> {
        let is_kept = match (self.stored_member(id), new) {
            (Some(Descriptor::Routine(old)), Descriptor::Routine(new)) => {
                (old.schema, &old.name, old.language) == (new.schema, &new.name, new.language)
            }
            (Some(Descriptor::Type(old)), Descriptor::Type(new)) => {
                (old.schema, &old.name, &old.kind) == (new.schema, &new.name, &new.kind)
            }
            _ => true,
        };
        match is_kept {
            true => Ok(()),
            false => {
                Err(Error::unsupported(format!("changing {} of extension tablefunc", self.describe(id))))
            }
        }
    }

    fn stored_member(&self, id: DescriptorId) -> Option<&Descriptor> {
        self.catalog().get(id).filter(|object| self.catalog().is_stored_member(self.database(), object))
    }
}
