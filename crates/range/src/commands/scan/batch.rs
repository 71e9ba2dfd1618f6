//! Batch: many point reads and first pages of scans, each with an answer of its own (RA3).
//!
//! The reads share what costs most in a small request: the snapshot, the entry in the timestamp cache, the cursor and
//! the decoders of the program. A read that meets an intent, an uncertain version or an error is refused alone.

mod colocated;

use std::sync::Arc;

use base::{GroupId, Span};
use bytes::Bytes;
use datum::Batch;
use proto::{
    BatchAnswer, BatchPage, BatchRequest, BatchResponse, BatchScan, KvError, ReadOptions, Response,
    ScanRequest, ScanRows,
};
use sql_eval::program::Output;
use storage::{ReadAt, Reader};

use super::{Pass, Progress, Source};
use crate::leaseholder::Core;
use crate::read::{Extent, ReadSpec, read_at};
use crate::settings::Settings;

/// The spans of a scan are read in its direction within these stretches of their list. So the first ones are
/// answered if not all are.
const STRETCH_ENDS: [usize; 5] = [1, 32, 128, 512, usize::MAX];
/// The start of a span costs about as much as looking at this many keys.
const SEEK_KEYS: u64 = 4;
/// An index entry whose row is wanted too counts this many times its size.
const ROW_FACTOR: u64 = 8;

base::threshold! {
    /// A scan with this many spans has one entry in the timestamp cache, and one cursor.
    MANY_SPANS: usize = 16, Count "range.scan_joined_spans", drawn 2..=4;
}

pub(crate) async fn execute(core: &Arc<Core>, request: BatchRequest) -> Result<Response, KvError> {
    let mut response = BatchResponse::default();
    if !request.keys.is_empty() {
        let (reader, at) = view(core, Extent::Keys(&request.keys), &request.read).await?;
        response.values = values(reader, &request, at, &core.settings).await;
    }
    let spans: Vec<Span> = request.spans().cloned().collect();
    if !spans.is_empty() {
        // T12: no timestamp gets into the cache before the clock has accepted it.
        core.clock.wait_update(request.read.read_ts).await.map_err(|e| core.unavailable(e))?;
        // The cache would otherwise drop the spans of other readers. Those within the hull then add no entries.
        for hull in request.scans.iter().filter_map(hull) {
            core.ts_cache.bump_span(&hull, request.read.read_ts, request.read.txn.as_ref().map(|txn| txn.id));
        }
        let (reader, at) = view(core, Extent::Spans(&spans), &request.read).await?;
        let source = Source { reader, leaseholder: Some(core.clone()) };
        response.pages = pages(source, &request, at, &core.settings, core.id).await;
    }
    Ok(Response::Batch(response))
}

/// Answers at a closed timestamp.
pub(crate) async fn answer_closed(
    reader: Reader,
    request: BatchRequest,
    settings: &Settings,
    group: GroupId,
) -> Response {
    let (at, source) = (read_at(&request.read), Source { reader: reader.fork(), leaseholder: None });
    let values = values(reader, &request, at, settings).await;
    let pages = pages(source, &request, at, settings, group).await;
    Response::Batch(BatchResponse { values, pages, ..BatchResponse::default() })
}

async fn view(core: &Core, extent: Extent<'_>, read: &ReadOptions) -> Result<(Reader, ReadAt), KvError> {
    let mut at = read_at(read);
    let (read_ts, limit) = (at.read_ts, at.uncertainty_limit);
    let spec = ReadSpec { extent, read_ts, limit, owner: at.own, oldest_ts: read_ts };
    let reader = core.reader(core.read_view(&spec).await?);
    core.narrow(&mut at, read);
    Ok((reader, at))
}

/// The span around those of a scan, if it has many.
pub(crate) fn hull(scan: &BatchScan) -> Option<Span> {
    if scan.spans.len() < MANY_SPANS.get() {
        return None;
    }
    let start = scan.spans.iter().map(|span| &span.start).min()?;
    Some(Span::new(start.clone(), scan.spans.iter().map(|span| &span.end).max()?.clone()))
}

/// What is left of the limits of a batch.
struct Budget {
    bytes: u64,
    keys: u64,
    /// The keys since other tasks could last run.
    keys_in_turn: u64,
}

impl Budget {
    /// The first read is never skipped.
    fn of(request: &BatchRequest) -> Budget {
        Budget { bytes: request.bytes_max.max(1), keys: request.examined_max.max(1), keys_in_turn: 0 }
    }

    fn is_spent(&self) -> bool {
        self.bytes == 0 || self.keys == 0
    }

    /// Counts keys that were looked at. Returns whether other tasks should run now.
    fn ends_turn(&mut self, keys: u64, settings: &Settings) -> bool {
        self.keys = self.keys.saturating_sub(keys);
        self.keys_in_turn += keys;
        let is_over = self.keys_in_turn >= settings.scan_rows_per_turn;
        if is_over {
            self.keys_in_turn = 0;
        }
        is_over
    }
}

async fn values(
    mut reader: Reader,
    request: &BatchRequest,
    at: ReadAt,
    settings: &Settings,
) -> Vec<BatchAnswer<Option<Bytes>>> {
    let mut budget = Budget::of(request);
    let mut values = Vec::with_capacity(request.keys.len());
    for key in &request.keys {
        if budget.bytes == 0 {
            break;
        }
        values.push(match reader.get(key.as_bytes(), &at) {
            Ok(value) => {
                budget.bytes =
                    budget.bytes.saturating_sub(value.as_ref().map_or(0, |value| value.len() as u64));
                BatchAnswer::Clean(value)
            }
            Err(_) => BatchAnswer::Refused,
        });
        if budget.ends_turn(1, settings) {
            tokio::task::yield_now().await;
        }
    }
    values
}

