//! The expressions that version 0.2.0 could store, with the meaning that they have today.
//!
//! The stored text of any other expression gets the mark of the current [meaning](datum::semantics). These are lists of
//! what is old, so whatever is added counts as new without a change here.

use std::ops::RangeInclusive;
use std::sync::LazyLock;

use datum::Type;

use crate::Expr;
use crate::semantics::{corrections, legacy};

/// The OIDs in `pg_proc` and `pg_type` of version 0.2.0 with all its extensions, as a paragraph each.
const OIDS: &str = include_str!("released_oids.txt");

/// Its functions without an OID.
const FUNCTION_NAMES: &[&str] = &[
    "_pg_expandarray",
    "cluster_logical_timestamp",
    "current_catalog",
    "current_date",
    "current_role",
    "current_time",
    "current_timestamp",
    "follower_read_timestamp",
    "inet_client_addr",
    "inet_server_addr",
    "is_normalized",
    "jsonb_insert",
    "jsonb_set",
    "jsonb_set_lax",
    "localtime",
    "localtimestamp",
    "make_interval",
    "normalize",
    "parse_ident",
    "pg_get_sequence_data",
    "pg_terminate_backend",
    "user",
    "with_max_staleness",
    "with_min_timestamp",
];

/// Whether version 0.2.0 has this function, aggregate or window function.
fn has_function(oid: u32, name: &str) -> bool {
    if oid == 0 {
        return FUNCTION_NAMES.contains(&name);
    }
    // Its `pg_proc` also has input and output functions that it cannot call.
    is_listed("functions", oid) && !crate::recent::is_function(oid)
}

/// Whether it has this type, and all types that it is made of.
fn has_type(ty: Type) -> bool {
    match ty {
        Type::Array(element) => has_type(*element),
        Type::Enum(_) => true,
        Type::Composite(composite) => composite.fields().iter().all(|field| has_type(field.ty.ty)),
        Type::Range(range) => has_type(range.definition().subtype),
        built_in => is_listed("types", built_in.oid()),
    }
}

/// Whether version 0.2.0 has all parts of an expression, and gets the same result.
pub fn has_expression(expr: &Expr) -> bool {
    has_parts(expr) && !expr.any(&legacy::has_changed)
}

/// Whether it has all parts of an expression, and gets the same result as version 0.5.0.
pub fn has_expression_of_0_5(expr: &Expr) -> bool {
    has_parts(expr) && !expr.any(&|part| legacy::has_changed(part) && !corrections::is_from_0_6(part))
}

fn has_parts(expr: &Expr) -> bool {
    !expr.any(&|part| !has_node(part) || !has_type(part.ty()))
}

fn has_node(node: &Expr) -> bool {
    if let Expr::Call { function, .. } | Expr::AnyAll { function, .. } = node {
        return has_function(function.oid, function.name);
    }
    matches!(
        node,
        Expr::Const(..)
            | Expr::Column(..)
            | Expr::Param(..)
            | Expr::Register(..)
            | Expr::And(_)
            | Expr::Or(_)
            | Expr::Not(_)
            | Expr::IsNull(_)
            | Expr::IsDistinct { .. }
            | Expr::Case { .. }
            | Expr::Coalesce(..)
            | Expr::MinMax { .. }
            | Expr::Cast { .. }
            | Expr::In { .. }
            | Expr::Array(..)
            | Expr::Subscript { .. }
            | Expr::Slice { .. }
            | Expr::Row(..)
            | Expr::Field(..)
    )
}

fn is_listed(list: &str, oid: u32) -> bool {
    static LISTS: LazyLock<OidLists> = LazyLock::new(|| OidLists::parse(OIDS));
    LISTS.contains(list, oid)
}

