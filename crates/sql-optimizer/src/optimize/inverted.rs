//! The access path through an inverted index. The scan keeps all conditions as its filter.

use catalog::{IndexDescriptor, IndexId};
use sql_eval::Expr;
use sql_eval::inverted::TermClass;

use super::Planner;
use super::access::{Path, ScanRequest};
use super::cost::penalty;
use crate::TermSearch;

/// The fraction of the rows that a search is assumed to find. Statistics do not count terms.
const FOUND: f64 = 0.01;
/// The most rows that it is assumed to find for a value of an outer row.
const FOUND_FOR_ROW: f64 = 50.0;
/// Cost of the entries of a row that is found, in rows scanned.
const ENTRIES: f64 = 2.0;
/// Cost of the seeks of a search.
const SEEKS: f64 = 8.0;

/// An inverted index that can search for some of the conditions.
pub(super) struct InvertedSearch {
    pub(super) index: IndexId,
    /// These conditions.
    pub(super) used: Vec<usize>,
    /// One of them reads an outer row.
    pub(super) is_correlated: bool,
    /// The conditions have estimates of their own: they are equalities, or operators of ltree.
    is_estimated: bool,
}

impl InvertedSearch {
    pub(super) fn path(&self, planner: &Planner<'_>, wanted: &ScanRequest<'_>) -> Path {
        let mut found = guessed_rows(planner, wanted, self.is_correlated);
        if self.is_estimated {
            let part = planner.selectivity_of_all(self.used.iter().map(|at| &wanted.conds[*at]));
            found = found.min(planner.table_rows(wanted.table) * part).max(1.0);
        }
        let cost = guessed_cost(planner, found) + penalty(planner.settings.bitmapscan);
        Path::whole(planner, wanted, self.index, found, cost)
    }
}

/// Whether it is an inverted index with the hashes of whole values.
pub(super) fn stores_hashes(index: &IndexDescriptor) -> bool {
    index.method.name == "hash"
}

/// The rows that a search finds, for a condition of which statistics know nothing.
pub(super) fn guessed_rows(planner: &Planner<'_>, wanted: &ScanRequest<'_>, is_correlated: bool) -> f64 {
    let found = (planner.table_rows(wanted.table) * FOUND).max(1.0);
    if is_correlated { found.min(FOUND_FOR_ROW) } else { found }
}

/// The cost of a search that finds so many rows, and of their fetch.
pub(super) fn guessed_cost(planner: &Planner<'_>, found: f64) -> f64 {
    SEEKS + found * (ENTRIES + planner.costs.fetch)
}

/// The searches of all inverted indexes of the table.
pub(super) fn searches(planner: &Planner<'_>, wanted: &ScanRequest<'_>) -> Vec<InvertedSearch> {
    if !wanted.table.indexes.iter().any(IndexDescriptor::is_inverted) {
        return Vec::new();
    }
    let inverted = wanted.indexes().filter(|(index, _)| index.is_inverted());
    inverted.filter_map(|(index, _)| search(planner, wanted, index)).collect()
}

/// The keys of an inverted index, over the columns of the scan.
pub(super) fn keys(
    planner: &Planner<'_>,
    wanted: &ScanRequest<'_>,
    index: &IndexDescriptor,
) -> Option<Vec<(Expr, TermClass)>> {
    let special = planner
        .special_indexes
        .iter()
        .find(|found| (found.table, found.index) == (wanted.table.id, index.id));
    let exprs = special.map_or(&[][..], |special| &special.exprs.keys);
    let mut keys = catalog::inverted_keys(wanted.table, index, exprs).ok()?;
    for (key, _) in &mut keys {
        let folded = key.fold(&sql_eval::EvalContext::none());
        *key = folded.remap_columns(&|at| wanted.cols.get(at as usize).copied().unwrap_or(at));
    }
    Some(keys)
}

fn search(
    planner: &Planner<'_>,
    wanted: &ScanRequest<'_>,
    index: &IndexDescriptor,
) -> Option<InvertedSearch> {
    let keys = keys(planner, wanted, index)?;
    let mut found = InvertedSearch {
        index: index.id,
        used: Vec::new(),
        is_correlated: false,
        is_estimated: stores_hashes(index) || keys.iter().all(|(_, class)| *class == TermClass::Paths),
    };
    for (at, cond) in wanted.conds.iter().enumerate() {
        if let Some(search) = TermSearch::of(cond, &keys, &|id| wanted.cols.contains(&id)) {
            found.used.push(at);
            found.is_correlated |= search.is_correlated();
        }
    }
    (!found.used.is_empty()).then_some(found)
}
