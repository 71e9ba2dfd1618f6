//! A piece of a restore: merges a span of the backup, writes it to its new place, and reads it back (B9, B10).

use std::collections::VecDeque;

use backup_files::{Contents, Merge, SpanCursor, Sum, Totals};
use base::{Key, Span, Timestamp};
use bytes::Bytes;
use jobs::{PieceRun, Result, decode, encode};
use restore::{Plan, Rewriter};
use serde::{Deserialize, Serialize};
use txn::{ScanOptions, TxnOptions};

use super::Input;
use super::writer::Writer;
use crate::Service;
use crate::error::OrJobError as _;
use crate::scan::Scan;

base::threshold! {
    /// The bytes of rows per second that each node writes for restores; 0 means no limit.
    RATE: u64 = 0, Bytes "restore.max_rate", settable 0..=1 << 40;
}

base::threshold! {
    /// The rows that a restore rewrites in one step.
    BATCH_BYTES: usize = 1 << 20, Bytes "backup.restore_batch_bytes", drawn 512..=(16 << 10);
}

/// The checkpoint of a piece.
#[derive(Default, Serialize, Deserialize)]
struct Progress {
    /// All keys of the backup below this one are written.
    resume: Key,
    totals: Totals,
    /// For each move: its index, and the span from the first to the last written key.
    written: Vec<(usize, Span)>,
    sum: Sum,
}

/// Rows of one move, or of several in one group of shards.
struct Batch {
    /// The move of each row.
    moves: Vec<usize>,
    /// With their new keys.
    rows: Vec<(Key, Bytes)>,
    bytes: usize,
    /// The key of the last one in the backup.
    last: Key,
    /// The next batch goes to another place.
    ends_storage: bool,
}

/// Where the rows of a piece come from.
pub(crate) enum RowSource {
    Backup(Merge),
    Template(Scan),
}

struct Batches<'a> {
    service: &'a Service,
    plan: &'a Plan,
    rewriter: Rewriter,
    source: RowSource,
    rows: VecDeque<(Key, Bytes)>,
    cursor: SpanCursor,
}

impl Service {
    pub(super) async fn restore_piece(
        &self,
        run: &PieceRun,
        input: &Input,
        plan: &Plan,
        at: Timestamp,
    ) -> Result<Totals> {
        let whole: Span = decode(run.input())?;
        let files = input.path.iter().take(1).flat_map(|layer| layer.manifest.data_files());
        let file_ends: Vec<&Key> =
            files.map(|file| &file.last).filter(|last| whole.contains(last.as_bytes())).collect();
        let fraction = |resume: &Key, _: u64| {
            file_ends.partition_point(|last| *last < resume) as f64 / (file_ends.len() + 1) as f64
        };
        let left = span_left(run)?;
        let merge = input.collection.merge(&input.path, Contents::Data, &left, at).await.or_job_error()?;
        self.write_rows(run, plan, plan.rewriter(&input.source)?, RowSource::Backup(merge), &fraction).await
    }

    /// Writes the rows of [`span_left`], and reads all rows of the piece back. `fraction` tells how far the piece is,
    /// from the next key and the bytes so far.
    pub(crate) async fn write_rows(
        &self,
        run: &PieceRun,
        plan: &Plan,
        rewriter: Rewriter,
        source: RowSource,
        fraction: &(dyn Fn(&Key, u64) -> f64 + Sync),
    ) -> Result<Totals> {
        let mut progress = Progress::of(run)?;
        let mut batches = Batches {
            service: self,
            plan,
            rewriter,
            source,
            rows: VecDeque::new(),
            cursor: SpanCursor::default(),
        };
        let (mut writer, mut unsaved) = (Writer::new(self, run), 0);
        while let Some(batch) = batches.next().await? {
            writer.write(&batch.rows, batch.ends_storage).await?;
            progress.add(&batch, plan);
            run.report(fraction(&progress.resume, progress.totals.bytes));
            unsaved += batch.bytes;
            if unsaved >= self.parts.limits.file_bytes {
                writer.flush().await?;
                run.save(encode(&progress)).await?;
                unsaved = 0;
            }
        }
        writer.flush().await?;
        let written = progress.written.into_iter().map(|(_, span)| span).collect();
        self.read_back(written, progress.sum).await?;
        Ok(progress.totals)
    }

