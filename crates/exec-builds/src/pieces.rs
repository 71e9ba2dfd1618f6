//! The pieces of a build: they copy or check a part of the rows, and then read the targets back.
//!
//! A copy writes without reading, so it can be repeated. Two rows with the same unique key leave one entry, which the
//! comparison finds.

use base::map::HashSet;
use base::{Key, Span, Timestamp};
use bytes::Bytes;
use exec_state::error::corrupt;
use exec_state::key_sums::{Sums, hash};
use exec_state::state::builds::records::Checkpoint;
use futures::{StreamExt as _, TryStreamExt as _};
use jobs::{PieceRun, Result, decode, encode};
use proto::BoxFuture;
use serde::{Deserialize, Serialize};

use super::context::BuildContext;
use super::task::{Moment, Task};

/// The memory of an entry beside its bytes.
const ENTRY_BYTES: usize = 128;

base::threshold! {
    /// An online build sorts this much at once, so that most batches lie in one range. Then it saves its progress.
    SORT_BYTES: usize = 24 << 20, Bytes "ddl.sort_bytes", drawn (1 << 10)..=(64 << 10);
    /// The size of one commit of an online build.
    BATCH_BYTES: usize = 1 << 20, Bytes "ddl.batch_bytes", drawn 256..=(16 << 10);
    /// The batches that a piece of an online build commits at the same time.
    BATCHES_AT_ONCE: usize = 3, Count "ddl.batches_at_once", drawn 1..=2;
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
        let mut piece = Piece { context, run, moment, total, progress };
        while let Some(part) = parts.get(piece.progress.done) {
            piece.run_part(part).await?;
            piece.progress.done += 1;
            piece.progress.resume = Key::MIN;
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
    progress: Progress,
}

impl Piece<'_> {
    async fn run_part(&mut self, part: &Part) -> Result<()> {
        let (task, compares) = (Task::new(self.context, part.step)?, is_comparison(self.run.stage()));
        let at = match compares {
            true => super::rounds::now(&self.context.node).await?,
            false => self.moment.of(task.step.derived.source),
        };
        let mut left =
            Span::new(self.progress.resume.clone().max(part.span.start.clone()), part.span.end.clone());
        self.progress.sums.resize(self.progress.done + 1, (part.step, Sums::default()));
        let mut pages = task.pages(left.clone(), at).await?;
        let (mut entries, mut unsaved) = (Vec::new(), 0);
        while let Some(rows) = pages.next().await? {
            let bytes: usize = rows.iter().map(|(key, value)| key.as_bytes().len() + value.len()).sum();
            if compares {
                self.count(&rows).await;
                unsaved += bytes / 8;
            } else if task.step.targets.is_empty() {
                task.check(&rows, self.moment).await?;
                unsaved += bytes;
            } else {
                for entry in task.entries(&rows, &mut pages.view).await? {
                    unsaved += entry.key.as_bytes().len() + entry.value.len() + ENTRY_BYTES;
                    entries.push((entry.key, entry.value));
                }
            }
            self.progress.bytes += bytes as u64;
            self.run.report(self.progress.bytes as f64 / (self.total + 1) as f64);
            if let Some((last, _)) = rows.last().filter(|_| unsaved >= SORT_BYTES.get()) {
                self.write(&task, std::mem::take(&mut entries), &left, at).await?;
                left.start = last.next();
                (self.progress.resume, unsaved) = (left.start.clone(), 0);
                self.run.save(encode(&self.progress)).await?;
            }
        }
        self.write(&task, entries, &left, at).await
    }

    async fn count(&mut self, entries: &[(Key, Bytes)]) {
        let Some((_, sums)) = self.progress.sums.last_mut() else { return };
        for chunk in entries.chunks(1024) {
            chunk.iter().for_each(|(key, value)| sums.add(key, value));
            admission::yield_point().await;
        }
    }

    /// Writes the entries of the first rows of a span.
    async fn write(
        &mut self,
        task: &Task<'_>,
        mut entries: Vec<(Key, Bytes)>,
        span: &Span,
        at: Timestamp,
    ) -> Result<()> {
        if entries.is_empty() {
            return Ok(());
        }
        let node = &self.context.node;
        let sorting = node.env.run_blocking(move || {
            entries.sort_unstable_by(|a, b| a.0.cmp(&b.0));
            let twice = entries.windows(2).find(|pair| pair[0].0 == pair[1].0).map(|pair| pair[0].0.clone());
            (entries, twice)
        });
        let (entries, twice) = sorting.await;
        if let Some(twice) = twice {
            return Err(find_duplicate(task, span.clone(), at, &|key| *key == twice).await?.into());
        }
        let keys_max = self.context.batch_rows.min(node.coordinator.settings().admission.step_keys_max());
        let (mut batches, mut rest) = (Vec::new(), &entries[..]);
        while !rest.is_empty() {
            let mut bytes = 0;
            let fits = |(key, value): &&(Key, Bytes)| {
                let before = bytes;
                bytes += key.as_bytes().len() + value.len();
                before < BATCH_BYTES.get()
            };
            let (batch, later) = rest.split_at(rest.iter().take(keys_max).take_while(fits).count());
            batches.push(exec_operators::dml::erased(self.run.write(batch)));
            rest = later;
        }
        futures::stream::iter(batches).buffer_unordered(BATCHES_AT_ONCE.get()).try_collect::<()>().await?;
        self.count(&entries).await;
        Ok(())
    }
}

/// The error for the first key that two rows of a span give, among the keys that are suspects.
pub(super) async fn find_duplicate(
    task: &Task<'_>,
    span: Span,
    at: Timestamp,
    is_suspect: &(dyn Fn(&Key) -> bool + Sync),
) -> datum::Result<datum::Error> {
    let (mut pages, mut seen) = (task.pages(span, at).await?, HashSet::default());
    while let Some(rows) = pages.next().await? {
        for entry in task.entries(&rows, &mut pages.view).await? {
            if is_suspect(&entry.key) && !seen.insert(hash(&entry.key, &[])) {
                let row = rows.get(entry.row).ok_or_else(|| corrupt("an entry has no row"))?;
                return task.duplicate(row, &entry.key, &mut pages.view).await;
            }
        }
    }
    Ok(task.differs())
}
