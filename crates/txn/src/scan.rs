//! [`ScanStream`]: paged scans, merged with the write buffer.
//!
//! Each page is one request. If the transaction has written into the span, the stored rows are merged with its writes
//! as of the statement. A program then runs here, over the merged rows, and not at the leaseholder. What each page
//! has read goes into the read set: with a limit, up to and including the last row.

mod large_values;

use std::sync::Arc;

use base::{Key, Span};
use bytes::Bytes;
use datum::{Batch, RowLayout, apart};
use proto::{BoxFuture, GuardKind, LockOptions, ScanRows};
use sql_eval::Program;
use sql_eval::program::{Output, ProgramRunner};

use self::large_values::ValueScan;
pub use self::large_values::stored_rows;
use crate::buffer::{OwnWrites, Sequence};
use crate::error::Error;
use crate::read::unexpected;
use crate::transaction::Transaction;

/// See [`ScanOptions::first_rows`].
const PAGE_GROWTH: u64 = 4;

base::threshold! {
    /// A page that could have more rows has no row limit, so that a leaseholder may divide it among threads.
    PAGE_ROWS_MAX: u64 = 16_384, Count "txn.limited_page_rows", drawn 2..=64;
    /// The size of a page of stored rows whose joins run in the transaction. Joins multiply the work of a page.
    JOINED_PAGE_BYTES: u64 = 64 << 10, Bytes "pushdown.own_writes_page_bytes", drawn 64..=(4 << 10);
    /// Joins that run in the transaction pause when their output has this size.
    JOINED_OUTPUT_BYTES: usize = 4 << 20, Bytes "pushdown.own_writes_output_bytes", drawn 64..=(4 << 10);
    /// A command that writes can check the guard of a search that has passed at most this many rows.
    SHORT_SEARCH_ROWS: u64 = 1024, Count "commit.short_search_rows", drawn 1..=16;
}

/// Options of a scan.
#[derive(Clone, Debug, Default)]
pub struct ScanOptions {
    /// From the end to the start.
    pub reverse: bool,
    /// Stop after this many rows in total; 0 = no limit.
    pub row_limit: u64,
    /// About this many bytes in each page; 0 = the default of the settings.
    pub byte_limit: u64,
    /// The first page has at most so many stored rows; 0 = no limit. Each further page may have four times as many.
    pub first_rows: u64,
    /// The program that processes the rows; `None` returns keys and values. With aggregation each page contains
    /// partial states.
    pub program: Option<Arc<Program>>,
    /// Take this lock on each returned row, and return its newest version.
    pub lock: Option<LockOptions>,
    /// Which of the transaction's own writes are seen.
    pub own_writes: OwnWrites,
    /// The scan does not go into the read set (see [`crate::GetOptions::untracked`]).
    pub untracked: bool,
    /// See [`crate::GetOptions::plain`].
    pub plain: bool,
    /// In a check under READ COMMITTED: only writes of rows that pass this filter fail the commit. The default is that
    /// of `program`.
    pub unmatched: Option<Arc<Program>>,
    /// The program returns primary keys of a table with this layout, and the reader will get their rows without a lock.
    /// They are read ahead with each page.
    pub table: Option<Arc<RowLayout>>,
    /// The ordinals of the columns for which the program gets the references to large values, and not the values.
    pub carried: Option<Arc<[usize]>>,
    /// The first page probably needs at most [`proto::SHORT_SCAN_KEYS`] keys, so it is tried as a plain call.
    pub is_short: bool,
}

/// The request for one page of a scan, without its snapshot.
#[derive(Clone)]
pub(crate) struct PageRead {
    pub span: Span,
    pub reverse: bool,
    pub row_limit: u64,
    pub byte_limit: u64,
    pub program: Option<Arc<Program>>,
    /// See [`ScanOptions::table`].
    pub table: Option<Arc<RowLayout>>,
    /// The transaction has written into the span, so the program runs here.
    pub is_raw: bool,
    /// It is the first page of its scan.
    pub is_first: bool,
    /// See [`ScanOptions::is_short`].
    pub is_short: bool,
}

impl PageRead {
    /// The program for the leaseholder.
    pub fn sent_program(&self) -> Option<&Arc<Program>> {
        self.program.as_ref().filter(|_| !self.is_raw)
    }

    /// Whether a batch with this page alone saves round trips, if so many of its ranges are far: it brings the rows of
    /// index entries, and asks several ranges at once. The router does the latter for aggregates in any case.
    pub fn gains_from_batch(&self, far_ranges: usize) -> bool {
        let is_whole = self.is_first && self.row_limit == 0 && !is_aggregate(self.sent_program());
        (far_ranges > 0 && self.table.is_some() && !self.is_raw) || (far_ranges > 1 && is_whole)
    }
}

