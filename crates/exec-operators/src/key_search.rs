//! Finds the primary keys of the rows that may satisfy a filter, in one or several indexes.
//!
//! The entries of a frequent term or a wide range cost more than they help. So a search reads a few entries of each
//! part first, and ignores the parts of an AND that have more. It allows more entries only if no part was left. If even
//! the last limit is too small, the scan does without the search.
//!
//! The search is serializable: a new row that satisfies the filter has an entry in a part that was read completely.

mod nearest;

use std::collections::{BTreeMap, BTreeSet};

use base::memory::Reservation;
use base::{Key, Span};
use catalog::{IndexId, TableLayout};
use datum::Result;
use exec_state::basics::bounds::Preconditions;
use exec_state::basics::error::corrupt;
use exec_state::session::counters::ScanTarget;
use proto::{BoxFuture, ScanRows};
use sql::plan::{KeySource, Scan};
use sql_eval::Expr;
use txn::ScanOptions;

use super::key_query::{Entries, KeyQuery};
use super::{Cx, way_out};

/// The most entries of a part without an estimate, in each round.
const LIMITS: [usize; 3] = [256, 8192, 131_072];
/// An AND reads at most so many of its parts.
const PARTS_MAX: usize = 32;
/// The fetch of a row costs as much as so many entries, and so does the start of a span.
const ROW_ENTRIES: usize = 4;

base::threshold! {
    /// An AND of index searches stops when this few rows are left: checking them is cheaper than reading another
    /// index.
    FEW_ROWS: usize = 8, Count "sql.index_search_few_rows", drawn 0..=2;
    /// The most keys that a search of several index entries keeps in memory.
    KEYS_MAX: usize = 1 << 20, Count "sql.index_search_keys", drawn 2..=64;
}

/// The keys in order, and the index that their fetch counts for. `None` if the indexes do not limit the rows. `filter`
/// is that of the plan, with constants for its parameters.
pub(super) async fn candidates(
    plan: &Scan,
    table: &TableLayout,
    filter: Option<&Expr>,
    cx: &mut Cx<'_>,
) -> Result<Option<(Vec<Key>, ScanTarget)>> {
    if Preconditions::of_scan(&[], filter).exclude_all(&[], &cx.eval())? {
        return Ok(None);
    }
    let query = cx.waiting(|cx| KeyQuery::of(plan, table, cx)).await?;
    let allowed = way_out::rows_allowed(plan, cx);
    let mut search = Search {
        table,
        untracked: plan.skips_locked,
        limit: 0,
        keys_max: allowed.map_or(KEYS_MAX.get(), |rows| KEYS_MAX.get().min(rows as usize)),
        entries_left: plan.search.as_ref().map_or(usize::MAX, |search| search.entries_max as usize),
        is_cut: false,
        counts: BTreeMap::new(),
        memory: cx.state.memory.reservation(),
    };
    let found = match plan.search.as_ref().map(|search| &search.source) {
        Some(KeySource::Nearest(nearest)) => Box::pin(search.nearest(nearest, filter, cx)).await?,
        _ => search.in_rounds(&query, cx).await?,
    };
    let target = |index: IndexId| match plan.table.index(index) {
        Some(index) => ScanTarget::index(&plan.table, index),
        None => ScanTarget::Table(plan.table.id),
    };
    search.counts.iter().for_each(|(index, entries)| cx.counters().scanned(target(*index), 1, *entries));
    let Some(found) = found else {
        return if allowed.is_some() { Err(way_out::give_up(cx)) } else { Ok(None) };
    };
    let index = search.counts.keys().next_back().map_or(plan.index, |index| *index);
    Ok(Some((found.into_iter().collect(), target(index))))
}

struct Search<'a> {
    table: &'a TableLayout,
    untracked: bool,
    /// That of the current round.
    limit: usize,
    keys_max: usize,
    /// For all rounds.
    entries_left: usize,
    /// A part has had more entries than the limit of this round.
    is_cut: bool,
    /// How many entries of each index were read.
    counts: BTreeMap<IndexId, u64>,
    /// For all keys that the round has read.
    memory: Reservation,
}

/// `None` stands for all rows.
type RowKeys = Option<BTreeSet<Key>>;

