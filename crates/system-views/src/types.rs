//! pg_type and similar tables: PostgreSQL's built-in objects. They are the same for every session, except user-defined
//! types.

use catalog::system;
use catalog::system_tables::pg_catalog::*;
use datum::builtin::Builtin;
use datum::extensions::cube::earth;
use datum::types::all_types;
use datum::{Batch, Datum, Result, Type};

use super::procs::io_function;
use super::range_types::{self, MULTIRANGE_CLASS, RANGE_CLASS};
use super::rows::{Rows, text};
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[
    virtual_table(&PG_TYPE, pg_type),
    virtual_table(&PG_AM, am),
    virtual_table(&PG_OPCLASS, opclass),
    virtual_table(&PG_OPFAMILY, opfamily),
    virtual_table(&PG_AMOP, amop),
    virtual_table(&PG_LANGUAGE, language),
];

const CATALOG: Datum = Datum::Oid(system::PG_CATALOG.0);
const ROOT: Datum = Datum::Oid(system::ROOT.0);

/// Types of parameters that values cannot have: OID, name, length, alignment.
pub const PSEUDO_TYPES: &[(u32, &str, i16, &str)] = &[
    (2276, "any", 4, "i"),
    (2277, "anyarray", -1, "d"),
    (2279, "trigger", 4, "i"),
    (2281, "internal", 8, "d"),
    (2283, "anyelement", 4, "i"),
    (2776, "anynonarray", 4, "i"),
    (3500, "anyenum", 4, "i"),
    (3831, "anyrange", -1, "d"),
    (3838, "event_trigger", 4, "i"),
    (4537, "anymultirange", -1, "d"),
    (5077, "anycompatible", 4, "i"),
    (5078, "anycompatiblearray", -1, "d"),
    (5079, "anycompatiblenonarray", 4, "i"),
];