fn is_aggregate(program: Option<&Arc<Program>>) -> bool {
    program.is_some_and(|program| program.output.is_partial())
}

fn has_joins(program: &Program) -> bool {
    matches!(program.output, Output::Joined(_))
}

/// One page.
pub type Page = ScanRows;

/// A running scan. It holds no reference to its transaction, which is an argument of [`ScanStream::next_page`].
pub struct ScanStream {
    options: ScanOptions,
    left: Option<Span>,
    rows_left: Option<u64>,
    /// The most rows of the next page.
    page_rows: Option<u64>,
    upto: Sequence,
    /// See [`ScanStream::last_examined`].
    last_examined: u64,
    has_begun: bool,
    /// Set once its program has needed a large value.
    value_scan: Option<Arc<ValueScan>>,
}

impl Transaction {
    /// Starts a scan. It sees the transaction's writes as of now, even if it is read later (a portal).
    pub fn scan(&mut self, span: Span, options: ScanOptions) -> ScanStream {
        let upto = self.buffer.read_sequence(options.own_writes);
        // A dry run writes nothing, and abandons most of its scans.
        if !self.is_dry_run() {
            self.buffer.pin(upto);
        }
        ScanStream {
            left: (!span.is_empty()).then_some(span),
            rows_left: (options.row_limit > 0).then_some(options.row_limit),
            page_rows: (options.first_rows > 0).then_some(options.first_rows),
            upto,
            last_examined: 0,
            has_begun: false,
            value_scan: None,
            options,
        }
    }

    /// What a scan with these arguments asks for first.
    pub(crate) fn first_page(&self, span: &Span, options: &ScanOptions) -> PageRead {
        let limit = |rows: u64| (rows > 0).then_some(rows);
        self.page_of(span, options, limit(options.row_limit), limit(options.first_rows))
    }

    fn page_of(
        &self,
        span: &Span,
        options: &ScanOptions,
        rows_left: Option<u64>,
        page_rows: Option<u64>,
    ) -> PageRead {
        let is_raw = self.buffer.touches(span);
        // Own deletions may hide stored rows, and a filter that runs here drops some. So the row limit does not go
        // with the request, and the size of a page bounds it.
        let limits = [rows_left.filter(|_| !is_raw), page_rows];
        PageRead {
            span: span.clone(),
            reverse: options.reverse,
            row_limit: limits.into_iter().flatten().min().unwrap_or(0),
            byte_limit: match options.byte_limit {
                _ if is_raw && options.program.as_deref().is_some_and(has_joins) => JOINED_PAGE_BYTES.get(),
                0 => self.coordinator.settings.page_bytes,
                bytes => bytes,
            },
            program: options.program.clone(),
            table: options.table.clone(),
            is_raw,
            is_first: true,
            is_short: options.is_short,
        }
    }

    /// All rows of a span at once, for small spans without a program.
    ///
    /// # Errors
    /// As [`ScanStream::next_page`].
    pub fn scan_all(
        &mut self,
        span: Span,
        options: ScanOptions,
    ) -> BoxFuture<'_, Result<Vec<(Key, Bytes)>, Error>> {
        Box::pin(async move {
            let mut stream = self.scan(span, options);
            let mut rows = Vec::new();
            while let Some(page) = stream.next_page(self).await? {
                match page {
                    ScanRows::Raw(page) => rows.extend(page),
                    ScanRows::Program(_) => return Err(unexpected("scan without a program")),
                }
            }
            Ok(rows)
        })
    }

    /// The same with all own writes.
    ///
    /// # Errors
    /// As [`ScanStream::next_page`].
    pub async fn scan_now(&mut self, span: Span) -> Result<Vec<(Key, Bytes)>, Error> {
        self.scan_all(span, ScanOptions { own_writes: OwnWrites::All, ..ScanOptions::default() }).await
    }

    /// The keys of [`Transaction::scan_all`].
    ///
    /// # Errors
    /// As [`ScanStream::next_page`].
    pub async fn scan_keys(&mut self, span: Span, options: ScanOptions) -> Result<Vec<Key>, Error> {
        Ok(self.scan_all(span, options).await?.into_iter().map(|(key, _)| key).collect())
    }
}

impl ScanStream {
    /// The lock that it takes on the rows it returns.
    pub fn lock(&self) -> Option<LockOptions> {
        self.options.lock
    }

    /// Whether it goes into the read set.
    pub fn is_tracked(&self) -> bool {
        !self.options.untracked
    }

    /// Changes the lock for the next pages.
    pub fn set_lock(&mut self, lock: Option<LockOptions>) {
        self.options.lock = lock;
    }

    /// Changes the program for the next pages.
    pub fn set_program(&mut self, program: Arc<Program>) {
        self.options.program = Some(program);
        self.value_scan = None;
    }

