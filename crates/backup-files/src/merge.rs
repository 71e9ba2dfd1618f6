//! [`Merge`]: the state at one moment, from a full backup and the increments after it.
//!
//! A day can have thousands of increments. They are merged in passes, through temporary files, until few enough runs are
//! left. So the memory grows neither with the data nor with the increments' content.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use base::{Key, Span, Timestamp};
use bytes::Bytes;
use futures::future::try_join_all;

use crate::block::Entry;
use crate::collection::{Collection, Layer};
use crate::error::Result;
use crate::manifest::FileRef;
use crate::reader::{Run, RunReader, overlaps};
use crate::scratch::Scratch;
use crate::sums::{SpanCursor, Sum, Sums};
use crate::writer::RunWriter;

/// The read buffers of one merge together, and the bounds of one buffer.
const READ_BYTES: (u64, u64, u64) = (16 << 20, 256 << 10, 4 << 20);

/// One of the two runs of each layer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Contents {
    /// The descriptors.
    Catalog,
    /// All other keys.
    Data,
}

/// The keys and values of a span at one moment, in order.
pub struct Merge {
    /// The oldest first.
    sources: Vec<Source>,
    scratch: Option<Scratch>,
}

/// A run, and the place of its layer in the path. Temporary runs have none: they have only entries that count.
type Input = (Run, Option<usize>);

/// For each fresh span, by its start: its end, and the last layer that has its whole state (B5).
type FreshSpans = BTreeMap<Key, (Key, usize)>;

/// Gives at most one entry for each key: the newest at the wanted moment.
struct Source {
    reader: Option<RunReader>,
    at: Timestamp,
    layer: Option<usize>,
    fresh: Arc<FreshSpans>,
    last_key: Option<Key>,
    entries: VecDeque<Entry>,
}

impl Collection {
    /// Reads the state at `at`. `path` is a full backup and the increments up to the one that contains `at`.
    ///
    /// # Errors
    /// If a file is missing or damaged, or a store fails.
    pub async fn merge(
        &self,
        path: &[Layer],
        contents: Contents,
        span: &Span,
        at: Timestamp,
    ) -> Result<Merge> {
        let mut fresh = FreshSpans::new();
        let mut inputs: Vec<Input> = Vec::new();
        for (place, layer) in path.iter().enumerate() {
            fresh.extend(
                layer.manifest.fresh.iter().map(|span| (span.start.clone(), (span.end.clone(), place))),
            );
            let mut run = self.run_of(layer, contents);
            run.files.retain(|file| overlaps(span, &file.first, &file.last));
            if !run.files.is_empty() {
                inputs.push((run, Some(place)));
            }
        }
        let fresh = Arc::new(fresh);
        let open = |inputs: Vec<Input>| {
            let (all, min, max) = READ_BYTES;
            let read_bytes = (all / inputs.len().max(1) as u64).clamp(min, max);
            let source = |(run, layer)| Source {
                reader: Some(RunReader::new(run, span.clone(), read_bytes)),
                at,
                layer,
                fresh: fresh.clone(),
                last_key: None,
                entries: VecDeque::new(),
            };
            Merge { sources: inputs.into_iter().map(source).collect(), scratch: None }
        };
        let (mut scratch, runs_max) = (None, self.limits.merge_runs.max(2));
        while inputs.len() > runs_max {
            base::sometimes!("increments were merged in passes");
            let folder = Scratch::new(&self.env, &self.scratch_dir);
            // The first run is the largest, and is read only once.
            let mut rest = inputs.split_off(1);
            while !rest.is_empty() {
                let group: Vec<Input> = rest.drain(..runs_max.min(rest.len())).collect();
                let run = self.write_run(open(group), &folder, inputs.len()).await?;
                inputs.push((run, None));
            }
            scratch = Some(folder);
        }
        let mut merge = open(inputs);
        merge.scratch = scratch;
        Ok(merge)
    }

    async fn write_run(&self, merge: Merge, scratch: &Scratch, number: usize) -> Result<Run> {
        let (store, key) = (scratch.store.clone(), Some(scratch.key.clone()));
        let folder = "run".to_owned();
        let writer =
            RunWriter::new(store.clone(), folder.clone(), number.to_string(), key.clone(), self.limits);
        Ok(Run { store, folder, key, files: merge.write(writer).await? })
    }

