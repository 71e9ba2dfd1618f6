//! pg_proc, pg_aggregate, pg_operator and pg_cast: the registry of functions as a catalog.

use std::sync::LazyLock;

use base::map::HashMap;
use catalog::access::Object;
use catalog::system;
use catalog::system_tables::pg_catalog::*;
use datum::cast::{CASTS, CastContext};
use datum::volatility::Volatility;
use datum::{Batch, Datum, Result, Type};
use sql_eval::function::{
    ArgType, ReturnType, all_aggregates, all_functions, all_operators, all_set_functions, functions,
};
use sql_eval::functions::registry::WINDOW_FUNCTIONS;

use super::rows::{Rows, oid, text};
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[
    virtual_table(&PG_PROC, pg_proc),
    virtual_table(&PG_AGGREGATE, aggregate),
    virtual_table(&PG_OPERATOR, operator),
    virtual_table(&PG_CAST, cast),
];

const ANY: u32 = 2276;
const ANY_ARRAY: u32 = 2277;
const ANY_COMPATIBLE: u32 = 5077;
const ANY_COMPATIBLE_ARRAY: u32 = 5078;
const ANY_ELEMENT: u32 = 2283;
const ANY_ENUM: u32 = 3500;
const ANY_RANGE: u32 = 3831;
const ANY_MULTIRANGE: u32 = 4537;
const ANY_NON_ARRAY: u32 = 2776;
const INTERNAL: u32 = 2281;

