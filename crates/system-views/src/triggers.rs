//! pg_trigger, the triggers in information_schema, and `pg_get_triggerdef`.

use catalog::system_tables::information_schema::{IS_TRIGGERED_UPDATE_COLUMNS, IS_TRIGGERS};
use catalog::system_tables::pg_catalog::PG_TRIGGER;
use catalog::*;
use datum::{Batch, Datum, Result, Type};
use sql::deparse::{self, quote_identifier};

use super::definitions::{Reader, qualified_name, relation_name};
use super::information_schema::names;
use super::rows::{Rows, oid, optional, text};
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[
    virtual_table(&PG_TRIGGER, trigger),
    virtual_table(&IS_TRIGGERS, triggers),
    virtual_table(&IS_TRIGGERED_UPDATE_COLUMNS, triggered_update_columns),
];

/// The OID of pg_trigger.
pub const TRIGGER_CLASS: u32 = 2620;

const TRIGGER: [&str; 3] = ["trigger_catalog", "trigger_schema", "trigger_name"];
const OBJECT: [&str; 3] = ["event_object_catalog", "event_object_schema", "event_object_table"];

/// The triggers of some objects, with their tables.
pub fn all<'a>(
    objects: &Subset<'a>,
) -> impl Iterator<Item = (&'a TableDescriptor, &'a TriggerDescriptor)> + use<'a> {
    objects.tables().flat_map(|table| table.triggers.list.iter().map(move |trigger| (&**table, trigger)))
}

/// The trigger with this OID, and its table.
pub fn by_oid(catalog: &SessionCatalog, id: DescriptorId) -> Option<(&TableDescriptor, &TriggerDescriptor)> {
    all(&catalog.snapshot.owners(catalog.database, &[id])).find(|(_, trigger)| trigger.oid == id)
}

/// Whether a table has triggers. In PostgreSQL foreign keys are triggers too.
pub fn has_triggers(table: &TableDescriptor) -> bool {
    !table.triggers.is_empty() || !table.foreign_keys.is_empty() || !table.referenced_by.is_empty()
}

/// The bits of `tgtype`.
fn kind(trigger: &TriggerDescriptor) -> i16 {
    let timing = match trigger.timing {
        TriggerTiming::Before => 2,
        TriggerTiming::After => 0,
        TriggerTiming::InsteadOf => 64,
    };
    let event = |event: &TriggerEvent| match event {
        TriggerEvent::Insert => 4,
        TriggerEvent::Delete => 8,
        TriggerEvent::Update => 16,
        TriggerEvent::Truncate => 32,
    };
    trigger.events.iter().fold(timing | i16::from(trigger.for_each_row), |bits, own| bits | event(own))
}

fn trigger(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_TRIGGER);
    let mut all: Vec<_> = all(ctx.objects).collect();
    all.sort_by_key(|(_, trigger)| trigger.oid);
    for (table, trigger) in all {
        let mode = mode_letter(trigger.mode);
        let constraint = trigger.constraint;
        let args: Vec<u8> = trigger.args.iter().flat_map(|arg| arg.bytes().chain([0])).collect();
        let columns = trigger.columns.iter().map(|id| Datum::Int2(*id as i16)).collect();
        rows.push([
            ("oid", oid(trigger.oid)),
            ("tgrelid", oid(table.id)),
            ("tgparentid", table.inheritance.parent_of(trigger.oid).map_or(Datum::Oid(0), oid)),
            ("tgname", text(&trigger.name)),
            ("tgfoid", oid(trigger.function)),
            ("tgtype", Datum::Int2(kind(trigger))),
            ("tgenabled", text(mode)),
            ("tgconstrrelid", constraint.and_then(|c| c.from).map_or(Datum::Oid(0), oid)),
            ("tgconstraint", constraint.map_or(Datum::Oid(0), |c| oid(c.oid))),
            ("tgdeferrable", Datum::Bool(constraint.is_some_and(|c| c.deferrable))),
            ("tginitdeferred", Datum::Bool(constraint.is_some_and(|c| c.initially_deferred))),
            ("tgnargs", Datum::Int2(trigger.args.len() as i16)),
            ("tgattr", super::relations::vector(Type::Int2, columns)),
            ("tgargs", Datum::Bytea(args.into())),
            ("tgqual", optional(trigger.when.as_deref())),
            ("tgoldtable", optional(trigger.old_table.as_deref())),
            ("tgnewtable", optional(trigger.new_table.as_deref())),
        ]);
    }
    Ok(rows.done())
}

fn triggers(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_TRIGGERS);
    let (viewer, reader) = (ctx.viewer()?, ctx.reader());
    for (table, trigger) in all(ctx.objects).filter(|(table, _)| viewer.sees_constraints(table.id)) {
        // The standard has no TRUNCATE triggers.
        for event in trigger.events.iter().filter(|event| **event != TriggerEvent::Truncate) {
            let is_earlier = |other: &&TriggerDescriptor| {
                (other.timing, other.for_each_row) == (trigger.timing, trigger.for_each_row)
                    && other.events.contains(event)
                    && other.name <= trigger.name
            };
            let condition = trigger.when.as_ref().filter(|_| viewer.owns(table.id));
            let mut row = names(ctx, TRIGGER, table.schema, &trigger.name).to_vec();
            row.extend(names(ctx, OBJECT, table.schema, &table.name));
            row.extend([
                ("event_manipulation", text(event.name())),
                ("action_order", Datum::Int4(table.triggers.list.iter().filter(is_earlier).count() as i32)),
                (
                    "action_condition",
                    optional(condition.map(|when| deparse::reprint(when, reader.style(false)))),
                ),
                ("action_statement", text(action(ctx.catalog, trigger))),
                ("action_orientation", text(level(trigger))),
                ("action_timing", text(trigger.timing.name())),
                ("action_reference_old_table", optional(trigger.old_table.as_deref())),
                ("action_reference_new_table", optional(trigger.new_table.as_deref())),
            ]);
            rows.push(row);
        }
    }
    Ok(rows.done())
}