fn pg_type(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_TYPE);
    // The key for the name of an array type also has that of its elements.
    let is_wanted = |oids: [u32; 2], name: &str, schema: catalog::DescriptorId| {
        oids.iter().any(|oid| ctx.keys.admit_oid("oid", *oid))
            && ctx.keys.admit_name("typname", name)
            && ctx.keys.admit_oid("typnamespace", schema.0)
    };
    for facts in all_types() {
        let schema = super::extensions::schema_of(ctx.catalog, facts.oid);
        let schema = schema.filter(|schema| is_wanted([facts.oid, facts.array_oid], facts.name, *schema));
        let Some(schema) = schema else { continue };
        let pseudo = matches!(facts.ty, Type::Record | Type::Void | Type::Unknown) || facts.category == 'P';
        let base = Some(earth::base_of(facts.ty)).filter(|base| *base != facts.ty);
        let kind = range_types::kind(facts.ty).map_or(if base.is_some() { "d" } else { "b" }, |kind| kind.0);
        rows.push([
            ("oid", Datum::Oid(facts.oid)),
            ("typname", text(facts.name)),
            ("typnamespace", Datum::Oid(schema.0)),
            ("typowner", ROOT),
            ("typlen", Datum::Int2(facts.len)),
            ("typbyval", Datum::Bool(facts.by_value)),
            ("typtype", text(if pseudo { "p" } else { kind })),
            ("typbasetype", Datum::Oid(base.map_or(0, Type::oid))),
            ("typcategory", text(facts.category.to_string())),
            ("typispreferred", Datum::Bool(facts.preferred)),
            ("typisdefined", Datum::Bool(true)),
            ("typdelim", text(",")),
            ("typelem", Datum::Oid(facts.ty.element().map_or(0, Type::oid))),
            ("typarray", Datum::Oid(facts.array_oid)),
            ("typinput", io_function(facts.functions[0])),
            ("typoutput", io_function(facts.functions[1])),
            ("typreceive", io_function(facts.functions[2])),
            ("typsend", io_function(facts.functions[3])),
            ("typmodin", io_function(&format!("{}typmodin", facts.name))),
            ("typmodout", io_function(&format!("{}typmodout", facts.name))),
            ("typalign", text(facts.align.to_string())),
            ("typstorage", text(facts.storage.to_string())),
            ("typtypmod", Datum::Int4(-1)),
            ("typcollation", Datum::Oid(facts.collation)),
        ]);
        if facts.array_oid != 0 {
            rows.push([
                ("oid", Datum::Oid(facts.array_oid)),
                ("typname", text(format!("_{}", facts.name))),
                ("typnamespace", Datum::Oid(schema.0)),
                ("typowner", ROOT),
                ("typlen", Datum::Int2(-1)),
                ("typtype", text("b")),
                ("typcategory", text("A")),
                ("typisdefined", Datum::Bool(true)),
                ("typdelim", text(",")),
                ("typelem", Datum::Oid(facts.oid)),
                ("typsubscript", io_function("array_subscript_handler")),
                ("typinput", io_function("array_in")),
                ("typoutput", io_function("array_out")),
                ("typreceive", io_function("array_recv")),
                ("typsend", io_function("array_send")),
                ("typmodin", io_function(&format!("{}typmodin", facts.name))),
                ("typmodout", io_function(&format!("{}typmodout", facts.name))),
                ("typanalyze", io_function("array_typanalyze")),
                ("typalign", text(if facts.align == 'd' { "d" } else { "i" })),
                ("typstorage", text("x")),
                ("typtypmod", Datum::Int4(-1)),
                ("typcollation", Datum::Oid(facts.collation)),
            ]);
        }
    }
    for (oid, name, len, align) in
        PSEUDO_TYPES.iter().filter(|ty| is_wanted([ty.0; 2], ty.1, system::PG_CATALOG))
    {
        rows.push([
            ("oid", Datum::Oid(*oid)),
            ("typname", text(name)),
            ("typnamespace", CATALOG),
            ("typowner", ROOT),
            ("typlen", Datum::Int2(*len)),
            ("typbyval", Datum::Bool(*len == 4)),
            ("typtype", text("p")),
            ("typcategory", text("P")),
            ("typisdefined", Datum::Bool(true)),
            ("typdelim", text(",")),
            ("typalign", text(align)),
            ("typstorage", text(if *len == -1 { "x" } else { "p" })),
            ("typtypmod", Datum::Int4(-1)),
        ]);
    }
    super::user_types::type_rows(ctx, &mut rows);
    Ok(rows.done())
}

fn am(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_AM);
    let indexes = catalog::INDEX_METHODS.iter().map(|(name, oid)| (*oid, *name, "i"));
    let indexes = indexes.filter(|method| super::extensions::schema_of(ctx.catalog, method.0).is_some());
    for (oid, name, kind) in [(2, "heap", "t")].into_iter().chain(indexes) {
        rows.push([("oid", Datum::Oid(oid)), ("amname", text(name)), ("amtype", text(kind))]);
    }
    Ok(rows.done())
}

/// A default B-tree operator class. OIDs that are fixed in PostgreSQL are the same here.
#[derive(Clone, Copy)]
pub struct OperatorClass {
    /// The type it orders.
    pub ty: Type,
    /// Its OID.
    pub oid: u32,
    /// Its family.
    pub family: u32,
    /// Its name.
    pub name: &'static str,
    /// Its family's name.
    pub family_name: &'static str,
}

const fn o(ty: Type, oid: u32, family: u32, name: &'static str, family_name: &'static str) -> OperatorClass {
    OperatorClass { ty, oid, family, name, family_name }
}