async fn pages(
    source: Source,
    request: &BatchRequest,
    at: ReadAt,
    settings: &Settings,
    group: GroupId,
) -> Vec<BatchAnswer<BatchPage>> {
    let mut reading = Reading { request, at, settings, group, budget: Budget::of(request) };
    let mut pages = Vec::new();
    for scan in &request.scans {
        let mut shared = source.fork();
        if let Some(hull) = hull(scan) {
            shared.reader = shared.reader.sharing_cursor(&hull);
        }
        // Groups and joined rows cannot be told apart by span afterwards.
        for spans in scan.spans.chunks(if scan.keeps_rows() { usize::MAX } else { 1 }) {
            if reading.budget.is_spent() {
                return pages;
            }
            let source = shared.fork();
            if let Some(Output::Colocated(join)) = scan.program.as_ref().map(|program| &program.output) {
                pages.push(Box::pin(reading.colocated(source, join, &spans[0], scan.byte_limit)).await);
                continue;
            }
            match reading.pages(source, scan, spans).await {
                Ok(found) => pages.extend(found),
                Err(_) => pages.extend(spans.iter().map(|_| BatchAnswer::Refused)),
            }
        }
    }
    pages
}

/// The scans of a batch, under way.
struct Reading<'a> {
    request: &'a BatchRequest,
    at: ReadAt,
    settings: &'a Settings,
    group: GroupId,
    budget: Budget,
}

/// What a pass has read of one span.
struct Outcome {
    /// The position of the span.
    position: usize,
    /// How many rows it has added to the output.
    rows: usize,
    examined: u64,
    resume: Result<Option<Span>, KvError>,
}

impl Reading<'_> {
    /// Reads some spans of a scan, at least one, into one output, and then divides that.
    async fn pages(
        &mut self,
        mut source: Source,
        scan: &BatchScan,
        spans: &[Span],
    ) -> Result<Vec<BatchAnswer<BatchPage>>, KvError> {
        let first = ScanRequest {
            span: spans[0].clone(),
            reverse: scan.reverse,
            row_limit: scan.row_limit,
            byte_limit: scan.byte_limit,
            program: scan.program.clone(),
            read: self.request.read.clone(),
        };
        let mut pass = Pass::new(&source, &first, &first.span, self.at, self.settings, self.group)?;
        let (rows_max, page_bytes) = (pass.rows_left, pass.byte_limit.min(self.request.bytes_max));
        let factor = if scan.table.is_some() { ROW_FACTOR } else { 1 };
        let mut outcomes = Vec::with_capacity(spans.len());
        for position in reading_order(spans, scan.reverse) {
            if position > 0 {
                if self.budget.is_spent() {
                    break;
                }
                pass.restart(&source, &spans[position])?;
            }
            let bytes = pass.bytes();
            (pass.rows_left, pass.byte_limit, pass.examined) = (rows_max, bytes + page_bytes, 0);
            let resume = self.run(&mut pass, &mut source).await;
            self.budget.bytes = self.budget.bytes.saturating_sub(pass.bytes().saturating_sub(bytes) * factor);
            let rows = (rows_max - pass.rows_left) as usize;
            outcomes.push(Outcome { position, rows, examined: pass.examined, resume });
        }
        let mut output = pass.sink.finish()?;
        let mut pages: Vec<_> = spans.iter().map(|_| BatchAnswer::Skipped).collect();
        let mut start = 0;
        for Outcome { position, rows, examined, resume } in outcomes {
            let end = if spans.len() == 1 { output.len() } else { (start + rows).min(output.len()) };
            pages[position] = match resume {
                Ok(resume) => BatchAnswer::Clean(BatchPage {
                    rows: take_rows(&mut output, start..end),
                    resume,
                    examined,
                }),
                Err(_) => BatchAnswer::Refused,
            };
            start = end;
        }
        Ok(pages)
    }

    /// Reads the span of the pass up to one of its limits, or of the batch. Returns what is left of it.
    /// A shared reference to the source could not be sent to another thread.
    async fn run(&mut self, pass: &mut Pass, source: &mut Source) -> Result<Option<Span>, KvError> {
        loop {
            let before = pass.examined;
            let progress = pass.turn(source, self.settings);
            let keys = match progress {
                Ok(Progress::More) => pass.turn_keys,
                _ => pass.examined - before + SEEK_KEYS,
            };
            if self.budget.ends_turn(keys, self.settings) {
                tokio::task::yield_now().await;
            }
            match progress? {
                Progress::More if self.budget.keys > 0 => {}
                Progress::More => return Ok(Some(pass.span.clone())),
                Progress::Done(resume) => return Ok(resume),
            }
        }
    }
}

/// The positions of the spans, the first one first. See [`STRETCH_ENDS`].
fn reading_order(spans: &[Span], reverse: bool) -> Vec<usize> {
    let mut order: Vec<usize> = (0..spans.len()).collect();
    let mut start = 0;
    for end in STRETCH_ENDS.map(|end| end.min(spans.len())) {
        order[start..end].sort_unstable_by_key(|position| &spans[*position].start);
        if reverse {
            order[start..end].reverse();
        }
        start = end;
    }
    order
}

/// Moves some rows out of an output.
fn take_rows(output: &mut ScanRows, positions: std::ops::Range<usize>) -> ScanRows {
    match output {
        ScanRows::Raw(rows) => ScanRows::Raw(rows[positions].iter_mut().map(std::mem::take).collect()),
        ScanRows::Program(batch) => {
            let mut taken = Batch::with_capacity(batch.width(), positions.len());
            for position in positions {
                taken.push(batch.row_mut(position).iter_mut().map(std::mem::take));
            }
            ScanRows::Program(taken)
        }
    }
}
