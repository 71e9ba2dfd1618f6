//! Access paths: the index that a table is read by, and the part of the index that is read.
//!
//! A condition that the bounds enforce exactly is not checked again. The entries of a secondary index end with the
//! primary key, so its columns count as further keys.

use catalog::{IndexDescriptor, IndexId, IndexKeyKind, IndexState, TableDescriptor, layout};
use datum::{ColumnType, Type};
use sql_eval::Expr;

use super::cost::penalty;
use super::estimate::sort_cost;
use super::key_ranges::{Ranges, Union};
use super::padding::untrimmed;
use super::sargs::{self, Sarg, Test, narrow};
use super::special_indexes::SpecialIndexes;
use super::{Planner, inverted};
use crate::logical::{ColId, expr_cols, strip, volatile};
use crate::plan::{
    EarlyEnd, KeyBounds, STAGE_ROWS_MIN, SortKey, fixed_values, path_signature, plain_distribution_column,
    shards_searched,
};

/// Cost of a seek in an index, in rows scanned.
pub(super) const SEEK: f64 = 4.0;
/// Cost of a full row compared with a narrow index entry.
const NARROW: f64 = 0.8;
/// Cost of a row in a merge of shards.
const MERGE: f64 = 1.0;
/// An OR with at most so many parts is used whenever it bounds more keys.
const FEW_PARTS: usize = 8;
/// A merge of the parts of an index holds some rows of each, so there must not be more parts than this.
const MERGED_PARTS_MAX: usize = 128;
/// The entries that such a merge reads from each part, at least.
const ENTRIES_OF_PART: f64 = 4.0;

/// A way to read a table.
pub(super) struct Path {
    pub(super) index: IndexId,
    pub(super) bounds: Vec<KeyBounds>,
    pub(super) reverse: bool,
    /// The rows are sorted by so many keys of the requested order.
    pub(super) sorted: usize,
    /// The first of these keys that the index has with its [padding](super::padding), so that runs must be sorted.
    pub(super) padded: Option<usize>,
    /// See [`Scan::merged_keys`](crate::plan::Scan::merged_keys).
    pub(super) merged_keys: usize,
    /// Which of the conditions narrow the scan.
    pub(super) used: Vec<usize>,
    /// Which of the conditions the bounds enforce.
    pub(super) enforced: Vec<usize>,
    /// The bounds are one whole key of a unique index.
    pub(super) is_one_row: bool,
    /// The entries within the bounds.
    pub(super) matched: f64,
    /// Set if the rows that are wanted are expected before the last of these entries.
    pub(super) early_end: Option<EarlyEnd>,
    pub(super) cost: f64,
    /// The cost of the sort that the requested order still needs.
    pub(super) sort: f64,
}

impl Path {
    /// The whole index, in no order. `rows` of it are read.
    pub(super) fn whole(
        planner: &Planner<'_>,
        wanted: &ScanRequest<'_>,
        index: IndexId,
        rows: f64,
        cost: f64,
    ) -> Path {
        let (used, enforced) = Default::default();
        Path {
            index,
            bounds: vec![KeyBounds::default()],
            reverse: false,
            sorted: 0,
            padded: None,
            merged_keys: 0,
            used,
            enforced,
            is_one_row: false,
            matched: rows,
            early_end: None,
            cost,
            sort: wanted.sort_cost(planner, 0, rows),
        }
    }

    pub(super) fn signature(&self, table: &TableDescriptor) -> u64 {
        path_signature(table, self.index, &self.bounds, self.sorted > 0)
    }
}

/// What is asked of the scan of a table.
pub(super) struct ScanRequest<'a> {
    pub(super) table: &'a TableDescriptor,
    /// Ids of the table's columns, by position.
    pub(super) cols: &'a [ColId],
    pub(super) conds: &'a [Expr],
    /// Index keys that are expressions, and conditions of partial indexes.
    pub(super) special: &'a SpecialIndexes,
    /// Positions that come out.
    pub(super) needed: &'a [usize],
    pub(super) order: &'a [SortKey],
    /// About so many of the first rows are read.
    pub(super) rows: Option<f64>,
    /// A pin allows only these indexes.
    pub(super) only: Option<&'a [IndexId]>,
}