/// Functions that only types refer to, such as input and output functions, with PostgreSQL's OIDs. Only those
/// that the registry has too can be called.
#[rustfmt::skip]
static IO_FUNCTIONS: &[(&str, u32)] = &[
    ("array_in", 750), ("array_out", 751), ("array_recv", 2400), ("array_send", 2401), ("array_subscript_handler",
    6179), ("array_typanalyze", 3816), ("boolin", 1242), ("boolout", 1243), ("boolrecv", 2436), ("boolsend", 2437),
    ("bpcharin", 1044), ("bpcharout", 1045), ("bpcharrecv", 2430), ("bpcharsend", 2431), ("bpchartypmodin", 2913),
    ("bpchartypmodout", 2914), ("byteain", 1244), ("byteaout", 31), ("bytearecv", 2412), ("byteasend", 2413),
    ("charin", 1245), ("charout", 33), ("charrecv", 2434), ("charsend", 2435), ("date_in", 1084), ("date_out",
    1085), ("date_recv", 2468), ("date_send", 2469), ("domain_in", 2597), ("domain_recv", 2598), ("enum_in", 3506), ("enum_out", 3507), ("enum_recv", 3532),
    ("enum_send", 3533), ("float4in", 200), ("float4out", 201), ("float4recv", 2424),
    ("float4send", 2425), ("float8in", 214), ("float8out", 215), ("float8recv", 2426), ("float8send", 2427),
    ("int2in", 38), ("int2out", 39), ("int2recv", 2404), ("int2send", 2405), ("int2vectorin", 40), ("int2vectorout",
    41), ("int2vectorrecv", 2410), ("int2vectorsend", 2411), ("int4in", 42), ("int4out", 43), ("int4recv", 2406),
    ("int4send", 2407), ("int8in", 460), ("int8out", 461), ("int8recv", 2408), ("int8send", 2409), ("interval_in",
    1160), ("interval_out", 1161), ("interval_recv", 2478), ("interval_send", 2479), ("intervaltypmodin", 2903),
    ("intervaltypmodout", 2904), ("json_in", 321), ("json_out", 322), ("json_recv", 323), ("json_send", 324),
    ("jsonb_in", 3806), ("jsonb_out", 3804), ("jsonb_recv", 3805), ("jsonb_send", 3803), ("namein", 34), ("nameout",
    35), ("namerecv", 2422), ("namesend", 2423), ("numeric_in", 1701), ("numeric_out", 1702), ("numeric_recv",
    2460), ("numeric_send", 2461), ("numerictypmodin", 2917), ("numerictypmodout", 2918), ("oidin", 1798),
    ("oidout", 1799), ("oidrecv", 2418), ("oidsend", 2419), ("oidvectorin", 54), ("oidvectorout", 55),
    ("oidvectorrecv", 2420), ("oidvectorsend", 2421), ("pg_char_to_encoding", 1264), ("pg_encoding_to_char", 1597),
    ("pg_node_tree_in", 195), ("pg_node_tree_out", 196), ("pg_node_tree_recv", 197), ("pg_node_tree_send", 198),
    ("raw_array_subscript_handler", 6180), ("record_in", 2290), ("record_out", 2291), ("record_recv", 2402),
    ("record_send", 2403), ("regclassin", 2218), ("regclassout", 2219), ("regclassrecv", 2452), ("regclasssend",
    2453), ("regnamespacein", 4084), ("regnamespaceout", 4085), ("regnamespacerecv", 4087), ("regnamespacesend",
    4088), ("regprocin", 44), ("regprocout", 45), ("regprocrecv", 2444), ("regprocsend", 2445), ("regtypein", 2220),
    ("regtypeout", 2221), ("regtyperecv", 2454), ("regtypesend", 2455), ("textin", 46), ("textout", 47),
    ("textrecv", 2414), ("textsend", 2415), ("time_in", 1143), ("time_out", 1144), ("time_recv", 2470),
    ("time_send", 2471), ("timestamp_in", 1312), ("timestamp_out", 1313), ("timestamp_recv", 2474),
    ("timestamp_send", 2475), ("timestamptypmodin", 2905), ("timestamptypmodout", 2906), ("timestamptz_in", 1150),
    ("timestamptz_out", 1151), ("timestamptz_recv", 2476), ("timestamptz_send", 2477), ("timestamptztypmodin",
    2907), ("timestamptztypmodout", 2908), ("timetypmodin", 2909), ("timetypmodout", 2910), ("timetz_in", 1350),
    ("timetz_out", 1351), ("timetz_recv", 2472), ("timetz_send", 2473), ("timetztypmodin", 2911),
    ("timetztypmodout", 2912), ("unknownin", 109), ("unknownout", 110), ("unknownrecv", 2416), ("unknownsend",
    2417), ("uuid_in", 2952), ("uuid_out", 2953), ("uuid_recv", 2961), ("uuid_send", 2962), ("varcharin", 1046),
    ("varcharout", 1047), ("varcharrecv", 2432), ("varcharsend", 2433), ("varchartypmodin", 2915),
    ("varchartypmodout", 2916), ("void_in", 2298), ("void_out", 2299), ("void_recv", 3120), ("void_send", 3121),
    ("xidin", 50), ("xidout", 51), ("xidrecv", 2440), ("xidsend", 2441),
    ("tsvectorin", 3610), ("tsvectorout", 3611), ("tsvectorrecv", 3639), ("tsvectorsend", 3638), ("tsqueryin", 3612),
    ("tsqueryout", 3613), ("tsqueryrecv", 3641), ("tsquerysend", 3640), ("citextin", 14490), ("citextout", 14491),
    ("citextrecv", 14492), ("citextsend", 14493), ("hstore_in", 14590), ("hstore_out", 14591), ("hstore_recv", 14592),
    ("hstore_send", 14593),
    ("vector_in", 15170), ("vector_out", 15171), ("vector_recv", 15172), ("vector_send", 15173),
    ("halfvec_in", 15174), ("halfvec_out", 15175), ("halfvec_recv", 15176), ("halfvec_send", 15177),
    ("sparsevec_in", 15178), ("sparsevec_out", 15179), ("sparsevec_recv", 15180), ("sparsevec_send", 15181),
    ("ltree_in", 15480), ("ltree_out", 15481), ("ltree_recv", 15482), ("ltree_send", 15483),
    ("lquery_in", 15484), ("lquery_out", 15485), ("lquery_recv", 15486), ("lquery_send", 15487),
    ("ltxtq_in", 15488), ("ltxtq_out", 15489), ("ltxtq_recv", 15490), ("ltxtq_send", 15491),
    ("cube_in", 15590), ("cube_out", 15591), ("cube_recv", 15592), ("cube_send", 15593),
    ("bqarr_in", 16000), ("bqarr_out", 16001), ("aclitemin", 1031), ("aclitemout", 1032),
    ("cstring_in", 2292), ("cstring_out", 2293), ("cstring_send", 2501),
    ("regconfigin", 3736), ("regconfigout", 3737), ("regconfigsend", 3739),
    ("regprocedurein", 2212), ("regprocedureout", 2213), ("regproceduresend", 2447),
    ("regrolein", 4098), ("regroleout", 4092), ("regrolesend", 4095),
    ("bit_in", 1564), ("bit_out", 1565), ("bit_recv", 2456), ("bit_send", 2457), ("bittypmodin", 2919),
    ("bittypmodout", 2920), ("box_in", 123), ("box_out", 124), ("box_recv", 2484), ("box_send", 2485), ("cash_in",
    886), ("cash_out", 887), ("cash_recv", 2492), ("cash_send", 2493), ("cidr_in", 1267), ("cidr_out", 1427),
    ("cidr_recv", 2498), ("cidr_send", 2499), ("circle_in", 1450), ("circle_out", 1451), ("circle_recv", 2490),
    ("circle_send", 2491), ("inet_in", 910), ("inet_out", 911), ("inet_recv", 2496), ("inet_send", 2497),
    ("jsonpath_in", 4001), ("jsonpath_out", 4003), ("jsonpath_recv", 4002), ("jsonpath_send", 4004), ("line_in",
    1490), ("line_out", 1491), ("line_recv", 2488), ("line_send", 2489), ("lseg_in", 119), ("lseg_out", 120),
    ("lseg_recv", 2480), ("lseg_send", 2481), ("macaddr8_in", 4110), ("macaddr8_out", 4111), ("macaddr8_recv",
    3446), ("macaddr8_send", 3447), ("macaddr_in", 436), ("macaddr_out", 437), ("macaddr_recv", 2494),
    ("macaddr_send", 2495), ("multirange_in", 4231), ("multirange_out", 4232), ("multirange_recv", 4233),
    ("multirange_send", 4234), ("path_in", 121), ("path_out", 122), ("path_recv", 2482), ("path_send", 2483),
    ("pg_lsn_in", 3229), ("pg_lsn_out", 3230), ("pg_lsn_recv", 3238), ("pg_lsn_send", 3239), ("point_in", 117),
    ("point_out", 118), ("point_recv", 2428), ("point_send", 2429), ("poly_in", 347), ("poly_out", 348),
    ("poly_recv", 2486), ("poly_send", 2487), ("range_in", 3834), ("range_out", 3835), ("range_recv", 3836),
    ("range_send", 3837), ("varbit_in", 1579), ("varbit_out", 1580), ("varbit_recv", 2458), ("varbit_send", 2459),
    ("varbittypmodin", 2902), ("varbittypmodout", 2921), ("xml_in", 2893), ("xml_out", 2894), ("xml_recv", 2898),
    ("xml_send", 2899), ("xid8in", 5070), ("xid8out", 5081), ("xid8recv", 5082), ("xid8send", 5083),
    ("pg_snapshot_in", 5055), ("pg_snapshot_out", 5056), ("pg_snapshot_recv", 5057), ("pg_snapshot_send", 5058),
    ("txid_snapshot_in", 2939), ("txid_snapshot_out", 2940), ("txid_snapshot_recv", 2941), ("txid_snapshot_send", 2942),
];

