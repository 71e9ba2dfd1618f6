//! [`Spilled`]: the runs of a write buffer, and the merges that keep them few.
//!
//! A lookup asks each run, so a load of random unique keys would take quadratic time without merges. When a level has
//! enough runs, its oldest ones become one run of the next level. Each write does a little of that work, so that no
//! single write takes long. Readers use the old runs until the merge is complete.
//!
//! A merge shares each segment that no other run overlaps. Rows that arrive in key order are therefore written once.

use std::collections::BTreeMap;
use std::sync::Arc;

use smallvec::SmallVec;

use super::Version;
use super::run::{Run, RunCursor, RunFile, RunWriter, Versions};
use super::segment::Segment;
use crate::error::Error;

/// Each merge copies so many bytes for a byte that is written. So it ends long before its level is full again.
const MERGE_SPEED: usize = 4;
/// The file system may need seconds to free a file above this size.
const SLOW_CLOSE_BYTES: u64 = 64 << 20;

base::threshold! {
    /// So many sorted runs of a transaction's writes are merged into one.
    FAN_IN: usize = 12, Count "spill.write_merged_runs", drawn 2..=4;
    /// A transaction goes on merging its sorted runs whenever it has written so much.
    STEP_BYTES: usize = 32 << 10, Bytes "spill.write_merge_step_bytes", drawn 1..=(1 << 10);
}

/// What a write buffer has on disk.
pub(super) struct Spilled {
    pub file: Arc<RunFile>,
    /// Oldest first, so their levels descend.
    pub runs: Vec<Run>,
    /// By the level of their inputs.
    merges: BTreeMap<usize, Merge>,
    /// Segments that merges have copied. Each step frees one.
    obsolete: Vec<Segment>,
    /// The bytes that were written since the last step.
    written_bytes: usize,
}

struct Merge {
    /// Newest first.
    inputs: Vec<RunCursor>,
    output: RunWriter,
}

impl Spilled {
    pub fn new(file: Arc<RunFile>) -> Spilled {
        Spilled { file, runs: Vec::new(), merges: BTreeMap::new(), obsolete: Vec::new(), written_bytes: 0 }
    }

    /// Does the share of the merges that belongs to a write of this size. A merge that fails begins again later.
    pub fn merge_for(&mut self, bytes: usize) -> Result<(), Error> {
        self.written_bytes += bytes;
        if self.written_bytes < STEP_BYTES.get() {
            return Ok(());
        }
        let step_bytes = std::mem::take(&mut self.written_bytes) * MERGE_SPEED;
        if let Some(segment) = self.obsolete.pop() {
            segment.free();
        }
        let top = self.runs.first().map_or(0, |run| run.level);
        (0..=top).try_for_each(|level| self.step(level, step_bytes))
    }

    /// Drops it. A large file is closed by a thread that serves no clients.
    pub fn close(self) {
        if self.file.size() > SLOW_CLOSE_BYTES
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            drop(runtime.spawn_blocking(move || drop(self)));
        }
    }

    fn step(&mut self, level: usize, bytes: usize) -> Result<(), Error> {
        let first = self.runs.partition_point(|run| run.level > level);
        let end = first + FAN_IN.get().max(2);
        if self.runs.get(end - 1).is_none_or(|run| run.level != level) {
            return Ok(());
        }
        let mut merge = self.merges.remove(&level).unwrap_or_else(|| Merge {
            inputs: self.runs[first..end].iter().rev().map(Run::whole).collect(),
            output: RunWriter::new(&self.file),
        });
        if !merge.advance(bytes)? {
            self.merges.insert(level, merge);
            return Ok(());
        }
        let end = first + merge.inputs.len();
        drop(merge.inputs);
        let merged = merge.output.finish(level + 1)?;
        let inputs: Vec<Arc<Segment>> =
            self.runs.splice(first..end, merged).flat_map(|run| run.segments.to_vec()).collect();
        // Those that the new run shares have another owner.
        self.obsolete.extend(inputs.into_iter().filter_map(Arc::into_inner));
        Ok(())
    }
}

impl Merge {
    /// Copies about so many bytes. Returns whether the inputs have ended.
    fn advance(&mut self, mut bytes: usize) -> Result<bool, Error> {
        let mut order: Vec<usize> = Vec::with_capacity(self.inputs.len());
        (0..self.inputs.len()).for_each(|input| self.enqueue(input, &mut order));
        while bytes > 0 {
            let Some(least) = order.pop() else { return Ok(true) };
            let rival = order.last().and_then(|input| self.inputs[*input].peek());
            let segment = self.inputs[least].next_segment();
            let shared = segment.filter(|segment| rival.is_none_or(|key| *key > segment.last)).cloned();
            if let Some(segment) = shared {
                self.inputs[least].skip_segment();
                self.enqueue(least, &mut order);
                self.output.push_segment(segment)?;
                continue;
            }
            let Some((key, mut versions)) = self.inputs[least].next()? else { continue };
            self.enqueue(least, &mut order);
            while let Some(older) = order.pop_if(|input| self.inputs[*input].peek() == Some(&key)) {
                versions
                    .extend(self.inputs[older].next()?.map_or_else(Versions::new, |(_, versions)| versions));
                self.enqueue(older, &mut order);
            }
            let versions: SmallVec<&Version, 1> = versions.iter().collect();
            bytes = bytes.saturating_sub(self.output.push(&key, &versions)?);
        }
        Ok(false)
    }

    /// Adds an input to a list that ends with the least next key, and among equal keys with the newest input.
    fn enqueue(&self, input: usize, order: &mut Vec<usize>) {
        let Some(key) = self.inputs[input].peek() else { return };
        let position =
            order.partition_point(|other| (self.inputs[*other].peek(), *other) > (Some(key), input));
        order.insert(position, input);
    }
}
