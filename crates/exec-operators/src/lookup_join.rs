//! Lookup joins: for each left row, reads the rows of an index whose first columns equal the join keys.
//!
//! Whole primary keys are read for a batch of left rows at once. Other keys are scanned page by page, so one key may
//! have any number of rows. Their first pages are read ahead, for many left rows at once.
//!
//! A join with many left rows [gathers](gather) them, and may find their matches by [one scan](key_scan) instead.

mod gather;
mod key_scan;
mod matches;

use std::sync::Arc;

use base::map::HashMap;
use base::{Key, Span};
use catalog::TableLayout;
use datum::{Batch, Datum, Result, RowLayout};
use exec_state::basics::bounds::{Preconditions, keep_filtered_shards, key_values};
use exec_state::node::pushdown;
use exec_state::session::counters::ScanTarget;
use sql::plan::{JoinKind, LookupSizes, Plan, PlanKind, Scan};
use sql_eval::Expr;
use sql_eval::join::ColumnFilter;
use txn::ScanOptions;

use self::gather::Gathered;
use self::key_scan::KeyScan;
use self::matches::Matches;
use super::ahead::{Window, allows_dry_runs, is_limited};
use super::filter::filter_batch;
use super::homes::{Access, HomeSearch};
use super::key_filters::have_no_effect;
use super::lookups_ahead::{self, Own};
use super::scan::{self, Fetcher};
use super::{BATCH_BYTES, BoxOperator, Cx, Next, Operator, batch_bytes, build_below};

pub(super) struct LookupJoin<'p> {
    plan: &'p Plan,
    /// The end of its [chain](lookups_ahead::chain).
    top: &'p Plan,
    left: BoxOperator<'p>,
    left_width: usize,
    lookup: Lookup<'p>,
    preconditions: Preconditions<'p>,
    open: Option<Open>,
    current: Option<Current>,
    /// The left rows so far.
    left_rows: usize,
    /// The estimates expect enough of them for a scan.
    is_large: bool,
    gathered: Option<Box<Gathered>>,
}

/// What a [`PlanKind::LookupJoin`] does for each left row.
#[derive(Clone, Copy)]
pub(super) struct Lookup<'p> {
    pub right: &'p Scan,
    pub kind: JoinKind,
    pub keys: &'p [Expr],
    pub residual: Option<&'p Expr>,
    pub sizes: &'p LookupSizes,
}

/// A batch of left rows.
struct Current {
    batch: Batch,
    /// The key of each row, unless it cannot match.
    keys: Vec<Option<Vec<Datum>>>,
    /// The row that is being joined, and whether it has matched.
    at: usize,
    matched: bool,
    /// The rows before this one are ready to be joined, see [`Open::begin`].
    end: usize,
}

pub(super) struct Open {
    layout: Arc<TableLayout>,
    source: Source,
    /// All rows of some keys of the current batch, and their size.
    found: HashMap<Vec<Datum>, Arc<Batch>>,
    found_bytes: u64,
    /// The scan has more rows for the current left row.
    has_more: bool,
    window: Window,
    /// Set if a scan has found the rows of the current batch.
    matches: Option<Box<Matches>>,
    counts: LookupCounts,
}

/// What the lookups in an index have read so far.
#[derive(Clone, Copy, Default)]
struct LookupCounts {
    keys: u64,
    /// Entries of the index, and rows of the table.
    rows: u64,
}

enum Source {
    /// The keys are complete primary keys.
    Points { fetcher: Fetcher, filter: Option<Expr> },
    /// It is restarted for each key, and returns at most `limit` rows. Its spans begin with these options.
    Index { scan: scan::Open, limit: Option<u64>, options: ScanOptions },
}

impl<'p> LookupJoin<'p> {
    pub fn new(plan: &'p Plan, (left, top): (&'p Plan, &'p Plan), lookup: Lookup<'p>) -> LookupJoin<'p> {
        let (filter, left_width) = (lookup.right.filter.as_ref(), left.columns.len());
        let is_large = gather::is_expected(lookup.sizes, left) && lookup.right.table.shard_group().is_none();
        LookupJoin {
            plan,
            top,
            // The joins below must not read ahead for lookups that a scan may replace.
            left: build_below(left, if is_large { left } else { top }),
            left_width,
            lookup,
            preconditions: Preconditions::of_lookup(lookup.keys, filter, lookup.residual, left_width),
            open: None,
            current: None,
            left_rows: 0,
            is_large,
            gathered: None,
        }
    }
}