impl ScanRequest<'_> {
    /// The position of a column, or of an expression key: those follow the columns.
    pub(super) fn position(&self, expr: &Expr) -> Option<usize> {
        let column = |expr: &Expr| match expr {
            Expr::Column(id, _) => self.cols.iter().position(|c| c == id),
            _ => None,
        };
        let key = || self.special.position(expr).map(|at| self.table.columns.len() + at);
        column(strip(expr)).or_else(key).or_else(|| column(narrow(expr)))
    }

    /// The type at a position.
    pub(super) fn ty(&self, column: usize) -> ColumnType {
        match self.table.columns.get(column) {
            Some(column) => column.ty,
            None => self.special.ty(column - self.table.columns.len()).unwrap_or(Type::Unknown).into(),
        }
    }

    pub(super) fn reads_table(&self, expr: &Expr) -> bool {
        expr_cols(expr).iter().any(|id| self.cols.contains(id))
    }

    /// Whether an expression has one value for the whole scan.
    pub(super) fn is_known(&self, expr: &Expr) -> bool {
        !self.reads_table(expr) && !volatile(expr)
    }

    /// The cost of the order, for rows that are sorted by so many of its keys.
    pub(super) fn sort_cost(&self, planner: &Planner<'_>, sorted: usize, rows: f64) -> f64 {
        match sorted {
            _ if sorted >= self.order.len() => 0.0,
            0 => sort_cost(rows) + penalty(planner.settings.sort),
            _ => sort_cost(rows),
        }
    }

    pub(super) fn is_nullable(&self, column: usize) -> bool {
        let column =
            self.special.collated().iter().find(|own| own.key == column).map_or(column, |own| own.value);
        self.table.columns.get(column).is_none_or(|column| column.nullable)
    }

    /// The indexes that have all wanted rows, each with the conditions that its WHERE enforces.
    pub(super) fn indexes(&self) -> impl Iterator<Item = (&IndexDescriptor, Vec<usize>)> {
        let public = self
            .table
            .indexes
            .iter()
            .filter(|index| index.state == IndexState::Public && !index.is_outdated())
            .filter(|index| self.only.is_none_or(|only| only.contains(&index.id)));
        public.filter_map(|index| Some((index, self.special.serves(index, self.conds)?)))
    }
}

/// A key of an index.
struct Key {
    /// See [`ScanRequest::position`].
    column: usize,
    desc: bool,
    nulls_first: bool,
}

/// The cheapest path.
pub(super) fn choose(planner: &Planner<'_>, wanted: &ScanRequest<'_>) -> Path {
    let searched = inverted::searches(planner, wanted);
    // Such a search runs for each outer row. A scan that hopes for a match would read the table for each one without.
    let is_lookup = wanted.order.is_empty() && searched.iter().any(|search| search.is_correlated);
    let wanted = &ScanRequest { rows: wanted.rows.filter(|_| !is_lookup), ..*wanted };
    let inverted = searched.iter().map(|search| search.path(planner, wanted));
    cheapest(planner, wanted, ordered_paths(planner, wanted).into_iter().chain(inverted))
        .unwrap_or_else(|| whole_table(planner, wanted))
}

/// The cheapest path through an ordered index.
pub(super) fn choose_ordered(planner: &Planner<'_>, wanted: &ScanRequest<'_>) -> Path {
    cheapest(planner, wanted, ordered_paths(planner, wanted).into_iter())
        .unwrap_or_else(|| whole_table(planner, wanted))
}

