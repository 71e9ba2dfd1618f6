//! The access path through an inverted index. The scan keeps all conditions as its filter.

use catalog::IndexDescriptor;
use datum::Expr;

use super::Planner;
use super::access::{Path, ScanRequest};
use crate::TermSearch;

/// The fraction of the rows that a search is assumed to find. Statistics do not count terms.
const FOUND: f64 = 0.01;
/// Cost of a row that is found: its entries and its fetch, in rows scanned.
const ROW: f64 = 7.0;
/// Cost of the seeks of a search.
const SEEKS: f64 = 8.0;

/// The path through an inverted index, if it can search for one of the conditions.
pub(super) fn path(
    planner: &Planner<'_>,
    wanted: &ScanRequest<'_>,
    index: &IndexDescriptor,
    rows: f64,
) -> Option<Path> {
    if !index.is_inverted() || wanted.conds.is_empty() {
        return None;
    }
    let special = planner
        .special_indexes
        .iter()
        .find(|found| (found.table, found.index) == (wanted.table.id, index.id));
    let exprs = special.map_or(&[][..], |special| &special.exprs.keys);
    let mut keys = catalog::inverted_keys(wanted.table, index, exprs).ok()?;
    for (key, _) in &mut keys {
        let folded = key.fold(&datum::EvalContext::none());
        *key = folded.remap_columns(&|at| wanted.cols.get(at as usize).copied().unwrap_or(at));
    }
    TermSearch::of(&Expr::And(wanted.conds.to_vec()), &keys, &|id| wanted.cols.contains(&id))?;
    Some(Path::whole(index.id, SEEKS + (rows * FOUND).max(1.0) * ROW))
}
