//! [`KeyScan`]: one scan that finds the rows of many lookups (docs/internals/key-scans.md).
//!
//! It scans the index of the lookups, or the table if they would fetch its rows. Key filters drop most other rows at the
//! leaseholders. If anything is in its way, the scan is dropped and the lookups run (CC7).

use std::collections::BTreeSet;
use std::hash::BuildHasher;
use std::sync::Arc;

use base::map::HashMap;
use base::{Key, Span};
use catalog::layout::is_primary_index;
use datum::row::KeyColumn;
use datum::{Datum, Result, RowLayout, Type};
use exec_state::node::key_scan_costs::Candidate;
use exec_state::node::pushdown;
use exec_state::session::counters::ScanTarget;
use proto::{ScanCounter, ScanRows};
use sql::plan::{Demand, LookupSizes, Plan};
use sql_eval::join::{ColumnFilter, KeyCollector, KeyFilter};
use sql_eval::program::{Joins, Output, Step};
use sql_eval::{Expr, Program};
use txn::{ScanOptions, UnrecordedRead};

use super::gather::bytes_max;
use super::matches::Matches;
use super::{Lookup, LookupCounts, Open};
use crate::ahead::reads_plainly;
use crate::homes::Access;
use crate::key_filters::narrow_spans;
use crate::{Cx, node_id, pipeline};

/// What a key and a returned row still cost with a scan, in the unit of [`LookupSizes::lookup_cost`].
const KEY_COST: f64 = 2.0;
const ROW_COST: f64 = 0.5;
/// The same for a row of the table, which is also sorted and recorded.
const FETCHED_ROW_COST: f64 = 2.0;
/// What a further entry of a key costs its lookup, without and with the row of the table.
const LOOKED_UP_ENTRY_COST: f64 = 1.0;
const LOOKED_UP_ROW_COST: f64 = 6.0;

/// The distinct keys of some batches of left rows.
#[derive(Default)]
pub(super) struct KeySet {
    /// Each key with its number.
    numbers: HashMap<Vec<Datum>, u32>,
    /// For each number, the last batch that has this key.
    last_batches: Vec<u32>,
    batches: u32,
    /// The lookups that these batches need. Equal keys of one batch share one.
    lookups: usize,
}

impl KeySet {
    pub fn add_batch(&mut self, keys: &[Option<Vec<Datum>>]) {
        self.batches += 1;
        for key in keys.iter().flatten() {
            let number = self.number(key).unwrap_or_else(|| {
                self.numbers.insert(key.clone(), self.last_batches.len() as u32);
                self.last_batches.push(0);
                self.last_batches.len() - 1
            });
            let last = std::mem::replace(&mut self.last_batches[number], self.batches);
            self.lookups += usize::from(last != self.batches);
        }
    }

    pub fn count(&self) -> usize {
        self.last_batches.len()
    }

    pub fn number(&self, key: &[Datum]) -> Option<usize> {
        self.numbers.get(key).map(|number| *number as usize)
    }
}

/// How the lookups of one join become a scan.
pub(super) struct KeyScan {
    /// The index of the lookups, and how many of its columns they give.
    pub index: Arc<RowLayout>,
    pub key_width: usize,
    /// The primary index, if the lookups would fetch rows from it. It is then scanned instead.
    pub table: Option<Arc<RowLayout>>,
    /// The keys are whole primary keys.
    pub is_point: bool,
    /// Set if the lookups may stop before the last row of a key: how many rows they read first.
    pub first_rows: Option<usize>,
    /// The ordinals of the columns that the scan returns. They begin with those of the keys.
    pub columns: Vec<u32>,
    /// The positions of the join's right columns among these.
    pub output: Vec<usize>,
    /// What the gateway checks of the filter, over these columns.
    pub kept: Option<Expr>,
    /// The rest of the filter, over the table's columns.
    pushed: Option<Expr>,
    types: Vec<Type>,
    sizes: LookupSizes,
    target: ScanTarget,
}

