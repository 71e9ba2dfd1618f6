//! Scans of stored tables: by key, or by a primary or secondary index. Filter, projection and limit are pushed down to
//! the leaseholders.
//!
//! ```text
//!   every bound is a whole primary key     multi-get
//!   primary or covering index              scan with a program: filter, projection, limit
//!   secondary index that lacks columns     scan of the index with the possible part of the filter, then multi-get by
//!                                          primary key
//! ```

mod candidates;
mod large_values;
mod rescan;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use base::{Key, Span};
use bytes::Bytes;
use catalog::{TableDescriptor, TableLayout};
use datum::row::Decoder;
use datum::{Batch, Result, apart};
use exec_state::basics::bounds;
use exec_state::basics::error::{corrupt, not_obtained_in};
use exec_state::node::hot_rows::{AccessPath, ReadLocking};
use exec_state::node::pushdown;
use exec_state::session::counters::ScanTarget;
use proto::{LockOptions, LockStrength, LockWait, SHORT_SCAN_KEYS, ScanRows};
use sql::plan::{self, LockWaitPolicy, RowLock};
use sql_eval::program::Output;
use sql_eval::{Expr, Program};
use txn::{OwnWrites, PartSize, Read, ScanOptions, ScanStream};

pub(crate) use self::candidates::CandidateRows;
pub(crate) use self::rescan::Rescan;
use super::ahead::{Window, gathers, want_spans};
use super::filter::filter_batch;
use super::get_rows::get_rows;
use super::homes::{self, Access, HomeSearch, Misses};
use super::one_by_one::PendingRows;
use super::shards::{self, ShardMerge};
use super::way_out::Watch;
use super::{BATCH_ROWS, Cx, Next, Operator, eval_count, key_search};

/// The wait for a lock without lock_timeout: practically unlimited, but within the range of clocks.
pub const LOCK_WAIT_MAX: Duration = Duration::from_secs(10 * 365 * 86_400);

base::threshold! {
    /// The size of a page of a table or index scan.
    PAGE_BYTES: u64 = 64 << 10, Bytes "sql.scan_page_bytes", drawn 64..=(8 << 10);
    /// The fewest rows of the first page under SKIP LOCKED. Other workers of a job queue hold the first ones.
    SKIP_LOCKED_ROWS: u64 = 32, Count "sql.skip_locked_first_rows", drawn 1..=8;
    /// A serializable UPDATE or DELETE whose scan of a range of keys has locked this many rows locks the table instead,
    /// because row locks take memory.
    RANGE_LOCKS_MAX: usize = 1_000_000, Count "contention.range_scan_row_locks", drawn 16..=512;
}

/// The lock options of the KV layer for an SQL lock clause.
pub(crate) fn lock_options(lock: RowLock, wait: LockWaitPolicy, cx: &Cx<'_>) -> LockOptions {
    let strength = match lock {
        RowLock::KeyShare => LockStrength::KeyShare,
        RowLock::Share => LockStrength::Share,
        RowLock::NoKeyUpdate => LockStrength::NoKeyUpdate,
        RowLock::Update => LockStrength::Update,
    };
    let wait = match wait {
        LockWaitPolicy::NoWait => LockWait::NoWait,
        LockWaitPolicy::SkipLocked => LockWait::SkipLocked,
        LockWaitPolicy::Block => LockWait::Wait(cx.session().lock_timeout().unwrap_or(LOCK_WAIT_MAX)),
    };
    LockOptions::new(strength, wait)
}

/// A scan of a stored table.
pub(crate) struct Scan<'p> {
    plan: &'p plan::Scan,
    lock: Option<(RowLock, LockWaitPolicy)>,
    /// The statement does not change the rows that it locks.
    only_holds: bool,
    open: Option<Open>,
    /// It has returned the rows of a [recheck](super::recheck).
    is_substituted: bool,
    /// The number of rows that it has returned.
    rows: usize,
}

