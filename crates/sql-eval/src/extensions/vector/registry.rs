//! The table of pgvector's functions, operators and aggregates. The OIDs from 15,170 on belong to its types.

use datum::builtin::Builtin;
use datum::types::Type;
use datum::volatility::Volatility::Immutable;

use super::{arithmetic, bits, distance};
use crate::aggregate::{AggregateFunction, AggregateKind};
use crate::builtin::Part;
use crate::function::ArgType::{self, Exact};
use crate::function::{Comparison, Function};
use crate::functions::compare;
use crate::functions::declare::{INT, behind, comparison, f, returns};
use crate::functions::registry::{OperatorRow, o};

/// What pgvector adds to the registry.
pub(crate) static PART: Part =
    Part { functions: FUNCTIONS, operators: OPERATORS, sets: &[], aggregates: AGGREGATES };

const DOUBLE: ArgType = Exact(Type::Float8);
const BIT: ArgType = Exact(Type::Builtin(Builtin::Bit));
const VECTOR: ArgType = Exact(Type::Builtin(Builtin::Vector));
const HALFVEC: ArgType = Exact(Type::Builtin(Builtin::Halfvec));
const SPARSEVEC: ArgType = Exact(Type::Builtin(Builtin::Sparsevec));

#[rustfmt::skip]
static FUNCTIONS: &[Function] = &[
    comparison("vector_lt", 15000, &[VECTOR, VECTOR], Comparison::Lt, compare::lt),
    comparison("vector_le", 15001, &[VECTOR, VECTOR], Comparison::Le, compare::le),
    comparison("vector_eq", 15002, &[VECTOR, VECTOR], Comparison::Eq, compare::eq),
    comparison("vector_ne", 15003, &[VECTOR, VECTOR], Comparison::Ne, compare::ne),
    comparison("vector_ge", 15004, &[VECTOR, VECTOR], Comparison::Ge, compare::ge),
    comparison("vector_gt", 15005, &[VECTOR, VECTOR], Comparison::Gt, compare::gt),
    f("vector_cmp", 15006, &[VECTOR, VECTOR], INT, Immutable, arithmetic::order),
    behind("<->", f("l2_distance", 15007, &[VECTOR, VECTOR], DOUBLE, Immutable, distance::l2)),
    behind("<#>", f("vector_negative_inner_product", 15008, &[VECTOR, VECTOR], DOUBLE, Immutable, distance::negative_inner_product)),
    behind("<=>", f("cosine_distance", 15009, &[VECTOR, VECTOR], DOUBLE, Immutable, distance::cosine)),
    behind("<+>", f("l1_distance", 15010, &[VECTOR, VECTOR], DOUBLE, Immutable, distance::l1)),
    f("inner_product", 15011, &[VECTOR, VECTOR], DOUBLE, Immutable, distance::inner_product),
    f("vector_l2_squared_distance", 15012, &[VECTOR, VECTOR], DOUBLE, Immutable, distance::l2_squared),
    f("vector_norm", 15013, &[VECTOR], DOUBLE, Immutable, arithmetic::norm),
    f("l2_normalize", 15014, &[VECTOR], VECTOR, Immutable, arithmetic::normalize),
    f("vector_spherical_distance", 15015, &[VECTOR, VECTOR], DOUBLE, Immutable, distance::spherical),
    f("vector_dims", 15016, &[VECTOR], INT, Immutable, arithmetic::dimensions),
    f("binary_quantize", 15017, &[VECTOR], BIT, Immutable, arithmetic::quantize),
    f("subvector", 15018, &[VECTOR, INT, INT], VECTOR, Immutable, arithmetic::subvector),
    behind("+", f("vector_add", 15019, &[VECTOR, VECTOR], VECTOR, Immutable, arithmetic::add)),
    behind("-", f("vector_sub", 15020, &[VECTOR, VECTOR], VECTOR, Immutable, arithmetic::subtract)),
    behind("*", f("vector_mul", 15021, &[VECTOR, VECTOR], VECTOR, Immutable, arithmetic::multiply)),
    behind("||", f("vector_concat", 15022, &[VECTOR, VECTOR], VECTOR, Immutable, arithmetic::concat)),
    comparison("halfvec_lt", 15035, &[HALFVEC, HALFVEC], Comparison::Lt, compare::lt),
    comparison("halfvec_le", 15036, &[HALFVEC, HALFVEC], Comparison::Le, compare::le),
    comparison("halfvec_eq", 15037, &[HALFVEC, HALFVEC], Comparison::Eq, compare::eq),
    comparison("halfvec_ne", 15038, &[HALFVEC, HALFVEC], Comparison::Ne, compare::ne),
    comparison("halfvec_ge", 15039, &[HALFVEC, HALFVEC], Comparison::Ge, compare::ge),
    comparison("halfvec_gt", 15040, &[HALFVEC, HALFVEC], Comparison::Gt, compare::gt),
    f("halfvec_cmp", 15041, &[HALFVEC, HALFVEC], INT, Immutable, arithmetic::order),
    behind("<->", f("l2_distance", 15042, &[HALFVEC, HALFVEC], DOUBLE, Immutable, distance::l2)),
    behind("<#>", f("halfvec_negative_inner_product", 15043, &[HALFVEC, HALFVEC], DOUBLE, Immutable, distance::negative_inner_product)),
    behind("<=>", f("cosine_distance", 15044, &[HALFVEC, HALFVEC], DOUBLE, Immutable, distance::cosine)),
    behind("<+>", f("l1_distance", 15045, &[HALFVEC, HALFVEC], DOUBLE, Immutable, distance::l1)),
    f("inner_product", 15046, &[HALFVEC, HALFVEC], DOUBLE, Immutable, distance::inner_product),
    f("halfvec_l2_squared_distance", 15047, &[HALFVEC, HALFVEC], DOUBLE, Immutable, distance::l2_squared),
    f("l2_norm", 15048, &[HALFVEC], DOUBLE, Immutable, arithmetic::norm),
    f("l2_normalize", 15049, &[HALFVEC], HALFVEC, Immutable, arithmetic::normalize),
    f("halfvec_spherical_distance", 15050, &[HALFVEC, HALFVEC], DOUBLE, Immutable, distance::spherical),
    f("vector_dims", 15051, &[HALFVEC], INT, Immutable, arithmetic::dimensions),
    f("binary_quantize", 15052, &[HALFVEC], BIT, Immutable, arithmetic::quantize),
    f("subvector", 15053, &[HALFVEC, INT, INT], HALFVEC, Immutable, arithmetic::subvector),
    behind("+", f("halfvec_add", 15054, &[HALFVEC, HALFVEC], HALFVEC, Immutable, arithmetic::add)),
    behind("-", f("halfvec_sub", 15055, &[HALFVEC, HALFVEC], HALFVEC, Immutable, arithmetic::subtract)),
    behind("*", f("halfvec_mul", 15056, &[HALFVEC, HALFVEC], HALFVEC, Immutable, arithmetic::multiply)),
    behind("||", f("halfvec_concat", 15057, &[HALFVEC, HALFVEC], HALFVEC, Immutable, arithmetic::concat)),
    comparison("sparsevec_lt", 15070, &[SPARSEVEC, SPARSEVEC], Comparison::Lt, compare::lt),
    comparison("sparsevec_le", 15071, &[SPARSEVEC, SPARSEVEC], Comparison::Le, compare::le),
    comparison("sparsevec_eq", 15072, &[SPARSEVEC, SPARSEVEC], Comparison::Eq, compare::eq),
    comparison("sparsevec_ne", 15073, &[SPARSEVEC, SPARSEVEC], Comparison::Ne, compare::ne),
    comparison("sparsevec_ge", 15074, &[SPARSEVEC, SPARSEVEC], Comparison::Ge, compare::ge),
    comparison("sparsevec_gt", 15075, &[SPARSEVEC, SPARSEVEC], Comparison::Gt, compare::gt),
    f("sparsevec_cmp", 15076, &[SPARSEVEC, SPARSEVEC], INT, Immutable, arithmetic::order),
    behind("<->", f("l2_distance", 15077, &[SPARSEVEC, SPARSEVEC], DOUBLE, Immutable, distance::l2)),
    behind("<#>", f("sparsevec_negative_inner_product", 15078, &[SPARSEVEC, SPARSEVEC], DOUBLE, Immutable, distance::negative_inner_product)),
    behind("<=>", f("cosine_distance", 15079, &[SPARSEVEC, SPARSEVEC], DOUBLE, Immutable, distance::cosine)),
    behind("<+>", f("l1_distance", 15080, &[SPARSEVEC, SPARSEVEC], DOUBLE, Immutable, distance::l1)),
    f("inner_product", 15081, &[SPARSEVEC, SPARSEVEC], DOUBLE, Immutable, distance::inner_product),
    f("sparsevec_l2_squared_distance", 15082, &[SPARSEVEC, SPARSEVEC], DOUBLE, Immutable, distance::l2_squared),
    f("l2_norm", 15083, &[SPARSEVEC], DOUBLE, Immutable, arithmetic::sparse_norm),
    f("l2_normalize", 15084, &[SPARSEVEC], SPARSEVEC, Immutable, arithmetic::sparse_normalize),
    behind("<~>", f("hamming_distance", 15100, &[BIT, BIT], DOUBLE, Immutable, bits::hamming)),
    behind("<%>", f("jaccard_distance", 15101, &[BIT, BIT], DOUBLE, Immutable, bits::jaccard)),
];

