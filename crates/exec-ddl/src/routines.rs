//! CREATE and ALTER of functions and procedures.

use std::sync::Arc;

use catalog::{Descriptor, DescriptorId, RoutineDescriptor, RoutineKind};
use datum::error::sqlstate;
use datum::{Error, Result, Type};
use exec_state::basics::error::denied;
use exec_state::session::setting_rights::check_setting;
use sql::statement::{CreateRoutine, NameChange};

use super::Ddl;

fn invalid(message: impl Into<String>) -> Error {
    Error::new("42P13", message)
}

pub(super) fn routine_exists(name: &str) -> Error {
    let message = format!("function \"{name}\" already exists with same argument types");
    Error::new(sqlstate::DUPLICATE_FUNCTION, message)
}

impl Ddl<'_> {
    pub(super) async fn create_routine(&mut self, create: &CreateRoutine) -> Result<()> {
        for notice in &create.notices {
            self.notice(sqlstate::SUCCESSFUL_COMPLETION, notice.clone());
        }
        let schema = self.schema_for(&create.name).await?;
        let mut routine = RoutineDescriptor { database: self.database(), schema, ..create.routine.clone() };
        let old = self.same_signature(&routine);
        if (old.is_some() && !create.or_replace) || self.has_routine_of_extension(&routine) {
            return Err(routine_exists(&routine.name));
        }
        match &old {
            Some(old) => {
                self.rights().require_owner(old.id)?;
                check_replacement(old, &routine)?;
                (routine.id, routine.owner) = (old.id, old.owner.clone());
                routine.depends_on.retain(|id| *id != old.id);
            }
            None => (routine.id, routine.owner) = (self.next_id().await?, self.user()),
        }
        let is_temporary = |id: &DescriptorId| {
            self.catalog()
                .object(*id)
                .and_then(|object| object.schema)
                .is_some_and(|id| self.is_temporary(id))
        };
        if !self.is_temporary(schema) && routine.dependencies().iter().any(is_temporary) {
            return Err(Error::unsupported("a permanent routine that depends on a temporary object"));
        }
        let routine = self.put_routine(routine, None)?;
        self.refresh();
        self.validate(&routine)
    }

    /// ALTER with options: `routine` has them already.
    pub(super) fn alter_routine(&mut self, routine: &RoutineDescriptor) -> Result<()> {
        let old = self.catalog().routine_by_id(routine.id).cloned();
        self.put_routine(routine.clone(), old.as_deref()).map(drop)
    }

    /// RENAME TO, SET SCHEMA, OWNER TO.
    pub(super) fn change_routine(&mut self, old: &RoutineDescriptor, change: &NameChange) -> Result<()> {
        let mut new = old.clone();
        match change {
            NameChange::Owner(owner) => new.owner = self.owner(owner)?,
            NameChange::Rename(name) => new.name = name.clone(),
            NameChange::Schema(_) if self.is_temporary(old.schema) => {
                let message = "cannot move objects into or out of temporary schemas";
                return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
            }
            NameChange::Schema(schema) => new.schema = *schema,
        }
        if !matches!(change, NameChange::Rename(_)) && new.schema == old.schema {
            return self.put(new.id, Descriptor::Routine(Arc::new(new)));
        }
        if self.same_signature(&new).is_some() || self.has_routine_of_extension(&new) {
            let types: Vec<String> = new.inputs().map(|param| param.ty.to_string()).collect();
            let what = format!("function {}({})", new.name, types.join(", "));
            return Err(self.exists_in_schema(sqlstate::DUPLICATE_FUNCTION, &what, new.schema));
        }
        let views = self.move_in_views(new.id, new.schema, &new.name)?;
        self.put(new.id, Descriptor::Routine(Arc::new(new)))?;
        self.put_views(views)
    }

    /// The routine of the catalog with the same schema, name and input types.
    pub(super) fn same_signature(&self, routine: &RoutineDescriptor) -> Option<Arc<RoutineDescriptor>> {
        let named = self.catalog().routines_named(routine.schema, &routine.name);
        named.into_iter().find(|other| other.database == routine.database && other.has_inputs_of(routine))
    }

    /// Whether an extension in the routine's schema has a function with its name and input types.
    fn has_routine_of_extension(&self, routine: &RoutineDescriptor) -> bool {
        self.is_installed_in(sql::extension_with_routine(routine), Some(routine.schema))
    }

    /// Checks the options that `old` does not have, and writes the descriptor.
    fn put_routine(
        &mut self,
        mut routine: RoutineDescriptor,
        old: Option<&RoutineDescriptor>,
    ) -> Result<Arc<RoutineDescriptor>> {
        let rights = self.rights();
        if routine.leakproof && !old.is_some_and(|old| old.leakproof) && !rights.user.unrestricted {
            return Err(denied("only superuser can define a leakproof function"));
        }
        for setting in
            routine.settings.iter_mut().filter(|new| old.is_none_or(|old| !old.settings.contains(new)))
        {
            let (name, value) = setting;
            check_setting(&rights, self.node.config.secure, name, Some(value))?;
            self.require_known_setting(name)?;
            if !matches!(name.as_str(), "role" | "session_authorization") {
                *name = self.shared.settings().set(name, Some(value))?;
            }
        }
        let routine = Arc::new(routine);
        self.put(routine.id, Descriptor::Routine(routine.clone()))?;
        Ok(routine)
    }

    /// Checks the body, unless `check_function_bodies` is off. The routine is in the catalog, so it can call itself.
    fn validate(&mut self, routine: &Arc<RoutineDescriptor>) -> Result<()> {
        let mut settings = self.shared.settings();
        if routine.aggregate.is_some() || !settings.is_on("check_function_bodies") {
            return Ok(());
        }
        // The names in the body are those of its own search path.
        let own_path = routine.settings.iter().find(|(name, _)| name == "search_path");
        if let Some((name, path)) = own_path {
            settings.set(name, Some(path))?;
            self.shared.change_settings(|now| std::mem::swap(now, &mut settings));
            self.refresh();
            self.shared.change_settings(|now| *now = settings);
        }
        self.state.calls.runner.validate(routine, &self.state.session)
    }
}

