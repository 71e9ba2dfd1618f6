//! The table of the functions and operators of cube and earthdistance. The OIDs from 15,590 to 15,599 belong to the
//! type cube and its operator classes.

use datum::builtin::Builtin;
use datum::extensions::cube;
use datum::types::Type;
use datum::volatility::Volatility::Immutable;

use super::earth;
use crate::builtin::Part;
use crate::function::ArgType::{self, Exact};
use crate::function::{Comparison, Function};
use crate::functions::compare;
use crate::functions::declare::{BOOL, INT, behind, comparison, f, lax};
use crate::functions::registry::{OperatorRow, o};
use crate::functions::type_io::{PLAIN, output, read, send};

/// What the two extensions add to the registry.
pub(crate) static PART: Part =
    Part { functions: FUNCTIONS, operators: OPERATORS, sets: &[], aggregates: &[] };

const CUBE: ArgType = Exact(cube::TYPE);
const EARTH: ArgType = Exact(cube::earth::TYPE);
const DOUBLE: ArgType = Exact(Type::Float8);
const DOUBLES: ArgType = Exact(Type::Array(&Type::Float8));
const INTS: ArgType = Exact(Type::Array(&Type::Int4));
const POINT: ArgType = Exact(Type::Builtin(Builtin::Point));

#[rustfmt::skip]
static FUNCTIONS: &[Function] = &[
    comparison("cube_lt", 15500, &[CUBE, CUBE], Comparison::Lt, compare::lt),
    comparison("cube_le", 15501, &[CUBE, CUBE], Comparison::Le, compare::le),
    comparison("cube_eq", 15502, &[CUBE, CUBE], Comparison::Eq, compare::eq),
    comparison("cube_ne", 15503, &[CUBE, CUBE], Comparison::Ne, compare::ne),
    comparison("cube_ge", 15504, &[CUBE, CUBE], Comparison::Ge, compare::ge),
    comparison("cube_gt", 15505, &[CUBE, CUBE], Comparison::Gt, compare::gt),
    f("cube_cmp", 15506, &[CUBE, CUBE], INT, Immutable, super::order),
    behind("@>", f("cube_contains", 15507, &[CUBE, CUBE], BOOL, Immutable, super::contains)),
    behind("<@", f("cube_contained", 15508, &[CUBE, CUBE], BOOL, Immutable, super::is_contained)),
    behind("&&", f("cube_overlap", 15509, &[CUBE, CUBE], BOOL, Immutable, super::overlaps)),
    behind("->", f("cube_coord", 15510, &[CUBE, INT], DOUBLE, Immutable, super::coordinate)),
    behind("~>", f("cube_coord_llur", 15511, &[CUBE, INT], DOUBLE, Immutable, super::end)),
    behind("<->", f("cube_distance", 15512, &[CUBE, CUBE], DOUBLE, Immutable, super::euclidean)),
    behind("<#>", f("distance_taxicab", 15513, &[CUBE, CUBE], DOUBLE, Immutable, super::taxicab)),
    behind("<=>", f("distance_chebyshev", 15514, &[CUBE, CUBE], DOUBLE, Immutable, super::chebyshev)),
    f("cube", 15515, &[DOUBLE], CUBE, Immutable, super::of_number),
    f("cube", 15516, &[DOUBLE, DOUBLE], CUBE, Immutable, super::of_numbers),
    f("cube", 15517, &[DOUBLES], CUBE, Immutable, super::of_array),
    f("cube", 15518, &[DOUBLES, DOUBLES], CUBE, Immutable, super::of_arrays),
    f("cube", 15519, &[CUBE, DOUBLE], CUBE, Immutable, super::with_number),
    f("cube", 15520, &[CUBE, DOUBLE, DOUBLE], CUBE, Immutable, super::with_numbers),
    f("cube_subset", 15521, &[CUBE, INTS], CUBE, Immutable, super::subset),
    f("cube_enlarge", 15522, &[CUBE, DOUBLE, INT], CUBE, Immutable, super::enlarge),
    f("cube_union", 15523, &[CUBE, CUBE], CUBE, Immutable, super::union),
    f("cube_inter", 15524, &[CUBE, CUBE], CUBE, Immutable, super::intersection),
    f("cube_dim", 15525, &[CUBE], INT, Immutable, super::dimensions),
    f("cube_is_point", 15526, &[CUBE], BOOL, Immutable, super::is_point),
    f("cube_size", 15527, &[CUBE], DOUBLE, Immutable, super::size),
    f("cube_ll_coord", 15528, &[CUBE, INT], DOUBLE, Immutable, super::lower),
    f("cube_ur_coord", 15529, &[CUBE, INT], DOUBLE, Immutable, super::upper),
    f("cube_in", 15590, PLAIN, CUBE, Immutable, |args, ctx| read(args, cube::TYPE, ctx)),
    output("cube_out", 15591, &[CUBE], Immutable),
    send("cube_send", 15593, &[CUBE], Immutable),

    lax(f("earth", 15600, &[], DOUBLE, Immutable, earth::radius)),
    f("sec_to_gc", 15601, &[DOUBLE], DOUBLE, Immutable, earth::secant_to_arc),
    f("gc_to_sec", 15602, &[DOUBLE], DOUBLE, Immutable, earth::arc_to_secant),
    f("ll_to_earth", 15603, &[DOUBLE, DOUBLE], EARTH, Immutable, earth::place),
    f("latitude", 15604, &[EARTH], DOUBLE, Immutable, earth::latitude),
    f("longitude", 15605, &[EARTH], DOUBLE, Immutable, earth::longitude),
    f("earth_distance", 15606, &[EARTH, EARTH], DOUBLE, Immutable, earth::distance),
    f("earth_box", 15607, &[EARTH, DOUBLE], CUBE, Immutable, earth::box_around),
    behind("<@>", f("geo_distance", 15608, &[POINT, POINT], DOUBLE, Immutable, earth::miles)),
];

#[rustfmt::skip]
static OPERATORS: &[OperatorRow] = &[
    o("<", 15560, 15500, ">", ">="),
    o("<=", 15561, 15501, ">=", ">"),
    o("=", 15562, 15502, "=", "<>"),
    o("<>", 15563, 15503, "<>", "="),
    o(">=", 15564, 15504, "<=", "<"),
    o(">", 15565, 15505, "<", "<="),
    o("@>", 15566, 15507, "<@", ""),
    o("<@", 15567, 15508, "@>", ""),
    o("&&", 15568, 15509, "&&", ""),
    o("->", 15569, 15510, "", ""),
    o("~>", 15570, 15511, "", ""),
    o("<->", 15571, 15512, "<->", ""),
    o("<#>", 15572, 15513, "<#>", ""),
    o("<=>", 15573, 15514, "<=>", ""),
    o("<@>", 15660, 15608, "<@>", ""),
];