fn triggered_update_columns(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_TRIGGERED_UPDATE_COLUMNS);
    let viewer = ctx.viewer()?;
    for (table, trigger) in all(ctx.objects).filter(|(table, _)| viewer.sees_constraints(table.id)) {
        for column in column_names(table, trigger) {
            let mut row = names(ctx, TRIGGER, table.schema, &trigger.name).to_vec();
            row.extend(names(ctx, OBJECT, table.schema, &table.name));
            row.push(("event_object_column", text(column)));
            rows.push(row);
        }
    }
    Ok(rows.done())
}

fn level(trigger: &TriggerDescriptor) -> &'static str {
    if trigger.for_each_row { "ROW" } else { "STATEMENT" }
}

fn column_names<'t>(
    table: &'t TableDescriptor,
    trigger: &'t TriggerDescriptor,
) -> impl Iterator<Item = &'t str> {
    trigger.columns.iter().filter_map(|id| Some(table.columns[table.column_ordinal(*id)?].name.as_str()))
}

/// `EXECUTE FUNCTION f('a')`. The function has its schema unless the search path finds it.
fn action(catalog: &SessionCatalog, trigger: &TriggerDescriptor) -> String {
    let name = match catalog.snapshot.routine_by_id(trigger.function) {
        Some(routine) => {
            let holds = |schema: &&std::sync::Arc<SchemaDescriptor>| {
                catalog.routines(schema.id, &routine.name).iter().any(|other| other.inputs().next().is_none())
            };
            match catalog.path.iter().find(holds) {
                Some(first) if first.id == routine.schema => quote_identifier(&routine.name),
                _ => qualified_name(catalog, routine.schema, &routine.name),
            }
        }
        None => {
            let found = sql::BUILT_IN_TRIGGERS.iter().find(|(oid, _)| *oid == trigger.function.0);
            found.map(|(_, name)| (*name).to_owned()).unwrap_or_default()
        }
    };
    let args: Vec<String> = trigger.args.iter().map(|arg| format!("'{}'", arg.replace('\'', "''"))).collect();
    format!("EXECUTE FUNCTION {name}({})", args.join(", "))
}

/// The text of CREATE TRIGGER. With `pretty`, the schema is omitted if the search path finds the table.
pub fn definition(reader: &Reader<'_>, id: DescriptorId, pretty: bool) -> Option<String> {
    let catalog = reader.catalog;
    let (table, trigger) = by_oid(catalog, id)?;
    let event = |event: &TriggerEvent| match event {
        TriggerEvent::Update if !trigger.columns.is_empty() => {
            let columns: Vec<String> = column_names(table, trigger).map(quote_identifier).collect();
            format!("UPDATE OF {}", columns.join(", "))
        }
        _ => event.name().to_owned(),
    };
    let shown = if pretty { relation_name } else { qualified_name };
    let mut out = format!(
        "CREATE {}TRIGGER {} {} {} ON {} ",
        if trigger.constraint.is_some() { "CONSTRAINT " } else { "" },
        quote_identifier(&trigger.name),
        trigger.timing.name(),
        trigger.events.iter().map(event).collect::<Vec<_>>().join(" OR "),
        shown(catalog, table.schema, &table.name),
    );
    if let Some(constraint) = trigger.constraint {
        if let Some(from) = constraint.from.and_then(|id| catalog.snapshot.table_by_id(id)) {
            out.push_str(&format!("FROM {} ", relation_name(catalog, from.schema, &from.name)));
        }
        out.push_str(if constraint.deferrable { "DEFERRABLE " } else { "NOT DEFERRABLE " });
        out.push_str(if constraint.initially_deferred {
            "INITIALLY DEFERRED "
        } else {
            "INITIALLY IMMEDIATE "
        });
    }
    if trigger.old_table.is_some() || trigger.new_table.is_some() {
        out.push_str("REFERENCING ");
    }
    for (word, name) in [("OLD", &trigger.old_table), ("NEW", &trigger.new_table)] {
        out.extend(name.as_ref().map(|name| format!("{word} TABLE AS {} ", quote_identifier(name))));
    }
    out.push_str(&format!("FOR EACH {} ", level(trigger)));
    out.extend(
        trigger.when.as_ref().map(|when| format!("WHEN ({}) ", deparse::reprint(when, reader.style(pretty)))),
    );
    Some(out + &action(catalog, trigger))
}

/// The letter that says whether a trigger or an event trigger is enabled.
pub(super) fn mode_letter(mode: TriggerMode) -> &'static str {
    match mode {
        TriggerMode::Origin => "O",
        TriggerMode::Disabled => "D",
        TriggerMode::Replica => "R",
        TriggerMode::Always => "A",
    }
}
