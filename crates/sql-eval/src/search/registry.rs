//! The functions and operators of text search, with PostgreSQL's OIDs.

use datum::builtin::Builtin;
use datum::error::Error;
use datum::types::Type;
use datum::volatility::Volatility::{Immutable, Stable, Volatile};

use super::functions as code;
use crate::builtin::Part;
use crate::function::ArgType::{self, Exact};
use crate::function::{Comparison, Function, ReturnType, SetFunction};
use crate::functions::compare;
use crate::functions::declare::*;
use crate::functions::registry::{OperatorRow, o};

/// What text search adds to the registry.
pub(crate) static PART: Part =
    Part { functions: FUNCTIONS, operators: OPERATORS, sets: SETS, aggregates: &[] };

const VECTOR: ArgType = Exact(Type::Builtin(Builtin::TsVector));
const QUERY: ArgType = Exact(Type::Builtin(Builtin::TsQuery));
const CONFIG: ArgType = Exact(Type::RegConfig);
const OID: ArgType = Exact(Type::Oid);
const CHAR: ArgType = Exact(Type::Char);
const CHARS: ArgType = Exact(Type::Array(&Type::Char));
const FLOATS: ArgType = Exact(Type::Array(&Type::Float4));
const SMALLINTS: ArgType = Exact(Type::Array(&Type::Int2));

const DEBUG_COLUMNS: &[(&str, ReturnType)] = &[
    ("alias", returns(TEXT)),
    ("description", returns(TEXT)),
    ("token", returns(TEXT)),
    ("dictionaries", ReturnType::Exact(Type::Array(&Type::RegDictionary))),
    ("dictionary", returns(DICTIONARY)),
    ("lexemes", returns(TEXTS)),
];

