//! The table of the functions and operators of ltree. The OIDs from 15,480 on belong to its types.

use datum::builtin::Builtin;
use datum::types::Type;
use datum::volatility::Volatility::Immutable;

use crate::builtin::Part;
use crate::function::ArgType::{self, Exact};
use crate::function::{Comparison, Function};
use crate::functions::declare::{BOOL, INT, TEXT, behind, comparison, f};
use crate::functions::registry::{OperatorRow, o};
use crate::functions::type_io::{PLAIN, output, read, send};
use crate::functions::{compare, internal};

/// What ltree adds to the registry.
pub(crate) static PART: Part =
    Part { functions: FUNCTIONS, operators: OPERATORS, sets: &[], aggregates: &[] };

const BIGINT: ArgType = Exact(Type::Int8);
const LTREE: ArgType = Exact(Type::Builtin(Builtin::Ltree));
const LTREES: ArgType = Exact(Type::Array(&Type::Builtin(Builtin::Ltree)));
const LQUERY: ArgType = Exact(Type::Builtin(Builtin::Lquery));
const LQUERIES: ArgType = Exact(Type::Array(&Type::Builtin(Builtin::Lquery)));
const LTXTQUERY: ArgType = Exact(Type::Builtin(Builtin::Ltxtquery));

#[rustfmt::skip]
static FUNCTIONS: &[Function] = &[
    comparison("ltree_lt", 15300, &[LTREE, LTREE], Comparison::Lt, compare::lt),
    comparison("ltree_le", 15301, &[LTREE, LTREE], Comparison::Le, compare::le),
    comparison("ltree_eq", 15302, &[LTREE, LTREE], Comparison::Eq, compare::eq),
    comparison("ltree_ne", 15303, &[LTREE, LTREE], Comparison::Ne, compare::ne),
    comparison("ltree_ge", 15304, &[LTREE, LTREE], Comparison::Ge, compare::ge),
    comparison("ltree_gt", 15305, &[LTREE, LTREE], Comparison::Gt, compare::gt),
    f("ltree_cmp", 15306, &[LTREE, LTREE], INT, Immutable, super::order),
    f("hash_ltree", 15307, &[LTREE], INT, Immutable, internal::hash),
    f("hash_ltree_extended", 15308, &[LTREE, BIGINT], BIGINT, Immutable, internal::hash_extended),
    f("subltree", 15309, &[LTREE, INT, INT], LTREE, Immutable, super::subltree),
    f("subpath", 15310, &[LTREE, INT, INT], LTREE, Immutable, super::subpath),
    f("subpath", 15311, &[LTREE, INT], LTREE, Immutable, super::subpath_to_end),
    f("index", 15312, &[LTREE, LTREE], INT, Immutable, super::index),
    f("index", 15313, &[LTREE, LTREE, INT], INT, Immutable, super::index_from),
    f("nlevel", 15314, &[LTREE], INT, Immutable, super::nlevel),
    f("ltree2text", 15315, &[LTREE], TEXT, Immutable, super::to_text),
    f("text2ltree", 15316, &[TEXT], LTREE, Immutable, super::of_text),
    f("lca", 15317, &[LTREES], LTREE, Immutable, super::lca_of_array),
    f("lca", 15318, &[LTREE, LTREE], LTREE, Immutable, super::lca),
    f("lca", 15319, &[LTREE, LTREE, LTREE], LTREE, Immutable, super::lca),
    f("lca", 15320, &[LTREE, LTREE, LTREE, LTREE], LTREE, Immutable, super::lca),
    f("lca", 15321, &[LTREE, LTREE, LTREE, LTREE, LTREE], LTREE, Immutable, super::lca),
    f("lca", 15322, &[LTREE, LTREE, LTREE, LTREE, LTREE, LTREE], LTREE, Immutable, super::lca),
    f("lca", 15323, &[LTREE, LTREE, LTREE, LTREE, LTREE, LTREE, LTREE], LTREE, Immutable, super::lca),
    f("lca", 15324, &[LTREE, LTREE, LTREE, LTREE, LTREE, LTREE, LTREE, LTREE], LTREE, Immutable, super::lca),
    behind("||", f("ltree_addltree", 15325, &[LTREE, LTREE], LTREE, Immutable, super::concat)),
    behind("||", f("ltree_addtext", 15326, &[LTREE, TEXT], LTREE, Immutable, super::append_text)),
    behind("||", f("ltree_textadd", 15327, &[TEXT, LTREE], LTREE, Immutable, super::prepend_text)),
    behind("?@>", f("_ltree_extract_isparent", 15328, &[LTREES, LTREE], LTREE, Immutable, super::first_ancestor)),
    behind("?<@", f("_ltree_extract_risparent", 15329, &[LTREES, LTREE], LTREE, Immutable, super::first_descendant)),
    behind("?~", f("_ltq_extract_regex", 15330, &[LTREES, LQUERY], LTREE, Immutable, super::first_matching)),
    behind("?@", f("_ltxtq_extract_exec", 15331, &[LTREES, LTXTQUERY], LTREE, Immutable, super::first_satisfying)),
    behind("@>", f("ltree_isparent", 15332, &[LTREE, LTREE], BOOL, Immutable, super::is_ancestor)),
    behind("<@", f("ltree_risparent", 15333, &[LTREE, LTREE], BOOL, Immutable, super::is_descendant)),
    behind("@>", f("_ltree_isparent", 15334, &[LTREES, LTREE], BOOL, Immutable, super::is_ancestor)),
    behind("<@", f("_ltree_r_isparent", 15335, &[LTREE, LTREES], BOOL, Immutable, super::is_descendant)),
    behind("<@", f("_ltree_risparent", 15336, &[LTREES, LTREE], BOOL, Immutable, super::is_descendant)),
    behind("@>", f("_ltree_r_risparent", 15337, &[LTREE, LTREES], BOOL, Immutable, super::is_ancestor)),
    behind("~", f("ltq_regex", 15338, &[LTREE, LQUERY], BOOL, Immutable, super::matches)),
    behind("~", f("ltq_rregex", 15339, &[LQUERY, LTREE], BOOL, Immutable, super::is_matched)),
    behind("?", f("lt_q_regex", 15340, &[LTREE, LQUERIES], BOOL, Immutable, super::matches)),
    behind("?", f("lt_q_rregex", 15341, &[LQUERIES, LTREE], BOOL, Immutable, super::is_matched)),
    behind("@", f("ltxtq_exec", 15342, &[LTREE, LTXTQUERY], BOOL, Immutable, super::satisfies)),
    behind("@", f("ltxtq_rexec", 15343, &[LTXTQUERY, LTREE], BOOL, Immutable, super::is_satisfied)),
    behind("~", f("_ltq_regex", 15344, &[LTREES, LQUERY], BOOL, Immutable, super::matches)),
    behind("~", f("_ltq_rregex", 15345, &[LQUERY, LTREES], BOOL, Immutable, super::is_matched)),
    behind("?", f("_lt_q_regex", 15346, &[LTREES, LQUERIES], BOOL, Immutable, super::matches)),
    behind("?", f("_lt_q_rregex", 15347, &[LQUERIES, LTREES], BOOL, Immutable, super::is_matched)),
    behind("@", f("_ltxtq_exec", 15348, &[LTREES, LTXTQUERY], BOOL, Immutable, super::satisfies)),
    behind("@", f("_ltxtq_rexec", 15349, &[LTXTQUERY, LTREES], BOOL, Immutable, super::is_satisfied)),
    // A call knows only its function, so the operators that use no index need functions of their own.
    behind("^@>", f("ltree_isparent_unindexed", 15350, &[LTREE, LTREE], BOOL, Immutable, super::is_ancestor)),
    behind("^<@", f("ltree_risparent_unindexed", 15351, &[LTREE, LTREE], BOOL, Immutable, super::is_descendant)),
    behind("^@>", f("_ltree_isparent_unindexed", 15352, &[LTREES, LTREE], BOOL, Immutable, super::is_ancestor)),
    behind("^<@", f("_ltree_r_isparent_unindexed", 15353, &[LTREE, LTREES], BOOL, Immutable, super::is_descendant)),
    behind("^<@", f("_ltree_risparent_unindexed", 15354, &[LTREES, LTREE], BOOL, Immutable, super::is_descendant)),
    behind("^@>", f("_ltree_r_risparent_unindexed", 15355, &[LTREE, LTREES], BOOL, Immutable, super::is_ancestor)),
    behind("^~", f("ltq_regex_unindexed", 15356, &[LTREE, LQUERY], BOOL, Immutable, super::matches)),
    behind("^~", f("ltq_rregex_unindexed", 15357, &[LQUERY, LTREE], BOOL, Immutable, super::is_matched)),
    behind("^?", f("lt_q_regex_unindexed", 15358, &[LTREE, LQUERIES], BOOL, Immutable, super::matches)),
    behind("^?", f("lt_q_rregex_unindexed", 15359, &[LQUERIES, LTREE], BOOL, Immutable, super::is_matched)),
    behind("^@", f("ltxtq_exec_unindexed", 15360, &[LTREE, LTXTQUERY], BOOL, Immutable, super::satisfies)),
    behind("^@", f("ltxtq_rexec_unindexed", 15361, &[LTXTQUERY, LTREE], BOOL, Immutable, super::is_satisfied)),
    behind("^~", f("_ltq_regex_unindexed", 15362, &[LTREES, LQUERY], BOOL, Immutable, super::matches)),
    behind("^~", f("_ltq_rregex_unindexed", 15363, &[LQUERY, LTREES], BOOL, Immutable, super::is_matched)),
    behind("^?", f("_lt_q_regex_unindexed", 15364, &[LTREES, LQUERIES], BOOL, Immutable, super::matches)),
    behind("^?", f("_lt_q_rregex_unindexed", 15365, &[LQUERIES, LTREES], BOOL, Immutable, super::is_matched)),
    behind("^@", f("_ltxtq_exec_unindexed", 15366, &[LTREES, LTXTQUERY], BOOL, Immutable, super::satisfies)),
    behind("^@", f("_ltxtq_rexec_unindexed", 15367, &[LTXTQUERY, LTREES], BOOL, Immutable, super::is_satisfied)),
    f("ltree_in", 15480, PLAIN, LTREE, Immutable, |args, ctx| read(args, Type::Builtin(Builtin::Ltree), ctx)),
    output("ltree_out", 15481, &[LTREE], Immutable),
    send("ltree_send", 15483, &[LTREE], Immutable),
    f("lquery_in", 15484, PLAIN, LQUERY, Immutable, |args, ctx| read(args, Type::Builtin(Builtin::Lquery), ctx)),
    output("lquery_out", 15485, &[LQUERY], Immutable),
    send("lquery_send", 15487, &[LQUERY], Immutable),
    f("ltxtq_in", 15488, PLAIN, LTXTQUERY, Immutable, |args, ctx| read(args, Type::Builtin(Builtin::Ltxtquery), ctx)),
    output("ltxtq_out", 15489, &[LTXTQUERY], Immutable),
    send("ltxtq_send", 15491, &[LTXTQUERY], Immutable),
];

