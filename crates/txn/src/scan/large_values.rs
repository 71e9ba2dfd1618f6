//! [`ValueScan`]: how a scan goes on after its program has met a reference to a [large value](datum::apart).
//!
//! A leaseholder cannot fetch the value, which may lie in another range. So for the rest of the span:
//!
//! ```text
//!   leaseholder   the stored rows that pass the filter, or whose filter needs a large value
//!   here          as many of them as fit a page ──► their values ──► the program ──► locks on the rows that have passed
//! ```

use std::sync::Arc;

use base::map::HashSet;
use base::{Key, Span};
use bytes::Bytes;
use datum::apart::{self, Part};
use datum::{Batch, Datum};
use proto::{BoxFuture, LockOptions, LockWait, ScanRows};
use sql_eval::program::{Output, Precheck};
use sql_eval::{EvalContext, Expr, Program};

use super::{ScanOptions, ScanStream, rest, run_program};
use crate::error::Error;
use crate::isolation::ReadAt;
use crate::large_values::WantedValues;
use crate::read::{GetOptions, unexpected};
use crate::transaction::Transaction;

/// With their large values, the rows of a page may exceed its size by this factor. Such a page needs two requests.
const PAGE_FACTOR: u64 = 4;

/// The programs of a scan that fetches large values.
pub(super) struct ValueScan {
    /// That of the scan, which runs here.
    program: Arc<Program>,
    /// That for the leaseholders.
    stored_rows: Arc<Program>,
    wanted: WantedValues,
}

/// A page whose rows are not locked yet.
struct UnlockedPage {
    output: Batch,
    resume: Option<Span>,
    /// The keys of the rows that have passed the filter.
    passed: Vec<Key>,
    /// The row limit of the next page.
    page_rows: Option<u64>,
}

impl ValueScan {
    pub fn new(program: &Arc<Program>, carried: &[usize]) -> Result<ValueScan, Error> {
        let stored_rows = Program {
            layout: program.layout.clone(),
            filter: program.filter.clone(),
            output: Output::Sample(Output::SHARE_OF_ALL),
        };
        Ok(ValueScan {
            program: program.clone(),
            stored_rows: Arc::new(stored_rows),
            wanted: WantedValues::of_program(program, carried).map_err(Error::User)?,
        })
    }

    /// A [masked](Program::masked) program does not look at the large values of the rows that fail its mask early, so
    /// these only get their references.
    fn carry_masked_rows(&self, rows: &mut [(Key, Bytes)]) -> Result<(), Error> {
        let Some(mask) = self.program.mask() else { return Ok(()) };
        let mut precheck = Precheck::new(&self.program.layout, Some(mask));
        for (key, value) in rows {
            if apart::has_references(value) && !precheck.may_pass(key.as_bytes(), value, &EvalContext::none())
            {
                *value = Bytes::from(apart::join(value, |_, _| Part::Carried).map_err(Error::User)?);
            }
        }
        Ok(())
    }

    /// Leaves only the first rows in the order of an [`Output::Top`], if they can be told without large values.
    fn keep_top_rows(&self, rows: &mut Vec<(Key, Bytes)>) {
        let Program { layout, filter, output: Output::Top(_, top) } = &*self.program else { return };
        let key_columns = layout.key.iter().map(|column| Expr::Column(column.ordinal, column.ty)).collect();
        let output = Output::Top(key_columns, top.clone());
        let program = Arc::new(Program { layout: layout.clone(), filter: filter.clone(), output });
        let Ok((first, _)) = run_program(&program, rows, 0, |_| {}) else { return };
        let keys: HashSet<Key> = proto::row_keys(layout, &first).into_iter().collect();
        // Keys in another version of their collation cannot be encoded again.
        if rows.iter().filter(|(key, _)| keys.contains(key)).count() == first.len() {
            rows.retain(|(key, _)| keys.contains(key));
        }
    }
}