static IO_BY_NAME: LazyLock<HashMap<&'static str, u32>> =
    LazyLock::new(|| IO_FUNCTIONS.iter().copied().collect());

/// The OID of an input or output function, or 0 if it does not exist.
pub fn io_function(name: &str) -> Datum {
    Datum::Oid(IO_BY_NAME.get(name).copied().unwrap_or(0))
}

/// A function of any kind, for pg_proc.
pub struct Proc {
    /// OID.
    pub oid: u32,
    /// Name.
    pub name: &'static str,
    /// OIDs of parameter types.
    pub args: Vec<u32>,
    /// The last parameter may be repeated.
    pub variadic: bool,
    /// OID of the result type.
    pub result: u32,
    /// Output columns of a set-returning function.
    pub columns: &'static [(&'static str, ReturnType)],
    /// f (function), a (aggregate), w (window function)
    pub kind: char,
    /// Returns a set.
    pub set: bool,
    /// Returns NULL if an argument is NULL.
    pub strict: bool,
    /// Volatility.
    pub volatility: Volatility,
}

fn argument(arg: ArgType) -> u32 {
    match arg {
        ArgType::Exact(ty) => ty.oid(),
        ArgType::AnyElement => ANY_ELEMENT,
        ArgType::AnyArray => ANY_ARRAY,
        ArgType::AnyNonArray => ANY_NON_ARRAY,
        ArgType::AnyEnum => ANY_ENUM,
        ArgType::AnyRange => ANY_RANGE,
        ArgType::AnyMultirange => ANY_MULTIRANGE,
        ArgType::Any => ANY,
    }
}

