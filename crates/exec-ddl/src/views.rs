//! Views: their queries are stored as text, which is rewritten when a name in it changes.

use std::sync::Arc;

use base::unicode;
use catalog::names::quote;
use catalog::*;
use datum::{Error, Result};
use sql::Renaming;

use super::Ddl;
use super::policies::RenamedPolicies;
use super::standard_bodies::RenamedBody;

/// Views with their new queries, policies and standard bodies, to be written after the name has changed.
pub(super) struct RenamedViews(Vec<(DescriptorId, String)>, RenamedPolicies, Vec<RenamedBody>);

impl Ddl<'_> {
    /// The catalog for a view's query, which uses the search path of the time when the view was made.
    pub(super) fn view_catalog(&self, view: &TableDescriptor, search_path: &[String]) -> SessionCatalog {
        let session = &self.state.session;
        let (snapshot, temporary) = (self.tx.catalog.clone(), self.shared.temporary());
        let present = SessionCatalog { snapshot, temporary, ..session.catalog.clone() };
        present.of_view(view, search_path, &session.user)
    }

    /// Binds a view's query. `None` if it is not a view, or cannot be bound.
    pub(super) fn view_query(&self, view: &TableDescriptor) -> Option<Box<sql::plan::Query>> {
        let catalog = self.view_catalog(view, view.query()?.1);
        sql::bind_view(view, &catalog, &self.state.session.bind_context(&[])).ok()
    }

    /// The first table or view that a view reads.
    pub(super) fn first_read(&self, view: DescriptorId) -> Option<DescriptorId> {
        let query = self.view_query(self.catalog().table_by_id(view)?)?;
        query.depends_on.first().map(|(id, _)| *id)
    }

    /// Views that read a table or view, or name a type.
    pub(super) fn views_over(&self, id: DescriptorId) -> Vec<DescriptorId> {
        self.views_where(id, |query| query.depends_on.iter().any(|(table, _)| *table == id))
    }

    /// Views that name a sequence, in FROM or in a literal such as that of `nextval('s')`.
    pub(super) fn views_naming(&self, sequence: &SequenceDescriptor) -> Vec<DescriptorId> {
        self.views_with_name(sequence.id, &sequence.name, |text| text.objects().contains(&sequence.id))
    }

    /// Of the views whose text may have the name of an object, those that pass a test.
    fn views_with_name(
        &self,
        id: DescriptorId,
        name: &str,
        test: impl Fn(&sql::ViewText<'_>) -> bool,
    ) -> Vec<DescriptorId> {
        let _search = self.catalog().search(id);
        // Quotes in the name are doubled in the text.
        let start = unicode::to_lowercase(name.split(['"', '\'']).next().unwrap_or_default());
        let names = |view: &&Arc<TableDescriptor>| {
            view.query().is_some_and(|(query, _)| unicode::to_lowercase(query).contains(&start))
                && self.with_view_text(view, &test) == Some(true)
        };
        self.users_of(id).tables().filter(names).map(|view| view.id).collect()
    }

    /// Views that name a column or an attribute, and the views over these.
    pub(super) fn views_over_column(&self, id: DescriptorId, column: ColumnId) -> Vec<DescriptorId> {
        let _search = self.catalog().search(id);
        let names = |view: &&Arc<TableDescriptor>| {
            view.id != id
                && self.with_view_text(view, |text| text.columns().contains(&(id, column))) == Some(true)
        };
        let direct: Vec<DescriptorId> =
            self.users_of(id).tables().filter(names).map(|view| view.id).collect();
        if direct.is_empty() {
            return direct;
        }
        let mut all =
            self.views_where(id, |query| query.depends_on.iter().any(|(it, _)| direct.contains(it)));
        all.extend(direct);
        all.sort_unstable();
        all.dedup();
        all
    }

    fn views_where(&self, id: DescriptorId, reads: impl Fn(&sql::plan::Query) -> bool) -> Vec<DescriptorId> {
        let _search = self.catalog().search(id);
        self.users_of(id)
            .tables()
            .filter(|view| view.id != id && self.view_query(view).is_some_and(|query| reads(&query)))
            .map(|view| view.id)
            .collect()
    }

    /// Begins a search for the users of what is renamed.
    pub(super) fn search_for(&self, change: Renaming<'_>) -> Option<Search> {
        self.renamed_object(change).map(|id| self.catalog().search(id))
    }

    pub(super) fn renamed_object(&self, change: Renaming<'_>) -> Option<DescriptorId> {
        match change {
            Renaming::Object { id, .. }
            | Renaming::Home { id, .. }
            | Renaming::Column { table: id, .. }
            | Renaming::Index { table: id, .. }
            | Renaming::Label { ty: id, .. } => Some(id),
            Renaming::Schema { old, .. } => {
                self.catalog().schema(self.database(), old).map(|schema| schema.id)
            }
        }
    }

    /// The queries of views with the new name of an object. Call it before the name changes.
    pub(super) fn rename_in_views(
        &self,
        views: Vec<DescriptorId>,
        change: Renaming<'_>,
    ) -> Result<RenamedViews> {
        let queries = self.renamed_queries(views, change)?;
        Ok(RenamedViews(queries, self.rename_in_policies(change)?, self.rename_in_bodies(change)?))
    }

    fn renamed_queries(
        &self,
        views: Vec<DescriptorId>,
        change: Renaming<'_>,
    ) -> Result<Vec<(DescriptorId, String)>> {
        let mut out = Vec::new();
        for id in views {
            let view = self.table(id)?;
            if view.query().is_some() {
                let text = self.with_view_text(&view, |text| text.renamed(&[change]).ok()).flatten();
                out.push((id, text.ok_or_else(|| cannot_rename(&view))?));
            }
        }
        Ok(out)
    }

    /// The same for a table, view, sequence or type that gets a new name or schema.
    pub(super) fn move_in_views(
        &self,
        id: DescriptorId,
        schema: DescriptorId,
        name: &str,
    ) -> Result<RenamedViews> {
        let qualified =
            self.catalog().schema_by_id(schema).map(|s| format!("{}.{}", quote(&s.name), quote(name)));
        let qualified = qualified.unwrap_or_else(|| quote(name));
        let mut out = self.rename_in_views(Vec::new(), Renaming::Object { id, name: &qualified })?;
        let mut views = match self.catalog().sequence_by_id(id) {
            Some(sequence) => self.views_naming(sequence),
            None => self.views_over(id),
        };
        if let Some(table) = self.catalog().table_by_id(id) {
            views.extend(self.views_with_name(id, &table.name, |text| text.literal_tables().contains(&id)));
            views.sort_unstable();
            views.dedup();
        }
        for view in views {
            let descriptor = self.table(view)?;
            let Some((_, search_path)) = descriptor.query() else { continue };
            let catalog = self.view_catalog(&descriptor, search_path);
            // Any other schema may get an object of this name later.
            let holds = |s: &&Arc<SchemaDescriptor>| {
                let snapshot = &catalog.snapshot;
                s.id != system::PG_CATALOG
                    || snapshot.relation(s.id, name).is_some()
                    || snapshot.user_type(s.id, name).is_some()
                    || (snapshot.collation_by_id(id).is_some() && snapshot.collation(s.id, name).is_some())
                    || (snapshot.routine_by_id(id).is_some()
                        && !sql_eval::function::functions(name).is_empty())
            };
            let found = catalog.path.iter().find(holds).is_some_and(|first| first.id == schema);
            let shown = if found { quote(name) } else { qualified.clone() };
            out.0.extend(self.renamed_queries(vec![view], Renaming::Object { id, name: &shown })?);
        }
        Ok(out)
    }

    /// The same for an index or its constraint.
    pub(super) fn rename_index_in_views(
        &self,
        table: DescriptorId,
        index: &IndexDescriptor,
        schema: Option<&str>,
        name: &str,
    ) -> Result<RenamedViews> {
        let change = Renaming::Index { table, oid: index.oid, old: &index.name, schema, name };
        let search = self.search_for(change);
        let is_changed =
            |text: &sql::ViewText<'_>| text.renamed(&[change]).is_ok_and(|new| new != text.text());
        let views = self.catalog().mentioning(self.database(), &index.name).tables();
        let views = views.filter(|view| self.with_view_text(view, is_changed) == Some(true));
        let views = views.map(|view| view.id).collect();
        drop(search);
        self.rename_in_views(views, change)
    }

    /// Before a table moves: gives its indexes the new schema in all literals. These find nothing until it has moved.
    pub(super) fn move_indexes_in_views(
        &mut self,
        table: &TableDescriptor,
        schema: DescriptorId,
    ) -> Result<()> {
        let schema = self.catalog().schema_by_id(schema).map(|schema| schema.name.clone());
        for index in table.indexes.iter().filter(|index| !index.name.is_empty()) {
            let views = self.rename_index_in_views(table.id, index, schema.as_deref(), &index.name)?;
            self.put_views(views)?;
        }
        Ok(())
    }

    /// Writes the new queries, after the name has changed. Returns 0A000 if one of them cannot be bound any more.
    pub(super) fn put_views(&mut self, views: RenamedViews) -> Result<()> {
        for (id, text) in views.0 {
            let mut view = (*self.table(id)?).clone();
            let Some((query, _)) = view.query_mut() else { continue };
            if *query != text {
                *query = text;
                self.put_table(view)?;
            }
            let view = self.table(id)?;
            if self.view_query(&view).is_none() {
                return Err(cannot_rename(&view));
            }
        }
        self.put_policies(views.1)?;
        self.put_bodies(views.2)
    }

    /// The queries of views that name a schema, with its new name. Call it before the name changes.
    pub(super) fn rename_schema_in_views(&self, old: &str, new: &str) -> Result<RenamedViews> {
        // The author may have written the name in any case, and with quotes that it does not need.
        let bare = |text: &str| text.replace('"', "").to_ascii_lowercase();
        let prefix = format!("{}.", bare(old));
        let names = |view: &Arc<TableDescriptor>| {
            view.query().is_some_and(|(query, _)| bare(query).contains(&prefix))
        };
        let change = Renaming::Schema { old, name: new };
        let search = self.search_for(change);
        let views =
            self.catalog().tables(self.database()).filter(|view| names(view)).map(|view| view.id).collect();
        drop(search);
        self.rename_in_views(views, change)
    }

    /// Updates the search paths of views after a schema was renamed.
    pub(super) fn rename_in_search_paths(&mut self, old: &str, new: &str) -> Result<()> {
        let views: Vec<Arc<TableDescriptor>> = self.catalog().tables(self.database()).cloned().collect();
        for view in views {
            let Some((_, search_path)) = view.query() else { continue };
            if search_path.iter().any(|name| name == old) {
                let path = search_path.iter().map(|name| if name == old { new } else { name }.to_owned());
                self.change_table(view.id, |view| {
                    if let Some((_, own)) = view.query_mut() {
                        *own = path.collect();
                    }
                })?;
            }
        }
        Ok(())
    }
}

fn cannot_rename(view: &TableDescriptor) -> Error {
    Error::unsupported(format!("renaming an object that view \"{}\" refers to in this way", view.name))
        .hint("Drop the view, rename, and create it again.")
}