/// The cheapest path that has this [signature](Path::signature).
pub(super) fn with_signature(
    planner: &Planner<'_>,
    wanted: &ScanRequest<'_>,
    signature: u64,
) -> Option<Path> {
    let (sargs, unions) = (sargs::of(wanted, wanted.conds, 0), Union::all(wanted));
    let searched = inverted::searches(planner, wanted);
    let mut paths: Vec<Path> = searched.iter().map(|search| search.path(planner, wanted)).collect();
    for (index, enforced) in wanted.indexes().filter(|(index, _)| index.is_ordered()) {
        // The ORs that bound it: none, one, or all.
        for some in [&unions[..0], &unions[..]].into_iter().chain(unions.chunks(1)) {
            for merges in [false, true] {
                paths.extend(path(planner, wanted, index, &sargs, some, enforced.clone(), Some(merges)));
            }
        }
    }
    let fits = |path: &Path| path.signature(wanted.table) == signature;
    let found = paths.into_iter().filter(fits).min_by(|a, b| (a.cost + a.sort).total_cmp(&(b.cost + b.sort)));
    found.or_else(|| Some(whole_table(planner, wanted)).filter(fits))
}

/// The paths through ordered indexes. The first is that of the primary index, if it has one.
pub(super) fn ordered_paths(planner: &Planner<'_>, wanted: &ScanRequest<'_>) -> Vec<Path> {
    let (sargs, unions) = (sargs::of(wanted, wanted.conds, 0), Union::all(wanted));
    let mut paths = Vec::new();
    for (index, enforced) in wanted.indexes().filter(|(index, _)| index.is_ordered()) {
        paths.extend(path(planner, wanted, index, &sargs, &unions, enforced, None));
        if paths.first().is_some_and(|first| is_point(planner, wanted, first)) {
            break;
        }
    }
    if !planner.settings.indexscan {
        paths.push(whole_table(planner, wanted));
    }
    paths
}

fn whole_table(planner: &Planner<'_>, wanted: &ScanRequest<'_>) -> Path {
    let (primary, rows) =
        (wanted.table.indexes.first().map_or(1, |i| i.id), planner.table_rows(wanted.table));
    Path::whole(planner, wanted, primary, rows, rows + penalty(planner.settings.seqscan))
}

/// The cheapest path that has only equalities, one of them among the first `joining` conditions.
pub(super) fn choose_lookup(planner: &Planner<'_>, wanted: &ScanRequest<'_>, joining: usize) -> Option<Path> {
    let mut sargs = sargs::of(wanted, wanted.conds, 0);
    sargs.retain(|sarg| matches!(sarg.test, Test::Equal(_)));
    let ordered = wanted.indexes().filter(|(index, _)| index.is_ordered());
    let paths =
        ordered.filter_map(|(index, enforced)| path(planner, wanted, index, &sargs, &[], enforced, None));
    let joins = |cond: &usize| *cond < joining && sargs.iter().any(|sarg| sarg.cond == *cond);
    cheapest(planner, wanted, paths.filter(|path| path.used.iter().any(joins)))
}

/// The first of the paths is that of the primary index, if it has one.
fn cheapest(
    planner: &Planner<'_>,
    wanted: &ScanRequest<'_>,
    paths: impl Iterator<Item = Path>,
) -> Option<Path> {
    let mut paths = paths.peekable();
    let point = paths.next_if(|path| is_point(planner, wanted, path));
    point.or_else(|| paths.min_by(|a, b| (a.cost + a.sort).total_cmp(&(b.cost + b.sort))))
}

/// A read of one row by its primary key needs no scan.
fn is_point(planner: &Planner<'_>, wanted: &ScanRequest<'_>, path: &Path) -> bool {
    path.is_one_row && layout::is_primary_index(wanted.table, path.index) && planner.settings.indexscan
}

/// The positions of the keys that an index declares.
pub(super) fn key_positions(wanted: &ScanRequest<'_>, index: &IndexDescriptor) -> Option<Vec<usize>> {
    Some(keys(wanted, index)?.iter().take(index.keys.len()).map(|key| key.column).collect())
}