/// Named lists of OIDs.
pub(crate) struct OidLists(Vec<(&'static str, Vec<RangeInclusive<u32>>)>);

impl OidLists {
    /// Reads paragraphs such as `types: 16-21 23`.
    pub(crate) fn parse(text: &'static str) -> OidLists {
        let range = |word: &str| -> Option<RangeInclusive<u32>> {
            let (first, last) = word.split_once('-').unwrap_or((word, word));
            Some(first.parse().ok()?..=last.parse().ok()?)
        };
        let lists = text.split("\n\n").filter_map(|paragraph| paragraph.split_once(':'));
        OidLists(
            lists.map(|(name, words)| (name, words.split_whitespace().filter_map(range).collect())).collect(),
        )
    }

    pub(crate) fn contains(&self, list: &str, oid: u32) -> bool {
        self.0.iter().filter(|(name, _)| *name == list).any(|(_, ranges)| {
            ranges
                .get(ranges.partition_point(|range| *range.end() < oid))
                .is_some_and(|range| range.contains(&oid))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::function::{self, Function};
    use datum::Datum;
    use datum::wire::Wire as _;

    /// If this fails, a new overload has the OID of an old function, or no OID and an old name. Give it its own OID.
    #[test]
    fn only_the_overloads_of_the_release_pass_for_old() {
        let count = |all: &mut dyn Iterator<Item = (u32, &str)>| {
            all.filter(|(oid, name)| has_function(*oid, name)).count()
        };
        let scalars = count(&mut function::all_functions().iter().map(|f| (f.oid, f.name)));
        let sets = count(&mut function::all_set_functions().iter().map(|f| (f.oid, f.name)));
        let aggregates = count(&mut function::all_aggregates().iter().map(|f| (f.oid, f.name)));
        assert_eq!((scalars, sets, aggregates), (1866, 61, 143));
    }

    #[test]
    fn an_old_expression_keeps_the_text_of_a_float() {
        let float = Expr::Column(0, Type::Float8);
        let cast = Expr::Cast { expr: Box::new(float.clone()), to: Type::Text.into(), explicit: true };
        let concat = function::function("anytextcat", &[Type::Float8, Type::Text]).expect("it exists");
        let concat = Expr::call(concat, vec![float, Expr::Const(Datum::text(""), Type::Text)]);
        let tie = 1_952_591_681_843_381.0 + 0.25;
        for current in [cast, concat] {
            let old = legacy::of_node(current.clone());
            assert!(!has_expression(&current) && has_expression_of_0_5(&current));
            for (expr, value, expected) in [
                (&current, tie, "1.9525916818433812e+15"),
                (&old, tie, "1.9525916818433813e+15"),
                (&old, 1e23, "9.999999999999999e+22"),
            ] {
                let text = expr.eval(&[Datum::Float8(value)], &crate::EvalContext::none());
                assert_eq!(text, Ok(Datum::text(expected)));
            }
        }
    }

    #[test]
    fn a_new_or_corrected_function_does_not_pass_for_old() {
        let text = Expr::Column(0, Type::Text);
        let call = |function, pattern: &str| {
            Expr::call(function, vec![text.clone(), Expr::Const(Datum::text(pattern), Type::Text)])
        };
        let substring = function::function("substring", &[Type::Text, Type::Text]).expect("it exists");
        let new: &Function = Box::leak(Box::new(Function { name: "new", oid: 0, ..substring.clone() }));
        assert!(!has_expression(&Expr::IsNull(Box::new(call(new, "a")))));
        assert!(has_expression(&call(substring, "a+")));

        let (current, row) = (call(substring, "a|ab"), [Datum::text("ab")]);
        let old = legacy::of_node(current.clone());
        assert!(has_expression(&old) && !has_expression(&current));
        assert!(!has_expression_of_0_5(&current));
        for (expr, expected) in [(current, "ab"), (old, "a")] {
            let received = Expr::from_bytes(&expr.to_bytes()).expect("it decodes");
            assert_eq!(received.eval(&row, &crate::EvalContext::none()), Ok(Datum::text(expected)));
        }
    }
}