impl Search<'_> {
    async fn in_rounds(&mut self, query: &KeyQuery, cx: &mut Cx<'_>) -> Result<RowKeys> {
        for limit in LIMITS {
            let found = self.round(query, limit, limit == LIMITS[0], cx).await?;
            if found.is_some() || !self.is_cut || self.limit == self.keys_max {
                return Ok(found.filter(|found| found.len() <= self.keys_max));
            }
        }
        Ok(None)
    }

    /// Reads at most `limit` entries of each part.
    async fn round(
        &mut self,
        query: &KeyQuery,
        limit: usize,
        reads_ahead: bool,
        cx: &mut Cx<'_>,
    ) -> Result<RowKeys> {
        (self.limit, self.is_cut) = (limit.min(self.keys_max), false);
        self.memory.clear();
        if reads_ahead && cx.tx.may_batch_far_reads() && self.want(query, cx) {
            cx.tx.read_ahead().await;
        }
        self.rows(query, None, cx).await
    }

    /// Adds the parts that lie at other nodes to the next read ahead. Returns whether there are any.
    fn want(&self, query: &KeyQuery, cx: &mut Cx<'_>) -> bool {
        let mut is_wanted = false;
        match query {
            KeyQuery::Keys(_) => {}
            KeyQuery::Entries(entries) => {
                let limit = self.limit.max(2 * entries.expected).min(self.entries_left);
                let options = ScanOptions { row_limit: limit as u64 + 1, ..ScanOptions::default() };
                let shards = entries.layout.shards.map_or(1, |shards| usize::from(shards.count));
                for span in entries.spans.iter().take(PARTS_MAX * shards) {
                    is_wanted |= cx.tx.is_far(&span.start, &span.end) && cx.tx.want_scan(span, &options);
                }
            }
            KeyQuery::And(parts) | KeyQuery::Or(parts) => {
                for part in parts.iter().take(PARTS_MAX) {
                    is_wanted |= self.want(part, cx);
                }
            }
        }
        is_wanted
    }

    /// Earlier parts of an AND have left `known` rows.
    fn rows<'a>(
        &'a mut self,
        query: &'a KeyQuery,
        known: Option<usize>,
        cx: &'a mut Cx<'_>,
    ) -> BoxFuture<'a, Result<RowKeys>> {
        Box::pin(async move {
            cx.yield_point().await?;
            match query {
                KeyQuery::Keys(keys) => Ok(Some(keys.iter().cloned().collect())),
                KeyQuery::Entries(entries) => self.entries(entries, known, cx).await,
                KeyQuery::And(parts) => {
                    let mut all: RowKeys = None;
                    for part in parts.iter().take(PARTS_MAX) {
                        let known = all.as_ref().map(BTreeSet::len).or(known);
                        let Some(mut found) = self.rows(part, known, cx).await? else { continue };
                        if let Some(all) = &all {
                            found.retain(|key| all.contains(key));
                        }
                        if all.insert(found).len() <= FEW_ROWS.get() {
                            break;
                        }
                    }
                    Ok(all)
                }
                KeyQuery::Or(parts) => {
                    let mut all = BTreeSet::new();
                    for part in parts {
                        match self.rows(part, known, cx).await? {
                            Some(found) if all.len() <= self.keys_max => all.extend(found),
                            _ => return Ok(None),
                        }
                    }
                    Ok(Some(all))
                }
            }
        })
    }

    async fn entries(&mut self, entries: &Entries, known: Option<usize>, cx: &mut Cx<'_>) -> Result<RowKeys> {
        let limit = match (entries.expected, known) {
            (0, _) => self.limit,
            (_, Some(rows)) => rows * ROW_ENTRIES,
            (expected, None) => self.limit.max(2 * expected),
        };
        let (mut found, mut count) = (BTreeSet::new(), 0);
        for span in &entries.spans {
            if self.entries_left == 0 {
                return Ok(None);
            }
            let left = (limit - count).min(self.entries_left);
            let options = ScanOptions { row_limit: left as u64 + 1, ..ScanOptions::default() };
            let Some(read) = self.read(entries, span, options, &mut found, cx).await? else {
                return Ok(None);
            };
            if read > left {
                self.is_cut = self.entries_left > 0;
                return Ok(None);
            }
            count += read;
        }
        let Some(span) = &entries.last_of else { return Ok(Some(found)) };
        let options = ScanOptions { row_limit: 1, reverse: true, ..ScanOptions::default() };
        let read = self.read(entries, span, options, &mut found, cx).await?;
        Ok(read.map(|_| found))
    }

    /// Adds the keys of a span's entries, and returns their number. `None` if there is no memory for them.
    async fn read(
        &mut self,
        entries: &Entries,
        span: &Span,
        options: ScanOptions,
        found: &mut BTreeSet<Key>,
        cx: &mut Cx<'_>,
    ) -> Result<Option<usize>> {
        cx.require_home(&self.table.table, [&span.start], crate::homes::Access::Read)?;
        let mut stream =
            cx.tx.scan(span.clone(), ScanOptions { untracked: self.untracked, plain: true, ..options });
        let (decoder, mut entry, mut count) = (entries.layout.decoder(None), Vec::new(), 0);
        while let Some(page) = cx.tx.next_page(&mut stream).await? {
            let ScanRows::Raw(page) = page else {
                return Err(corrupt("a scan without a program returned rows of a program"));
            };
            count += page.len();
            let mut bytes = 0;
            for (key, value) in page {
                entry.clear();
                decoder.decode(key.as_bytes(), &value, &mut entry)?;
                let key = self.table.row_key(&entry)?;
                bytes += key.as_bytes().len() as u64 + 48;
                found.insert(key);
            }
            if self.memory.grow(bytes).is_err() {
                return Ok(None);
            }
            cx.yield_point().await?;
        }
        *self.counts.entry(entries.index).or_default() += count as u64;
        self.entries_left = self.entries_left.saturating_sub(count + ROW_ENTRIES);
        Ok(Some(count))
    }
}