#[rustfmt::skip]
static OPERATORS: &[OperatorRow] = &[
    o("<", 15120, 15000, ">", ">="),
    o("<=", 15121, 15001, ">=", ">"),
    o("=", 15122, 15002, "=", "<>"),
    o("<>", 15123, 15003, "<>", "="),
    o(">=", 15124, 15004, "<=", "<"),
    o(">", 15125, 15005, "<", "<="),
    o("<->", 15126, 15007, "<->", ""),
    o("<#>", 15127, 15008, "<#>", ""),
    o("<=>", 15128, 15009, "<=>", ""),
    o("<+>", 15129, 15010, "<+>", ""),
    o("+", 15130, 15019, "+", ""),
    o("-", 15131, 15020, "", ""),
    o("*", 15132, 15021, "*", ""),
    o("||", 15133, 15022, "", ""),
    o("<", 15134, 15035, ">", ">="),
    o("<=", 15135, 15036, ">=", ">"),
    o("=", 15136, 15037, "=", "<>"),
    o("<>", 15137, 15038, "<>", "="),
    o(">=", 15138, 15039, "<=", "<"),
    o(">", 15139, 15040, "<", "<="),
    o("<->", 15140, 15042, "<->", ""),
    o("<#>", 15141, 15043, "<#>", ""),
    o("<=>", 15142, 15044, "<=>", ""),
    o("<+>", 15143, 15045, "<+>", ""),
    o("+", 15144, 15054, "+", ""),
    o("-", 15145, 15055, "", ""),
    o("*", 15146, 15056, "*", ""),
    o("||", 15147, 15057, "", ""),
    o("<", 15148, 15070, ">", ">="),
    o("<=", 15149, 15071, ">=", ">"),
    o("=", 15150, 15072, "=", "<>"),
    o("<>", 15151, 15073, "<>", "="),
    o(">=", 15152, 15074, "<=", "<"),
    o(">", 15153, 15075, "<", "<="),
    o("<->", 15154, 15077, "<->", ""),
    o("<#>", 15155, 15078, "<#>", ""),
    o("<=>", 15156, 15079, "<=>", ""),
    o("<+>", 15157, 15080, "<+>", ""),
    o("<~>", 15158, 15100, "<~>", ""),
    o("<%>", 15159, 15101, "<%>", ""),
];

#[rustfmt::skip]
static AGGREGATES: &[AggregateFunction] = &[
    AggregateFunction { name: "avg", oid: 15110, args: &[VECTOR], ret: returns(VECTOR), partial: true, kind: AggregateKind::AvgVector(Builtin::Vector) },
    AggregateFunction { name: "sum", oid: 15111, args: &[VECTOR], ret: returns(VECTOR), partial: true, kind: AggregateKind::Combine },
    AggregateFunction { name: "avg", oid: 15112, args: &[HALFVEC], ret: returns(HALFVEC), partial: true, kind: AggregateKind::AvgVector(Builtin::Halfvec) },
    AggregateFunction { name: "sum", oid: 15113, args: &[HALFVEC], ret: returns(HALFVEC), partial: true, kind: AggregateKind::Combine },
];
