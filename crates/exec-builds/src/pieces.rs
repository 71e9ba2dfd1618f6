//! The pieces of a build: they copy or check a part of the rows, and then read the targets back.
//!
//! A copy writes without reading, so it can be repeated. Two rows with the same unique key leave one entry, which the
//! comparison finds.

use std::sync::Arc;

use admission::charged;
use base::map::HashSet;
use base::{Key, Span, Timestamp};
use bytes::Bytes;
use datum::apart;
use exec_state::basics::error::corrupt;
use exec_state::basics::key_sums::{Sums, hash};
use exec_state::session::builds::records::Checkpoint;
use jobs::{PieceRun, Result, decode, encode};
use proto::BoxFuture;
use serde::{Deserialize, Serialize};
use txn::Entries;

use super::context::BuildContext;
use super::converter::Converter;
use super::large_values::Divider;
use super::target_writer::TargetWriter;
use super::task::{Moment, Task, size_of_rows};

base::threshold! {
    /// A piece of an online build sorts and writes this much in one run. Then it saves its progress.
    SORT_BYTES: usize = 512 << 20, Bytes "ddl.sort_bytes", drawn (1 << 10)..=(64 << 10);
}

/// Keys of one step, in the input of a piece.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Part {
    pub step: usize,
    pub span: Span,
    /// An estimate.
    pub bytes: u64,
}

/// The checkpoint of a piece.
#[derive(Default, Serialize, Deserialize)]
struct Progress {
    /// For each part that has begun, with its step.
    sums: Vec<(usize, Sums)>,
    /// The number of parts that are done.
    done: usize,
    /// The first key of the next part that is not done.
    resume: Key,
    bytes: u64,
}

/// Whether the pieces of this stage read targets back.
pub(super) fn is_comparison(stage: u8) -> bool {
    stage.is_multiple_of(2)
}

/// Runs a piece. Its output is the [`Sums`] of what each step has written, or has in its targets.
pub fn run<'a>(context: &'a BuildContext, run: &'a PieceRun) -> BoxFuture<'a, Result<Bytes>> {
    Box::pin(async move {
        let Checkpoint::Copying(copying) = decode(run.job_checkpoint().map_or(&[][..], |bytes| bytes))?
        else {
            return Err(jobs::Error::Replaced);
        };
        let parts: Vec<Part> = decode(run.input())?;
        let progress = run.checkpoint().map(|bytes| decode(bytes)).transpose()?.unwrap_or_default();
        let moment = Moment { published: context.details.start, derived: copying.derived_at };
        let total = parts.iter().map(|part| part.bytes).sum();
        let writer = TargetWriter::new(context, run);
        let mut piece =
            Piece { context, run, moment, total, progress, writer, unsaved: 0, unsaved_from: None };
        while let Some(part) = parts.get(piece.progress.done) {
            let task = Task::new(context, part.step)?;
            piece.run_part(&task, part).await?;
            piece.progress.done += 1;
            piece.progress.resume = Key::MIN;
            let next = parts.get(piece.progress.done);
            if next.is_none_or(|next| next.step != part.step) || piece.unsaved >= SORT_BYTES.get() {
                piece.end_run(&task, part.span.end.clone()).await?;
            }
            if next.is_some() && piece.unsaved >= SORT_BYTES.get() {
                piece.save().await?;
            }
        }
        Ok(encode(&piece.progress.sums))
    })
}

struct Piece<'a> {
    context: &'a BuildContext,
    run: &'a PieceRun,
    moment: Moment,
    /// The bytes of its parts.
    total: u64,
    /// It is ahead of what is written, except at the end of a run (IB1).
    progress: Progress,
    writer: TargetWriter<'a>,
    /// The bytes that it has written or checked since its checkpoint.
    unsaved: usize,
    /// The first row of the current run. A run has the entries of one step, perhaps from several parts.
    unsaved_from: Option<Key>,
}