#[rustfmt::skip]
static FUNCTIONS: &[Function] = &[
    f("to_tsvector", 3745, &[CONFIG, TEXT], VECTOR, Immutable, code::to_tsvector),
    f("to_tsvector", 3749, &[TEXT], VECTOR, Stable, code::to_tsvector),
    f("to_tsvector", 4212, &[CONFIG, JSON], VECTOR, Immutable, code::to_tsvector),
    f("to_tsvector", 4210, &[JSON], VECTOR, Stable, code::to_tsvector),
    f("to_tsvector", 4211, &[CONFIG, JSONB], VECTOR, Immutable, code::to_tsvector),
    f("to_tsvector", 4209, &[JSONB], VECTOR, Stable, code::to_tsvector),
    f("json_to_tsvector", 4216, &[CONFIG, JSON, JSONB], VECTOR, Immutable, code::to_tsvector),
    f("json_to_tsvector", 4215, &[JSON, JSONB], VECTOR, Stable, code::to_tsvector),
    f("jsonb_to_tsvector", 4214, &[CONFIG, JSONB, JSONB], VECTOR, Immutable, code::to_tsvector),
    f("jsonb_to_tsvector", 4213, &[JSONB, JSONB], VECTOR, Stable, code::to_tsvector),
    f("to_tsquery", 3746, &[CONFIG, TEXT], QUERY, Immutable, code::to_tsquery),
    f("to_tsquery", 3750, &[TEXT], QUERY, Stable, code::to_tsquery),
    f("plainto_tsquery", 3747, &[CONFIG, TEXT], QUERY, Immutable, code::plainto_tsquery),
    f("plainto_tsquery", 3751, &[TEXT], QUERY, Stable, code::plainto_tsquery),
    f("phraseto_tsquery", 5006, &[CONFIG, TEXT], QUERY, Immutable, code::phraseto_tsquery),
    f("phraseto_tsquery", 5001, &[TEXT], QUERY, Stable, code::phraseto_tsquery),
    f("websearch_to_tsquery", 5007, &[CONFIG, TEXT], QUERY, Immutable, code::websearch_to_tsquery),
    f("websearch_to_tsquery", 5009, &[TEXT], QUERY, Stable, code::websearch_to_tsquery),
    f("ts_headline", 3744, &[CONFIG, TEXT, QUERY], TEXT, Immutable, code::ts_headline),
    f("ts_headline", 3755, &[TEXT, QUERY], TEXT, Stable, code::ts_headline),
    f("ts_headline", 3743, &[CONFIG, TEXT, QUERY, TEXT], TEXT, Immutable, code::ts_headline),
    f("ts_headline", 3754, &[TEXT, QUERY, TEXT], TEXT, Stable, code::ts_headline),
    f("ts_headline", 4206, &[CONFIG, JSON, QUERY], JSON, Immutable, code::ts_headline),
    f("ts_headline", 4208, &[JSON, QUERY], JSON, Stable, code::ts_headline),
    f("ts_headline", 4205, &[CONFIG, JSON, QUERY, TEXT], JSON, Immutable, code::ts_headline),
    f("ts_headline", 4207, &[JSON, QUERY, TEXT], JSON, Stable, code::ts_headline),
    f("ts_headline", 4202, &[CONFIG, JSONB, QUERY], JSONB, Immutable, code::ts_headline),
    f("ts_headline", 4204, &[JSONB, QUERY], JSONB, Stable, code::ts_headline),
    f("ts_headline", 4201, &[CONFIG, JSONB, QUERY, TEXT], JSONB, Immutable, code::ts_headline),
    f("ts_headline", 4203, &[JSONB, QUERY, TEXT], JSONB, Stable, code::ts_headline),
    f("ts_rank", 3703, &[FLOATS, VECTOR, QUERY, INT], FLOAT, Immutable, code::ts_rank),
    f("ts_rank", 3704, &[FLOATS, VECTOR, QUERY], FLOAT, Immutable, code::ts_rank),
    f("ts_rank", 3705, &[VECTOR, QUERY, INT], FLOAT, Immutable, code::ts_rank),
    f("ts_rank", 3706, &[VECTOR, QUERY], FLOAT, Immutable, code::ts_rank),
    f("ts_rank_cd", 3707, &[FLOATS, VECTOR, QUERY, INT], FLOAT, Immutable, code::ts_rank_cd),
    f("ts_rank_cd", 3708, &[FLOATS, VECTOR, QUERY], FLOAT, Immutable, code::ts_rank_cd),
    f("ts_rank_cd", 3709, &[VECTOR, QUERY, INT], FLOAT, Immutable, code::ts_rank_cd),
    f("ts_rank_cd", 3710, &[VECTOR, QUERY], FLOAT, Immutable, code::ts_rank_cd),
    f("length", 3711, &[VECTOR], INT, Immutable, code::length),
    f("strip", 3623, &[VECTOR], VECTOR, Immutable, code::strip),
    f("setweight", 3624, &[VECTOR, CHAR], VECTOR, Immutable, code::set_weight),
    f("setweight", 3320, &[VECTOR, CHAR, TEXTS], VECTOR, Immutable, code::set_weight_of),
    f("ts_delete", 3321, &[VECTOR, TEXT], VECTOR, Immutable, code::delete_one),
    f("ts_delete", 3323, &[VECTOR, TEXTS], VECTOR, Immutable, code::delete_all),
    f("ts_filter", 3319, &[VECTOR, CHARS], VECTOR, Immutable, code::filter),
    f("tsvector_to_array", 3326, &[VECTOR], TEXTS, Immutable, code::to_array),
    f("array_to_tsvector", 3327, &[TEXTS], VECTOR, Immutable, code::from_array),
    f("numnode", 3672, &[QUERY], INT, Immutable, code::numnode),
    f("querytree", 3673, &[QUERY], TEXT, Immutable, code::querytree),
    f("tsquery_phrase", 5004, &[QUERY, QUERY, INT], QUERY, Immutable, code::phrase_at),
    f("ts_lexize", 3723, &[DICTIONARY, TEXT], TEXTS, Immutable, code::lexize),
    behind("||", f("tsvector_concat", 3625, &[VECTOR, VECTOR], VECTOR, Immutable, code::concat)),
    behind("@@", f("ts_match_vq", 3634, &[VECTOR, QUERY], BOOL, Immutable, code::match_vector)),
    behind("@@", f("ts_match_qv", 3635, &[QUERY, VECTOR], BOOL, Immutable, code::match_query)),
    behind("@@", f("ts_match_tt", 3760, &[TEXT, TEXT], BOOL, Stable, code::match_texts)),
    behind("@@", f("ts_match_tq", 3761, &[TEXT, QUERY], BOOL, Stable, code::match_text)),
    behind("&&", f("tsquery_and", 3669, &[QUERY, QUERY], QUERY, Immutable, code::and)),
    behind("||", f("tsquery_or", 3670, &[QUERY, QUERY], QUERY, Immutable, code::or)),
    behind("!!", f("tsquery_not", 3671, &[QUERY], QUERY, Immutable, code::not)),
    behind("<->", f("tsquery_phrase", 5003, &[QUERY, QUERY], QUERY, Immutable, code::phrase)),
    behind("@>", f("tsq_mcontains", 3691, &[QUERY, QUERY], BOOL, Immutable, code::contains)),
    behind("<@", f("tsq_mcontained", 3692, &[QUERY, QUERY], BOOL, Immutable, code::is_contained)),
    f("get_current_ts_config", 3759, &[], CONFIG, Stable, code::current_config),
    f("ts_rewrite", 3684, &[QUERY, QUERY, QUERY], QUERY, Immutable, |_, _| Err(Error::unsupported("ts_rewrite"))),
    f("ts_rewrite", 3685, &[QUERY, TEXT], QUERY, Volatile, |_, _| Err(Error::unsupported("ts_rewrite"))),
    comparison("tsvector_lt", 3616, &[VECTOR, VECTOR], Comparison::Lt, compare::lt),
    comparison("tsvector_le", 3617, &[VECTOR, VECTOR], Comparison::Le, compare::le),
    comparison("tsvector_eq", 3618, &[VECTOR, VECTOR], Comparison::Eq, compare::eq),
    comparison("tsvector_ne", 3619, &[VECTOR, VECTOR], Comparison::Ne, compare::ne),
    comparison("tsvector_ge", 3620, &[VECTOR, VECTOR], Comparison::Ge, compare::ge),
    comparison("tsvector_gt", 3621, &[VECTOR, VECTOR], Comparison::Gt, compare::gt),
    comparison("tsquery_lt", 3662, &[QUERY, QUERY], Comparison::Lt, compare::lt),
    comparison("tsquery_le", 3663, &[QUERY, QUERY], Comparison::Le, compare::le),
    comparison("tsquery_eq", 3664, &[QUERY, QUERY], Comparison::Eq, compare::eq),
    comparison("tsquery_ne", 3665, &[QUERY, QUERY], Comparison::Ne, compare::ne),
    comparison("tsquery_ge", 3666, &[QUERY, QUERY], Comparison::Ge, compare::ge),
    comparison("tsquery_gt", 3667, &[QUERY, QUERY], Comparison::Gt, compare::gt),
];

