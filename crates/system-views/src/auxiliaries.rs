//! The users' operators, casts and event triggers in pg_catalog, and the names of all auxiliary objects.

use std::sync::Arc;

use catalog::system_tables::pg_catalog::*;
use catalog::*;
use datum::{Batch, Datum, Result, Type};
use sql::deparse::quote_identifier;

use super::routine_text::{type_name, type_oid};
use super::rows::{Rows, oid, text};
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[virtual_table(&PG_EVENT_TRIGGER, event_triggers)];

/// What messages call an object: `operator ===(integer,integer)`.
pub fn describe(catalog: &SessionCatalog, object: &AuxiliaryDescriptor) -> String {
    match &object.definition {
        Auxiliary::Cast(cast) => {
            let [source, target] = cast.types.map(|ty| type_name(catalog, ty));
            format!("cast from {source} to {target}")
        }
        _ => format!("{} {}", object.kind().noun(), signature(catalog, object)),
    }
}

/// The name of an object, with its schema unless the search path finds it.
pub(super) fn name(catalog: &SessionCatalog, object: &AuxiliaryDescriptor) -> String {
    let own = if object.kind() == AuxiliaryKind::Operator {
        object.name.clone()
    } else {
        quote_identifier(&object.name)
    };
    match object.schema.filter(|_| !is_visible(catalog, object)).and_then(|id| catalog.schema_by_id(id)) {
        Some(schema) => format!("{}.{own}", quote_identifier(&schema.name)),
        None => own,
    }
}

/// The same with the operands of an operator.
pub(super) fn signature(catalog: &SessionCatalog, object: &AuxiliaryDescriptor) -> String {
    let name = name(catalog, object);
    match object.types() {
        [left, right] => format!("{name}({},{})", type_name(catalog, *left), type_name(catalog, *right)),
        [right] => format!("{name}(NONE,{})", type_name(catalog, *right)),
        _ => name,
    }
}

/// Whether the search path finds an object without its schema.
pub(super) fn is_visible(catalog: &SessionCatalog, object: &AuxiliaryDescriptor) -> bool {
    let ty = match object.kind() {
        AuxiliaryKind::Configuration => Type::RegConfig,
        AuxiliaryKind::Dictionary => Type::RegDictionary,
        _ => {
            let named = catalog.auxiliaries(object.kind(), Some(&object.name));
            let holds = |schema: &DescriptorId| {
                named.iter().any(|it| it.schema == Some(*schema) && it.has_types(object.types()))
            };
            return catalog.path.iter().map(|schema| schema.id).find(holds) == object.schema;
        }
    };
    catalog::text_search::find(catalog, &catalog.path, ty, &quote_identifier(&object.name))
        .is_ok_and(|oid| oid == object.id.0)
}

/// A user's operator, if only one fits. `operands` are the OIDs of their types, with 0 for `NONE`.
pub(super) fn operator_named(
    catalog: &SessionCatalog,
    schema: Option<DescriptorId>,
    symbol: &str,
    operands: Option<&[u32]>,
) -> Option<u32> {
    let mut found = catalog.auxiliaries(AuxiliaryKind::Operator, Some(symbol));
    found.retain(|it| if schema.is_some() { it.schema == schema } else { is_visible(catalog, it) });
    if let Some(operands) = operands {
        let wanted = operands.iter().copied().filter(|oid| *oid != 0);
        found.retain(|it| it.types().iter().map(|ty| type_oid(catalog, *ty)).eq(wanted.clone()));
    }
    if let [only] = found.as_slice() { Some(only.id.0) } else { None }
}