/// The keys by which the entries of an index are sorted. Together they identify a row.
fn keys(wanted: &ScanRequest<'_>, index: &IndexDescriptor) -> Option<Vec<Key>> {
    let mut exprs = wanted.special.keys(index.id).iter();
    let key = |(at, key): (usize, catalog::IndexKey)| {
        let column = match key.what {
            IndexKeyKind::Column(id) => wanted.table.column_ordinal(id)?,
            IndexKeyKind::Expression(..) => wanted.table.columns.len() + exprs.next()?,
        };
        let column =
            if index.order(at).is_some() { wanted.special.collation_key(index.id, at)? } else { column };
        Some(Key { column, desc: key.desc, nulls_first: key.nulls_first })
    };
    layout::sort_keys(wanted.table, index).into_iter().enumerate().map(key).collect()
}

/// `merges`: whether the parts of the index are merged if that gives the order. With `None` the estimates decide.
fn path(
    planner: &Planner<'_>,
    wanted: &ScanRequest<'_>,
    index: &IndexDescriptor,
    sargs: &[Sarg],
    unions: &[Union<'_>],
    in_predicate: Vec<usize>,
    merges: Option<bool>,
) -> Option<Path> {
    let keys = keys(wanted, index)?;
    let declared = index.keys.len();
    // A unique entry has the primary key in its value.
    let columns: Vec<usize> =
        keys.iter().take(if index.unique { declared } else { usize::MAX }).map(|key| key.column).collect();
    let is_complete = |ranges: &Ranges| ranges.bounds.iter().all(|part| part.eq.len() >= declared);
    let fixed = plain_distribution_column(wanted.table).and_then(|(ordinal, ty)| {
        let column = *wanted.cols.get(ordinal)?;
        wanted.conds.iter().find_map(|cond| fixed_values(cond, column, ty)).map(<[Expr]>::len)
    });
    let shards = |ranges: &Ranges| {
        let known = ranges.bounds.iter().map(KeyBounds::known_keys).min().unwrap_or(0);
        usize::from(shards_searched(wanted.table, index, known)).min(fixed.unwrap_or(usize::MAX)).max(1)
            as f64
    };
    let seeks = |ranges: &Ranges| {
        // For an array, the estimate of the condition includes the number of elements.
        let parts = ranges.bounds.len() * if ranges.bounds.iter().any(|b| b.any.is_some()) { 10 } else { 1 };
        let buckets = index.buckets.filter(|_| ranges.depth() > 0 && !is_complete(ranges));
        (parts * usize::from(buckets.unwrap_or(1))) as f64 * shards(ranges)
    };
    let rows = planner.table_rows(wanted.table);
    let rows_with = |conds: &[&Expr]| {
        let predicate = wanted.special.predicate(index.id).iter();
        (rows * planner.selectivity_of_all(predicate.chain(conds.iter().copied()))).max(1.0)
    };
    let mut ranges = Ranges::of(&columns, declared, sargs.iter());
    let own = ranges.used.iter().filter(|at| !in_predicate.contains(at));
    let mut matched = rows_with(&own.map(|at| &wanted.conds[*at]).collect::<Vec<_>>());
    for union in unions {
        if !ranges.used.contains(&union.cond)
            && let Some((mut parts, narrowing)) = union.ranges(wanted, &columns, declared, sargs)
        {
            let found = narrowing.iter().map(|conds| rows_with(conds)).sum::<f64>().min(matched);
            let is_deeper = parts.depth() > ranges.depth() && parts.bounds.len() <= FEW_PARTS;
            let is_cheaper = SEEK * seeks(&parts) + found < SEEK * seeks(&ranges) + matched;
            if is_deeper || is_cheaper || planner.decisions.is_pinned() {
                parts.used.append(&mut ranges.used);
                (ranges, matched) = (parts, found);
            }
        }
    }
    let is_one_row = index.unique && is_complete(&ranges) && ranges.bounds.len() == 1;
    if index.unique && is_complete(&ranges) {
        matched = matched.min(ranges.bounds.len() as f64);
    }
    ranges.used.extend(&in_predicate);
    ranges.enforced.extend(&in_predicate);

    // Every bucket has its own order.
    let is_sorted = index.buckets.is_none() || (ranges.bounds.len() == 1 && is_complete(&ranges));
    let rest = (0..wanted.conds.len()).filter(|i| !ranges.used.contains(i));
    let rest = planner.selectivity_of_all(rest.map(|i| &wanted.conds[i]));
    let parts = ranges.bounds.len() as f64;
    let mut order = if is_sorted { order_of(wanted, index, &keys, sargs, 0) } else { IndexOrder::default() };
    let ends_early = |first: f64| 2.0 * (first + ENTRIES_OF_PART * parts) < matched * rest;
    if order.sorted == 0
        && !planner.locks_rows
        && wanted.rows.is_some_and(|first| merges.unwrap_or_else(|| ends_early(first)))
        && let Some(merged) = merged_order(wanted, index, &keys, sargs, &ranges.bounds)
    {
        order = merged;
    }
    let IndexOrder { mut sorted, reverse, padded, merged_keys } = order;
    if sorted < wanted.order.len() && (wanted.rows.is_none() || !planner.settings.incremental_sort) {
        sorted = 0;
    }
    let padded = padded.filter(|at| *at < sorted);
    let merged_keys = if sorted > 0 { merged_keys } else { 0 };
    // A merge needs a row of each other shard or part before it returns its first one.
    let others = match (sorted, merged_keys) {
        (0, _) => 0.0,
        (_, 0) => shards(&ranges) - 1.0,
        _ => parts - 1.0,
    };
    let mut scanned = matched;
    if let Some(first) = wanted.rows.filter(|_| sorted > 0 || wanted.order.is_empty()) {
        let run = padded.map(|at| at + 1).or((sorted < wanted.order.len()).then_some(sorted));
        let ties = run.map_or(0.0, |keys| planner.ties(matched, &wanted.order[..keys]));
        scanned = scanned.min((first + others) / rest + ties).max(1.0);
    }
    let primary = layout::is_primary_index(wanted.table, index.id);
    let covering = primary || {
        let covered = layout::covered_columns(wanted.table, index);
        let filter = (0..wanted.conds.len()).filter(|at| !ranges.enforced.contains(at));
        let read = filter.flat_map(|at| expr_cols(&wanted.conds[at]));
        let read = read.filter_map(|id| wanted.cols.iter().position(|own| *own == id));
        wanted.needed.iter().copied().chain(read).all(|column| covered.contains(&column))
    };
    // A secondary index without bounds is worse than a scan of the table.
    let is_whole = !primary && index.predicate.is_none() && ranges.used.is_empty() && sorted == 0;
    if is_whole && (!covering || leaves_shards(planner, wanted, index, scanned)) {
        return None;
    }
    // Only a search by key defers the update of a counter. So it must win against a scan of the smallest table.
    let finds_counter = is_one_row && wanted.table.columns.iter().any(|column| column.commutative);
    let per_row = match (primary, covering || finds_counter) {
        (true, _) => 1.0,
        (false, true) => NARROW,
        (false, false) => 1.0 + planner.costs.fetch,
    };
    let is_sequential = primary && ranges.depth() == 0 && sorted == 0;
    let is_enabled = if is_sequential { planner.settings.seqscan } else { planner.settings.indexscan };
    let merge = if others > 0.0 { MERGE * scanned * rest } else { 0.0 };
    let cost = SEEK * seeks(&ranges) + scanned * per_row + merge + penalty(is_enabled);
    let sort = wanted.sort_cost(planner, sorted, scanned * rest);
    let Ranges { bounds, used, enforced } = ranges;
    Some(Path {
        index: index.id,
        bounds,
        reverse: reverse && sorted > 0,
        sorted,
        padded,
        merged_keys,
        used,
        enforced,
        is_one_row,
        matched,
        early_end: (scanned < matched).then_some(EarlyEnd { passed: scanned, all: matched }),
        cost,
        sort,
    })
}

/// Whether so many rows, which the shards might join or group by their distribution column, would come from an index
/// outside of them.
fn leaves_shards(
    planner: &Planner<'_>,
    wanted: &ScanRequest<'_>,
    index: &IndexDescriptor,
    rows: f64,
) -> bool {
    let table = wanted.table;
    planner.combines_rows
        && !planner.decisions.is_pinned()
        && table.sharding.is_some()
        && table.shard_key(index).is_none()
        && planner.settings.seqscan
        && rows >= f64::from(STAGE_ROWS_MIN.get())
        && plain_distribution_column(table).is_some_and(|(ordinal, _)| wanted.needed.contains(&ordinal))
}

/// How much of the wanted order the entries of an index have. [`Path`] describes the fields.
#[derive(Default)]
struct IndexOrder {
    sorted: usize,
    reverse: bool,
    padded: Option<usize>,
    merged_keys: usize,
}

/// The order that a merge of these parts of an index gives, as for `a IN (1, 2) ORDER BY b` with the keys `(a, b)`.
fn merged_order(
    wanted: &ScanRequest<'_>,
    index: &IndexDescriptor,
    keys: &[Key],
    sargs: &[Sarg],
    parts: &[KeyBounds],
) -> Option<IndexOrder> {
    let table = wanted.table;
    let fixed = parts.iter().map(|part| part.eq.len()).min()?;
    let has_one_order =
        index.buckets.is_none() && table.sharding.is_none() && table.region_column().is_none();
    // Whole unique keys are read one by one, and an array may have any number of elements.
    let are_few_spans = (2..=MERGED_PARTS_MAX).contains(&parts.len())
        && parts.iter().all(|part| part.any.is_none())
        && !((index.unique || layout::is_primary_index(table, index.id)) && fixed >= index.keys.len());
    if !has_one_order || !are_few_spans || wanted.order.is_empty() {
        return None;
    }
    let orders = (1..=fixed).map(|count| order_of(wanted, index, keys, sargs, count));
    orders.filter(|order| order.sorted > 0 && order.padded.is_none()).max_by_key(|order| order.sorted)
}

/// The order of the entries if so many of their first keys are left out.
fn order_of(
    wanted: &ScanRequest<'_>,
    index: &IndexDescriptor,
    keys: &[Key],
    sargs: &[Sarg],
    merged_keys: usize,
) -> IndexOrder {
    let first = |sorted: usize, reverse: bool, padded| IndexOrder { sorted, reverse, padded, merged_keys };
    let tests = |column: usize| sargs.iter().filter(move |sarg| sarg.column == column).map(|sarg| &sarg.test);
    let is_constant = |column| tests(column).any(|test| matches!(test, Test::Equal(_) | Test::Null));
    let may_be_null =
        |column: usize| wanted.is_nullable(column) && tests(column).all(|test| matches!(test, Test::Null));
    let declared = &keys[..index.keys.len()];
    let is_unique = index.unique && !declared.iter().any(|key| may_be_null(key.column));
    let keys = if is_unique { declared } else { keys };
    let mut keys = keys.iter().skip(merged_keys).filter(|key| !is_constant(key.column));
    let (mut reverse, mut padded) = (None, None);
    for (at, wish) in wanted.order.iter().enumerate() {
        let column = wanted.position(&wish.expr);
        let with_padding = wanted.position(untrimmed(&wish.expr)).filter(|own| column != Some(*own));
        if column.into_iter().chain(with_padding).any(is_constant) {
            continue;
        }
        let key = match keys.next() {
            Some(key) => key,
            // The keys so far identify a row, so further sort keys change nothing.
            None if merged_keys == 0 => break,
            None => return reverse.map_or_else(IndexOrder::default, |reverse| first(at, reverse, padded)),
        };
        let turned = key.desc != wish.desc;
        let nulls_fit = !may_be_null(key.column) || (key.nulls_first != wish.nulls_first) == turned;
        if ![column, with_padding].contains(&Some(key.column))
            || !nulls_fit
            || reverse.is_some_and(|r| r != turned)
        {
            return reverse.map_or_else(IndexOrder::default, |reverse| first(at, reverse, padded));
        }
        reverse = Some(turned);
        if with_padding == Some(key.column) {
            padded.get_or_insert(at);
            // Values of several lengths can be equal without being the same key.
            if wanted.ty(key.column).has_any_padding() {
                return first(at + 1, turned, padded);
            }
        }
    }
    first(wanted.order.len(), reverse.unwrap_or(false), padded)
}
