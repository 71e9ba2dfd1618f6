//! [`StoredQuery`]: reads and writes the texts of views, policies and standard bodies in one way.

use std::sync::Arc;

use catalog::{DescriptorId, Search};
use datum::Result;
use sql::ViewText;

use super::Ddl;
use super::type_users::has_in_signature;

/// A text of the catalog that is bound at each use.
#[derive(Clone, Copy)]
pub(super) enum StoredQuery {
    View(DescriptorId),
    /// USING or WITH CHECK of a policy.
    Policy {
        table: DescriptorId,
        policy: DescriptorId,
        is_check: bool,
    },
    Body(DescriptorId),
}

impl Ddl<'_> {
    /// The texts that name a table, a view or a type, or that get its rows from a function or a column.
    pub(super) fn queries_using(&self, id: DescriptorId) -> Vec<StoredQuery> {
        let _search = self.catalog().search(id);
        let users = self.users_of(id);
        // A new text that calls one of these functions need not name the table.
        let functions = users.routines().filter(|routine| has_in_signature(routine, id));
        let _searches: Vec<Search> = functions.map(|routine| self.catalog().search(routine.id)).collect();
        let views = users.tables().filter(|view| view.id != id && view.query().is_some());
        let mut found: Vec<StoredQuery> = views.map(|view| StoredQuery::View(view.id)).collect();
        for (table, policies) in self.tables_with_policies(&users) {
            for policy in policies {
                let part = |is_check| StoredQuery::Policy { table: table.id, policy: policy.id, is_check };
                found.extend([part(false), part(true)]);
            }
        }
        let bodies = users.routines().filter(|routine| routine.has_standard_body);
        found.extend(bodies.map(|routine| StoredQuery::Body(routine.id)));
        found.retain(|query| self.with_text(*query, None, |text| text.uses(id)) == Some(true));
        found
    }

    /// The views among them.
    pub(super) fn views_using(&self, id: DescriptorId) -> Vec<DescriptorId> {
        let view = |query| if let StoredQuery::View(view) = query { Some(view) } else { None };
        self.queries_using(id).into_iter().filter_map(view).collect()
    }

    /// Binds a text, or another one in its place. `None` if there is none, or it cannot be bound.
    pub(super) fn with_text<T>(
        &self,
        query: StoredQuery,
        other: Option<&str>,
        read: impl FnOnce(&ViewText<'_>) -> T,
    ) -> Option<T> {
        match query {
            StoredQuery::View(id) => {
                let mut view = self.catalog().table_by_id(id)?.clone();
                if let Some(other) = other {
                    let (own, _) = Arc::make_mut(&mut view).query_mut()?;
                    other.clone_into(own);
                }
                self.with_view_text(&view, read)
            }
            StoredQuery::Policy { table, policy, is_check } => {
                let policy = self.catalog().access(table)?.policies.iter().find(|it| it.id == policy)?;
                let own = if is_check { &policy.check } else { &policy.using };
                let table = self.catalog().table_by_id(table)?;
                let bound = self.bind_condition(other.or(own.as_deref())?, table).ok()?;
                Some(read(&bound.names))
            }
            StoredQuery::Body(id) => {
                let mut routine = self.catalog().present_routine(id)?;
                if let Some(other) = other {
                    other.clone_into(&mut Arc::make_mut(&mut routine).body);
                }
                let (catalog, context) = (self.body_catalog(), self.state.session.bind_context(&[]));
                let bound = sql::body_text(&routine, &catalog, &context).ok()?;
                Some(read(&bound))
            }
        }
    }

    /// What `edit` makes of a text, if that differs from it.
    pub(super) fn edited_text(
        &self,
        query: StoredQuery,
        edit: impl FnOnce(&ViewText<'_>) -> Result<String>,
    ) -> Result<Option<String>> {
        let changed = |text: &ViewText<'_>| edit(text).map(|new| Some(new).filter(|new| new != text.text()));
        self.with_text(query, None, changed).unwrap_or(Ok(None))
    }

    pub(super) fn put_text(&mut self, query: StoredQuery, text: String) -> Result<()> {
        match query {
            StoredQuery::View(id) => self.change_table(id, |view| {
                if let Some((own, _)) = view.query_mut() {
                    *own = text;
                }
            }),
            StoredQuery::Policy { table, policy, is_check } => {
                let mut access = self.access(table);
                if let Some(policy) = access.policies.iter_mut().find(|it| it.id == policy) {
                    let own = if is_check { &mut policy.check } else { &mut policy.using };
                    *own = Some(text);
                }
                self.put_access(table, access)
            }
            StoredQuery::Body(id) => self.put_body(id, text).map(drop),
        }
    }

    /// Its name in messages.
    pub(super) fn describe_query(&self, query: StoredQuery) -> String {
        match query {
            StoredQuery::View(id) | StoredQuery::Body(id) => self.describe(id),
            StoredQuery::Policy { table, policy, .. } => {
                let found = self.access(table).policies.into_iter().find(|it| it.id == policy);
                format!("policy {}", found.map(|it| it.name).unwrap_or_default())
            }
        }
    }
}
