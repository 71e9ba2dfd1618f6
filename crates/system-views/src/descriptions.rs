//! The comments on built-in operators and aggregates, which psql's `\do` and `\da` show.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use sql_eval::function::all_operators;

use super::procs::proc_by_oid;

/// OID of pg_operator.
pub const OPERATOR_CLASS: u32 = 2617;
/// OID of pg_proc.
pub const PROC_CLASS: u32 = 1255;

/// The comments by class and OID, for the objects that exist here.
pub static BUILT_IN: LazyLock<BTreeMap<(u32, u32), &'static str>> = LazyLock::new(|| {
    let exists = |class, oid| match class {
        OPERATOR_CLASS => all_operators().iter().any(|operator| operator.oid == oid),
        _ => proc_by_oid(oid).is_some(),
    };
    let mut comments = BTreeMap::new();
    for line in include_str!("descriptions.txt").lines() {
        let Some((numbers, comment)) = line.split_once('|') else { continue };
        let mut numbers = numbers.split(' ').filter_map(|number| number.parse::<u32>().ok());
        let Some(class) = numbers.next() else { continue };
        comments.extend(numbers.filter(|oid| exists(class, *oid)).map(|oid| ((class, oid), comment)));
    }
    comments
});