#[rustfmt::skip]
static OPERATORS: &[OperatorRow] = &[
    o("<", 15400, 15300, ">", ">="),
    o("<=", 15401, 15301, ">=", ">"),
    o("=", 15402, 15302, "=", "<>"),
    o("<>", 15403, 15303, "<>", "="),
    o(">=", 15404, 15304, "<=", "<"),
    o(">", 15405, 15305, "<", "<="),
    o("||", 15406, 15325, "", ""),
    o("||", 15407, 15326, "", ""),
    o("||", 15408, 15327, "", ""),
    o("?@>", 15409, 15328, "", ""),
    o("?<@", 15410, 15329, "", ""),
    o("?~", 15411, 15330, "", ""),
    o("?@", 15412, 15331, "", ""),
    o("@>", 15413, 15332, "<@", ""),
    o("<@", 15414, 15333, "@>", ""),
    o("@>", 15415, 15334, "<@", ""),
    o("<@", 15416, 15335, "@>", ""),
    o("<@", 15417, 15336, "@>", ""),
    o("@>", 15418, 15337, "<@", ""),
    o("~", 15419, 15338, "~", ""),
    o("~", 15420, 15339, "~", ""),
    o("?", 15421, 15340, "?", ""),
    o("?", 15422, 15341, "?", ""),
    o("@", 15423, 15342, "@", ""),
    o("@", 15424, 15343, "@", ""),
    o("~", 15425, 15344, "~", ""),
    o("~", 15426, 15345, "~", ""),
    o("?", 15427, 15346, "?", ""),
    o("?", 15428, 15347, "?", ""),
    o("@", 15429, 15348, "@", ""),
    o("@", 15430, 15349, "@", ""),
    o("^@>", 15431, 15350, "^<@", ""),
    o("^<@", 15432, 15351, "^@>", ""),
    o("^@>", 15433, 15352, "^<@", ""),
    o("^<@", 15434, 15353, "^@>", ""),
    o("^<@", 15435, 15354, "^@>", ""),
    o("^@>", 15436, 15355, "^<@", ""),
    o("^~", 15437, 15356, "^~", ""),
    o("^~", 15438, 15357, "^~", ""),
    o("^?", 15439, 15358, "^?", ""),
    o("^?", 15440, 15359, "^?", ""),
    o("^@", 15441, 15360, "^@", ""),
    o("^@", 15442, 15361, "^@", ""),
    o("^~", 15443, 15362, "^~", ""),
    o("^~", 15444, 15363, "^~", ""),
    o("^?", 15445, 15364, "^?", ""),
    o("^?", 15446, 15365, "^?", ""),
    o("^@", 15447, 15366, "^@", ""),
    o("^@", 15448, 15367, "^@", ""),
];