    /// The sums of the state at the end of a path, for the keys in `within` of each of these sorted spans.
    ///
    /// # Errors
    /// As [`Collection::merge`].
    pub async fn sums(&self, path: &[Layer], spans: &[Span], within: &Span) -> Result<Sums> {
        let mut found = vec![Sum::default(); spans.len()];
        for contents in [Contents::Catalog, Contents::Data] {
            let mut merge = self.merge(path, contents, within, Timestamp::MAX).await?;
            let mut cursor = SpanCursor::default();
            while let Some(rows) = merge.next_rows().await? {
                for (key, value) in rows {
                    if let Some(index) = cursor.find(spans, |span| span, &key) {
                        found[index].add(&key, &value);
                    }
                }
            }
        }
        let mut sums = Sums::default();
        spans.iter().zip(found).filter(|(_, sum)| sum.count > 0).for_each(|(span, sum)| sums.add(span, sum));
        Ok(sums)
    }
}

impl Merge {
    /// The next keys with their values. There may be none. `None` at the end.
    ///
    /// # Errors
    /// If a file is missing or damaged, or a store fails.
    pub async fn next_rows(&mut self) -> Result<Option<Vec<(Key, Bytes)>>> {
        let row = |entry: Entry| Some((entry.key, entry.value?));
        Ok(self.next_entries().await?.map(|entries| entries.into_iter().filter_map(row).collect()))
    }

    /// Writes all that is left as a run, with the tombstones.
    pub(crate) async fn write(mut self, mut writer: RunWriter) -> Result<Vec<FileRef>> {
        let mut files = Vec::new();
        while let Some(entries) = self.next_entries().await? {
            for entry in entries {
                writer.push(entry);
                if writer.is_full() {
                    files.extend(writer.flush().await?);
                }
            }
        }
        files.extend(writer.flush().await?);
        Ok(files)
    }

    /// All that is left, for small spans.
    ///
    /// # Errors
    /// As [`Merge::next_rows`].
    pub async fn all_rows(mut self) -> Result<Vec<(Key, Bytes)>> {
        let mut all = Vec::new();
        while let Some(rows) = self.next_rows().await? {
            all.extend(rows);
        }
        Ok(all)
    }

    /// The same with tombstones.
    ///
    /// # Errors
    /// As [`Merge::next_rows`].
    pub async fn next_entries(&mut self) -> Result<Option<Vec<Entry>>> {
        try_join_all(self.sources.iter_mut().map(Source::fill)).await?;
        // All sources have shown what they have up to this key.
        let lasts = self.sources.iter().filter_map(|source| source.entries.back());
        let Some(bound) = lasts.map(|entry| &entry.key).min().cloned() else { return Ok(None) };
        let mut entries = Vec::new();
        for source in self.sources.iter_mut().rev() {
            let count = source.entries.partition_point(|entry| entry.key <= bound);
            entries.extend(source.entries.drain(..count));
        }
        if self.sources.len() > 1 {
            // The sort is stable, so the entry of the newest source is the first of its key.
            entries.sort_by(|a, b| a.key.cmp(&b.key));
            entries.dedup_by(|next, kept| next.key == kept.key);
        }
        Ok(Some(entries))
    }
}

impl Source {
    /// Reads on until it has entries, or has ended.
    async fn fill(&mut self) -> Result<()> {
        while let (Some(reader), true) = (&mut self.reader, self.entries.is_empty()) {
            let Some(block) = reader.next_block().await? else {
                self.reader = None;
                break;
            };
            for entry in block {
                let last = self.entries.back().map(|last| &last.key).or(self.last_key.as_ref());
                if entry.commit_ts <= self.at && last != Some(&entry.key) && !self.is_replaced(&entry.key) {
                    self.entries.push_back(entry);
                }
            }
            if let Some(last) = self.entries.back() {
                self.last_key = Some(last.key.clone());
            }
        }
        Ok(())
    }

    /// Whether a later layer has the whole state of the key's span.
    fn is_replaced(&self, key: &Key) -> bool {
        let Some(own) = self.layer else { return false };
        self.fresh
            .range::<Key, _>(..=key)
            .next_back()
            .is_some_and(|(_, (end, layer))| key < end && *layer > own)
    }
}
