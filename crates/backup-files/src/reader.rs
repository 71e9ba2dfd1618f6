//! [`RunReader`]: reads the part of a run that lies in a span, and checks all that it reads.

use std::collections::VecDeque;
use std::sync::Arc;

use base::{Key, Span};
use bytes::Bytes;
use external_storage::Store;
use security::sealing::Secret;

use crate::block::{self, BlockRef, Entry, INDEX_NONCE};
use crate::encryption::ChainKey;
use crate::error::{Result, damaged};
use crate::manifest::FileRef;

/// Files in one folder whose entries are in order.
#[derive(Clone)]
pub(crate) struct Run {
    pub store: Arc<dyn Store>,
    pub folder: String,
    pub key: Option<ChainKey>,
    pub files: Vec<FileRef>,
}

pub(crate) struct RunReader {
    run: Run,
    span: Span,
    /// One request reads about so many bytes.
    read_bytes: u64,
    file: Option<OpenFile>,
}

struct OpenFile {
    path: String,
    key: Option<Secret>,
    /// The number and the offset of each block that is left.
    blocks: VecDeque<(u64, u64, BlockRef)>,
    /// What was read last, and its offset.
    buffer: (u64, Bytes),
}

pub(crate) fn overlaps(span: &Span, first: &Key, last: &Key) -> bool {
    span.start <= *last && *first < span.end
}

impl RunReader {
    pub fn new(mut run: Run, span: Span, read_bytes: u64) -> RunReader {
        run.files.retain(|file| overlaps(&span, &file.first, &file.last));
        run.files.reverse();
        RunReader { run, span, read_bytes, file: None }
    }

    /// The entries of the next block. There may be none.
    pub async fn next_block(&mut self) -> Result<Option<Vec<Entry>>> {
        loop {
            if let Some(file) = &mut self.file
                && let Some(mut entries) = file.next_block(&*self.run.store, self.read_bytes).await?
            {
                entries.truncate(entries.partition_point(|entry| entry.key < self.span.end));
                entries.drain(..entries.partition_point(|entry| entry.key < self.span.start));
                admission::yield_point().await;
                return Ok(Some(entries));
            }
            self.file = None;
            let Some(next) = self.run.files.pop() else { return Ok(None) };
            self.file = Some(self.open(&next).await?);
        }
    }

    async fn open(&self, file: &FileRef) -> Result<OpenFile> {
        let path = format!("{}/{}", self.run.folder, file.name);
        let malformed = || damaged(&path, "its index does not fit the manifest");
        let index_at = file.bytes.checked_sub(file.index.bytes).ok_or_else(malformed)?;
        let from = if file.bytes <= self.read_bytes { 0 } else { index_at };
        // One byte more shows whether the file has grown.
        let tail = self.run.store.get(&path, Some(from..file.bytes.saturating_add(1))).await?;
        if from + tail.len() as u64 != file.bytes {
            return Err(damaged(&path, format!("its size is not {} bytes", file.bytes)));
        }
        let key = self.run.key.as_ref().zip(file.salt).map(|(key, salt)| key.of_file(&salt, &path));
        let raw = file.index.read(&tail[(index_at - from) as usize..], key.as_ref(), INDEX_NONCE);
        let raw = raw.map_err(|why| damaged(&path, format!("its index {why}")))?;
        let index: Vec<BlockRef> = postcard::from_bytes(&raw).map_err(|_| malformed())?;
        let bounds = index.first().zip(index.last()).map(|(first, last)| (&first.first, &last.last));
        let is_sorted = index.iter().flat_map(|block| [&block.first, &block.last]).is_sorted();
        if bounds != Some((&file.first, &file.last)) || !is_sorted {
            return Err(malformed());
        }
        let (mut blocks, mut offset) = (VecDeque::new(), 0_u64);
        for (number, block) in (0..).zip(index) {
            let next = offset.checked_add(block.section.bytes).ok_or_else(malformed)?;
            if overlaps(&self.span, &block.first, &block.last) {
                blocks.push_back((number, offset, block));
            }
            offset = next;
        }
        if offset != index_at {
            return Err(malformed());
        }
        Ok(OpenFile { path, key, blocks, buffer: (from, tail) })
    }
}

impl OpenFile {
    async fn next_block(&mut self, store: &dyn Store, read_bytes: u64) -> Result<Option<Vec<Entry>>> {
        let Some((number, offset, block)) = self.blocks.pop_front() else { return Ok(None) };
        let end = offset + block.section.bytes;
        if offset < self.buffer.0 || end > self.buffer.0 + self.buffer.1.len() as u64 {
            let ends = self.blocks.iter().map(|(_, offset, block)| offset + block.section.bytes);
            let last = ends.take_while(|end| end - offset <= read_bytes).last().unwrap_or(end);
            self.buffer = (offset, store.get(&self.path, Some(offset..last)).await?);
        }
        let wrong = |why: &str| damaged(&self.path, format!("block {number} {why}"));
        let stored = self.buffer.1.get((offset - self.buffer.0) as usize..(end - self.buffer.0) as usize);
        let raw = block
            .section
            .read(stored.ok_or_else(|| wrong("is cut off"))?, self.key.as_ref(), number)
            .map_err(wrong)?;
        let is_listed = |entries: &Vec<Entry>| {
            entries
                .first()
                .zip(entries.last())
                .is_some_and(|(a, b)| a.key == block.first && b.key == block.last)
        };
        block::entries(&raw).filter(is_listed).map(Some).ok_or_else(|| wrong("is malformed"))
    }
}