/// Adds the users' rows of pg_operator.
pub(super) fn pg_operator(ctx: &VirtualContext<'_>, rows: &mut Rows) {
    let all = ctx.catalog.auxiliaries(AuxiliaryKind::Operator, None);
    for object in &all {
        let Auxiliary::Operator(OperatorDefinition { operands, function, hints }) = &object.definition else {
            continue;
        };
        let swapped: Vec<RoutineType> = operands.iter().rev().copied().collect();
        let side = |from_right: usize| {
            Datum::Oid(swapped.get(from_right).map_or(0, |ty| type_oid(ctx.catalog, *ty)))
        };
        let result = match ctx.catalog.routine_by_id(DescriptorId(*function)) {
            Some(routine) => type_oid(ctx.catalog, routine.returns),
            None => super::procs::proc_by_oid(*function).map_or(0, |found| found.result),
        };
        rows.push([
            ("oid", oid(object.id)),
            ("oprname", text(&object.name)),
            ("oprnamespace", object.schema.map_or(Datum::Null, oid)),
            ("oprowner", ctx.role(&object.owner)),
            ("oprkind", text(if operands.len() == 2 { "b" } else { "l" })),
            ("oprcanmerge", Datum::Bool(hints.merges)),
            ("oprcanhash", Datum::Bool(hints.hashes)),
            ("oprleft", side(1)),
            ("oprright", side(0)),
            ("oprresult", Datum::Oid(result)),
            ("oprcom", partner(&all, object, &swapped, |hints| &hints.commutator)),
            ("oprnegate", partner(&all, object, operands, |hints| &hints.negator)),
            ("oprcode", Datum::Oid(*function)),
            ("oprrest", Datum::Oid(hints.restrict)),
            ("oprjoin", Datum::Oid(hints.join)),
        ]);
    }
}

/// The OID of the commutator or negator with these operands, or 0. It is enough if one of the two names the other.
fn partner(
    all: &[Arc<AuxiliaryDescriptor>],
    own: &AuxiliaryDescriptor,
    operands: &[RoutineType],
    hint: fn(&OperatorHints) -> &Option<(DescriptorId, String)>,
) -> Datum {
    let names = |from: &AuxiliaryDescriptor, to: &AuxiliaryDescriptor| match &from.definition {
        Auxiliary::Operator(operator) => hint(&operator.hints)
            .as_ref()
            .is_some_and(|(schema, symbol)| Some(*schema) == to.schema && *symbol == to.name),
        _ => false,
    };
    let found =
        all.iter().find(|other| other.has_types(operands) && (names(own, other) || names(other, own)));
    Datum::Oid(found.map_or(0, |found| found.id.0))
}

/// Adds the users' rows of pg_cast.
pub(super) fn pg_cast(ctx: &VirtualContext<'_>, rows: &mut Rows) {
    for object in ctx.catalog.auxiliaries(AuxiliaryKind::Cast, None) {
        let Auxiliary::Cast(cast) = &object.definition else { continue };
        let [source, target] = cast.types.map(|ty| Datum::Oid(type_oid(ctx.catalog, ty)));
        let (method, function) = match cast.method {
            CastMethod::Function(function) => ("f", function),
            CastMethod::InOut => ("i", 0),
            CastMethod::Binary => ("b", 0),
        };
        rows.push([
            ("oid", oid(object.id)),
            ("castsource", source),
            ("casttarget", target),
            ("castfunc", Datum::Oid(function)),
            ("castcontext", super::procs::context_letter(cast.context)),
            ("castmethod", text(method)),
        ]);
    }
}

fn event_triggers(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_EVENT_TRIGGER);
    for object in ctx.catalog.auxiliaries(AuxiliaryKind::EventTrigger, None) {
        let Auxiliary::EventTrigger(trigger) = &object.definition else { continue };
        let tags = (!trigger.tags.is_empty())
            .then(|| Datum::array(Type::Text, trigger.tags.iter().map(text).collect()));
        rows.push([
            ("oid", oid(object.id)),
            ("evtname", text(&object.name)),
            ("evtevent", text(trigger.event.name())),
            ("evtowner", ctx.role(&object.owner)),
            ("evtfoid", oid(trigger.function)),
            ("evtenabled", text(super::triggers::mode_letter(trigger.mode))),
            ("evttags", tags.unwrap_or_default()),
        ]);
    }
    Ok(rows.done())
}
