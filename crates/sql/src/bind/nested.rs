//! Binds a statement that is a part of a routine.

use catalog::{CatalogView, RoutineDescriptor};
use datum::{ColumnType, Result};

use super::uses::Uses;
use super::variables::Variables;
use super::{Binder, CteEntry, CteKind};
use crate::logical::BoundQuery;
use crate::parse::{Parsed, to_characters};
use crate::{BindContext, Statement};

/// The names that a routine adds to those of the catalog.
#[derive(Default)]
pub struct RoutineNames<'a> {
    /// Its parameters and variables.
    pub variables: Option<&'a (dyn Variables + Sync)>,
    /// The transition tables of a trigger, with their columns.
    pub tables: Vec<(&'a str, &'a [(String, ColumnType)])>,
    /// The text names users' objects with their schemas, so the search path of the session must not matter.
    pub is_qualified: bool,
    /// The routine whose standard body has the statement.
    pub standard_body: Option<&'a RoutineDescriptor>,
    /// Nodes of version 0.5.0 may bind the definitions that the statement creates. So these do not
    /// [keep domains](catalog::Choices::keeps_domains).
    pub is_before_version_9: bool,
    /// The statement is bound to be run, so the bodies of SQL functions may take the place of their calls.
    pub inlines: bool,
    /// The caller can run an [outline](crate::plan::Query::is_outline).
    pub takes_outline: bool,
    /// The plan that is pinned for the statement.
    pub pin: Option<std::sync::Arc<crate::plan::Pin>>,
}

/// The id under which a plan reads the transition table at this position, as it reads the rows of a recursive query.
pub fn transition_table_id(position: usize) -> u32 {
    u32::MAX - position as u32
}

/// [`crate::bind_with_uses`] with the names of a routine.
///
/// # Errors
/// As [`crate::bind()`].
pub fn bind_in_routine(
    parsed: &Parsed,
    catalog: &dyn CatalogView,
    context: &BindContext<'_>,
    names: &RoutineNames<'_>,
) -> Result<(Statement, Uses)> {
    let mut binder = Binder::new(catalog, context, parsed.source.clone());
    binder.param_domains.clone_from(&parsed.param_domains);
    binder.xmin = super::xmin::XminState::of(parsed.text());
    if let Some(variables) = names.variables {
        binder.routine.variables = Some(variables);
    }
    binder.routine.inlines = names.inlines;
    if names.is_qualified {
        binder.path = Some(binder.policy_path());
    }
    if let Some(routine) = names.standard_body {
        binder.enter_body(routine);
    }
    binder.is_before_version_9 = names.is_before_version_9;
    for (at, (name, columns)) in names.tables.iter().enumerate() {
        let kind = CteKind::Work(transition_table_id(at), 0);
        binder.cte_scope.push(CteEntry { name: (*name).into(), columns: columns.to_vec(), kind });
    }
    let statement = datum::interrupt::compiling(parsed.text().len(), || {
        let bound = binder.bind_statement(&parsed.statement, parsed)?;
        let plan = if names.takes_outline { crate::optimize::plan_or_outline } else { crate::optimize::plan };
        bound.complete(|query| plan(BoundQuery { pin: names.pin.clone(), ..query }, catalog, context.session))
    });
    Ok((statement.map_err(|error| to_characters(error, &parsed.source))?, binder.finish_uses()))
}
