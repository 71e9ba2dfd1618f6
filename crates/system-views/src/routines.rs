//! The rows for users' routines in pg_proc, and in the views routines and parameters of information_schema.

use catalog::system_tables::SystemTable;
use catalog::system_tables::information_schema::{IS_PARAMETERS, IS_ROUTINES};
use catalog::{Language, Mode, Polymorphic, RoutineDescriptor, RoutineKind, RoutineType};
use datum::volatility::Volatility;
use datum::{Batch, Datum, Result, Type};

use super::VirtualContext;
use super::rows::{Rows, oid, optional, text, yes};

type Row = Vec<(&'static str, Datum)>;

/// The OIDs in pg_language.
const INTERNAL: u32 = 12;
const C: u32 = 13;
const SQL: u32 = 14;
pub(super) const PLPGSQL: u32 = 13_577;

fn letter(letter: u8) -> Datum {
    text(char::from(letter).to_string())
}

/// An array, or NULL unless `is_needed`.
fn array_if(is_needed: bool, element: Type, items: impl Iterator<Item = Datum>) -> Datum {
    if is_needed { Datum::array(element, items.collect()) } else { Datum::Null }
}

pub(super) fn pg_proc(ctx: &VirtualContext<'_>, rows: &mut Rows) {
    let type_oid = |ty| super::routine_text::type_oid(ctx.catalog, ty);
    for routine in ctx.objects.routines() {
        let params = &routine.params;
        let inputs: Vec<u32> = routine.inputs().map(|param| type_oid(param.ty)).collect();
        let defaults: Vec<&str> = params.iter().filter_map(|param| param.default.as_deref()).collect();
        let has_modes = params.iter().any(|param| param.mode != Mode::In);
        let has_names = params.iter().any(|param| !param.name.is_empty());
        let variadic = params.iter().find(|param| param.mode == Mode::Variadic).map(|param| match param.ty {
            RoutineType::Polymorphic(Polymorphic::Array) => Polymorphic::Element as u32,
            RoutineType::Polymorphic(_) => Polymorphic::Compatible as u32,
            ty => ty.exact().and_then(Type::element).map_or(0, Type::oid),
        });
        let volatility = match routine.volatility {
            Volatility::Immutable => "i",
            Volatility::Stable => "s",
            Volatility::Volatile => "v",
        };
        let language = match routine.language {
            Language::Sql => SQL,
            Language::PlPgSql => PLPGSQL,
            Language::C => C,
        };
        let source = if routine.has_standard_body { "" } else { &routine.body };
        let (kind, language, source, volatility) = match routine.kind {
            RoutineKind::Function => ("f", language, source, volatility),
            RoutineKind::Procedure => ("p", language, source, volatility),
            RoutineKind::Aggregate => ("a", INTERNAL, "aggregate_dummy", "i"),
        };
        let settings = routine.settings.iter().map(|(name, value)| text(format!("{name}={value}")));
        rows.push([
            ("oid", oid(routine.id)),
            ("proname", text(&routine.name)),
            ("pronamespace", oid(routine.schema)),
            ("proowner", ctx.role(&routine.owner)),
            ("prolang", Datum::Oid(language)),
            ("procost", Datum::Float4(routine.cost)),
            ("prorows", Datum::Float4(routine.rows)),
            ("provariadic", Datum::Oid(variadic.unwrap_or(0))),
            ("prokind", text(kind)),
            ("prosecdef", Datum::Bool(routine.security_definer)),
            ("proleakproof", Datum::Bool(routine.leakproof)),
            ("proisstrict", Datum::Bool(routine.strict)),
            ("proretset", Datum::Bool(routine.set)),
            ("provolatile", text(volatility)),
            ("proparallel", letter(routine.parallel)),
            ("pronargs", Datum::Int2(inputs.len() as i16)),
            ("pronargdefaults", Datum::Int2(defaults.len() as i16)),
            ("prorettype", Datum::Oid(type_oid(routine.returns))),
            ("proargtypes", super::procs::oid_vector(&inputs)),
            (
                "proallargtypes",
                array_if(has_modes, Type::Oid, params.iter().map(|p| Datum::Oid(type_oid(p.ty)))),
            ),
            ("proargmodes", array_if(has_modes, Type::Char, params.iter().map(|p| letter(p.mode.letter())))),
            ("proargnames", array_if(has_names, Type::Text, params.iter().map(|p| text(&p.name)))),
            ("proargdefaults", optional((!defaults.is_empty()).then(|| defaults.join(", ")))),
            ("prosrc", text(source)),
            (
                "prosqlbody",
                optional(routine.has_standard_body.then(|| catalog::Choices::unmarked(&routine.body))),
            ),
            ("proconfig", array_if(!routine.settings.is_empty(), Type::Text, settings)),
            ("proacl", super::acl::of_object(ctx.catalog, routine.id)),
        ]);
    }
}

pub(super) fn pg_aggregate(ctx: &VirtualContext<'_>, rows: &mut Rows) {
    for routine in ctx.objects.routines() {
        let Some(aggregate) = &routine.aggregate else { continue };
        rows.push([
            ("aggfnoid", oid(routine.id)),
            ("aggkind", text("n")),
            ("aggtransfn", Datum::Oid(aggregate.transition.oid)),
            ("aggfinalfn", Datum::Oid(aggregate.finish.as_ref().map_or(0, |function| function.oid))),
            ("aggfinalextra", Datum::Bool(aggregate.finish_extra)),
            ("aggfinalmodify", text("r")),
            ("aggmfinalmodify", text("r")),
            ("aggtranstype", Datum::Oid(super::routine_text::type_oid(ctx.catalog, aggregate.state))),
            ("agginitval", optional(aggregate.initial.as_ref())),
        ]);
    }
}

/// The first values of a row in information_schema: NULL for numbers, and the routine's specific name.
fn specific(ctx: &VirtualContext<'_>, table: &SystemTable, routine: &RoutineDescriptor) -> Row {
    let numbers =
        table.columns.iter().filter(|(_, ty)| ty.ty == Type::Int4).map(|(name, _)| (*name, Datum::Null));
    let names = [
        ("specific_catalog", ctx.database_name()),
        ("specific_schema", ctx.schema_name(routine.schema)),
        ("specific_name", text(format!("{}_{}", routine.name, routine.id.0))),
    ];
    numbers.chain(names).collect()
}

/// The name of a type in SQL, its schema, and its name in pg_type.
fn type_names(ctx: &VirtualContext<'_>, ty: RoutineType) -> [Datum; 3] {
    let Some(exact) = ty.exact() else {
        return [text(ty.to_string()), text("pg_catalog"), text(ty.to_string())];
    };
    let own = catalog::user_type_id(exact.into()).and_then(|id| ctx.catalog.snapshot.object(id));
    let schema = own.and_then(|object| object.schema);
    let schema = schema.map_or_else(|| text("pg_catalog"), |id| ctx.schema_name(id));
    [text(super::information_schema::data_type(exact)), schema, text(exact.pg_name())]
}

pub(super) fn routines(ctx: &VirtualContext<'_>, rows: &mut Rows) -> Result<()> {
    let viewer = ctx.viewer()?;
    for routine in ctx.objects.routines().filter(|routine| viewer.sees(routine.id)) {
        let is_function = routine.kind != RoutineKind::Procedure;
        let source = if routine.has_standard_body { "" } else { &routine.body };
        let mut row = specific(ctx, &IS_ROUTINES, &routine);
        row.extend([
            ("routine_catalog", ctx.database_name()),
            ("routine_schema", ctx.schema_name(routine.schema)),
            ("routine_name", text(&routine.name)),
            (
                "routine_type",
                optional(routine.aggregate.is_none().then(|| routine.kind.noun().to_ascii_uppercase())),
            ),
            ("routine_body", text(if routine.language == Language::Sql { "SQL" } else { "EXTERNAL" })),
            ("routine_definition", optional(viewer.owns(routine.id).then_some(source))),
            ("external_language", text(routine.language.name().to_ascii_uppercase())),
            ("parameter_style", text("GENERAL")),
            ("is_deterministic", yes(routine.volatility == Volatility::Immutable)),
            ("sql_data_access", text("MODIFIES")),
            ("schema_level_routine", yes(true)),
            ("max_dynamic_result_sets", Datum::Int4(0)),
            ("security_type", text(if routine.security_definer { "DEFINER" } else { "INVOKER" })),
            ("as_locator", yes(false)),
            ("is_udt_dependent", yes(false)),
        ]);
        if is_function {
            row.extend(
                ["data_type", "type_udt_schema", "type_udt_name"]
                    .into_iter()
                    .zip(type_names(ctx, routine.returns)),
            );
            row.extend([
                ("type_udt_catalog", ctx.database_name()),
                ("dtd_identifier", text("0")),
                ("is_null_call", yes(routine.strict)),
            ]);
        }
        rows.push(row);
    }
    Ok(())
}

pub(super) fn parameters(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let (mut rows, viewer) = (Rows::new(&IS_PARAMETERS), ctx.viewer()?);
    for routine in ctx.objects.routines().filter(|routine| viewer.sees(routine.id)) {
        for (param, position) in routine.params.iter().zip(1..) {
            let mode = match param.mode {
                Mode::In | Mode::Variadic => "IN",
                Mode::Out | Mode::Table => "OUT",
                Mode::InOut => "INOUT",
            };
            let default =
                super::routine_text::default(&ctx.reader(), param).filter(|_| viewer.owns(routine.id));
            let mut row = specific(ctx, &IS_PARAMETERS, &routine);
            row.extend(["data_type", "udt_schema", "udt_name"].into_iter().zip(type_names(ctx, param.ty)));
            row.extend([
                ("ordinal_position", Datum::Int4(position)),
                ("parameter_mode", text(mode)),
                ("is_result", yes(false)),
                ("as_locator", yes(false)),
                ("parameter_name", optional(Some(&param.name).filter(|name| !name.is_empty()))),
                ("udt_catalog", ctx.database_name()),
                ("dtd_identifier", text(position.to_string())),
                ("parameter_default", optional(default)),
            ]);
            rows.push(row);
        }
    }
    Ok(rows.done())
}