impl<'p> Lookup<'p> {
    pub fn of(plan: &'p Plan) -> Option<Lookup<'p>> {
        let PlanKind::LookupJoin { right, kind, keys, residual, sizes, .. } = &plan.kind else { return None };
        Some(Lookup { right, kind: *kind, keys, residual: residual.as_ref(), sizes })
    }

    pub fn is_semi(&self) -> bool {
        matches!(self.kind, JoinKind::Semi | JoinKind::Anti)
    }

    pub fn open(&self, cx: &Cx<'_>) -> Result<Open> {
        let layout = cx.layout(&self.right.table)?;
        let filter =
            self.right.filter.as_ref().map(|filter| pushdown::fold(filter, &cx.eval())).transpose()?;
        let primary = catalog::layout::is_primary_index(&self.right.table, self.right.index);
        let is_by_value = !layout.primary.key.iter().any(|column| column.is_nondeterministic());
        let source = if primary && is_by_value && self.keys.len() == self.right.table.indexes[0].keys.len() {
            // Rows are matched by their primary keys, so these are needed even if they are not in the output.
            let needed: Vec<usize> = self.right.output.iter().chain(&layout.key_ordinals).copied().collect();
            let mut fetcher = Fetcher::new(&layout, &needed, filter.as_ref(), None);
            fetcher.carried = scan::carried(self.right);
            fetcher.search = layout
                .primary
                .unique_across()
                .map(|_| HomeSearch::with_filter(&layout.primary, filter.as_ref(), cx));
            Source::Points { fetcher, filter }
        } else {
            let mut scan =
                scan::Open::of_index(self.right, layout.clone(), self.right.index, filter, None, false)?;
            let one_decides = self.is_semi() && self.residual.is_none();
            let limit = one_decides.then_some(1);
            scan.restart(Vec::new(), limit, limit.unwrap_or(0));
            Source::Index { options: scan.options(), scan, limit }
        };
        Ok(Open {
            layout,
            source,
            found: HashMap::default(),
            found_bytes: 0,
            has_more: false,
            window: Window::default(),
            matches: None,
            counts: LookupCounts::default(),
        })
    }
}

impl Open {
    /// Whether all keys of a batch are read at once.
    pub fn reads_points(&self) -> bool {
        matches!(self.source, Source::Points { .. })
    }

    /// The key of a left row, if that can be told without waiting.
    pub fn guess_key(&self, lookup: Lookup<'_>, row: &[Datum], cx: &Cx<'_>) -> Option<Vec<Datum>> {
        let index = self.layout.row_layout(lookup.right.index).ok()?;
        cx.guess(|cx| key_values(index, lookup.keys, &Preconditions::default(), row, &cx.eval()))?
    }

    /// Adds the first reads for a key to the next read ahead. Returns whether any is not in memory.
    pub fn want(&self, plan: &Scan, key: &[Datum], cx: &mut Cx<'_>) -> bool {
        match &self.source {
            Source::Points { fetcher, .. } => {
                row_key(&self.layout, fetcher, key).is_ok_and(|key| cx.tx.want_row(&key))
            }
            Source::Index { options, .. } => {
                let spans =
                    self.layout.row_layout(plan.index).and_then(|index| spans_of(index, key, options));
                cx.tx.want_scans(&spans.unwrap_or_default(), options)
            }
        }
    }

    /// The stored row of a whole primary key, if it is in memory. See [`txn::Transaction::peek_row`].
    pub fn peek(&self, key: &[Datum], cx: &mut Cx<'_>) -> Option<Batch> {
        let Source::Points { fetcher, .. } = &self.source else { return None };
        let key = row_key(&self.layout, fetcher, key).ok()?;
        let value = cx.tx.peek_row(&key)?;
        fetcher.decode(&[key], &[value]).ok().filter(|rows| !rows.is_empty())
    }

    /// Begins with left rows. Returns how many of them are ready to be joined: all, unless the right rows are wide.
    async fn begin(&mut self, plan: &Scan, keys: &[Option<Vec<Datum>>], cx: &mut Cx<'_>) -> Result<usize> {
        self.found.clear();
        self.found_bytes = 0;
        if self.matches.is_some() {
            return Ok(keys.len());
        }
        if cx.state.substitutes.as_ref().is_some_and(|substitutes| substitutes.replace(plan)) {
            self.found = Box::pin(super::recheck::looked_up(plan, keys, cx)).await?;
            return Ok(keys.len());
        }
        let Source::Points { fetcher, filter } = &mut self.source else { return Ok(keys.len()) };
        let (mut rows, count) = loop {
            let count = fetcher.part.of(keys.len());
            let wanted = keys[..count].iter().flatten().map(|key| row_key(&self.layout, fetcher, key));
            let mut wanted = wanted.collect::<Result<Vec<_>>>()?;
            wanted.sort_unstable();
            wanted.dedup();
            if let Some(rows) = fetcher.fetch(&wanted, filter.as_ref(), cx).await? {
                cx.counters().scanned(ScanTarget::lookup(plan), wanted.len() as u64, rows.len() as u64);
                break (rows, count);
            }
        };
        if let Some(filter) = filter {
            rows = filter_batch(rows, filter, cx).await?;
        }
        let declared = &self.layout.key_ordinals[..plan.table.indexes[0].keys.len()];
        for row in rows.rows() {
            let mut one = Batch::with_capacity(plan.output.len(), 1);
            one.push(plan.output.iter().map(|o| row[*o].clone()));
            self.found.insert(declared.iter().map(|o| row[*o].clone()).collect(), Arc::new(one));
        }
        Ok(count)
    }