#[rustfmt::skip]
static OPERATORS: &[OperatorRow] = &[
    o("||", 3633, 3625, "", ""),
    o("@@", 3636, 3634, "@@", ""),
    o("@@", 3637, 3635, "@@", ""),
    o("@@", 3762, 3760, "", ""),
    o("@@", 3763, 3761, "", ""),
    o("&&", 3680, 3669, "", ""),
    o("||", 3681, 3670, "", ""),
    o("!!", 3682, 3671, "", ""),
    o("<->", 5005, 5003, "", ""),
    o("@>", 3693, 3691, "<@", ""),
    o("<@", 3694, 3692, "@>", ""),
    o("@@@", 3660, 3634, "@@@", ""),
    o("@@@", 3661, 3635, "@@@", ""),
    o("<", 3627, 3616, ">", ">="),
    o("<=", 3628, 3617, ">=", ">"),
    o("=", 3629, 3618, "=", "<>"),
    o("<>", 3630, 3619, "<>", "="),
    o(">=", 3631, 3620, "<=", "<"),
    o(">", 3632, 3621, "<", "<="),
    o("<", 3674, 3662, ">", ">="),
    o("<=", 3675, 3663, ">=", ">"),
    o("=", 3676, 3664, "=", "<>"),
    o("<>", 3677, 3665, "<>", "="),
    o(">=", 3678, 3666, "<=", "<"),
    o(">", 3679, 3667, "<", "<="),
];

#[rustfmt::skip]
static SETS: &[SetFunction] = &[
    set("unnest", 3322, &[VECTOR], &[("lexeme", returns(TEXT)), ("positions", returns(SMALLINTS)), ("weights", returns(TEXTS))], Immutable, code::unnest),
    set("ts_parse", 3715, &[OID, TEXT], &[("tokid", returns(INT)), ("token", returns(TEXT))], Immutable, code::ts_parse),
    set("ts_parse", 3716, &[TEXT, TEXT], &[("tokid", returns(INT)), ("token", returns(TEXT))], Stable, code::ts_parse),
    set("ts_debug", 6183, &[CONFIG, TEXT], DEBUG_COLUMNS, Stable, code::ts_debug),
    set("ts_debug", 6184, &[TEXT], DEBUG_COLUMNS, Stable, code::ts_debug),
    set("ts_stat", 3689, &[TEXT], &[("word", returns(TEXT)), ("ndoc", returns(INT)), ("nentry", returns(INT))], Volatile, |_, _| Err(Error::unsupported("ts_stat"))),
    set("ts_stat", 3690, &[TEXT, TEXT], &[("word", returns(TEXT)), ("ndoc", returns(INT)), ("nentry", returns(INT))], Volatile, |_, _| Err(Error::unsupported("ts_stat"))),
];
