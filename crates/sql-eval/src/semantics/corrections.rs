//! The functions and the types whose results have changed since version 0.2.0.
//!
//! The code of each keeps its old result where [`is_legacy`](datum::semantics::is_legacy) is true.

use datum::builtin::Builtin;
use datum::{Datum, Type};

use crate::Expr;
use crate::function::{ArgType, Function};
use crate::functions::regexp;

/// Functions with one correction.
struct Correction {
    names: &'static [&'static str],
    /// Whether the old and the new result of a call may differ. It gets the parameters of the overload, and the
    /// arguments as far as they are known. If it says no, an old index still serves the call.
    may_differ: fn(&[ArgType], &[Expr]) -> bool,
}

static CORRECTIONS: &[Correction] = &[
    Correction {
        names: &[
            "textregexeq",
            "textregexne",
            "bpcharregexeq",
            "bpcharregexne",
            "nameregexeq",
            "nameregexne",
        ],
        may_differ: |_, args| !text(args, 1).is_some_and(regexp::has_same_matches),
    },
    Correction {
        names: &["regexp_replace"],
        may_differ: |params, args| {
            let is_plain = params.len() == 3 || params.len() == 4 && matches!(text(args, 3), Some("" | "g"));
            !(is_plain && takes_text(params, 0) && text(args, 1).is_some_and(regexp::has_same_first_match))
        },
    },
    Correction {
        names: &["substring"],
        may_differ: |params, args| {
            takes_text(params, 1)
                && !(params.len() == 2 && text(args, 1).is_some_and(regexp::has_same_first_match))
        },
    },
    Correction {
        names: &["similar_escape", "similar_to_escape"],
        may_differ: |_, args| text(args, 0).is_none_or(|pattern| pattern.contains('[')),
    },
    Correction {
        names: &[
            "texticregexeq",
            "texticregexne",
            "bpcharicregexeq",
            "bpcharicregexne",
            "nameicregexeq",
            "nameicregexne",
            "regexp_count",
            "regexp_instr",
            "regexp_like",
            "regexp_match",
            "regexp_matches",
            "regexp_split_to_array",
            "regexp_split_to_table",
            "regexp_substr",
        ],
        may_differ: |_, _| true,
    },
    Correction {
        names: &[
            "jsonb_path_exists",
            "jsonb_path_exists_tz",
            "jsonb_path_match",
            "jsonb_path_match_tz",
            "jsonb_path_query",
            "jsonb_path_query_array",
            "jsonb_path_query_array_tz",
            "jsonb_path_query_first",
            "jsonb_path_query_first_tz",
            "jsonb_path_query_tz",
        ],
        may_differ: |_, args| path_may_contain(args, "like_regex"),
    },
    Correction {
        names: &["jsonb_path_exists_opr", "jsonb_path_match_opr"],
        // A path shows each variable in quotes.
        may_differ: |_, args| path_may_contain(args, "like_regex") || path_may_contain(args, "$\""),
    },
    Correction { names: &["poly_contain_pt", "pt_contained_poly"], may_differ: |_, _| true },
    Correction {
        names: &["anytextcat", "textanycat"],
        may_differ: |_, args| args.iter().any(|arg| has_corrected_output(arg.ty())),
    },
    Correction { names: &["format"], may_differ: |_, args| text(args, 0).is_none_or(has_format_options) },
    Correction {
        names: &["round", "trunc"],
        may_differ: |params, args| {
            params.len() == 2 && !matches!(constant(args, 1), Some(Datum::Int4(-1000..=1000)))
        },
    },
    Correction {
        names: &["to_char"],
        may_differ: |params, _| matches!(params[0], ArgType::Exact(Type::Float4 | Type::Float8)),
    },
    Correction { names: &["to_date", "to_timestamp"], may_differ: |params, _| params.len() == 2 },
    Correction { names: &["timezone"], may_differ: |params, args| names_odd_zone(params, args, 0) },
    Correction { names: &["date_trunc"], may_differ: |params, args| names_odd_zone(params, args, 2) },
    Correction { names: &["make_timestamptz"], may_differ: |params, args| names_odd_zone(params, args, 6) },
];

