//! The standard bodies of routines are stored as text, which is rewritten when a name in it changes.

use std::sync::Arc;

use catalog::{ColumnId, Descriptor, DescriptorId, RoutineDescriptor, SessionCatalog, TableDescriptor};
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
        let mut out = Vec::new();
        for routine in self.catalog().routines(self.database()).filter(|routine| routine.has_standard_body) {
            // A relation in a literal, and a schema, are no dependencies.
            let may_name = self.catalog().may_name(&routine.body, &["public".to_owned()], id);
            if !(may_name || routine.id == id || routine.depends_on.contains(&id)) {
                continue;
            }
            let Ok(text) = sql::body_text(&routine, &catalog, &context) else { continue };
            let body = text.renamed(&[change]).map_err(|_| self.cannot_rename_in(&routine))?;
            if body != routine.body || routine.depends_on.contains(&id) {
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

    /// Rewrites the bodies that use a table, so that columns with these names do not change them.
    pub(super) fn pin_in_bodies(&mut self, table: &TableDescriptor, names: &[&str]) -> Result<()> {
        for id in self.routines_over(table.id) {
            let Some(mut routine) = self.catalog().present_routine(id).filter(|it| it.has_standard_body)
            else {
                continue;
            };
            let session = self.state.session.clone();
            let (catalog, context) = (self.body_catalog(), session.bind_context(&[]));
            let Ok(text) = sql::body_text(&routine, &catalog, &context) else { continue };
            let pinned = text.pinned(names)?;
            Arc::make_mut(&mut routine).body = pinned;
            let Ok(text) = sql::body_text(&routine, &catalog, &context) else { continue };
            let mut body = routine.body.clone();
            if text.may_join_by(names, &catalog)? {
                let used = sql::columns_in_body(&routine, &catalog, &context)?.used;
                let read: Vec<ColumnId> = used.iter().filter(|it| it.0 == table.id).map(|it| it.1).collect();
                let narrowed = RoutineDescriptor { body: text.narrowed(table, &read)?, ..(*routine).clone() };
                if sql::body_text(&narrowed, &catalog, &context).is_ok() {
                    body = narrowed.body;
                }
            }
            self.put_body(id, body)?;
        }
        Ok(())
    }

    fn put_body(&mut self, id: DescriptorId, body: String) -> Result<Option<Arc<RoutineDescriptor>>> {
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