/// The default B-tree operator classes.
pub const OPERATOR_CLASSES: &[OperatorClass] = &[
    o(Type::Bool, 10003, 424, "bool_ops", "bool_ops"),
    o(Type::Bpchar, 10004, 426, "bpchar_ops", "bpchar_ops"),
    o(Type::Bytea, 10006, 428, "bytea_ops", "bytea_ops"),
    o(Type::Char, 10007, 429, "char_ops", "char_ops"),
    o(Type::Date, 3122, 434, "date_ops", "datetime_ops"),
    o(Type::Float4, 10012, 1970, "float4_ops", "float_ops"),
    o(Type::Float8, 3123, 1970, "float8_ops", "float_ops"),
    o(Type::Int2, 1979, 1976, "int2_ops", "integer_ops"),
    o(Type::Int4, 1978, 1976, "int4_ops", "integer_ops"),
    o(Type::Int8, 3124, 1976, "int8_ops", "integer_ops"),
    o(Type::Interval, 10022, 1982, "interval_ops", "interval_ops"),
    o(Type::Jsonb, 10088, 4033, "jsonb_ops", "jsonb_ops"),
    o(Type::Name, 10028, 1994, "name_ops", "text_ops"),
    o(Type::Numeric, 3125, 1988, "numeric_ops", "numeric_ops"),
    o(Type::Oid, 1981, 1989, "oid_ops", "oid_ops"),
    o(Type::OidVector, 10032, 1991, "oidvector_ops", "oidvector_ops"),
    o(Type::Record, 10034, 2994, "record_ops", "record_ops"),
    o(Type::Text, 3126, 1994, "text_ops", "text_ops"),
    o(Type::Time, 10038, 1996, "time_ops", "time_ops"),
    o(Type::Timestamp, 3128, 434, "timestamp_ops", "datetime_ops"),
    o(Type::TimestampTz, 3127, 434, "timestamptz_ops", "datetime_ops"),
    o(Type::TimeTz, 10041, 2000, "timetz_ops", "timetz_ops"),
    o(Type::Uuid, 10065, 2968, "uuid_ops", "uuid_ops"),
];
/// The operator class of all arrays, and its family.
const ARRAY_OPERATORS: (u32, u32) = (10000, 397);
const ANY_ARRAY: u32 = 2277;
/// The operator class of all enums, and its family.
const ENUM_OPERATORS: (u32, u32) = (10069, 3522);
const ANY_ENUM: u32 = 3500;
const BTREE: Datum = Datum::Oid(403);

/// [`OPERATOR_CLASSES`] and those of the types in [`datum::builtin`].
fn operator_classes() -> impl Iterator<Item = OperatorClass> {
    let builtin = Builtin::ALL.iter().filter_map(|ty| {
        let (oid, family, name, family_name) = ty.definition().operator_class?;
        Some(o(Type::Builtin(*ty), oid, family, name, family_name))
    });
    OPERATOR_CLASSES.iter().copied().chain(builtin)
}

/// The operator class of an index key with this type.
pub fn operator_class(ty: Type) -> u32 {
    let ty = match ty {
        _ if let Some((_, class)) = range_types::kind(ty) => return class,
        Type::Varchar => Type::Text,
        Type::Composite(_) => Type::Record,
        Type::Builtin(Builtin::Cidr) => Type::Builtin(Builtin::Inet),
        Type::Enum(_) => return ENUM_OPERATORS.0,
        other => earth::base_of(other),
    };
    let found = operator_classes().find(|class| class.ty == ty);
    found.map_or(ARRAY_OPERATORS.0, |class| class.oid)
}

fn opclass(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_OPCLASS);
    let all = operator_classes().map(|c| (c.oid, c.family, c.name, c.ty.oid()));
    let shared = [
        (ARRAY_OPERATORS.0, ARRAY_OPERATORS.1, "array_ops", ANY_ARRAY),
        (ENUM_OPERATORS.0, ENUM_OPERATORS.1, "enum_ops", ANY_ENUM),
        RANGE_CLASS,
        MULTIRANGE_CLASS,
    ];
    for (oid, family, name, ty) in all.chain(shared) {
        if super::extensions::schema_of(ctx.catalog, ty).is_none() {
            continue;
        }
        rows.push([
            ("oid", Datum::Oid(oid)),
            ("opcmethod", BTREE),
            ("opcname", text(name)),
            ("opcnamespace", CATALOG),
            ("opcowner", ROOT),
            ("opcfamily", Datum::Oid(family)),
            ("opcintype", Datum::Oid(ty)),
            ("opcdefault", Datum::Bool(true)),
        ]);
    }
    for class in catalog::OPERATOR_CLASSES {
        if class
            .extension
            .is_some_and(|name| ctx.catalog.snapshot.extension(ctx.catalog.database, name).is_none())
        {
            continue;
        }
        let method = catalog::INDEX_METHODS.iter().find(|(name, _)| *name == class.method);
        rows.push([
            ("oid", Datum::Oid(class.oid)),
            ("opcmethod", Datum::Oid(method.map_or(0, |(_, oid)| *oid))),
            ("opcname", text(class.name)),
            ("opcnamespace", CATALOG),
            ("opcowner", ROOT),
            ("opcfamily", Datum::Oid(class.oid)),
            ("opcintype", Datum::Oid(class.input_oid)),
            ("opcdefault", Datum::Bool(class.is_default)),
        ]);
    }
    Ok(rows.done())
}