impl KeyScan {
    /// `None` if the join must use lookups.
    pub fn new(plan: &Plan, lookup: Lookup<'_>, open: &Open, cx: &Cx<'_>) -> Result<Option<KeyScan>> {
        let (right, sizes) = (lookup.right, *lookup.sizes);
        let is_read_whole = sizes.demand == Demand::All || !cx.state.is_fetched_in_parts;
        let is_plain = reads_plainly(cx) && cx.state.dry_run.is_none() && pipeline::is_enabled(cx);
        if !is_read_whole || !is_plain || plan.has_volatile_exprs() {
            return Ok(None);
        }
        let (index, secondary) = (open.layout.row_layout(right.index)?, open.layout.index(right.index));
        let is_covered =
            |column: u32| secondary.is_none_or(|it| it.covered.get(column as usize) == Some(&true));
        let filter = right.filter.as_ref().map(|filter| pushdown::fold(filter, &cx.eval())).transpose()?;
        let split = filter.map(|filter| pushdown::split(filter, is_covered)).unwrap_or_default();
        let mut needed: BTreeSet<u32> = split.kept.as_ref().map(Expr::columns).unwrap_or_default();
        needed.extend(right.output.iter().map(|ordinal| *ordinal as u32));
        let table = (!needed.iter().all(|column| is_covered(*column))).then(|| open.layout.primary.clone());
        let is_special =
            secondary.is_some_and(|it| !it.exprs.is_empty() || (it.predicate.is_some() && table.is_some()));
        let Some(key) = index.key.get(..lookup.keys.len()) else { return Ok(None) };
        if is_special
            || !is_one_span(index)
            || !table.as_deref().is_none_or(is_one_span)
            || !key.iter().all(is_hashable)
        {
            return Ok(None);
        }
        let spans = table.as_ref().unwrap_or(index).spans();
        if cx.require_home_spans(&right.table, &spans, Access::Read).is_err() {
            return Ok(None);
        }

        let is_point = open.reads_points();
        let first_rows =
            (lookup.is_semi() && !is_point).then_some(if lookup.residual.is_none() { 1 } else { 16 });
        let mut columns: Vec<u32> = key.iter().map(|column| column.ordinal).collect();
        if table.is_some() || first_rows.is_some() {
            needed.extend(index.key.iter().chain(&open.layout.primary.key).map(|column| column.ordinal));
        }
        needed.retain(|column| !columns.contains(column));
        columns.extend(needed);
        let position = |column: u32| columns.iter().position(|own| *own == column).unwrap_or_default();
        let ty = |column: &u32| right.table.columns.get(*column as usize).map(|column| column.ty.ty);
        let Some(types) = columns.iter().map(ty).collect::<Option<Vec<Type>>>() else { return Ok(None) };
        let output = right.output.iter().map(|ordinal| position(*ordinal as u32)).collect();
        let kept = split.kept.map(|kept| kept.remap_columns(&|column| position(column) as u32));
        let scans_table = table.is_some() || is_primary_index(&right.table, right.index);
        Ok(Some(KeyScan {
            index: index.clone(),
            key_width: key.len(),
            table,
            is_point,
            first_rows,
            columns,
            output,
            kept,
            pushed: split.pushed,
            types,
            sizes,
            target: if scans_table { ScanTarget::Table(right.table.id) } else { ScanTarget::lookup(right) },
        }))
    }

    /// The estimated memory of the rows of one key.
    pub fn key_bytes(&self) -> u64 {
        (f64::from(self.sizes.key_rows) * ((self.columns.len() + 1) * size_of::<Datum>()) as f64) as u64
    }

    /// The span that a lookup of this key reads in its index.
    pub fn span_of(&self, key: &[Datum]) -> Result<Span> {
        let prefix = Key::from(self.index.encode_key_prefix(key)?);
        Ok(if self.is_point { Span::point(prefix) } else { Span::prefix(prefix) })
    }

    fn scanned(&self) -> &Arc<RowLayout> {
        self.table.as_ref().unwrap_or(&self.index)
    }

    /// The rows of these keys. `None` if lookups are cheaper, or the scan was dropped.
    pub async fn run(
        scan: &Arc<KeyScan>,
        keys: KeySet,
        is_continued: bool,
        plan: &Plan,
        cx: &mut Cx<'_>,
    ) -> Result<Option<Box<Matches>>> {
        let filters = scan.key_filters(&keys);
        let spans = narrow_spans(scan.scanned().spans(), scan.scanned(), &filters, &cx.eval())?;
        let ends = spans.first().zip(spans.last()).filter(|_| keys.count() > 0);
        let Some(span) = ends.map(|(first, last)| Span::new(first.start.clone(), last.end.clone())) else {
            return Ok(None);
        };
        let Some(read) = cx.tx.txn().begin_unrecorded(&span) else { return Ok(None) };
        let (candidate, node) = (scan.candidate(&keys, &filters, is_continued, cx), cx.node);
        if !node.key_scan_costs.choose(candidate) {
            return Ok(None);
        }
        let count = keys.count() as u64;
        let mut matches = Box::new(Matches::new(scan.clone(), keys, read, cx));
        let counter = ScanCounter::default();
        let filling = Box::pin(scan.fill(&mut matches, (read, span), filters, cx));
        let examined = ScanCounter::scope(Some(counter.clone()), filling).await;
        counter.add_to_current();
        let Some(examined) = examined? else {
            base::sometimes!("a scan for the keys of a join was dropped");
            node.key_scan_costs.note_dropped(candidate);
            return Ok(None);
        };
        base::sometimes!("a scan has found the rows of many lookups");
        node.key_scan_costs.note_scan(candidate, examined, counter.cached_rows());
        if let Some(profile) = cx.profile_of(node_id(plan)) {
            profile.scanned_keys += count;
        }
        matches.group(cx).await?;
        Ok(Some(matches))
    }