fn result(ret: ReturnType) -> u32 {
    match ret {
        ReturnType::Exact(ty) => ty.oid(),
        ReturnType::AnyElement => ANY_ELEMENT,
        ReturnType::AnyArray => ANY_ARRAY,
        ReturnType::AnyRange => ANY_RANGE,
        ReturnType::AnyMultirange => ANY_MULTIRANGE,
    }
}

/// The functions that PostgreSQL declares with anycompatible and anycompatiblearray, such as array_append. The registry
/// does not distinguish these types from anyelement and anyarray.
const COMPATIBLE: [u32; 11] = [378, 379, 383, 3108, 3111, 3167, 3168, 3218, 3277, 3278, 3279];

/// The type of a parameter or result of a function, as PostgreSQL declares it.
fn declared(function: u32, ty: u32) -> u32 {
    match ty {
        ANY_ELEMENT if COMPATIBLE.contains(&function) => ANY_COMPATIBLE,
        ANY_ARRAY if COMPATIBLE.contains(&function) => ANY_COMPATIBLE_ARRAY,
        other => other,
    }
}

/// The type of a variadic parameter is an array.
fn arguments(args: &[ArgType], variadic: bool) -> Vec<u32> {
    let mut out: Vec<u32> = args.iter().map(|arg| argument(*arg)).collect();
    if let (true, Some(last), Some(ArgType::Exact(ty))) = (variadic, out.last_mut(), args.last()) {
        *last = ty.array_of().map_or(*last, Type::oid);
    }
    out
}

/// All functions with an OID, ordered by OID.
pub static PROCS: LazyLock<Vec<Proc>> = LazyLock::new(|| {
    let scalar = all_functions()
        .iter()
        .chain(&sql::EXACTLY_ONCE_FUNCTIONS)
        .chain(&sql::EXTENSION_FUNCTIONS)
        .chain(&sql::MESSAGE_FUNCTIONS)
        .chain(&sql::PIN_FUNCTIONS)
        .chain(sql::COUNTER_FUNCTIONS)
        .chain(sql::REPLICATION_FUNCTIONS)
        .map(|f| Proc {
            oid: f.oid,
            name: f.name,
            args: arguments(f.args, f.variadic),
            variadic: f.variadic,
            result: result(f.ret),
            columns: &[],
            kind: 'f',
            set: false,
            strict: f.strict,
            volatility: f.volatility,
        });
    let sets =
        all_set_functions().iter().chain(sql::SET_FUNCTIONS).chain(sql::REPLICATION_SET_FUNCTIONS).map(|f| {
            Proc {
                oid: f.oid,
                name: f.name,
                args: arguments(f.args, f.variadic),
                variadic: f.variadic,
                result: match f.columns {
                    [(_, only)] => result(*only),
                    _ => Type::Record.oid(),
                },
                columns: if f.columns.len() > 1 { f.columns } else { &[] },
                kind: 'f',
                set: true,
                strict: f.strict,
                volatility: f.volatility,
            }
        });
    let plain = |oid, name, args: &[ArgType], ret, kind| Proc {
        oid,
        name,
        args: arguments(args, false),
        variadic: false,
        result: result(ret),
        columns: &[],
        kind,
        set: false,
        strict: false,
        volatility: Volatility::Immutable,
    };
    let aggregates = all_aggregates()
        .iter()
        .map(|f| Proc { variadic: f.is_hypothetical(), ..plain(f.oid, f.name, f.args, f.ret, 'a') });
    let windows = WINDOW_FUNCTIONS.iter().map(|f| plain(f.oid, f.name, f.args, f.ret, 'w'));
    let io =
        IO_FUNCTIONS.iter().chain(catalog::ESTIMATORS).filter(|(name, _)| functions(name).is_empty()).map(
            |(name, oid)| Proc {
                oid: *oid,
                name,
                args: vec![INTERNAL],
                variadic: false,
                result: INTERNAL,
                columns: &[],
                kind: 'f',
                set: false,
                strict: true,
                volatility: Volatility::Immutable,
            },
        );
    let mut all: Vec<Proc> =
        scalar.chain(sets).chain(aggregates).chain(windows).chain(io).filter(|proc| proc.oid != 0).collect();
    all.sort_by_key(|proc| proc.oid);
    all.dedup_by_key(|proc| proc.oid);
    for proc in &mut all {
        for ty in proc.args.iter_mut().chain([&mut proc.result]) {
            *ty = declared(proc.oid, *ty);
        }
    }
    all
});

