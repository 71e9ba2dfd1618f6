//! Keeps the meaning of stored queries when the columns of a table or view, or the attributes of a type, change.
//!
//! Views, policies and standard bodies of routines are stored as text and bound at each use. A new name could make a name
//! in them ambiguous, or take it over. So the names get their tables before the change, and are compared after it.

use catalog::{ColumnId, DescriptorId, TableDescriptor};
use datum::{Error, Result};
use sql::ViewText;

use super::Ddl;
use super::stored_queries::StoredQuery;

/// The stored queries that use a table or type, each with the columns that its names mean.
pub(super) struct Meanings {
    table: DescriptorId,
    queries: Vec<(StoredQuery, Vec<Option<(DescriptorId, ColumnId)>>)>,
    has_new_names: bool,
}

impl Ddl<'_> {
    /// Call it before these names are added to a table or type, and [`Ddl::check_meanings`] afterwards.
    pub(super) fn pin_names(&mut self, table: DescriptorId, names: &[&str]) -> Result<Meanings> {
        let queries = self.queries_using(table);
        for query in queries.iter().copied() {
            self.rewrite_if_valid(query, |text| text.with_listed_fields())?;
            self.rewrite_if_valid(query, |text| match query {
                // Only the tables of a subquery compete with the policy's own row.
                StoredQuery::Policy { .. } if text.objects().is_empty() => Ok(text.text().to_owned()),
                _ => text.pinned(names),
            })?;
            // A subquery has no system columns and no key. If the text needs them, `check_meanings` decides.
            let catalog = self.body_catalog();
            self.rewrite_if_valid(query, |text| match text.may_join_by(names, &catalog)? {
                true => text.narrowed(table, &catalog),
                false => Ok(text.text().to_owned()),
            })?;
        }
        Ok(Meanings { has_new_names: !names.is_empty(), ..self.meanings_of(table, queries) })
    }

    fn rewrite_if_valid(
        &mut self,
        query: StoredQuery,
        edit: impl FnOnce(&ViewText<'_>) -> Result<String>,
    ) -> Result<()> {
        match self.edited_text(query, edit)? {
            Some(new) if self.with_text(query, Some(&new), |_| ()).is_some() => self.put_text(query, new),
            _ => Ok(()),
        }
    }

    /// Call it before columns are dropped or get other types, and [`Ddl::check_meanings`] afterwards.
    pub(super) fn meanings(&self, table: DescriptorId) -> Meanings {
        self.meanings_of(table, self.queries_using(table))
    }

    fn meanings_of(&self, table: DescriptorId, queries: Vec<StoredQuery>) -> Meanings {
        let _search = self.catalog().search(table);
        let with_columns = |query| self.with_text(query, None, |text| (query, text.meanings()));
        Meanings {
            table,
            queries: queries.into_iter().filter_map(with_columns).collect(),
            has_new_names: false,
        }
    }

    /// Removes the aliases of columns that are about to be dropped.
    pub(super) fn drop_aliases(&mut self, meanings: &Meanings, columns: &[ColumnId]) -> Result<()> {
        for (query, _) in &meanings.queries {
            if let Some(new) =
                self.edited_text(*query, |text| text.without_aliases(meanings.table, columns))?
            {
                self.put_text(*query, new)?;
            }
        }
        Ok(())
    }

    /// Returns 0A000 if a stored query is no longer valid, or a name in it means another column than before.
    pub(super) fn check_meanings(&self, before: &Meanings) -> Result<()> {
        let _search = self.catalog().search(before.table);
        for (query, columns) in &before.queries {
            if self.with_text(*query, None, |text| text.meanings() == *columns) == Some(true) {
                continue;
            }
            let what = self.describe_query(*query);
            return Err(match before.has_new_names {
                true => Error::unsupported(format!("a new column name that changes the meaning of {what}"))
                    .hint("Write the columns with their tables there, and use USING in place of NATURAL."),
                false => Error::unsupported(format!("a change of columns that makes {what} invalid"))
                    .hint("Drop it, make the change, and create it again."),
            });
        }
        Ok(())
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