    /// Waits until `restore.max_rate` allows these bytes.
    pub(crate) async fn pay_for_rows(&self, bytes: u64) {
        self.restore_rate.pay(bytes, || RATE.get()).await;
    }

    /// B10: the new place has exactly what was written, also by earlier attempts.
    pub(crate) async fn read_back(&self, mut left: VecDeque<Span>, written: Sum) -> Result<()> {
        let mut found = Sum::default();
        let untracked = ScanOptions { untracked: true, ..ScanOptions::default() };
        // A transaction for each page, because nothing protects an old snapshot from garbage collection.
        while !left.is_empty() {
            let options = TxnOptions { read_only: true, ..TxnOptions::default() };
            let mut txn = self.node().coordinator.wait_begin(options).await?;
            txn.begin_statement()?;
            let rows = txn.next_rows(&mut left, &untracked).await?;
            rows.iter().for_each(|(key, value)| found.add(key, value));
            admission::yield_point().await;
        }
        if found != written {
            let (found, written) = (found.count, written.count);
            return Err(catalog::corrupt(format!(
                "the restore has written {written} keys, and read back {found} others"
            ))
            .into());
        }
        Ok(())
    }
}

/// The keys of a piece that no earlier attempt has finished.
pub(crate) fn span_left(run: &PieceRun) -> Result<Span> {
    let whole: Span = decode(run.input())?;
    Ok(Span::new(Progress::of(run)?.resume.max(whole.start), whole.end))
}

impl RowSource {
    async fn next_rows(&mut self) -> Result<Option<Vec<(Key, Bytes)>>> {
        match self {
            RowSource::Backup(merge) => merge.next_rows().await.or_job_error(),
            RowSource::Template(scan) => scan.next_rows().await,
        }
    }
}

impl Progress {
    fn of(run: &PieceRun) -> Result<Progress> {
        Ok(run.checkpoint().map(|bytes| decode(bytes)).transpose()?.unwrap_or_default())
    }

    fn add(&mut self, batch: &Batch, plan: &Plan) {
        let mut done = 0;
        for run in batch.moves.chunk_by(|a, b| a == b) {
            let (first, last) = (&batch.rows[done].0, &batch.rows[done + run.len() - 1].0);
            match self.written.last_mut() {
                Some((moved, span)) if *moved == run[0] => span.end = last.next(),
                _ => self.written.push((run[0], Span::new(Key::from(first.as_bytes()), last.next()))),
            }
            match plan.moves[run[0]].is_rows {
                true => self.totals.rows += run.len() as u64,
                false if datum::apart::column_of_key(first.as_bytes()).is_some() => {}
                false => self.totals.index_entries += run.len() as u64,
            }
            done += run.len();
        }
        batch.rows.iter().for_each(|(key, value)| self.sum.add(key, value));
        self.totals.bytes += batch.bytes as u64;
        self.resume = batch.last.next();
    }
}

impl Batches<'_> {
    async fn next(&mut self) -> Result<Option<Batch>> {
        let keys_max = self.service.node().coordinator.settings().admission.step_keys_max();
        let mut batch: Option<Batch> = None;
        while batch
            .as_ref()
            .is_none_or(|batch| batch.bytes < BATCH_BYTES.get() && batch.rows.len() < keys_max)
        {
            let Some((key, value)) = self.rows.pop_front() else {
                let Some(rows) = self.source.next_rows().await? else { break };
                self.rows = rows.into();
                continue;
            };
            let Some(moved) = self.cursor.find(&self.plan.moves, |moved| &moved.from, &key) else { continue };
            if let Some(batch) = &mut batch
                && let Some(&last) = batch.moves.last()
                && last != moved
                && self.plan.moves[last]
                    .group()
                    .is_none_or(|group| Some(group) != self.plan.moves[moved].group())
            {
                self.rows.push_front((key, value));
                batch.ends_storage = true;
                break;
            }
            let (new_key, value) = self.rewriter.rewrite(moved, key.as_bytes(), value)?;
            let batch = batch.get_or_insert_with(|| Batch {
                moves: Vec::new(),
                rows: Vec::new(),
                bytes: 0,
                last: Key::MIN,
                ends_storage: false,
            });
            batch.bytes += new_key.as_bytes().len() + value.len();
            batch.rows.push((new_key, value));
            batch.moves.push(moved);
            batch.last = key;
        }
        if let Some(batch) = &batch {
            self.service.pay_for_rows(batch.bytes as u64).await;
        }
        Ok(batch)
    }
}