    /// The first rows of a key, or with [`Open::has_more`] its next ones. `later` are the keys of the next left rows.
    async fn rows(
        &mut self,
        plan: &Scan,
        key: &[Datum],
        later: &[Option<Vec<Datum>>],
        cx: &mut Cx<'_>,
    ) -> Result<Option<Arc<Batch>>> {
        if let Some(matches) = &mut self.matches {
            let (rows, has_more) = matches.next(key, !self.has_more, cx).await?;
            self.has_more = has_more;
            return Ok(Some(Arc::new(rows)));
        }
        let (is_first, known) = (!self.has_more, self.found.get(key));
        let (Source::Index { scan, limit, options }, None) = (&mut self.source, known) else {
            return Ok(known.cloned());
        };
        if is_first {
            let index = self.layout.row_layout(plan.index)?;
            let spans = spans_of(index, key, options)?;
            cx.require_home_spans(&plan.table, &spans, Access::Read)?;
            if !later.is_empty() && cx.tx.want_scans(&spans, options) {
                let count = self.window.miss(later.len() + 1, cx.state.rows_wanted);
                for key in later[..count - 1].iter().flatten() {
                    if !self.found.contains_key(key) {
                        cx.tx.want_scans(&spans_of(index, key, options).unwrap_or_default(), options);
                    }
                }
                cx.state.reads_in_batches = true;
                cx.tx.read_ahead().await;
            }
            scan.restart(spans, *limit, limit.unwrap_or(0));
        }
        let read_before = cx.tx.txn().rows_read();
        let rows = Arc::new(scan.next(cx).await?.unwrap_or_default());
        self.counts.keys += u64::from(is_first);
        self.counts.rows += cx.tx.txn().rows_read().saturating_sub(read_before);
        self.has_more = !rows.is_empty() && !scan.is_finished();
        if is_first && !self.has_more && self.found_bytes < BATCH_BYTES.get() as u64 {
            self.found_bytes += batch_bytes(&rows);
            self.found.insert(key.to_vec(), rows.clone());
        }
        Ok(Some(rows))
    }
}

/// Where the row with this primary key is read first.
fn row_key(layout: &TableLayout, fetcher: &Fetcher, key: &[Datum]) -> Result<Key> {
    let key = Key::from(layout.primary.first_key_prefix(key)?);
    Ok(fetcher.search.as_ref().map(|search| search.first_key(&key)).unwrap_or(key))
}

/// The spans of an index that have the entries with these first columns.
fn spans_of(index: &RowLayout, key: &[Datum], options: &ScanOptions) -> Result<Vec<Span>> {
    let mut spans: Vec<Span> =
        index.key_prefixes(key)?.into_iter().map(|prefix| Span::prefix(Key::from(prefix))).collect();
    if spans.len() > 1 {
        let filter = options.program.as_ref().and_then(|program| program.filter.as_ref());
        keep_filtered_shards(&mut spans, index, filter);
    }
    Ok(spans)
}

impl LookupJoin<'_> {
    /// The next batch of left rows, with what can be read ahead for them.
    async fn next_left(&mut self, open: &mut Open, cx: &mut Cx<'_>) -> Result<Option<Current>> {
        if self.gathered.is_none()
            && (self.is_large || gather::is_worthwhile(self.lookup.sizes, self.left_rows as f64))
        {
            let scan = KeyScan::new(self.plan, self.lookup, open, cx)?;
            self.gathered = Some(Box::new(Gathered::new(scan, cx)));
        }
        let current = match self.gathered.take() {
            Some(mut gathered) => {
                let current = Box::pin(gathered.next(self, open, cx)).await;
                self.gathered = Some(gathered);
                current
            }
            None => self.read_left(open, cx).await,
        };
        let Some(current) = current? else { return Ok(None) };
        self.left_rows += current.batch.len();
        if !std::ptr::eq(self.plan, self.top) && open.matches.is_none() && allows_dry_runs(cx) {
            let own = Own { plan: self.plan, open, keys: &current.keys };
            if lookups_ahead::want(own, self.top, &current.batch, cx) {
                cx.tx.read_ahead().await;
            }
        }
        Ok(Some(current))
    }