impl Piece<'_> {
    async fn run_part(&mut self, task: &Task<'_>, part: &Part) -> Result<()> {
        let left =
            Span::new(self.progress.resume.clone().max(part.span.start.clone()), part.span.end.clone());
        self.progress.sums.resize(self.progress.done + 1, (part.step, Sums::default()));
        if is_comparison(self.run.stage()) {
            return self.read_back(task, left).await;
        }
        if !task.step.targets.is_empty() {
            return self.copy(task, left).await;
        }
        task.check_span(&left, self.moment).await?;
        self.unsaved += part.bytes as usize;
        self.report(part.bytes as usize);
        Ok(())
    }

    async fn copy(&mut self, task: &Task<'_>, span: Span) -> Result<()> {
        let context = self.context;
        let read_ts = self.moment.of(task.step.derived.source);
        super::rounds::expect_round(&context.node, span.clone(), read_ts).await?;
        let mut pages = task.pages(span, read_ts).await?;
        let converter = Arc::new(task.converter(&pages.view.cx())?);
        let source = pages.view.cx().layout(&task.table)?;
        let converted_values = (*converter).as_ref().map(|converter| converter.wanted(&source.primary));
        let wanted = converted_values.as_ref().unwrap_or(&task.all_values);
        let mut page = pages.next_with(wanted).await?;
        while let Some(rows) = page {
            let bounds = rows.first().zip(rows.last());
            let Some(read) =
                bounds.map(|(first, last)| Span::new(Key::from(first.0.as_bytes()), last.0.next()))
            else {
                page = pages.next_with(wanted).await?;
                continue;
            };
            self.report(pages.stored_bytes);
            // Another thread converts this page while the next one is read.
            let converter = converter.clone();
            let divider = Divider::new(task.step);
            let converting = context
                .node
                .env
                .run_blocking(charged(move || convert((*converter).as_ref(), &divider, rows)));
            let (converted, next) = futures::future::join(converting, pages.next_with(wanted)).await;
            let (entries, sums) = match converted {
                Ok(converted) => converted,
                Err(rows) => {
                    let mut entries = Entries::default();
                    for entry in task.entries(&rows, read_ts, &mut pages.view).await? {
                        entries.push(entry.key.as_bytes(), &entry.value);
                    }
                    let divider = Divider::new(task.step);
                    let dividing = charged(move || divider.divide_all(entries).map(with_sums));
                    context.node.env.run_blocking(dividing).await?
                }
            };
            self.count(&sums, entries.bytes());
            self.unsaved_from.get_or_insert(read.start);
            self.writer.add(entries).await?;
            if self.unsaved >= SORT_BYTES.get() {
                self.end_run(task, read.end.clone()).await?;
                self.progress.resume = read.end;
                self.save().await?;
            }
            page = next?;
        }
        Ok(())
    }

    async fn read_back(&mut self, task: &Task<'_>, span: Span) -> Result<()> {
        let context = self.context;
        let mut pages = task.pages(span, super::rounds::now(&context.node).await?).await?;
        let mut page = pages.next().await?;
        while let Some(entries) = page {
            let bytes = size_of_rows(&entries);
            let summing = context.node.env.run_blocking(charged(move || {
                let mut sums = Sums::default();
                entries.iter().for_each(|(key, value)| sums.add(key.as_bytes(), value));
                sums
            }));
            let (sums, next) = futures::future::join(summing, pages.next()).await;
            self.count(&sums, bytes);
            self.report(bytes);
            page = next?;
        }
        Ok(())
    }

    /// Writes the entries of the rows before `end`.
    async fn end_run(&mut self, task: &Task<'_>, end: Key) -> Result<()> {
        let Some(start) = self.unsaved_from.take() else { return Ok(()) };
        let Some(twice) = self.writer.end_run().await? else { return Ok(()) };
        // Rows with one key give their large values one key too.
        let primary =
            task.written.indexes.first().filter(|_| apart::column_of_key(twice.as_bytes()).is_some());
        let twice = primary.map_or(twice.clone(), |primary| apart::row_key(twice.as_bytes(), primary.id));
        let read_ts = self.moment.of(task.step.derived.source);
        Err(find_duplicate(task, Span::new(start, end), read_ts, &|key| *key == twice).await?.into())
    }

    async fn save(&mut self) -> Result<()> {
        base::invariant!(self.unsaved_from.is_none(), "IB1: a checkpoint follows the end of a run");
        self.unsaved = 0;
        self.run.save(encode(&self.progress)).await
    }

    fn count(&mut self, sums: &Sums, bytes: usize) {
        self.unsaved += bytes;
        if let Some((_, of_part)) = self.progress.sums.last_mut() {
            of_part.join(sums);
        }
    }

    fn report(&mut self, bytes_read: usize) {
        self.progress.bytes += bytes_read as u64;
        self.run.report(self.progress.bytes as f64 / (self.total + 1) as f64);
    }
}

/// The entries of rows. It gives the rows back if they need a session.
fn convert(
    converter: Option<&Converter>,
    divider: &Divider,
    rows: Vec<(Key, Bytes)>,
) -> std::result::Result<(Entries, Sums), Vec<(Key, Bytes)>> {
    let entries = converter.and_then(|converter| converter.convert(&rows));
    entries.and_then(|entries| divider.divide_all(entries).ok()).map(with_sums).ok_or(rows)
}

fn with_sums(entries: Entries) -> (Entries, Sums) {
    let mut sums = Sums::default();
    entries.iter().for_each(|(key, value)| sums.add(key, value));
    (entries, sums)
}

/// The error for the first key that two rows of a span give, among the keys that are suspects.
pub(super) async fn find_duplicate(
    task: &Task<'_>,
    span: Span,
    at: Timestamp,
    is_suspect: &(dyn Fn(&Key) -> bool + Sync),
) -> datum::Result<datum::Error> {
    let (mut pages, mut seen) = (task.pages(span, at).await?, HashSet::default());
    while let Some(rows) = pages.next_with(&task.all_values).await? {
        for entry in task.entries(&rows, at, &mut pages.view).await? {
            if is_suspect(&entry.key) && !seen.insert(hash(&entry.key, &[])) {
                let row = rows.get(entry.row).ok_or_else(|| corrupt("an entry has no row"))?;
                return task.duplicate(row, &entry.key, at).await;
            }
        }
    }
    Ok(task.differs())
}

#[cfg(test)]
mod tests {
    use base::encoding::Hex;

    use super::*;

    /// A job that release 0.3.0 has begun goes on after an upgrade.
    #[test]
    fn inputs_and_checkpoints_keep_their_bytes() {
        let parts = vec![Part { step: 2, span: Span::new(Key::new("a"), Key::new("b")), bytes: 3 }];
        assert_eq!(Hex(&encode(&parts)).to_string(), "0101020161016203");
        let progress =
            Progress { sums: vec![(2, Sums::default())], done: 4, resume: Key::new("r"), bytes: 5 };
        assert_eq!(Hex(&encode(&progress)).to_string(), "010102000004017205");
    }
}