    /// A filter for each column of the keys.
    fn key_filters(&self, keys: &KeySet) -> Vec<ColumnFilter> {
        let filter = |at: usize| {
            let mut values = KeyCollector::default();
            keys.numbers.keys().for_each(|key| values.add(&key[at]));
            ColumnFilter { column: self.columns[at] as usize, keys: Arc::new(values.finish()) }
        };
        // A constant mostly comes first, and drops the fewest rows.
        (0..self.key_width).rev().map(filter).collect()
    }

    /// Its [`Candidate::id`].
    fn id(&self) -> u64 {
        let mut read = self.pushed.as_ref().map(Expr::columns).unwrap_or_default();
        read.extend(&self.columns);
        foldhash::quality::FixedState::with_seed(0).hash_one((&self.index.prefix[..], self.key_width, read))
    }

    /// Tells later runs what the lookups have read in its place. The estimates take the columns of a key for independent,
    /// and do not know that the keys of a join mostly exist.
    pub fn note_lookups(&self, counts: LookupCounts, cx: &Cx<'_>) {
        if counts.keys > 0 && self.first_rows.is_none() {
            let entries = counts.rows as f64 / if self.table.is_some() { 2.0 } else { 1.0 };
            cx.node.key_scan_costs.note_key_rows(self.id(), entries / counts.keys as f64);
        }
    }

    fn candidate(
        &self,
        keys: &KeySet,
        filters: &[ColumnFilter],
        is_continued: bool,
        cx: &Cx<'_>,
    ) -> Candidate {
        let id = self.id();
        let estimated = f64::from(self.sizes.key_rows);
        let key_rows =
            cx.node.key_scan_costs.key_rows(id).map_or(estimated, |counted| counted.max(estimated));
        let mut rows = f64::from(self.sizes.table_rows);
        // Only the keys between the least and the greatest one are read.
        if let ([filter], None) = (filters, &self.table)
            && let Some((least, greatest)) = filter.keys.int_range()
        {
            rows = rows.min((greatest.abs_diff(least) as f64 + 1.0) * key_rows);
        }
        let (row_cost, looked_up_cost) = match self.table {
            Some(_) => (FETCHED_ROW_COST, LOOKED_UP_ROW_COST),
            None => (ROW_COST, LOOKED_UP_ENTRY_COST),
        };
        let each = f64::from(self.sizes.lookup_cost) + (key_rows - estimated) * looked_up_cost;
        let lookups = keys.lookups as f64 * (each - KEY_COST);
        Candidate { id, rows, saved: lookups - keys.count() as f64 * key_rows * row_cost, is_continued }
    }

    /// Adds the rows of the span to `matches`. Returns how many it has read, or `None` if it is dropped.
    async fn fill(
        &self,
        matches: &mut Matches,
        (read, span): (UnrecordedRead, Span),
        key_filters: Vec<ColumnFilter>,
        cx: &mut Cx<'_>,
    ) -> Result<Option<u64>> {
        let options = ScanOptions {
            row_limit: if pipeline::is_serial(cx) { u64::MAX } else { 0 },
            byte_limit: pipeline::page_bytes(cx),
            program: Some(Arc::new(self.program(key_filters))),
            ..ScanOptions::default()
        };
        cx.counters().scanned(self.target, 1, 0);
        let (mut left, mut examined) = (Some(span), 0);
        while let Some(span) = left {
            let Some(page) = cx.tx.scan_unrecorded(read, span, &options).await else { return Ok(None) };
            cx.counters().scanned(self.target, 0, page.examined);
            let ScanRows::Program(rows) = &page.rows else { return Ok(None) };
            if !matches.add(rows, bytes_max(cx)) {
                return Ok(None);
            }
            examined += page.examined;
            left = page.resume;
            cx.yield_point().await?;
        }
        Ok(Some(examined))
    }

    fn program(&self, key_filters: Vec<ColumnFilter>) -> Program {
        // A filter that is costly or can fail sees few rows that no lookup would reach.
        let (filter, steps) = match self.pushed.clone() {
            Some(filter) if !sql::is_leakproof(&filter) => (None, vec![Step::Filter(filter)]),
            filter => (filter, Vec::new()),
        };
        let columns = self.columns.iter().zip(&self.types).map(|(ordinal, ty)| Expr::Column(*ordinal, *ty));
        let joins = Joins { key_filters, steps, output: Output::Rows(columns.collect()), is_counted: false };
        Program { layout: self.scanned().clone(), filter, output: Output::Joined(Arc::new(joins)) }
    }
}

/// Whether all entries lie in one span, in the order of their columns, and their keys can be encoded again.
fn is_one_span(layout: &RowLayout) -> bool {
    let is_current = |column: &KeyColumn| column.order.is_none_or(|order| order.is_current);
    layout.shards.is_none() && layout.buckets.is_none() && layout.key.iter().all(is_current)
}

/// Whether two values of a column have the same key exactly if a hash table takes them for equal.
fn is_hashable(column: &KeyColumn) -> bool {
    KeyFilter::supports(column.ty) && column.ty != Type::Bpchar && !column.is_nondeterministic()
}
