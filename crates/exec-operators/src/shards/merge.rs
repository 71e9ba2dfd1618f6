//! [`ShardMerge`]: the rows of spans in several shards, in the order of their index.
//!
//! Each span is sorted in itself. Its program also returns the key columns, and the gateway encodes these again, so rows
//! are compared exactly as the index compares them. A span begins only when its bound is reached: under
//! `tenant IN (1, 2) ORDER BY tenant LIMIT 1`, the rows of tenant 2 stay out of the read set.
//!
//! It also merges parts of an index outside of shards, by the keys after their first ones ([`sql::plan::Scan::merged_keys`]).
//! All those spans begin at once.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::memory::Reservation;
use base::{Key, Span};
use datum::{Batch, Datum, Error, Result, RowLayout, Shards};
use exec_state::basics::error::{corrupt, out_of_memory};
use proto::{LockOptions, ScanRows};
use sql_eval::program::Output;
use sql_eval::{Expr, Program};
use txn::{ScanOptions, ScanStream};

use super::in_index;
use crate::{BATCH_BYTES, BATCH_ROWS, Cx, batch_bytes};

/// Below a LIMIT, each batch may have this many times the rows of the last one.
const BATCH_GROWTH: usize = 4;
/// The least size of a shard's page, and the fewest spans that are read ahead together.
const PAGE_BYTES_MIN: u64 = 1 << 10;
const WINDOW_MIN: usize = 32;

base::threshold! {
    /// The size of the pages of all shards that a scan merges.
    PAGES_BYTES: u64 = 4 << 20, Bytes "sql.shard_merge_bytes", drawn 64..=(64 << 10);
    /// Below a LIMIT, a merge first asks each shard for twice its share of the rows, or for this many.
    FIRST_ROWS_MIN: u64 = 4, Count "sql.shard_merge_first_rows", drawn 1..=2;
}

pub(crate) struct ShardMerge {
    layout: Arc<RowLayout>,
    /// Those of each span.
    options: ScanOptions,
    /// The columns of the output. In a page, the key columns follow them.
    width: usize,
    merged_keys: usize,
    /// The spans that have not begun, in the order of their bounds.
    waiting: std::vec::IntoIter<Span>,
    /// The spans that have begun, by the key of their next row without its shard.
    cursors: BTreeMap<Key, Box<Cursor>>,
    /// The span whose page is used up. No row can go out before its next page has come.
    drained: Option<Box<Cursor>>,
    /// For how many spans it reads ahead.
    window: usize,
    /// The most rows of the next batch.
    batch_rows: usize,
}

struct Cursor {
    stream: ScanStream,
    page: Batch,
    /// The next row of the page.
    at: usize,
    memory: Reservation,
}

impl ShardMerge {
    /// `options` are those that a scan of one span would have.
    pub fn new(mut spans: Vec<Span>, mut options: ScanOptions, merged_keys: usize) -> Result<ShardMerge> {
        let Some(Program { layout, filter, output: Output::Rows(mut columns) }) =
            options.program.as_deref().cloned()
        else {
            return Err(Error::internal("only a scan of rows can merge shards"));
        };
        let width = columns.len();
        columns.extend(layout.key.iter().map(|key| Expr::Column(key.ordinal, key.ty)));
        let output = Output::Rows(columns);
        options.program = Some(Arc::new(Program { layout: layout.clone(), filter, output }));
        match options.reverse {
            true => spans.sort_by(|a, b| in_index(&b.end).cmp(in_index(&a.end))),
            false => spans.sort_by(|a, b| in_index(&a.start).cmp(in_index(&b.start))),
        }
        let shards =
            layout.shards.map_or(spans.len(), |shards| usize::from(shards.count).min(spans.len())).max(1);
        let wanted = options.first_rows;
        let share = wanted.div_ceil(shards as u64).saturating_mul(2);
        options.first_rows = share.max(FIRST_ROWS_MIN.get()).min(wanted);
        options.byte_limit = (PAGES_BYTES.get() / shards as u64).max(PAGE_BYTES_MIN).min(options.byte_limit);
        // Most entries of the first pages are never used, so their rows are not read ahead.
        options.table = None;
        let batch_rows = match wanted {
            0 => BATCH_ROWS.get(),
            rows => rows.min(BATCH_ROWS.get() as u64) as usize,
        };
        Ok(ShardMerge {
            layout,
            options,
            width,
            merged_keys,
            waiting: spans.into_iter(),
            cursors: BTreeMap::new(),
            drained: None,
            window: shards.max(batch_rows).max(WINDOW_MIN),
            batch_rows,
        })
    }

    pub fn is_finished(&self) -> bool {
        self.waiting.as_slice().is_empty() && self.cursors.is_empty() && self.drained.is_none()
    }

    /// Changes the lock for the next pages.
    pub fn set_lock(&mut self, lock: Option<LockOptions>) {
        self.options.lock = lock;
    }