    /// The next pages ask one range after the other, as they do under any row limit.
    pub fn read_in_order(&mut self) {
        self.rows_left.get_or_insert(u64::MAX);
    }

    /// The span that was not scanned yet.
    pub fn remaining(&self) -> Option<&Span> {
        self.left.as_ref()
    }

    /// How many rows were read for the last page, also those that the program has dropped or aggregated.
    pub fn last_examined(&self) -> u64 {
        self.last_examined
    }

    /// The next page, which may be empty; `None` at the end.
    ///
    /// # Errors
    /// As [`Transaction::get`].
    pub async fn next_page(&mut self, txn: &mut Transaction) -> Result<Option<Page>, Error> {
        let Some(span) = self.left.clone() else { return Ok(None) };
        if !txn.deferred.is_empty() {
            txn.settle_span(&span, self.upto).await?;
        }
        let page_rows = self.page_rows;
        let (rows, mut resume) = loop {
            if let Some(scan) = self.value_scan.clone() {
                break self.read_with_values(txn, &span, scan).await?;
            }
            match (self.read(txn, &span).await, &self.options.program) {
                (Err(Error::User(error)), Some(program)) if apart::is_not_fetched(&error) => {
                    let carried = self.options.carried.as_deref().unwrap_or_default();
                    self.value_scan = Some(Arc::new(ValueScan::new(program, carried)?));
                    self.page_rows = [page_rows, self.rows_left].into_iter().flatten().min();
                }
                (read, _) => break read?,
            }
        };
        let reverse = self.options.reverse;
        if !self.options.untracked {
            let guard = match self.options.unmatched.as_ref().or(self.options.program.as_ref()) {
                _ if self.options.plain => None,
                // A check locks the rows that it finds, so only new ones matter.
                Some(program) if txn.is_checking() => Some(GuardKind::Unmatched(program.clone())),
                _ => Some(GuardKind::Unchanged),
            };
            let examined = examined(&span, resume.as_ref(), reverse);
            if matches!(guard, Some(GuardKind::Unmatched(_))) && self.last_examined > SHORT_SEARCH_ROWS.get()
            {
                txn.guards.note_long(&examined);
            }
            txn.track(examined, guard);
        }
        let got = match &rows {
            ScanRows::Raw(rows) => rows.len() as u64,
            ScanRows::Program(_) if is_aggregate(self.options.program.as_ref()) => 0,
            ScanRows::Program(batch) => batch.len() as u64,
        };
        // A join may return more rows than it has read.
        if !self.options.program.as_deref().is_some_and(has_joins) {
            self.last_examined = self.last_examined.max(got);
        }
        txn.rows_read += self.last_examined;
        if let Some(left) = &mut self.rows_left {
            *left = left.saturating_sub(got);
            if *left == 0 {
                resume = None;
            }
        }
        self.left = resume;
        if self.left.is_none() && !txn.is_dry_run() {
            txn.buffer.unpin(self.upto);
        }
        Ok(Some(rows))
    }

    /// The rows of the next page, and what is left of the span. The caller records the read.
    async fn read(&mut self, txn: &mut Transaction, span: &Span) -> Result<(ScanRows, Option<Span>), Error> {
        let mut page = txn.page_of(span, &self.options, self.rows_left, self.page_rows);
        page.is_first = !std::mem::replace(&mut self.has_begun, true);
        let PageRead { reverse, byte_limit, is_raw: own, .. } = page;
        let has_program = page.sent_program().is_some();
        self.page_rows = self
            .page_rows
            .and_then(|rows| rows.checked_mul(PAGE_GROWTH))
            .filter(|rows| *rows <= PAGE_ROWS_MAX.get());
        let lock = self.options.lock;
        if lock.is_some() {
            txn.check_lockable()?;
            txn.note_locks([span.start.clone()]).await;
        }
        let found = txn.read_page(page, lock).await?;
        self.last_examined = found.examined;
        let mut resume = found.resume.filter(|left| !left.is_empty());
        if resume.as_ref().is_some_and(|left| !span.contains_span(left)) {
            return Err(unexpected("scan"));
        }
        let rows = match found.rows {
            ScanRows::Raw(stored) => {
                if lock.is_some() {
                    txn.note_locks(stored.iter().map(|(key, _)| key.clone())).await;
                }
                if own {
                    let examined = examined(span, resume.as_ref(), reverse);
                    let merged = merge(txn, &examined, reverse, self.upto, stored, byte_limit)?;
                    if let Some(last) = merged.cut_after {
                        resume = Some(rest(span, &last, reverse));
                    }
                    self.finish_merged(span, &mut resume, merged.rows)?
                } else {
                    ScanRows::Raw(stored)
                }
            }
            ScanRows::Program(batch) if has_program => ScanRows::Program(batch),
            ScanRows::Program(_) => return Err(unexpected("scan without a program")),
        };
        Ok((rows, resume))
    }

