//! [`Sorted`]: many entries of [`Space::Mvcc`] that enter an engine at once ([`crate::Engine::ingest`]).
//!
//! An engine on a disk writes them to files in its own format, and adopts these files. So each entry is written once.
//! Written in batches, it would pass through a flush and several compactions.

use std::path::{Path, PathBuf};

use crate::batch::WriteBatch;
use crate::engine::Space;
use crate::error::Result;

/// Collects entries. No reader sees them, and they do not survive a crash.
pub trait SortedWriter: Send {
    /// Adds an entry. Its key is greater than all before. After an error the writer is of no use.
    fn put(&mut self, key: &[u8], value: &[u8]) -> Result<()>;

    /// Ends the entries.
    fn finish(self: Box<Self>) -> Result<Sorted>;
}

/// Sorted entries that are ready for an engine to ingest. It fits only the engine whose writer has made it.
pub enum Sorted {
    /// The entries are in memory.
    Batch(WriteBatch),
    /// The entries are in files, in their order.
    Files(Vec<SortedFile>),
}

/// A file with entries. It is deleted when this is dropped; an engine that has adopted it has its own link.
pub struct SortedFile(pub PathBuf);

impl SortedFile {
    /// Where it is.
    pub fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for SortedFile {
    fn drop(&mut self) {
        // A file that stays is deleted when the engine is opened again.
        drop(std::fs::remove_file(&self.0));
    }
}

impl SortedWriter for WriteBatch {
    fn put(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        WriteBatch::put(self, Space::Mvcc, key, value);
        Ok(())
    }

    fn finish(self: Box<Self>) -> Result<Sorted> {
        Ok(Sorted::Batch(*self))
    }
}
