//! [`StoredDefinition`]: binds a view, a policy or a standard body on its own, and stores the choices of an older one.

use std::sync::Arc;

use catalog::{
    CatalogView, Choices, Compatibility, DescriptorId, Doubt, RoutineDescriptor, SchemaDescriptor,
    SessionCatalog, TableDescriptor, system,
};
use datum::{Error, Result};

use super::Binder;
use super::definition::{Candidates, Definition, is_built_in, is_deparsed};
use super::from::without_position;
use super::view_text::{PolicyText, ViewText};
use crate::deparse::qualified;
use crate::{BindContext, Statement, plan};

/// A text of the catalog that is bound at each use.
#[derive(Clone, Copy)]
pub enum StoredDefinition<'t> {
    /// The query of a view or materialized view.
    View(&'t TableDescriptor),
    /// A condition of the policy with this id.
    Policy(&'t str, DescriptorId, &'t TableDescriptor),
    /// The standard body of a routine.
    Body(&'t RoutineDescriptor),
}

impl<'t> StoredDefinition<'t> {
    /// Its stored text.
    pub fn text(self) -> &'t str {
        match self {
            StoredDefinition::View(view) => view.query().map_or("", |(query, _)| query),
            StoredDefinition::Policy(text, ..) => text,
            StoredDefinition::Body(routine) => &routine.body,
        }
    }

    /// Whether it was written before cluster version 8, and [`StoredDefinition::with_choices`] is still to come.
    pub fn lacks_choices(self) -> bool {
        Choices::of_text(self.text()).is_none() && !self.is_deparsed()
    }

    /// The text in which an older definition keeps the meaning that it has now.
    ///
    /// # Errors
    /// Those of binding.
    pub fn with_choices(self, catalog: &SessionCatalog, context: &BindContext<'_>) -> Result<String> {
        let (id, catalog) = match self {
            StoredDefinition::View(view) => {
                (view.id, catalog.of_view(view, view.query().map_or(&[], |(_, path)| path), &view.owner))
            }
            StoredDefinition::Policy(_, id, _) => (id, catalog.clone()),
            StoredDefinition::Body(routine) => (routine.id, catalog.clone()),
        };
        let bound = self.bind(self.definition(&catalog), &catalog, context)?;
        let mut choices = bound.mentions.choices();
        let mut unguarded = self.definition(&catalog);
        unguarded.candidates = Candidates::All;
        let before = self.bind(unguarded, &catalog, context);
        // Up to version 0.4.0, a later overload replaced the one that the author had meant.
        let is_replaced = bound.calls().any(|call| call.has_rivals && call.routine.is_some_and(|it| it > id));
        let is_same = |before: &ViewText<'_>| {
            before.calls().map(|call| call.routine).eq(bound.calls().map(|call| call.routine))
                && before.mentions.choices().objects == choices.objects
        };
        if is_replaced || !before.as_ref().is_ok_and(is_same) {
            choices.doubts.insert(Doubt::Overloads);
        }
        let path = if matches!(self, StoredDefinition::View(_)) { catalog.path.as_slice() } else { &[] };
        let name = |id| stored_name(catalog.snapshot.object(id)?, path, &catalog);
        Ok(choices.mark(&bound.mentions.qualified(self.text(), 0..self.text().len(), &name)?))
    }

    /// The text for users. Where they could find another function than the definition does, a call fits exactly.
    /// `visible` counts the routines of a name in their search path, and `member` gives the name under which it finds a
    /// member of an extension.
    pub fn shown(
        self,
        catalog: &dyn CatalogView,
        context: &BindContext<'_>,
        visible: &dyn Fn(&str) -> usize,
        member: &dyn Fn(DescriptorId) -> Option<String>,
    ) -> String {
        let definition = (!self.is_deparsed()).then(|| self.definition(catalog));
        let bound = definition.and_then(|definition| self.bind(definition, catalog, context).ok());
        let routine = |id: DescriptorId| {
            let routine = catalog.routine_by_id(id).filter(|_| id.0 >= catalog::FIRST_USER_ID)?;
            Some(qualified(&catalog.schema_by_id(routine.schema)?.name, &routine.name))
        };
        let name = |id: DescriptorId| member(id).or_else(|| routine(id));
        let exact = bound.and_then(|bound| bound.for_reader(&name, visible).ok());
        Choices::unmarked(exact.as_deref().unwrap_or(self.text())).to_owned()
    }

    fn is_deparsed(self) -> bool {
        matches!(self, StoredDefinition::Policy(text, ..) if is_deparsed(text) && Choices::of_text(text).is_none())
    }

    fn definition(self, catalog: &dyn CatalogView) -> Definition {
        match self {
            StoredDefinition::View(view) => Definition::of_view(view),
            StoredDefinition::Policy(text, _, table) => Definition::of_policy(text, table, catalog),
            StoredDefinition::Body(routine) => Definition::of_body(routine),
        }
    }

    fn bind(
        self,
        definition: Definition,
        catalog: &dyn CatalogView,
        context: &BindContext<'_>,
    ) -> Result<ViewText<'t>> {
        match self {
            StoredDefinition::View(_) => ViewText::bind(self.text(), definition, catalog, context),
            StoredDefinition::Policy(text, _, table) => {
                PolicyText::bind(text, table, definition, catalog, context).map(|bound| bound.names)
            }
            StoredDefinition::Body(routine) => {
                super::routine_body::bind_stored_body(routine, definition, catalog, context).map(|it| it.0)
            }
        }
    }
}