/// The types whose input from text is corrected.
const INPUTS: &[Type] = &[Type::Char, Type::Interval, Type::TimestampTz, Type::TimeTz];

/// Whether a function of this name is corrected.
pub fn is_corrected(name: &str) -> bool {
    correction(name).is_some()
}

/// Whether the input of this type, or of its elements, is corrected.
pub fn has_corrected_input(ty: Type) -> bool {
    INPUTS.contains(&ty.innermost())
}

/// Whether the text of this type, or of its elements, is corrected: it has the shortest forms of floats.
pub fn has_corrected_output(ty: Type) -> bool {
    match ty.innermost() {
        Type::Float4
        | Type::Float8
        | Type::Builtin(Builtin::Vector | Builtin::Halfvec | Builtin::Sparsevec) => true,
        Type::Builtin(other) => other.definition().facts.category == 'G',
        _ => false,
    }
}

/// Whether a call with these arguments may have had another result in version 0.2.0.
pub fn may_differ(function: &Function, args: &[Expr]) -> bool {
    correction(function.name).is_some_and(|correction| (correction.may_differ)(function.args, args))
}

/// Whether a call or a cast that [has changed](super::legacy::has_changed) still has its old result in version 0.5.0.
pub(crate) fn is_from_0_6(node: &Expr) -> bool {
    let (function, args) = match node {
        Expr::Call { function, args, .. } => (function, &args[..]),
        Expr::AnyAll { function, .. } => (function, &[][..]),
        Expr::Cast { expr, to, .. } => {
            return to.ty.innermost() == Type::Interval || has_corrected_output(expr.ty());
        }
        _ => return false,
    };
    match function.name {
        "anytextcat" | "textanycat" | "poly_contain_pt" | "pt_contained_poly" => true,
        "jsonb_path_exists_opr" | "jsonb_path_match_opr" => !path_may_contain(args, "like_regex"),
        "to_char" => function.args[0] == ArgType::Exact(Type::Float8),
        _ => false,
    }
}

fn correction(name: &str) -> Option<&'static Correction> {
    CORRECTIONS.iter().find(|correction| correction.names.contains(&name))
}

fn constant(args: &[Expr], at: usize) -> Option<&Datum> {
    if let Some(Expr::Const(value, _)) = args.get(at) { Some(value) } else { None }
}

fn text(args: &[Expr], at: usize) -> Option<&str> {
    constant(args, at)?.as_str()
}

/// Whether the jsonpath of a call has this text, or is unknown.
fn path_may_contain(args: &[Expr], part: &str) -> bool {
    match constant(args, 1) {
        Some(Datum::Packed(_, path)) => String::from_utf8_lossy(path.as_slice()).contains(part),
        _ => true,
    }
}

fn takes_text(params: &[ArgType], at: usize) -> bool {
    params.get(at) == Some(&ArgType::Exact(Type::Text))
}

/// Whether a specifier has a position, a flag or a width.
fn has_format_options(format: &str) -> bool {
    format.replace("%%", "").split('%').skip(1).any(|rest| !rest.starts_with(['s', 'I', 'L']))
}

/// Whether an argument is a time zone, and may be an abbreviation or have the form of POSIX.
fn names_odd_zone(params: &[ArgType], args: &[Expr], at: usize) -> bool {
    let is_plain = |zone: &str| zone.eq_ignore_ascii_case("UTC") || zone.contains('/') && !zone.contains(',');
    takes_text(params, at) && !text(args, at).is_some_and(is_plain)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::function::{functions, set_functions};

    #[test]
    fn each_corrected_function_exists_and_is_listed_once() {
        let names: Vec<&str> = CORRECTIONS.iter().flat_map(|correction| correction.names).copied().collect();
        for (at, name) in names.iter().enumerate() {
            assert!(!functions(name).is_empty() || !set_functions(name).is_empty(), "{name}");
            assert!(!names[..at].contains(name), "{name}");
        }
    }
}
