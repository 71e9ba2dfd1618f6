//! The key words that PostgreSQL 18 has and 15 lacks. Names are quoted as by the version that a session sees.
//!
//! The parser needs no quotes for these words, so the texts that the catalog stores have none.

use std::cell::Cell;
use std::sync::LazyLock;

use datum::volatility::Volatility;
use datum::{Datum, Result, Type};

use crate::expr::EvalContext;
use crate::function::{Function, TypedFn, all_functions};
use crate::functions::text::{format_any, quote_identifier};

/// Those that are not unreserved, sorted.
const SINCE_16: &[&str] = &[
    "json",
    "json_array",
    "json_arrayagg",
    "json_exists",
    "json_object",
    "json_objectagg",
    "json_query",
    "json_scalar",
    "json_serialize",
    "json_table",
    "json_value",
    "merge_action",
    "system_user",
];

thread_local! {
    static IS_18: Cell<bool> = const { Cell::new(false) };
}

/// Runs code that quotes names as version 18 does, or as version 15.
pub fn scope<T>(is_18: bool, run: impl FnOnce() -> T) -> T {
    struct Restore(bool);
    impl Drop for Restore {
        fn drop(&mut self) {
            IS_18.set(self.0);
        }
    }
    let _restore = Restore(IS_18.replace(is_18));
    run()
}

/// Whether a word needs quotes in the present [`scope`], although it needs none in version 15.
pub(crate) fn is_added(word: &str) -> bool {
    IS_18.get() && SINCE_16.binary_search(&word).is_ok()
}

/// The copy of `quote_ident` or `format` that quotes as version 18. Other functions stay.
///
/// A leaseholder would find the original by the OID. A copy is not immutable, so it is never sent there.
pub fn of_version_18(function: &'static Function) -> &'static Function {
    static COPIES: LazyLock<Vec<Function>> = LazyLock::new(|| {
        let copy = |function: &Function| {
            let typed: TypedFn = match function.name {
                "quote_ident" => quote_ident,
                "format" => format,
                _ => return None,
            };
            Some(Function { typed: Some(typed), volatility: Volatility::Stable, ..function.clone() })
        };
        all_functions().iter().filter_map(copy).collect()
    });
    COPIES.iter().find(|copy| copy.oid == function.oid).unwrap_or(function)
}

fn quote_ident(args: &[Datum], _: &[Type], _: &EvalContext<'_>) -> Result<Datum> {
    let [name] = args else { return Err(crate::functions::arity("quote_ident")) };
    let name = datum::get::txt(name)?;
    Ok(Datum::text(scope(true, || quote_identifier(name))))
}

fn format(args: &[Datum], types: &[Type], ctx: &EvalContext<'_>) -> Result<Datum> {
    scope(true, || format_any(args, types, ctx))
}