/// The name with its schema that a stored text needs for an object. `None` if no other object can ever come before it
/// in `path`, the search path of the text.
pub(super) fn stored_name(
    object: catalog::access::Object<'_>,
    path: &[Arc<SchemaDescriptor>],
    catalog: &dyn CatalogView,
) -> Option<String> {
    let schema = object.schema?;
    let is_first = match object.database {
        // An empty path stands for one that begins with pg_catalog.
        None => path.first().map_or(system::PG_CATALOG, |first| first.id) == schema,
        Some(_) if catalog.routine_by_id(object.id).is_some() && is_built_in(object.name) => false,
        Some(_) => path.iter().find(|it| it.id != system::PG_CATALOG).is_some_and(|first| first.id == schema),
    };
    if is_first { None } else { Some(qualified(&catalog.schema_by_id(schema)?.name, object.name)) }
}

/// Binds and plans the query of a view. `catalog` has the view's search path.
///
/// # Errors
/// Those of binding.
pub fn bind_view(
    view: &TableDescriptor,
    catalog: &dyn CatalogView,
    context: &BindContext<'_>,
) -> Result<Box<plan::Query>> {
    let text = StoredDefinition::View(view).text();
    let no_query = || Error::internal(format!("\"{}\" has no query", view.name));
    let parsed = crate::parse::parse_stored(text)?.pop().ok_or_else(no_query)?;
    let mut binder = Binder::for_view(text, Definition::of_view(view), catalog, context);
    binder.xmin = super::xmin::XminState::of(text);
    let bound = binder.bind_statement(&parsed.statement, &parsed).map_err(without_position)?;
    match bound.complete(|query| crate::optimize::plan(query, catalog, context.session))? {
        Statement::Query(query) => Ok(query),
        _ => Err(no_query()),
    }
}

impl<'a> Binder<'a> {
    /// A binder for the query of a view alone. `catalog` has the view's search path.
    pub(super) fn for_view(
        text: &str,
        definition: Definition,
        catalog: &'a dyn CatalogView,
        context: &'a BindContext<'a>,
    ) -> Binder<'a> {
        let mut binder = Binder::new(catalog, context, Arc::from(text));
        binder.path = Some(catalog.search_path());
        binder.definition = Some(Box::new(definition));
        binder.views.compatibility = Some(Compatibility::of_query(text));
        binder
    }

    /// The name that a new definition needs for an object: see [`stored_name`].
    pub(super) fn name_to_store(&self, id: DescriptorId, path: &[Arc<SchemaDescriptor>]) -> Option<String> {
        stored_name(self.catalog.rights()?.object(id)?, path, self.catalog)
    }

    /// The stored form of a new definition.
    pub(super) fn with_choices(&self, text: String, choices: Choices) -> String {
        Choices { keeps_domains: !self.is_before_version_9, ..choices }.mark(&text)
    }
}