    /// The next rows, and how many were examined meanwhile. It sends a request only as long as it has no row.
    pub async fn next(&mut self, cx: &mut Cx<'_>) -> Result<(Batch, u64)> {
        let mut out = Batch::new(self.width);
        let (mut examined, mut bytes) = (0, 0);
        while out.len() < self.batch_rows && (out.is_empty() || bytes < BATCH_BYTES.get() as u64) {
            if self.drained.is_some() && !out.is_empty() {
                break;
            }
            let mut cursor = if let Some(cursor) = self.drained.take() {
                cursor
            } else if let Some(span) = self.due_span().cloned() {
                if !out.is_empty() && !cx.tx.knows_scan(&span, &self.options) {
                    break;
                }
                self.waiting.next();
                self.begin(span, cx).await
            } else if self.take_row(&mut out)? {
                continue;
            } else {
                break;
            };
            cursor.stream.set_lock(self.options.lock);
            examined += cursor.fill(cx).await?;
            bytes += cursor.memory.bytes();
            self.enqueue(cursor)?;
        }
        self.batch_rows = (self.batch_rows * BATCH_GROWTH).min(BATCH_ROWS.get());
        Ok((out, examined))
    }

    /// The next waiting span, if it may have a row before the next one of the cursors.
    fn due_span(&self) -> Option<&Span> {
        let mut keys = self.cursors.keys();
        self.waiting.as_slice().first().filter(|span| match self.options.reverse {
            _ if self.merged_keys > 0 => true,
            true => keys.next_back().is_none_or(|key| in_index(&span.end) > key.as_bytes()),
            false => keys.next().is_none_or(|key| in_index(&span.start) <= key.as_bytes()),
        })
    }

    async fn begin(&mut self, span: Span, cx: &mut Cx<'_>) -> Box<Cursor> {
        let later = self.waiting.as_slice();
        let later = &later[..later.len().min(self.window - 1)];
        // At this node, a plain call for each part costs less than a batch.
        if self.merged_keys == 0
            || cx.state.dry_run.is_some()
            || later.iter().any(|span| cx.tx.is_far(&span.start, &span.end))
        {
            cx.tx.read_first_pages(&span, later, &self.options).await;
        }
        let stream = cx.tx.scan(span, self.options.clone());
        Box::new(Cursor { stream, page: Batch::default(), at: 0, memory: cx.state.memory.reservation() })
    }

    /// Moves the next row of the cursors to the output. Returns false if there is none.
    fn take_row(&mut self, out: &mut Batch) -> Result<bool> {
        let next = if self.options.reverse { self.cursors.pop_last() } else { self.cursors.pop_first() };
        let Some((_, mut cursor)) = next else { return Ok(false) };
        let at = cursor.at;
        out.push(cursor.page.row_mut(at).iter_mut().take(self.width).map(std::mem::take));
        cursor.at += 1;
        self.enqueue(cursor).map(|()| true)
    }

    fn enqueue(&mut self, cursor: Box<Cursor>) -> Result<()> {
        if cursor.at == cursor.page.len() {
            self.drained = Some(cursor).filter(|cursor| cursor.stream.remaining().is_some());
            return Ok(());
        }
        let values = cursor.page.row(cursor.at).get(self.width..).unwrap_or_default();
        let key = self.merge_key(values)?;
        match self.cursors.insert(Key::from(key), cursor) {
            None => Ok(()),
            Some(_) => Err(corrupt("two shards have a row with the same key")),
        }
    }

    /// The bytes by which a row with these key columns is merged.
    fn merge_key(&self, values: &[Datum]) -> Result<Vec<u8>> {
        if self.merged_keys > 0 {
            let columns = || self.layout.key.iter().zip(values);
            let mut key = Vec::with_capacity(48);
            for (column, value) in columns().skip(self.merged_keys).chain(columns().take(self.merged_keys)) {
                column.encode(value, &mut key)?;
            }
            return Ok(key);
        }
        let mut key = self.layout.encode_key_prefix(values)?;
        if self.layout.regions().is_some() {
            // An old snapshot can have a key in one region, and the transaction's own row with that key in another.
            key.extend_from_within(Shards::KEY_BYTES);
        }
        key.drain(..Shards::KEY_BYTES.end);
        Ok(key)
    }
}

impl Cursor {
    /// Reads its next page, which may be empty. Returns how many rows were examined.
    async fn fill(&mut self, cx: &mut Cx<'_>) -> Result<u64> {
        cx.yield_point().await?;
        self.page = match cx.tx.next_page(&mut self.stream).await? {
            Some(ScanRows::Program(page)) => page,
            Some(ScanRows::Raw(_)) => return Err(corrupt("a scan with a program returned raw rows")),
            None => Batch::default(),
        };
        self.at = 0;
        self.memory.clear();
        self.memory.grow(batch_bytes(&self.page)).map_err(out_of_memory)?;
        Ok(self.stream.last_examined())
    }
}