/// A function by its OID.
pub fn proc_by_oid(oid: u32) -> Option<&'static Proc> {
    let at = PROCS.binary_search_by_key(&oid, |proc| proc.oid).ok()?;
    PROCS.get(at)
}

/// The OID, name and parameter types of each built-in function of this name.
pub fn functions_named(name: &str) -> Vec<(u32, &'static str, Vec<u32>)> {
    PROCS
        .iter()
        .filter(|proc| proc.name == name)
        .map(|proc| (proc.oid, proc.name, proc.args.clone()))
        .collect()
}

/// The name of the built-in function with this OID.
pub fn function_name(oid: u32) -> Option<&'static str> {
    proc_by_oid(oid).map(|proc| proc.name)
}

fn oids(items: impl IntoIterator<Item = u32>) -> Vec<Datum> {
    items.into_iter().map(Datum::Oid).collect()
}

/// The lower bound of an oidvector is 0.
pub(super) fn oid_vector(items: &[u32]) -> Datum {
    let mut array = datum::value::Array::new(Type::Oid, oids(items.iter().copied()));
    array.lower = 0;
    Datum::Array(std::sync::Arc::new(array))
}

fn pg_proc(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_PROC);
    for p in
        PROCS.iter().filter(|p| ctx.keys.admit_oid("oid", p.oid) && ctx.keys.admit_name("proname", p.name))
    {
        if !ctx.catalog.compatibility.is_18() && sql_eval::functions::postgres18::contains(p.oid) {
            continue;
        }
        let schema = super::extensions::schema_of(ctx.catalog, p.oid);
        let Some(schema) = schema.filter(|id| ctx.keys.admit_oid("pronamespace", id.0)) else { continue };
        let variadic = match (p.variadic, p.args.last()) {
            (true, Some(&ANY)) => ANY,
            (true, Some(last)) => Type::from_oid(*last).and_then(Type::element).map_or(ANY, Type::oid),
            _ => 0,
        };
        let mut row = vec![
            ("oid", Datum::Oid(p.oid)),
            ("proname", text(p.name)),
            ("pronamespace", oid(schema)),
            ("proowner", oid(system::ROOT)),
            ("prolang", Datum::Oid(12)),
            ("procost", Datum::Float4(1.0)),
            ("prorows", Datum::Float4(if p.set { 1000.0 } else { 0.0 })),
            ("provariadic", Datum::Oid(variadic)),
            ("prokind", text(p.kind.to_string())),
            ("proisstrict", Datum::Bool(p.strict)),
            ("proretset", Datum::Bool(p.set)),
            (
                "provolatile",
                text(match p.volatility {
                    Volatility::Immutable => "i",
                    Volatility::Stable => "s",
                    Volatility::Volatile => "v",
                }),
            ),
            ("proparallel", text("s")),
            ("pronargs", Datum::Int2(p.args.len() as i16)),
            ("prorettype", Datum::Oid(p.result)),
            ("proargtypes", oid_vector(&p.args)),
            ("prosrc", text(p.name)),
            ("proacl", super::acl::of_object(ctx.catalog, Object::function(p.oid, p.name).id)),
        ];
        if !p.columns.is_empty() {
            let types = p.args.iter().copied().chain(p.columns.iter().map(|(_, ret)| result(*ret)));
            let modes = p.args.iter().map(|_| "i").chain(p.columns.iter().map(|_| "o"));
            let names = p.args.iter().map(|_| "").chain(p.columns.iter().map(|(name, _)| *name));
            row.extend([
                ("proallargtypes", Datum::array(Type::Oid, oids(types))),
                ("proargmodes", Datum::array(Type::Char, modes.map(text).collect())),
                ("proargnames", Datum::array(Type::Text, names.map(text).collect())),
            ]);
        } else if p.variadic {
            let last = p.args.len().saturating_sub(1);
            let modes = (0..p.args.len()).map(|i| text(if i == last { "v" } else { "i" }));
            row.extend([
                ("proallargtypes", Datum::array(Type::Oid, oids(p.args.iter().copied()))),
                ("proargmodes", Datum::array(Type::Char, modes.collect())),
            ]);
        }
        rows.push(row);
    }
    super::routines::pg_proc(ctx, &mut rows);
    Ok(rows.done())
}

