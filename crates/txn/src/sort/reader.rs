//! [`SortedReader`]: merges sorted runs.

use std::cmp::Ordering;
use std::collections::BinaryHeap;
use std::collections::binary_heap::PeekMut;
use std::sync::Arc;

use base::Key;
use base::env::Env;
use bytes::Bytes;

use super::run::Run;
use super::{Entries, interrupted};
use crate::Result;

/// Returns the entries of a sorter in the order of their keys.
pub struct SortedReader {
    env: Env,
    /// `None` after a call that has failed or was dropped.
    merge: Option<Merge>,
}

#[derive(Default)]
struct Merge {
    unopened: Vec<Run>,
    cursors: BinaryHeap<Cursor>,
    last_key: Option<Vec<u8>>,
    duplicate: Option<(Key, Bytes)>,
}

/// The next entry of a run, or of the sorter's buffer.
struct Cursor {
    block: Arc<Entries>,
    position: usize,
    rest: Option<Run>,
    /// Among equal keys the lowest number goes first.
    number: usize,
}

impl SortedReader {
    /// `runs` begin with the oldest. `buffer` is sorted, and newer than all of them.
    pub(super) fn new(env: Env, runs: Vec<Run>, buffer: Arc<Entries>) -> SortedReader {
        let mut merge = Merge { unopened: runs, ..Merge::default() };
        if !buffer.is_empty() {
            merge.cursors.push(Cursor { block: buffer, position: 0, rest: None, number: usize::MAX });
        }
        SortedReader { env, merge: Some(merge) }
    }

    /// The next entries, up to the one that reaches `bytes_max`. `None` at the end.
    ///
    /// # Errors
    /// If a temporary file cannot be read. All later calls then fail too, as they do if this future is dropped.
    pub async fn next(&mut self, bytes_max: usize) -> Result<Option<Entries>> {
        if self.merge.as_ref().is_some_and(|merge| merge.unopened.is_empty() && merge.cursors.is_empty()) {
            return Ok(None);
        }
        let mut merge = self.merge.take().ok_or_else(interrupted)?;
        let merging = self.env.run_blocking(move || merge.next_chunk(bytes_max).map(|chunk| (chunk, merge)));
        let (chunk, merge) = merging.await?;
        self.merge = Some(merge);
        Ok((!chunk.is_empty()).then_some(chunk))
    }

    /// The first of the entries so far whose key equals that of the entry before it.
    pub fn duplicate(&self) -> Option<&(Key, Bytes)> {
        self.merge.as_ref()?.duplicate.as_ref()
    }
}

impl Merge {
    fn next_chunk(&mut self, bytes_max: usize) -> Result<Entries> {
        for (number, mut run) in std::mem::take(&mut self.unopened).into_iter().enumerate() {
            if let Some(block) = run.next_block()? {
                self.cursors.push(Cursor { block: Arc::new(block), position: 0, rest: Some(run), number });
            }
        }
        let mut chunk = Entries::default();
        while chunk.is_empty() || chunk.bytes() < bytes_max {
            let Some(mut cursor) = self.cursors.peek_mut() else { break };
            let (key, value) = cursor.block.get(cursor.position);
            if self.duplicate.is_none() && self.last_key.as_deref() == Some(key) {
                self.duplicate = Some((Key::from(key), Bytes::copy_from_slice(value)));
            }
            key.clone_into(self.last_key.get_or_insert_default());
            chunk.push(key, value);
            if !cursor.advance()? {
                PeekMut::pop(cursor);
            }
        }
        Ok(chunk)
    }
}

impl Cursor {
    /// Returns false at the end. It then stays at its last entry, as it does after an error, so the heap can compare it.
    fn advance(&mut self) -> Result<bool> {
        if self.position + 1 < self.block.len() {
            self.position += 1;
            return Ok(true);
        }
        let Some(rest) = &mut self.rest else { return Ok(false) };
        let Some(block) = rest.next_block()? else { return Ok(false) };
        self.block = Arc::new(block);
        self.position = 0;
        Ok(true)
    }

    fn key(&self) -> &[u8] {
        self.block.get(self.position).0
    }
}

impl Ord for Cursor {
    /// Reversed, because the heap returns its greatest element.
    fn cmp(&self, other: &Cursor) -> Ordering {
        other.key().cmp(self.key()).then(other.number.cmp(&self.number))
    }
}

impl PartialOrd for Cursor {
    fn partial_cmp(&self, other: &Cursor) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Cursor {
    fn eq(&self, other: &Cursor) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Cursor {}
