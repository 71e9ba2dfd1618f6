//! Keeps the meaning of stored queries when a table or view gets a column, or a column gets another name.
//!
//! Views, policies and standard bodies of routines are stored as text and bound at each use. A new name could make a name
//! in them ambiguous, or take it over. So the names get their tables before the change, and are compared after it.

use std::collections::BTreeSet;

use base::unicode;
use catalog::{ColumnId, DescriptorId, TableDescriptor};
use datum::{Error, Result};
use sql::ViewText;

use super::Ddl;

/// The columns that the names in a stored query mean. `None` if it cannot be bound.
type Columns = Option<Vec<Option<(DescriptorId, ColumnId)>>>;

/// The stored queries that may name a table, each with a description and its columns.
pub(super) struct Meanings {
    table: DescriptorId,
    queries: Vec<(String, Columns)>,
}

impl Ddl<'_> {
    /// Call it before these names are added to a table, and [`Ddl::check_meanings`] afterwards.
    pub(super) fn pin_names(&mut self, table: &TableDescriptor, names: &[&str]) -> Result<Meanings> {
        for id in self.views_mentioning(table) {
            let view = self.table(id)?;
            let pinned = self
                .with_view_text(&view, |text| text.objects().contains(&table.id).then(|| text.pinned(names)))
                .flatten()
                .transpose()?;
            if let Some(pinned) = pinned.filter(|text| view.query().is_some_and(|(query, _)| query != text)) {
                self.change_table(id, |view| {
                    if let Some((query, _)) = view.query_mut() {
                        *query = pinned;
                    }
                })?;
            }
            self.pin_joins(id, table, names)?;
        }
        for id in self
            .policies_over(table.id, None)
            .into_iter()
            .map(|(id, _)| id)
            .chain([table.id])
            .collect::<BTreeSet<_>>()
        {
            let (owner, mut access) = (self.table(id)?, self.access(id));
            let before = access.policies.clone();
            for text in
                access.policies.iter_mut().flat_map(|policy| policy.using.iter_mut().chain(&mut policy.check))
            {
                // Only the tables of a subquery compete with the policy's own row.
                if let Ok(bound) = self.bind_condition(text, &owner)
                    && !bound.names.objects().is_empty()
                {
                    *text = bound.names.pinned(names)?;
                }
            }
            if access.policies != before {
                self.put_access(id, access)?;
            }
        }
        self.pin_in_bodies(table, names)?;
        self.meanings(table.id)
    }

    /// Hides the columns that a view does not read from its USING and NATURAL joins, if these names could change them.
    fn pin_joins(&mut self, id: DescriptorId, table: &TableDescriptor, names: &[&str]) -> Result<()> {
        let mut view = (*self.table(id)?).clone();
        let Some((_, path)) = view.query() else { return Ok(()) };
        let catalog = self.view_catalog(&view, path);
        let text = ViewText::new(&view, &catalog, &self.state.session.bind_context(&[]));
        let Ok(text) = text else { return Ok(()) };
        if !text.may_join_by(names, &catalog)? {
            return Ok(());
        }
        let reads = self.view_query(&view).map(|query| query.reads).unwrap_or_default();
        let read: Vec<ColumnId> = reads.iter().filter(|(of, _)| *of == table.id).map(|(_, id)| *id).collect();
        let narrowed = text.narrowed(table, &read)?;
        let Some((query, _)) = view.query_mut().filter(|(query, _)| **query != narrowed) else {
            return Ok(());
        };
        *query = narrowed;
        // A subquery has no system columns and no key. If the view needs them, `check_meanings` decides.
        if self.view_query(&view).is_some() {
            self.put_table(view)?;
        }
        Ok(())
    }

    /// Returns 0A000 if a name in a stored query means another column than before.
    pub(super) fn check_meanings(&self, before: &Meanings) -> Result<()> {
        let now = self.meanings(before.table)?;
        let mut both = before.queries.iter().zip(&now.queries);
        match both.find(|(before, now)| before.1.is_some() && before != now) {
            Some(((what, _), _)) => {
                Err(Error::unsupported(format!("a new column name that changes the meaning of {what}"))
                    .hint("Write the columns with their tables there, and use USING in place of NATURAL."))
            }
            None => Ok(()),
        }
    }

    fn meanings(&self, table: DescriptorId) -> Result<Meanings> {
        let mut queries = Vec::new();
        let changed = self.table(table)?;
        let _search = self.catalog().search(table);
        for id in self.views_mentioning(&changed) {
            queries.push((self.describe(id), self.with_view_text(&*self.table(id)?, |text| text.meanings())));
        }
        let own = self.catalog().subset(self.database(), BTreeSet::from([table]));
        let named = self.catalog().mentioning(self.database(), &changed.name);
        for (owner, policies) in self.tables_with_policies(&own.union(named)) {
            for policy in policies {
                let texts = policy.using.iter().chain(&policy.check);
                for text in texts.filter(|text| owner.id == table || mentions(text, &changed)) {
                    let columns = self.bind_condition(text, owner).ok().map(|bound| bound.names.meanings());
                    queries.push((format!("policy {}", policy.name), columns));
                }
            }
        }
        for id in self.routines_over(table) {
            let columns = self.columns_of_routine(id).map(|columns| columns.meanings);
            queries.push((self.describe(id), columns));
        }
        Ok(Meanings { table, queries })
    }

    /// The views whose text contains the name of a table. It binds none of them.
    fn views_mentioning(&self, table: &TableDescriptor) -> Vec<DescriptorId> {
        let _search = self.catalog().search(table.id);
        let views = self
            .catalog()
            .mentioning(self.database(), &table.name)
            .tables()
            .filter(|view| view.id != table.id);
        views
            .filter(|view| {
                view.query().is_some_and(|(query, path)| self.catalog().may_name(query, path, table.id))
            })
            .map(|view| view.id)
            .collect()
    }

    pub(super) fn with_view_text<T>(
        &self,
        view: &TableDescriptor,
        read: impl FnOnce(&ViewText<'_>) -> T,
    ) -> Option<T> {
        let (_, path) = view.query()?;
        let text = ViewText::new(view, &self.view_catalog(view, path), &self.state.session.bind_context(&[]));
        text.ok().map(|text| read(&text))
    }
}

/// Whether a stored text may contain the name of a table.
fn mentions(text: &str, table: &TableDescriptor) -> bool {
    // Quotes in the name are doubled in the text.
    unicode::to_lowercase(text)
        .contains(&unicode::to_lowercase(table.name.split('"').next().unwrap_or_default()))
}