impl ScanStream {
    /// As [`ScanStream::read`].
    pub(super) fn read_with_values<'a>(
        &'a mut self,
        txn: &'a mut Transaction,
        span: &'a Span,
        scan: Arc<ValueScan>,
    ) -> BoxFuture<'a, Result<(ScanRows, Option<Span>), Error>> {
        Box::pin(async move {
            let mut refreshes = 0;
            loop {
                let mut page = self.read_unlocked(txn, span, &scan).await?;
                let read_ts = txn.snapshot_ts();
                if let Some(lock) = self.options.lock {
                    self.lock_passed(txn, &mut page, lock).await?;
                }
                if txn.snapshot_ts() == read_ts {
                    self.page_rows = page.page_rows;
                    return Ok((ScanRows::Program(page.output), page.resume));
                }
                // A lock has moved the snapshot, and the page is not in the read set yet. So it is read again.
                refreshes += 1;
                if refreshes > txn.coordinator.settings.refresh_count_max {
                    return Err(Error::Conflict { key: span.start.clone(), read_ts, blocker: None });
                }
            }
        })
    }

    async fn read_unlocked(
        &mut self,
        txn: &mut Transaction,
        span: &Span,
        scan: &ValueScan,
    ) -> Result<UnlockedPage, Error> {
        let (reverse, byte_limit) = (self.options.reverse, self.options.byte_limit);
        let program = Some(scan.stored_rows.clone());
        let mut stored = ScanStream {
            options: ScanOptions { reverse, byte_limit, program, ..ScanOptions::default() },
            left: None,
            rows_left: None,
            page_rows: self.page_rows,
            upto: self.upto,
            last_examined: 0,
            has_begun: true,
            value_scan: None,
        };
        let (found, mut resume) = stored.read(txn, span).await?;
        let mut rows = stored_rows(found).ok_or_else(|| unexpected("scan for stored rows"))?;
        scan.keep_top_rows(&mut rows);
        scan.carry_masked_rows(&mut rows)?;

        let page_bytes = if byte_limit == 0 { txn.coordinator.settings.page_bytes } else { byte_limit };
        let count = scan.wanted.rows_within(&rows, page_bytes.saturating_mul(PAGE_FACTOR));
        txn.fetch_values_at(&mut rows[..count], &scan.wanted, self.upto, ReadAt::Snapshot).await?;
        let mut passed = Vec::new();
        let limit = self.rows_left.unwrap_or(0);
        let (output, used) =
            run_program(&scan.program, &rows[..count], limit, |key| passed.push(key.clone()))?;

        let mut page_rows = stored.page_rows;
        self.last_examined = stored.last_examined;
        if used < rows.len()
            && let Some((last, _)) = rows[..used].last()
        {
            resume = Some(rest(span, last, reverse)).filter(|left| !left.is_empty());
            // The other rows were read in vain, so the next page asks for fewer.
            page_rows = Some(used as u64);
            self.last_examined = self.last_examined.saturating_sub((rows.len() - used) as u64);
        }
        Ok(UnlockedPage { output, resume, passed, page_rows })
    }

    /// A leaseholder would also lock the rows that it cannot test, and wait for those that others hold.
    async fn lock_passed(
        &self,
        txn: &mut Transaction,
        page: &mut UnlockedPage,
        lock: LockOptions,
    ) -> Result<(), Error> {
        if page.passed.is_empty() {
            return Ok(());
        }
        let options = GetOptions { own_writes: self.options.own_writes, ..GetOptions::locking(lock) };
        let locked = txn.get_with(&page.passed, options).await?;
        if lock.wait == LockWait::SkipLocked {
            page.output.retain(|row| locked.get(row).is_some_and(Option::is_some));
        }
        Ok(())
    }
}

/// The keys and values in a page of an [`Output::Sample`], or of a scan without a program. `None` for other pages.
pub fn stored_rows(page: ScanRows) -> Option<Vec<(Key, Bytes)>> {
    let pair = |row: &[Datum]| match row {
        [Datum::Bytea(key), Datum::Bytea(value)] => {
            Some((Key::from(&key[..]), Bytes::copy_from_slice(value)))
        }
        _ => None,
    };
    match page {
        ScanRows::Raw(rows) => Some(rows),
        ScanRows::Program(batch) => batch.rows().map(pair).collect(),
    }
}
