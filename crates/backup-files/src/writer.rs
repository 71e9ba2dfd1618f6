//! [`RunWriter`]: turns sorted entries into files.

use std::sync::Arc;

use base::Key;
use external_storage::Store;
use security::sealing::{self, Secret};

use crate::Limits;
use crate::block::{BlockRef, Entry, INDEX_NONCE, Section};
use crate::encryption::{ChainKey, Salt};
use crate::error::{Error, Result};
use crate::manifest::FileRef;
use crate::planted::{self, Bug};

/// Writes a run of files. It holds one file in memory.
pub struct RunWriter {
    store: Arc<dyn Store>,
    folder: String,
    /// The files are named `<prefix>-<number>`.
    prefix: String,
    key: Option<ChainKey>,
    limits: Limits,
    written: u32,
    file: OpenFile,
}

#[derive(Default)]
struct OpenFile {
    /// Made with the first block.
    key: Option<(Salt, Secret)>,
    bytes: Vec<u8>,
    raw_bytes: usize,
    index: Vec<BlockRef>,
    block: Vec<u8>,
    /// The first and the last key of `block`.
    bounds: Option<(Key, Key)>,
}

impl RunWriter {
    /// No other writer may use this prefix in this folder.
    pub fn new(
        store: Arc<dyn Store>,
        folder: String,
        prefix: String,
        key: Option<ChainKey>,
        limits: Limits,
    ) -> RunWriter {
        RunWriter { store, folder, prefix, key, limits, written: 0, file: OpenFile::default() }
    }

    /// Adds an entry. Keys ascend, and the versions of a key are newest first.
    pub fn push(&mut self, entry: Entry) {
        entry.write(&mut self.file.block);
        match &mut self.file.bounds {
            Some((_, last)) => *last = entry.key,
            bounds => *bounds = Some((entry.key.clone(), entry.key)),
        }
        if self.file.block.len() >= self.limits.block_bytes {
            self.end_block();
        }
    }

    /// Whether it is time for [`RunWriter::flush`].
    pub fn is_full(&self) -> bool {
        self.file.bytes.len() >= self.limits.file_bytes || self.file.raw_bytes >= 4 * self.limits.file_bytes
    }

    /// Stores the entries since the last call as a file, if there are any.
    ///
    /// # Errors
    /// If the store fails. The entries are then lost.
    pub async fn flush(&mut self) -> Result<Option<FileRef>> {
        self.end_block();
        let OpenFile { key, mut bytes, index, .. } = std::mem::take(&mut self.file);
        let (Some(first), Some(last)) = (index.first(), index.last()) else { return Ok(None) };
        let (first, last) = (first.first.clone(), last.last.clone());
        let raw = postcard::to_vec(&index).expect("postcard takes all of its types");
        let index = Section::write(&raw, key.as_ref().map(|(_, key)| key), INDEX_NONCE, &mut bytes);
        let (name, path, salt) = (self.name(), self.path(), key.map(|(salt, _)| salt));
        let file = FileRef { name, bytes: bytes.len() as u64, first, last, index, salt };
        self.written += 1;
        let stored = self.store.put(&path, bytes.into()).await;
        if !planted::on(Bug::ManifestBeforeFiles) {
            stored.map_err(Error::Store)?;
        }
        Ok(Some(file))
    }

    fn name(&self) -> String {
        format!("{}-{}", self.prefix, self.written)
    }

    fn path(&self) -> String {
        format!("{}/{}", self.folder, self.name())
    }

    fn end_block(&mut self) {
        let Some((first, last)) = self.file.bounds.take() else { return };
        if let (Some(key), None) = (&self.key, &self.file.key) {
            let salt = sealing::random();
            self.file.key = Some((salt, key.of_file(&salt, &self.path())));
        }
        let OpenFile { key, bytes, raw_bytes, index, block, .. } = &mut self.file;
        let section = Section::write(block, key.as_ref().map(|(_, key)| key), index.len() as u64, bytes);
        // Copies, because a key may share the memory of a whole page.
        index.push(BlockRef {
            section,
            first: Key::from(first.as_bytes()),
            last: Key::from(last.as_bytes()),
        });
        *raw_bytes += block.len();
        block.clear();
    }
}