/// Returns 42P13 if callers of the old routine could not call the new one in the same way.
fn check_replacement(old: &RoutineDescriptor, new: &RoutineDescriptor) -> Result<()> {
    let noun = old.kind.noun();
    if old.kind != new.kind {
        return Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, "cannot change routine kind")
            .detail(format!("\"{}\" is a {noun}.", old.name)));
    }
    let refuse = |error: Error| {
        Err(error.hint(format!("Use DROP {} {} first.", noun.to_ascii_uppercase(), old.signature())))
    };
    let changed = invalid("cannot change return type of existing function");
    if old.returns.oid() != new.returns.oid() || old.set != new.set {
        return refuse(match old.kind {
            RoutineKind::Function | RoutineKind::Aggregate => changed,
            RoutineKind::Procedure => invalid("cannot change whether a procedure has output parameters"),
        });
    }
    let outputs = |routine: &RoutineDescriptor| -> Vec<(String, u32)> {
        routine.outputs().map(|param| (param.name.clone(), param.ty.oid())).collect()
    };
    if old.returns.exact() == Some(Type::Record) && outputs(old) != outputs(new) {
        return refuse(changed.detail("Row type defined by OUT parameters is different."));
    }
    for (before, after) in old.inputs().zip(new.inputs()) {
        if !before.name.is_empty() && before.name != after.name {
            return refuse(invalid(format!("cannot change name of input parameter \"{}\"", before.name)));
        }
        if before.default.is_some() && after.default.is_none() {
            return refuse(invalid("cannot remove parameter defaults from existing function"));
        }
    }
    Ok(())
}
