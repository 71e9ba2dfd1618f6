//! The standard bodies of routines are stored as text, which is rewritten when a name in it changes.

use std::sync::Arc;

use catalog::{ColumnId, Descriptor, DescriptorId, RoutineDescriptor, SessionCatalog};
use datum::{Error, Result};
use sql::Renaming;

use super::Ddl;

/// A routine with its new body, to be written after the name has changed.
pub(super) struct RenamedBody {
    routine: DescriptorId,
    body: String,
    /// The columns that its names must still mean.
    meanings: Vec<Option<(DescriptorId, ColumnId)>>,
}

impl Ddl<'_> {
    /// The catalog as it is now, without privileges.
    pub(super) fn body_catalog(&self) -> SessionCatalog {
        SessionCatalog {
            snapshot: self.tx.catalog.clone(),
            rights: None,
            ..self.state.session.catalog.clone()
        }
    }

    /// The bodies with the new name of an object. Call it before the name changes.
    pub(super) fn rename_in_bodies(&self, change: Renaming<'_>) -> Result<Vec<RenamedBody>> {
        let _search = self.search_for(change);
        let Some(id) = self.renamed_object(change) else { return Ok(Vec::new()) };
        let (catalog, context) = (self.body_catalog(), self.state.session.bind_context(&[]));
        let users = self.users_of(id);
        let mut out = Vec::new();
        for routine in self.catalog().routines(self.database()).filter(|routine| routine.has_standard_body) {
            // A relation in a literal, and a schema, are no dependencies.
            let may_name = match change {
                // Quotes in the name are doubled in the text.
                Renaming::Index { old, .. } => {
                    routine.body.contains(old.split(['"', '\'']).next().unwrap_or(old))
                }
                _ => self.catalog().may_name(&routine.body, &["public".to_owned()], id),
            };
            // A function or a column may give the body rows of a table, or values of a type.
            if !(may_name || users.contains(routine.id) || routine.depends_on.contains(&id)) {
                continue;
            }
            let Ok(text) = sql::body_text(&routine, &catalog, &context) else { continue };
            let body = text.renamed(&[change]).map_err(|_| self.cannot_rename_in(&routine))?;
            if body != routine.body || routine.depends_on.contains(&id) || text.uses(id) {
                out.push(RenamedBody { routine: routine.id, body, meanings: text.meanings() });
            }
        }
        Ok(out)
    }

    /// Writes the new bodies, after the name has changed. Returns 0A000 if one of them has lost its meaning.
    pub(super) fn put_bodies(&mut self, bodies: Vec<RenamedBody>) -> Result<()> {
        for RenamedBody { routine, body, meanings } in bodies {
            let Some(new) = self.put_body(routine, body)? else { continue };
            if self.columns_of_routine(routine).is_none_or(|columns| columns.meanings != meanings) {
                return Err(self.cannot_rename_in(&new));
            }
        }
        Ok(())
    }

    pub(super) fn put_body(
        &mut self,
        id: DescriptorId,
        body: String,
    ) -> Result<Option<Arc<RoutineDescriptor>>> {
        let Some(mut routine) = self.catalog().routine_by_id(id).cloned() else { return Ok(None) };
        if routine.body != body {
            Arc::make_mut(&mut routine).body = body;
            self.put(id, Descriptor::Routine(routine.clone()))?;
        }
        Ok(Some(routine))
    }

    fn cannot_rename_in(&self, routine: &RoutineDescriptor) -> Error {
        let what =
            format!("renaming an object that {} refers to in this way", self.describe_routine(routine));
        Error::unsupported(what).hint("Drop the function, rename, and create it again.")
    }
}