impl<'p> Scan<'p> {
    pub fn new(plan: &'p plan::Scan) -> Scan<'p> {
        Scan { plan, lock: None, only_holds: false, open: None, is_substituted: false, rows: 0 }
    }

    /// A scan that locks the rows it finds, and returns their newest versions.
    pub fn locking(plan: &'p plan::Scan, lock: RowLock, wait: LockWaitPolicy) -> Scan<'p> {
        Scan { plan, lock: Some((lock, wait)), only_holds: false, open: None, is_substituted: false, rows: 0 }
    }

    /// The same for SELECT: an INSERT of a duplicate does not wait for these locks.
    pub fn holding(plan: &'p plan::Scan, lock: RowLock, wait: LockWaitPolicy) -> Scan<'p> {
        Scan { only_holds: true, ..Scan::locking(plan, lock, wait) }
    }

    /// The next rows are not locked.
    pub fn stop_locking(&mut self) {
        self.lock = None;
        self.open.iter_mut().for_each(|open| open.set_lock(None));
    }
}

impl Operator for Scan<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        if self.is_substituted || self.open.as_ref().is_some_and(Open::is_finished) {
            // The future below has several kilobytes. A read by primary key gets here after its only batch.
            return Box::pin(std::future::ready(Ok(None)));
        }
        if cx.state.substitutes.as_ref().is_some_and(|substitutes| substitutes.replace(self.plan)) {
            self.is_substituted = true;
            return Box::pin(super::recheck::substituted(self.plan, cx));
        }
        Box::pin(async move {
            if self.open.is_none() {
                let open = self.open.insert(Open::new(self.plan, self.lock, cx).await?);
                if self.only_holds || self.lock.is_none() {
                    open.set_lock(open.lock.map(|lock| lock.with_purpose(proto::LockPurpose::Hold)));
                }
            }
            if self.rows >= RANGE_LOCKS_MAX.get()
                && self.lock.is_some()
                && !self.only_holds
                && !cx.tx.txn().rules().rechecks_after_wait
            {
                // If the table cannot be locked, validation is left to protect the other rows.
                crate::dml::boxed(cx.lock_instead_of_rows(self.plan.table.id)).await?;
                self.stop_locking();
            }
            let Some(open) = &mut self.open else { return Ok(None) };
            let mut batch =
                open.next(cx).await.map_err(|error| not_obtained_in(error, &self.plan.table.name))?;
            if let Some(fetcher) = open.fetcher.as_mut().filter(|fetcher| !fetcher.moved.is_empty()) {
                batch =
                    crate::dml::boxed(with_moved(self.plan, batch, std::mem::take(&mut fetcher.moved), cx))
                        .await?;
            }
            self.rows += batch.as_ref().map_or(0, Batch::len);
            Ok(batch)
        })
    }
}

/// Adds the rows that have moved to other keys of the scan.
async fn with_moved(
    plan: &plan::Scan,
    batch: Option<Batch>,
    moved: Vec<(Key, Bytes)>,
    cx: &mut Cx<'_>,
) -> Result<Option<Batch>> {
    let mut batch = batch.unwrap_or_else(|| Batch::new(plan.output.len()));
    batch.append(super::recheck::scanned(plan, moved, cx).await?);
    Ok((!batch.is_empty()).then_some(batch))
}

/// [`plan::Scan::carried`], if there are such columns.
pub(crate) fn carried(plan: &plan::Scan) -> Option<Arc<[usize]>> {
    (!plan.carried.is_empty()).then(|| Arc::from(plan.carried.as_slice()))
}

/// Whether the first page of a scan is probably short: it has a small limit, or else the first key columns are given.
pub(crate) fn is_short(bounds: &[plan::KeyBounds], first_rows: u64) -> bool {
    match first_rows {
        0 => bounds.iter().all(|bound| !bound.eq.is_empty() || bound.any.is_some()),
        rows => rows < SHORT_SCAN_KEYS.get(),
    }
}

enum Source {
    /// The remaining primary keys.
    Points(std::vec::IntoIter<Key>),
    /// The remaining spans of an index, and the current scan.
    Spans { left: std::vec::IntoIter<Span>, stream: Option<ScanStream> },
    /// Spans in several shards or parts of the index, whose rows are merged.
    Merge(Box<ShardMerge>),
}

/// A scan that has begun.
pub(super) struct Open {
    layout: Arc<TableLayout>,
    source: Source,
    /// Its spans lie in several shards.
    is_spread: bool,
    reverse: bool,
    lock: Option<LockOptions>,
    /// The program that runs at the leaseholder.
    program: Option<Arc<Program>>,
    /// Reads the rows by the primary keys that the program returns.
    fetcher: Option<Fetcher>,
    /// The primary keys of the last page of the index whose rows are not read yet.
    unfetched: Vec<Key>,
    /// The rest of the filter, over the fetched columns.
    residual: Option<Expr>,
    /// Fetched rows, if that filter must see them one by one.
    unfiltered: PendingRows,
    pace: plan::Pace,
    /// See [`plan::Scan::carried`].
    carried: Option<Arc<[usize]>>,
    /// From the fetched columns to the output; `None` if they are the same.
    projection: Option<Vec<usize>>,
    /// The scan does not go into the read set.
    untracked: bool,
    /// How many more rows are needed.
    limit: Option<u64>,
    /// The most rows of the first page of a span; 0 = no limit.
    first_rows: u64,
    target: ScanTarget,
    /// The scans that have begun and are not counted yet.
    uncounted: u64,
    /// Set if it leads a plan that has a way out.
    watch: Option<Box<Watch>>,
    /// For how many spans it reads ahead.
    window: Window,
    /// See [`ScanOptions::is_short`]. It ends with the first page that was longer.
    is_short: bool,
}

impl Open {
    async fn new(
        plan: &plan::Scan,
        lock: Option<(RowLock, LockWaitPolicy)>,
        cx: &mut Cx<'_>,
    ) -> Result<Open> {
        let limit = match &plan.limit {
            Some(limit) => {
                eval_count(limit, cx, datum::error::sqlstate::INVALID_ROW_COUNT_IN_LIMIT, "LIMIT").await?
            }
            None => None,
        };
        if plan.table.is_unpopulated() {
            let message = format!("materialized view \"{}\" has not been populated", plan.table.name);
            return Err(datum::Error::new(datum::error::sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
                .hint("Use the REFRESH MATERIALIZED VIEW command."));
        }
        let layout = cx.layout(&plan.table)?;
        let lock = match lock {
            Some((lock, wait)) => Some(lock_options(lock, wait, cx)),
            // After many retries of the transaction, it locks its rows so that others wait.
            None if cx.session().read_locking == ReadLocking::All
                && plan.bounds.iter().all(|b| !b.eq.is_empty()) =>
            {
                Some(LockOptions::new(LockStrength::NoKeyUpdate, LockWait::Wait(LOCK_WAIT_MAX)))
            }
            None => None,
        };
        let filter = plan.filter.as_ref().map(|filter| pushdown::fold(filter, &cx.eval())).transpose()?;
        let (mut index_id, mut candidates, mut target) = (plan.index, None, ScanTarget::of(plan));
        let is_inverted = layout.inverted.iter().any(|index| index.id == plan.index);
        if is_inverted {
            // Without candidates, the whole table is read.
            (index_id, target) = (plan.table.indexes[0].id, ScanTarget::Table(plan.table.id));
        }
        if (is_inverted || plan.search.is_some())
            && let Some((keys, found_by)) =
                Box::pin(key_search::candidates(plan, &layout, filter.as_ref(), cx)).await?
        {
            (candidates, target) = (Some(keys), found_by);
        }
        let primary = catalog::layout::is_primary_index(&plan.table, index_id);
        let index = layout.row_layout(index_id)?;
        let mut search = None;
        let points = match candidates {
            None if plan.finds_homes() => {
                let found = crate::dml::boxed(homes::row_keys(plan, &layout, filter.as_ref(), cx)).await?;
                search = found.1;
                Some(found.0)
            }
            None if primary => {
                cx.waiting(|cx| bounds::points(index, &plan.bounds, filter.as_ref(), &cx.eval())).await?
            }
            candidates => candidates,
        };

        if let Some(mut keys) = points {
            keys.retain(|key| shards::is_read(key, cx));
            shards::sort_keys(plan, &mut keys);
            if plan.reverse {
                keys.reverse();
            }
            let mut fetcher =
                Fetcher::new(&layout, &plan.output, filter.as_ref(), lock).untracked(plan.skips_locked);
            fetcher.listed_keys = keys.len();
            fetcher.search = search;
            fetcher.carried = carried(plan);
            return Ok(Open {
                source: Source::Points(keys.into_iter()),
                is_spread: false,
                reverse: plan.reverse,
                lock,
                program: None,
                residual: filter,
                unfiltered: PendingRows::default(),
                pace: plan.pace,
                carried: None,
                projection: Some(plan.output.clone()),
                fetcher: Some(fetcher),
                unfetched: Vec::new(),
                untracked: plan.skips_locked,
                limit,
                first_rows: 0,
                target,
                uncounted: 0,
                watch: None,
                window: Window::default(),
                is_short: false,
                layout,
            });
        }

        let mut spans =
            cx.waiting(|cx| bounds::spans(index, &plan.bounds, filter.as_ref(), &cx.eval())).await?;
        spans.retain(|span| shards::is_read(&span.start, cx));
        cx.require_home_spans(&plan.table, &spans, Access::of_lock(lock))?;
        if plan.reverse {
            spans.reverse();
        }
        let first_rows = match plan.skips_locked {
            true => plan.first_rows.unwrap_or(0).max(SKIP_LOCKED_ROWS.get()),
            false => limit.or(plan.first_rows).unwrap_or(0),
        };
        let mut open = Open::of_index(plan, layout, index_id, filter, lock, plan.skips_locked)?;
        if plan.keys_only
            && primary
            && open.residual.is_none()
            && let Some(program) = &mut open.program
        {
            let carried: &[usize] = if cx.node.stores_values_apart() { &plan.carried } else { &[] };
            crate::dml::key_columns::omit_others(Arc::make_mut(program), &open.layout, carried);
        }
        open.target = target;
        open.restart(spans, limit, first_rows);
        open.watch = Watch::begin(plan, open.program.as_mut(), &mut open.first_rows, cx);
        open.is_short = is_short(&plan.bounds, open.first_rows);
        if let Source::Spans { left, .. } = &open.source
            && (plan.merged_keys > 0 || open.is_spread && (plan.ordered || shards::is_merged(plan)))
        {
            let merge = ShardMerge::new(left.as_slice().to_vec(), open.options(), plan.merged_keys)?;
            open.source = Source::Merge(Box::new(merge));
        }
        Ok(open)
    }

    /// Makes the scan read these spans of its index, in this order.
    pub(super) fn restart(&mut self, spans: Vec<Span>, limit: Option<u64>, first_rows: u64) {
        self.is_spread = shards::are_spread(&spans);
        // One search has a span in each bucket, and may have these in each shard.
        let searches = match self.is_spread {
            true => spans.iter().map(|span| shards::in_index(&span.start)).collect::<BTreeSet<_>>().len(),
            false => spans.len(),
        };
        let buckets = self.program.as_ref().and_then(|program| program.layout.buckets.as_ref());
        self.uncounted = (searches as u64).div_ceil(buckets.map_or(1, |it| u64::from(it.count).max(1)));
        self.source = Source::Spans { left: spans.into_iter(), stream: None };
        (self.limit, self.first_rows) = (limit, first_rows);
        self.unfiltered = PendingRows::default();
        self.window = Window::default();
        self.unfetched.clear();
    }

    /// The options for its next span.
    pub(super) fn options(&self) -> ScanOptions {
        let is_masked = self.watch.as_ref().is_some_and(|watch| watch.is_masked());
        let fetches = self.fetcher.is_some() && self.program.is_some() && self.lock.is_none() && !is_masked;
        ScanOptions {
            reverse: self.reverse,
            // With a residual filter, the limit cannot be pushed down.
            row_limit: self.limit.filter(|_| self.residual.is_none() && !is_masked).unwrap_or(0),
            byte_limit: PAGE_BYTES.get(),
            first_rows: self.first_rows,
            program: self.program.clone(),
            lock: self.lock.filter(|_| self.fetcher.is_none()),
            untracked: self.untracked,
            plain: self.lock.is_none(),
            table: fetches.then(|| self.layout.primary.clone()),
            carried: self.carried.clone(),
            is_short: self.is_short,
            ..ScanOptions::default()
        }
    }

    /// A scan of an index that has no spans yet. `filter` is that of the plan, after [`pushdown::fold`].
    pub(super) fn of_index(
        plan: &plan::Scan,
        layout: Arc<TableLayout>,
        index_id: catalog::IndexId,
        filter: Option<Expr>,
        lock: Option<LockOptions>,
        untracked: bool,
    ) -> Result<Open> {
        let primary = catalog::layout::is_primary_index(&plan.table, index_id);
        let index = layout.row_layout(index_id)?;
        let covered = |column: u32| match layout.index(index_id) {
            None => true,
            Some(index) => index.covered.get(column as usize).copied().unwrap_or(false),
        };
        let split = match filter {
            Some(filter) => pushdown::split(filter, covered),
            None => pushdown::Split::default(),
        };
        let needed = plan
            .output
            .iter()
            .map(|ordinal| *ordinal as u32)
            .chain(split.kept.iter().flat_map(|kept| kept.columns()))
            .all(covered);
        // Locks are taken on rows, not on index entries.
        let lookup = !primary && (!needed || lock.is_some());
        let columns = |ordinals: &[usize]| {
            let ty = |ordinal: usize| plan.table.columns[ordinal].ty.ty;
            Output::Rows(ordinals.iter().map(|&o| Expr::Column(o as u32, ty(o))).collect())
        };
        let (fetched, fetcher, residual, projection) = match split.kept {
            kept if lookup => {
                let mut fetcher =
                    Fetcher::new(&layout, &plan.output, kept.as_ref(), lock).untracked(untracked);
                fetcher.carried = carried(plan);
                (layout.key_ordinals.to_vec(), Some(fetcher), kept, Some(plan.output.clone()))
            }
            None => (plan.output.clone(), None, None, None),
            Some(kept) => {
                let mut fetched = plan.output.clone();
                for column in kept.columns() {
                    if !fetched.contains(&(column as usize)) {
                        fetched.push(column as usize);
                    }
                }
                let place = |column: u32| {
                    fetched.iter().position(|f| *f == column as usize).unwrap_or_default() as u32
                };
                let kept = kept.remap_columns(&place);
                let projection =
                    (fetched.len() > plan.output.len()).then(|| (0..plan.output.len()).collect());
                (fetched, None, Some(kept), projection)
            }
        };
        let program = Program { layout: index.clone(), filter: split.pushed, output: columns(&fetched) };
        Ok(Open {
            source: Source::Spans { left: Vec::new().into_iter(), stream: None },
            is_spread: false,
            reverse: plan.reverse,
            lock,
            program: Some(Arc::new(program)),
            fetcher,
            unfetched: Vec::new(),
            residual,
            unfiltered: PendingRows::default(),
            pace: plan.pace,
            carried: if primary { carried(plan) } else { None },
            projection,
            untracked,
            limit: None,
            first_rows: 0,
            target: ScanTarget::lookup(plan),
            uncounted: 0,
            watch: None,
            window: Window::default(),
            is_short: true,
            layout,
        })
    }

    /// Replaces the lock of a scan that locks.
    fn set_lock(&mut self, lock: Option<LockOptions>) {
        self.lock = lock;
        match (&mut self.fetcher, &mut self.source) {
            (Some(fetcher), _) => fetcher.lock = lock,
            (None, Source::Spans { stream: Some(stream), .. }) => stream.set_lock(lock),
            (None, Source::Merge(merge)) => merge.set_lock(lock),
            (None, _) => {}
        }
    }

    /// Whether nothing remains to be read.
    pub(super) fn is_finished(&self) -> bool {
        match &self.source {
            _ if self.limit == Some(0) => true,
            _ if !self.unfiltered.is_empty() => false,
            _ if !self.unfetched.is_empty() => false,
            Source::Points(keys) => keys.len() == 0,
            Source::Merge(merge) => merge.is_finished(),
            Source::Spans { left, stream } => {
                left.len() == 0 && stream.as_ref().is_none_or(|stream| stream.remaining().is_none())
            }
        }
    }

    pub(super) async fn next(&mut self, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
        loop {
            if self.limit == Some(0) {
                return Ok(None);
            }
            let batch = match self.unfiltered.next_row() {
                Some(row) => row,
                None => {
                    let Some(batch) = self.fetch(cx).await? else { return Ok(None) };
                    if cx.is_stepwise(self.pace) {
                        self.unfiltered = PendingRows::new(batch);
                        continue;
                    }
                    batch
                }
            };
            let batch = match &self.residual {
                Some(residual) => filter_batch(batch, residual, cx).await?,
                None => batch,
            };
            let mut batch = match &self.projection {
                Some(ordinals) => batch.pick(ordinals),
                None => batch,
            };
            if let Some(limit) = &mut self.limit {
                batch.truncate(usize::try_from(*limit).unwrap_or(usize::MAX));
                *limit -= batch.len() as u64;
            }
            if !batch.is_empty() {
                return Ok(Some(batch));
            }
            cx.yield_point().await?;
        }
    }

    /// The next rows before the residual filter, possibly none; `None` at the end.
    async fn fetch(&mut self, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
        let (mut options, mut gathered) = (self.options(), None::<Batch>);
        match &mut self.source {
            Source::Points(keys) => {
                let chunk = &keys.as_slice()[..keys.len().min(BATCH_ROWS.get())];
                let Some(fetcher) = self.fetcher.as_mut().filter(|_| !chunk.is_empty()) else {
                    return Ok(None);
                };
                let (rows, count) = fetcher.fetch_first(chunk, self.residual.as_ref(), cx).await?;
                keys.by_ref().take(count).for_each(drop);
                match self.target {
                    // A search has found the keys.
                    ScanTarget::Index(_) => cx.counters().fetched(self.target, rows.len()),
                    target => cx.counters().scanned(target, count as u64, rows.len() as u64),
                }
                Ok(Some(rows))
            }
            Source::Merge(_) => Box::pin(self.fetch_merged(cx)).await,
            Source::Spans { left, stream } => loop {
                if let Some(fetcher) = self.fetcher.as_mut().filter(|_| !self.unfetched.is_empty()) {
                    let (rows, count) =
                        fetcher.fetch_first(&self.unfetched, self.residual.as_ref(), cx).await?;
                    self.unfetched.drain(..count);
                    cx.counters().fetched(self.target, count);
                    return Ok(Some(rows));
                }
                if stream.is_none() {
                    let Some(span) = left.next() else { return Ok(None) };
                    if self.is_spread
                        && options.lock.is_some()
                        && let Some(examined) =
                            Box::pin(shards::pass_if_empty(&span, left.as_slice(), &options, cx)).await
                    {
                        cx.counters().scanned(self.target, std::mem::take(&mut self.uncounted), examined);
                        continue;
                    }
                    if want_spans(&mut self.window, &span, left.as_slice(), &options, cx) {
                        cx.tx.read_ahead().await;
                    }
                    *stream = Some(cx.tx.scan(span, options.clone()));
                }
                let Some(current) = stream.as_mut() else { return Ok(None) };
                if let Some(watch) = self.watch.as_ref().filter(|_| current.remaining().is_some()) {
                    watch.check(cx)?;
                }
                let page = cx.tx.next_page(current).await?;
                let Some(page) = page else {
                    *stream = None;
                    continue;
                };
                cx.counters().scanned(
                    self.target,
                    std::mem::take(&mut self.uncounted),
                    current.last_examined(),
                );
                self.is_short &= current.last_examined() <= SHORT_SCAN_KEYS.get();
                let ScanRows::Program(mut batch) = page else {
                    return Err(corrupt("a scan with a program returned raw rows"));
                };
                if let Some(watch) = &mut self.watch {
                    batch = watch.kept(batch);
                }
                if let Some(mut earlier) = gathered.take() {
                    earlier.append(batch);
                    batch = earlier;
                }
                if let Some(next) = left.as_slice().first()
                    && current.remaining().is_none()
                    && self.lock.is_none()
                    && self.watch.is_none()
                    && gathers(batch.len(), self.limit, next, &mut options, cx)
                {
                    (gathered, *stream) = (Some(batch), None);
                    continue;
                }
                if batch.is_empty() {
                    cx.yield_point().await?;
                    continue;
                }
                if self.fetcher.is_none() {
                    return Ok(Some(batch));
                }
                self.unfetched.reserve(batch.len());
                for row in batch.rows() {
                    self.unfetched.push(self.layout.key_of(row)?);
                }
            },
        }
    }

    /// The same for a merge of shards.
    async fn fetch_merged(&mut self, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
        if let Source::Merge(merge) = &mut self.source
            && self.unfetched.is_empty()
        {
            if merge.is_finished() {
                return Ok(None);
            }
            if let Some(watch) = &self.watch {
                watch.check(cx)?;
            }
            let (mut batch, examined) = merge.next(cx).await?;
            cx.counters().scanned(self.target, std::mem::take(&mut self.uncounted), examined);
            if let Some(watch) = &mut self.watch {
                batch = watch.kept(batch);
            }
            if self.fetcher.is_none() {
                return Ok(Some(batch));
            }
            for row in batch.rows() {
                self.unfetched.push(self.layout.key_of(row)?);
            }
        }
        let Some(fetcher) = self.fetcher.as_mut().filter(|_| !self.unfetched.is_empty()) else {
            return Ok(Some(Batch::new(self.layout.table.columns.len())));
        };
        let (rows, count) = fetcher.fetch_first(&self.unfetched, self.residual.as_ref(), cx).await?;
        self.unfetched.drain(..count);
        cx.counters().fetched(self.target, count);
        Ok(Some(rows))
    }
}

/// Reads rows by primary key.
pub(crate) struct Fetcher {
    table: Arc<TableDescriptor>,
    decoder: Decoder,
    lock: Option<LockOptions>,
    untracked: bool,
    path: AccessPath,
    /// The length of the list of keys that the statement names, if it has one.
    listed_keys: usize,
    /// READ COMMITTED: the rows that it has followed to other keys, and locked there.
    moved: Vec<(Key, Bytes)>,
    /// See [`plan::Scan::carried`].
    pub carried: Option<Arc<[usize]>>,
    /// How many rows it reads at once.
    pub part: PartSize,
    /// Set if the rows may lie in other regions than their keys say.
    pub search: Option<HomeSearch>,
}

impl Fetcher {
    /// Decodes only the columns needed for this output and filter; others are NULL.
    pub fn new(
        layout: &TableLayout,
        output: &[usize],
        filter: Option<&Expr>,
        lock: Option<LockOptions>,
    ) -> Fetcher {
        let width = layout.table.columns.len();
        let mut needed = vec![false; width];
        let filtered = filter.map(Expr::columns).unwrap_or_default();
        for ordinal in output.iter().copied().chain(filtered.into_iter().map(|c| c as usize)) {
            needed[ordinal] = true;
        }
        let path = AccessPath::new(&layout.table, &needed);
        Fetcher {
            table: layout.table.clone(),
            search: None,
            decoder: layout.primary.decoder(Some(&needed)),
            lock,
            untracked: false,
            path,
            listed_keys: 0,
            moved: Vec::new(),
            carried: None,
            part: PartSize::default(),
        }
    }

