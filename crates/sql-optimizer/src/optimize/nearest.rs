//! Gives a scan a [`Nearest`] search if only its first rows in the order of a distance between cubes are used.
//!
//! ```text
//!   ORDER BY place <-> $1 LIMIT 5        the scan returns the rows near $1, and the sort above it stays
//! ```

use catalog::TableDescriptor;
use datum::extensions::cube::{self, earth};
use sql_eval::Expr;
use sql_eval::extensions::cube::metric_of;
use sql_eval::inverted::TermClass;

use super::access::{Path, ScanRequest};
use super::decisions::Topic;
use super::lower_order::ROWS_GUESSED;
use super::{Planner, inverted};
use crate::effects::has_effect;
use crate::logical::{plain, same_expr, strip, volatile};
use crate::plan::{KeySearch, KeySource, Nearest};
use crate::term_search::without_retag;

/// The rows that a search fetches for each one that is wanted, if all pass the filter.
const ROWS_FETCHED: f64 = 8.0;
/// A search in place of a scan of the whole table may read at least so many entries. The table may have grown.
const ENTRIES_MIN: f64 = 20_000.0;
const ENTRIES_MAX: f64 = 1_000_000.0;

/// Whether a table has an index that a search can read.
pub(super) fn has_cube_index(table: &TableDescriptor) -> bool {
    let inverted = table.indexes.iter().filter(|index| index.is_inverted() && index.method.name == "gist");
    inverted.filter_map(|index| index.key_types(table)).flatten().any(|ty| earth::base_of(ty) == cube::TYPE)
}

/// The search for the first `count` rows, if it costs less than `path`. That becomes the path for the case that the
/// search fails.
pub(super) fn choose(
    planner: &Planner<'_>,
    wanted: &ScanRequest<'_>,
    count: &Expr,
    path: &mut Path,
) -> Option<KeySearch> {
    let nearest = find(planner, wanted, count)?;
    // The search checks the filter too, and a row that cannot be locked leaves its place to a farther one.
    let may_repeat = !wanted.conds.iter().any(|cond| volatile(cond) || has_effect(cond));
    let is_searched = wanted.table.index(path.index).is_some_and(|index| index.is_inverted());
    if !may_repeat || planner.locks_rows || is_searched || path.sorted > 0 {
        return None;
    }
    let rows = wanted.rows.unwrap_or(ROWS_GUESSED) * ROWS_FETCHED / planner.selectivity_of_all(wanted.conds);
    let cost = inverted::guessed_cost(planner, rows);
    let pays = || planner.settings.indexscan && cost < path.cost + path.sort;
    if !planner.decisions.decide(Topic::Nearest, pays) {
        return None;
    }
    let at_least = if path.used.is_empty() { ENTRIES_MIN } else { 0.0 };
    let entries_max = (path.matched / 4.0).max(4.0 * rows).max(at_least).min(ENTRIES_MAX) as u64;
    path.cost = path.cost.min(cost);
    // The filter checks the rows of both.
    path.enforced.clear();
    Some(KeySearch { source: KeySource::Nearest(Box::new(nearest)), entries_max, is_guess: false })
}

fn find(planner: &Planner<'_>, wanted: &ScanRequest<'_>, count: &Expr) -> Option<Nearest> {
    // The index has no entry for NULL.
    let first = wanted.order.first().filter(|key| !key.desc && !key.nulls_first)?;
    let Expr::Call { function, args, .. } = strip(&first.expr) else { return None };
    let metric = metric_of(function)?;
    let [a, b] = &args[..] else { return None };
    let (value, origin) = if wanted.reads_table(a) { (a, b) } else { (b, a) };
    if !wanted.is_known(origin) || origin.calls_routine() || count.calls_routine() {
        return None;
    }
    let value = plain(without_retag(value));
    let is_value = |(key, class): &(Expr, TermClass)| {
        matches!(class, TermClass::Cubes | TermClass::Points) && same_expr(&plain(without_retag(key)), &value)
    };
    wanted.indexes().filter(|(index, _)| index.is_inverted()).find_map(|(index, _)| {
        let key = inverted::keys(planner, wanted, index)?.iter().position(is_value)?;
        Some(Nearest { index: index.id, key, metric, origin: origin.clone(), count: count.clone() })
    })
}