    /// Reads a batch of left rows, and computes their keys.
    async fn read_left(&mut self, open: &mut Open, cx: &mut Cx<'_>) -> Result<Option<Current>> {
        let Some(batch) = self.left.next(cx).await? else { return Ok(None) };
        let (index, exprs) = (open.layout.row_layout(self.lookup.right.index)?, self.lookup.keys);
        let (mut keys, preconditions) = (vec![None; batch.len()], &self.preconditions);
        for (row, key) in batch.rows().zip(&mut keys) {
            *key = cx.waiting(|cx| key_values(index, exprs, preconditions, row, &cx.eval())).await?;
        }
        Ok(Some(Current { batch, keys, at: 0, matched: false, end: 0 }))
    }

    /// Joins left rows until the batch ends or the output is full.
    async fn join(&mut self, open: &mut Open, current: &mut Current, cx: &mut Cx<'_>) -> Result<Batch> {
        let (semi, residual, right_width) =
            (self.lookup.is_semi(), self.lookup.residual, self.lookup.right.output.len());
        let mut out = Batch::new(self.left_width + if semi { 0 } else { right_width });
        let mut pair = Vec::with_capacity(self.left_width + right_width);
        if current.at == current.end {
            current.end += open.begin(self.lookup.right, &current.keys[current.at..], cx).await?;
        }
        // Rows that are read by whole keys are in memory already.
        let is_scanned = matches!(open.source, Source::Index { .. });
        let mut scanned_bytes = 0;
        while current.at < current.end
            && out.len() < cx.batch_rows(self.plan.pace)
            && scanned_bytes < BATCH_BYTES.get() as u64
        {
            if open.matches.as_ref().is_some_and(|matches| !matches.is_usable(!open.has_more, cx)) {
                // This row begins again, with lookups.
                (open.matches, open.has_more, current.end) = (None, false, current.at);
                break;
            }
            let left = current.batch.row(current.at);
            let rows = match &current.keys[current.at] {
                Some(key) => open.rows(self.lookup.right, key, &current.keys[current.at + 1..], cx).await?,
                None => None,
            };
            scanned_bytes += rows.as_deref().filter(|_| is_scanned).map_or(0, batch_bytes);
            for right in rows.iter().flat_map(|rows| rows.rows()) {
                pair.clear();
                pair.extend_from_slice(left);
                pair.extend_from_slice(right);
                if let Some(residual) = residual
                    && !cx.waiting(|cx| residual.eval_bool(&pair, &cx.eval())).await?
                {
                    continue;
                }
                current.matched = true;
                if semi {
                    open.has_more = false;
                    break;
                }
                out.push(pair.drain(..));
            }
            cx.yield_point().await?;
            if open.has_more {
                continue;
            }
            match (self.lookup.kind, std::mem::take(&mut current.matched)) {
                (JoinKind::Left, false) => {
                    out.push(left.iter().cloned().chain(std::iter::repeat_n(Datum::Null, right_width)));
                }
                (JoinKind::Semi, true) | (JoinKind::Anti, false) => out.push_row(left),
                _ => {}
            }
            current.at += 1;
            // The reader may have enough rows before the next window is read.
            let pauses = open.window.is_ending() && is_limited(cx) && !out.is_empty();
            open.window.advance();
            if pauses {
                break;
            }
        }
        Ok(out)
    }
}

impl Operator for LookupJoin<'_> {
    fn add_key_filter(&mut self, filter: ColumnFilter) {
        let exprs = self.lookup.keys.iter().chain(self.lookup.residual).chain(&self.lookup.right.filter);
        if filter.column < self.left_width && have_no_effect(exprs) {
            self.left.add_key_filter(filter);
        }
    }

    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            let mut open = match self.open.take() {
                Some(open) => open,
                None => self.lookup.open(cx)?,
            };
            let out = loop {
                let current = match self.current.take() {
                    Some(current) if current.at < current.batch.len() => Some(current),
                    _ => self.next_left(&mut open, cx).await?,
                };
                let Some(mut current) = current else { break None };
                let out = self.join(&mut open, &mut current, cx).await?;
                self.current = Some(current);
                if !out.is_empty() {
                    break Some(out);
                }
            };
            self.open = Some(open);
            Ok(out)
        })
    }
}