    /// Sets whether reads without a lock are kept out of the read set.
    pub fn untracked(self, untracked: bool) -> Fetcher {
        Fetcher { untracked, ..self }
    }

    /// The existing rows of the first keys, and the number of these keys. That is all of them, unless the rows are wide.
    async fn fetch_first(
        &mut self,
        keys: &[Key],
        filter: Option<&Expr>,
        cx: &mut Cx<'_>,
    ) -> Result<(Batch, usize)> {
        loop {
            let (count, moved) = (self.part.of(keys.len()), self.moved.len());
            if let Some(rows) = self.fetch(&keys[..count], filter, cx).await? {
                return Ok((rows, count));
            }
            self.moved.truncate(moved);
        }
    }

    /// The existing rows of these keys, in the same order, with all columns. `None` if they are too large to be read at
    /// once: [`Fetcher::part`] then allows fewer keys.
    ///
    /// The caller applies the filter. Some rows that fail it are left out, so that their large values are not fetched.
    pub async fn fetch(
        &mut self,
        keys: &[Key],
        filter: Option<&Expr>,
        cx: &mut Cx<'_>,
    ) -> Result<Option<Batch>> {
        let Some(mut values) = self.read(keys, keys.len(), cx).await? else { return Ok(None) };
        let rounds = match &self.search {
            Some(search) => search.rounds(keys, &values, cx.node).await,
            None => Vec::new(),
        };
        for regions in rounds {
            let Some(misses) = Misses::new(&regions, keys, &values) else { continue };
            let Some(found) = crate::dml::boxed(self.read(&misses.keys, keys.len(), cx)).await? else {
                return Ok(None);
            };
            misses.fill(found, &mut values);
        }
        if values.iter().flatten().any(|value| apart::has_references(value))
            && !self.add_large_values(keys, &mut values, filter, cx).await?
        {
            self.part.refused(keys.len());
            return Ok(None);
        }
        self.part.answered(&values);
        self.decode(keys, &values).map(Some)
    }