fn aggregate(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_AGGREGATE);
    for f in all_aggregates() {
        let (kind, direct) = match (f.is_hypothetical(), f.is_ordered_set()) {
            (true, _) => ("h", 1),
            (_, true) => ("o", f.args.len().saturating_sub(1)),
            _ => ("n", 0),
        };
        rows.push([
            ("aggfnoid", Datum::Oid(f.oid)),
            ("aggkind", text(kind)),
            ("aggnumdirectargs", Datum::Int2(direct as i16)),
            ("aggfinalmodify", text("r")),
            ("aggmfinalmodify", text("r")),
            ("aggtranstype", Datum::Oid(INTERNAL)),
        ]);
    }
    super::routines::pg_aggregate(ctx, &mut rows);
    Ok(rows.done())
}

/// `oprleft` and `oprright` of a built-in operator.
pub(super) fn operands(operator: &sql_eval::function::Operator) -> [u32; 2] {
    [operator.left.map_or(0, argument), argument(operator.right)]
        .map(|ty| declared(operator.function.oid, ty))
}

fn operator(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_OPERATOR);
    let sides = |o: &sql_eval::function::Operator| (o.left.map_or(0, argument), argument(o.right));
    let by_sides: HashMap<(&str, u32, u32), u32> = all_operators()
        .iter()
        .map(|o| {
            let (left, right) = sides(o);
            ((o.symbol, left, right), o.oid)
        })
        .collect();
    for o in all_operators() {
        let Some(schema) = super::extensions::schema_of(ctx.catalog, o.oid) else { continue };
        let (left, right) = sides(o);
        let find = |symbol: Option<&'static str>, left: u32, right: u32| {
            symbol.and_then(|symbol| by_sides.get(&(symbol, left, right))).copied().unwrap_or(0)
        };
        let equality = o.function.comparison == Some(sql_eval::function::Comparison::Eq);
        rows.push([
            ("oid", Datum::Oid(o.oid)),
            ("oprname", text(o.symbol)),
            ("oprnamespace", oid(schema)),
            ("oprowner", oid(system::ROOT)),
            ("oprkind", text(if o.left.is_some() { "b" } else { "l" })),
            ("oprcanmerge", Datum::Bool(equality)),
            ("oprcanhash", Datum::Bool(equality)),
            ("oprleft", Datum::Oid(operands(o)[0])),
            ("oprright", Datum::Oid(operands(o)[1])),
            ("oprresult", Datum::Oid(declared(o.function.oid, result(o.function.ret)))),
            ("oprcom", Datum::Oid(find(o.commutator, right, left))),
            ("oprnegate", Datum::Oid(find(o.negator, left, right))),
            ("oprcode", Datum::Oid(o.function.oid)),
        ]);
    }
    super::auxiliaries::pg_operator(ctx, &mut rows);
    Ok(rows.done())
}

fn cast(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_CAST);
    let core = CASTS.iter().map(|(from, to, context, _, same)| (from, to, context, same));
    // A domain has no rows.
    let is_shown =
        |cast: &&datum::builtin::Cast| ![cast.from, cast.to].contains(&datum::extensions::cube::earth::TYPE);
    let builtin = datum::builtin::all_casts()
        .filter(is_shown)
        .map(|cast| (&cast.from, &cast.to, &cast.context, &false));
    for (number, (from, to, context, same)) in (10_000..).zip(core.chain(builtin)) {
        // The function with the name of the target type, as in PostgreSQL. Casts without such a function use text
        // formats.
        let function = functions(to.facts().name)
            .iter()
            .filter(|f| f.args.first() == Some(&ArgType::Exact(*from)) && f.oid != 0)
            // The functions that cast to bit also take the length.
            .find(|f| f.args.len() == 1 || matches!(to, Type::Builtin(_)))
            .map_or(0, |f| f.oid);
        let method = match (same, function) {
            (true, _) => "b",
            (false, 0) => "i",
            (false, _) => "f",
        };
        rows.push([
            ("oid", Datum::Oid(number)),
            ("castsource", Datum::Oid(from.oid())),
            ("casttarget", Datum::Oid(to.oid())),
            ("castfunc", Datum::Oid(if *same { 0 } else { function })),
            ("castcontext", context_letter(*context)),
            ("castmethod", text(method)),
        ]);
    }
    super::auxiliaries::pg_cast(ctx, &mut rows);
    Ok(rows.done())
}

pub(super) fn context_letter(context: CastContext) -> Datum {
    text(match context {
        CastContext::Explicit => "e",
        CastContext::Assignment => "a",
        CastContext::Implicit => "i",
    })
}
