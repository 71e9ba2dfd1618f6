//! The functions, operators and aggregates of the types in [`crate::builtin`].
//!
//! Made by `testdata/builtins.py` from the catalog of a PostgreSQL 15; not to be edited.

use super::{Builtin as B, Part};
use crate::aggregate::{AggregateFunction, AggregateKind};
use crate::function::ArgType::Exact;
use crate::function::Comparison::{Eq, Ge, Gt, Le, Lt, Ne};
use crate::function::ReturnType::Exact as Returns;
use crate::function::Volatility::Immutable;
use crate::functions::registry::Code::Plain;
use crate::functions::registry::{f, o};
use crate::functions::{compare, misc};
use crate::types::Type::{self, Builtin};

#[rustfmt::skip]
pub(super) static PART: Part = Part {
    functions: &[
        f("abbrev", 598, &[Exact(Builtin(B::Inet))], false, Returns(Type::Text), true, Immutable, Plain(super::inet::inet_abbrev), None, None),
        f("abbrev", 599, &[Exact(Builtin(B::Cidr))], false, Returns(Type::Text), true, Immutable, Plain(super::inet::cidr_abbrev), None, None),
        f("broadcast", 698, &[Exact(Builtin(B::Inet))], false, Returns(Builtin(B::Inet)), true, Immutable, Plain(super::inet::network_broadcast), None, None),
        f("cidr", 1715, &[Exact(Builtin(B::Inet))], false, Returns(Builtin(B::Cidr)), true, Immutable, Plain(super::inet::inet_to_cidr), None, None),
        f("family", 711, &[Exact(Builtin(B::Inet))], false, Returns(Type::Int4), true, Immutable, Plain(super::inet::network_family), None, None),
        f("host", 699, &[Exact(Builtin(B::Inet))], false, Returns(Type::Text), true, Immutable, Plain(super::inet::network_host), None, None),
        f("hostmask", 1362, &[Exact(Builtin(B::Inet))], false, Returns(Builtin(B::Inet)), true, Immutable, Plain(super::inet::network_hostmask), None, None),
        f("inet_merge", 4063, &[Exact(Builtin(B::Inet)), Exact(Builtin(B::Inet))], false, Returns(Builtin(B::Cidr)), true, Immutable, Plain(super::inet::inet_merge), None, None),
        f("inet_same_family", 4071, &[Exact(Builtin(B::Inet)), Exact(Builtin(B::Inet))], false, Returns(Type::Bool), true, Immutable, Plain(super::inet::inet_same_family), None, None),
        f("inetand", 2628, &[Exact(Builtin(B::Inet)), Exact(Builtin(B::Inet))], false, Returns(Builtin(B::Inet)), true, Immutable, Plain(super::inet::inetand), None, Some("&")),
        f("inetmi", 2633, &[Exact(Builtin(B::Inet)), Exact(Builtin(B::Inet))], false, Returns(Type::Int8), true, Immutable, Plain(super::inet::inetmi), None, Some("-")),
        f("inetmi_int8", 2632, &[Exact(Builtin(B::Inet)), Exact(Type::Int8)], false, Returns(Builtin(B::Inet)), true, Immutable, Plain(super::inet::inetmi_int8), None, Some("-")),
        f("inetnot", 2627, &[Exact(Builtin(B::Inet))], false, Returns(Builtin(B::Inet)), true, Immutable, Plain(super::inet::inetnot), None, Some("~")),
        f("inetor", 2629, &[Exact(Builtin(B::Inet)), Exact(Builtin(B::Inet))], false, Returns(Builtin(B::Inet)), true, Immutable, Plain(super::inet::inetor), None, Some("|")),
        f("inetpl", 2630, &[Exact(Builtin(B::Inet)), Exact(Type::Int8)], false, Returns(Builtin(B::Inet)), true, Immutable, Plain(super::inet::inetpl), None, Some("+")),
        f("masklen", 697, &[Exact(Builtin(B::Inet))], false, Returns(Type::Int4), true, Immutable, Plain(super::inet::network_masklen), None, None),
        f("netmask", 696, &[Exact(Builtin(B::Inet))], false, Returns(Builtin(B::Inet)), true, Immutable, Plain(super::inet::network_netmask), None, None),
        f("network", 683, &[Exact(Builtin(B::Inet))], false, Returns(Builtin(B::Cidr)), true, Immutable, Plain(super::inet::network_network), None, None),
        f("network_cmp", 926, &[Exact(Builtin(B::Inet)), Exact(Builtin(B::Inet))], false, Returns(Type::Int4), true, Immutable, Plain(misc::cmp), None, None),
        f("network_eq", 920, &[Exact(Builtin(B::Inet)), Exact(Builtin(B::Inet))], false, Returns(Type::Bool), true, Immutable, Plain(compare::eq), Some(Eq), Some("=")),
        f("network_ge", 924, &[Exact(Builtin(B::Inet)), Exact(Builtin(B::Inet))], false, Returns(Type::Bool), true, Immutable, Plain(compare::ge), Some(Ge), Some(">=")),
        f("network_gt", 923, &[Exact(Builtin(B::Inet)), Exact(Builtin(B::Inet))], false, Returns(Type::Bool), true, Immutable, Plain(compare::gt), Some(Gt), Some(">")),
        f("network_larger", 3562, &[Exact(Builtin(B::Inet)), Exact(Builtin(B::Inet))], false, Returns(Builtin(B::Inet)), true, Immutable, Plain(misc::larger), None, None),
        f("network_le", 922, &[Exact(Builtin(B::Inet)), Exact(Builtin(B::Inet))], false, Returns(Type::Bool), true, Immutable, Plain(compare::le), Some(Le), Some("<=")),
        f("network_lt", 921, &[Exact(Builtin(B::Inet)), Exact(Builtin(B::Inet))], false, Returns(Type::Bool), true, Immutable, Plain(compare::lt), Some(Lt), Some("<")),
        f("network_ne", 925, &[Exact(Builtin(B::Inet)), Exact(Builtin(B::Inet))], false, Returns(Type::Bool), true, Immutable, Plain(compare::ne), Some(Ne), Some("<>")),
        f("network_overlap", 3551, &[Exact(Builtin(B::Inet)), Exact(Builtin(B::Inet))], false, Returns(Type::Bool), true, Immutable, Plain(super::inet::network_overlap), None, Some("&&")),
        f("network_smaller", 3563, &[Exact(Builtin(B::Inet)), Exact(Builtin(B::Inet))], false, Returns(Builtin(B::Inet)), true, Immutable, Plain(misc::smaller), None, None),
        f("network_sub", 927, &[Exact(Builtin(B::Inet)), Exact(Builtin(B::Inet))], false, Returns(Type::Bool), true, Immutable, Plain(super::inet::network_sub), None, Some("<<")),
        f("network_subeq", 928, &[Exact(Builtin(B::Inet)), Exact(Builtin(B::Inet))], false, Returns(Type::Bool), true, Immutable, Plain(super::inet::network_subeq), None, Some("<<=")),
        f("network_sup", 929, &[Exact(Builtin(B::Inet)), Exact(Builtin(B::Inet))], false, Returns(Type::Bool), true, Immutable, Plain(super::inet::network_sup), None, Some(">>")),
        f("network_supeq", 930, &[Exact(Builtin(B::Inet)), Exact(Builtin(B::Inet))], false, Returns(Type::Bool), true, Immutable, Plain(super::inet::network_supeq), None, Some(">>=")),
        f("set_masklen", 605, &[Exact(Builtin(B::Inet)), Exact(Type::Int4)], false, Returns(Builtin(B::Inet)), true, Immutable, Plain(super::inet::inet_set_masklen), None, None),
        f("set_masklen", 635, &[Exact(Builtin(B::Cidr)), Exact(Type::Int4)], false, Returns(Builtin(B::Cidr)), true, Immutable, Plain(super::inet::cidr_set_masklen), None, None),
        f("text", 730, &[Exact(Builtin(B::Inet))], false, Returns(Type::Text), true, Immutable, Plain(super::inet::network_show), None, None),
    ],
    operators: &[
        o("&", 2635, 2628, "", ""),
        o("-", 2640, 2633, "", ""),
        o("-", 2639, 2632, "", ""),
        o("~", 2634, 2627, "", ""),
        o("|", 2636, 2629, "", ""),
        o("+", 2637, 2630, "+", ""),
        o("=", 1201, 920, "=", "<>"),
        o(">=", 1206, 924, "<=", "<"),
        o(">", 1205, 923, "<", "<="),
        o("<=", 1204, 922, ">=", ">"),
        o("<", 1203, 921, ">", ">="),
        o("<>", 1202, 925, "<>", "="),
        o("&&", 3552, 3551, "&&", ""),
        o("<<", 931, 927, ">>", ""),
        o("<<=", 932, 928, ">>=", ""),
        o(">>", 933, 929, "<<", ""),
        o(">>=", 934, 930, "<<=", ""),
    ],
    sets: &[
    ],
    aggregates: &[
        AggregateFunction { name: "max", oid: 3564, args: &[Exact(Builtin(B::Inet))], ret: Returns(Builtin(B::Inet)), partial: true, kind: AggregateKind::Max },
        AggregateFunction { name: "min", oid: 3565, args: &[Exact(Builtin(B::Inet))], ret: Returns(Builtin(B::Inet)), partial: true, kind: AggregateKind::Min },
    ],
};