    /// The rows of those keys that have values.
    pub fn decode(&self, keys: &[Key], values: &[Option<Bytes>]) -> Result<Batch> {
        let mut out = Batch::with_capacity(self.table.columns.len(), keys.len());
        for (key, value) in keys.iter().zip(values) {
            if let Some(value) = value {
                self.decoder.push_to(key.as_bytes(), value, &mut out)?;
            }
        }
        Ok(out)
    }

    /// The values of keys, of which at most `rows` exist. `None` if they are too large.
    async fn read(
        &mut self,
        keys: &[Key],
        rows: usize,
        cx: &mut Cx<'_>,
    ) -> Result<Option<Vec<Option<Bytes>>>> {
        cx.require_home(&self.table, keys, Access::of_lock(self.lock))?;
        let may_have_moved = rows < self.listed_keys || self.search.is_some();
        // A lock settles postponed checks first, whose reads must not be refused.
        let may_refuse = rows > 1 && !(self.lock.is_some() && cx.tx.has_postponed());
        let refusal = may_refuse.then(|| cx.tx.refuse_wide_reads());
        let values = match self.lock {
            Some(lock) if cx.tx.txn().rules().rechecks_after_wait => {
                Box::pin(cx.tx.lock_newest(keys, lock, may_have_moved, &mut self.moved)).await
            }
            Some(_) => cx.tx.get(keys, self.lock.map_or(Read::ForWrite, Read::Lock)).await,
            None if self.untracked => cx.tx.get(keys, Read::Untracked(OwnWrites::BeforeStatement)).await,
            None => get_rows(self.path, keys, cx).await,
        };
        if values.is_err() && refusal.is_some_and(|refusal| refusal.has_happened()) {
            self.part.refused(rows);
            return Ok(None);
        }
        values.map(Some)
    }
}
