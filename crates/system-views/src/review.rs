//! holdfast_definitions_to_review: the views, policies and standard bodies from before cluster version 8 whose meaning
//! may have changed.

use std::collections::BTreeSet;

use catalog::system_tables::statistics::HOLDFAST_DEFINITIONS_TO_REVIEW;
use catalog::{Choices, Doubt, SessionCatalog};
use datum::{Batch, Datum, Result};
use sql::StoredDefinition;
use sql::deparse::quote_identifier;

use super::definitions::qualified_name;
use super::rows::{Rows, oid, text};
use super::{VirtualContext, VirtualTable, policies, routine_text, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[virtual_table(&HOLDFAST_DEFINITIONS_TO_REVIEW, definitions)];

fn definitions(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&HOLDFAST_DEFINITIONS_TO_REVIEW);
    let SessionCatalog { snapshot, database, .. } = ctx.catalog;
    // Without a search path, all names have their schemas.
    let catalog = SessionCatalog::new(snapshot.clone(), *database, "", "", None);
    let mut add = |kind: &str, id, name: &dyn Fn() -> String, owner: &str, texts: &[StoredDefinition<'_>]| {
        let found: BTreeSet<_> = texts.iter().flat_map(|it| reasons(ctx, &catalog, *it)).collect();
        for (reason, detail) in found {
            rows.push([
                ("kind", text(kind)),
                ("objid", oid(id)),
                ("name", text(name())),
                ("owner", text(owner)),
                ("reason", text(reason)),
                ("detail", text(detail)),
                ("choices_stored", Datum::Bool(!texts.iter().any(|it| it.lacks_choices()))),
            ]);
        }
    };
    for view in ctx.objects.tables().filter(|table| table.query().is_some()) {
        let kind = if view.materialized.is_some() { "materialized view" } else { "view" };
        let name = || qualified_name(&catalog, view.schema, &view.name);
        add(kind, view.id, &name, &view.owner, &[StoredDefinition::View(view)]);
    }
    for (table, policy) in policies::all(ctx) {
        let of = || qualified_name(&catalog, table.schema, &table.name);
        let name = || format!("{} on {}", quote_identifier(&policy.name), of());
        let texts = policy.using.iter().chain(&policy.check);
        let texts: Vec<_> = texts.map(|text| StoredDefinition::Policy(text, policy.id, table)).collect();
        add("policy", policy.id, &name, &table.owner, &texts);
    }
    for routine in ctx.objects.routines().filter(|routine| routine.has_standard_body) {
        let name = || routine_text::signature(&catalog, &routine);
        add(routine.kind.noun(), routine.id, &name, &routine.owner, &[StoredDefinition::Body(&routine)]);
    }
    Ok(rows.done())
}

fn reasons(
    ctx: &VirtualContext<'_>,
    catalog: &SessionCatalog,
    definition: StoredDefinition<'_>,
) -> Vec<(&'static str, String)> {
    let choices = match definition.lacks_choices() {
        true => match definition.with_choices(catalog, &ctx.reader().bind_context()) {
            Ok(text) => Choices::of_text(&text),
            Err(error) => return vec![("invalid", error.fields().message.clone())],
        },
        false => Choices::of_text(definition.text()),
    };
    let detail = |doubt| match doubt {
        Doubt::Overloads => "another function, operator or cast fits too, and may have been meant",
        Doubt::Literals => {
            "a date, a time, an interval or a name in a literal may have been read with other settings"
        }
        Doubt::Clock => "a literal such as 'now' or 'today' is read at each use, in the zone of the owner",
    };
    let doubts = choices.into_iter().flat_map(|choices| choices.doubts);
    doubts.map(|doubt| (doubt.name(), detail(doubt).to_owned())).collect()
}