    /// Applies the row limit and the program to merged rows. If rows are left over, `resume` moves back to just after
    /// the last row used.
    fn finish_merged(
        &mut self,
        span: &Span,
        resume: &mut Option<Span>,
        mut rows: Vec<(Key, Bytes)>,
    ) -> Result<ScanRows, Error> {
        let Some(program) = &self.options.program else {
            if let Some(limit) = self.rows_left
                && (rows.len() as u64) >= limit
            {
                rows.truncate(usize::try_from(limit).unwrap_or(usize::MAX));
                if let Some((last, _)) = rows.last() {
                    *resume = Some(rest(span, last, self.options.reverse));
                }
            }
            self.last_examined = rows.len() as u64;
            return Ok(ScanRows::Raw(rows));
        };
        let limit = self.rows_left.unwrap_or(0);
        let (batch, used) = run_program(program, &rows, limit, |_| {})?;
        self.last_examined = used as u64;
        if used < rows.len()
            && let Some((last, _)) = used.checked_sub(1).and_then(|i| rows.get(i))
        {
            *resume = Some(rest(span, last, self.options.reverse));
        }
        Ok(ScanRows::Program(batch))
    }
}

/// The part of a span after this key.
fn rest(span: &Span, last: &Key, reverse: bool) -> Span {
    if reverse {
        Span::new(span.start.clone(), last.clone())
    } else {
        Span::new(last.next(), span.end.clone())
    }
}

/// The part of a span that was read, if `resume` is left.
pub(crate) fn examined(span: &Span, resume: Option<&Span>, reverse: bool) -> Span {
    match resume {
        None => span.clone(),
        Some(left) if reverse => Span::new(left.end.clone(), span.end.clone()),
        Some(left) => Span::new(span.start.clone(), left.start.clone()),
    }
}

struct Merged {
    rows: Vec<(Key, Bytes)>,
    /// Set if the page was full before all rows were merged.
    cut_after: Option<Key>,
}

/// Merges stored rows with own writes, in scan order. A page contains about as many bytes of own writes as of stored
/// rows at most, since a bulk load may have written much between two stored rows.
fn merge(
    txn: &Transaction,
    examined: &Span,
    reverse: bool,
    upto: Sequence,
    stored: Vec<(Key, Bytes)>,
    byte_limit: u64,
) -> Result<Merged, Error> {
    let mut cursor = txn.buffer.cursor(examined, reverse, upto);
    let mut own = cursor.next()?;
    let mut rows: Vec<(Key, Bytes)> = Vec::with_capacity(stored.len());
    let mut own_bytes = 0;
    let mut stored = stored.into_iter().peekable();
    loop {
        // Take the key that comes first in scan order. If the keys are equal, the own write hides the stored row.
        let order = match (&own, stored.peek()) {
            (None, None) => return Ok(Merged { rows, cut_after: None }),
            (Some(_), None) => std::cmp::Ordering::Less,
            (None, Some(_)) => std::cmp::Ordering::Greater,
            (Some((own, _)), Some((stored, _))) if reverse => stored.cmp(own),
            (Some((own, _)), Some((stored, _))) => own.cmp(stored),
        };
        if order.is_gt() {
            rows.extend(stored.next());
            continue;
        }
        if order.is_eq() {
            stored.next();
        }
        if let Some((key, Some(value))) = own {
            own_bytes += (key.as_bytes().len() + value.len()) as u64;
            rows.push((key, value));
        }
        own = cursor.next()?;
        if own_bytes > byte_limit
            && let Some((last, _)) = rows.last()
        {
            let cut_after = Some(last.clone());
            return Ok(Merged { rows, cut_after });
        }
    }
}

/// Runs a program over merged rows, with the code that leaseholders use. Returns the output, and how many rows were
/// used. `limit` bounds the rows of the output (0 = no limit; for aggregates: the rows of the input). `on_passed`
/// gets the key of each row that passes the filter.
pub(crate) fn run_program(
    program: &Arc<Program>,
    rows: &[(Key, Bytes)],
    limit: u64,
    mut on_passed: impl FnMut(&Key),
) -> Result<(Batch, usize), Error> {
    let mut runner = ProgramRunner::new(program.clone()).map_err(Error::User)?;
    let (mut used, mut taken) = (0, 0_u64);
    for (key, value) in rows {
        used += 1;
        if runner.push(key.as_bytes(), value).map_err(Error::User)? {
            taken += 1;
            on_passed(key);
        }
        if (limit > 0 && taken >= limit)
            || (has_joins(program) && runner.bytes() >= JOINED_OUTPUT_BYTES.get())
        {
            break;
        }
    }
    Ok((runner.finish().map_err(Error::User)?, used))
}