fn opfamily(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_OPFAMILY);
    let mut families: Vec<(u32, &str)> = operator_classes().map(|c| (c.family, c.family_name)).collect();
    families.extend([(ARRAY_OPERATORS.1, "array_ops"), (ENUM_OPERATORS.1, "enum_ops")]);
    families.extend([RANGE_CLASS, MULTIRANGE_CLASS].map(|class| (class.1, class.2)));
    families.sort_unstable();
    families.dedup();
    // Each other class is the only one of its family.
    let others = catalog::OPERATOR_CLASSES.iter().map(|class| (class.oid, class.name, class.method));
    for (oid, name, method) in families.into_iter().map(|(oid, name)| (oid, name, "btree")).chain(others) {
        let method = catalog::INDEX_METHODS.iter().find(|(name, _)| *name == method);
        let is_missing = |oid: u32| super::extensions::schema_of(ctx.catalog, oid).is_none();
        if is_missing(oid) || method.is_some_and(|(_, method)| is_missing(*method)) {
            continue;
        }
        rows.push([
            ("oid", Datum::Oid(oid)),
            ("opfmethod", method.map_or(BTREE, |(_, oid)| Datum::Oid(*oid))),
            ("opfname", text(name)),
            ("opfnamespace", CATALOG),
            ("opfowner", ROOT),
        ]);
    }
    Ok(rows.done())
}

/// The five comparison operators of each type, as B-tree strategies.
fn amop(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_AMOP);
    for class in
        operator_classes().filter(|it| super::extensions::schema_of(ctx.catalog, it.family).is_some())
    {
        for (strategy, symbol) in (1..).zip(["<", "<=", "=", ">=", ">"]) {
            let Some(operator) = sql_eval::function::operator(symbol, Some(class.ty), class.ty) else {
                continue;
            };
            rows.push([
                // These OIDs are not fixed in PostgreSQL either.
                ("oid", Datum::Oid(10_200 + class.ty.oid() * 8 + strategy)),
                ("amopfamily", Datum::Oid(class.family)),
                ("amoplefttype", Datum::Oid(class.ty.oid())),
                ("amoprighttype", Datum::Oid(class.ty.oid())),
                ("amopstrategy", Datum::Int2(strategy as i16)),
                ("amoppurpose", text("s")),
                ("amopopr", Datum::Oid(operator.oid)),
                ("amopmethod", BTREE),
            ]);
        }
    }
    Ok(rows.done())
}

/// The OIDs and names in pg_language.
pub const LANGUAGES: [(u32, &str); 4] =
    [(12, "internal"), (13, "c"), (14, "sql"), (super::routines::PLPGSQL, "plpgsql")];

fn language(_: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_LANGUAGE);
    for (oid, name) in LANGUAGES {
        rows.push([
            ("oid", Datum::Oid(oid)),
            ("lanname", text(name)),
            ("lanowner", ROOT),
            ("lanispl", Datum::Bool(name == "plpgsql")),
            ("lanpltrusted", Datum::Bool(name.ends_with("sql"))),
        ]);
    }
    Ok(rows.done())
}
